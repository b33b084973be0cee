/* test_client_deposed.c: clients that a deposed leader answers with an outdated epoch. */
#include "engine/client/lock/lock.h"
#include "engine/client/writer/family.h"
#include "engine/client/writer/writer_internal.h"
#include "tests/support/client/client_world.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint64_t LEASE_NS = 400'000'000;

/* The former leader has missed the opening of the session, and its answer arrives first. */
static void child_does_not_believe_a_deposed_leader_that_lacks_the_session(void **state)
{
    (void)state;
    static struct family family;
    struct client_world *c = client_world_open(world_open(FRAME_BYTES_USUAL, 0), 1, 1);
    struct writer *writer = c->clients[0].writer;
    const uint32_t former = world_leader(c->w);
    world_begin_transfer(c->w, former, RAFT_NO_NODE);
    (void)world_other_leader(c->w, former);
    writer->config.family = &family;
    writer->config.name_bytes = 5;
    memcpy(writer->name, "named", 5);
    client_set_leader(c->clients[0].client, (uint8_t)(world_wait_leader(c->w) + 1));
    client_world_append(c, 1, 100);

    writer->opened_in.term = 0; /* As if the leader's status had come after its reply to OPEN. */
    c->routes_to_first = true;
    writer_abandon(writer, client_id(c->clients[0].client) + 1, false, nullptr, nullptr);
    writer_open(writer, c->w->now_ns);
    client_set_leader(c->clients[0].client, (uint8_t)(former + 1));
    const struct wire_frame reply = {
        .header = {.kind = WIRE_OPEN_REPLY,
                   .from = (uint8_t)(former + 1),
                   .token = writer->opening.token},
        .open_reply = {.status = WIRE_FENCED},
    };
    writer_receive_open_reply(writer, &reply, c->w->now_ns);
    assert_int_equal(writer_state(writer), WRITER_OPENING);
    client_world_append(c, 2, 100);
    assert_int_equal(writer_epoch(writer), 2);
    client_world_close(c);
}

static void step_lock(struct client_world *c, struct lock *lock)
{
    client_world_step(c);
    (void)client_poll(c->clients[0].client, c->w->now_ns);
    (void)lock_poll(lock, c->w->now_ns);
}

/* The former leader has missed the acquisition, and answers this request of the holder. */
static void hold_and_release(enum lock_step step)
{
    struct lock lock = {0};
    struct client_world *c = client_world_open_watching(world_open(FRAME_BYTES_USUAL, 0), 1);
    struct client *client = c->clients[0].client;
    const uint8_t former = (uint8_t)(world_leader(c->w) + 1);
    world_begin_transfer(c->w, former - 1u, RAFT_NO_NODE);
    (void)world_other_leader(c->w, former - 1u);
    c->routes_to_first = true; /* Replies name the owner. */
    const struct lock_config config = {client, c->clients[0].writer, LEASE_NS, 10 * LEASE_NS, 1};
    lock_acquire(&lock, &config, "job", c->w->now_ns);
    bool has_answered = false;
    while (lock_is_active(&lock)) {
        step_lock(c, &lock);
        if (!has_answered && lock.step == step && lock.swap.first_sent_ns != 0) {
            const struct wire_frame reply = {
                .header = {.kind = WIRE_OPEN_REPLY, .from = former, .token = lock.swap.token},
                .open_reply = {.status = WIRE_FENCED},
            };
            client_set_leader(client, former);
            epoch_swap_receive(&lock.swap, client, &reply, c->w->now_ns);
            assert_false(lock.swap.answered);
            assert_int_not_equal(client_leader(client), former);
            has_answered = true;
        }
        if (lock.state == LOCK_HELD && c->w->now_ns > lock.begun_ns + 2 * LEASE_NS) {
            lock_release(&lock, c->w->now_ns);
        }
    }
    assert_true(has_answered);
    assert_int_equal(lock.end, LOCK_END_RELEASED);
    assert_int_equal(lock.swap.reply.epoch, 2);
    client_world_close(c);
}

static void holder_does_not_believe_a_deposed_leader_that_lacks_its_epochs(void **state)
{
    (void)state;
    hold_and_release(LOCK_STEP_RENEW);
    hold_and_release(LOCK_STEP_CHECK_OWNER);
    hold_and_release(LOCK_STEP_FREE);
}

/* The client's leader is deposed and elected again, so the client knows an outdated term of it. */
static void acquisition_learns_the_term_of_a_reelected_leader(void **state)
{
    (void)state;
    struct lock lock = {0};
    struct client_world *c = client_world_open_watching(world_open(FRAME_BYTES_USUAL, 0), 1);
    struct client *client = c->clients[0].client;
    struct client_term known = {0};
    client_world_append(c, 1, 100);
    client_raise_term(client, &known);
    const uint32_t leader = world_leader(c->w);
    world_begin_transfer(c->w, leader, RAFT_NO_NODE);
    const uint32_t other = world_other_leader(c->w, leader);
    world_begin_transfer(c->w, other, (uint8_t)(leader + 1));
    assert_int_equal(world_other_leader(c->w, other), leader);
    assert_int_not_equal(known.term, 0);

    c->routes_to_first = true;
    const struct lock_config config = {client, c->clients[0].writer, LEASE_NS, 10 * LEASE_NS, 1};
    lock_acquire(&lock, &config, "job", c->w->now_ns);
    while (lock.state == LOCK_WAITING) {
        step_lock(c, &lock);
    }
    assert_int_equal(lock.state, LOCK_HELD);
    assert_int_equal(lock.swapped_in.term, known.term + 2);
    client_world_close(c);
}

/* A higher term that stayed from an earlier session would make a child doubt every leader. */
static void new_session_forgets_the_term_of_the_one_before(void **state)
{
    (void)state;
    struct client_world *c = client_world_open_watching(world_open(FRAME_BYTES_USUAL, 0), 1);
    struct writer *writer = c->clients[0].writer;
    client_world_append(c, 1, 100);
    const uint32_t term = writer->opened_in.term;
    assert_int_not_equal(term, 0);

    writer->opened_in.term = term + 5;
    c->routes_to_first = true;
    writer_reopen(writer, client_id(c->clients[0].client) + 1);
    client_world_append(c, 2, 100);
    assert_int_equal(writer->opened_in.term, term);
    client_world_close(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(child_does_not_believe_a_deposed_leader_that_lacks_the_session),
        cmocka_unit_test(holder_does_not_believe_a_deposed_leader_that_lacks_its_epochs),
        cmocka_unit_test(acquisition_learns_the_term_of_a_reelected_leader),
        cmocka_unit_test(new_session_forgets_the_term_of_the_one_before),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
