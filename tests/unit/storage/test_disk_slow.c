/* test_disk_slow.c: delayed writes, in front of a simulated disk. */
#include "engine/base/clock.h"
#include "engine/base/mem.h"
#include "storage/disks/disk_slow.h"
#include "tests/support/cmocka.h"
#include "tests/support/storage/disk_model.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr uint32_t DISK_BYTES = 2u * DISK_QUEUE_MAX * PAGE_BYTES;

static uint64_t fake_ns; /* The clock of the disk. */

static uint64_t fake_now_ns(void)
{
    return fake_ns;
}

struct world {
    struct disk_model model;
    struct disk_slow_settings settings;
    struct mem mem;
    struct disk *disk;
    uint8_t *page;
};

static struct world w;

static int set_up(void **state)
{
    (void)state;
    fake_ns = 1;
    memset(&w, 0, sizeof w);
    assert_int_equal(disk_model_open(&w.model, DISK_BYTES), 0);
    assert_int_equal(mem_open(&w.mem, disk_slow_memory_bytes() + 4ull * PAGE_BYTES), 0);
    disk_slow_set(&w.settings, 0, DISK_SLOW_ALL, 7);
    struct disk_slow_config config = {
        .below = &w.model.disk, .settings = &w.settings, .now_ns = fake_now_ns};
    struct fault fault = {0};
    assert_int_equal(disk_slow_open(&w.disk, &w.mem, &config, &fault), 0);
    w.page = mem_alloc(&w.mem, "a page", 1, PAGE_BYTES, PAGE_BYTES);
    w.model.automatic = true;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    struct disk_done done[DISK_QUEUE_MAX];
    disk_slow_set(&w.settings, 0, 0, 1);
    while (w.disk->in_flight > 0) {
        (void)disk_poll(w.disk, done, DISK_QUEUE_MAX);
    }
    disk_close(w.disk);
    disk_model_free(&w.model);
    mem_close(&w.mem);
    return 0;
}

static void submit(enum disk_op op, uint64_t cookie)
{
    struct disk_io io = {.op = op,
                         .bytes = PAGE_BYTES,
                         .offset = cookie % (DISK_BYTES / PAGE_BYTES) * PAGE_BYTES,
                         .buffer = w.page,
                         .cookie = cookie};
    assert_int_equal(disk_submit(w.disk, &io, 1), 1);
}

/* Returns the cookie of the next completion, or 0. */
static uint64_t poll_one(void)
{
    struct disk_done done = {0};
    if (disk_poll(w.disk, &done, 1) == 0) {
        return 0;
    }
    assert_int_equal(done.result, 0);
    return done.cookie;
}

static void without_a_delay_a_request_is_passed_on_at_once(void **state)
{
    (void)state;
    assert_false(disk_is_slowed(w.disk));
    assert_false(disk_is_slowed(&w.model.disk));
    assert_true(w.disk->durable);
    assert_int_equal(w.disk->bytes, DISK_BYTES);
    submit(DISK_WRITE, 1);
    assert_int_equal(w.model.disk.in_flight, 1);
    assert_int_equal(poll_one(), 1);
    assert_int_equal(disk_slow_chosen(w.disk), 0);
}

static void a_write_reaches_the_disk_below_after_its_delay(void **state)
{
    (void)state;
    disk_slow_set(&w.settings, 5 * NS_PER_MS, DISK_SLOW_ALL, 7);
    assert_true(disk_is_slowed(w.disk));
    submit(DISK_WRITE, 1);
    fake_ns += 2 * NS_PER_MS;
    submit(DISK_WRITE, 2);
    fake_ns += 3 * NS_PER_MS - 1;
    assert_int_equal(poll_one(), 0);
    assert_int_equal(w.model.write_count, 0);
    fake_ns += 1;
    assert_int_equal(poll_one(), 1);
    assert_int_equal(w.model.write_count, 1);
    fake_ns += 2 * NS_PER_MS - 1;
    assert_int_equal(poll_one(), 0);
    fake_ns += 1;
    assert_int_equal(poll_one(), 2);
    assert_int_equal(disk_slow_chosen(w.disk), 2);
}

static void requests_behind_a_delayed_write_wait_too(void **state)
{
    (void)state;
    disk_slow_set(&w.settings, 5 * NS_PER_MS, DISK_SLOW_ALL, 7);
    submit(DISK_WRITE, 1);
    disk_slow_set(&w.settings, 5 * NS_PER_MS, 0, 7);
    submit(DISK_READ, 2);
    submit(DISK_WRITE, 3);
    fake_ns += 5 * NS_PER_MS - 1;
    assert_int_equal(poll_one(), 0);
    fake_ns += 1;
    assert_int_equal(poll_one(), 1);
    assert_int_equal(poll_one(), 2);
    assert_int_equal(poll_one(), 3);
    submit(DISK_READ, 4); /* Nothing is held any more. */
    assert_int_equal(poll_one(), 4);
    assert_int_equal(disk_slow_chosen(w.disk), 1);
}

static void reads_are_never_delayed_by_themselves(void **state)
{
    (void)state;
    disk_slow_set(&w.settings, 5 * NS_PER_MS, DISK_SLOW_ALL, 7);
    submit(DISK_READ, 1);
    assert_int_equal(poll_one(), 1);
    assert_int_equal(disk_slow_chosen(w.disk), 0);
}

