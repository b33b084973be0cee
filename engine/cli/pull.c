/* pull.c: see pull.h. */
#include "engine/cli/pull.h"

#include "engine/admin/command.h"
#include "engine/admin/payload.h"
#include "engine/base/clock.h"
#include "engine/base/units.h"
#include "engine/client/unavailable.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#define PULL_TIMEOUT_NS 5000000000u /* Without progress. */
#define PULL_CONFIG_NS  1000000000u /* Between two reads of the configuration. */
#define PULL_MEMBERS_NS 1000000000u /* To learn of a node that the file lacks. */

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
    struct pull_options *options = state->input;
    switch (key) {
    case KEY_NODE:
        options->node = command_parse_node(state, value);
        return 0;
    case KEY_FROM:
        options->from = connect_parse_number(state, "--from", value);
        options->has_from = true;
        return 0;
    case KEY_LINEARIZABLE:
        options->linearizable = true;
        return 0;
    case 'j':
        options->json = true;
        return 0;
    default:
        return command_parse_config(key, value, state, &options->path);
    }
}

static const struct argp flag_argp = {.options = flag_options, .parser = flag_parse};
const struct argp_child pull_flags[] = {{.argp = &flag_argp}, {0}};

static void print_json(struct pull *pull, const struct fetch_record *record)
{
    json_t *object = json_object();
    json_object_set_new(object, "offset", json_integer((json_int_t)record->offset));
    json_object_set_new(object, "term", json_integer((json_int_t)record->term));
    payload_json(object, record->payload, record->bytes, pull->base64);
    (void)payload_print_json(object, JSON_COMPACT);
}

static void receive_record(void *context, const struct fetch_record *record)
{
    struct pull *pull = context;
    pull->received++;
    if (pull->options.receive != NULL) {
        pull->options.receive(pull->options.context, record);
        return;
    }
    if (pull->options.json) {
        print_json(pull, record);
    } else {
        payload_print(record->payload, record->bytes);
        putchar('\n');
    }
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
static bool is_other_cluster(struct pull *pull)
{
    static struct config now; /* Large. */
    struct fault ignored = {0};
    if (pull->fetch.now_ns - pull->config_read_ns < PULL_CONFIG_NS) {
        return false;
    }
    pull->config_read_ns = pull->fetch.now_ns;
    return config_load(&now, pull->connect.path, &ignored) == 0 &&
           now.cluster != pull->connect.config.cluster;
}

/* Fail after PULL_TIMEOUT_NS without progress; when following the log, only report it, once. */
static int check_timeout(struct pull *pull, struct fault *fault)
{
    const struct fetch *fetch = &pull->fetch;
    if (!fetch_has_timed_out(fetch)) {
        pull->timeout_reported = false;
        return 0;
    }
    if (is_other_cluster(pull)) {
        fault_set(fault, FAULT_FAILED,
                  "this is another log: %.200s names another [cluster] id than when this command "
                  "began",
                  pull->connect.path);
        return fault->code;
    }
    struct unavailable unavailable = {
        .waited_ns = PULL_TIMEOUT_NS,
        .node = fetch_reads_leader(fetch) ? 0 : pull->options.node,
        .unknown_leader = fetch->unknown_leader,
        .any_reply = fetch->any_reply,
    };
    if (unavailable.node != 0) {
        unavailable.address = client_address(pull->connect.client, unavailable.node);
        unavailable.is_outsider = !client_is_member(pull->connect.client, unavailable.node);
    }
    struct fault timeout = {0};
    unavailable_explain(&pull->connect.config, pull->connect.path, &unavailable, &timeout);
    if (!fetch->config.follows) {
        *fault = timeout;
    } else if (!pull->timeout_reported) {
        fprintf(stderr, "thole: %s. Trying on\n", timeout.text);
        pull->timeout_reported = true;
    }
    return fault->code;
}

/* Poll until the fetch is done. */
static int run(struct pull *pull, struct fault *fault)
{
    struct fetch *fetch = &pull->fetch;
    while (!fetch_is_done(fetch)) {
        uint64_t now_ns = clock_now_ns();
        uint64_t received = pull->received;
        uint32_t work = fetch_poll(fetch, now_ns);
        if (fetch->config.follows && pull->received > received && output_flush(fault) != 0) {
            return fault->code;
        }
        if (!fetch_is_done(fetch) && check_timeout(pull, fault) != 0) {
            return fault->code;
        }
        if (work == 0 && !fetch_is_done(fetch)) {
            connect_wait(&pull->connect, now_ns, fetch_deadline_ns(fetch));
        }
    }
    if (fetch->ended == FETCH_OTHER_LOG || fetch->ended == FETCH_ROLLED_BACK) {
        (void)output_flush(fault);
        fetch_report_end(fetch, fault);
    }
    return fault->code;
}

/* Whether the file lists the node, or the cluster reports it as a member in time. */
static bool find_node(const struct connect *connect, uint8_t node)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t end_ns = now_ns + PULL_MEMBERS_NS;
    while (!client_has_node(connect->client, node) && now_ns < end_ns) {
        now_ns = clock_now_ns();
        if (client_poll(connect->client, now_ns) == 0) {
            connect_wait(connect, now_ns, now_ns + MEMBERS_SEARCH_NS);
        }
    }
    return client_has_node(connect->client, node);
}

