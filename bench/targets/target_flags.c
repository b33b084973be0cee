/* target_flags.c: see target_flags.h. */
#include "bench/targets/target_flags.h"

#include "engine/base/text/ascii.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define KNOWN_SYSTEMS "thole, etcd, redis, libraft, or exec:COMMAND"

static const struct target_kind *const kinds[] = {&target_etcd, &target_redis, &target_libraft,
                                                  &target_exec};

static const struct target_kind *find_kind(const char *text, size_t bytes)
{
    char typed[TARGET_TEXT_BYTES];
    char name[TARGET_TEXT_BYTES];
    (void)snprintf(typed, sizeof(typed), "%.*s", (int)bytes, text);
    if (!ascii_text(typed, name, sizeof(name))) {
        return NULL;
    }
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (strcasecmp(name, kinds[i]->name) == 0) {
            return kinds[i];
        }
    }
    return NULL;
}

int target_flags_check(const struct options *options,
                       struct target_choice *choice,
                       struct fault *fault)
{
    const char *text = options->target;
    size_t name_bytes = strcspn(text, ":");
    choice->kind = find_kind(text, name_bytes);
    choice->argument = text[name_bytes] == ':' ? text + name_bytes + 1 : NULL;
    if (choice->kind == NULL) {
        fault_set(fault, FAULT_USAGE, "--target: `%.64s` is unknown; give " KNOWN_SYSTEMS, text);
        return fault->code;
    }
    if (choice->argument != NULL && choice->kind != &target_exec) {
        choice->argument += strspn(choice->argument, " \t");
        if (choice->argument[0] == '\0') {
            fault_set(fault, FAULT_USAGE,
                      "--target: nothing follows the colon in `%.64s`: give `%s` alone", text,
                      choice->kind->name);
            return fault->code;
        }
    }
    return 0;
}
