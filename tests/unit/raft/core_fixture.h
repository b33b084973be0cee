/* core_fixture.h: one Raft core under test.
 *
 * The core is node 1. The test plays the other nodes, the disk and the clock: it passes events,
 * reads the effects of the last core_drain(), and reports writes as durable. A test program has one
 * core at a time.
 */
#ifndef TESTS_UNIT_RAFT_CORE_FIXTURE_H
#define TESTS_UNIT_RAFT_CORE_FIXTURE_H

#include "engine/raft/quorum.h"
#include "engine/raft/raft.h"
#include "tests/support/cmocka.h"

constexpr uint32_t ELECTION_MIN_NS = 100;
constexpr uint32_t ELECTION_MAX_NS = 200;
constexpr uint32_t HEARTBEAT_NS = 10;
constexpr uint32_t SELF = 1;
constexpr uint32_t EFFECTS_MAX = 256;

struct core {
    struct raft *raft;
    uint64_t now_ns;
    struct raft_config config;
    struct raft_recovered recovered;
    struct raft_term_run runs[32];
    struct raft_effect effects[EFFECTS_MAX]; /* Of the last core_drain(). */
    uint32_t effect_count;
};
extern struct core core;

/* One test of a program's list. */
#define CORE_TEST(test, setup) ((struct CMUnitTest){#test, test, setup, core_teardown, nullptr})

/* Set-ups: a cluster of this many voters. Node 1 starts in term 2 with the entries (1,1), (1,2) and
 * (2,3), and knows of no leader. */
int core_one_node(void **state);
int core_three_nodes(void **state);
int core_five_nodes(void **state);
/* The same with a joint configuration: voters 1, 2 and 3, outgoing voters 1, 4 and 5. */
int core_joint_nodes(void **state);
/* Three voters on their first start, with empty logs. */
int core_three_new_nodes(void **state);
int core_teardown(void **state);

/* For tests that start otherwise: prepare one of these, change core.config or core.recovered, and
 * start. Nodes 1 to voter_count vote. */
void core_prepare(uint8_t voter_count);
void core_prepare_empty(uint8_t voter_count);
void core_prepare_log(uint8_t voter_count, const uint64_t *terms, uint32_t count);
void core_start(void);

/* Pass an event. */
enum raft_result core_step(const struct raft_event *event);
void core_event(enum raft_event_kind kind);
void core_receive(const struct raft_message *m);
enum raft_result core_entry(uint8_t from, struct entry_id id, uint64_t previous_term);
enum raft_result core_propose(const struct raft_configuration *configuration);
void core_trim(struct entry_id start);
void core_transfer(uint8_t to);
void core_log_durable(uint64_t epoch, uint64_t index);
void core_truncate_durable(uint64_t epoch);
void core_state_durable(void); /* The WRITE_STATE of the last drain. */

/* Let time pass, then tick. */
void core_elapse(uint64_t ns);
void core_time_out(void);         /* Up to the core's deadline. */
void core_lose_time(uint64_t ns); /* The node does not run meanwhile, and does not tick. */

/* Read the effects that are due. */
void core_drain(void);
/* The same, and complete every write until nothing is due. The effects of all drains are kept. */
void core_settle(void);
/* The last one of that kind, or nullptr. */
const struct raft_effect *core_effect(enum raft_effect_kind kind);
const struct raft_message *core_sent(enum raft_message_kind kind, uint8_t to);
uint32_t core_count(enum raft_effect_kind kind);

/* Messages to node 1. */
struct raft_message core_message(enum raft_message_kind kind, uint8_t from, uint64_t term);
struct raft_message core_vote_request(uint8_t from, uint64_t term, struct entry_id last);
struct raft_message core_append(uint8_t from, struct entry_id prev);
struct raft_message core_reply(const struct raft_message *request, bool granted);
struct raft_message
core_ack(const struct raft_message *append, bool matched, uint64_t durable_index);

/* Node 1 receives the grant of `from` for its last PRE_VOTE or VOTE. */
void core_grant(enum raft_message_kind request, uint8_t from);
/* `from` acknowledges up to `index` in reply to the last APPEND to it. */
void core_acknowledge(uint8_t from, uint64_t index);
/* Node 1 receives a reply to `append`. */
void core_answer(const struct raft_message *append, bool matched, uint64_t durable_index);

/* Node 1 follows `leader` in `term`, whose log ends with (2,3). */
void core_follow(uint8_t leader, uint64_t term);
/* Node 1 begins a pre-vote, is a candidate with a durable vote, or leads and its first entry is
 * durable. The effects of the last settling are kept. */
void core_pre_campaign(void);
void core_campaign(void);
void core_lead(void);
/* Node 1 leads, and its first entry of the term is committed, with index 4. */
void core_lead_and_commit(void);
/* A leader's next heartbeat: the APPEND to `to`. */
struct raft_message core_heartbeat(uint8_t to);
/* All peers acknowledge up to `index` in reply to the next heartbeat. */
void core_acks(uint64_t index);

static inline struct entry_id id(uint64_t term, uint64_t index)
{
    return (struct entry_id){term, index};
}

static inline void assert_id(struct entry_id found, uint64_t term, uint64_t index)
{
    assert_int_equal(found.term, term);
    assert_int_equal(found.index, index);
}

#endif
