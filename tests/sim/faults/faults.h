/* faults.h: the faults that a seed draws from. Any set of them can occur in one seed.
 *
 * A seed gives each fault a weight, which is 0 if the seed lacks that fault. It then has these
 * phases, and calls the functions of its faults in the order of enum sim_fault_kind:
 *
 *     prepare      the seed draws its parameters
 *     act, watch   faults occur, each as often as its weight says
 *     settle       all faults have ended, and an operator does what they need
 *     persist      some faults remain, and the cluster must make progress in spite of them
 *     verify       these have ended too, and the cluster has had to make progress again
 */
#ifndef TESTS_SIM_FAULTS_FAULTS_H
#define TESTS_SIM_FAULTS_FAULTS_H

#include "engine/base/prng.h"
#include "engine/raft/raft.h"

struct client;
struct nic_frame;
struct nic_send;
struct sim;
struct sim_frame;
struct sim_nic;
struct sim_node;
struct sim_swarm;

/* A later fault may override the parameters that an earlier one has prepared. */
enum sim_fault_kind {
    FAULT_CRASH,
    FAULT_POWER,
    FAULT_PARTITION,
    FAULT_STALL,
    FAULT_FREEZE,
    FAULT_PROGRAMS,
    FAULT_STORM,
    FAULT_SLOW_CLOCK,
    FAULT_TRIM,
    FAULT_BEHIND,
    FAULT_MISTAKES,
    FAULT_MEMBERS,
    FAULT_DECAY,
    FAULT_TEAR,
    FAULT_ROT,
    FAULT_BACK,
    FAULT_AGE,
    FAULT_FULL,
    FAULT_QUOTA,
    FAULT_MINORITY,
    FAULT_LINKS,
    FAULT_WINDOW,
    FAULT_KEYS,
    FAULT_LOCK,
    FAULT_COMMANDS,
    FAULT_LIBRARY,
    FAULT_HISTORIES,
    FAULT_LARGE,
    FAULT_HANG,
    FAULT_REAL_SIZES,
    FAULT_EVIDENCE,
    FAULT_EARLY,
    FAULT_PORTS,
    FAULT_UPSETS,
    FAULT_FLOOD,
    FAULT_AMBUSH,
    FAULT_HOLD,
    FAULT_KINDS
};

static_assert(FAULT_KINDS <= 64, "a set of faults has one bit for each");

/* A weight is the mean number of actions in one period. */
enum sim_period {
    SIM_BY_TIME,  /* swarm.fault_period_ns: for faults that race with timeouts. */
    SIM_BY_STEPS, /* SIM_PERIOD_STEPS: for those that race with the load. */
};
constexpr uint32_t SIM_PERIOD_STEPS = 20000;

/* Each of the functions may be nullptr. */
struct sim_fault {
    const char *flag;
    const char *help;
    uint32_t percent; /* Of the seeds that draw it. */
    uint64_t implies; /* Faults (bit = kind) that come with it. */
    bool needs_three_nodes;
    enum sim_period period;
    uint32_t weight_min; /* Both 0: it has no action, and the weight 1. */
    uint32_t weight_max;
    void (*prepare)(struct sim_swarm *swarm, struct prng *prng);
    void (*begin)(struct sim *sim);
    void (*act)(struct sim *sim);
    void (*watch)(struct sim *sim); /* After each step. */
    void (*settle)(struct sim *sim);
    void (*persist)(struct sim *sim);
    void (*verify)(struct sim *sim);
    const char *const
        *states; /* Counters of SIM_COVERS that --covered requires; ends with nullptr. */
};

extern const struct sim_fault crash_fault, power_fault, partition_fault, stall_fault, freeze_fault,
    programs_fault, storm_fault, slow_clock_fault, trim_fault, behind_fault, mistakes_fault,
    members_fault, decay_fault, tear_fault, rot_fault, rollback_fault, age_fault, full_fault,
    quota_fault, minority_fault, links_fault, window_fault, keys_fault, lock_fault, commands_fault,
    library_fault, histories_fault, large_fault, hang_fault, real_sizes_fault, evidence_fault,
    early_fault, ports_fault, upsets_fault, flood_fault, ambush_fault, hold_fault;

/* faults.c */
extern const struct sim_fault *const sim_faults[FAULT_KINDS];
/* End the faults of networks, machines and disks. None occurs until `calm` is false again. */
void faults_pause(struct sim *sim);
/* The node for the next fault: half of the time a leader, because most known bugs need that. */
uint32_t faults_choose_victim(struct sim *sim);
/* Whether a running node has this role. */
bool sim_has_role(const struct sim *sim, enum raft_role role);
/* A random time, in percent of the longest election timeout. */
uint64_t faults_draw_ns(struct sim *sim, uint64_t least_percent, uint64_t most_percent);
uint64_t faults_down_ns(struct sim *sim);

