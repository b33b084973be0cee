/* test_read_ahead.c: requests, chunks and the depth, on a disk with a rate and a latency. Each page
 * of that disk begins with its position. */
#include "engine/base/mem_gaps.h"
#include "engine/base/time/units.h"
#include "engine/replica/store/read_ahead.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint64_t CHUNK = (uint64_t)READ_CHUNK_BYTES;
constexpr uint64_t FAR = UINT64_C(1) << 40;
constexpr uint32_t NARROW = 125; /* MB/s */
constexpr uint32_t WIDE = 1000;

struct consumer {
    struct span_request request;
    bool waits;
    alignas(PAGE_BYTES) uint8_t buffer[READ_CHUNK_BYTES];
};

static struct fixture {
    struct consumer consumers[2];
    struct read_ahead ahead;
    struct replica_context context;
    struct replica_counters counters;
    struct read_span reads[READ_AHEAD_COOKIES];
    uint64_t due_ns[READ_AHEAD_COOKIES]; /* 0: not in flight. */
    uint64_t megabytes_per_s;
    uint64_t latency_ns;
    uint64_t free_ns;
    uint64_t read_bytes;
    uint64_t direct_bytes; /* Those that went into no chunk. */
    uint64_t read_end;
    bool refuses;
    bool writers_queue;
} f;

static bool start(void *owner, struct read_span span, uint32_t cookie)
{
    (void)owner;
    assert_true(span.begin >= f.context.start.position);
    if (f.refuses) {
        return false;
    }
    f.free_ns = max_u64(f.free_ns, f.context.now_ns) +
                (span.end - span.begin) * NS_PER_US / f.megabytes_per_s;
    f.reads[cookie] = span;
    f.due_ns[cookie] = f.free_ns + f.latency_ns;
    f.read_bytes += span.end - span.begin;
    f.direct_bytes += cookie < READ_AHEAD_REQUESTS ? span.end - span.begin : 0;
    f.read_end = max_u64(f.read_end, span.end);
    return true;
}

static void finish(void *owner, uint32_t number)
{
    (void)owner;
    const struct read_span span = f.consumers[number].request.span;
    for (uint64_t at = max_u64(span.begin, f.context.start.position); at < span.end;
         at += PAGE_BYTES) {
        assert_memory_equal(span.buffer + (at - span.begin), &at, sizeof at);
    }
    f.consumers[number].waits = false;
}

static int setup(void **state)
{
    static alignas(PAGE_BYTES) uint8_t memory[(READ_CHUNKS + 1) * CHUNK + MEM_GAPS_BYTES];
    static struct mem mem;
    (void)state;
    memset(&f, 0, sizeof f);
    mem_init(&mem, memory, read_ahead_memory_bytes() + MEM_GAPS_BYTES);
    memset(memory, 0, sizeof memory);
    read_ahead_init(&f.ahead, &mem, (struct read_ahead_disk){start, finish});
    f.context = (struct replica_context){
        .counters = &f.counters, .commit_position = FAR, .durable_position = FAR};
    f.megabytes_per_s = WIDE;
    f.latency_ns = 600 * NS_PER_US;
    for (uint32_t i = 0; i < 2; i++) {
        f.consumers[i].request = (struct span_request){
            .span.end = i * FAR / 2, .is_sequential = true, .is_urgent = true};
    }
    return 0;
}

/* Returns false if no read is in flight. */
static bool complete_read(void)
{
    uint32_t first = 0;
    for (uint32_t i = 0; i < READ_AHEAD_COOKIES; i++) {
        first = f.due_ns[i] - 1 < f.due_ns[first] - 1 ? i : first;
    }
    if (f.due_ns[first] == 0) {
        return false;
    }
    const struct read_span span = f.reads[first];
    for (uint64_t at = span.begin; at < span.end; at += PAGE_BYTES) {
        memcpy(span.buffer + (at - span.begin), &at, sizeof at);
    }
    f.context.now_ns = max_u64(f.context.now_ns, f.due_ns[first]);
    f.due_ns[first] = 0;
    read_ahead_arrived(&f.ahead, &f.context, first, f.writers_queue);
    return true;
}

static bool step(void)
{
    return read_ahead_poll(&f.ahead, &f.context) > 0 || complete_read();
}

static void drain(void)
{
    while (step()) {
    }
}

static uint64_t position_of(uint32_t number)
{
    return f.consumers[number].request.span.end;
}

static void ask(uint32_t number, uint64_t position, uint64_t bytes)
{
    struct consumer *consumer = &f.consumers[number];
    struct span_request request = consumer->request;
    request.span = (struct read_span){position, position + bytes, consumer->buffer};
    if (!consumer->waits && read_ahead_request(&f.ahead, &f.context, number, request)) {
        memset(consumer->buffer, 0xff, bytes);
        consumer->request = request;
        consumer->waits = true;
    }
}

