/* test_wire_snapshot.c: the layout and the checks of SNAPSHOT. */
#include "tests/support/cmocka.h"
#include "tests/unit/wire/frame_fixture.h"

static void snapshot_has_the_documented_layout(void **state)
{
    (void)state;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    const struct wire_frame frame = {
        .header = {.kind = WIRE_SNAPSHOT, .from = 1, .to = 2, .term = 9},
        .snapshot = {.last = {7, 8},
                     .position = 0x9000,
                     .start_offset = 10,
                     .crc = 11,
                     .bytes = 5000,
                     .part = 3,
                     .incomplete = true},
    };
    assert_int_equal(wire_encode(&frame, head), 88 + 40);
    assert_int_equal(head[6], 13);
    assert_int_equal(bytes_le(head + 88, 8), 7);
    assert_int_equal(bytes_le(head + 96, 8), 8);
    assert_int_equal(bytes_le(head + 104, 8), 0x9000);
    assert_int_equal(bytes_le(head + 112, 8), 10);
    assert_int_equal(bytes_le(head + 120, 4), 11);
    assert_int_equal(bytes_le(head + 124, 2), 5000);
    assert_int_equal(head[126], 3);
    assert_int_equal(head[127], 1);
}

static void snapshot_with_a_bad_field_is_dropped(void **state)
{
    (void)state;
    static const struct {
        uint32_t at;
        uint32_t count;
        uint64_t value;
    } changes[] = {
        {88, 8, 0},          /* No term. */
        {96, 8, 0},          /* No entry. */
        {96, 8, 1ull << 60}, /* More entries than pages. */
        {104, 1, 1},         /* Within a page. */
        {104, 8, WIRE_COMMIT_LIMIT},
        {112, 8, WIRE_COMMIT_LIMIT},
        {124, 2, 0},
        {124, 2, SNAPSHOT_BYTES_MAX + 1},
        {126, 1, SNAPSHOT_BYTES_MAX / SNAPSHOT_PART_BYTES},
        {127, 1, 2},
    };
    assert_int_equal(decode_changed_frame(WIRE_SNAPSHOT, 127, 1, 1), WIRE_DROP_ok);
    for (uint32_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        assert_int_equal(
            decode_changed_frame(WIRE_SNAPSHOT, changes[i].at, changes[i].value, changes[i].count),
            WIRE_DROP_bad_field);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(snapshot_has_the_documented_layout),
        cmocka_unit_test(snapshot_with_a_bad_field_is_dropped),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
