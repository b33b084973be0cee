/* batcher_fixture.h: a batcher on the leader of a cluster of one. The test decides when its disk is
 * done. */
#ifndef TESTS_SUPPORT_REQUESTS_BATCHER_FIXTURE_H
#define TESTS_SUPPORT_REQUESTS_BATCHER_FIXTURE_H

#include "engine/replica/requests/batcher.h"
#include "tests/support/loop_nic.h"

constexpr uint32_t BATCHER_CLUSTER = 5;
constexpr uint32_t BATCHER_CLIENT = 9; /* The client's random id. */

struct batcher_fixture {
    struct mem mem;
    struct loop_net net;
    struct raft *raft;
    struct log log;
    struct batcher batcher;
    struct sessions sessions;
    struct outbox outbox;
    struct replica_counters counters;
    struct replica_context context;
    uint64_t now_ns;
    uint64_t sequence;
};

/* For cmocka. The leader accepts proposals, and no entry is open. */
int batcher_setup(void **state);
int batcher_teardown(void **state);

/* Execute the core's effects. Writes to the log become durable only with `durable`. */
void batcher_drain(struct batcher_fixture *f, bool durable);

/* Seal the open entry: always, or only if the gate allows it. */
void batcher_fixture_seal(struct batcher_fixture *f);
bool batcher_seal_if_allowed(struct batcher_fixture *f);

/* Pass a frame of a client to the batcher, and seal the open entry first if necessary. */
void batcher_fixture_receive(struct batcher_fixture *f, const struct wire_frame *frame);

/* Receive the client's next frame. Returns false if there is none. */
bool batcher_fixture_reply(struct batcher_fixture *f, struct wire_frame *answer);

#endif
