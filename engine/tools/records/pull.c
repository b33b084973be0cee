/* pull.c: see pull.h. */
#include "engine/tools/records/pull.h"

#include "engine/base/clock.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#define PULL_TIMEOUT_NS 5000000000u /* Without progress. */
#define PULL_CONFIG_NS  1000000000u /* Between two reads of the configuration. */
#define PULL_MEMBERS_NS 1000000000u /* To learn of a node that the file lacks. */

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
            return fault_set(
                fault, FAULT_FAILED,
                "this is another log: %.200s names another [cluster] id than when this "
                "command began",
                pull->path);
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
    const struct thole_options options = {
        .config_path = pull->path, .timeout_ns = PULL_TIMEOUT_NS, .records_max = 1};
    const struct thole_setup setup = {.only_reads = true};
    if (connect_open(&options, &setup, &pull->client, fault) != 0) {
        return fault->code;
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
