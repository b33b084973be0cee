/* flags.c: see flags.h. */
#include "bench/workloads/flags.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

int flags_add(struct flags *flags, struct flag flag, struct fault *fault)
{
    if (flags->count == FLAGS_MAX) {
        return option_refuse(fault, "more than %u flags: give each once", FLAGS_MAX);
    }
    flags->list[flags->count++] = flag;
    return 0;
}

const struct flag *flags_find(const struct flags *flags, const char *name)
{
    for (uint32_t i = flags->count; i > 0; i--) {
        if (strcmp(flags->list[i - 1].row->name, name) == 0) {
            return &flags->list[i - 1];
        }
    }
    return nullptr;
}

void flags_remove(struct flags *flags, const char *name)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < flags->count; i++) {
        if (strcmp(flags->list[i].row->name, name) != 0) {
            flags->list[kept++] = flags->list[i];
        }
    }
    flags->count = kept;
}

int flag_apply(struct flag flag, void *arguments, struct fault *fault)
{
    return option_apply(&(struct option_entry){.row = flag.row}, flag.value, arguments, fault);
}

int flags_locate(const struct flags *flags, uint32_t line, struct fault *fault)
{
    if (line != 0) {
        option_refuse(fault, "%.200s:%u: %s", flags->workload, line, fault->text);
    }
    return fault_errno(fault);
}

int flags_refuse(const struct flags *flags,
                 const char *one,
                 const char *other,
                 struct fault *fault,
                 const char *format,
                 ...)
{
    char text[FAULT_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    option_refuse(fault, "%s", text);
    for (const struct flag *flag = flags->list; flag < flags->list + flags->count; flag++) {
        const char *name = flag->row->name;
        bool is_meant = strcmp(name, one) == 0 || (other != nullptr && strcmp(name, other) == 0);
        if (is_meant && flag->line != 0) {
            option_refuse(fault, "%s (%.200s:%u sets %s)", fault->text, flags->workload, flag->line,
                          name);
        }
    }
    return -EINVAL;
}
