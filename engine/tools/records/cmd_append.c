/* cmd_append.c: `thole append`: append the lines of stdin, one record a line.
 *
 * The command reads stdin and prints offsets while records are under way. While it searches the log
 * for the offset of a repeated line (append_outcomes.c), it appends no further line.
 */
#include "engine/tools/common/command.h"
#include "engine/tools/records/append.h"

#include "engine/base/clock.h"
#include "engine/base/text/units.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define APPEND_TIMEOUT_NS   30000000000u
#define APPEND_MEMORY_BYTES (8u * 1024u * 1024u)
#define APPEND_NUMBER_MAX   (CLIENT_OFFSET_MAX / 2) /* Counting on from it cannot overflow. */

enum { KEY_TIMEOUT = 256, KEY_SESSION, KEY_FIRST, KEY_EXPECT };

static const struct argp_option append_options[] = {
    COMMAND_OPTION_CONFIG,
    {"session", KEY_SESSION, "NAME", 0,
     "Use the session of this name, which outlives the command: a line that is repeated with its "
     "number is appended only once",
     0},
    {"first", KEY_FIRST, "N", 0,
     "Number of the first line in the session, 1 or more, to repeat lines (the session's next)", 0},
    {"expect", KEY_EXPECT, "OFFSET", 0,
     "Append only if the first line gets this offset, and each further line the next one", 0},
    {"timeout", KEY_TIMEOUT, "DURATION", 0,
     "Give up when a line is not acknowledged within this time (30s)", 0},
    {"json", 'j', NULL, 0, "Print {\"offset\":N} for each line", 0},
    {0},
};

static uint64_t
parse_number(struct argp_state *state, const char *flag, const char *value, uint64_t min)
{
    uint64_t number = 0;
    if (!units_parse_number(value, min, APPEND_NUMBER_MAX, &number)) {
        argp_error(state, "%s: `%s` is not a number of %" PRIu64 " or more", flag, value, min);
    }
    return number;
}

static error_t append_parse(int key, char *value, struct argp_state *state)
{
    struct append *append = state->input;
    switch (key) {
    case KEY_SESSION:
        append->options.session = value;
        if (value[0] == '\0' || strlen(value) > SESSION_NAME_MAX) {
            argp_error(state, "--session: `%s` does not have 1 to %u bytes", value,
                       SESSION_NAME_MAX);
        }
        return 0;
    case KEY_FIRST:
        append->first = parse_number(state, "--first", value, 1);
        return 0;
    case KEY_EXPECT:
        append->expected = parse_number(state, "--expect", value, 0);
        append->expects = true;
        return 0;
    case KEY_TIMEOUT:
        if (!units_parse_duration(value, &append->options.timeout_ns) ||
            append->options.timeout_ns == 0) {
            argp_error(state, "--timeout: `%s` is not " UNITS_DURATION_FORM, value);
        }
        return 0;
    case 'j':
        append->json = true;
        return 0;
    case ARGP_KEY_END:
        if (append->first != 0 && append->options.session == NULL) {
            argp_error(state, "--first is a number in a session, and needs --session NAME");
        }
        return command_parse_config(key, value, state, &append->options.config_path);
    default:
        return command_parse_config(key, value, state, &append->options.config_path);
    }
}

static const struct argp append_argp = {
    .options = append_options,
    .parser = append_parse,
    .args_doc = "[-c FILE] < LINES",
    .doc =
        "Append each line of stdin as one record, without its newline; an empty line is an empty "
        "record. Prints the offset of each record once it is durable at a quorum, in the order of "
        "the lines. Each line is appended exactly once, also when frames are lost or the leader "
        "changes. A request that is not answered, or that a busy leader refuses, is repeated until "
        "the --timeout of a line has passed. Stops at the first line that is refused, and names it."
        "\vExit codes: 0 every line is appended; 1 a line was refused (--expect did not hold, "
        "another writer has opened the session, the log is full, the cluster remembers no further "
        "session name, or the line is longer than 60000 bytes); 4 a line was not acknowledged in "
        "time. A message on stderr says which lines are in the log, which are not, and which may "
        "be. With --session the same lines can be repeated with the same numbers: for those in the "
        "log it prints their old offsets.\n\n"
        "Example:\n  thole append -c cluster.ini --session orders --first 1 < orders.txt",
};

static bool has_lines(const struct append *append)
{
    return append->record_next < append->record_count;
}

