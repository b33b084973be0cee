/* examine.h: the steps that fill a view (view.h), and the usual plans. In a healthy cluster each
 * step takes a few round trips at most. health.h judges what they find. */
#ifndef ENGINE_TOOLS_CLUSTER_EXAMINE_H
#define ENGINE_TOOLS_CLUSTER_EXAMINE_H

#include "engine/tools/cluster/view.h"

/* A node lags if it still lacks, this long after the leader answered, what was committed then. A
 * node that keeps up learns of it by the next heartbeat or entry; one that catches up does not. */
constexpr uint32_t EXAMINE_LAG_NS = 500'000'000;

/* Wait for an election in progress: this many election timeouts, at most EXAMINE_SETTLE_NS. */
constexpr uint32_t EXAMINE_ELECTIONS = 3;
constexpr uint32_t EXAMINE_SETTLE_NS = 1'000'000'000;

/* The timeout for a node that has just answered. */
constexpr uint32_t EXAMINE_AGAIN_NS = 200'000'000;
constexpr uint32_t EXAMINE_PAUSE_NS = 10'000'000; /* Before a node is asked again. */

/* ---- First steps, which replace all answers. ---- */

/* Get the status of the configuration's nodes, and learn no members. */
view_step examine_listed;

/* Get the status of the file's nodes and of all members, find the strays, and list the members. */
view_step examine_members;

/* ---- Steps that add to the answers. ---- */

view_step examine_election;  /* Give one that is in progress time to end. */
view_step examine_facts;     /* The reports of the nodes that answer. */
view_step examine_versions;  /* That takes the whole report of each process once. */
view_step examine_leader;    /* Give it time to hear new nodes and to commit its first entries. */
view_step examine_names;     /* Of sessions. */
view_step examine_readers;   /* Their positions. */
view_step examine_addresses; /* Of the members in the replicated configuration. */
view_step examine_displaced; /* What runs at the file's address of a member that has moved. */

/* Why a node does not answer. It uses the kernel, and changes no finding's name. */
view_step examine_silent;
view_step examine_marks;    /* Of overloaded nodes on this machine. It uses the kernel too. */
view_step examine_starting; /* Ask those again that may have started meanwhile. */

/* ---- Tests, which fill answer->tests. A fault makes them take seconds. ---- */

view_step examine_paths_begin;
view_step examine_full_frames;  /* Between this machine and each node, like the next. */
view_step examine_large_frames; /* Those that this machine's MTU allows. */
view_step examine_paths_end;    /* Wait until the nodes have tested their peers. */
view_step examine_unreached;
view_step examine_lags;
view_step examine_trends_begin; /* Whether the nodes that lack many entries gain on the leader. */
view_step examine_trends;
view_step examine_trends_end;

/* ---- Plans. `check`, `status` and the metrics all run these three lists. ---- */

#define EXAMINE_DETAILS                                                                            \
    examine_facts, examine_versions, examine_names, examine_readers, examine_addresses,            \
        examine_displaced
#define EXAMINE_TESTS                                                                              \
    examine_paths_begin, examine_full_frames, examine_large_frames, examine_paths_end,             \
        examine_unreached, examine_lags
#define EXAMINE_TRENDS examine_trends_begin, examine_trends, examine_trends_end

#endif
