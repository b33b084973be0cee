/* cmd_sessions.c: `thole sessions`: list the named sessions of a cluster, or end one.
 *
 * The leader sends the list in pages, ordered by session id, so the list stays complete when the
 * leader changes between two pages. The request to end a session contains its id. Ids are never
 * reused, so a repeated request cannot end a session that was opened later under the same name.
 */
#include "engine/base/clock.h"
#include "engine/base/level.h"
#include "engine/client/lock/lock.h"
#include "engine/tools/cluster/cluster_query.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define SESSIONS_TIMEOUT_S 5u /* For one answer of a leader. */
#define SESSIONS_QUERY_NS  500000000u
#define SESSIONS_PAUSE_NS  20000000

_Static_assert(SESSION_NAME_MAX <= PAYLOAD_NAME_MAX, "a name can be printed");

struct sessions_command {
    const char *path;
    const char *end; /* Name of the session to end; NULL: list all. */
    bool json;
    bool force;
    struct cluster_query cluster;
    uint8_t leader;             /* The node to ask; 0: not known. */
    struct query_sessions page; /* The latest page. */
};

static const struct option_row sessions_options[] = {
    OPTION_CONFIG(struct sessions_command, path),
    {"end", "NAME", "End the session of this name instead of listing all",
     OPTION_NAME(struct sessions_command, end, SESSION_NAME_MAX)},
    {"force", NULL, "End it even if it belongs to a lock that is held",
     OPTION_SWITCH(struct sessions_command, force)},
    OPTION_JSON(struct sessions_command, json),
    {0},
};

/* ---- Requests to the leader. ---- */

/* Find the leader, unless it is known. Returns whether there is one. */
static bool find_leader(struct sessions_command *command)
{
    if (command->leader == 0) {
        cluster_query_status(&command->cluster, SESSIONS_QUERY_NS);
        command->leader = command->cluster.health.leader;
    }
    return command->leader != 0;
}

/* A request failed: look for the leader again after a pause. */
static void forget_leader(struct sessions_command *command)
{
    command->leader = 0;
    clock_sleep_ns(SESSIONS_PAUSE_NS);
}

static void fault_no_answer(struct cluster_query *cluster)
{
    const struct health *health = &cluster->health;
    char line[HEALTH_LINE_BYTES];
    if (health->leader == 0) {
        fault_set(&cluster->fault, FAULT_UNAVAILABLE, "there is no leader: %.300s",
                  health_line(health, line));
        return;
    }
    fault_set(&cluster->fault, FAULT_UNAVAILABLE,
              "node %u leads and did not answer within %u s. Version 0.1.0 cannot list sessions: "
              "install a newer one there and start the node again, or see `thole status -c %.100s`",
              health->leader, SESSIONS_TIMEOUT_S, cluster->path);
}

/* Get the sessions with ids above `after` from the leader. False: the fault is set. */
static bool fetch_page(struct sessions_command *command, uint64_t after)
{
    uint64_t end_ns =
        query_waited_ns(&command->cluster.query) + SESSIONS_TIMEOUT_S * CLOCK_NS_PER_S;
    do {
        if (find_leader(command) &&
            query_sessions(&command->cluster.query, command->leader, after, SESSIONS_QUERY_NS,
                           &command->page) &&
            command->page.reply.leads) {
            return true;
        }
        forget_leader(command);
    } while (query_waited_ns(&command->cluster.query) < end_ns);
    fault_no_answer(&command->cluster);
    return false;
}

/* ---- The list. ---- */

static json_t *session_json(const struct wire_session *session)
{
    json_t *object = json_object();
    payload_json_name(object, session->name, session->name_bytes);
    json_object_set_new(object, "next", json_integer((json_int_t)session->next_sequence));
    json_object_set_new(object, "epoch", json_integer(session->epoch));
    json_object_set_new(object, "newest_offset",
                        session->end_offset != 0
                            ? json_integer((json_int_t)(session->end_offset - 1))
                            : json_null());
    json_object_set_new(object, "session", payload_id(session->session));
    return object;
}