static bool input_is_over(const struct append *append)
{
    return append->lines.ended || append->lines.too_long;
}

/* Get further lines if none are left. Never blocks. Returns the code of the fault. */
static int refill(struct append *append, struct fault *fault)
{
    while (!has_lines(append)) {
        append->record_count = lines_next(&append->lines, append->records, APPEND_LINES_MAX);
        append->record_next = 0;
        if (has_lines(append) || input_is_over(append) || !lines_ready(&append->lines)) {
            break;
        }
        int result = lines_read(&append->lines);
        if (result != 0) {
            fault_set(fault, FAULT_ENVIRONMENT, "cannot read line %" PRIu64 " from stdin: %s",
                      append->accepted + 1, strerror(-result));
            break;
        }
    }
    return fault->code;
}

/* Pass lines to the library until it is full or stdin has none. Returns how many. */
static uint32_t pass_lines(struct append *append, struct fault *fault)
{
    uint64_t before = append->accepted;
    while (refill(append, fault) == 0 && has_lines(append)) {
        uint64_t expected = append->expected + append->accepted;
        const struct thole_burst burst = {
            .records = append->records + append->record_next,
            .count = append->record_count - append->record_next,
            .expected_offset = append->expects ? &expected : NULL,
        };
        int result = thole_append_burst(append->client, clock_now_ns(), &burst);
        if (result == -ESHUTDOWN && append->settled == append->accepted) {
            append->failed = true;
            append->failure = thole_refusal(append->client);
        }
        if (result < 0) {
            break;
        }
        append->record_next += (uint32_t)result;
        append->accepted += (uint32_t)result;
    }
    return (uint32_t)(append->accepted - before);
}

static bool is_done(const struct append *append)
{
    return append->settled == append->accepted &&
           (append->failed || (input_is_over(append) && !has_lines(append)));
}

/* Append until stdin ends, a line fails, stdout fails, or the fault is set. */
static void append_lines(struct append *append, struct fault *fault)
{
    for (;;) {
        uint32_t work = thole_step(append->client, clock_now_ns());
        work += append_settle(append);
        bool accepts = !append->failed && !append->needs_search;
        if (accepts) {
            work += pass_lines(append, fault);
        } else if (append->needs_search && thole_pending(append->client) == 0) {
            (void)append_search(append, fault);
            work++;
        }
        bool ends = fault->code != 0 || is_done(append);
        if (ends || work == 0) {
            append_flush(append);
        }
        if (ends || ferror(stdout) != 0) {
            return;
        }
        if (work == 0) {
            bool reads = accepts && !has_lines(append) && !input_is_over(append);
            connect_wait(append->client, reads ? append->lines.fd : -1);
        }
    }
}

static int append_run(int argc, char **argv)
{
    static struct append append; /* Large. */
    const struct thole_setup setup = {.stops_at_refused = true};
    struct fault fault = {0};
    append.options = (struct thole_options){.memory_bytes = APPEND_MEMORY_BYTES,
                                            .timeout_ns = APPEND_TIMEOUT_NS,
                                            .records_max = APPEND_LINES_MAX};
    append.search_offset = THOLE_START;
    command_parse_arguments(&append_argp, argc, argv, &append);
    if (connect_open(&append.options, &setup, &append.client, &fault) != 0) {
        return command_fail(&fault);
    }
    if (append.first != 0) {
        int result = thole_set_first(append.client, append.first);
        ASSERT(result == 0);
    }
    append.lines.fd = STDIN_FILENO;
    /* Each write then ends with a whole offset, also if the command is killed. */
    (void)setvbuf(stdout, NULL, _IONBF, 0);
    append_lines(&append, &fault);
    if (fault.code == 0 && ferror(stdout) != 0) {
        fault_set(&fault, FAULT_ENVIRONMENT,
                  "cannot write to stdout: the offsets of lines up to %" PRIu64
                  " are lost, but these lines are in the log; later ones may be",
                  append.acked);
    } else if (fault.code == 0 && (append.failed || append.lines.too_long)) {
        append_fault(&append, &fault);
    }
    thole_close(append.client);
    return fault.code != 0 ? command_fail(&fault) : 0;
}

const struct command command_append = {
    .name = "append",
    .summary = "Append lines of stdin as records",
    .argp = &append_argp,
    .run_argv = append_run,
};
