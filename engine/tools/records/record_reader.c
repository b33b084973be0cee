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

/* An idle log has no record that shows the end of the period. So the read also ends when it has all
 * records of a node that it has heard since this machine's clock passed that end. */
static bool has_outlasted_period(const struct record_reader *reader, uint64_t now_ns)
{
    const struct fetch *fetch = thole_reader_fetch(reader->client);
    return reader->read.follow && reader->period.until_ns != 0 && fetch->stream.node != 0 &&
           fetch->stream.is_at_log_end && fetch->offset >= fetch->view.committed_offset &&
           clock_wall_ns() - (now_ns - fetch->stream.heard_ns) >
               reader->period.until_ns + CLOCK_WRONG_NS;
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
        if (work == 0 && has_outlasted_period(reader, now_ns)) {
            return 0;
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
