/* new_log.c: the cluster is formatted anew, as far as the program on the library can tell.
 *
 * The ledger knows only one log. So the port drops the requests of the program's session, as nodes
 * with a new log would, and the client then counts a further log. It must use no session of the old
 * log from then on. The records that it recalls from their requests must commit like any others.
 */
#include "tests/sim/library/library.h"

#include "engine/client/protocol/client_internal.h"
#include "engine/wire/layout.h"

void new_log_begin(struct library *library)
{
    struct thole_session session;
    thole_session(library->client, &session);
    if (!library_is_flushed(library) || session.id == 0 || library->lock.lease_ns != 0 ||
        library->repeats.first_sequence != 0 || library->sim->swarm.has_strays) {
        return;
    }
    SIM_TRACE(library->sim, "library: the nodes get a new log");
    library->program->skipped_ns += 2ull * IDENTITY_WINDOW_NS; /* That takes its time. */
    library_enter(library);
    library->new_log.is_hidden = true;
    appends_act(library);
}

bool new_log_drops(struct library *library, const struct nic_send *sends, uint32_t count)
{
    bool has_request = false;
    for (uint32_t i = 0; library->new_log.is_hidden && i < count; i++) {
        has_request |= sends[i].head[offsetof(struct header_layout, kind)] == WIRE_REQUEST;
    }
    if (has_request) {
        library->new_log.dropped_end = library->program->writing.accepted;
    }
    return has_request;
}

void new_log_reveal(struct library *library)
{
    struct library_new_log *new_log = &library->new_log;
    if (!new_log->is_hidden ||
        library_happens(library, new_log->dropped_end != 0 ? 500000 : 900000)) {
        return;
    }
    SIM_TRACE(library->sim, "library: learns of the new log");
    library->program->client->log.number++;
    library->program->writing.has_met_new_log = true;
    library->early.may_have_none = true;
    new_log->is_hidden = false;
    new_log->needs_session = writer_state(library->program->writing.writer) == WRITER_OPEN;
    for (uint32_t i = 0; i < library->reader_count; i++) {
        struct library_reader *reader = &library->readers[i];
        if (reader->has_delivered && reader->log_end == 0) {
            reader->log_end = library->sim->offset_end;
        }
    }
    library_wake(library->sim);
}

void new_log_sent(struct library *library, const struct wire_frame *frame)
{
    struct library_new_log *new_log = &library->new_log;
    new_log->needs_session &= frame->header.kind != WIRE_OPEN;
    if (frame->header.kind != WIRE_REQUEST) {
        return;
    }
    if (new_log->needs_session) {
        sim_violation(library->sim, "the library uses its session in another log");
    }
    library->sim->totals->covers.library_recalls +=
        library->program->writing.reported < new_log->dropped_end;
    new_log->dropped_end = 0;
}
