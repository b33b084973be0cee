/* readers.c: see readers.h. */
#include "bench/readers/readers.h"

#include "bench/readers/reader.h"
#include "engine/base/clock.h"

#include <inttypes.h>
#include <stdlib.h>

/* Longest wait for a reply that a tail reader needs. */
constexpr uint64_t PROGRESS_WAIT_NS = 10'000'000'000;
/* Longest wait for the catch-up reader after the load. */
constexpr uint64_t REST_WAIT_NS = 5'000'000'000;
constexpr int NAP_NS = 200'000;

struct readers {
    struct reader_feed feed;
    struct mem mem;
    struct histogram *latency; /* Of all tail readers. */
    struct tally acked;        /* With the warm-up, as the next. */
    uint64_t unanswered;
    uint32_t count;
    struct reader all[]; /* The tail readers, then the one that catches up. */
};

static bool is_interrupted(const struct readers *readers)
{
    return *readers->feed.config.interrupted != 0;
}

/* ---- Opening. ---- */

/* A reader of its own asks, because the catch-up reader must not learn the start of the log yet. */
static int find_end(struct readers *readers, struct fault *fault)
{
    struct reader reader = {.feed = &readers->feed};
    int result = reader_open(&reader, fault);
    uint64_t give_up_ns = clock_now_ns() + PROGRESS_WAIT_NS;
    reader.log.fetch.config.linearizable = true;
    while (result == 0 && !reader.log.fetch.view.known && !is_interrupted(readers)) {
        log_client_poll(&reader.log);
        if (!reader.log.fetch.view.known && clock_now_ns() > give_up_ns) {
            result = fault_set(fault, FAULT_UNAVAILABLE,
                               "no leader answered a read within 10 s: `thole status` shows why");
        }
    }
    readers->feed.first_offset = reader.log.fetch.view.committed_offset;
    readers->acked.end_offset = readers->feed.first_offset;
    readers->feed.settled = readers->acked;
    reader_close(&reader);
    return result;
}

