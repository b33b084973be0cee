/* test_stream.c: a leader's and a follower's half of a stream, with a network that loses chosen
 * frames, and disks that the test delays or damages. */
#include <stdlib.h>
#include <string.h>

#include "engine/base/time/units.h"
#include "storage/layout/layout.h"
#include "tests/support/cmocka.h"
#include "tests/support/stream_pair.h"

constexpr uint32_t FRAME_BYTES = 1472;
constexpr uint32_t LARGE_BYTES = RECORD_BYTES_MAX;

static struct pair pair;

static int setup(void **state)
{
    (void)state;
    pair_open(&pair, FRAME_BYTES);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    pair_close(&pair);
    return 0;
}

static void propose(uint32_t count, uint32_t record_bytes)
{
    for (uint32_t i = 0; i < count; i++) {
        pair_propose(&pair, record_bytes);
    }
}

/* Deliver the no-op, so that the follower is idle. */
static void settle(void)
{
    (void)pair_send(&pair);
    pair_receive(&pair);
    pair_ack(&pair);
    pair_assert_same(&pair);
    assert_int_equal(pair.leader.log.last.index, PAIR_START_INDEX + 1);
}

static uint64_t first_gap(void)
{
    return pair.out.sent[pair.out.gap_index % STREAM_ENTRIES_MAX].missing;
}

static uint32_t bit_count(uint64_t bitmap)
{
    return (uint32_t)__builtin_popcountll(bitmap);
}

static uint32_t fragment_count(uint32_t record_bytes)
{
    uint32_t used = entry_used_bytes(record_body_bytes(record_bytes)) - NODE_HEADER_BYTES;
    uint32_t fragment = wire_fragment_bytes(FRAME_BYTES);
    return (used + fragment - 1) / fragment;
}

static void follower_refuses_an_entry_with_a_wrong_first_offset(void **state)
{
    (void)state;
    settle();
    uint64_t last = pair.follower.log.last.index;
    pair.follower.log.next_offset += 5;
    propose(1, 100);
    (void)pair_send(&pair);
    pair_receive(&pair);
    assert_int_equal(pair.follower.log.last.index, last);
    assert_int_equal(pair.follower.counters.entries_unfit, 1);
    pair.follower.log.next_offset -= 5;
    pair_run(&pair, 500, NS_PER_MS);
    assert_int_equal(pair.follower.log.last.index, last + 1);
    pair_assert_same(&pair);
}

/* Q2 */
static void only_received_entries_open_the_window_of_entries(void **state)
{
    (void)state;
    settle();
    uint64_t base = pair.out.next_index;
    propose(STREAM_ENTRIES_MAX + 20, 100);
    pair.drops_all = true;
    assert_int_equal(pair_send(&pair), STREAM_ENTRIES_MAX);
    assert_int_equal(pair.out.next_index, base + STREAM_ENTRIES_MAX);
    pair.drops_all = false;
    /* The follower answers heartbeats, but receives no entry. */
    for (uint32_t i = 0; i < 10; i++) {
        pair_heartbeat(&pair);
        pair.drops_all = true;
        (void)pair_send(&pair);
        pair.drops_all = false;
        assert_int_equal(pair.out.next_index, base + STREAM_ENTRIES_MAX);
        assert_int_equal(pair.out.received_index, base - 1);
    }
    pair_run(&pair, 2000, NS_PER_MS);
    assert_int_equal(pair.out.next_index, base + STREAM_ENTRIES_MAX + 20);
    pair_assert_same(&pair);
}

/* Q2 */
static void only_durable_entries_raise_the_credit(void **state)
{
    (void)state;
    settle();
    const uint64_t credit = pair.out.credit_position;
    assert_int_equal(credit, pair.follower.context.reusable_position + LOG_MEMORY_MIN);
    pair.follower.disk_held = true;
    for (uint32_t i = 0; i < 60; i++) {
        pair_propose(&pair, LARGE_BYTES);
        (void)pair_send(&pair);
        pair_receive(&pair);
        pair_ack(&pair);
    }
    const struct log_entry *next = log_entry(&pair.leader.log, pair.out.next_index);
    assert_non_null(next);
    assert_true(next->position <= credit);
    assert_true(next->position + log_entry_bytes(next) > credit);
    uint64_t stopped_index = pair.out.next_index;
    assert_int_equal(pair.follower.log.last.index, stopped_index - 1);
    /* The follower received and verified the entries, but its disk is held. */
    for (uint32_t i = 0; i < 5; i++) {
        pair_heartbeat(&pair);
        (void)pair_send(&pair);
        assert_int_equal(pair.out.next_index, stopped_index);
        assert_int_equal(pair.out.credit_position, credit);
    }
    pair_durable(&pair, &pair.follower);
    pair_run(&pair, 500, NS_PER_MS);
    assert_true(pair.out.credit_position > credit);
    pair_assert_same(&pair);
}

