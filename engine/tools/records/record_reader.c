/* record_reader.c: see record_reader.h. */
#include "engine/tools/records/record_reader.h"
#include "engine/tools/common/groups.h"

#include "engine/base/clock.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#define READ_TIMEOUT_NS    5000000000u /* Without progress. */
#define CONFIG_INTERVAL_NS 1000000000u /* Between two reads of the configuration. */
#define AWAIT_NODE_NS      1000000000u /* To learn of a node that the file lacks. */
#define STATUS_INTERVAL_NS 200000000u
#define STATUS_TIMEOUT_MS  1000

static int output_flush(struct fault *fault)
{
    if (fflush(stdout) != 0 || ferror(stdout) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot write the records to stdout: is it full?");
    }
    return fault->code;
}

/* Whether the configuration file names another cluster by now. Its nodes do not answer requests to
 * the old one. */
static bool is_other_cluster(struct record_reader *reader, uint64_t now_ns)
{
    static struct config now; /* Large. */
    struct fault ignored = {0};
    if (now_ns - reader->config_read_ns < CONFIG_INTERVAL_NS) {
        return false;
    }
    reader->config_read_ns = now_ns;
    return config_load(&now, reader->path, &ignored) == 0 && now.cluster != groups_file()->cluster;
}

/* An idle log has no record that shows the end of the period. So once this machine's clock has
 * passed that end, the reader asks the cluster from time to time. */
static bool status_is_due(const struct record_reader *reader, uint64_t now_ns)
{
    const struct fetch *fetch = thole_reader_fetch(reader->client);
    return reader->read.follow && reader->period.until_ns != 0 && fetch->stream.node != 0 &&
           fetch->stream.is_at_log_end && now_ns >= reader->status_due_ns &&
           clock_wall_ns() > reader->period.until_ns + CLOCK_WRONG_NS;
}

/* Whether the read has every record that the leader has accepted. An uncommitted one has its time
 * already. The read continues during this call. */
static bool has_all_accepted(struct record_reader *reader)
{
    struct thole_status status;
    int result = thole_status(reader->client, &status, STATUS_TIMEOUT_MS);
    reader->status_due_ns = clock_now_ns() + STATUS_INTERVAL_NS;
    for (uint32_t i = 0; result == 0 && i < status.node_count; i++) {
        const struct thole_node *node = &status.nodes[i];
        if (node->id == status.leader) {
            return !node->degraded && node->commit_index >= node->durable_index &&
                   thole_reader_fetch(reader->client)->offset >= node->end_offset;
        }
    }
    return false;
}

/* Run the read until it ends. Returns the code of the fault. */
static int run(struct record_reader *reader, struct fault *fault)
{
    struct thole *client = reader->client;
    while (thole_reading(client) == -EINPROGRESS) {
        uint64_t now_ns = clock_now_ns();
        bool was_overdue = thole_read_is_overdue(client);
        uint32_t work = thole_step(client, now_ns);
        if (thole_read_is_overdue(client) && is_other_cluster(reader, now_ns)) {
            return fault_set(
                fault, FAULT_FAILED,
                "this is another log: %.200s names another [cluster] id than when this "
                "command began",
                reader->path);
        }
        if (thole_read_is_overdue(client) && !was_overdue &&
            thole_reading(client) == -EINPROGRESS) {
            fprintf(stderr, "thole: %s. Trying on\n", thole_error_text(client));
        }
        if ((work == 0 || ferror(stdout) != 0) && output_flush(fault) != 0) {
            return fault->code;
        }
        if (work == 0 && !status_is_due(reader, now_ns)) {
            connect_wait(client, -1);
        } else if (work == 0 && has_all_accepted(reader) && thole_reading(client) == -EINPROGRESS) {
            return output_flush(fault);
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
    uint64_t end_ns = now_ns + AWAIT_NODE_NS;
    while (!client_has_node(thole_core(client), node) && now_ns < end_ns) {
        now_ns = clock_now_ns();
        if (thole_step(client, now_ns) == 0) {
            (void)thole_wait(client, NULL, 0, now_ns + MEMBERS_SEARCH_NS);
        }
    }
}

int record_reader_open(struct record_reader *reader, struct fault *fault)
{
    const struct thole_options options = {
        .config_path = reader->path, .timeout_ns = READ_TIMEOUT_NS, .records_max = 1};
    static struct config config; /* Large. */
    const struct thole_setup setup = {.config = &config, .only_reads = true};
    if (groups_config(reader->path, &config, fault) != 0 ||
        connect_open(&options, &setup, &reader->client, fault) != 0) {
        return fault->code;
    }
    if (reader->read.node != 0) {
        await_node(reader->client, reader->read.node);
    }
    if (thole_view_begin(reader->client, &reader->read, &reader->period) != 0) {
        fault_set(fault, FAULT_USAGE, "--node: there is no [node %u] in %.200s", reader->read.node,
                  reader->path);
    } else if (run(reader, fault) == 0) {
        reader->view = thole_reader_fetch(reader->client)->view;
        return 0;
    }
    thole_close(reader->client);
    return fault->code;
}

int record_reader_deliver(struct record_reader *reader, struct fault *fault)
{
    const struct fetch *fetch = thole_reader_fetch(reader->client);
    thole_view_continue(reader->client, &reader->read, &reader->period);
    if (run(reader, fault) == FAULT_FAILED && fetch->ended == FETCH_TRIMMED) {
        fault_set(fault, FAULT_FAILED,
                  "offset %" PRIu64 " is trimmed: the log of node %u starts at %" PRIu64
                  ". Continue there with --from %" PRIu64,
                  fetch->offset, fetch->view.node, fetch->view.start_offset,
                  fetch->view.start_offset);
    }
    return fault->code;
}
