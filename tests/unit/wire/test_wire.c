/* test_wire.c: which frames between nodes are decoded, and which must be dropped. Also checks what
 * all kinds of client frames have in common. */
#include "engine/wire/wire.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"
#include "tests/support/frames.h"
#include "tests/unit/wire/frame_fixture.h"

#include <stdio.h>
#include <string.h>

constexpr uint32_t ROUNDS = 2000;

static void repair_frame_with_a_bad_field_is_dropped(void **state)
{
    (void)state;
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REQUEST, 88, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REQUEST, 96, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REQUEST, 88, 1ull << 63, 8),
                     WIRE_DROP_absurd_term);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REQUEST, 56, 1, 8),
                     WIRE_DROP_bad_field); /* The term is above the sender's. */
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REQUEST, 104, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REQUEST, 104, 0x9001, 8),
                     WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REQUEST, 104, 1ull << 63, 8),
                     WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REQUEST, 8, 0, 1), WIRE_DROP_unknown_sender);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REPLY, 88, WIRE_REPAIR_COUNT, 1),
                     WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REPLY, 89, 1, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REPLY, 96, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REPLY, 104, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REPLY, 96, (1ull << 63) - 1, 8),
                     WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REPLY, 112, 1ull << 62, 8),
                     WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_REPLY, 120, 1ull << 63, 8),
                     WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_ENTRY, 88, 1, 4),
                     WIRE_DROP_bad_field); /* A session. */
    assert_int_equal(decode_changed_frame(WIRE_REPAIR_ENTRY, 136, 1, 8),
                     WIRE_DROP_bad_field); /* A commit index. */
}

static void every_kind_is_decoded_as_it_was_encoded(void **state)
{
    (void)state;
    uint64_t seed = 42;
    printf("seed %llu\n", (unsigned long long)seed);
    struct prng prng;
    prng_init(&prng, seed);
    static uint8_t payload[FRAME_BYTES_MAX];
    uint8_t bytes[FRAME_BYTES_MAX + 1];
    for (uint32_t round = 0; round < ROUNDS * frame_kind_count; round++) {
        struct wire_frame frame;
        struct wire_frame out;
        struct wire_self self;
        struct wire_counters counters = {0};
        uint8_t *unaligned = bytes + round % 2;
        frame_random(&prng, frame_kinds[round % frame_kind_count], &frame, payload);
        frame_receiver(&frame, &self);
        uint32_t frame_bytes = frame_write(&frame, unaligned);
        assert_int_equal(wire_decode(&self, unaligned, frame_bytes, &out, &counters), 0);
        assert_true(frame_equal(&frame, &out));
        assert_int_equal(counters.ok, 1);
    }
}

static void frame_with_any_flipped_bit_in_its_head_is_dropped(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 43);
    uint8_t bytes[FRAME_BYTES_MAX];
    for (uint32_t k = 0; k < frame_kind_count; k++) {
        struct wire_self self;
        uint32_t frame_bytes = encode_random_frame(&prng, frame_kinds[k], bytes, &self);
        bool covers_all = frame_kinds[k] >= WIRE_REQUEST || frame_kinds[k] == WIRE_SNAPSHOT;
        uint32_t covered = covers_all ? frame_bytes : wire_head_bytes(frame_kinds[k]);
        for (uint32_t bit = 0; bit < covered * 8; bit++) {
            bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
            assert_int_not_equal(frame_decode(&self, bytes, frame_bytes), WIRE_DROP_ok);
            bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        }
        assert_int_equal(frame_decode(&self, bytes, frame_bytes), WIRE_DROP_ok);
    }
}

static void frame_of_any_other_length_is_dropped(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 44);
    uint8_t bytes[FRAME_BYTES_MAX + 1] = {0};
    for (uint32_t k = 0; k < frame_kind_count; k++) {
        struct wire_self self;
        uint32_t frame_bytes = encode_random_frame(&prng, frame_kinds[k], bytes, &self);
        for (uint32_t count = 0; count <= FRAME_BYTES_MAX + 1; count++) {
            if (count == frame_bytes) {
                continue;
            }
            enum wire_reason reason = frame_decode(&self, bytes, count);
            bool is_short = count < WIRE_HEADER_BYTES;
            enum wire_reason expected = WIRE_DROP_wrong_length;
            expected = is_short ? WIRE_DROP_short_frame : expected;
            expected = count > FRAME_BYTES_MAX ? WIRE_DROP_long_frame : expected;
            assert_int_equal(reason, expected);
        }
    }
}