static void print_session(const struct wire_session *session)
{
    char newest[24] = "-";
    if (session->end_offset != 0) {
        (void)snprintf(newest, sizeof newest, "%" PRIu64, session->end_offset - 1);
    }
    printf("%9" PRIu64 "  %5" PRIu32 "  %13s  ", session->next_sequence, session->epoch, newest);
    payload_print_text(session->name, session->name_bytes);
    putchar('\n');
}

/* Print all sessions, or collect them in `list` when that is not NULL. */
static void list_sessions(struct sessions_command *command, json_t *list)
{
    const struct query_sessions *page = &command->page;
    uint64_t after = 0;
    while (fetch_page(command, after) && page->reply.count > 0) {
        if (list == NULL && after == 0) {
            puts("next line  epoch  newest offset  name");
        }
        for (uint32_t i = 0; i < page->reply.count; i++) {
            if (list != NULL) {
                (void)json_array_append_new(list, session_json(&page->list[i]));
            } else {
                print_session(&page->list[i]);
            }
        }
        after = page->list[page->reply.count - 1].session;
    }
}

/* Returns the exit code, unless the fault is set. */
static int print_list(struct sessions_command *command)
{
    const struct wire_sessions_reply *reply = &command->page.reply;
    json_t *list = command->json ? json_array() : NULL;
    list_sessions(command, list);
    if (command->cluster.fault.code != 0) {
        json_decref(list);
        return 0;
    }
    if (list == NULL) {
        printf("%" PRIu32 " of %" PRIu32 " names\n", reply->named, reply->max);
        return 0;
    }
    return payload_print_json(json_pack("{s:I, s:I, s:I, s:o}", "names", (json_int_t)reply->named,
                                        "names_max", (json_int_t)reply->max, "level",
                                        (json_int_t)reply->level, "sessions", list),
                              JSON_COMPACT);
}

/* ---- Ending a session. ---- */

/* Returns false if there is no session of this name, or with the fault set. */
static bool
find_named(struct sessions_command *command, const char *name, struct wire_session *found)
{
    const struct query_sessions *page = &command->page;
    uint64_t after = 0;
    while (fetch_page(command, after) && page->reply.count > 0) {
        for (uint32_t i = 0; i < page->reply.count; i++) {
            *found = page->list[i];
            if (found->name_bytes == strlen(name) &&
                memcmp(found->name, name, found->name_bytes) == 0) {
                return true;
            }
        }
        after = found->session;
    }
    return false;
}

/* Whether the session to end is one of the two of a lock that has a holder. */
static bool is_of_held_lock(struct sessions_command *command, const struct wire_session *session)
{
    bool is_lock = strncmp(command->end, LOCK_PREFIX, strlen(LOCK_PREFIX)) == 0;
    if (!is_lock && strncmp(command->end, LOCK_LEASE_PREFIX, strlen(LOCK_LEASE_PREFIX)) != 0) {
        return false;
    }
    char name[sizeof LOCK_LEASE_PREFIX + SESSION_NAME_MAX];
    struct wire_session other;
    (void)snprintf(name, sizeof name, "%s%s", is_lock ? LOCK_LEASE_PREFIX : LOCK_PREFIX,
                   strchr(command->end, ':') + 1);
    return find_named(command, name, &other) && (is_lock ? session->epoch : other.epoch) % 2 == 1;
}

