/* cmd_trim.c: `thole trim`: remove the oldest records of the log on all nodes.
 *
 * The command repeats its request until the leader has done it, so it can be run again after an
 * interruption.
 */
#include "engine/base/clock.h"
#include "engine/base/level.h"
#include "engine/tools/cluster/cluster_query.h"
#include "engine/tools/cluster/examine.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"
#include "engine/tools/records/connect.h"

#include <inttypes.h>
#include <stdio.h>

#define TRIM_TIMEOUT_S 5u
#define TRIM_QUERY_NS  500000000u
#define TRIM_LIST_NS   2000000000u
#define TRIM_PAUSE_NS  20000000u

struct trim {
    const char *path;
    bool force;
    bool json;
    struct wire_trim request;
    struct cluster_query cluster;
};

static const struct option_row trim_options[] = {
    OPTION_CONFIG(struct trim, path),
    {"before", "OFFSET", "Keep the records from this offset on (required)",
     OPTION_NUMBER(struct trim, request.before, 0, CLIENT_OFFSET_MAX), .required = true},
    {"force", NULL, "Also pass the stored positions of readers", OPTION_SWITCH(struct trim, force)},
    OPTION_JSON(struct trim, json),
    {0},
};

static void fault_beyond_end(struct fault *fault, uint64_t end_offset)
{
    fault_set(fault, FAULT_FAILED, "nothing was trimmed: the log ends at offset %" PRIu64,
              end_offset);
}

/* Warn about readers that need records below the offset, and set the fault unless the trim is
 * forced. False: the leader has not listed the readers. */
static bool check_readers(struct trim *trim, uint8_t leader)
{
    struct query_positions positions;
    const struct wire_position list = {.action = WIRE_POSITION_LIST};
    if (!query_positions(&trim->cluster.query, leader, list, TRIM_QUERY_NS, &positions) ||
        positions.reply.outcome != WIRE_POSITION_DONE) {
        return false;
    }
    uint64_t before = trim->request.before;
    /* A reader below the start has missed records, but needs all that are left. */
    const struct query_late_readers late = query_find_late(&positions, 0, before);
    struct fault *fault = &trim->cluster.fault;
    char readers[HEALTH_READERS_BYTES];
    if (late.count == 0 || before <= positions.reply.start_offset) {
        return true;
    }
    if (before > positions.reply.end_offset) { /* The leader also counts uncommitted records. */
        fault_beyond_end(fault, positions.reply.end_offset);
    } else if (trim->force) {
        fprintf(stderr, "warning: the trim may pass %s\n", health_name_readers(&late, readers));
    } else {
        fault_set(fault, FAULT_FAILED,
                  "nothing was trimmed: the trim would pass %s. %s, or add --force",
                  health_name_readers(&late, readers),
                  late.lowest.offset > positions.reply.start_offset
                      ? "Trim only up to there"
                      : "It needs every record that the log has: let it read on");
    }
    return true;
}

/* Repeat the request until the leader's reply is final. False: time is up, or the fault is set. */
static bool request_trim(struct trim *trim, struct wire_trim_reply *reply)
{
    struct cluster_query *cluster = &trim->cluster;
    bool is_checked = false;
    while (query_waited_ns(&cluster->query) < TRIM_TIMEOUT_S * CLOCK_NS_PER_S) {
        cluster_query_status(cluster, TRIM_QUERY_NS);
        uint8_t leader = cluster->health.leader;
        if (leader != 0 && !is_checked) {
            bool is_old = cluster->members.from == leader && cluster->members.reply.count > 0 &&
                          cluster->members.reply.level < LEVEL_MEMBERS;
            /* A leader of 0.2.0 lists no readers while it has no room for its first entry. */
            bool is_overdue = trim->force && query_waited_ns(&cluster->query) > TRIM_LIST_NS;
            is_checked = is_old || check_readers(trim, leader) || is_overdue;
        }
        if (cluster->fault.code != 0) {
            return false;
        }
        if (leader != 0 && is_checked &&
            query_trim(&cluster->query, leader, trim->request, TRIM_QUERY_NS, reply) &&
            reply->outcome != WIRE_TRIM_UNDER_WAY && reply->outcome != WIRE_TRIM_NOT_LEADER) {
            return true;
        }
        clock_sleep_ns(TRIM_PAUSE_NS);
    }
    return false;
}

