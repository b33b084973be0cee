/* cmd_position.c: `thole position`: list, store and remove the positions of readers. */
#include "engine/base/clock.h"
#include "engine/base/level.h"
#include "engine/tools/cluster/cluster_query.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include <inttypes.h>
#include <stdio.h>

#define POSITION_TIMEOUT_S 5u
#define POSITION_PAUSE_NS  5000000u

struct position {
    const char *path;
    const char *name; /* NULL: all readers. */
    bool stores;
    bool json;
    bool forget;
    bool was_stored; /* With `forget`: whether the name had a position. */
    struct wire_position request;
    struct cluster_query cluster;
    struct query_positions answer;
};

static const struct option_row position_options[] = {
    OPTION_CONFIG(struct position, path),
    {NULL, "NAME", NULL, OPTION_NAME(struct position, name, READER_NAME_MAX)},
    {NULL, "OFFSET", NULL,
     OPTION_NUMBER(struct position, request.reader.offset, 0, CLIENT_OFFSET_MAX),
     OPTION_GIVEN(struct position, stores)},
    {"forget", NULL, "Remove the position of NAME", OPTION_SWITCH(struct position, forget)},
    OPTION_JSON(struct position, json),
    {0},
};

static int position_check(void *arguments, struct fault *fault)
{
    const struct position *position = arguments;
    if (position->forget && (position->name == NULL || position->stores)) {
        return option_refuse(fault, "--forget needs a NAME, and no OFFSET");
    }
    return 0;
}

/* Repeat the request until the leader's reply is final. False: time is up. */
static bool request_position(struct position *position)
{
    struct cluster_query *cluster = &position->cluster;
    const struct wire_position_reply *reply = &position->answer.reply;
    bool leads = false;
    while (query_waited_ns(&cluster->query) < POSITION_TIMEOUT_S * CLOCK_NS_PER_S) {
        if (!leads) {
            cluster_query_status(cluster, QUERY_RESEND_NS);
        }
        leads = cluster->health.leader != 0 &&
                query_positions(&cluster->query, cluster->health.leader, position->request,
                                QUERY_TIMEOUT_NS, &position->answer) &&
                reply->outcome != WIRE_POSITION_NOT_LEADER;
        if (leads && reply->outcome != WIRE_POSITION_UNDER_WAY) {
            return true;
        }
        clock_sleep_ns(POSITION_PAUSE_NS);
    }
    return false;
}

static bool answer_has_reader(const struct position *position)
{
    return position->answer.count > 0 &&
           reader_compare(&position->answer.readers[0], &position->request.reader) == 0;
}

/* The reply to a removal does not say whether there was a position, so ask for that first. */
static bool request_removal(struct position *position)
{
    position->request.action = WIRE_POSITION_LIST;
    if (!request_position(position)) {
        return false;
    }
    position->was_stored = answer_has_reader(position);
    position->request.action = WIRE_POSITION_REMOVE;
    return request_position(position);
}

static void fault_old_level(struct cluster_query *cluster)
{
    fault_set(&cluster->fault, FAULT_FAILED,
              "positions of readers need feature level %u: raise it with `thole upgrade -c %.100s`",
              LEVEL_MEMBERS, cluster->path);
}

static void fault_timeout(struct cluster_query *cluster)
{
    char line[HEALTH_LINE_BYTES];
    cluster_query_examine(cluster);
    if (cluster->health.level != 0 && cluster->health.level < LEVEL_MEMBERS) {
        fault_old_level(cluster); /* Older versions do not answer. */
        return;
    }
    fault_set(&cluster->fault, FAULT_UNAVAILABLE,
              "no leader confirmed the request within %u s. The cluster is %.300s",
              POSITION_TIMEOUT_S, health_line(&cluster->health, line));
}

static void fault_refused(struct cluster_query *cluster, const struct wire_position_reply *reply)
{
    if (reply->outcome == WIRE_POSITION_OLD_LEVEL) {
        fault_old_level(cluster);
    } else if (reply->outcome == WIRE_POSITION_BEYOND_END) {
        fault_set(&cluster->fault, FAULT_FAILED,
                  "nothing was stored: the log ends at offset %" PRIu64, reply->end_offset);
    } else if (reply->outcome == WIRE_POSITION_TOO_MANY) {
        fault_set(&cluster->fault, FAULT_FAILED,
                  "nothing was stored: the cluster has the positions of %u readers already. Remove "
                  "one with `thole position NAME --forget`",
                  READERS_MAX);
    } else {
        fault_set(&cluster->fault, FAULT_FAILED,
                  "nothing was changed: the log is full. Make room with `thole trim`");
    }
}

