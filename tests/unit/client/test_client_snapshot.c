/* test_client_snapshot.c: a client returns to a snapshot of its memory, after it has appended more.
 */
#include "engine/base/mem_gaps.h"
#include "tests/support/client/client_world.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

/* Client 0 has one record in the snapshot, and then appends `later` ones. With two clients each of
 * these is a run of its own. Returns the outcome of its first record after the return. */
static struct writer_outcome
append_after_return(uint32_t client_count, uint32_t later, uint64_t pause_ns)
{
    struct client_world *c = client_world_open(world_open(FRAME_BYTES_USUAL, 0), client_count, 1);
    struct linked_client *copy = &c->clients[0];
    client_world_append(c, 1, 8);
    void *snapshot = malloc(copy->mem.used_bytes);
    assert_non_null(snapshot);
    mem_forget_gaps(copy->mem.base, copy->mem.used_bytes);
    memcpy(snapshot, copy->mem.base, copy->mem.used_bytes);
    for (uint32_t i = 1; i <= later; i++) {
        client_world_append(c, 1 + i, 8);
    }
    memcpy(copy->mem.base, snapshot, copy->mem.used_bytes);
    free(snapshot);
    copy->may_fail = true;
    c->w->now_ns += pause_ns;
    client_world_offer(c, 2, 16);
    for (uint32_t i = 0; writer_pending(copy->writer) > 0; i++) {
        assert_true(i < 100000);
        client_world_step(c);
    }
    assert_int_equal(writer_state(copy->writer), WRITER_OVERTAKEN);
    const struct writer_outcome outcome = copy->failure;
    client_world_close(c);
    return outcome;
}

static void reply_names_a_later_number(void **state)
{
    (void)state;
    assert_int_equal(append_after_return(1, 2, 0).result, WRITER_UNKNOWN);
}

static void session_has_forgotten_a_new_record(void **state)
{
    (void)state;
    assert_int_equal(append_after_return(2, 40, 0).result, WRITER_UNKNOWN);
}

static void session_opens_again_with_a_later_number(void **state)
{
    (void)state;
    assert_int_equal(append_after_return(1, 1, SESSION_IDLE_NS).result, WRITER_UNSENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reply_names_a_later_number),
        cmocka_unit_test(session_has_forgotten_a_new_record),
        cmocka_unit_test(session_opens_again_with_a_later_number),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