static void fault_old_level(struct cluster_query *cluster)
{
    fault_set(&cluster->fault, FAULT_FAILED,
              "nothing was trimmed: a trim by command needs feature level %u. Raise it with `thole "
              "upgrade -c %.100s`, or set `retention` in [storage]",
              LEVEL_SNAPSHOTS, cluster->path);
}

/* Warn if a voter's log is too small for what the leader's still holds. */
static void warn_still_full(struct cluster_query *cluster)
{
    const struct query_answer *answers = cluster->answers;
    uint64_t used_bytes = 0;
    raft_set small = 0;
    char names[HEALTH_NAMES_BYTES];
    examine_facts(&cluster->query, query_select(&cluster->config, answers, query_is_reachable),
                  cluster->answers);
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        const struct query_facts *facts = &answers[i].facts;
        if (cluster->config.nodes[i].id == cluster->health.leader && facts->retention_bytes == 0) {
            used_bytes = facts->log_used_bytes;
        }
    }
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        const struct query_facts *facts = &answers[i].facts;
        bool is_small = facts->known && facts->log_room_bytes < used_bytes;
        small |=
            is_small && answers[i].member == QUERY_VOTER ? 1ull << cluster->config.nodes[i].id : 0;
    }
    if (small != 0) {
        fprintf(stderr, "warning: what stays still fills the log of %s: trim more\n",
                health_name_nodes(small, names));
    }
}

static void fault_timeout(struct cluster_query *cluster)
{
    char line[HEALTH_LINE_BYTES];
    if (cluster->fault.code != 0) {
        return;
    }
    cluster_query_examine(cluster);
    if (cluster->health.level != 0 && cluster->health.level < LEVEL_SNAPSHOTS) {
        fault_old_level(cluster); /* Older versions do not answer. */
        return;
    }
    warn_still_full(cluster);
    fault_set(
        &cluster->fault, FAULT_UNAVAILABLE,
        "no leader confirmed the trim within %u s, but it may still happen. The cluster is %.300s",
        TRIM_TIMEOUT_S, health_line(&cluster->health, line));
}

static int print_result(const struct trim *trim, const struct wire_trim_reply *reply)
{
    if (trim->json) {
        return payload_print_json(
            json_pack("{s:I}", "log_start_offset", (json_int_t)reply->start_offset), JSON_COMPACT);
    }
    printf("the log begins at offset %" PRIu64 "%s\n", reply->start_offset,
           reply->start_offset < trim->request.before ? "; a trim removes whole segments" : "");
    return 0;
}

static int trim_run(void *arguments)
{
    struct trim *trim = arguments;
    int code = cluster_query_open(&trim->cluster, trim->path, false);
    if (code != 0) {
        return code;
    }
    struct wire_trim_reply reply;
    if (!request_trim(trim, &reply)) {
        fault_timeout(&trim->cluster);
    } else if (reply.outcome == WIRE_TRIM_OLD_LEVEL) {
        fault_old_level(&trim->cluster);
    } else if (reply.outcome == WIRE_TRIM_BEYOND_END) {
        fault_beyond_end(&trim->cluster.fault, reply.end_offset);
    } else {
        warn_still_full(&trim->cluster);
        code = print_result(trim, &reply);
    }
    return cluster_query_close(&trim->cluster, code);
}

const struct command command_trim = {
    .name = "trim",
    .summary = "Remove the oldest records of the log",
    .usage = "[-c FILE] --before OFFSET",
    .help =
        "Remove records below OFFSET from all nodes, for good, and print where the log begins. "
        "A trim removes whole segments, so some records below OFFSET usually stay. It also works "
        "on a full log. It does not wait for nodes that are down. If a reader has stored a "
        "position below OFFSET (`thole position`), the command warns, and trims only with --force."
        "\vExit codes: 0 done; 1 OFFSET is beyond the end of the log or a reader's position, or "
        "the cluster needs `thole "
        "upgrade` first; 4 there is no leader, or the trim did not end in time.\n\n"
        "Example:\n  thole trim -c cluster.ini --before 1000000",
    .options = trim_options,
    .arguments = &(struct trim){0},
    .run = trim_run,
};
