/* fault.c: see fault.h. */
#include "engine/base/fault.h"

#include "engine/base/assert.h"
#include "engine/base/text/name.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

int fault_set(struct fault *fault, int code, const char *format, ...)
{
    ASSERT(fault != nullptr);
    ASSERT(code >= FAULT_FAILED);
    ASSERT(code <= FAULT_DENIED);

    fault->code = code;
    fault->remedy[0] = '\0';
    va_list arguments;
    va_start(arguments, format);
    name_format_line(fault->text, sizeof(fault->text), format, arguments);
    va_end(arguments);
    return fault_errno(fault);
}

int fault_errno(const struct fault *fault)
{
    static const int errors[] = {
        [FAULT_FAILED] = EBADMSG,        [FAULT_USAGE] = EINVAL, [FAULT_ENVIRONMENT] = ENOTSUP,
        [FAULT_UNAVAILABLE] = ETIMEDOUT, [FAULT_INTERNAL] = EIO, [FAULT_DENIED] = EACCES,
    };
    ASSERT(fault->code >= 0);
    ASSERT(fault->code <= FAULT_DENIED);
    return -errors[fault->code];
}

void fault_remedy(struct fault *fault, const char *format, ...)
{
    ASSERT(fault->code != 0);
    ASSERT(fault->remedy[0] == '\0');

    char command[FAULT_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    name_format_line(command, sizeof(command), format, arguments);
    va_end(arguments);
    size_t text_bytes = strlen(fault->text);
    (void)snprintf(fault->text + text_bytes, sizeof(fault->text) - text_bytes, " `%s`", command);
    if (strlen(command) < sizeof(fault->remedy)) {
        memcpy(fault->remedy, command, strlen(command) + 1);
    }
}
