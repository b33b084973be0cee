/* test_gathering.c: when the commit gate gathers waiting clients into one entry, and for how long.
 */
#include "engine/replica/requests/gate.h"

#include "engine/base/entry.h"
#include "engine/base/time/units.h"
#include "tests/support/cmocka.h"

constexpr uint64_t TURN_NS = 1600 * NS_PER_US;
constexpr uint64_t RETURN_NS = 10 * NS_PER_US;
constexpr uint32_t CLIENTS = 16;
constexpr uint32_t ROUNDS = 40;

static struct gate gate;
static struct gate_request entry; /* The open one. */
static uint64_t last_index;

static void arrive(uint32_t count, uint64_t gap_ns)
{
    for (uint32_t i = 0; i < count; i++) {
        entry.now_ns += gap_ns;
        entry.opened_ns = entry.record_count++ == 0 ? entry.now_ns : entry.opened_ns;
        entry.body_bytes += 280;
        gate_note_records(&gate, 1, entry.now_ns);
    }
}

static void seal(void)
{
    gate_note_sealed(&gate, &entry, ++last_index);
    entry.pipeline.count++;
    entry.pipeline.bytes += entry_pages(entry.body_bytes) * PAGE_BYTES;
    entry.record_count = 0;
    entry.body_bytes = 0;
}

static void commit(uint64_t after_ns)
{
    entry.now_ns += after_ns;
    gate_note_commit(&gate, last_index, entry.now_ns);
    entry.pipeline.count = 0;
    entry.pipeline.bytes = 0;
}

static void begin_with_writes(bool disk_flushes, uint64_t write_ns)
{
    gate_init(&gate, (struct gate_settings){.disk_flushes = disk_flushes});
    gate_note_write(&gate, write_ns);
    entry = (struct gate_request){.now_ns = NS_PER_SEC, .pipeline = {.memory_bytes = 4u << 20}};
}

static void begin(bool disk_flushes)
{
    begin_with_writes(disk_flushes, TURN_NS);
}

static void wait_in_rounds(uint32_t client_count, uint32_t round_count)
{
    for (uint32_t i = 0; i < round_count; i++) {
        arrive(client_count, RETURN_NS);
        seal();
        commit(TURN_NS);
    }
}

/* How much longer the open entry waits for clients. */
static uint64_t hold_ns(void)
{
    const struct gate_decision decision = gate_decide(&gate, &entry);
    assert_int_equal(decision.verdict == GATE_OPEN, decision.paced_ns == UINT64_MAX);
    return decision.verdict == GATE_OPEN ? 0 : decision.paced_ns - entry.now_ns;
}

static void entry_waits_until_all_answered_clients_are_back(void **state)
{
    (void)state;
    begin(true);
    wait_in_rounds(CLIENTS, ROUNDS);
    arrive(1, RETURN_NS);
    assert_int_equal(hold_ns(), TURN_NS / 2);
    arrive(CLIENTS - 2, RETURN_NS);
    assert_int_equal(hold_ns(), 2 * TURN_NS / CLIENTS); /* The last one may have stopped. */
    arrive(1, RETURN_NS);
    assert_int_equal(hold_ns(), 0);
}

static void entry_that_is_half_full_waits_until_it_lacks_room(void **)
{
    begin(true);
    wait_in_rounds(CLIENTS, ROUNDS);
    arrive(1, RETURN_NS);
    entry.body_bytes = ENTRY_BYTES_MAX * 3 / 4;
    assert_int_equal(hold_ns(), TURN_NS / 2);
    entry.lacks_room = true;
    assert_int_equal(hold_ns(), 0);
}

static void clients_that_trickle_in_get_one_turn(void **state)
{
    (void)state;
    begin(true);
    wait_in_rounds(CLIENTS, ROUNDS);
    arrive(3, TURN_NS / 4);
    assert_int_equal(hold_ns(), TURN_NS / 4);
}

static void record_that_has_waited_for_two_turns_waits_for_no_client(void **state)
{
    (void)state;
    begin(true);
    wait_in_rounds(CLIENTS, ROUNDS);
    arrive(CLIENTS, RETURN_NS);
    seal();
    arrive(1, 0);
    commit(2 * TURN_NS + TURN_NS / 4);
    assert_true(gathering_is_on(&gate.gathering));
    assert_int_equal(hold_ns(), 0);
}

static void second_entry_needs_idle_disks_unless_it_is_early_or_follows_bulk(void **state)
{
    (void)state;
    begin(true);
    wait_in_rounds(CLIENTS, ROUNDS);
    arrive(CLIENTS, RETURN_NS);
    seal();
    arrive(1, TURN_NS / 2);
    assert_int_equal(gate_decide(&gate, &entry).verdict, GATE_NEEDS_IDLE_DISKS);
    entry.has_early = true;
    assert_int_equal(gate_decide(&gate, &entry).verdict, GATE_OPEN);
    entry.has_early = false;
    entry.pipeline.bytes = ENTRY_BYTES_MAX;
    assert_int_equal(gate_decide(&gate, &entry).verdict, GATE_OPEN);
}

