/* repeats.c: the program on the library repeats records of its named session, most of them with the
 * bytes that the log has.
 *
 * Without THOLE_REPEATS_ACCEPT the ledger says what must follow. A repeat with other bytes stops
 * the session, and an equal one never does. Only a trim excuses a missing comparison. Until a later
 * repeat matches, thole_uncompared() then counts the record, and no new one is committed.
 */
#include "tests/sim/library/library.h"

#include <inttypes.h>

constexpr uint32_t NEAR_RECORDS = 32;
constexpr uint32_t FAR_RECORDS = 200; /* The session has forgotten the offsets of some. */
constexpr uint32_t LOOKALIKE_TRIES = 4096;

/* By the number of a payload of this program: the payload whose bytes it has; 0: its own. */
static uint64_t originals[SIM_PROGRAM_RECORDS + LIBRARY_RECORDS_MAX];

uint64_t library_original_payload(uint64_t payload)
{
    const uint64_t number = payload - SIM_LIBRARY_PAYLOAD;
    return number < sizeof originals / sizeof originals[0] && originals[number] != 0
               ? originals[number]
               : payload;
}

/* ---- Repeating. ---- */

void repeats_configure(struct library *library, struct thole_settings *settings)
{
    const bool checks = sim_happens(&library->prng, library->sim->swarm.library.check_ppm);
    library->repeats.setting =
        checks ? (enum thole_repeats)library_draw(library, THOLE_REPEATS_CHECK + 1)
               : THOLE_REPEATS_ACCEPT;
    library->program->writing.checks_repeats = checks;
    settings->repeats = library->repeats.setting;
}

/* nullptr: the log has no session with the program's name. */
static struct sim_stream *own_stream(const struct library *library)
{
    struct sim_ledger *ledger = &library->sim->ledger;
    const struct sim_writing *writing = &library->program->writing;
    for (uint32_t i = 0; i < ledger->slot_count; i++) {
        struct sim_stream *stream = &ledger->streams[ledger->slots[i]];
        if (ledger_name_is(stream, (const uint8_t *)writing->name, writing->name_bytes)) {
            return stream;
        }
    }
    return nullptr;
}

/* Only a recovery writes records without a session, as far as the library knows, and it gives the
 * sessions low ids. The scripted clients write such records too, which the library cannot tell from
 * recovered ones. A session that does not exist yet can get a low id while the log is short, and
 * another program with its name may use its numbers first. */
static bool may_look_recovered(const struct sim *sim, const struct sim_stream *stream)
{
    bool has_plain = sim->swarm.plain_ppm > 0;
    for (uint32_t i = 0; i < SIM_CLIENTS_MAX; i++) {
        has_plain |= sim->ledger.streams[i].sent_end > 0;
    }
    const uint64_t lowest_id =
        stream != nullptr ? stream->session : sim->applied_index * PAGE_BYTES;
    return has_plain && lowest_id <= SESSION_RECOVERED_MAX;
}

void repeats_start(struct library *library)
{
    const struct sim_swarm *swarm = &library->sim->swarm;
    const struct sim_writing *writing = &library->program->writing;
    struct library_repeats *repeats = &library->repeats;
    repeats->first_sequence = 0;
    repeats->has_differed = false;
    repeats->unproven_count = 0;
    repeats->trimmed_count = 0;
    if (writing->name_bytes == 0 ||
        !library_happens(library, swarm->library.repeat_ppm > 0 ? 800000 : swarm->rewind_ppm)) {
        return;
    }
    const struct sim_stream *stream = own_stream(library);
    if (repeats->setting != THOLE_REPEATS_ACCEPT && may_look_recovered(library->sim, stream)) {
        return;
    }
    /* The program's own number may be beyond a session that has ended since. */
    const uint64_t next =
        stream != nullptr ? stream->next_sequence : library->program->next_sequence;
    const uint64_t limits[] = {NEAR_RECORDS, NEAR_RECORDS, FAR_RECORDS, 2 * next};
    const uint64_t distance = library_draw(library, limits[library_draw(library, 4)]);
    repeats->first_sequence = next > distance ? next - distance : 1;
    repeats->first_number = writing->accepted;
    repeats->change_ppm = library_draw(library, 2) == 0 ? 0 : 100000;
    if (library_draw(library, 8) == 0) {
        thole_presume_repeats(library->client);
    }
    if (thole_set_first(library->client, repeats->first_sequence) != 0) {
        sim_violation(library->sim, "%s", thole_error_text(library->client));
    }
}

