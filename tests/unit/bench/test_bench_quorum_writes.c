/* test_bench_quorum_writes.c: a long write counts only if no quorum was faster. */
#include "bench/result/quorum_writes.h"

#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "tests/support/cmocka.h"

constexpr uint64_t FAST_NS = 200 * NS_PER_US;
constexpr uint64_t STALL_NS = 600 * NS_PER_MS;
constexpr uint32_t WRITES = 1000;

static struct voter_writes voters[VOTERS_MAX];

/* One letter for each voter: its disk is (f)ast or (s)talls ten times, it is (d)own, or it (l)ags
 * for a second with a fast disk, or for as long with (b)oth faults. */
static uint32_t describe(const char *letters)
{
    uint32_t count = 0;
    for (; letters[count] != '\0'; count++) {
        char letter = letters[count];
        uint64_t stalls = letter == 's' || letter == 'b' ? 10 : 0;
        voters[count] = (struct voter_writes){
            .is_known = letter != 'd',
            .lag_ns = letter == 'l' || letter == 'b' ? NS_PER_SEC : 0,
        };
        voters[count].writes.counts[latency_bucket(FAST_NS)] = WRITES - stalls;
        voters[count].writes.counts[latency_bucket(STALL_NS)] = stalls;
    }
    return count;
}

static uint64_t writes_of(uint64_t time_ns, uint32_t voter_count)
{
    return quorum_writes(voters, voter_count).counts[latency_bucket(time_ns)];
}

static uint64_t stalls(const char *letters)
{
    return writes_of(STALL_NS, describe(letters));
}

static void stalls_of_a_minority_count_as_short_writes(void **state)
{
    (void)state;
    assert_int_equal(stalls("ffs"), 0);
    assert_int_equal(writes_of(FAST_NS, 3), 3 * WRITES);
    assert_int_equal(stalls("sff"), 0);
    assert_int_equal(stalls("fsfsfsf"), 0);
    assert_int_equal(stalls("fffsd"), 0);
    assert_int_equal(stalls("ffb"), 0);
}

static void stalls_count_if_every_quorum_has_one(void **state)
{
    (void)state;
    assert_int_equal(stalls("s"), 10);
    assert_int_equal(stalls("fs"), 10);
    assert_int_equal(stalls("fss"), 20);
    assert_int_equal(stalls("ffss"), 20);
    assert_int_equal(stalls("sfsfsfs"), 40);
}

static void voter_that_is_down_or_lags_counts_as_slow(void **state)
{
    (void)state;
    assert_int_equal(stalls("fds"), 10);
    assert_int_equal(stalls("fdb"), 10);
    assert_int_equal(stalls("ffdls"), 10);
    assert_int_equal(stalls("fls"), 10);
    voters[1].lag_ns = 50 * NS_PER_MS;
    assert_int_equal(writes_of(STALL_NS, 3), 0);
    assert_int_equal(writes_of(50 * NS_PER_MS, 3), 10);
}

static void outage_of_the_whole_network_makes_no_disk_harmful(void **state)
{
    (void)state;
    assert_int_equal(stalls("flb"), 0);
    assert_int_equal(stalls("llb"), 0);
    voters[0].lag_ns = voters[2].lag_ns = 550 * NS_PER_MS; /* They noticed it later. */
    assert_int_equal(writes_of(STALL_NS, 3), 0);
}

static void one_stall_of_a_second_disk_makes_only_one_of_the_first_count(void **state)
{
    (void)state;
    describe("ffs");
    voters[1].writes.counts[latency_bucket(2 * STALL_NS)] = 1;
    assert_int_equal(writes_of(2 * STALL_NS, 3), 0);
    assert_int_equal(writes_of(STALL_NS, 3), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stalls_of_a_minority_count_as_short_writes),
        cmocka_unit_test(stalls_count_if_every_quorum_has_one),
        cmocka_unit_test(voter_that_is_down_or_lags_counts_as_slow),
        cmocka_unit_test(outage_of_the_whole_network_makes_no_disk_harmful),
        cmocka_unit_test(one_stall_of_a_second_disk_makes_only_one_of_the_first_count),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
