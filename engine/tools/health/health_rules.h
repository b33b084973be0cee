/* health_rules.h: the rules of health_judge() that have files of their own, and what they judge. */
#ifndef ENGINE_TOOLS_HEALTH_HEALTH_RULES_H
#define ENGINE_TOOLS_HEALTH_HEALTH_RULES_H

#include "engine/tools/health/health.h"

/* The answers of all nodes of the configuration, or only of the voters. */
struct health_nodes {
    const struct config *config;
    const struct node_answer *answers; /* answers[i] is of config->nodes[i], ... */
    uint8_t ids[NODES_MAX];            /* ... whose id this is. */
    uint32_t count;
    const struct node_answer *leader; /* nullptr: there is none. */
    raft_set all;
    raft_set strays;
    raft_set with_process; /* They did not answer, but their processes run on this machine. */
    raft_set other_log;    /* Another log than the cluster's is served at their addresses. */
    raft_set overloaded;
    raft_set reachable;   /* The following sets are parts of this one. */
    raft_set conflicting; /* They serve different logs, and none has a majority. */
    raft_set outdated_leaders;
    raft_set bootstrapped; /* Their logs have a committed entry. */
    raft_set lost_entries; /* Their logs are damaged, or have lost their ends. */
    raft_set cannot_lead;
    raft_set lossy; /* See is_lossy and is_narrow in struct answer_tests. */
    raft_set narrow;
};

static inline bool health_has_age(const struct health_nodes *nodes)
{
    return nodes->leader != nullptr && answer_exceeds(nodes->leader, REPORT_log_age_in_force, 0);
}

/* A rule adds its notes and warnings to `health`. */
typedef void health_rule(struct health *health, const struct health_nodes *nodes);

/* ---- health_silent.c ---- */

/* Note why answers[slot] is unreachable, as far as that is known. */
void health_note_silent(struct health *health, const struct health_nodes *nodes, uint32_t slot);

/* The same if no voter answers. The note with a command that helps comes first. */
health_rule health_note_all_silent;

/* Note that only learners answer, and what helps. `nodes` are all nodes. */
health_rule health_note_only_learners;

/* ---- health_members.c ---- */

/* Note the nodes that serve another log, or lead although they must not. */
health_rule health_note_strays;

/* Note configuration files that contradict each other, or the log. */
health_rule health_note_mismatch;

/* If the replicated configuration decides: note its learners, and warn where the file differs from
 * it. */
health_rule health_note_others;

/* Note a cluster that has served before, but whose logs are new on a majority of its nodes. */
health_rule health_note_lost_majority;

/* Note empty nodes that wait for the file of `--new-log-if`. Returns whether that is why there is
 * no leader. */
bool health_note_forbidden_log(struct health *health, const struct health_nodes *nodes);

/* Warn if that file outlasts the first start. */
health_rule health_warn_permission;

/* Note voters that answer but do not follow the leader or lag behind it, unless another note
 * explains it. */
health_rule health_note_followers;

/* Warn about voters and learners whose lag does not shrink, unless a note says so. */
health_rule health_warn_lag;

/* ---- health_address.c ---- */

/* Add one note for each node whose address is wrong in another node's file, or in this one. */
health_rule health_note_addresses;

/* If the replicated configuration decides: note a member whose frames the leader drops, because
 * they come from an unknown address. */
health_rule health_note_moved_member;

/* ---- health_paths.c ---- */

/* Note paths that lose full frames, and members that do not reach each other. */
health_rule health_note_paths;

/* ---- health_elections.c ---- */

/* Without a leader: note the voters whose disks delay the election. Returns whether there are any.
 */
bool health_note_slow_votes(struct health *health, const struct health_nodes *nodes);

/* Warn about voters that would not notice the end of a leader's process, or not show their own. */
health_rule health_warn_lifelines;

/* ---- health_keys.c ---- */

/* Warn if the nodes differ in keys or modes, refuse their key file, or accept plain frames. */
health_rule health_warn_keys;

/* ---- health_log.c ---- */

/* Warn about a log that fills, about session names, and about readers. */
health_rule health_warn_log;

/* Note a log that is full because an archiver holds it. Returns whether that is so. */
bool health_note_held_log(struct health *health, const struct health_nodes *nodes);

/* Warn about disks that have had damage, or are not searched for it. */
health_rule health_warn_disks;

/* ---- health_time.c ---- */

/* Warn if times stand still, a clock is wrong, or a file's `retention_age` is not in force. */
health_rule health_warn_time;

/* ---- health_versions.c ---- */

/* Note the nodes whose programs are too old to work with this one. */
health_rule health_note_versions;

/* Note a leader that accepts no records, because it has not raised the feature level yet. */
health_rule health_note_level;

#endif