static void frame_that_ends_in_its_fixed_part_is_dropped_as_short(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 45);
    uint8_t bytes[FRAME_BYTES_MAX];
    struct wire_self self;
    encode_random_frame(&prng, WIRE_ENTRY, bytes, &self);
    bytes[12] = 159;
    bytes[13] = 0;
    assert_int_equal(frame_decode(&self, bytes, 159), WIRE_DROP_short_frame);
}

static void frame_with_a_foreign_header_is_dropped_with_its_reason(void **state)
{
    (void)state;
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 0, 0, 1), WIRE_DROP_wrong_magic);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 4, WIRE_VERSION + 1, 2),
                     WIRE_DROP_newer_version);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 4, 0, 2), WIRE_DROP_wrong_version);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 6, 0, 1), WIRE_DROP_unknown_kind);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 6, 14, 1), WIRE_DROP_unknown_kind);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 6, 31, 1), WIRE_DROP_unknown_kind);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 6, 255, 1), WIRE_DROP_unknown_kind);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 7, 1, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 20, 1, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 24, 1, 8), WIRE_DROP_wrong_cluster);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 10, 0xffff, 2), WIRE_DROP_wrong_group);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 9, 0, 1), WIRE_DROP_wrong_destination);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 9, 63, 1), WIRE_DROP_wrong_destination);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 8, 0, 1), WIRE_DROP_unknown_sender);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 8, 64, 1), WIRE_DROP_unknown_sender);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 8, 255, 1), WIRE_DROP_unknown_sender);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 48, 1, 8), WIRE_DROP_wrong_boot);
    for (uint32_t i = 0; i < WIRE_TAG_BYTES; i++) {
        assert_int_equal(decode_changed_frame(WIRE_VOTE, 72 + i, 1, 1), WIRE_DROP_nonzero_tag);
        assert_int_equal(decode_changed_frame(WIRE_REPLY, 72 + i, 1, 1), WIRE_DROP_nonzero_tag);
    }
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 32, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REQUEST, 32, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 40, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 88 + 24, 0, 0), WIRE_DROP_ok);
}

static void frame_in_the_wrong_direction_is_dropped(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 46);
    uint8_t bytes[FRAME_BYTES_MAX];
    struct wire_self self;
    for (uint32_t k = 0; k < frame_kind_count; k++) {
        uint32_t frame_bytes = encode_random_frame(&prng, frame_kinds[k], bytes, &self);
        /* A client receives it instead of a node, or the reverse. */
        self.node = self.node == 0 ? 1 : 0;
        self.peers = UINT64_MAX;
        assert_int_equal(frame_decode(&self, bytes, frame_bytes), WIRE_DROP_wrong_destination);
    }
    uint32_t frame_bytes = encode_random_frame(&prng, WIRE_ACK, bytes, &self);
    uint8_t from = bytes[8];
    self.peers &= ~(1ull << from);
    assert_int_equal(frame_decode(&self, bytes, frame_bytes), WIRE_DROP_unknown_sender);
    bytes[8] = self.node;
    frame_reseal(bytes, frame_bytes);
    self.peers = UINT64_MAX;
    assert_int_equal(frame_decode(&self, bytes, frame_bytes), WIRE_DROP_own_frame);
    /* A node sends a client's request, and a client sends a reply. */
    frame_bytes = encode_random_frame(&prng, WIRE_REQUEST, bytes, &self);
    bytes[8] = self.node == 1 ? 2 : 1;
    frame_reseal(bytes, frame_bytes);
    assert_int_equal(frame_decode(&self, bytes, frame_bytes), WIRE_DROP_unknown_sender);
    frame_bytes = encode_random_frame(&prng, WIRE_REPLY, bytes, &self);
    bytes[8] = 0;
    frame_reseal(bytes, frame_bytes);
    assert_int_equal(frame_decode(&self, bytes, frame_bytes), WIRE_DROP_unknown_sender);
}

