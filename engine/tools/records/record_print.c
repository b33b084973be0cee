/* record_print.c: see record_print.h. */
#define _DEFAULT_SOURCE /* fwrite_unlocked() */
#include "engine/tools/records/record_print.h"

#include "engine/base/clock.h"
#include "engine/base/text/date.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/common/payload.h"
#include "engine/tools/common/record_json.h"

#include <stdio.h>
#include <unistd.h>

static struct {
    bool json;
    bool has_fingerprints;
    bool is_terminal;
    struct record_json_printer printer;
} output;

int record_read_time(const struct option_row *row,
                     const char *text,
                     void *member,
                     struct fault *fault)
{
    (void)row;
    const char *wrong = date_parse(text, clock_wall_ns(), member);
    return wrong != nullptr ? option_refuse(fault, "%s", wrong) : 0;
}

int record_check_period(uint64_t since_ns, uint64_t until_ns, struct fault *fault)
{
    char since[DATE_TEXT_BYTES];
    char until[DATE_TEXT_BYTES];
    if (until_ns != 0 && since_ns > until_ns) {
        return option_refuse(fault, "--since (%s) is later than --until (%s)",
                             date_format(since_ns, since), date_format(until_ns, until));
    }
    return 0;
}

void record_print_begin(bool json)
{
    output.json = json;
    output.is_terminal = isatty(STDOUT_FILENO) == 1;
    output.printer.group = output_labelled_group();
    output.printer.has_group = output.printer.group != UINT32_MAX;
    payload_print_in_bulk();
}

void record_print_fingerprints(void)
{
    output.has_fingerprints = true;
}

void record_print_sequences(void)
{
    output.printer.has_sequences = true;
}

static void print_json(const struct thole_item *record)
{
    const uint64_t fingerprint =
        output.has_fingerprints ? thole_fingerprint(record->time_ns, record->data, record->bytes)
                                : THOLE_NO_FINGERPRINT;
    payload_print_until(record_json_put_line(payload_text, &output.printer, record, fingerprint));
}

void record_print(const struct thole_item *record)
{
    if (output.json) {
        print_json(record);
        return;
    }
    if (output.is_terminal) {
        payload_print(record->data, record->bytes);
    } else {
        (void)fwrite_unlocked(record->data, 1, record->bytes, stdout);
    }
    (void)putchar_unlocked('\n');
}

int record_print_flush(struct fault *fault)
{
    if (fflush(stdout) != 0 || ferror(stdout) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot write the records to stdout: is it full?");
    }
    return fault_errno(fault);
}