/* Read on for this many requests. Returns MB/s. */
static uint64_t consume(uint32_t number, uint32_t count)
{
    const uint64_t begin_ns = f.context.now_ns;
    for (uint32_t i = 0; i < count; i++) {
        ask(number, position_of(number), CHUNK);
        while (f.consumers[number].waits) {
            assert_true(step());
        }
    }
    return count * CHUNK * NS_PER_US / (f.context.now_ns - begin_ns + 1);
}

/* Leave several chunks ready from the returned position on. */
static uint64_t stock_chunks(void)
{
    (void)consume(0, 100);
    drain();
    return position_of(0);
}

/* What the disk must read for one request. */
static uint64_t cost_bytes(uint64_t position, uint64_t bytes)
{
    const uint64_t before_bytes = f.direct_bytes;
    ask(0, position, bytes);
    drain();
    assert_false(f.consumers[0].waits);
    return f.direct_bytes - before_bytes;
}

/* ---- The depth ---- */

static void wide_disk_stays_busy_and_reads_each_byte_once(void **state)
{
    (void)state;
    (void)consume(0, 50);
    assert_true(consume(0, 200) >= WIDE * 95 / 100);
    assert_int_equal(f.read_bytes, f.read_end);
}

static void narrow_disk_stays_busy_with_a_short_queue(void **state)
{
    (void)state;
    f.megabytes_per_s = NARROW;
    assert_true(consume(0, 500) >= NARROW * 95 / 100);
    assert_true(f.ahead.depth_bytes < 4 * CHUNK);
}

static void depth_shrinks_when_reads_queue(void **state)
{
    (void)state;
    (void)consume(0, 100);
    f.megabytes_per_s = NARROW;
    (void)consume(0, 50);
    assert_true(f.ahead.depth_bytes < 4 * CHUNK);
}

static void depth_returns_when_the_disk_has_become_slower(void **state)
{
    (void)state;
    (void)consume(0, 100);
    f.latency_ns *= 3;
    (void)consume(0, 150);
    assert_true(consume(0, 200) >= WIDE * 9 / 10);
}

static void slow_first_read_does_not_hide_a_queue(void **state)
{
    (void)state;
    f.megabytes_per_s = NARROW;
    f.free_ns = 20 * NS_PER_MS;
    (void)consume(0, 200);
    assert_true(f.ahead.depth_bytes <= 8 * CHUNK);
}

static void one_quick_read_or_many_short_ones_do_not_feign_a_queue(void **state)
{
    (void)state;
    (void)stock_chunks();
    f.consumers[0].request.is_urgent = false;
    const uint64_t base_ns = f.ahead.base_ns;
    f.latency_ns = 0;
    for (uint32_t i = 0; i < 20; i++) {
        (void)cost_bytes(0, i == 0 ? CHUNK : PAGE_BYTES);
    }
    assert_true(f.ahead.base_ns > base_ns * 3 / 4);
}

static void reads_do_not_queue_while_writers_do(void **state)
{
    (void)state;
    f.megabytes_per_s = NARROW;
    (void)consume(0, 50);
    f.writers_queue = true;
    f.latency_ns *= 2;
    (void)consume(0, 100);
    assert_int_equal(f.ahead.depth_bytes, CHUNK);
}

static void only_urgent_sequential_requests_begin_to_read_ahead(void **state)
{
    (void)state;
    f.consumers[0].request.is_urgent = false;
    f.consumers[1].request.is_sequential = false;
    (void)consume(0, 50);
    (void)consume(1, 50);
    assert_int_equal(f.counters.reads_ahead, 0);
    assert_true(f.ahead.depth_bytes <= 2 * CHUNK); /* An unused depth does not grow. */

    f.consumers[0].request.is_urgent = true;
    (void)consume(0, 50);
    f.consumers[0].request.is_urgent = false;
    assert_true(consume(0, 200) >= WIDE * 95 / 100);
}

/* ---- Several consumers ---- */

static void preferred_requests_get_four_fifths(void **state)
{
    (void)state;
    f.megabytes_per_s = NARROW;
    f.consumers[0].request.is_preferred = true;
    while (position_of(0) < 400 * CHUNK) {
        ask(1, position_of(1), CHUNK);
        ask(0, position_of(0), CHUNK);
        assert_true(step());
        assert_true(f.read_end <= position_of(1));
    }
    assert_in_range((position_of(1) - FAR / 2) / CHUNK, 80, 105);
    drain();
    f.context.now_ns += f.ahead.base_ns;
    assert_in_range(consume(1, 100), NARROW * 9 / 10, NARROW);
}

