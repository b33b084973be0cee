/* flags.c: see flags.h. */
#include "bench/workloads/flags.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define NAME_BYTES 32u

/* Return option *number of one table, or subtract the table's length from *number. */
static const struct argp_option *table_option(const struct argp_option *option, uint32_t *number)
{
    for (; option != NULL && (option->name != NULL || option->doc != NULL); option++) {
        if (option->name != NULL && (*number)-- == 0) { /* A heading has no name. */
            return option;
        }
    }
    return NULL;
}

const struct argp_option *flags_option(const struct argp *argp, uint32_t number)
{
    const struct argp_option *option = table_option(argp->options, &number);
    const struct argp_child *child = argp->children;
    for (; option == NULL && child != NULL && child->argp != NULL; child++) {
        option = table_option(child->argp->options, &number);
    }
    return option;
}

const struct argp_option *flags_option_by_key(const struct argp *argp, int key)
{
    const struct argp_option *option = flags_option(argp, 0);
    for (uint32_t number = 1; option != NULL && option->key != key; number++) {
        option = flags_option(argp, number);
    }
    return option;
}

const struct argp_option *flags_option_by_name(const struct argp *argp, const char *name)
{
    const struct argp_option *option = flags_option(argp, 0);
    for (uint32_t number = 1; option != NULL && strcmp(option->name, name) != 0; number++) {
        option = flags_option(argp, number);
    }
    return option;
}

int flags_add(struct flags *flags, struct flag flag, struct fault *fault)
{
    if (flags->count == FLAGS_MAX) {
        fault_set(fault, FAULT_USAGE, "more than %u flags: give each once", FLAGS_MAX);
        return FAULT_USAGE;
    }
    flags->list[flags->count++] = flag;
    return 0;
}

const struct flag *flags_find(const struct flags *flags, const char *name)
{
    for (uint32_t i = flags->count; i > 0; i--) {
        if (strcmp(flags->list[i - 1].name, name) == 0) {
            return &flags->list[i - 1];
        }
    }
    return NULL;
}

void flags_remove(struct flags *flags, const char *name)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < flags->count; i++) {
        if (strcmp(flags->list[i].name, name) != 0) {
            flags->list[kept++] = flags->list[i];
        }
    }
    flags->count = kept;
}

int flags_locate(const struct flags *flags, const struct flag *flag, struct fault *fault)
{
    if (flag->line != 0) {
        struct fault cause = *fault;
        fault_set(fault, cause.code, "%.200s:%u: %s", flags->workload, flag->line, cause.text);
    }
    return fault->code;
}

static bool is_in_name(char c)
{
    return c == '-' || isalnum((unsigned char)c) != 0;
}

static bool has_word(const char *text, const char *word)
{
    for (const char *at = strstr(text, word); at != NULL; at = strstr(at + 1, word)) {
        if ((at == text || !is_in_name(at[-1])) && !is_in_name(at[strlen(word)])) {
            return true;
        }
    }
    return false;
}

static bool is_named(const char *text, const struct flag *flag)
{
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof(name), "--%s", flag->name);
    bool has_letter = flag->key > ' ' && flag->key <= '~';
    return has_word(text, name) ||
           (has_letter && has_word(text, (const char[]){'-', (char)flag->key, '\0'}));
}

int flags_locate_named(const struct flags *flags, struct fault *fault)
{
    const struct fault cause = *fault;
    for (uint32_t i = 0; i < flags->count; i++) {
        const struct flag *flag = &flags->list[i];
        if (flag->line != 0 && is_named(cause.text, flag)) {
            struct fault before = *fault;
            fault_set(fault, cause.code, "%s (%.200s:%u sets %s)", before.text, flags->workload,
                      flag->line, flag->name);
        }
    }
    return fault->code;
}
