/* record_print.c: see record_print.h. */
#define _DEFAULT_SOURCE /* fwrite_unlocked() */
#include "engine/tools/records/record_print.h"

#include "engine/base/clock.h"
#include "engine/base/text/date.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/common/payload.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define OUTPUT_BYTES 65536u /* What a pipe holds. */

static struct {
    bool json;
    bool has_fingerprints;
    bool has_sequences;
    bool is_terminal;
    char buffer[OUTPUT_BYTES];
} output;

int record_read_time(const struct option_row *row,
                     const char *text,
                     void *member,
                     struct fault *fault)
{
    (void)row;
    const char *wrong = date_parse(text, clock_wall_ns(), member);
    return wrong != NULL ? option_refuse(fault, "%s", wrong) : 0;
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
    (void)setvbuf(stdout, output.buffer, _IOFBF, sizeof output.buffer);
}

void record_print_fingerprints(void)
{
    output.has_fingerprints = true;
}

void record_print_sequences(void)
{
    output.has_sequences = true;
}

static void print_json(const struct thole_item *record)
{
    static char base64[OUTPUT_BASE64_BYTES];
    uint64_t time_ns = record->time_ns;
    char date[DATE_TEXT_BYTES];
    json_t *object = json_object();
    json_object_set_new(object, "offset", output_number(record->offset));
    if (record->term != 0) {
        json_object_set_new(object, "term", output_number(record->term));
    }
    if (output.has_sequences && record->session != 0) {
        json_object_set_new(object, "sequence", output_number(record->sequence));
    }
    if (time_ns != THOLE_NO_TIME) {
        json_object_set_new(object, "time", json_string(date_format(time_ns, date)));
        json_object_set_new(object, "time_ns", output_number(time_ns));
    }
    if (output.has_fingerprints) { /* As a string, because many parsers round such numbers. */
        const uint64_t fingerprint = thole_fingerprint(time_ns, record->data, record->bytes);
        json_object_set_new(object, "fingerprint", json_sprintf("%016" PRIx64, fingerprint));
    }
    if (record->continues) {
        json_object_set_new(object, "continues", json_true());
    }
    output_add_record(object, record->data, record->bytes, base64);
    (void)output_print_json(object, JSON_COMPACT);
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
