/* queries.c: the program on the library begins and cancels requests, and checks their answers.
 *
 * An answer may be old, or from a deposed leader, so the checks use only facts that stay true. A
 * request that has ended or was cancelled must send no change.
 */
#include "tests/sim/library/library.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define NAMES 3u /* Of readers. */

static void begin(struct library *library, struct library_query *query, enum thole_verb verb)
{
    const struct sim_writing *writing = &library->program->writing;
    *query = (struct library_query){.verb = verb, .begun_ns = library->now_ns};
    query->value = library_draw(library, library->sim->offset_end + 2);
    query->timeout_ns = (1 + library_draw(library, 20)) * library->sim->swarm.election_max_ns;
    /* The checks of the log require that no position is removed, so FORGET has an unused name. */
    (void)snprintf(query->name, sizeof query->name, "library %u",
                   verb == THOLE_FORGET_POSITION ? NAMES : (uint32_t)library_draw(library, NAMES));
    if (verb == THOLE_END_SESSION && writing->name_bytes > 0) {
        memcpy(query->name, writing->name, sizeof query->name);
    }
    const struct thole_query given = {sizeof given, query->name, query->value, query->timeout_ns,
                                      verb};
    if (thole_request_begin(library->client, &given, &query->handle) != 0) {
        sim_violation(library->sim, "%s", thole_error_text(library->client));
    }
}

static void close_query(struct library_query *query)
{
    thole_request_close(query->handle);
    query->handle = NULL;
}

void queries_act(struct library *library)
{
    static const enum thole_verb verbs[] = {
        THOLE_GET_STATUS,   THOLE_GET_GROUP_COUNT, THOLE_GET_POSITION, THOLE_SET_POSITION,
        THOLE_SET_POSITION, THOLE_FORGET_POSITION, THOLE_CONNECT,      THOLE_END_SESSION};
    struct library_query *query = &library->queries[library_draw(library, LIBRARY_QUERIES_MAX)];
    if (query->handle == NULL) {
        begin(library, query, verbs[library_draw(library, sizeof verbs / sizeof verbs[0])]);
    } else if (library_draw(library, 2) == 0) {
        library->sim->totals->covers.library_cancelled++;
        close_query(query);
    }
}

void queries_pursue_goal(struct library *library)
{
    if (library->needs_answer && library->queries[0].handle == NULL) {
        begin(library, &library->queries[0], THOLE_GET_GROUP_COUNT);
        library_wake(library->sim);
    }
}

/* ---- Frames. ---- */

static struct reader_position position_of(const struct library_query *query)
{
    struct reader_position position = {.offset = query->value};
    memcpy(position.name, query->name, strlen(query->name));
    return position;
}

static bool
wants(struct library *library, struct library_query *query, const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_POSITION) {
        const struct reader_position own = position_of(query);
        return reader_compare(&own, &frame->position.reader) == 0 &&
               (frame->position.action == WIRE_POSITION_LIST ||
                (query->verb == THOLE_SET_POSITION && frame->position.reader.offset == own.offset));
    }
    return query->verb == THOLE_END_SESSION && library->program->writing.name_bytes > 0;
}

void queries_sent(struct library *library, const struct wire_frame *frame)
{
    if (frame->header.kind != WIRE_POSITION && frame->header.kind != WIRE_END) {
        return;
    }
    bool is_wanted = false;
    for (uint32_t i = 0; i < LIBRARY_QUERIES_MAX; i++) {
        struct library_query *query = &library->queries[i];
        is_wanted |= query->handle != NULL && wants(library, query, frame);
    }
    if (!is_wanted) {
        sim_violation(library->sim, "the library sends a frame of kind %u for no open request",
                      frame->header.kind);
    }
    if (frame->header.kind == WIRE_END) {
        ledger_request_end(library->sim, library->program->incarnation, frame->header.token);
    }
}

/* ---- Answers. ---- */

