/* test_writer_queue.c: where the records of a writer lie in its ring of bytes. */
#include "engine/client/writer/writer_queue.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

constexpr uint32_t SEED = 17;
constexpr uint32_t MIB = 1u << 20;
constexpr uint32_t RING_BYTES = 8u * MIB;
constexpr uint32_t UNIT_BYTES = 16384; /* Of a record with its header. */

static struct mem mem;
static struct writer_queue queue;

static int setup(void **state)
{
    (void)state;
    assert_int_equal(mem_open(&mem, writer_queue_memory_bytes(4096, RING_BYTES)), 0);
    writer_queue_init(&queue, &mem, 4096, RING_BYTES);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    mem_close(&mem);
    return 0;
}

static const uint8_t *payload_of(uint64_t number)
{
    static uint8_t payload[3 * UNIT_BYTES];
    return memset(payload, (int)(number % 251), sizeof payload);
}

static bool push(uint32_t bytes)
{
    const struct client_record record = {.payload = payload_of(queue.tail),
                                         .bytes = bytes - RECORD_HEADER_BYTES};
    bool is_pushed = writer_queue_open(&queue, (struct writer_extent){1, bytes}) != nullptr &&
                     writer_queue_push(&queue, &record);
    writer_queue_mark(&queue, 1);
    return is_pushed;
}

/* Commit the oldest record, which must be intact. */
static void pop(void)
{
    (void)writer_queue_send(&queue, writer_queue_next_unit(&queue),
                            &(struct record_header){.session = 1, .sequence = 1});
    struct writer_span *span = writer_queue_span(&queue, queue.head);
    assert_int_equal(memcmp(queue.bytes + span->at + RECORD_HEADER_BYTES, payload_of(queue.head),
                            span->bytes - RECORD_HEADER_BYTES),
                     0);
    span->state = SPAN_SETTLED;
    assert_int_equal(writer_queue_pop(&queue), 1);
}

/* Append a record, and keep half a MiB outstanding. */
static void stream(void)
{
    assert_true(push(UNIT_BYTES));
    if (queue.tail - queue.head > MIB / 2 / UNIT_BYTES) {
        pop();
    }
}

static void stream_reuses_the_front_of_the_ring(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < RING_BYTES / UNIT_BYTES; i++) {
        stream();
        assert_in_range(queue.end_at, 1, MIB + UNIT_BYTES);
    }
}

static void outage_at_any_moment_of_a_stream_finds_the_whole_ring(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 20; i++) {
        for (uint32_t k = 0; k < 7; k++) {
            stream();
        }
        const uint64_t tail = queue.tail;
        while (push(UNIT_BYTES)) {
        }
        assert_int_equal(queue.tail - queue.head, RING_BYTES / UNIT_BYTES);
        assert_true(writer_queue_truncate(&queue, tail));
    }
}

static void no_record_overwrites_another(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, SEED);
    for (uint32_t round = 0; round < 300; round++) {
        uint64_t count = prng_below(&prng, round % 10 == 0 ? 500 : 40);
        while (count-- > 0 && push(8 * (uint32_t)prng_between(&prng, 8, 3 * UNIT_BYTES / 8))) {
        }
        if (round % 7 == 0) {
            assert_true(writer_queue_truncate(&queue, prng_between(&prng, queue.head, queue.tail)));
        }
        for (count = prng_below(&prng, queue.tail - queue.head + 1); count > 0; count--) {
            pop();
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(stream_reuses_the_front_of_the_ring, setup, teardown),
        cmocka_unit_test_setup_teardown(outage_at_any_moment_of_a_stream_finds_the_whole_ring,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(no_record_overwrites_another, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