/* Half of the time a payload with other bytes and the same length; otherwise 0. */
static uint64_t draw_lookalike(struct library *library, uint64_t payload)
{
    const uint32_t bytes = record_bytes(library->sim, payload);
    uint64_t other = SIM_LIBRARY_PAYLOAD + UINT32_MAX / 2 + library_draw(library, UINT32_MAX / 4);
    for (uint64_t end = other + library_draw(library, 2) * LOOKALIKE_TRIES; other < end; other++) {
        if (record_bytes(library->sim, other) == bytes) {
            return other;
        }
    }
    return 0;
}

void repeats_prepare(struct library *library, uint32_t count)
{
    const struct library_repeats *repeats = &library->repeats;
    const uint64_t first = library->program->next_payload - SIM_LIBRARY_PAYLOAD;
    const uint64_t sequence =
        repeats->first_sequence + (library->program->writing.accepted - repeats->first_number);
    struct sim_stream *stream = repeats->first_sequence != 0 ? own_stream(library) : nullptr;
    for (uint32_t i = 0; i < count && first + i < sizeof originals / sizeof originals[0]; i++) {
        const struct sim_record *stored =
            stream != nullptr ? ledger_record(library->sim, stream, sequence + i) : nullptr;
        const bool is_known = stored != nullptr && stored->outcome != SIM_UNDECIDED &&
                              (stored->payload & SIM_PAYLOAD_LARGE) == 0;
        originals[first + i] = !is_known ? 0
                               : library_happens(library, repeats->change_ppm)
                                   ? draw_lookalike(library, stored->payload)
                                   : library_original_payload(stored->payload);
    }
}

/* ---- Checks. ---- */

/* What the log has for the number of this record; nullptr: the record is no repeat. */
static const struct sim_record *stored_for(struct sim *sim, const struct sim_accepted *record)
{
    struct sim_stream *stream =
        record->session != 0 ? ledger_session(sim, record->session) : nullptr;
    return stream != nullptr &&
                   record->sequence < ledger_register(sim, stream, record->epoch)->next_sequence
               ? ledger_record(sim, stream, record->sequence)
               : nullptr;
}

static bool
differs(const struct sim *sim, const struct sim_accepted *record, const struct sim_record *stored)
{
    static uint8_t bytes[LARGE_RECORD_BYTES_MAX];
    const uint32_t count = record_bytes(sim, record->payload);
    if (stored->outcome != SIM_APPENDED || count != record_bytes(sim, stored->payload)) {
        return true;
    }
    record_fill(sim, record->payload, bytes, count);
    return !record_is(sim, stored->payload, bytes, count);
}

/* After a trim, the absence of a refused number proves nothing. */
static bool may_be_trimmed(const struct sim *sim, const struct sim_record *stored)
{
    return stored->outcome == SIM_APPENDED ? stored->offset < sim->clocks.trimmed_offset
                                           : sim->clocks.trimmed_offset > 0;
}

/* Whether the next batch has a record that differs from the one at this offset. */
static bool has_difference(const struct library *library, uint64_t offset)
{
    const struct sim_writing *writing = &library->program->writing;
    const uint64_t last =
        writing->reported + writing->records[writing->reported % SIM_PENDING_MAX].batch_rest;
    for (uint64_t number = writing->reported; number <= last; number++) {
        const struct sim_accepted *record = &writing->records[number % SIM_PENDING_MAX];
        const struct sim_record *stored = stored_for(library->sim, record);
        if (stored != nullptr && differs(library->sim, record, stored) &&
            offset == (stored->outcome == SIM_APPENDED ? stored->offset : THOLE_NO_OFFSET)) {
            return true;
        }
    }
    return false;
}