static void others_do_not_read_ahead_while_a_preferred_request_waits(void **state)
{
    (void)state;
    (void)consume(0, 100);
    drain();
    f.consumers[1].request = (struct span_request){.is_preferred = true};
    f.ahead.claim_bytes = 0;
    ask(1, 0, CHUNK);
    const uint64_t count = f.counters.reads_ahead;
    (void)consume(0, 1);
    assert_int_equal(f.counters.reads_ahead, count);
}

static void abandoned_chunks_are_replaced_but_not_at_once(void **state)
{
    (void)state;
    f.megabytes_per_s = 10 * WIDE;
    (void)consume(0, 100);
    (void)consume(1, 3);
    drain();
    for (uint32_t i = 0; i < READ_CHUNKS - 2; i++) {
        assert_int_equal(cost_bytes(position_of(0), CHUNK), 0);
    }
    (void)consume(0, 100);
    assert_true(consume(1, 500) > 2 * WIDE);
}

/* ---- What a chunk may hold ---- */

static void chunks_end_at_what_is_committed_and_durable(void **state)
{
    uint64_t *const ends[] = {&f.context.commit_position, &f.context.durable_position};
    for (uint32_t i = 0; i < 2; i++) {
        (void)setup(state);
        *ends[i] = 51 * CHUNK + PAGE_BYTES;
        (void)consume(0, 50);
        assert_int_equal(f.read_end, *ends[i]);
    }
}

static void request_beyond_the_committed_end_is_read_at_once(void **state)
{
    (void)state;
    const uint64_t position = stock_chunks();
    f.context.commit_position = position + PAGE_BYTES;
    assert_int_equal(cost_bytes(position, CHUNK), CHUNK);
}

static void repeated_request_reaches_the_disk(void **state)
{
    (void)state;
    const uint64_t position = stock_chunks();
    assert_int_equal(cost_bytes(position, PAGE_BYTES), 0);
    assert_int_equal(cost_bytes(position, CHUNK), PAGE_BYTES);
}

static void repaired_page_is_read_again(void **state)
{
    (void)state;
    const uint64_t position = stock_chunks();
    read_ahead_forget(&f.ahead, position + CHUNK + PAGE_BYTES);
    assert_int_equal(cost_bytes(position + CHUNK / 2, CHUNK), CHUNK / 2);
}

static void request_outlasts_a_full_queue_and_reads_nothing_trimmed(void **state)
{
    (void)state;
    const uint64_t position = stock_chunks();
    f.refuses = true;
    ask(0, position - PAGE_BYTES, CHUNK);
    drain();
    assert_true(f.consumers[0].waits);
    f.refuses = false;
    f.context.start.position = FAR / 2;
    drain();
    assert_false(f.consumers[0].waits);
}

/* The writes of the ring's next generation may be in flight at a trimmed place. */
static void request_that_begins_below_the_start_reads_only_the_rest(void **state)
{
    (void)state;
    f.context.start.position = 3 * PAGE_BYTES;
    ask(0, 0, CHUNK);
    drain();
    assert_false(f.consumers[0].waits);
    assert_int_equal(f.direct_bytes, CHUNK - 3 * PAGE_BYTES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(wide_disk_stays_busy_and_reads_each_byte_once, setup),
        cmocka_unit_test_setup(narrow_disk_stays_busy_with_a_short_queue, setup),
        cmocka_unit_test_setup(depth_shrinks_when_reads_queue, setup),
        cmocka_unit_test_setup(depth_returns_when_the_disk_has_become_slower, setup),
        cmocka_unit_test_setup(slow_first_read_does_not_hide_a_queue, setup),
        cmocka_unit_test_setup(one_quick_read_or_many_short_ones_do_not_feign_a_queue, setup),
        cmocka_unit_test_setup(reads_do_not_queue_while_writers_do, setup),
        cmocka_unit_test_setup(only_urgent_sequential_requests_begin_to_read_ahead, setup),
        cmocka_unit_test_setup(preferred_requests_get_four_fifths, setup),
        cmocka_unit_test_setup(others_do_not_read_ahead_while_a_preferred_request_waits, setup),
        cmocka_unit_test_setup(abandoned_chunks_are_replaced_but_not_at_once, setup),
        cmocka_unit_test_setup(chunks_end_at_what_is_committed_and_durable, setup),
        cmocka_unit_test_setup(request_beyond_the_committed_end_is_read_at_once, setup),
        cmocka_unit_test_setup(repeated_request_reaches_the_disk, setup),
        cmocka_unit_test_setup(repaired_page_is_read_again, setup),
        cmocka_unit_test_setup(request_outlasts_a_full_queue_and_reads_nothing_trimmed, setup),
        cmocka_unit_test_setup(request_that_begins_below_the_start_reads_only_the_rest, setup),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
