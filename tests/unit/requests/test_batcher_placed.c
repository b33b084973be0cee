/* test_batcher_placed.c: requests that are reassembled in the slot of the next entry. */
#include "tests/support/cmocka.h"
#include "tests/support/requests/batcher_fixture.h"

#include <string.h>

constexpr uint32_t RECORD_COUNT = 40;
/* With three bytes of padding, each record is one fragment. */
constexpr uint32_t PAYLOAD_BYTES = 997;
constexpr uint32_t FRAGMENT_BYTES = 1024;

static uint8_t records[RECORD_COUNT * FRAGMENT_BYTES];
static struct wire_frame request;

static void make_request(uint64_t session, uint64_t sequence)
{
    memset(records, 0, sizeof records);
    for (uint32_t i = 0; i < RECORD_COUNT; i++) {
        const struct record_header header = {
            .bytes = PAYLOAD_BYTES, .session = session, .sequence = sequence + i};
        memcpy(records + i * FRAGMENT_BYTES, &header, sizeof header);
        memset(records + i * FRAGMENT_BYTES + sizeof header, (int)(sequence + i), PAYLOAD_BYTES);
    }
    request = (struct wire_frame){
        .header = {.kind = WIRE_REQUEST, .from_store = BATCHER_CLIENT, .token = sequence},
        .request = {.session = session,
                    .epoch = 1,
                    .first_sequence = sequence,
                    .record_count = RECORD_COUNT,
                    .request_bytes = sizeof records,
                    .pipelined = true},
        .payload_bytes = FRAGMENT_BYTES};
}

static uint64_t open_session(struct batcher_fixture *f, uint64_t client)
{
    batcher_fixture_receive(
        f, &(struct wire_frame){.header = {.kind = WIRE_OPEN, .from_store = client}});
    batcher_fixture_seal(f);
    batcher_drain(f, true);
    return sessions_named(&f->sessions, nullptr, 0, client)->id;
}

static int setup(void **state)
{
    int result = batcher_setup(state);
    make_request(open_session(*state, BATCHER_CLIENT), 1);
    return result;
}

static void send_fragments(struct batcher_fixture *f, uint32_t first, uint32_t end)
{
    for (uint32_t i = first; i < end; i++) {
        request.request.offset = i * FRAGMENT_BYTES;
        request.payload = records + request.request.offset;
        batcher_fixture_receive(f, &request);
    }
}

static void assert_next_entry_is_the_request(struct batcher_fixture *f)
{
    static uint8_t body[sizeof records];
    assert_true(batcher_release(&f->batcher, &f->context));
    batcher_fixture_seal(f);
    const uint8_t *entry = log_bytes(&f->log, f->log.last.index);
    assert_int_equal(entry_header_of(entry)->body_bytes, sizeof records);
    entry_body_read(entry, 0, body, sizeof body);
    assert_memory_equal(body, records, sizeof body);
    batcher_drain(f, true);
    make_request(request.request.session, request.request.first_sequence + RECORD_COUNT);
}

static void consecutive_requests_never_pass_through_a_staging_slot(void **state)
{
    static const uint8_t zeros[sizeof records];
    struct batcher_fixture *f = *state;
    send_fragments(f, 0, RECORD_COUNT);
    assert_true(batcher_release(&f->batcher, &f->context));
    make_request(request.request.session, 1 + RECORD_COUNT);
    send_fragments(f, 0, RECORD_COUNT); /* The first entry is still open. */
    assert_next_entry_is_the_request(f);
    assert_int_equal(f->counters.request_records, 2 * RECORD_COUNT);
    const struct staging_pool *pool = &f->batcher.staging.pools[STAGING_SIZES - 1];
    assert_int_equal(pool->used_count, 0);
    for (uint32_t i = 0; i < pool->slot_count; i++) {
        assert_memory_equal(pool->bytes + (uint64_t)i * pool->slot_bytes, zeros, sizeof zeros);
    }
}

static void request_survives_another_entry_after_any_fragment(void **state)
{
    struct batcher_fixture *f = *state;
    for (uint32_t count = 1; count <= RECORD_COUNT; count++) {
        send_fragments(f, 0, count);
        assert_non_null(f->batcher.staging.placed);
        (void)open_session(f, BATCHER_CLIENT + count);
        send_fragments(f, count, RECORD_COUNT);
        assert_next_entry_is_the_request(f);
    }
}

static void request_with_a_gap_survives_an_entry_of_the_leader(void **state)
{
    struct batcher_fixture *f = *state;
    for (uint32_t early = 2; early < RECORD_COUNT; early++) {
        send_fragments(f, 0, 1);
        send_fragments(f, early, early + 1);
        assert_non_null(batcher_create(&f->batcher, &f->context,
                                       &(struct batcher_content){.kind = ENTRY_NOOP}));
        send_fragments(f, 1, RECORD_COUNT);
        assert_next_entry_is_the_request(f);
    }
}

/* Page marks divide some of the records. */
static void wrong_byte_in_any_header_or_padding_drops_the_request(void **state)
{
    struct batcher_fixture *f = *state;
    for (uint32_t at = 0; at < sizeof records; at++) {
        if (at % FRAGMENT_BYTES - RECORD_HEADER_BYTES < PAYLOAD_BYTES) {
            continue;
        }
        uint8_t bit = at % FRAGMENT_BYTES == offsetof(struct record_header, continues) ? 2 : 1;
        records[at] ^= bit;
        send_fragments(f, 0, RECORD_COUNT);
        assert_int_equal(f->batcher.staging.count, 0);
        assert_false(wire_records_check(records, sizeof records, &request.request));
        records[at] ^= bit;
    }
    assert_int_equal(f->counters.request_records, 0);
    send_fragments(f, 0, RECORD_COUNT);
    assert_next_entry_is_the_request(f);
}

/* A leader that was deposed in this burst may have entries of its successor there already. */
static void node_that_accepts_no_requests_leaves_the_end_of_the_log_alone(void **state)
{
    static uint8_t before[ENTRY_BYTES_MAX];
    struct batcher_fixture *f = *state;
    const uint8_t *slot = log_slot(&f->log, f->log.end_position);
    send_fragments(f, 0, 1);
    memcpy(before, slot, sizeof before);
    f->context.refuses_appends = true;
    send_fragments(f, 1, RECORD_COUNT);
    request.request.pipelined = false;
    send_fragments(f, 1, RECORD_COUNT);
    assert_memory_equal(slot, before, sizeof before);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(consecutive_requests_never_pass_through_a_staging_slot,
                                        setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(request_survives_another_entry_after_any_fragment, setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(request_with_a_gap_survives_an_entry_of_the_leader, setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(wrong_byte_in_any_header_or_padding_drops_the_request,
                                        setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(
            node_that_accepts_no_requests_leaves_the_end_of_the_log_alone, setup, batcher_teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