static void print_table(const struct query_positions *answer)
{
    printf("%12s %12s  name\n", "offset", "unread");
    for (uint32_t i = 0; i < answer->count; i++) {
        const struct reader_position *reader = &answer->readers[i];
        printf("%12" PRIu64 " %12" PRIu64 "  ", reader->offset,
               answer->reply.end_offset - reader->offset);
        payload_print_text(reader->name, reader_name_bytes(reader));
        puts(reader->offset < answer->reply.start_offset ? "  (a trim has passed it)" : "");
    }
}

/* Say when the stored position may not be what the operator meant. */
static void note_stored(const struct position *position)
{
    const struct query_positions *answer = &position->answer;
    uint64_t stored = answer->readers[0].offset;
    if (stored > position->request.reader.offset) {
        fprintf(stderr, "the position stays at %" PRIu64 ": to lower it, --forget it first\n",
                stored);
    } else if (stored < answer->reply.start_offset) {
        fprintf(stderr, "a trim has passed this position: the log begins at offset %" PRIu64 "\n",
                answer->reply.start_offset);
    }
}

static int print_result(struct position *position)
{
    struct query_positions *answer = &position->answer;
    bool has_name = position->name != NULL;
    if (has_name) {
        answer->count = answer_has_reader(position);
    }
    if (answer->count > 0 && position->stores) {
        note_stored(position);
    }
    if (position->forget && !position->was_stored) {
        fprintf(stderr, "reader `%s` had no position to forget: `thole position` lists all\n",
                position->name);
    }
    if (has_name && answer->count == 0 && !position->forget) {
        fault_set(&position->cluster.fault, FAULT_FAILED,
                  "reader `%s` has stored no position: `thole position` lists all", position->name);
    } else if (position->json) {
        return payload_print_json(
            json_pack("{s:I, s:I, s:o}", "log_start_offset", (json_int_t)answer->reply.start_offset,
                      "log_end_offset", (json_int_t)answer->reply.end_offset, "readers",
                      payload_readers(answer->readers, answer->count)),
            JSON_COMPACT);
    } else if (!has_name) {
        print_table(answer);
    } else if (answer->count > 0) {
        printf("%" PRIu64 "\n", answer->readers[0].offset);
    }
    return 0;
}

static int position_run(void *arguments)
{
    struct position *position = arguments;
    bool fits =
        position->name == NULL || reader_set_name(&position->request.reader, position->name);
    ASSERT(fits);
    position->request.action = position->stores ? WIRE_POSITION_SET : WIRE_POSITION_LIST;
    int code = cluster_query_open(&position->cluster, position->path, false);
    if (code != 0) {
        return code;
    }
    bool is_answered = position->forget ? request_removal(position) : request_position(position);
    if (!is_answered) {
        fault_timeout(&position->cluster);
    } else if (position->answer.reply.outcome != WIRE_POSITION_DONE) {
        fault_refused(&position->cluster, &position->answer.reply);
    } else {
        code = print_result(position);
    }
    return cluster_query_close(&position->cluster, code);
}

const struct command command_position = {
    .name = "position",
    .summary = "Store or show how far named readers have read",
    .usage = "[-c FILE] [NAME [OFFSET]]",
    .help = "Store in the cluster that the reader NAME needs the records from OFFSET on. `thole "
            "trim` and `thole status` then warn before a trim passes it. A position only rises; to "
            "lower it, --forget it first. With NAME alone print its position, for `thole read "
            "--from`, and without NAME those of all readers."
            "\vExit codes: 0 done; 1 NAME has no position, or the cluster refuses it; 4 no leader "
            "answered in time.\n\n"
            "Examples:\n  thole position -c cluster.ini billing 5000\n"
            "  thole position -c cluster.ini billing",
    .options = position_options,
    .arguments = &(struct position){0},
    .check = position_check,
    .run = position_run,
};
