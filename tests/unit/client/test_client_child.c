/* test_client_child.c: the writer of a child of fork(), and real replicas. */
#include "engine/client/writer/family.h"
#include "engine/client/writer/writer_internal.h"
#include "tests/support/client/client_world.h"
#include "tests/support/cmocka.h"

#include <string.h>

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
    c->id_shift = 1;
    writer_abandon(writer, client_id(c->clients[0].client) + 1, false, NULL, NULL);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(child_does_not_believe_a_deposed_leader_that_lacks_the_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
