/* thole_callers.c: the public library knows the caller and the tenure of each append, records the
 * losses of callers, and cancels single appends.
 *
 * The writer may send records ahead of withdrawn ones, and keeps only the order of the others. So
 * this file gives each of its outcomes to the oldest record that is not withdrawn, and adds the
 * outcomes of the withdrawn ones in their places.
 */
#include "engine/client/thole_internal.h"

#include "engine/base/min_max.h"

#include <errno.h>

/* What is known about a record without an outcome. */
struct record_origin {
    uint64_t caller;
    bool is_cancelled;
    bool is_withdrawn;
};

/* It is mapped for the first append of a caller, or for the first thole_cancel(). */
struct callers_memory {
    struct mem mem;                /* It contains this struct. */
    struct record_origin *records; /* By append number & mask. */
    uint64_t *early_callers;       /* By the count of earlier early outcomes & mask. */
};

static int map_memory(struct thole *client)
{
    const uint64_t slots = client->mask + 1ull;
    const uint64_t bytes = PAGE_BYTES + slots * (sizeof(struct record_origin) + sizeof(uint64_t));
    struct mem mem;
    if ((client->touches_memory ? mem_open(&mem, bytes) : mem_open_untouched(&mem, bytes)) != 0) {
        return thole_fail(client, -ENOMEM, "there is no memory for the callers of appends");
    }
    struct callers_memory *memory = mem_alloc(&mem, "callers", 1, sizeof *memory, 64);
    memory->records = mem_alloc(&mem, "origins", slots, sizeof *memory->records, 64);
    memory->early_callers = mem_alloc(&mem, "early callers", slots, sizeof(uint64_t), 64);
    memory->mem = mem;
    client->callers_memory = memory;
    client->checks_appends = true;
    return 0;
}

void thole_callers_fini(struct thole *client)
{
    while (client->callers.newest_flush != nullptr) {
        thole_request_close(client->callers.newest_flush);
    }
    losses_fini(&client->callers.losses);
    if (client->callers_memory != nullptr) {
        struct mem mem = client->callers_memory->mem;
        mem_close(&mem);
    }
}

static struct record_origin *origin_of(const struct thole *client, uint64_t number)
{
    return &client->callers_memory->records[number & client->mask];
}

/* ---- Appends ---- */

void thole_set_caller(struct thole *client, uint64_t caller, uint64_t tenure)
{
    client->callers.caller = caller;
    client->callers.tenure = tenure;
    client->checks_appends |= (caller | tenure) != 0;
}

/* Inside thole_append() it would take registers from programs without a lock or callers. */
[[gnu::noinline]] int thole_admit(struct thole *client, uint32_t count)
{
    const struct thole_callers *callers = &client->callers;
    if (client->lock.state != LOCK_UNUSED && thole_lock_left_ms(client) < 0) {
        return -ENOLCK;
    }
    if (callers->tenure != 0 && callers->tenure != thole_tenure(client)) {
        return thole_fail_plain(client, -ENOLCK,
                                "the append does not belong to the current tenure of the lock: the "
                                "client has acquired a lock since, and another holder may have "
                                "appended in between");
    }
    if (client->callers_memory == nullptr && (callers->caller == 0 || map_memory(client) != 0)) {
        return callers->caller == 0 ? 0 : -ENOMEM;
    }
    const uint64_t first = writer_accepted(client->writer);
    const uint64_t end = min_u64(first + count, client->done_head + client->records_max);
    for (uint64_t number = first; number < end; number++) {
        *origin_of(client, number) = (struct record_origin){.caller = callers->caller};
    }
    return 0;
}

/* The caller for whom a failed outcome of this record is a loss; 0: none. */
static uint64_t loser_of(const struct thole *client, uint64_t number)
{
    return origin_of(client, number)->is_cancelled ? 0 : origin_of(client, number)->caller;
}

bool thole_is_cancelled(const struct thole *client, uint64_t number)
{
    return client->callers_memory != nullptr && origin_of(client, number)->is_cancelled;
}

bool thole_is_unclaimed(const struct thole *client, uint64_t number)
{
    return client->callers_memory == nullptr ||
           (origin_of(client, number)->caller == 0 && !origin_of(client, number)->is_cancelled);
}

/* ---- Outcomes ---- */

void thole_note_early_losses(struct thole *client)
{
    struct thole_callers *callers = &client->callers;
    const uint64_t count = writer_early(client->writer)->failed - callers->early_failed;
    if (count == 0) {
        return;
    }
    callers->early_failed += count;
    callers->early_mark = ++callers->losses.mark;
    if (client->callers_memory == nullptr) {
        return;
    }
    /* This function runs before each early outcome. So the new failures are of one epoch, in which
     * no record is confirmed after one has failed. */
    const uint64_t *early_callers = client->callers_memory->early_callers;
    const struct fault before = client->fault;
    struct thole_loss loss = thole_early_loss(client);
    const uint64_t end = thole_early_ended(client);
    for (uint64_t at = end - count; at < end; at += loss.count) {
        loss.caller = early_callers[at & client->mask];
        loss.count = 1;
        while (at + loss.count < end &&
               early_callers[(at + loss.count) & client->mask] == loss.caller) {
            loss.count++;
        }
        if (loss.caller != 0) {
            losses_add(&callers->losses, &loss, client->fault.text, LOSS_OF_LIBRARY);
        }
    }
    client->fault = before;
}