/* Q3 */
static void full_window_proceeds_after_all_of_it_was_lost(void **state)
{
    (void)state;
    settle();
    propose(STREAM_ENTRIES_MAX + 50, 100);
    pair.drops_all = true;
    (void)pair_send(&pair);
    assert_int_equal(pair.out.next_index - 1 - pair.out.received_index, STREAM_ENTRIES_MAX);
    pair_run(&pair, 100, NS_PER_MS); /* The polls are lost too. */
    assert_int_equal(pair.follower.log.last.index, PAIR_START_INDEX + 1);
    pair.drops_all = false;
    pair_run(&pair, 2000, NS_PER_MS);
    pair_assert_same(&pair);
}

static void leader_polls_a_silent_follower_less_and_less_often(void **state)
{
    (void)state;
    settle();
    propose(1, 100);
    pair.drops_all = true;
    pair_run(&pair, 10000, NS_PER_MS / 10);
    uint64_t polls = pair.leader.counters.polls_sent;
    assert_true(polls >= 1000u * NS_PER_MS / STREAM_POLL_MAX_NS);
    assert_true(polls < 2u * 1000u * NS_PER_MS / STREAM_POLL_MAX_NS);
    assert_int_equal(pair.leader.counters.fragments_repaired, 0);
}

/* Design D7 */
static void credit_never_falls_within_a_stream(void **state)
{
    (void)state;
    settle();
    struct wire_ack ack = {.stream_number = pair.in.stream_number};
    stream_in_fill_ack(&pair.in, &pair.follower.context, &ack);
    uint64_t credit = ack.credit_position;
    struct replica_context lower = pair.follower.context;
    lower.reusable_position = 0;
    stream_in_fill_ack(&pair.in, &lower, &ack);
    assert_int_equal(ack.credit_position, credit);
    lower = pair.follower.context;
    lower.space_position = PAGE_BYTES;
    stream_in_fill_ack(&pair.in, &lower, &ack);
    assert_int_equal(ack.credit_position, credit);
    /* The leader ignores a lower credit in an old ACK. */
    struct raft_replication replication = raft_replication(pair.leader.raft, 2);
    struct wire_ack old_ack = {.stream_number = replication.stream_number,
                               .credit_position = PAGE_BYTES};
    stream_out_ack(&pair.out, &pair.leader.context, &old_ack);
    assert_int_equal(pair.out.credit_position, credit);
}

/* The first ACK of a stream may precede its first ENTRY. */
static void credit_of_a_stream_does_not_count_in_the_next_one(void **state)
{
    (void)state;
    settle();
    struct wire_ack ack = {.stream_number = pair.in.stream_number};
    stream_in_fill_ack(&pair.in, &pair.follower.context, &ack);
    struct replica_context lower = pair.follower.context;
    lower.reusable_position = 0;
    ack.stream_number++;
    stream_in_fill_ack(&pair.in, &lower, &ack);
    assert_int_equal(ack.credit_position, LOG_MEMORY_MIN);
}

static void credit_never_exceeds_the_space_on_the_followers_disk(void **state)
{
    (void)state;
    const uint64_t space = LOG_MEMORY_MIN + 3 * PAGE_BYTES;
    pair.follower.context.space_position = space;
    settle();
    for (uint32_t i = 0; i < 40; i++) {
        pair_propose(&pair, LARGE_BYTES);
        (void)pair_send(&pair);
        pair_receive(&pair);
        pair_ack(&pair);
    }
    assert_int_equal(pair.out.credit_position, space);
    assert_int_equal(pair.out.space_position, space);
    const struct log_entry *next = log_entry(&pair.leader.log, pair.out.next_index);
    assert_non_null(next);
    assert_int_equal(next->position, pair.follower.log.end_position);
    assert_true(next->position <= space);
    assert_true(next->position + log_entry_bytes(next) > space);
    assert_int_equal(pair.follower.counters.fragments_refused, 0);
}