int readers_open(struct readers **out, const struct readers_config *config, struct fault *fault)
{
    uint32_t count = config->tail_count + config->catch_up;
    uint64_t bytes = READER_DUE_SLOTS * sizeof(uint64_t) + sizeof(struct histogram) + PAGE_BYTES;
    struct readers *readers = calloc(1, sizeof(*readers) + count * sizeof(struct reader));
    if (readers == nullptr || mem_open(&readers->mem, bytes) != 0) {
        free(readers);
        *out = nullptr;
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for the readers");
    }
    *out = readers;
    readers->feed = (struct reader_feed){
        .config = *config,
        .catch_up_ns = config->duration_ns / 2,
        .due_ns =
            mem_alloc(&readers->mem, "readers: due times", READER_DUE_SLOTS, sizeof(uint64_t), 64),
        .measured_sequence = UINT64_MAX,
    };
    (void)pthread_mutex_init(&readers->feed.lock, nullptr);
    readers->latency =
        mem_alloc(&readers->mem, "readers: latency", 1, sizeof(struct histogram), 64);
    if (find_end(readers, fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < count && !is_interrupted(readers); i++) {
        struct reader *reader = &readers->all[readers->count++];
        reader->feed = &readers->feed;
        reader->catches_up = i == config->tail_count;
        if (reader_open(reader, fault) != 0 || reader_start(reader, fault) != 0) {
            return fault_errno(fault);
        }
    }
    return 0;
}

void readers_close(struct readers *readers)
{
    if (readers == nullptr) {
        return;
    }
    atomic_store(&readers->feed.stop, true);
    for (uint32_t i = 0; i < readers->count; i++) {
        reader_close(&readers->all[i]);
    }
    (void)pthread_mutex_destroy(&readers->feed.lock);
    mem_close(&readers->mem);
    free(readers);
}

/* ---- During the load. ---- */

void readers_measure(struct readers *readers, const struct load *load)
{
    atomic_store(&readers->feed.measured_sequence, load->next_sequence);
    atomic_store(&readers->feed.base_ns, clock_now_ns());
}

void readers_sending(struct readers *readers,
                     const struct load *load,
                     uint64_t first_sequence,
                     uint32_t count)
{
    atomic_store_explicit(&readers->feed.due_end, first_sequence + count, memory_order_relaxed);
    for (uint64_t sequence = first_sequence; sequence < first_sequence + count; sequence++) {
        atomic_store_explicit(&readers->feed.due_ns[sequence & (READER_DUE_SLOTS - 1)],
                              load_find(load, sequence)->due_ns, memory_order_release);
    }
}

void readers_acked(struct readers *readers, const struct verify_acks *acks)
{
    for (uint32_t i = 0; i < acks->count; i++) {
        tally_add(&readers->acked,
                  (struct tally_record){acks->first_sequence + i, acks->first_offset + i});
    }
}

void readers_unanswered(struct readers *readers, uint64_t count)
{
    readers->unanswered += count;
}

/* Wait for at most `wait_ns` until the reader has passed every acknowledged record. */
static bool
wait_for_end(const struct readers *readers, const struct reader *reader, uint64_t wait_ns)
{
    uint64_t give_up_ns = clock_now_ns() + wait_ns;
    while (atomic_load(&reader->offset) < readers->acked.end_offset) {
        if (is_interrupted(readers) || atomic_load(&reader->has_failed) ||
            clock_now_ns() > give_up_ns) {
            return false;
        }
        clock_sleep_ns(NAP_NS);
    }
    return true;
}

static int
settle_one(const struct readers *readers, const struct reader *reader, struct fault *fault)
{
    uint64_t offset = atomic_load(&reader->offset);
    while (!wait_for_end(readers, reader, PROGRESS_WAIT_NS) && !is_interrupted(readers)) {
        if (atomic_load(&reader->has_failed)) {
            *fault = reader->fault;
            return fault_errno(fault);
        }
        if (atomic_load(&reader->offset) == offset) {
            return fault_set(
                fault, FAULT_UNAVAILABLE,
                "a reader has waited 10 s for the acknowledged record at offset %" PRIu64
                ": `thole status` shows whether a node leads",
                offset);
        }
        offset = atomic_load(&reader->offset);
    }
    return 0;
}

int readers_settle(struct readers *readers, struct fault *fault)
{
    (void)pthread_mutex_lock(&readers->feed.lock);
    readers->feed.settled = readers->acked;
    (void)pthread_mutex_unlock(&readers->feed.lock);
    atomic_store(&readers->feed.load_ended, atomic_load(&readers->feed.base_ns) != 0);
    for (uint32_t i = 0; i < readers->count; i++) {
        if (!readers->all[i].catches_up && settle_one(readers, &readers->all[i], fault) != 0) {
            return fault_errno(fault);
        }
    }
    return 0;
}

/* ---- The result. ---- */

static void
add_verdict(const struct readers *readers, const struct reader *reader, struct result *result)
{
    struct result_readers *sum = &result->readers;
    sum->received += reader->tally.received;
    sum->duplicated += reader->tally.duplicated;
    sum->out_of_order += reader->tally.out_of_order;
    if (atomic_load(&reader->has_failed)) {
        result_invalid(result, "a reader: %.140s", reader->fault.text);
    }
    if (!reader->is_comparable || atomic_load(&reader->offset) < readers->acked.end_offset) {
        return;
    }
    struct tally_verdict verdict =
        tally_judge(&reader->tally, &readers->acked, readers->unanswered);
    sum->compared++;
    sum->missed += verdict.missed;
    sum->duplicated += verdict.duplicated;
    sum->misplaced += verdict.misplaced;
}

void readers_finish(struct readers *readers, struct result *result)
{
    if (readers->count > readers->feed.config.tail_count) {
        (void)wait_for_end(readers, &readers->all[readers->count - 1], REST_WAIT_NS);
    }
    atomic_store(&readers->feed.stop, true);
    result->readers = (struct result_readers){.tail_count = readers->feed.config.tail_count,
                                              .tail_latency = readers->latency};
    for (uint32_t i = 0; i < readers->count; i++) {
        struct reader *reader = &readers->all[i];
        reader_join(reader);
        add_verdict(readers, reader, result);
        histogram_add(readers->latency, reader->latency);
        if (!reader->catches_up) {
            result->readers.trimmed += reader->trimmed;
            result->readers.untimed += reader->untimed;
            continue;
        }
        struct result_catch_up *catch_up = &result->readers.catch_up;
        uint64_t end = readers->acked.end_offset;
        *catch_up = reader->catch_up;
        catch_up->behind =
            !catch_up->reached_end && reader->loaded_offset < end ? end - reader->loaded_offset : 0;
    }
}