void thole_note_presumed(struct thole *client, uint64_t number)
{
    if (client->callers_memory != nullptr && origin_of(client, number)->caller != 0) {
        struct thole_loss loss = thole_repeats_loss(client);
        loss.caller = origin_of(client, number)->caller;
        loss.tag = client->tags[number & client->mask];
        loss.count = 1;
        losses_add(&client->callers.losses, &loss, THOLE_UNMATCHED_TEXT, LOSS_PRESUMED);
    }
}

void thole_note_losses(struct thole *client, uint64_t first, uint64_t end)
{
    for (uint64_t number = first; number < end && number < client->failed_end; number++) {
        const struct thole_completion *done = &client->done[number & client->mask];
        if (done->reason == THOLE_NONE || loser_of(client, number) == 0) {
            continue;
        }
        const struct thole_loss loss = {.caller = loser_of(client, number),
                                        .tag = done->tag,
                                        .sequence = done->sequence,
                                        .detail = done->detail,
                                        .count = 1,
                                        .outcome = done->outcome,
                                        .reason = done->reason};
        losses_add(&client->callers.losses, &loss, thole_failure_text(client, done->reason),
                   LOSS_OF_LIBRARY);
    }
}

/* Give their outcomes to the withdrawn records that are next in order. */
static void complete_withdrawn(struct thole *client)
{
    while (client->callers.withdrawn_count > 0 &&
           origin_of(client, client->done_tail)->is_withdrawn) {
        const uint64_t at = client->done_tail & client->mask;
        client->done[at] = (struct thole_completion){
            .tag = client->tags[at], .outcome = THOLE_REFUSED, .reason = THOLE_WITHDRAWN};
        if (client->failed_end <= client->done_head) {
            client->stop_reason = THOLE_NONE; /* Its cause belongs to an earlier stop. */
        }
        client->failed_end = ++client->done_tail;
        client->event_count++;
        client->callers.withdrawn_count--;
    }
}

/* How many of `count` records from this one on precede the next withdrawn one. */
static uint32_t count_kept(const struct thole *client, uint64_t first, uint32_t count)
{
    uint32_t kept = client->callers.withdrawn_count == 0 ? count : 0;
    while (kept < count && !origin_of(client, first + kept)->is_withdrawn) {
        kept++;
    }
    return kept;
}

[[gnu::noinline]] void thole_receive_for_callers(struct thole *client,
                                                 const struct writer_outcome *outcome)
{
    struct writer_outcome part = *outcome;
    uint32_t left = outcome->result == WRITER_WITHDRAWN ? 0 : outcome->count;
    if (outcome->result == WRITER_REPLICATED) {
        thole_note_early_losses(client);
    }
    for (; left > 0; left -= part.count) {
        const uint64_t published = client->done_tail;
        part.first_number = published + client->withheld_count;
        part.count = count_kept(client, part.first_number, left);
        ASSERT(part.count > 0);
        for (uint32_t i = 0; outcome->result == WRITER_REPLICATED && i < part.count; i++) {
            const uint64_t at = (thole_early_count(client) - left + i) & client->mask;
            client->callers_memory->early_callers[at] =
                origin_of(client, part.first_number + i)->caller;
        }
        thole_store_outcome(client, &part);
        thole_note_losses(client, published, client->done_tail);
        complete_withdrawn(client);
        part.first_sequence += part.first_sequence != 0 ? part.count : 0;
        part.first_offset += part.offset_known ? part.count : 0;
    }
    complete_withdrawn(client);
}

/* ---- Cancelling ---- */

/* The records of one append, by their append numbers. */
struct record_range {
    uint64_t first;
    uint64_t end;
};

/* Find an append among the records from `from` on, and give it up. The range is empty if there is
 * no such append, or no memory. */
static struct record_range give_up(struct thole *client, uint64_t tag, uint64_t from)
{
    const uint64_t accepted = writer_accepted(client->writer);
    for (uint64_t end = accepted; from < end;) {
        const uint64_t middle = from + (end - from) / 2;
        if (client->tags[middle & client->mask] < tag) {
            from = middle + 1;
        } else {
            end = middle;
        }
    }
    struct record_range range = {from, from};
    while (range.end < accepted && client->tags[range.end & client->mask] == tag &&
           (client->callers_memory != nullptr || map_memory(client) == 0)) {
        origin_of(client, range.end++)->is_cancelled = true;
        client->is_step_due = true;
    }
    return range;
}

void thole_notice(struct thole *client, uint64_t tag)
{
    (void)give_up(client, tag, client->done_tail);
    losses_notice(&client->callers.losses, tag, false);
}

enum thole_outcome thole_cancel(struct thole *client, uint64_t tag)
{
    thole_check_fork(client);
    const struct record_range range = give_up(client, tag, client->done_head);
    const uint32_t count = (uint32_t)(range.end - range.first);
    if (count == 0) {
        return THOLE_UNKNOWN;
    }
    if (origin_of(client, range.first)->is_withdrawn) {
        return THOLE_REFUSED;
    }
    /* Without one record, the later ones would get other numbers than the program has meant. */
    if (!writer_is_unsent(client->writer, range.first) || client->callers.is_numbered ||
        client->may_repeat) {
        losses_notice(&client->callers.losses, tag, true);
        return THOLE_UNKNOWN;
    }
    for (uint64_t number = range.first; number < range.end; number++) {
        origin_of(client, number)->is_withdrawn = true;
    }
    client->callers.withdrawn_count += count;
    writer_cancel(client->writer, range.first, count, thole_receive_outcome, client);
    complete_withdrawn(client);
    if (writer_pending(client->writer) == 0) {
        thole_cancel_open(client);
    }
    return THOLE_REFUSED;
}