/* C7 */
static void leader_never_sends_entries_that_the_follower_has_acknowledged(void **state)
{
    (void)state;
    settle();
    propose(30, 100);
    pair_run(&pair, 20, NS_PER_MS);
    pair_assert_same(&pair);
    /* The leader's half loses its state, but the core's replication stream continues. */
    struct stream_fetch fetch = pair.out.fetch;
    struct nic_address address = pair.out.address;
    struct stream_sent *sent = pair.out.sent;
    pair.out = (struct stream_out){.peer = 2, .address = address, .fetch = fetch, .sent = sent};
    pair_heartbeat(&pair);
    struct raft_replication replication = raft_replication(pair.leader.raft, 2);
    assert_true(pair.out.next_index > replication.match_index);
    assert_int_equal(pair.out.next_index, pair.leader.log.last.index + 1);
    assert_int_equal(pair_send(&pair), 0);
}

static void follower_requests_the_fragments_of_a_bad_page_again(void **state)
{
    (void)state;
    settle();
    propose(1, 5 * PAGE_BYTES);
    uint32_t fragments = fragment_count(5 * PAGE_BYTES);
    assert_int_equal(pair_send(&pair), fragments);
    struct loop_frame *frame = pair_frame(&pair, fragments / 2);
    /* Page marks protect the bytes of an entry; the frame's checksum does not cover them. */
    frame->data[frame->bytes - 5] ^= 0x20;
    pair_receive(&pair);
    assert_int_equal(pair.follower.counters.pages_bad, 1);
    /* One is the no-op's. */
    assert_int_equal(pair.follower.counters.fragments_received, fragments + 1);
    assert_int_equal(pair.follower.log.last.index, PAIR_START_INDEX + 1);
    pair.now_ns += STREAM_GAP_NS;
    pair.follower.context.now_ns = pair.now_ns;
    assert_true(stream_in_ack_due(&pair.in, &pair.follower.context));
    pair_ack(&pair);
    uint32_t missing = bit_count(first_gap());
    assert_true(missing >= 3); /* A page of 4 KiB lies in three or four fragments. */
    assert_true(missing <= 4);
    assert_int_equal(pair_send(&pair), missing);
    assert_int_equal(pair.leader.counters.fragments_repaired, missing);
    pair_receive(&pair);
    pair_assert_same(&pair);
}

static void follower_requests_a_whole_entry_again_if_its_header_is_damaged(void **state)
{
    (void)state;
    settle();
    propose(1, 5 * PAGE_BYTES);
    (void)pair_send(&pair);
    struct loop_frame *frame = pair_frame(&pair, 0);
    frame->data[frame->bytes - wire_fragment_bytes(FRAME_BYTES) + 9] ^= 1;
    pair_receive(&pair);
    assert_int_equal(pair.follower.counters.pages_bad, 1);
    pair_run(&pair, 10, NS_PER_MS);
    assert_int_equal(pair.leader.counters.fragments_repaired, fragment_count(5 * PAGE_BYTES));
    pair_assert_same(&pair);
}

static void poll_reveals_the_loss_of_the_last_fragment(void **state)
{
    (void)state;
    settle();
    propose(1, 5 * PAGE_BYTES);
    (void)pair_send(&pair);
    pair.net.ports[1].head--; /* The last fragment is lost. */
    pair_receive(&pair);
    pair.now_ns += 10 * STREAM_GAP_NS;
    pair.follower.context.now_ns = pair.now_ns;
    /* The follower cannot know that a fragment follows. */
    assert_false(stream_in_ack_due(&pair.in, &pair.follower.context));
    assert_int_equal(pair_send(&pair), 0);
    pair.now_ns = stream_out_deadline_ns(&pair.out);
    assert_int_equal(pair_send(&pair), 1);
    assert_int_equal(pair.leader.counters.polls_sent, 1);
    pair_receive(&pair);
    pair.follower.context.now_ns = pair.now_ns;
    assert_true(stream_in_ack_due(&pair.in, &pair.follower.context));
    pair_ack(&pair);
    assert_int_equal(pair_send(&pair), 1);
    assert_int_equal(pair.leader.counters.fragments_repaired, 1);
    pair_receive(&pair);
    pair_assert_same(&pair);
}

