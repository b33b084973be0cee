/* thole_settings.c: the public functions that open a client, from settings of any version. */
#include "engine/client/thole_internal.h"

#include <errno.h>
#include <stddef.h>

#define SETTINGS_BYTES_MAX 4096u

/* A caller need not zero padding, and a later version would find a new member there. */
_Static_assert(sizeof(struct thole_settings) ==
                   offsetof(struct thole_settings, group_count) + sizeof(uint64_t),
               "the settings end without padding");

/* Members that an older program lacks are 0. Those that only a newer program has must be 0. */
static int
copy_settings(const struct thole_settings *given, struct thole_settings *known, struct fault *fault)
{
    if (given == NULL) {
        fault_set(fault, FAULT_USAGE, "`settings` or `options` is NULL");
        return -EINVAL;
    }
    if (given->size <= sizeof given->size || given->size > SETTINGS_BYTES_MAX ||
        given->size % _Alignof(struct thole_settings) != 0) {
        fault_set(fault, FAULT_USAGE,
                  "settings.size is %zu: set it to sizeof(struct thole_settings)", given->size);
        return -EINVAL;
    }
    for (size_t at = sizeof *known; at < given->size; at++) {
        if (((const uint8_t *)given)[at] != 0) {
            fault_set(fault, FAULT_USAGE,
                      "the program uses a setting that libthole %s does not know, at byte %zu of "
                      "struct thole_settings. Install the version for which it was built",
                      thole_version(), at);
            return -E2BIG;
        }
    }
    *known = (struct thole_settings){0};
    memcpy(known, given, given->size < sizeof *known ? given->size : sizeof *known);
    return 0;
}

static int
open_client(const struct thole_settings *settings, struct thole **client, struct fault *fault)
{
    const struct thole_options options = {
        .config_path = settings->config_path,
        .addresses = settings->addresses,
        .cluster = settings->cluster,
        .session = settings->session,
        .memory_bytes = settings->memory_bytes,
        .timeout_ns = settings->timeout_ns,
        .records_max = settings->records_max,
        .on_completion = settings->on_completion,
        .context = settings->context,
    };
    const struct thole_setup setup = {
        .group = settings->group,
        .key = settings->key,
        .net = settings->net,
        .by_key.count =
            settings->group_count <= UINT32_MAX ? (uint32_t)settings->group_count : GROUPS_MAX + 1,
    };
    return thole_open_with(&options, &setup, client, fault);
}

struct thole *thole_client_open(const struct thole_settings *settings, struct thole_error *error)
{
    struct thole_settings known;
    struct fault fault = {0};
    struct thole *client = NULL;
    int result = copy_settings(settings, &known, &fault);
    result = result != 0 ? result : open_client(&known, &client, &fault);
    if (error != NULL) {
        _Static_assert(THOLE_ERROR_BYTES >= FAULT_TEXT_BYTES, "the text of a fault fits");
        error->code = -result;
        (void)snprintf(error->text, sizeof error->text, "%s", fault.text);
    }
    return client;
}

/* ---- Earlier ways to open ---- */

struct thole *thole_open(const struct thole_options *options, struct thole_error *error)
{
    return thole_open_with_key(options, 0, NULL, error);
}

struct thole *
thole_open_group(const struct thole_options *options, uint32_t group, struct thole_error *error)
{
    return thole_open_with_key(options, group, NULL, error);
}

struct thole *thole_open_with_key(const struct thole_options *options,
                                  uint32_t group,
                                  const char *key,
                                  struct thole_error *error)
{
    if (options == NULL) {
        return thole_client_open(NULL, error);
    }
    const struct thole_settings settings = {
        .size = sizeof settings,
        .config_path = options->config_path,
        .addresses = options->addresses,
        .cluster = options->cluster,
        .session = options->session,
        .memory_bytes = options->memory_bytes,
        .timeout_ns = options->timeout_ns,
        .records_max = options->records_max,
        .group = group,
        .on_completion = options->on_completion,
        .context = options->context,
        .key = key,
    };
    return thole_client_open(&settings, error);
}