/* machines.c */
void machine_stall_disk(struct sim *sim, uint32_t number, uint64_t most_ns);
/* How many times slower the node with the smallest quota runs. */
uint64_t quota_slowdown(const struct sim_swarm *swarm);

/* hang.c */
/* As replica_poll(), but a replica that waits for its disk first tries to resume. */
uint32_t hang_poll_replica(struct sim *sim, struct sim_node *node);
/* The requests that the long stalls have delayed end now. */
void hang_end(struct sim *sim);

/* real_sizes.c */
/* Many writers on a good network meet slow disks. */
void real_sizes_prepare_bulk(struct sim_swarm *swarm);

/* ports.c */
/* How many frames of a burst the port accepts. */
uint32_t ports_accept(struct sim_nic *port, uint32_t count);
/* Whether the frame comes from the node's backlog. */
bool ports_has_kept(const struct sim_node *node, const struct nic_send *send);

/* upsets.c */
/* The client is about to be polled, at this time of its own clock. */
void upsets_strike(struct sim *sim, struct client *client, uint64_t now_ns);
/* The path is large when the writer makes a request, and small when it repeats one. */
void upsets_aim(struct sim *sim, struct writer *writer);

/* flood.c */
/* Fill up a burst that has `count` frames. Returns the new count. Such a frame has no owner. */
uint32_t
flood_fill(struct sim_nic *port, struct nic_frame *frames, uint32_t count, uint32_t count_max);

/* ambush.c */
/* A node that runs has been polled and checked. It may be down afterwards. */
void ambush_polled(struct sim *sim, struct sim_node *node);

/* partitions.c */
/* These nodes (bit = number) and the others lose each other. */
void partition_split(struct sim *sim, uint64_t nodes, uint64_t duration_ns);
/* See struct sim_echo. */
void partition_echo(struct sim *sim, uint32_t number, uint64_t lag_ns);

/* slow_clock.c */
constexpr int SLOW_CLOCK_FACTOR = 10; /* How many times slower such a clock runs. */
void slow_clock_end(struct sim *sim);

/* trim.c */
void trim_request(struct sim *sim, uint64_t before);
/* Another program of the operator requests a trim. */
void trim_note(struct sim *sim, uint64_t before);

/* full.c */
/* Returns whether a leader has refused a record as full. */
bool full_fill(struct sim *sim);
/* Transfer leadership more often than the reserve of a full log has room for. */
void full_use_up_reserve(struct sim *sim);
/* A leader must answer a linearizable read. */
void full_prove_read(struct sim *sim);

/* hold.c */
constexpr uint32_t HOLD_STALL_ELECTIONS = 4; /* Then a leader takes an archiver for stalled. */
/* After the faults: the archivers keep up, unless they must stall. */
void hold_act_calmly(struct sim *sim);
/* The next committed entry is a trim. */
void hold_check_trim(struct sim *sim, const uint8_t *entry);

/* decay.c */
/* Whether any page of the node's disk may be damaged now. */
bool decay_is_allowed(const struct sim *sim, uint32_t number);

/* rot.c */
/* Corrupt one of the node's committed entries, the one after `skipped` others modulo their number.
 * False: that entry must stay intact. */
bool rot_entry(struct sim *sim, uint32_t number, uint64_t skipped);
/* Whether the node's disk has damage that the node may not know of. */
bool rot_is_present(const struct sim *sim, uint32_t number);
/* Whether the node with this id, or the leader for 0, has damage at or before the record at
 * `offset` that it cannot repair, and all others have trimmed that record. */
bool rot_may_hide(const struct sim *sim, uint32_t id, uint64_t offset);

/* histories.c */
/* The last part of a seed, after its final checks. */
void histories_play(struct sim *sim);
/* These replace the checks of check.c meanwhile. */
void histories_check_sent(struct sim *sim, uint32_t number, const struct sim_frame *frame);
void histories_check_polled(struct sim *sim, uint32_t number);

/* rollback.c */
/* Keep a copy of the node's disk, and let that copy replace the disk. */
void rollback_save(struct sim *sim, uint32_t number);
void rollback_restore(struct sim *sim, uint32_t number);
/* Whether a member does not count the node's votes, because it is not readmitted yet. */
bool rollback_excludes(const struct sim *sim, uint32_t number);

/* members.c */
/* Whether the undamaged other nodes are a quorum. */
bool members_can_lose(const struct sim *sim, uint32_t number);
/* Request the next step that makes the node a voter with its present log. */
void members_readmit(struct sim *sim, uint32_t number);
/* The node gets an empty log, if the cluster can lose it. */
void members_lose(struct sim *sim, uint32_t number);

#endif
