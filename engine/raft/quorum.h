/* quorum.h: sets of node ids, configurations, majorities and quorums, as pure functions.
 *
 * A quorum is a majority of the voters and, while the configuration is joint, also a majority of
 * the outgoing voters (section 4.3). Votes are sets and not counters, so a repeated vote counts
 * once (rule B2).
 */
#ifndef ENGINE_RAFT_QUORUM_H
#define ENGINE_RAFT_QUORUM_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/base/min_max.h"
#include "engine/raft/raft.h"

#include <stdint.h>

static inline raft_set set_of(uint8_t id)
{
    ASSERT(id >= 1);
    ASSERT(id <= NODE_ID_MAX);
    return (raft_set)1 << id;
}

static inline bool set_has(raft_set set, uint8_t id)
{
    return ((set >> id) & 1u) != 0;
}

static inline uint32_t set_count(raft_set set)
{
    return (uint32_t)__builtin_popcountll(set);
}

/* The smallest id; the set must not be empty. */
static inline uint8_t set_first(raft_set set)
{
    ASSERT(set != 0);
    return (uint8_t)__builtin_ctzll(set);
}

static inline raft_set configuration_members(const struct raft_configuration *configuration)
{
    return configuration->voters | configuration->outgoing | configuration->learners;
}

/* The slot of a node in `members`; member_count: it is no member. */
static inline uint32_t configuration_slot(const struct raft_configuration *configuration,
                                          uint8_t id)
{
    uint32_t slot = 0;

    while (slot < configuration->member_count && configuration->members[slot].id != id) {
        slot++;
    }
    return slot;
}

/* The store id that a configuration names for a node; 0 if it names none. */
static inline uint64_t configuration_store(const struct raft_configuration *configuration,
                                           uint8_t id)
{
    uint32_t slot = configuration_slot(configuration, id);

    return slot < configuration->member_count ? configuration->members[slot].store : 0;
}

/* Whether a configuration from a disk or a network can be that of a cluster (rule I8). */
static inline bool configuration_is_valid(const struct raft_configuration *configuration)
{
    raft_set voters = configuration->voters | configuration->outgoing;
    raft_set members = 0;
    uint8_t previous = 0;

    if (configuration->member_count > NODES_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < configuration->member_count; i++) {
        uint8_t id = configuration->members[i].id;
        if (id <= previous || id > NODE_ID_MAX) {
            return false;
        }
        members |= set_of(id);
        previous = id;
    }
    return configuration->voters != 0 && configuration_members(configuration) == members &&
           (voters & configuration->learners) == 0 &&
           set_count(configuration->voters) <= VOTERS_MAX &&
           set_count(configuration->outgoing) <= VOTERS_MAX;
}

/* Remove a node from a configuration that is not joint. */
static inline void configuration_remove(struct raft_configuration *configuration, uint8_t id)
{
    uint32_t slot = configuration_slot(configuration, id);

    ASSERT(slot < configuration->member_count);
    ASSERT(configuration->outgoing == 0);
    for (; slot + 1 < configuration->member_count; slot++) {
        configuration->members[slot] = configuration->members[slot + 1];
    }
    configuration->members[--configuration->member_count] = (struct raft_member){0};
    configuration->voters &= ~set_of(id);
    configuration->learners &= ~set_of(id);
}

/* Whether `yes` has more than half of `voters`. True without voters, which are the outgoing half of
 * a configuration that is not joint. */
static inline bool quorum_majority(raft_set voters, raft_set yes)
{
    return voters == 0 || set_count(voters & yes) > set_count(voters) / 2;
}

/* Whether `yes` has a quorum. A configuration without voters has none. */
static inline bool quorum_agrees(const struct raft_configuration *configuration, raft_set yes)
{
    return configuration->voters != 0 && quorum_majority(configuration->voters, yes) &&
           quorum_majority(configuration->outgoing, yes);
}

/* The highest value that a majority of `voters` has reached; `values` is indexed by node id.
 * Without voters UINT64_MAX, so that the minimum of both halves is that of the other half. */
static inline uint64_t quorum_majority_value(raft_set voters, const uint64_t *values)
{
    uint64_t sorted[VOTERS_MAX] = {0};
    uint32_t count = 0;

    ASSERT(set_count(voters) <= VOTERS_MAX);
    for (raft_set rest = voters; rest != 0; rest &= rest - 1) {
        uint64_t value = values[set_first(rest)];
        uint32_t at = count++;
        for (; at > 0 && sorted[at - 1] < value; at--) {
            sorted[at] = sorted[at - 1];
        }
        sorted[at] = value;
    }
    return count == 0 ? UINT64_MAX : sorted[count / 2];
}

/* The highest value that a quorum of the configuration has reached; 0 without voters. */
static inline uint64_t quorum_value(const struct raft_configuration *configuration,
                                    const uint64_t *values)
{
    if (configuration->voters == 0) {
        return 0;
    }
    uint64_t incoming = quorum_majority_value(configuration->voters, values);
    if (LIKELY(configuration->outgoing == 0)) {
        return incoming;
    }
    uint64_t outgoing = quorum_majority_value(configuration->outgoing, values);
    return min_u64(incoming, outgoing);
}

/* The highest value that every voter of both halves has reached; 0 without voters. */
static inline uint64_t quorum_value_of_all(const struct raft_configuration *configuration,
                                           const uint64_t *values)
{
    raft_set voters = configuration->voters | configuration->outgoing;
    uint64_t lowest = voters == 0 ? 0 : UINT64_MAX;

    for (raft_set rest = voters; rest != 0; rest &= rest - 1) {
        uint64_t value = values[set_first(rest)];
        lowest = min_u64(value, lowest);
    }
    return lowest;
}

#endif
