/* test_stream_size.c: which frame size a stream uses if the ports accept different sizes, or the
 * path between them carries less than both. */
#include <string.h>

#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"
#include "tests/support/stream_pair.h"

constexpr uint32_t OWN_BYTES = 3372; /* Of an MTU of 3400. */
constexpr uint32_t LARGE_BYTES = RECORD_BYTES_MAX;

static struct pair pair;

static int setup(void **state)
{
    (void)state;
    pair_open(&pair, OWN_BYTES);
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

/* Append large entries and deliver them. Returns the bytes of the largest frame. */
static uint32_t replicate(uint32_t count)
{
    pair.largest_frame_bytes = 0;
    propose(count, LARGE_BYTES);
    pair_run(&pair, 2000, NS_PER_MS / 4);
    pair_durable(&pair, &pair.follower);
    pair_assert_same(&pair);
    return pair.largest_frame_bytes;
}

static void stream_begins_with_usual_frames_and_grows_them_after_a_probe_arrived(void **state)
{
    (void)state;
    propose(2, LARGE_BYTES);
    (void)pair_send(&pair); /* This also sends a probe, which is not confirmed yet. */
    assert_int_equal(pair.leader.counters.probes_sent, 1);
    assert_int_equal(pair.largest_frame_bytes, FRAME_BYTES_USUAL);
    assert_int_equal(pair.out.frame_size.path.current_bytes, FRAME_BYTES_USUAL);
    assert_int_equal(pair.out.frame_size.path.target_bytes, OWN_BYTES);
    pair_run(&pair, 10, NS_PER_MS);
    assert_int_equal(pair.leader.counters.frames_grown, 1);
    assert_int_equal(replicate(3), OWN_BYTES / 8 * 8);
    assert_int_equal(pair.leader.counters.probes_sent, 1);
    assert_int_equal(pair.leader.counters.frames_shrunk, 0);
    assert_false(stream_out_has_low_mtu(&pair.out));
}

static void frames_stay_within_the_limit_of_the_followers_port(void **state)
{
    (void)state;
    static const uint32_t accepted_bytes[] = {FRAME_BYTES_USUAL, 1300, ENTRY_FRAME_BYTES_MIN};
    for (uint32_t i = 0; i < 3; i++) {
        pair.follower.outbox.nic->frame_bytes_max = accepted_bytes[i];
        pair_heartbeat(&pair);
        (void)replicate(1); /* After this the leader knows the limit. */
        assert_in_range(replicate(3), accepted_bytes[i] - 7, accepted_bytes[i]);
    }
    assert_int_equal(pair.leader.counters.probes_sent, 0);
    assert_int_equal(pair.leader.counters.fragments_repaired, 0);
    assert_false(stream_out_has_low_mtu(&pair.out));
}

static void frames_stay_within_the_limit_of_the_leaders_port(void **state)
{
    (void)state;
    pair_close(&pair);
    pair_open(&pair, 1400);
    pair.follower.outbox.nic->frame_bytes_max = OWN_BYTES;
    pair_heartbeat(&pair);
    assert_int_equal(replicate(3), 1400);
    assert_int_equal(pair.leader.counters.probes_sent, 0);
}

static void path_narrower_than_both_ports_keeps_usual_frames_until_it_widens(void **state)
{
    (void)state;
    pair.path_bytes_max = FRAME_BYTES_USUAL;
    assert_int_equal(replicate(3), FRAME_BYTES_USUAL);
    assert_int_equal(pair.leader.counters.fragments_repaired, 0);
    /* The follower answers heartbeats, so the leader counts the probes as failed. */
    for (uint32_t i = 0; i < 50; i++) {
        pair_heartbeat(&pair);
        pair_run(&pair, 1, 100 * NS_PER_MS);
    }
    uint64_t probes = pair.leader.counters.probes_sent;
    assert_in_range(probes, 10, 10 + 16); /* One search, and then one a second. */
    assert_int_equal(pair.leader.counters.frames_grown, 0);
    assert_true(stream_out_has_low_mtu(&pair.out));
    assert_in_range(stream_out_deadline_ns(&pair.out), pair.now_ns, pair.now_ns + NS_PER_SEC);
    pair.path_bytes_max = 0;
    pair_run(&pair, 20, 100 * NS_PER_MS);
    assert_false(stream_out_has_low_mtu(&pair.out));
    assert_int_equal(pair.leader.counters.frames_grown, 2); /* By one step, then all. */
    assert_int_equal(replicate(1), OWN_BYTES / 8 * 8);
}

static void frames_shrink_when_the_path_narrows_and_no_entry_is_lost(void **state)
{
    (void)state;
    pair_run(&pair, 10, NS_PER_MS);
    assert_int_equal(replicate(1), OWN_BYTES / 8 * 8);
    pair.path_bytes_max = FRAME_BYTES_USUAL;
    (void)replicate(8); /* The first large frames are lost. */
    assert_int_equal(pair.leader.counters.frames_shrunk, 1);
    assert_int_equal(pair.out.frame_size.path.current_bytes, FRAME_BYTES_USUAL);
    assert_int_equal(replicate(3), FRAME_BYTES_USUAL);
    pair.path_bytes_max = 0;
    pair_run(&pair, 30, 100 * NS_PER_MS);
    assert_int_equal(replicate(3), OWN_BYTES / 8 * 8);
}

static void path_narrower_than_usual_frames_gets_the_largest_that_fit(void **state)
{
    (void)state;
    pair.path_bytes_max = 1300;
    (void)replicate(8);
    assert_int_equal(pair.leader.counters.frames_shrunk, 1);
    assert_int_equal(replicate(3), 1296);
    assert_true(pair.leader.counters.fragments_repaired > 0);
}

static void entry_in_flight_shrinks_although_frames_have_grown_since(void **state)
{
    (void)state;
    (void)pair_send(&pair); /* The probe arrives. */
    pair.path_bytes_max = 1300;
    (void)replicate(1);
    assert_int_equal(pair.out.frame_size.path.current_bytes, 1296);
}

static void old_ack_confirms_no_probe_when_the_numbers_wrap(void **state)
{
    (void)state;
    pair.path_bytes_max = 1300;
    (void)replicate(1);
    for (uint32_t i = 0; i < 2 * UINT8_MAX; i++) {
        pair_run(&pair, 1, NS_PER_SEC);
        pair_heartbeat(&pair);
        assert_int_equal(pair.out.frame_size.path.current_bytes, 1296);
    }
}

/* The ACK that confirms the probe arrives when the leader has sent a part of an entry. */
static void partly_sent_entry_keeps_its_fragment_size_when_frames_grow(void **state)
{
    (void)state;
    (void)pair_send(&pair);
    propose(3, LARGE_BYTES);
    pair.leader.context.now_ns = pair.now_ns;
    uint32_t sent = stream_out_send(&pair.out, &pair.leader.context);
    assert_int_equal(sent, STREAM_FRAGMENTS_PER_DRAIN);
    assert_true(pair.out.next_offset > 0);
    (void)outbox_flush(&pair.leader.outbox);
    struct wire_ack ack = {.stream_number = pair.out.stream_number,
                           .received_index = pair.out.received_index,
                           .credit_position = pair.out.credit_position,
                           .frame_bytes = OWN_BYTES};
    stream_out_ack(&pair.out, &pair.leader.context, &ack);
    (void)stream_out_send(&pair.out, &pair.leader.context);
    ack.probe = pair.out.frame_size.probe_number;
    stream_out_ack(&pair.out, &pair.leader.context, &ack);
    assert_int_equal(pair.out.frame_size.path.current_bytes, OWN_BYTES);
    uint64_t last = pair.leader.log.last.index;
    (void)pair_send(&pair);
    assert_int_equal(pair.out.sent[last % STREAM_ENTRIES_MAX].fragment_bytes,
                     wire_fragment_bytes(FRAME_BYTES_USUAL));
    pair_run(&pair, 50, NS_PER_MS);
    pair_assert_same(&pair);
    assert_int_equal(replicate(1), OWN_BYTES / 8 * 8);
}

static void follower_ignores_a_probe_of_another_stream_or_term(void **state)
{
    (void)state;
    (void)replicate(1);
    struct wire_frame frame = {
        .header = pair.leader.context.header,
        .probe = {.stream_number = pair.out.stream_number - 1, .number = 77},
    };
    struct wire_ack ack = {.stream_number = pair.out.stream_number};
    frame.header.term = raft_term(pair.follower.raft);
    stream_in_probe(&pair.in, &pair.follower.context, &frame);
    stream_in_fill_ack(&pair.in, &pair.follower.context, &ack);
    assert_int_not_equal(ack.probe, 77);
    assert_int_equal(ack.frame_bytes, OWN_BYTES);
    frame.probe.stream_number = pair.out.stream_number;
    frame.header.term--;
    stream_in_probe(&pair.in, &pair.follower.context, &frame);
    stream_in_fill_ack(&pair.in, &pair.follower.context, &ack);
    assert_int_not_equal(ack.probe, 77);
    frame.header.term++;
    stream_in_probe(&pair.in, &pair.follower.context, &frame);
    assert_true(stream_in_ack_due(&pair.in, &pair.follower.context));
    stream_in_fill_ack(&pair.in, &pair.follower.context, &ack);
    assert_int_equal(ack.probe, 77);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            stream_begins_with_usual_frames_and_grows_them_after_a_probe_arrived, setup, teardown),
        cmocka_unit_test_setup_teardown(frames_stay_within_the_limit_of_the_followers_port, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(frames_stay_within_the_limit_of_the_leaders_port, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            path_narrower_than_both_ports_keeps_usual_frames_until_it_widens, setup, teardown),
        cmocka_unit_test_setup_teardown(frames_shrink_when_the_path_narrows_and_no_entry_is_lost,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(path_narrower_than_usual_frames_gets_the_largest_that_fit,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(entry_in_flight_shrinks_although_frames_have_grown_since,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(old_ack_confirms_no_probe_when_the_numbers_wrap, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(partly_sent_entry_keeps_its_fragment_size_when_frames_grow,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(follower_ignores_a_probe_of_another_stream_or_term, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
