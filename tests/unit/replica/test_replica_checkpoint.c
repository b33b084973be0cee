/* test_replica_checkpoint.c: a replica saves a checkpoint in small slices, while commits go on. */
#include "engine/base/crc.h"
#include "engine/base/prng.h"
#include "engine/log/session_bytes.h"
#include "tests/support/cmocka.h"
#include "tests/unit/replica/crowd.h"

constexpr uint32_t SEED = 20261228;
constexpr uint32_t CLIENTS = 1500;
constexpr uint32_t EVERY_BYTES = 2u << 20;
constexpr uint32_t FILL_BYTES = 60000;
/* Of one iteration: a slice, and the sessions that a commit changes. */
constexpr uint32_t PUT_BYTES_MAX = 20u * 1024u;
constexpr uint32_t SUM_PAGES_MAX = 17;
constexpr uint32_t ITERATIONS_MAX = 1000;

struct work {
    uint32_t put_bytes;
    uint32_t sum_pages;
};

static struct work work;      /* Of the current iteration. */
static struct work most_work; /* Of any iteration. */

void real_put(struct wal *wal,
              uint32_t at,
              const void *bytes,
              uint32_t count) __asm__("__real_wal_checkpoint_put");
void counted_put(struct wal *wal,
                 uint32_t at,
                 const void *bytes,
                 uint32_t count) __asm__("__wrap_wal_checkpoint_put");
void counted_put(struct wal *wal, uint32_t at, const void *bytes, uint32_t count)
{
    work.put_bytes += count;
    real_put(wal, at, bytes, count);
}

/* Entries have shorter checksums, so these are pages of checkpoints. */
uint32_t real_crc(uint32_t seed, const void *bytes, uint64_t count) __asm__("__real_crc32c_any");
uint32_t counted_crc(uint32_t seed, const void *bytes, uint64_t count) __asm__("__wrap_crc32c_any");
uint32_t counted_crc(uint32_t seed, const void *bytes, uint64_t count)
{
    work.sum_pages += count == PAGE_BYTES;
    return real_crc(seed, bytes, count);
}

static void count_work(struct replica *replica, uint64_t now_ns)
{
    work = (struct work){0};
    (void)replica_poll(replica, now_ns);
    most_work.put_bytes =
        work.put_bytes > most_work.put_bytes ? work.put_bytes : most_work.put_bytes;
    most_work.sum_pages =
        work.sum_pages > most_work.sum_pages ? work.sum_pages : most_work.sum_pages;
}

static struct crowd *open_with_sessions(uint64_t segment_bytes)
{
    struct crowd *crowd = crowd_open(&(struct crowd_config){.node_count = 1,
                                                            .disk_bytes = 16u << 20,
                                                            .segment_bytes = segment_bytes,
                                                            .checkpoint_every_bytes = EVERY_BYTES,
                                                            .burst = RX_BURST_MAX,
                                                            .poll = count_work});
    for (uint32_t i = 0; i < CLIENTS; i++) {
        crowd_open_session(crowd, i, i % 8 != 0);
    }
    crowd_settle(crowd);
    for (uint32_t i = 0; i < 4 * CLIENTS; i++) {
        crowd_append(crowd, i % CLIENTS);
    }
    crowd_settle(crowd);
    most_work = (struct work){0};
    return crowd;
}

/* The same for all orders of the same sessions. */
static uint32_t sum_of_sessions(const struct replica *replica)
{
    static uint8_t bytes[REPLICA_SESSIONS_BYTES_MAX];
    uint32_t count = replica_sessions_encode(replica, bytes);
    uint32_t sum = 0;
    for (uint32_t at = sizeof(uint64_t); at < count;) {
        struct session session;
        uint32_t session_bytes = session_decode(&session, bytes + at, count - at);
        assert_true(session_bytes > 0);
        sum += crc32c(0, bytes + at, session_bytes);
        at += session_bytes;
    }
    return sum;
}

static void slices_describe_one_entry_while_sessions_change(void **state)
{
    (void)state;
    struct crowd *crowd = open_with_sessions(SEGMENT_BYTES_MIN);
    const struct replica_counters *counters = replica_counters(crowd->replicas[0]);
    struct prng prng;
    prng_init(&prng, SEED);
    while (most_work.put_bytes == 0) {
        crowd_append_bytes(crowd, FILL_BYTES);
        crowd_wait_ns(crowd, 1);
    }
    for (uint32_t i = 0; counters->checkpoints == 0; i++) {
        uint32_t client = (uint32_t)prng_below(&prng, CLIENTS - 2);
        assert_true(i < ITERATIONS_MAX);
        crowd_append(crowd, client);
        crowd_append(crowd, client + 1);
        crowd_end_session(crowd, client + 1);
        crowd_end_session(crowd, client + 2);
        crowd_open_session(crowd, client + 1, true);
        crowd_open_session(crowd, client + 2, false);
        crowd_settle(crowd);
    }
    assert_true(counters->checkpoint_sessions_early >= 8);
    crowd_wait_ns(crowd, 50000000);
    assert_in_range(most_work.put_bytes, 1, PUT_BYTES_MAX);
    assert_in_range(most_work.sum_pages, 1, SUM_PAGES_MAX);

    uint32_t sum = sum_of_sessions(crowd->replicas[0]);
    crowd_restart(crowd, 0);
    crowd_elect(crowd);
    struct replica_sessions sessions;
    replica_sessions(crowd->replicas[0], &sessions);
    assert_true(replica_found(crowd->replicas[0])->checkpoint_index > 0);
    assert_int_equal(sessions.invalid_notes, 0);
    assert_int_equal(sum_of_sessions(crowd->replicas[0]), sum);
    crowd_close(crowd);
}

static void checkpoint_that_is_too_large_is_not_encoded(void **state)
{
    (void)state;
    struct crowd *crowd = open_with_sessions(3u << 20);
    const struct replica_counters *counters = replica_counters(crowd->replicas[0]);
    for (uint32_t i = CLIENTS; i < 4 * CLIENTS; i++) {
        crowd_open_session(crowd, i, true);
    }
    crowd_settle(crowd);
    for (uint32_t i = 0; i < EVERY_BYTES / FILL_BYTES; i++) {
        crowd_append_bytes(crowd, FILL_BYTES);
    }
    assert_int_equal(counters->checkpoints_too_large, 1);
    assert_int_equal(most_work.put_bytes, 0);
    crowd_close(crowd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slices_describe_one_entry_while_sessions_change),
        cmocka_unit_test(checkpoint_that_is_too_large_is_not_encoded),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
