/* trimmed_sessions.c: see trimmed_sessions.h. */
#include "engine/tools/backup/trimmed_sessions.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"
#include "engine/log/replicated_state.h"
#include "engine/tools/common/backup_state.h"

#include <string.h>

constexpr uint32_t FINDINGS_MAX = 2u * SESSION_SLOTS;

/* What is known of the sessions at the log's start, in a hash table by id. A member that is 0 is
 * not known. The name is known with the epoch. */
struct findings {
    struct log_start start;
    uint32_t count;
    struct session sessions[FINDINGS_MAX];
};

/* nullptr: the session is younger than the log's start, or no correct leader has had so many. */
static struct session *find_or_add(struct findings *findings, uint64_t id)
{
    if (id == 0 || id >= findings->start.position) {
        return nullptr;
    }
    uint32_t at = crc32c(0, &id, sizeof id) % FINDINGS_MAX;
    while (findings->sessions[at].id != id && findings->sessions[at].id != 0) {
        at = (at + 1) % FINDINGS_MAX;
    }
    if (findings->sessions[at].id == 0) {
        if (findings->count == SESSION_SLOTS) {
            return nullptr;
        }
        findings->sessions[at].id = id;
        findings->count++;
    }
    return &findings->sessions[at];
}

/* Only the first epoch counts, because the replay applies the later ones. One from behind damage
 * may be too high, which only lets a lock skip tokens. */
static void learn_name(struct session *session, const uint8_t *name, uint8_t bytes, uint32_t epoch)
{
    if (session->epoch == 0) {
        memcpy(session->name, name, sizeof session->name);
        session->name_bytes = bytes;
        session->epoch = epoch;
    }
}

/* Remove the records from `offset` on. False: the session has forgotten which came before. */
static bool roll_back(struct session *session, uint64_t offset)
{
    for (; session->run_count > 0; session->run_count--) {
        struct session_run *run = &session->runs[session->run_count - 1];
        if (run->refused && run->offset <= offset) {
            return true;
        }
        uint32_t kept = run->refused || run->offset >= offset
                            ? 0
                            : (uint32_t)min_u64(offset - run->offset, run->count);
        session->next_sequence -= run->count - kept;
        run->count = kept;
        if (kept > 0) {
            return true;
        }
    }
    return session->next_sequence == 1;
}

static void
learn_registered(struct findings *findings, const uint8_t *entry, const struct record_run *run)
{
    struct session_register body;
    entry_body_read(entry, run->payload_offset, &body, sizeof body);
    struct session *session = find_or_add(findings, body.session);
    if (session != nullptr) {
        learn_name(session, body.name, body.name_bytes, body.epoch - 1);
    }
}

static void learn_restated(struct findings *findings,
                           struct session *session,
                           const uint8_t *entry,
                           const struct record_run *run)
{
    uint8_t bytes[SESSION_BYTES_MAX];
    struct session later;
    entry_body_read(entry, run->payload_offset, bytes, run->first.bytes);
    uint32_t used_bytes = session_decode(&later, bytes, run->first.bytes);
    ASSERT(used_bytes == run->first.bytes);
    learn_name(session, later.name, later.name_bytes, later.epoch);
    if (roll_back(&later, findings->start.offset) &&
        (session->next_sequence == 0 || session->next_sequence == later.next_sequence)) {
        session->next_sequence = later.next_sequence;
        session->run_count = later.run_count;
        memcpy(session->runs, later.runs, sizeof session->runs);
    }
}

/* A number behind damage proves nothing, because the damage may hide earlier ones. */
static void learn_entry(struct findings *findings, const struct walk_item *item)
{
    uint32_t cursor = 0;
    struct record_run run;
    while (entry_run_next(item->entry, nullptr, &cursor, &run)) {
        struct session *session = find_or_add(findings, run.first.session);
        if (run.first.kind == RECORD_REGISTER) {
            learn_registered(findings, item->entry, &run);
        } else if (session != nullptr && run.first.kind == RECORD_RESTATED) {
            learn_restated(findings, session, item->entry, &run);
        } else if (session != nullptr && session->next_sequence == 0 && item->proven) {
            session->next_sequence = run.first.sequence; /* The end of a session has none. */
        }
    }
}

static void begin_with(struct sessions *sessions, struct findings *findings)
{
    bool is_valid = sessions_begin(sessions, nullptr, 0);
    ASSERT(is_valid);
    sessions_begin_restated(sessions, findings->start.position);
    for (uint32_t i = 0; i < FINDINGS_MAX; i++) {
        struct session *session = &findings->sessions[i];
        if (session->next_sequence == 0 && backup_state_is_lock(session)) {
            session->next_sequence = 1; /* No holder can choose its numbers. */
        }
        if (session->name_bytes > 0 && session->next_sequence != 0 &&
            session_table_has_room(sessions->committed, true)) {
            session_table_insert(sessions->committed, session, 0);
        }
    }
    session_table_copy(sessions->tail, sessions->committed);
}

int trimmed_sessions_replay(struct sessions *sessions, struct offline *offline, struct fault *fault)
{
    static struct findings findings; /* Large. */
    const struct recovery *found = &offline->found;
    struct walk walk;
    struct walk_item item;
    uint64_t proven_count = 0;
    memset(&findings, 0, sizeof findings);
    findings.start = found->start;
    walk_init(&walk, offline->tool.disk, found, offline->buffer);
    while (walk_next(&walk, &item)) {
        proven_count += item.proven;
        if (walk_is_sound(&item) && item.header.session_record_count > 0 &&
            replicated_check(item.entry, nullptr) == nullptr) {
            learn_entry(&findings, &item);
        }
    }
    begin_with(sessions, &findings);
    uint64_t replayed_count = 0;
    walk_init(&walk, offline->tool.disk, found, offline->buffer);
    for (; walk_next(&walk, &item) && item.proven; replayed_count++) {
        sessions_append(sessions, item.entry, nullptr);
        sessions_commit(sessions, item.header.index);
    }
    if (proven_count != found->entry_count || replayed_count != found->entry_count) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "an entry of %.200s cannot be read any more, although it could be a "
                         "moment ago: check the disk",
                         offline->path);
    }
    return 0;
}