/* What contradicts the outcome of a repeat; nullptr: nothing. */
static const char *find_fault(struct library *library,
                              const struct thole_completion *done,
                              const struct sim_accepted *record,
                              const struct sim_record *stored)
{
    struct sim *sim = library->sim;
    struct library_repeats *repeats = &library->repeats;
    repeats->trimmed_count += may_be_trimmed(sim, stored);
    if (done->outcome == THOLE_UNKNOWN &&
        (done->reason == THOLE_TIMED_OUT || done->reason == THOLE_FENCED ||
         done->reason == THOLE_DIFFERS)) {
        return done->detail == THOLE_UNCOMPARED ? nullptr : "lacks the detail THOLE_UNCOMPARED";
    }
    if (done->outcome != THOLE_COMMITTED) {
        return nullptr;
    }
    if (repeats->has_differed) {
        return "follows a difference";
    }
    if (done->offset != THOLE_NO_OFFSET && !differs(sim, record, stored)) {
        sim->totals->covers.library_repeats_equal++;
        repeats->unproven_count = 0;
        return nullptr;
    }
    repeats->unproven_count++;
    sim->totals->covers.library_repeats_trimmed++;
    return may_be_trimmed(sim, stored) ? nullptr : "was not compared, although the log has it";
}

void repeats_check_outcome(struct library *library, const struct thole_completion *done)
{
    struct sim *sim = library->sim;
    struct library_repeats *repeats = &library->repeats;
    const struct sim_writing *writing = &library->program->writing;
    const struct sim_accepted *record = &writing->records[writing->reported % SIM_PENDING_MAX];
    const bool checks = repeats->setting != THOLE_REPEATS_ACCEPT;
    const struct sim_record *stored = checks ? stored_for(sim, record) : nullptr;
    const char *fault = stored != nullptr ? find_fault(library, done, record, stored) : nullptr;
    if (writer_state(writing->writer) == WRITER_UNPROVEN && sim->clocks.trimmed_offset == 0) {
        fault = "has stopped the session for a trim that has not happened";
    }
    const bool is_new = stored == nullptr &&
                        (done->outcome == THOLE_COMMITTED || done->outcome == THOLE_REPLICATED);
    if (is_new && repeats->unproven_count > 0) {
        fault = "is new, and follows a trimmed one without a match";
    }
    if (writer_state(writing->writer) == WRITER_DIFFERS && done->outcome == THOLE_REFUSED &&
        done->reason != THOLE_CONDITION) {
        const bool is_true = repeats->has_differed ? done->detail == repeats->differing_offset
                                                   : has_difference(library, done->detail);
        fault =
            checks && is_true ? fault : "does not differ from the record that its outcome names";
        sim->totals->covers.library_repeats_differed += !repeats->has_differed;
        repeats->has_differed = true;
        repeats->differing_offset = done->detail;
    }
    if (fault != nullptr) {
        sim_violation(sim, "the library's repeat of record %" PRIu64 " is %s, but it %s",
                      done->sequence, thole_outcome_name(done->outcome), fault);
    }
}

void repeats_check(struct library *library)
{
    const struct library_repeats *repeats = &library->repeats;
    const uint64_t count = thole_uncompared(library->client);
    const bool is_settled =
        library_is_flushed(library) && !writer_is_stopped(library->program->writing.writer);
    if ((is_settled && count < repeats->unproven_count) || count > repeats->trimmed_count) {
        sim_violation(library->sim,
                      "thole_uncompared() returns %" PRIu64 " instead of %" PRIu64 " to %" PRIu64,
                      count, repeats->unproven_count, repeats->trimmed_count);
    }
}