/* Find the session to end, and check that it may end. False: the fault is set. */
static bool find_session(struct sessions_command *command, struct wire_session *found)
{
    struct fault *fault = &command->cluster.fault;
    bool exists = find_named(command, command->end, found);
    if (fault->code != 0) {
        return false;
    }
    if (command->page.reply.level < LEVEL_SESSIONS) {
        fault_set(fault, FAULT_FAILED,
                  "--end needs feature level %u, and the cluster is at level %" PRIu32
                  ": run `thole upgrade -c %.100s` first",
                  LEVEL_SESSIONS, command->page.reply.level, command->path);
    } else if (!exists) {
        fault_set(fault, FAULT_FAILED,
                  "there is no session %s: `thole sessions -c %.100s` lists all", command->end,
                  command->path);
    } else if (!command->force && is_of_held_lock(command, found)) {
        fault_set(
            fault, FAULT_FAILED,
            "session %s belongs to a lock that is held, so a second holder could begin beside "
            "the first. If the holder is dead, give --force",
            command->end);
    }
    return fault->code == 0;
}

/* Ask the leader to end the session, until it has done so. False: the fault is set. */
static bool end_session(struct sessions_command *command, const struct wire_session *session)
{
    struct fault *fault = &command->cluster.fault;
    uint64_t end_ns =
        query_waited_ns(&command->cluster.query) + SESSIONS_TIMEOUT_S * CLOCK_NS_PER_S;
    while (query_waited_ns(&command->cluster.query) < end_ns) {
        struct wire_open_reply reply;
        if (find_leader(command) &&
            query_end_session(&command->cluster.query, command->leader, session->session,
                              SESSIONS_QUERY_NS, &reply)) {
            /* Fenced: an earlier copy of the request, or another operator, has ended it. */
            if (reply.status == WIRE_OK || reply.status == WIRE_FENCED) {
                return true;
            }
            if (reply.status == WIRE_FULL) {
                fault_set(fault, FAULT_FAILED,
                          "the log is full, so the end of a session cannot be appended: set "
                          "`retention` in [storage], so that old records are trimmed, or use "
                          "`thole trim`");
                return false;
            }
        }
        forget_leader(command);
    }
    fault_set(fault, FAULT_UNAVAILABLE,
              "the end of session %s was not confirmed within %u s, but the session may still end: "
              "see `thole status -c %.100s`, then repeat this command",
              command->end, SESSIONS_TIMEOUT_S, command->path);
    return false;
}

static int print_end(const struct sessions_command *command, const struct wire_session *session)
{
    if (command->json) {
        json_t *object = session_json(session);
        json_object_set_new(object, "ended", json_true());
        return payload_print_json(object, JSON_COMPACT);
    }
    printf("ended session ");
    payload_print_text(session->name, session->name_bytes);
    printf(", whose next line had the number %" PRIu64
           ". Lines that are repeated under this name are appended again\n",
           session->next_sequence);
    return 0;
}

static int sessions_run(void *arguments)
{
    struct sessions_command *command = arguments;
    int code = cluster_query_open(&command->cluster, command->path, false);
    if (code != 0) {
        return code;
    }
    struct wire_session session;
    if (command->end == NULL) {
        code = print_list(command);
    } else if (find_session(command, &session) && end_session(command, &session)) {
        code = print_end(command, &session);
    }
    return cluster_query_close(&command->cluster, code);
}

const struct command command_sessions = {
    .name = "sessions",
    .summary = "List the named sessions, or end one",
    .usage = "[-c FILE]",
    .help =
        "List the named sessions of a cluster: the number of the session's next line, its epoch "
        "(how often it was opened), the offset of its newest line, and its name. In a name, "
        "control characters are written as \\xNN, and a backslash is doubled. The last line shows "
        "how many names the cluster remembers, and how many it can remember; then it refuses "
        "further ones.\n\n"
        "With --end the cluster forgets a session, and refuses a writer that has it open. Lines "
        "that are repeated under this name afterwards are appended again, so end a session only "
        "when no writer will repeat its lines."
        "\vExit codes: 0 listed, or ended; 1 there is no such session, it belongs to a held lock, "
        "or the feature level of the cluster is too low for --end; 4 there is no leader, or it "
        "does not answer.\n\n"
        "Examples:\n  thole sessions -c cluster.ini\n  thole sessions --end orders -c cluster.ini",
    .options = sessions_options,
    .arguments = &(struct sessions_command){0},
    .run = sessions_run,
};