static void only_a_vote_may_belong_to_a_transfer(void **state)
{
    (void)state;
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 104, 1, 1), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 104, 2, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_PRE_VOTE, 104, 0, 1), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_PRE_VOTE, 104, 1, 1), WIRE_DROP_bad_field);
    for (uint32_t i = 1; i < 8; i++) {
        assert_int_equal(decode_changed_frame(WIRE_VOTE, 104 + i, 1, 1), WIRE_DROP_bad_field);
        assert_int_equal(decode_changed_frame(WIRE_PRE_VOTE, 104 + i, 1, 1), WIRE_DROP_bad_field);
    }
}

static void timeout_now_names_an_entry(void **state)
{
    (void)state;
    assert_int_equal(decode_changed_frame(WIRE_TIMEOUT_NOW, 96, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_TIMEOUT_NOW, 88, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_TIMEOUT_NOW, 56, 1, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_TIMEOUT_NOW, 8, 0, 1), WIRE_DROP_unknown_sender);
}

static void terms_out_of_range_have_their_own_reason(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 2; i++) {
        uint64_t term = i == 0 ? UINT64_MAX : 1ull << 63;
        assert_int_equal(decode_changed_frame(WIRE_VOTE, 56, term, 8), WIRE_DROP_absurd_term);
        assert_int_equal(decode_changed_frame(WIRE_REPLY, 56, term, 8), WIRE_DROP_absurd_term);
        assert_int_equal(decode_changed_frame(WIRE_VOTE, 88, term, 8), WIRE_DROP_absurd_term);
        assert_int_equal(decode_changed_frame(WIRE_APPEND, 96, term, 8), WIRE_DROP_absurd_term);
        assert_int_equal(decode_changed_frame(WIRE_ENTRY, 104, term, 8), WIRE_DROP_absurd_term);
        assert_int_equal(decode_changed_frame(WIRE_ACK, 96, term, 8), WIRE_DROP_absurd_term);
        assert_int_equal(decode_changed_frame(WIRE_TIMEOUT_NOW, 88, term, 8),
                         WIRE_DROP_absurd_term);
    }
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 56, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_REQUEST, 56, 1, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 56, (1ull << 63) - 1, 8), WIRE_DROP_ok);
}

static void message_with_a_bad_field_is_dropped(void **state)
{
    (void)state;
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 88, (1ull << 63) - 1, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 88, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 96, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE, 96, 1ull << 63, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE_REPLY, 88, 2, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_PRE_VOTE_REPLY, 95, 1, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_VOTE_REPLY, 95, 0x21, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_APPEND, 112, (1ull << 62) - 1, 8), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_APPEND, 112, 1ull << 62, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ACK, 92, 16, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ACK, 94, ENTRY_FRAME_BYTES_MIN - 1, 2),
                     WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ACK, 94, FRAME_BYTES_MAX + 1, 2),
                     WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ACK, 94, 0, 2), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_ACK, 94, FRAME_BYTES_MAX, 2), WIRE_DROP_ok);
    assert_int_equal(decode_changed_frame(WIRE_PROBE, 92, 0, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_PROBE, 93, 1, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_PROBE, 95, 1, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ACK, 120, 1ull << 62, 8),
                     WIRE_DROP_bad_field);                                            /* durable */
    assert_int_equal(decode_changed_frame(WIRE_ACK, 136, 1, 1), WIRE_DROP_bad_field); /* credit */
    assert_int_equal(decode_changed_frame(WIRE_ACK, 136, 1ull << 63, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ACK, 144, 1, 1), WIRE_DROP_bad_field); /* space */
    assert_int_equal(decode_changed_frame(WIRE_ACK, 92, 0, 1) == WIRE_DROP_ok,
                     decode_changed_frame(WIRE_ACK, 92, 3, 1) == WIRE_DROP_ok);
    assert_int_not_equal(decode_changed_frame(WIRE_ACK, 92, 0, 1),
                         decode_changed_frame(WIRE_ACK, 92, 4, 1)); /* missing */
}

