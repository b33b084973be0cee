/* test_block_output.c: a stream in blocks has the bytes and the CRC of its parts, on any file. */
#define _GNU_SOURCE /* memfd_create(), O_TMPFILE */
#include "engine/tools/common/block_output.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"
#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

constexpr size_t STREAM_BYTES = (BLOCK_OUTPUT_BLOCKS + 2) * BLOCK_OUTPUT_BYTES + 777;

static uint8_t stream[STREAM_BYTES];
static struct prng prng;

static int set_up(void **)
{
    prng_init(&prng, 1);
    for (size_t at = 0; at < STREAM_BYTES; at += 61) {
        stream[at] = (uint8_t)prng_next(&prng);
    }
    return 0;
}

static void put_in_parts(struct block_output *output, size_t from, size_t end)
{
    while (from < end) {
        const size_t count = min_u64(end - from, prng_below(&prng, 1u << prng_below(&prng, 22)));
        block_output_put(output, stream + from, count);
        from += count;
    }
}

static void expect_stream(struct block_output *output, size_t count)
{
    static uint8_t found[STREAM_BYTES + 1];
    assert_int_equal(block_output_flush(output), 0);
    assert_int_equal(block_output_crc(output), crc32c(0, stream, count));
    assert_int_equal(pread(output->fd, found, sizeof found, 0), count);
    assert_true(memcmp(found, stream, count) == 0);
    block_output_close(output);
    assert_int_equal(close(output->fd), 0);
}

static struct block_output *open_file(bool is_in_memory)
{
    static struct block_output output;
    const int fd = is_in_memory ? memfd_create("blocks", 0) : open(".", O_TMPFILE | O_RDWR, 0600);
    assert_true(fd >= 0);
    assert_int_equal(block_output_open_file(&output, fd), 0);
    return &output;
}

static void a_file_has_all_bytes_whatever_its_size(void **)
{
    const size_t sizes[] = {0, 1, BLOCK_OUTPUT_BYTES, BLOCK_OUTPUT_BYTES + 1, STREAM_BYTES};
    for (size_t i = 0; i < 2 * sizeof sizes / sizeof *sizes; i++) {
        struct block_output *output = open_file(i % 2 == 0);
        put_in_parts(output, 0, sizes[i / 2]);
        assert_true((output->disk != nullptr) == (sizes[i / 2] > BLOCK_OUTPUT_BYTES));
        expect_stream(output, sizes[i / 2]);
    }
}

static void a_file_can_begin_again_and_get_another_start(void **)
{
    struct block_output *output = open_file(false);
    put_in_parts(output, 5, STREAM_BYTES);
    assert_true(block_output_rewind(output));
    put_in_parts(output, 0, 2 * BLOCK_OUTPUT_BYTES + 3);
    block_output_rewrite(output, "other", 5);
    char start[5];
    assert_int_equal(pread(output->fd, start, sizeof start, 0), sizeof start);
    assert_memory_equal(start, "other", sizeof start);
    block_output_rewrite(output, stream, 5);
    put_in_parts(output, 2 * BLOCK_OUTPUT_BYTES + 3, 4 * BLOCK_OUTPUT_BYTES);
    expect_stream(output, 4 * BLOCK_OUTPUT_BYTES);
}

static void a_stream_can_begin_again_until_it_has_got_a_byte(void **)
{
    constexpr size_t HELD_BYTES = 2 * BLOCK_OUTPUT_BYTES + 9;
    struct block_output output;
    assert_int_equal(block_output_open_stream(&output, memfd_create("stream", 0), HELD_BYTES), 0);
    put_in_parts(&output, 1, HELD_BYTES + 1);
    assert_true(block_output_rewind(&output));
    put_in_parts(&output, 0, HELD_BYTES + 1);
    assert_false(block_output_rewind(&output));
    put_in_parts(&output, HELD_BYTES + 1, STREAM_BYTES);
    expect_stream(&output, STREAM_BYTES);
}

static void a_write_that_ends_within_a_block_names_its_cause(void **)
{
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    (void)signal(SIGXFSZ, SIG_IGN);
    for (rlim_t bytes = 8192; bytes < STREAM_BYTES; bytes += BLOCK_OUTPUT_BYTES + 1) {
        struct block_output *output = open_file(false);
        assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){bytes, before.rlim_max}), 0);
        put_in_parts(output, 0, STREAM_BYTES);
        const int result = block_output_flush(output);
        assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
        assert_int_equal(result, -EFBIG);
        block_output_close(output);
        assert_int_equal(close(output->fd), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_has_all_bytes_whatever_its_size),
        cmocka_unit_test(a_file_can_begin_again_and_get_another_start),
        cmocka_unit_test(a_stream_can_begin_again_until_it_has_got_a_byte),
        cmocka_unit_test(a_write_that_ends_within_a_block_names_its_cause),
    };
    return cmocka_run_group_tests(tests, set_up, nullptr);
}
