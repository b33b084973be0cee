/* reader.c: see reader.h. */
#define _GNU_SOURCE /* pthread_setname_np */
#include "bench/readers/reader.h"

#include "bench/load/record_payload.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/min_max.h"

#include <string.h>

constexpr uint32_t WAIT_MAX_NS = 50'000'000; /* Then the thread looks at feed->stop again. */

static void receive_record(void *context, const struct fetch_record *record)
{
    struct reader *reader = context;
    const struct reader_feed *feed = reader->feed;
    uint64_t now_ns = reader->catches_up ? 0 : clock_now_ns();
    reader->delivered++;
    if (record->offset < feed->first_offset || record->bytes != feed->config.record_bytes) {
        return;
    }
    uint64_t id = record_payload_id(record->sequence, record->payload, record->bytes);
    uint64_t number = record_id_number(id);
    record_payload_fill(feed->config.payload_seed, id, reader->expected, record->bytes);
    if (memcmp(reader->expected, record->payload, record->bytes) != 0) {
        return; /* Of another client. If it is a damaged record of this run, it counts as missed. */
    }
    tally_receive(&reader->tally,
                  (struct tally_record){number, record->offset, record_id_writer(id)});
    if (!reader->catches_up && number >= atomic_load(&feed->measured_sequence)) {
        uint64_t due_ns = atomic_load(&feed->due_ns[number & (READER_DUE_SLOTS - 1)]);
        if (atomic_load(&feed->due_end) - number > READER_DUE_SLOTS) {
            reader->untimed++;
            return;
        }
        histogram_record(reader->latency, now_ns > due_ns ? now_ns - due_ns : 0);
    }
}

int reader_open(struct reader *reader, struct fault *fault)
{
    struct log_client_config config = {
        .cluster = reader->feed->config.cluster,
        .leader = reader->feed->config.leader,
        .fetch = {.follows = true, .receive = receive_record, .context = reader},
        .record_bytes = reader->feed->config.record_bytes,
        .more_bytes = reader->feed->config.record_bytes + sizeof(struct histogram),
    };
    if (log_client_open(&reader->log, &config, fault) != 0) {
        return fault_errno(fault);
    }
    struct mem *mem = &reader->log.mem;
    reader->expected = mem_alloc(mem, "reader: payload", reader->feed->config.record_bytes, 1, 64);
    reader->latency = mem_alloc(mem, "reader: latency", 1, sizeof(struct histogram), 64);
    mem_freeze(mem);
    return 0;
}

/* Continue at the start of the log. A catch-up reader need not receive what was trimmed: it is then
 * compared with the acknowledgements after the last load. */
static void go_to_start(struct reader *reader)
{
    struct reader_feed *feed = reader->feed;
    uint64_t start = reader->log.fetch.view.start_offset;
    fetch_range(&reader->log.fetch, start, FETCH_NO_END);
    if (!reader->catches_up || start <= reader->tally.before.end_offset) {
        return;
    }
    (void)pthread_mutex_lock(&feed->lock);
    reader->tally.before = feed->settled;
    (void)pthread_mutex_unlock(&feed->lock);
    reader->tally.seen = (struct tally){0};
    reader->is_comparable = start <= reader->tally.before.end_offset;
}

/* Read once. Returns false if the reader cannot go on. */
static bool step(struct reader *reader)
{
    struct fetch *fetch = &reader->log.fetch;
    log_client_poll(&reader->log);
    if (fetch->ended == FETCH_TRIMMED) {
        reader->trimmed += fetch->view.start_offset - fetch->offset;
        go_to_start(reader);
    } else if (fetch->ended != FETCH_ACTIVE) {
        fetch_report_end(fetch, &reader->fault);
        return false;
    } else if (fetch->view_only && fetch->view.known) {
        go_to_start(reader);
        reader->catch_up.ran = true;
        reader->catch_up.began_ns = reader->feed->catch_up_ns;
        reader->catch_up.backlog = fetch->view.committed_offset - fetch->offset;
        reader->loaded_offset = fetch->offset;
    }
    if (!fetch->view_only) {
        atomic_store(&reader->offset, fetch->offset);
    }
    return true;
}

/* The same for the catch-up reader, which waits for its time. */
static bool step_catching_up(struct reader *reader)
{
    const struct reader_feed *feed = reader->feed;
    struct result_catch_up *catch_up = &reader->catch_up;
    if (catch_up->reached_end || atomic_load(&feed->load_ended)) {
        return step(reader);
    }
    uint64_t base_ns = atomic_load(&feed->base_ns);
    uint64_t begin_ns = base_ns + feed->catch_up_ns;
    uint64_t now_ns = clock_now_ns();
    if (base_ns == 0 || now_ns < begin_ns) {
        uint64_t wait_ns = base_ns == 0 ? NS_PER_MS : begin_ns - now_ns;
        clock_sleep_ns(min_u64(wait_ns, WAIT_MAX_NS));
        return true;
    }
    bool alive = step(reader);
    const struct fetch *fetch = &reader->log.fetch;
    if (catch_up->ran) {
        catch_up->records = reader->delivered;
        catch_up->trimmed = reader->trimmed;
        catch_up->read_ns = fetch->now_ns - begin_ns;
        catch_up->reached_end = fetch->offset >= fetch->view.committed_offset;
        reader->loaded_offset = fetch->offset;
    }
    return alive;
}

static void *thread_main(void *context)
{
    struct reader *reader = context;
    bool alive = true;
    while (alive && !atomic_load(&reader->feed->stop)) {
        alive = reader->catches_up ? step_catching_up(reader) : step(reader);
    }
    atomic_store(&reader->has_failed, !alive);
    return nullptr;
}

int reader_start(struct reader *reader, struct fault *fault)
{
    uint64_t first_offset = reader->feed->first_offset;
    reader->is_comparable = true;
    reader->tally.before.end_offset = first_offset;
    if (!reader->catches_up) {
        fetch_range(&reader->log.fetch, first_offset, FETCH_NO_END);
    }
    if (pthread_create(&reader->thread, nullptr, thread_main, reader) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "cannot make a thread for a reader: lower --readers");
    }
    (void)pthread_setname_np(reader->thread, "thole-reader"); /* For top(1). */
    reader->started = true;
    return 0;
}

void reader_join(struct reader *reader)
{
    if (reader->started) {
        ASSERT(atomic_load(&reader->feed->stop));
        int result = pthread_join(reader->thread, nullptr);
        ASSERT(result == 0);
        reader->started = false;
    }
}

void reader_close(struct reader *reader)
{
    reader_join(reader);
    log_client_close(&reader->log);
}