/* Kinds without a payload. */
static void payload_of_a_kind_without_one_is_dropped(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 47);
    uint8_t bytes[FRAME_BYTES_MAX] = {0};
    for (uint32_t k = 0; k < frame_kind_count; k++) {
        struct wire_self self;
        uint32_t frame_bytes = encode_random_frame(&prng, frame_kinds[k], bytes, &self);
        if (frame_bytes != wire_head_bytes(frame_kinds[k])) {
            continue;
        }
        memset(bytes + frame_bytes, 0, 8);
        frame_bytes += 8;
        bytes[12] = (uint8_t)frame_bytes;
        bytes[13] = (uint8_t)(frame_bytes >> 8);
        frame_reseal(bytes, frame_bytes);
        enum wire_reason reason = frame_decode(&self, bytes, frame_bytes);
        bool carries = frame_kinds[k] == WIRE_ENTRY || frame_kinds[k] == WIRE_READ_REPLY ||
                       frame_kinds[k] == WIRE_REPAIR_ENTRY ||
                       frame_kinds[k] == WIRE_SESSIONS_REPLY || frame_kinds[k] == WIRE_SNAPSHOT ||
                       frame_kinds[k] == WIRE_MEMBERS_REPLY || frame_kinds[k] == WIRE_CHANGE ||
                       frame_kinds[k] == WIRE_POSITION_REPLY || frame_kinds[k] == WIRE_ACK;
        assert_int_equal(reason, carries ? WIRE_DROP_bad_field : WIRE_DROP_wrong_length);
    }
}

/* Decode the fragment at `offset` of an entry that is split into fragments of `fragment_bytes`. */
static enum wire_reason decode_entry(struct wire_entry entry, uint32_t payload_bytes)
{
    static const uint8_t payload[FRAME_BYTES_MAX];
    struct wire_frame frame = {
        .header = {.kind = WIRE_ENTRY,
                   .from = 1,
                   .to = 2,
                   .cluster = 5,
                   .from_store = 1,
                   .from_incarnation = 1,
                   .term = 9},
        .payload = payload,
        .payload_bytes = payload_bytes,
    };
    frame.entry = entry;
    uint8_t bytes[FRAME_BYTES_MAX];
    struct wire_self self = {.cluster = 5, .node = 2, .peers = 2};
    return frame_decode(&self, bytes, frame_write(&frame, bytes));
}

static struct wire_entry valid_entry(void)
{
    return (struct wire_entry){
        .fragment_bytes = 1312,
        .pages = 2,
        .used_bytes = 5000,
        .id = {.term = 9, .index = 3},
        .previous_term = 9,
        .position = 0x5000,
        .last_mark = {.position = 0x6001, .term_low = 9},
    };
}

static void all_fragments_of_an_entry_but_the_last_are_full(void **state)
{
    (void)state;
    struct wire_entry entry = valid_entry(); /* 4936 bytes: 1312 * 3 + 1000. */
    assert_int_equal(decode_entry(entry, 1312), WIRE_DROP_ok);
    assert_int_equal(decode_entry(entry, 0), WIRE_DROP_ok);
    assert_int_equal(decode_entry(entry, 1311), WIRE_DROP_bad_field);
    assert_int_equal(decode_entry(entry, 1313), WIRE_DROP_bad_field);
    entry.offset = 1312;
    assert_int_equal(decode_entry(entry, 1312), WIRE_DROP_ok);
    assert_int_equal(decode_entry(entry, 0), WIRE_DROP_bad_field);
    entry.offset = 1320;
    assert_int_equal(decode_entry(entry, 1312), WIRE_DROP_bad_field);
    entry.offset = 3936;
    assert_int_equal(decode_entry(entry, 1000), WIRE_DROP_ok);
    assert_int_equal(decode_entry(entry, 1008), WIRE_DROP_bad_field);
    assert_int_equal(decode_entry(entry, 992), WIRE_DROP_bad_field);
    entry.offset = 5248;
    assert_int_equal(decode_entry(entry, 1000), WIRE_DROP_bad_field);
    entry.offset = UINT32_MAX / 1312 * 1312;
    assert_int_equal(decode_entry(entry, 1312), WIRE_DROP_bad_field);
}

