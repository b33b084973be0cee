/* pull.c: see pull.h. */
#define _DEFAULT_SOURCE /* fwrite_unlocked() */
#include "engine/tools/records/pull.h"

#include "engine/base/clock.h"
#include "engine/tools/common/command.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define PULL_OUTPUT_BYTES 65536u      /* What a pipe holds. */
#define PULL_TIMEOUT_NS   5000000000u /* Without progress. */
#define PULL_CONFIG_NS    1000000000u /* Between two reads of the configuration. */
#define PULL_MEMBERS_NS   1000000000u /* To learn of a node that the file lacks. */

enum { KEY_NODE = 512, KEY_FROM, KEY_LINEARIZABLE };

static const struct argp_option flag_options[] = {
    {"config", 'c', "FILE", 0, "The cluster's configuration ($THOLE_CONFIG, else cluster.ini)", 0},
    {"node", KEY_NODE, "N", 0, "Read from this node (the leader)", 0},
    {"from", KEY_FROM, "OFFSET", 0, "Start here (read: the log start; tail: the last ten)", 0},
    {"linearizable", KEY_LINEARIZABLE, NULL, 0,
     "Everything that was committed before the call: a leader confirms the end (what the node "
     "knows)",
     0},
    {"json", 'j', NULL, 0, "Print one JSON object a line", 0},
    {0},
};

static error_t flag_parse(int key, char *value, struct argp_state *state)
{
    struct pull *pull = state->input;
    switch (key) {
    case KEY_NODE:
        pull->read.node = command_parse_node(state, value);
        return 0;
    case KEY_FROM:
        pull->read.from = connect_parse_number(state, "--from", value);
        return 0;
    case KEY_LINEARIZABLE:
        pull->read.linearizable = true;
        return 0;
    case 'j':
        pull->json = true;
        return 0;
    default:
        return command_parse_config(key, value, state, &pull->path);
    }
}

static const struct argp flag_argp = {.options = flag_options, .parser = flag_parse};
const struct argp_child pull_flags[] = {{.argp = &flag_argp}, {0}};

static bool print_json(void *context, const struct thole_record *record)
{
    struct pull *pull = context;
    json_t *object = json_object();
    json_object_set_new(object, "offset", json_integer((json_int_t)record->offset));
    json_object_set_new(object, "term", json_integer((json_int_t)record->term));
    payload_json(object, record->data, record->bytes, pull->base64);
    (void)payload_print_json(object, JSON_COMPACT);
    return true;
}

static bool print_line(void *context, const struct thole_record *record)
{
    const struct pull *pull = context;
    if (pull->is_terminal) {
        payload_print(record->data, record->bytes);
    } else {
        (void)fwrite_unlocked(record->data, 1, record->bytes, stdout);
    }
    (void)putchar_unlocked('\n');
    return true;
}

static int output_flush(struct fault *fault)
{
    if (fflush(stdout) != 0 || ferror(stdout) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot write the records to stdout: is it full?");
    }
    return fault->code;
}

/* Whether the configuration file names another cluster by now. Its nodes do not answer requests to
 * the old one. */
static bool is_other_cluster(struct pull *pull, uint64_t now_ns)
{
    static struct config now; /* Large. */
    struct fault ignored = {0};
    if (now_ns - pull->config_read_ns < PULL_CONFIG_NS) {
        return false;
    }
    pull->config_read_ns = now_ns;
    return config_load(&now, pull->path, &ignored) == 0 &&
           now.cluster != thole_config(pull->client)->cluster;
}

/* Run the read until it ends. Returns the code of the fault. */
static int run(struct pull *pull, struct fault *fault)
{
    struct thole *client = pull->client;
    while (thole_reading(client) == -EINPROGRESS) {
        uint64_t now_ns = clock_now_ns();
        bool was_overdue = thole_read_is_overdue(client);
        uint32_t work = thole_step(client, now_ns);
        if (thole_read_is_overdue(client) && is_other_cluster(pull, now_ns)) {
            fault_set(fault, FAULT_FAILED,
                      "this is another log: %.200s names another [cluster] id than when this "
                      "command began",
                      pull->path);
            return fault->code;
        }
        if (thole_read_is_overdue(client) && !was_overdue &&
            thole_reading(client) == -EINPROGRESS) {
            fprintf(stderr, "thole: %s. Trying on\n", thole_error_text(client));
        }
        if ((work == 0 || ferror(stdout) != 0) && output_flush(fault) != 0) {
            return fault->code;
        }
        if (work == 0) {
            connect_wait(client, -1);
        }
    }
    if (output_flush(fault) == 0 && thole_reading(client) != 0) {
        *fault = *thole_fault(client);
    }
    return fault->code;
}

/* Wait until the client knows the node: the file lists it, or the cluster reports it as a member.
 */
static void await_node(struct thole *client, uint8_t node)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t end_ns = now_ns + PULL_MEMBERS_NS;
    while (!client_has_node(thole_core(client), node) && now_ns < end_ns) {
        now_ns = clock_now_ns();
        if (thole_step(client, now_ns) == 0) {
            (void)thole_wait(client, NULL, 0, now_ns + MEMBERS_SEARCH_NS);
        }
    }
}

int pull_open(struct pull *pull, struct fault *fault)
{
    static char output[PULL_OUTPUT_BYTES];
    const struct thole_options options = {
        .config_path = pull->path, .timeout_ns = PULL_TIMEOUT_NS, .records_max = 1};
    const struct thole_setup setup = {.only_reads = true};
    if (connect_open(&options, &setup, &pull->client, fault) != 0) {
        return fault->code;
    }
    if (pull->read.on_record == NULL) {
        pull->read.on_record = pull->json ? print_json : print_line;
        pull->read.context = pull;
        pull->is_terminal = isatty(STDOUT_FILENO) == 1;
        (void)setvbuf(stdout, output, _IOFBF, sizeof output);
    }
    if (pull->read.node != 0) {
        await_node(pull->client, pull->read.node);
    }
    if (thole_view_begin(pull->client, &pull->read) != 0) {
        fault_set(fault, FAULT_USAGE, "--node: there is no [node %u] in %.200s", pull->read.node,
                  pull->path);
    } else if (run(pull, fault) == 0) {
        pull->view = thole_reader_fetch(pull->client)->view;
        return 0;
    }
    thole_close(pull->client);
    return fault->code;
}

int pull_records(struct pull *pull, struct fault *fault)
{
    const struct fetch *fetch = thole_reader_fetch(pull->client);
    thole_view_continue(pull->client, &pull->read);
    if (run(pull, fault) == FAULT_FAILED && fetch->ended == FETCH_TRIMMED) {
        fault_set(fault, FAULT_FAILED,
                  "offset %" PRIu64 " is trimmed: the log of node %u starts at %" PRIu64
                  ". Continue there with --from %" PRIu64,
                  fetch->offset, fetch->view.node, fetch->view.start_offset,
                  fetch->view.start_offset);
    }
    return fault->code;
}
