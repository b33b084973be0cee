/* record_reader.c: see record_reader.h. */
#include "engine/tools/records/record_reader.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/records/record_print.h"

#include "engine/base/clock.h"
#include "engine/base/text/date.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

constexpr uint64_t READ_TIMEOUT_NS = 5'000'000'000;    /* Without progress. */
constexpr uint32_t CONFIG_INTERVAL_NS = 1'000'000'000; /* Between two reads of the configuration. */
constexpr uint32_t AWAIT_NODE_NS = 1'000'000'000;      /* To learn of a node that the file lacks. */
constexpr uint32_t STATUS_INTERVAL_NS = 200'000'000;
constexpr uint32_t STATUS_TIMEOUT_NS = 1'000'000'000;

int record_reader_check_cluster(struct record_reader *reader, uint64_t now_ns, struct fault *fault)
{
    static struct config now; /* Large. */
    struct fault ignored = {0};
    if (now_ns - reader->config_read_ns < CONFIG_INTERVAL_NS) {
        return 0;
    }
    reader->config_read_ns = now_ns;
    if (config_load(&now, reader->path, &ignored) == 0 && now.cluster != groups_file()->cluster) {
        return fault_set(fault, FAULT_FAILED,
                         "this is another log: %.200s names another [cluster] id than when this "
                         "command began",
                         reader->path);
    }
    return 0;
}

struct record_origin record_reader_origin(const struct record_reader *reader)
{
    return (struct record_origin){thole_config(reader->client)->cluster,
                                  client_log(thole_core(reader->client))->log.log_id};
}

void record_warn_empty_period(const struct thole_range *period)
{
    char since[DATE_TEXT_BYTES];
    if (period->since_ns != 0 && period->since_ns == period->until_ns) {
        fprintf(stderr,
                "thole: --since and --until are the same time (%s). A day means its 00:00\n",
                date_format(period->since_ns, since));
    } else if (!period->follow && period->since_ns > clock_wall_ns()) {
        fprintf(stderr, "thole: --since (%s) lies in the future\n",
                date_format(period->since_ns, since));
    }
}

/* An idle log has no record that shows the end of the period. So once this machine's clock has
 * passed that end, the reader asks the cluster from time to time. */
static bool status_is_due(const struct record_reader *reader, uint64_t now_ns)
{
    const struct fetch *fetch = thole_reader_fetch(reader->reader);
    return reader->range.follow && reader->range.until_ns != 0 && fetch->stream.node != 0 &&
           fetch->stream.is_at_log_end && now_ns >= reader->status_due_ns &&
           clock_wall_ns() > reader->range.until_ns + CLOCK_WRONG_NS;
}

/* Whether the read has every record that the leader has accepted. An uncommitted one has its time
 * already. The read continues during this call. */
static bool has_all_accepted(struct record_reader *reader)
{
    const struct thole_query query = {sizeof query, .timeout_ns = STATUS_TIMEOUT_NS,
                                      .verb = THOLE_GET_STATUS};
    struct thole_answer answer = {sizeof answer};
    int result = thole_ask(reader->client, &query, &answer);
    reader->status_due_ns = clock_now_ns() + STATUS_INTERVAL_NS;
    for (uint32_t i = 0; result == 0 && i < answer.status.node_count; i++) {
        const struct thole_node *node = &answer.status.nodes[i];
        if (node->id == answer.status.leader) {
            return !node->degraded && node->commit_index >= node->durable_index &&
                   thole_reader_fetch(reader->reader)->offset >= node->end_offset;
        }
    }
    return false;
}

/* Deliver the records that have arrived. Returns like thole_reader_next(), but never 1. */
static int deliver(struct record_reader *reader)
{
    const struct thole_item *item = nullptr;
    int result = 0;
    while ((result = thole_reader_next(reader->reader, &item, THOLE_NO_POLL)) == 1) {
        if (!reader->on_record(reader->context, item)) {
            return 0;
        }
    }
    return result;
}

/* A read that follows the log outlasts an outage, and reports it once. Returns whether it is in
 * one. */
static bool is_in_outage(struct record_reader *reader, int result, uint64_t now_ns)
{
    bool was_in_outage =
        reader->timed_out_ns != 0 && now_ns - reader->timed_out_ns < 2 * READ_TIMEOUT_NS;
    if (result == -ETIMEDOUT) {
        reader->timed_out_ns = now_ns;
        if (!was_in_outage) {
            fprintf(stderr, "thole: %s. Retrying\n", thole_error_text(reader->client));
        }
    }
    return was_in_outage || result == -ETIMEDOUT;
}

/* Run the read until it ends. Returns 0 or -errno. */
static int run(struct record_reader *reader, struct fault *fault)
{
    bool has_all = false;
    for (;;) {
        uint64_t now_ns = clock_now_ns();
        uint32_t work = thole_step(reader->client, now_ns);
        int result = deliver(reader);
        bool goes_on = result == -EINPROGRESS || (result == -ETIMEDOUT && reader->range.follow);
        if (!goes_on || has_all) {
            if (record_print_flush(fault) == 0 && !goes_on && result != 0) {
                *fault = *thole_fault(reader->client);
            }
            return fault_errno(fault);
        }
        if (is_in_outage(reader, result, now_ns) &&
            record_reader_check_cluster(reader, now_ns, fault) != 0) {
            return fault_errno(fault);
        }
        if ((work == 0 || ferror(stdout) != 0) && record_print_flush(fault) != 0) {
            return fault_errno(fault);
        }
        if (work == 0 && status_is_due(reader, now_ns)) {
            has_all = has_all_accepted(reader);
        } else if (work == 0) {
            connect_wait(reader->client, -1);
        }
    }
}