static void entry_with_a_bad_field_is_dropped(void **state)
{
    (void)state;
    struct wire_entry entry = valid_entry();
    struct {
        uint32_t used_bytes;
        uint8_t pages;
        bool fits;
    } sizes[] = {
        {4096, 2, false}, {4097, 2, true},  {8176, 2, true},   {8177, 2, false},   {5000, 3, false},
        {5000, 1, false}, {5000, 0, false}, {65520, 16, true}, {65520, 17, false}, {159, 1, false},
    };
    for (uint32_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        uint64_t last_page = sizes[i].pages - 1u;
        entry.used_bytes = sizes[i].used_bytes;
        entry.pages = sizes[i].pages;
        entry.last_mark.position = (0x5000 + last_page * PAGE_BYTES) | last_page;
        enum wire_reason expected = sizes[i].fits ? WIRE_DROP_ok : WIRE_DROP_bad_field;
        assert_int_equal(decode_entry(entry, 1312), expected);
    }
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 92, 1024 - 8, 2), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 92, FRAME_BYTES_MAX + 8, 2),
                     WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 92, 1025, 2), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 95, 1, 1), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 104, 0, 8), WIRE_DROP_bad_field); /* term */
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 104, 1ull << 62, 8),
                     WIRE_DROP_bad_field);                                              /* above */
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 112, 0, 8), WIRE_DROP_bad_field); /* index */
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 112, 1ull << 63, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 120, 1ull << 62, 8),
                     WIRE_DROP_bad_field); /* previous */
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 120, 0, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 128, 1, 1),
                     WIRE_DROP_bad_field); /* position */
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 136, 1ull << 63, 8), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 144, 0xff, 1),
                     WIRE_DROP_bad_field); /* mark */
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 152, 0, 4), WIRE_DROP_bad_field);
    assert_int_equal(decode_changed_frame(WIRE_ENTRY, 156, 0x12345678, 4), WIRE_DROP_ok);
}

static void random_bytes_with_a_correct_checksum_are_decoded_safely(void **state)
{
    (void)state;
    uint64_t seed = 48;
    printf("seed %llu\n", (unsigned long long)seed);
    struct prng prng;
    prng_init(&prng, seed);
    uint8_t bytes[FRAME_BYTES_MAX];
    uint32_t taken = 0;
    for (uint32_t round = 0; round < 100000; round++) {
        struct wire_self self;
        uint32_t frame_bytes =
            encode_random_frame(&prng, frame_kinds[round % frame_kind_count], bytes, &self);
        uint32_t changes = (uint32_t)prng_between(&prng, 1, 4);
        for (uint32_t i = 0; i < changes; i++) {
            bytes[prng_below(&prng, frame_bytes)] = (uint8_t)prng_next(&prng);
        }
        frame_reseal(bytes, frame_bytes);
        struct wire_frame out;
        struct wire_counters counters = {0};
        if (wire_decode(&self, bytes, frame_bytes, &out, &counters) == WIRE_DROP_ok) {
            uint8_t again[FRAME_BYTES_MAX];
            assert_int_equal(frame_write(&out, again), frame_bytes);
            assert_memory_equal(again, bytes, frame_bytes);
            taken++;
        }
    }
    assert_true(taken > 0);
}

static void ack_becomes_the_append_reply_of_the_core(void **state)
{
    (void)state;
    struct wire_frame frame = {
        .header = {.kind = WIRE_ACK,
                   .from = 1,
                   .to = 2,
                   .from_store = 3,
                   .from_incarnation = 4,
                   .term = 9,
                   .token = 6},
        .ack = {.stream_number = 5,
                .matched = true,
                .hint = {1, 2},
                .verified_index = 8,
                .durable_index = 7},
    };
    struct raft_message message;
    wire_ack_message(&frame, &message);
    assert_int_equal(message.kind, RAFT_APPEND_REPLY);
    assert_int_equal(message.from, 1);
    assert_int_equal(message.to, 2);
    assert_int_equal(message.from_store, 3);
    assert_int_equal(message.from_incarnation, 4);
    assert_int_equal(message.term, 9);
    assert_int_equal(message.token, 6);
    assert_int_equal(message.append_reply.stream_number, 5);
    assert_true(message.append_reply.matched);
    assert_false(message.append_reply.bootstrapped);
    assert_int_equal(message.append_reply.hint.term, 1);
    assert_int_equal(message.append_reply.verified_index, 8);
    assert_int_equal(message.append_reply.durable_index, 7);
    frame.header.kind = WIRE_APPEND;
    expect_assert_failure(wire_ack_message(&frame, &message));
}

