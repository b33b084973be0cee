/* writer_gap.c: decides whether the missing frames of a request are late or lost.
 *
 * The leader reports a gap at once, and sends a second receipt if late frames close it. That
 * receipt takes the loss back, and opens a reordering window. The writer then waits with further
 * gaps. If one outlasts the window, some of its frames may have arrived meanwhile, so the writer
 * probes before it repairs.
 */
#include "engine/client/writer/writer_internal.h"

static uint64_t patience_ns(const struct writer *writer)
{
    return reordering_window_ns(&writer->control.reordering, writer->now_ns);
}

static void note_late(struct writer *writer, uint64_t overtaken_ns)
{
    reordering_add(&writer->control.reordering, overtaken_ns, &writer->control.trip,
                   writer->now_ns);
}

bool writer_open_gap(struct writer *writer, struct writer_request *request)
{
    const uint64_t wait_ns = patience_ns(writer);
    if (request->gap.due_ns == 0) {
        request->gap = (struct writer_gap){.opened_ns = writer->now_ns,
                                           .due_ns = wait_ns != 0 ? writer->now_ns + wait_ns : 0};
    }
    return request->gap.due_ns != 0;
}

void writer_count_lost(struct writer *writer,
                       struct writer_request *request,
                       uint32_t frames,
                       uint64_t sent_ns)
{
    send_control_bound_rtt(&writer->control, writer->now_ns - request->begun_ns);
    request->gap.lost_frames += frames;
    if (request->gap.due_ns == 0) {
        (void)window_lost(&writer->control.window, frames, sent_ns, writer->now_ns);
    }
}

void writer_close_gap(struct writer *writer, struct writer_request *request, bool is_late)
{
    const struct writer_gap gap = request->gap;
    request->gap = (struct writer_gap){0};
    if (gap.due_ns != 0) {
        note_late(writer, gap.opened_ns);
    } else if (gap.opened_ns != 0 && (is_late || writer->now_ns < gap.repaired_ns)) {
        note_late(writer, gap.opened_ns);
        window_found(&writer->control.window, gap.lost_frames);
    }
}

void writer_expire_gap(struct writer *writer, struct writer_request *request)
{
    request->gap.due_ns = 0;
    request->upload.aged = request->upload.aging;
    /* A repair of an upload asks for a receipt itself, and a probe would declare it lost. */
    request->due |= request->upload.repeated <= request->upload.arrived;
    request->has_loss = true;
    (void)window_lost(&writer->control.window, request->gap.lost_frames, request->sent_ns,
                      writer->now_ns);
}

bool writer_receipt_is_stale(struct writer *writer, const struct writer_request *request)
{
    return request->confirmed_ns != 0 &&
           writer->now_ns - request->confirmed_ns < patience_ns(writer);
}