int record_reader_bounds(struct thole *client,
                         struct thole_reader *reader,
                         struct thole_bounds *bounds,
                         struct fault *fault)
{
    int result = 0;
    bounds->size = sizeof *bounds;
    while ((result = thole_reader_bounds(reader, bounds, 0)) == -EINPROGRESS) {
        connect_wait(client, -1);
    }
    if (result != 0) {
        *fault = *thole_fault(client);
    }
    return fault_errno(fault);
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
            (void)thole_wait(client, nullptr, 0, now_ns + MEMBERS_SEARCH_NS);
        }
    }
}

int record_reader_connect(struct record_reader *reader, struct fault *fault)
{
    const struct thole_settings settings = {
        .config_path = reader->path,
        .timeout_ns = reader->timeout_ns != 0 ? reader->timeout_ns : READ_TIMEOUT_NS,
        .records_max = 1};
    static struct config config; /* Large. */
    const struct thole_setup setup = {.config = &config, .only_reads = true};
    if (groups_config(reader->path, &config, fault) != 0 ||
        connect_open(&settings, &setup, &reader->client, fault) != 0) {
        return fault_errno(fault);
    }
    if (reader->range.node != 0) {
        await_node(reader->client, (uint8_t)reader->range.node);
    }
    return 0;
}

/* Name the record before the first one, if the caller knows it, and wait for the bounds. */
static int await_bounds(struct record_reader *reader, struct fault *fault)
{
    const uint64_t previous = reader->previous;
    reader->previous = THOLE_NO_FINGERPRINT;
    thole_reader_name_stale(reader->reader, reader->lacks_stale_flag ? nullptr : "--stale");
    int result = thole_reader_expect(reader->reader, previous);
    ASSERT(result == 0);
    result = record_reader_bounds(reader->client, reader->reader, &reader->bounds, fault);
    if (result == 0 && previous != THOLE_NO_FINGERPRINT &&
        reader->bounds.start == reader->range.from) {
        fprintf(stderr, "thole: the log may have another history: the record that --previous names "
                        "is trimmed\n");
    }
    return result;
}

int record_reader_begin(struct record_reader *reader, struct fault *fault)
{
    thole_reader_close(reader->reader);
    reader->reader = nullptr;
    reader->range.size = sizeof reader->range;
    reader->range.large = true;
    int result = thole_reader_open(reader->client, &reader->range, &reader->reader);
    if (result == -ENOMEM) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for a reader");
    } else if (result != 0 && reader->range.stale && reader->range.linearizable) {
        fault_set(fault, FAULT_USAGE, "give --stale or --linearizable, not both");
    } else if (result != 0) {
        fault_set(fault, FAULT_USAGE, "--node: there is no [node %u] in %.200s", reader->range.node,
                  reader->path);
    } else {
        return await_bounds(reader, fault);
    }
    return fault_errno(fault);
}

int record_reader_open(struct record_reader *reader, struct fault *fault)
{
    if (record_reader_connect(reader, fault) == 0 && record_reader_begin(reader, fault) != 0) {
        thole_close(reader->client);
    }
    return fault_errno(fault);
}

/* The library's errors about trimmed records name no flags. */
static void explain_trim(const struct record_reader *reader, struct fault *fault)
{
    const struct fetch *fetch = thole_reader_fetch(reader->reader);
    const uint64_t period_trim = thole_reader_period_trim(reader->reader);
    if (period_trim != 0) {
        fault_set(fault, FAULT_FAILED,
                  "the period of --since begins before the log: the records before offset %" PRIu64
                  " are trimmed. Get them with --archive FOLDER, or give --accept-trimmed to read "
                  "what remains",
                  period_trim);
    } else if (fetch->ended == FETCH_TRIMMED) {
        fault_set(fault, FAULT_FAILED,
                  "offset %" PRIu64 " is trimmed: the log of node %u starts at %" PRIu64
                  ". Continue there with --from %" PRIu64
                  ", or get the trimmed records with --archive FOLDER",
                  fetch->offset, fetch->view.node, fetch->view.start_offset,
                  fetch->view.start_offset);
    }
}

int record_reader_deliver(struct record_reader *reader, struct fault *fault)
{
    int result = thole_reader_narrow(reader->reader, &reader->range);
    ASSERT(result == 0);
    if (thole_reader_meets_untimed(reader->reader)) {
        fprintf(stderr,
                "thole: the period may be wrong: the records before offset %" PRIu64
                " have no time, and count as older than any\n",
                reader->range.since_ns != 0 ? reader->bounds.period_start
                                            : reader->bounds.period_end);
    }
    if (run(reader, fault) != 0 && fault->code == FAULT_FAILED) {
        explain_trim(reader, fault);
    }
    return fault_errno(fault);
}
