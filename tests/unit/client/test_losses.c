/* test_losses.c: the table of losses against a plain list, and beyond its bounds. */
#include "engine/base/prng.h"
#include "engine/client/losses.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t DRAWN_TAGS = 3000;
constexpr uint64_t DRAWN_CALLERS = 5;

static struct losses losses;

static int end(void **state)
{
    (void)state;
    losses_fini(&losses);
    losses = (struct losses){0};
    return 0;
}

/* Losses with different details never share an entry. */
static void add(uint64_t caller, uint64_t tag, uint64_t detail)
{
    const struct thole_loss loss = {.caller = caller,
                                    .tag = tag,
                                    .detail = detail,
                                    .count = 1,
                                    .outcome = detail == 1 ? THOLE_UNKNOWN : THOLE_REFUSED};
    losses_add(&losses, &loss, detail == 1 ? "unknown" : "refused", LOSS_OF_PROGRAM);
}

static struct thole_loss find(uint64_t caller)
{
    struct thole_loss loss = {.caller = caller};
    const char *text = losses_find(&losses, &loss);
    assert_int_equal(text != nullptr, loss.count > 0);
    loss.mark = losses.mark;
    return loss;
}

/* Returns the number of losses. */
static uint64_t flush(uint64_t caller)
{
    const struct thole_loss loss = find(caller);
    losses_release(&losses, caller, loss.mark);
    return loss.count;
}

/* ---- The model ---- */

/* By tag. */
static struct modelled {
    uint64_t caller;
    bool is_unknown;
    bool counts_for_own;
    bool counts_for_all;
} model[DRAWN_TAGS];

static bool counts_for(const struct modelled *loss, uint64_t caller)
{
    return loss->counts_for_all ||
           (loss->counts_for_own && (loss->caller == caller || caller == THOLE_ANY_CALLER));
}

static uint64_t check_verdict(uint64_t caller, uint32_t tag_end)
{
    const struct thole_loss found = find(caller);
    uint64_t count = 0;
    bool has_unknown = false;
    for (uint32_t tag = 0; tag < tag_end; tag++) {
        count += counts_for(&model[tag], caller);
        has_unknown |= counts_for(&model[tag], caller) && model[tag].is_unknown;
    }
    assert_int_equal(found.count, count);
    assert_int_equal(found.has_unknown, has_unknown);
    if (count > 0) {
        assert_true(counts_for(&model[found.tag], caller));
        assert_int_equal(found.outcome == THOLE_UNKNOWN, model[found.tag].is_unknown);
    }
    return found.mark;
}

static void run_drawn(uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    uint64_t marks[DRAWN_CALLERS] = {0};
    uint32_t covered[DRAWN_CALLERS] = {0}; /* The tags of the caller's last verdict. */
    const uint64_t choice_count = 8 + prng_below(&prng, 1u << prng_below(&prng, 12));
    for (uint32_t tag = 0; tag < DRAWN_TAGS;) {
        const uint64_t caller = prng_below(&prng, DRAWN_CALLERS);
        const uint64_t choice = prng_below(&prng, choice_count);
        const uint64_t old_tag = tag - prng_below(&prng, tag < 100 ? tag + 1 : 100);
        if (choice == 0) {
            marks[caller] = check_verdict(caller, tag);
            covered[caller] = tag;
        } else if (choice == 1) {
            losses_release(&losses, caller, marks[caller]);
            for (uint32_t i = 0; i < covered[caller]; i++) {
                model[i].counts_for_all = false;
                model[i].counts_for_own &= model[i].caller != caller;
            }
        } else if (choice == 2) {
            (void)check_verdict(THOLE_ANY_CALLER, tag);
        } else if (choice == 3 && old_tag < tag && model[old_tag].counts_for_own) {
            add(model[old_tag].caller, old_tag, 2);
        } else if (choice % 3 == 1) {
            losses_notice(&losses, old_tag, false);
            model[old_tag] = (struct modelled){0};
        } else {
            model[tag] = (struct modelled){caller, prng_below(&prng, 9) == 0, caller != 0, true};
            add(caller, tag, model[tag].is_unknown);
            tag++;
        }
    }
    for (uint64_t caller = 0; caller < DRAWN_CALLERS; caller++) {
        (void)check_verdict(caller, DRAWN_TAGS);
    }
}

static void drawn_calls_agree_with_a_plain_list(void **state)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        memset(model, 0, sizeof model);
        run_drawn(seed);
        (void)end(state);
    }
}

/* ---- Bounds ---- */

static void equal_losses_beyond_the_bound_can_all_be_noticed(void **state)
{
    (void)state;
    for (uint64_t tag = 0; tag < 2ull * LOSS_ENTRIES_MAX; tag++) {
        add(1 + tag % 4, tag, 0);
    }
    assert_int_equal(find(1).count, 2ull * LOSS_ENTRIES_MAX);
    for (uint64_t tag = 0; tag < 2ull * LOSS_ENTRIES_MAX; tag++) {
        losses_notice(&losses, tag, false);
    }
    assert_int_equal(find(THOLE_ANY_CALLER).count, 0);
    assert_null(losses.table);
}

static void merged_losses_keep_their_callers_and_their_first(void **state)
{
    (void)state;
    add(1, 0, 1);
    const uint64_t old_mark = find(1).mark;
    for (uint64_t tag = 1; tag <= LOSS_ENTRIES_MAX; tag++) {
        add(1 + tag % 2, tag, 2 + tag);
    }
    losses_release(&losses, 1, old_mark);
    assert_int_equal(flush(3), LOSS_ENTRIES_MAX + 1);
    assert_int_equal(flush(3), 0);
    assert_true(find(1).has_unknown);
    assert_false(find(2).has_unknown);
    assert_int_equal(find(2).tag, 1);
    assert_int_equal(flush(2), LOSS_ENTRIES_MAX / 2);
    assert_int_equal(flush(1), LOSS_ENTRIES_MAX / 2 + 1);
    assert_int_equal(find(THOLE_ANY_CALLER).count, 0);
}

static void summary_of_too_many_callers_fails_one_flush_of_each(void **state)
{
    (void)state;
    for (uint64_t caller = 10; caller <= 10 + LOSS_ENTRIES_MAX; caller++) {
        add(caller, caller * 64, 0);
    }
    assert_int_equal(losses.summary.count, LOSS_ENTRIES_MAX);
    assert_int_equal(flush(1), LOSS_ENTRIES_MAX + 1);
    assert_int_equal(flush(1), 0);
    assert_int_equal(flush(20 + LOSS_ENTRIES_MAX), 0);
    for (uint64_t caller = 10; caller <= 10 + LOSS_ENTRIES_MAX; caller += 256) {
        assert_true(flush(caller) > 0);
        assert_int_equal(flush(caller), 0);
    }
    assert_int_equal(flush(10), 0);
    assert_true(find(THOLE_ANY_CALLER).count > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(drawn_calls_agree_with_a_plain_list, end),
        cmocka_unit_test_teardown(equal_losses_beyond_the_bound_can_all_be_noticed, end),
        cmocka_unit_test_teardown(merged_losses_keep_their_callers_and_their_first, end),
        cmocka_unit_test_teardown(summary_of_too_many_callers_fails_one_flush_of_each, end),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