static void gathering_needs_flushes_several_clients_and_many_rounds(void **state)
{
    (void)state;
    begin(false);
    wait_in_rounds(CLIENTS, ROUNDS);
    assert_false(gathering_is_on(&gate.gathering));
    begin(true);
    wait_in_rounds(1, ROUNDS);
    assert_false(gathering_is_on(&gate.gathering));
    wait_in_rounds(2, GATHERING_TRUST_NEEDED - 1);
    assert_false(gathering_is_on(&gate.gathering));
    wait_in_rounds(2, 2);
    assert_true(gathering_is_on(&gate.gathering));
}

static void send_batch(uint32_t record_count)
{
    entry.now_ns += RETURN_NS;
    entry.opened_ns = entry.now_ns;
    entry.record_count = record_count;
    entry.body_bytes = 280 * record_count;
    gate_note_records(&gate, record_count, entry.now_ns);
}

static void lone_writer_of_batches_is_never_held(void **)
{
    begin(true);
    wait_in_rounds(CLIENTS, ROUNDS); /* These clients leave. */
    for (uint32_t i = 0; i < 4 * ROUNDS; i++) {
        send_batch(CLIENTS - (i % ROUNDS == ROUNDS - 1));
        assert_int_equal(hold_ns(), 0);
        seal();
        commit(TURN_NS);
    }
}

/* In how many rounds of an open loop the gate gathers. Each commit is followed by as many records
 * as it has answered, but they never pause. */
static uint32_t count_gathered(uint64_t turn_ns, uint32_t round_count)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < round_count; i++) {
        seal();
        arrive(CLIENTS, turn_ns / (CLIENTS + 1));
        commit(turn_ns / (CLIENTS + 1));
        count += gathering_is_on(&gate.gathering);
    }
    return count;
}

static void clients_are_not_gathered_if_the_path_takes_most_of_a_commit(void **)
{
    begin_with_writes(true, TURN_NS / 3);
    wait_in_rounds(CLIENTS, ROUNDS);
    assert_false(gathering_is_on(&gate.gathering));
    begin_with_writes(true, TURN_NS / 8 / 3);
    arrive(CLIENTS, 0);
    assert_int_equal(count_gathered(TURN_NS / 8, 1000), 0);
}

static void only_short_turns_have_trials_which_become_rare(void **state)
{
    (void)state;
    begin(true);
    arrive(CLIENTS, 0);
    assert_int_equal(count_gathered(TURN_NS, 1000), 0);
    begin(true);
    arrive(CLIENTS, 0);
    assert_int_equal(count_gathered(TURN_NS / 8, ROUNDS), 3);
    assert_in_range(count_gathered(TURN_NS / 8, 10000), 3, 20);
    assert_in_range(count_gathered(TURN_NS / 8, 100000), 3, 50);
    wait_in_rounds(CLIENTS, 5 * ROUNDS); /* They earn early trials again. */
    arrive(CLIENTS, 0);
    (void)count_gathered(TURN_NS / 8, ROUNDS);
    assert_int_not_equal(count_gathered(TURN_NS / 8, 3 * ROUNDS), 0);
}

static void gathering_outlasts_two_odd_rounds_but_not_three(void **state)
{
    (void)state;
    begin(true);
    wait_in_rounds(CLIENTS, ROUNDS);
    for (uint32_t odd_count = 1; odd_count <= 3; odd_count++) {
        entry.now_ns += TURN_NS;
        wait_in_rounds(CLIENTS, 1);
        assert_int_equal(gathering_is_on(&gate.gathering), odd_count < 3);
    }
}

static void clients_that_fill_several_entries_end_the_gathering(void **state)
{
    (void)state;
    begin(true);
    for (uint32_t i = 0; i < ROUNDS; i++) {
        arrive(200, 0);
        seal();
        commit(TURN_NS);
    }
    assert_true(gathering_is_on(&gate.gathering));
    arrive(200, 0);
    seal();
    arrive(200, 0);
    seal();
    commit(TURN_NS);
    assert_false(gathering_is_on(&gate.gathering));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entry_waits_until_all_answered_clients_are_back),
        cmocka_unit_test(entry_that_is_half_full_waits_until_it_lacks_room),
        cmocka_unit_test(clients_that_trickle_in_get_one_turn),
        cmocka_unit_test(record_that_has_waited_for_two_turns_waits_for_no_client),
        cmocka_unit_test(second_entry_needs_idle_disks_unless_it_is_early_or_follows_bulk),
        cmocka_unit_test(gathering_needs_flushes_several_clients_and_many_rounds),
        cmocka_unit_test(lone_writer_of_batches_is_never_held),
        cmocka_unit_test(clients_are_not_gathered_if_the_path_takes_most_of_a_commit),
        cmocka_unit_test(only_short_turns_have_trials_which_become_rare),
        cmocka_unit_test(gathering_outlasts_two_odd_rounds_but_not_three),
        cmocka_unit_test(clients_that_fill_several_entries_end_the_gathering),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
