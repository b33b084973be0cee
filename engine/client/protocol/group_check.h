/* group_check.h: holds back a client whose group was chosen by a key, until the nodes confirm the
 * number of groups from which it was chosen.
 *
 * While groups are added, the nodes disagree about that number. A number *holds* if some node runs
 * that many groups, no node has seen a further group begin, and no majority of the voters could
 * begin one. A key either stays in its group or moves to a new one, so all numbers that hold lead
 * to the same group, or to one that does not serve yet.
 *
 * A new group begins when all voters have restarted, or 3 s after a majority has. So a confirmation
 * expires when the client meets a new process, after GROUPS_VALID_NS, and sooner while the nodes
 * disagree. A client that polls renews the confirmation in time. A refusal is final.
 *
 * A client that polls seldom receives each confirmation when it has already expired, or is about
 * to. Until the next round has a result, such a confirmation still covers the work that the client
 * had when its round began. The number held after the program asked for that work, so the work is
 * merely late, as if the network had delayed it. Newer work waits for a newer round.
 */
#ifndef ENGINE_CLIENT_PROTOCOL_GROUP_CHECK_H
#define ENGINE_CLIENT_PROTOCOL_GROUP_CHECK_H

#include "engine/base/fault.h"
#include "engine/client/protocol/answers.h"

/* Less than the 3 s after which a majority may begin a new group. */
constexpr uint32_t GROUPS_VALID_NS = 2'000'000'000;

/* What some nodes have reported about their groups. */
struct group_tally {
    /* The group that was asked, as the client's file numbers it. The caller zeroes the rest. */
    uint32_t group;
    /* A node gives the group another number, so the client's file describes a single group. */
    bool is_other_group;
    uint32_t node_count;
    uint64_t counts; /* Bit N - 1: a node runs N groups. */
    uint32_t most;   /* The highest number of groups that a node runs. */
    uint32_t begun;  /* One more than the highest group that has begun its log. */
};

/* Does nothing for a report that is not complete. */
void group_tally_add(struct group_tally *tally, const struct report *report);

bool group_tally_allows(const struct group_tally *tally, uint32_t count);

/* Set FAULT_USAGE for a `count` that is not allowed. `path` is the file that has it, or nullptr. */
void group_tally_explain(const struct group_tally *tally,
                         uint32_t count,
                         const char *path,
                         struct fault *fault);

struct group_choice {
    uint32_t count; /* The number of groups; 0: the group was not chosen by a key. */
    /* Optional: the key stays in its group with up to this many groups. After its first
     * confirmation, the client continues if the cluster grows within that limit. */
    uint32_t count_max;
    uint32_t group; /* The client's group. */
};

struct group_check {
    struct client *client;
    struct group_choice choice;
    bool was_confirmed;
    bool is_refused;
    struct group_tally tally; /* The reports of the latest round. */
    uint64_t process_count;   /* The client's counter `processes_met` when that round began. */
    uint64_t round_ns;        /* When that round began. */
    uint64_t confirmed_ns;    /* The start of the latest round that has confirmed the number. */
    bool was_slow;            /* That round took half of GROUPS_VALID_NS or more. */
    uint64_t again_ns;        /* When the next round is due, also without a poll. */
    uint32_t node_count;      /* The nodes asked in this round; 0: no round is in progress. */
    struct ask asks[NODES_MAX];
    struct report reports[NODES_MAX];
};

/* `check` must be zeroed before the call, and must not move afterwards. */
void group_check_init(struct group_check *check, struct client *client, struct group_choice choice);

/* Call this before everything that sends. It may call client_poll(). Returns the amount of work. */
uint32_t group_check_poll(struct group_check *check, uint64_t now_ns);

/* When to call group_check_poll() at the latest. */
uint64_t group_check_deadline_ns(const struct group_check *check);

#endif