static void leader_retransmits_only_the_fragment_that_is_reported_missing(void **state)
{
    (void)state;
    settle();
    propose(1, 5 * PAGE_BYTES);
    (void)pair_send(&pair);
    struct loop_frame *lost = pair_frame(&pair, 3);
    lost->bytes = pair_frame(&pair, 4)->bytes;
    /* The fifth fragment arrives twice, and the fourth is lost. */
    memcpy(lost->data, pair_frame(&pair, 4)->data, lost->bytes);
    pair_receive(&pair);
    assert_false(stream_in_ack_due(&pair.in, &pair.follower.context));
    pair.now_ns += STREAM_GAP_NS;
    pair.follower.context.now_ns = pair.now_ns;
    assert_true(stream_in_ack_due(&pair.in, &pair.follower.context));
    pair_ack(&pair);
    assert_int_equal(first_gap(), 1u << 3);
    assert_int_equal(pair_send(&pair), 1);
    pair_receive(&pair);
    pair_assert_same(&pair);
    assert_int_equal(pair.leader.counters.polls_sent, 0);
}

/* Append twice as many bytes as the leader keeps in memory, while the follower receives nothing.
 * Returns the first entry that the follower lacks. */
static uint64_t fall_behind(void)
{
    settle();
    pair.drops_all = true;
    propose(70, LARGE_BYTES);
    pair.drops_all = false;
    uint64_t first = PAIR_START_INDEX + 2;
    assert_null(log_bytes(&pair.leader.log, first));
    assert_non_null(log_bytes(&pair.leader.log, pair.leader.log.last.index));
    return first;
}

static void follower_far_behind_gets_entries_from_the_leaders_disk(void **state)
{
    (void)state;
    (void)fall_behind();
    pair_run(&pair, 500, NS_PER_MS / 10);
    pair_assert_same(&pair);
    /* At most four entries a read, and half of the 70 are no longer in memory. */
    assert_true(pair.leader.counters.disk_fetches >= 70 / 2 / 4);
    assert_int_equal(pair.leader.counters.fetches_failed, 0);
}

static void second_catch_up_does_not_read_what_the_follower_has(void **state)
{
    (void)state;
    (void)fall_behind();
    pair_run(&pair, 500, NS_PER_MS / 10);
    for (uint32_t i = 0; i < 40; i++) {
        propose(1, LARGE_BYTES);
        pair_run(&pair, 10, NS_PER_MS / 10);
    }
    pair_assert_same(&pair);
    uint64_t fetched_bytes = pair.fetched_bytes;
    pair.drops_all = true;
    propose(70, LARGE_BYTES);
    pair.drops_all = false;
    pair_run(&pair, 500, NS_PER_MS / 10);
    pair_assert_same(&pair);
    assert_true(pair.fetched_bytes > fetched_bytes);
    assert_true(pair.fetched_bytes - fetched_bytes <= 70 * ENTRY_BYTES_MAX);
}

/* A trimmed place on the disk may have any bytes, such as those of the ring's next generation. */
static void fetch_that_a_trim_has_overtaken_is_no_damage(void **state)
{
    (void)state;
    struct stream_fetch *fetch = &pair.out.fetch;
    pair.leader.context.start.position = log_entry(&pair.leader.log, fall_behind())->position;
    fetch->state = FETCH_READING;
    fetch->position = pair.leader.context.start.position - PAGE_BYTES;
    fetch->bytes = PAGE_BYTES;
    pair_run(&pair, 500, NS_PER_MS / 10);
    memset(fetch->buffer, 0x55, fetch->bytes);
    fetch->state = FETCH_READY;
    pair_run(&pair, 1000, NS_PER_MS / 10);
    assert_int_equal(pair.leader.counters.fetches_failed, 0);
    assert_int_equal(pair.leader.damaged_ranges.count, 0);
    pair_assert_same(&pair);
}