static bool is_status_true(const struct sim *sim, const struct thole_status *status)
{
    bool is_true = status->node_count > 0 && (status->leader != 0 || !status->available);
    /* The checks do not know the truth of a stray node. */
    for (uint32_t i = 0; i < status->node_count && !sim->swarm.has_strays; i++) {
        const struct thole_node *node = &status->nodes[i];
        bool leads = node->reachable && node->role == THOLE_LEADER;
        /* Nodes that wait to join may elect one of themselves, which accepts no append. */
        bool only_waits = node->durable_index == 0 && node->commit_index == 0 &&
                          !(node->id == status->leader && status->available);
        is_true &=
            leads ? only_waits || sim->leaders[node->term] == node->id : node->id != status->leader;
        is_true &= !node->reachable || node->commit_index <= sim->commit_index;
    }
    return is_true;
}

static bool has_ended_session(const struct sim *sim, const char *name)
{
    for (uint32_t i = 0; i < sim->ledger.stream_count; i++) {
        const struct sim_stream *stream = &sim->ledger.streams[i];
        if (stream->ended &&
            ledger_name_is(stream, (const uint8_t *)name, (uint32_t)strlen(name))) {
            return true;
        }
    }
    return false;
}

static bool is_session_true(const struct library *library)
{
    struct thole_session session;
    thole_session(library->client, &session);
    const struct sim_stream *stream = ledger_session(library->sim, session.id);
    const struct sim_register *opened =
        stream == NULL ? NULL : ledger_register(library->sim, stream, session.epoch);
    return opened != NULL && opened->owner == client_id(library->program->client);
}

static bool is_true(const struct library *library,
                    const struct library_query *query,
                    const struct thole_answer *answer)
{
    const struct sim *sim = library->sim;
    const struct reader_position own = position_of(query);
    const struct reader_position *stored = positions_find(&sim->members.positions, &own);
    switch (query->verb) {
    case THOLE_GET_STATUS:
        return is_status_true(sim, &answer->status);
    case THOLE_GET_GROUP_COUNT:
        return answer->value == 1;
    case THOLE_GET_POSITION: /* A leader that cannot commit lists uncommitted positions too. */
        return answer->value <= sim->offset_end;
    case THOLE_SET_POSITION:
        return stored != NULL && stored->offset >= answer->value && answer->value >= query->value;
    case THOLE_CONNECT:
        return is_session_true(library);
    case THOLE_END_SESSION:
        return has_ended_session(sim, query->name);
    default:
        return false;
    }
}

static bool has_cause(const struct library *library, const struct library_query *query, int error)
{
    bool changes = query->verb == THOLE_SET_POSITION || query->verb == THOLE_END_SESSION;
    bool looks = query->verb == THOLE_GET_POSITION || query->verb == THOLE_FORGET_POSITION ||
                 query->verb == THOLE_END_SESSION;
    switch (error) {
    case -ETIMEDOUT:
        return library_may_time_out(library, query->begun_ns, query->timeout_ns);
    case -EACCES:
        return library_has_wrong_groups(library);
    case -ESHUTDOWN:
        return query->verb == THOLE_CONNECT && writer_is_stopped(library->program->writing.writer);
    case -ENOTSUP:
        return changes || looks;
    case -ENOENT:
        return looks;
    case -ENOSPC:
        return changes;
    case -EIO:
        return (query->verb == THOLE_SET_POSITION || query->verb == THOLE_FORGET_POSITION) &&
               writer_early(library->program->writing.writer)->failed > 0;
    case -ERANGE:
        return query->verb == THOLE_SET_POSITION;
    default:
        return false;
    }
}

void queries_collect(struct library *library)
{
    for (uint32_t i = 0; i < LIBRARY_QUERIES_MAX; i++) {
        struct library_query *query = &library->queries[i];
        if (query->handle == NULL) {
            continue;
        }
        struct thole_answer answer = {.size = sizeof answer};
        int result = thole_request_wait(query->handle, &answer, THOLE_NO_POLL);
        if (result == -EINPROGRESS) {
            continue;
        }
        if (result == 0 ? !is_true(library, query, &answer) : !has_cause(library, query, result)) {
            sim_violation(library->sim, "a request of the library with the verb %d %s: %d",
                          (int)query->verb,
                          result == 0 ? "has a wrong answer" : "fails without a cause", result);
        }
        library->sim->totals->covers.library_answers += result == 0;
        library->needs_answer &= result != 0 || query->verb != THOLE_GET_GROUP_COUNT;
        close_query(query);
    }
}