static void held_writes_are_released_when_the_delay_is_turned_off(void **state)
{
    (void)state;
    disk_slow_set(&w.settings, DISK_SLOW_NS_MAX, DISK_SLOW_ALL, 7);
    submit(DISK_WRITE, 1);
    fake_ns += 1000ull * NS_PER_MS;
    assert_int_equal(poll_one(), 0);
    disk_slow_set(&w.settings, 0, DISK_SLOW_ALL, 7);
    assert_false(disk_is_slowed(w.disk));
    assert_int_equal(poll_one(), 1);
}

static void a_full_queue_is_released_in_order(void **state)
{
    (void)state;
    disk_slow_set(&w.settings, NS_PER_MS, DISK_SLOW_ALL, 7);
    for (uint64_t round = 0; round < 3; round++) { /* More than once, so that the ring wraps. */
        for (uint64_t i = 0; i < DISK_QUEUE_MAX; i++) {
            submit(DISK_WRITE, 1 + i);
        }
        assert_int_equal(poll_one(), 0);
        fake_ns += NS_PER_MS;
        for (uint64_t i = 0; i < DISK_QUEUE_MAX; i++) {
            assert_int_equal(poll_one(), 1 + i);
        }
        submit(DISK_WRITE, 99);
        fake_ns += NS_PER_MS;
        assert_int_equal(poll_one(), 99);
    }
}

/* Record which of 20,000 successive writes are delayed. Returns how many. */
static uint64_t choose_writes(uint64_t seed, uint8_t chosen[20000])
{
    disk_slow_set(&w.settings, NS_PER_MS, 5000, seed);
    uint64_t before = disk_slow_chosen(w.disk);
    for (uint32_t i = 0; i < 20000; i++) {
        uint64_t before_one = disk_slow_chosen(w.disk);
        submit(DISK_WRITE, 1);
        fake_ns += NS_PER_MS;
        assert_int_equal(poll_one(), 1);
        chosen[i] = disk_slow_chosen(w.disk) > before_one;
    }
    return disk_slow_chosen(w.disk) - before;
}

static void the_seed_determines_which_writes_are_delayed(void **state)
{
    (void)state;
    static uint8_t first[20000];
    static uint8_t other[20000];
    const char *given = getenv("SEED");
    uint64_t seed = given != nullptr ? strtoull(given, nullptr, 10) : 1126;
    printf("seed %llu\n", (unsigned long long)seed);
    uint64_t count = choose_writes(seed, first);
    /* The mean is 100, and the standard deviation 10. */
    assert_in_range(count, 50, 200);
    assert_int_equal(choose_writes(seed, other), count);
    assert_memory_equal(first, other, sizeof first);
    (void)choose_writes(seed + 1, other);
    assert_memory_not_equal(first, other, sizeof first);
}

static bool readable(int timeout_ms)
{
    struct pollfd waited = {.fd = disk_wait_fd(w.disk), .events = POLLIN};
    return poll(&waited, 1, timeout_ms) == 1;
}

static void the_descriptor_wakes_for_a_held_write(void **state)
{
    (void)state;
    fake_ns = clock_now_ns();
    disk_slow_set(&w.settings, 20 * NS_PER_MS, DISK_SLOW_ALL, 7);
    submit(DISK_WRITE, 1);
    assert_true(readable(-1)); /* Waits for ever if the timer does not wake it. */
    assert_true(clock_now_ns() >= fake_ns + 20 * NS_PER_MS);
    fake_ns = clock_now_ns();
    assert_int_equal(poll_one(), 1);
    assert_false(readable(0));
}

static void all_who_map_a_file_share_its_settings(void **state)
{
    (void)state;
    char path[] = "/tmp/test-disk-slow-XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    struct disk_slow_settings *one = nullptr;
    struct disk_slow_settings *other = nullptr;
    struct fault fault = {0};
    assert_int_equal(disk_slow_map(path, &one, &fault), 0);
    assert_int_equal(atomic_load(&one->delay_ns), 0);
    disk_slow_set(one, 3 * NS_PER_MS, 17, 5);
    assert_int_equal(disk_slow_map(path, &other, &fault), 0);
    assert_int_equal(atomic_load(&other->delay_ns), 3 * NS_PER_MS);
    assert_int_equal(atomic_load(&other->share), 17);
    assert_int_equal(write(fd, "something", 9), 9);
    assert_int_equal(disk_slow_map(path, &other, &fault), -EINVAL);
    assert_non_null(strstr(fault.text, "name another file"));
    (void)close(fd);
    (void)unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(without_a_delay_a_request_is_passed_on_at_once, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_write_reaches_the_disk_below_after_its_delay, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(requests_behind_a_delayed_write_wait_too, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(reads_are_never_delayed_by_themselves, set_up, tear_down),
        cmocka_unit_test_setup_teardown(held_writes_are_released_when_the_delay_is_turned_off,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_queue_is_released_in_order, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_seed_determines_which_writes_are_delayed, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_descriptor_wakes_for_a_held_write, set_up, tear_down),
        cmocka_unit_test(all_who_map_a_file_share_its_settings),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