static void fragment_size_follows_the_frame_size(void **state)
{
    (void)state;
    assert_int_equal(wire_fragment_bytes(1472), 1312);
    assert_int_equal(wire_fragment_bytes(FRAME_BYTES_MAX), 8032);
    assert_int_equal(wire_fragment_bytes(1184), 1024);
    expect_assert_failure(wire_fragment_bytes(1183));
    expect_assert_failure(wire_fragment_bytes(FRAME_BYTES_MAX + 8));
    assert_int_equal(wire_request_bytes(1472), 1344);
    assert_int_equal(wire_head_bytes(WIRE_ACK), 184);
    expect_assert_failure(wire_head_bytes((enum wire_kind)14));
}

static void gaps_of_an_ack_must_rise_within_the_window(void **state)
{
    (void)state;
    static const struct wire_gap seconds[] = {
        {3, REASSEMBLY_MAX - 2, 1}, /* The valid one. */
        {3, REASSEMBLY_MAX - 1, 1}, {2, 1, 1}, {3, 0, 1}, {3, 1, 0}, {UINT32_MAX, 2, 1}};
    const struct wire_self self = {.cluster = 7, .incarnation = 1, .node = 2, .peers = 1u << 1};
    for (uint32_t i = 0; i < sizeof seconds / sizeof seconds[0]; i++) {
        static alignas(8) uint8_t data[FRAME_BYTES_MAX];
        const struct wire_gap gaps[] = {{1, 2, 5}, seconds[i]};
        const struct wire_frame frame = {
            .header = {.kind = WIRE_ACK,
                       .from = 1,
                       .to = 2,
                       .cluster = 7,
                       .from_store = 1,
                       .from_incarnation = 1,
                       .to_incarnation = 1,
                       .term = 1},
            .ack = {.matched = true, .echo = 9},
            .payload = (const uint8_t *)gaps,
            .payload_bytes = sizeof gaps,
        };
        uint32_t frame_bytes = frame_write(&frame, data);
        assert_int_equal(frame_decode(&self, data, frame_bytes),
                         i == 0 ? WIRE_DROP_ok : WIRE_DROP_bad_field);
        data[frame_bytes - 1] ^= 1;
        assert_int_equal(frame_decode(&self, data, frame_bytes), WIRE_DROP_wrong_crc);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(repair_frame_with_a_bad_field_is_dropped),
        cmocka_unit_test(every_kind_is_decoded_as_it_was_encoded),
        cmocka_unit_test(frame_with_any_flipped_bit_in_its_head_is_dropped),
        cmocka_unit_test(frame_of_any_other_length_is_dropped),
        cmocka_unit_test(frame_that_ends_in_its_fixed_part_is_dropped_as_short),
        cmocka_unit_test(frame_with_a_foreign_header_is_dropped_with_its_reason),
        cmocka_unit_test(frame_in_the_wrong_direction_is_dropped),
        cmocka_unit_test(only_a_vote_may_belong_to_a_transfer),
        cmocka_unit_test(timeout_now_names_an_entry),
        cmocka_unit_test(terms_out_of_range_have_their_own_reason),
        cmocka_unit_test(message_with_a_bad_field_is_dropped),
        cmocka_unit_test(payload_of_a_kind_without_one_is_dropped),
        cmocka_unit_test(all_fragments_of_an_entry_but_the_last_are_full),
        cmocka_unit_test(entry_with_a_bad_field_is_dropped),
        cmocka_unit_test(random_bytes_with_a_correct_checksum_are_decoded_safely),
        cmocka_unit_test(ack_becomes_the_append_reply_of_the_core),
        cmocka_unit_test(fragment_size_follows_the_frame_size),
        cmocka_unit_test(gaps_of_an_ack_must_rise_within_the_window),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