int pull_open(struct pull *pull, const struct pull_options *options, struct fault *fault)
{
    *pull = (struct pull){.options = *options};
    int result = connect_open(&pull->connect, options->path, CLIENT_READ_TIMEOUT_NS,
                              fetch_memory_bytes() + PAYLOAD_BASE64_BYTES + PAGE_BYTES, fault);
    if (result != 0) {
        return result;
    }
    struct fetch_config config = {.node = options->node,
                                  .linearizable = options->linearizable,
                                  .expected_end = options->has_from ? options->from : 0,
                                  .timeout_ns = PULL_TIMEOUT_NS,
                                  .receive = receive_record,
                                  .context = pull};
    struct mem *mem = &pull->connect.mem;
    fetch_init(&pull->fetch, mem, pull->connect.client, &config, clock_now_ns());
    pull->base64 = mem_alloc(mem, "base64", 1, PAYLOAD_BASE64_BYTES, 64);
    mem_seal(mem);
    if (options->node != 0 && !find_node(&pull->connect, options->node)) {
        fault_set(fault, FAULT_USAGE, "--node: there is no [node %u] in %.200s", options->node,
                  options->path);
    } else {
        (void)run(pull, fault);
    }
    if (fault->code != 0) {
        pull_close(pull);
    }
    return fault->code;
}

/* Refuse an offset beyond the log's end, unless the log is followed: then wait for it. */
static int check_from(const struct pull *pull, uint64_t from, struct fault *fault)
{
    uint64_t end = pull->fetch.view.end_offset;
    if (from <= end) {
        return 0;
    }
    if (pull->fetch.config.follows) {
        fprintf(stderr,
                "thole: the log ends at offset %" PRIu64
                ". Waiting for the record at offset %" PRIu64 "\n",
                end, from);
        return 0;
    }
    fault_set(fault, FAULT_FAILED,
              "there is no offset %" PRIu64 ": the log ends at offset %" PRIu64
              ". If it was longer before, this is another log",
              from, end);
    return fault->code;
}

int pull_print(struct pull *pull, const struct pull_range *range, struct fault *fault)
{
    struct fetch *fetch = &pull->fetch;
    uint64_t from = range->from;
    fetch->config.follows = range->end == FETCH_NO_END;
    if (range->from_is_given && check_from(pull, from, fault) != 0) {
        return fault->code;
    }
    for (;;) {
        fetch_range(fetch, from, range->end);
        if (run(pull, fault) != 0 || output_flush(fault) != 0) {
            return fault->code;
        }
        if (fetch->ended != FETCH_TRIMMED) {
            return 0;
        }
        ASSERT(fetch->view.start_offset > fetch->offset);
        if (range->from_is_given || pull->received > 0) {
            break;
        }
        from = fetch->view.start_offset; /* Trimmed since pull_open(). */
    }
    fault_set(fault, FAULT_FAILED,
              "offset %" PRIu64 " is trimmed: the log of node %u starts at %" PRIu64
              ". Continue there with --from %" PRIu64,
              fetch->offset, fetch->view.node, fetch->view.start_offset, fetch->view.start_offset);
    return fault->code;
}

void pull_close(struct pull *pull)
{
    connect_close(&pull->connect);
}
