/* test_client_full.c: a record that a writer reports as refused by a full log never commits, also
 * if a copy of its request arrives when there is room again. */
#include "tests/support/client/client_world.h"
#include "tests/support/log_space.h"

constexpr uint32_t RECORD_BYTES = 100;

static void run(struct client_world *c, uint32_t steps)
{
    for (uint32_t i = 0; i < steps; i++) {
        client_world_step(c);
    }
}

static uint64_t end_offset(struct client_world *c)
{
    return status_of(c->w, world_wait_leader(c->w)).log_end_offset;
}

/* Two writers have their sessions, and the log is full. */
static struct client_world *open_full(void)
{
    struct client_world *c = client_world_open(world_open(FRAME_BYTES_USUAL, 0), 2, 1);
    client_world_append(c, 1, RECORD_BYTES);
    run(c, 100);
    (void)fill(c->w, 1000);
    c->clients[0].may_fail = true;
    return c;
}

static void offer(struct client_world *c, uint32_t number)
{
    static const uint8_t payload[RECORD_BYTES];
    const struct client_record record = {.payload = payload, .bytes = sizeof payload};
    assert_int_equal(writer_append(c->clients[number].writer, &record, 1), 1);
}

static void finish(struct client_world *c, uint32_t number)
{
    while (writer_pending(c->clients[number].writer) > 0) {
        client_world_step(c);
    }
}

/* The first writer appends a record. Returns a copy of the request, which the link may lose. */
static struct link_frame append_and_copy(struct client_world *c, bool is_lost)
{
    struct linked_client *linked = &c->clients[0];
    uint64_t sent = writer_counters(linked->writer)->requests_sent;
    offer(c, 0);
    c->frames_per_step = 0;
    while (writer_counters(linked->writer)->requests_sent == sent) {
        client_world_step(c);
    }
    struct link_frame copy = linked->out.frames[(linked->out.tail - 1) % LINK_QUEUE_FRAMES];
    linked->out.tail -= is_lost;
    c->frames_per_step = RX_BURST_MAX;
    finish(c, 0);
    assert_int_equal(linked->failure.status, WIRE_FULL);
    return copy;
}

static void deliver(struct client_world *c, const struct link_frame *frame)
{
    struct link_queue *out = &c->clients[0].out;
    out->frames[out->tail++ % LINK_QUEUE_FRAMES] = *frame;
    run(c, 200);
}

static void make_room(struct client_world *c)
{
    struct wire_frame frame = {.header = {.kind = WIRE_TRIM, .token = 1}, .trim = {100}};
    world_ask(c->w, world_wait_leader(c->w), &frame);
    world_run_by(c->w, 100, WORLD_MS);
    assert_int_equal(fill(c->w, 1), 1);
}

static void late_copy_of_a_refused_request_is_accepted_by_no_leader(void **state)
{
    (void)state;
    for (uint32_t is_repeated = 0; is_repeated < 2; is_repeated++) {
        struct client_world *c = open_full();
        struct link_frame copy = append_and_copy(c, is_repeated);
        assert_int_equal(c->clients[0].failure.result, WRITER_REJECTED);
        make_room(c);
        uint64_t end = end_offset(c);
        deliver(c, &copy);
        for (uint32_t i = 0; i < WORLD_NODES; i++) { /* Until the same node leads again. */
            transfer_away(c->w);
            deliver(c, &copy);
        }
        assert_int_equal(end_offset(c), end);
        client_world_close(c);
    }
}

static void writer_that_was_not_refused_goes_on_after_a_trim(void **state)
{
    (void)state;
    struct client_world *c = open_full();
    (void)append_and_copy(c, false);
    make_room(c);
    offer(c, 1);
    finish(c, 1);
    assert_int_equal(c->clients[1].committed, 2);
    client_world_close(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(late_copy_of_a_refused_request_is_accepted_by_no_leader),
        cmocka_unit_test(writer_that_was_not_refused_goes_on_after_a_trim),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