static void leader_never_sends_an_entry_that_is_damaged_on_its_disk(void **state)
{
    (void)state;
    uint64_t damaged_index = fall_behind() + 7;
    uint64_t position = log_entry(&pair.leader.log, damaged_index)->position;
    /* Damage the entry's body, then its header; then put the bytes of another entry in its
     * place. */
    for (uint32_t kind = 0; kind < 3; kind++) {
        static uint8_t intact[ENTRY_BYTES_MAX];
        uint8_t *disk_bytes = pair.leader.image + position;
        memcpy(intact, disk_bytes, sizeof intact);
        if (kind == 2) {
            memcpy(disk_bytes, disk_bytes - ENTRY_BYTES_MAX + PAGE_BYTES,
                   ENTRY_BYTES_MAX - PAGE_BYTES);
        } else {
            disk_bytes[kind == 0 ? 9000 : NODE_HEADER_BYTES + 20] ^= 1;
        }
        uint64_t failed_before = pair.leader.counters.fetches_failed;
        pair.out.fetch.state = FETCH_NONE;
        pair_run(&pair, 200, NS_PER_MS);
        assert_true(pair.leader.counters.fetches_failed > failed_before);
        /* The leader waits before it reads the entry again. */
        assert_true(pair.leader.counters.fetches_failed - failed_before <=
                    200u * NS_PER_MS / STREAM_POLL_MAX_NS);
        assert_int_equal(pair.follower.log.last.index, damaged_index - 1);
        assert_int_equal(pair.highest_index, damaged_index - 1);
        memcpy(disk_bytes, intact, sizeof intact);
    }
    pair_run(&pair, 1000, NS_PER_MS); /* The entry is intact again. */
    pair_assert_same(&pair);
}

static void repeated_frames_and_those_of_an_older_stream_change_nothing(void **state)
{
    (void)state;
    settle();
    propose(3, 3000);
    (void)pair_send(&pair);
    struct loop_port *port = &pair.net.ports[1];
    uint32_t tail = port->tail;
    pair_receive(&pair);
    pair_assert_same(&pair);
    uint64_t received = pair.follower.counters.fragments_received;
    port->tail = tail; /* Deliver all frames again. */
    uint32_t count = pair_frame_count(&pair);
    pair_receive(&pair);
    assert_int_equal(pair.follower.counters.fragments_received, received);
    assert_int_equal(pair.follower.counters.fragments_known, count);
    pair.in.stream_number++;
    port->tail = tail;
    pair_receive(&pair);
    assert_int_equal(pair.follower.counters.fragments_refused, count);
    pair_assert_same(&pair);
}

/* The scrubber cannot repair a page while a read covers it. */
static void leader_reports_an_unreadable_page_and_waits_before_it_reads_again(void **state)
{
    (void)state;
    (void)fall_behind();
    for (uint32_t i = 0; pair.out.fetch.state != FETCH_WANTED; i++) {
        assert_true(i < 100);
        pair.now_ns += NS_PER_MS;
        pair_receive(&pair);
        pair_ack(&pair);
        (void)pair_send(&pair);
    }
    uint64_t position = pair.out.fetch.position;
    memset(pair.leader.image + position, UNREADABLE_BYTE, PAGE_BYTES);
    assert_int_equal(pair_fetch(&pair), 1);
    (void)pair_send(&pair);
    assert_int_equal(pair_fetch(&pair), 0);
    struct damaged_range range;
    assert_true(damaged_ranges_first(&pair.leader.damaged_ranges, &range));
    assert_int_equal(range.position, position);
    pair_run(&pair, 1, STREAM_POLL_MAX_NS);
    assert_int_equal(pair.leader.counters.fetches_failed, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(follower_refuses_an_entry_with_a_wrong_first_offset, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(only_received_entries_open_the_window_of_entries, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(only_durable_entries_raise_the_credit, setup, teardown),
        cmocka_unit_test_setup_teardown(full_window_proceeds_after_all_of_it_was_lost, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(leader_polls_a_silent_follower_less_and_less_often, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(credit_never_falls_within_a_stream, setup, teardown),
        cmocka_unit_test_setup_teardown(credit_of_a_stream_does_not_count_in_the_next_one, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(credit_never_exceeds_the_space_on_the_followers_disk, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            leader_never_sends_entries_that_the_follower_has_acknowledged, setup, teardown),
        cmocka_unit_test_setup_teardown(follower_requests_the_fragments_of_a_bad_page_again, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            follower_requests_a_whole_entry_again_if_its_header_is_damaged, setup, teardown),
        cmocka_unit_test_setup_teardown(poll_reveals_the_loss_of_the_last_fragment, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            leader_retransmits_only_the_fragment_that_is_reported_missing, setup, teardown),
        cmocka_unit_test_setup_teardown(follower_far_behind_gets_entries_from_the_leaders_disk,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(second_catch_up_does_not_read_what_the_follower_has, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(fetch_that_a_trim_has_overtaken_is_no_damage, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(leader_never_sends_an_entry_that_is_damaged_on_its_disk,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(repeated_frames_and_those_of_an_older_stream_change_nothing,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            leader_reports_an_unreadable_page_and_waits_before_it_reads_again, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
