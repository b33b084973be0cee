/* health.h: judges the nodes' answers: is the cluster healthy, and if not, why, in the sentences
 * that `thole status` and `thole check` print and by the names that the metrics have. Pure: it asks
 * no node itself.
 */
#ifndef ENGINE_TOOLS_HEALTH_HEALTH_H
#define ENGINE_TOOLS_HEALTH_HEALTH_H

#include "engine/config/config.h"
#include "engine/tools/health/answer.h"
#include "engine/tools/health/findings.h"

#include <stdint.h>

constexpr uint32_t HEALTH_NOTES_MAX = 13u * NODES_MAX + 24u;
constexpr uint32_t HEALTH_NOTE_BYTES = 640;
constexpr uint32_t HEALTH_WARNINGS_MAX = 32;

/* A process younger than this may still be reading its log; it answers after that. */
constexpr uint32_t HEALTH_START_S = 60;

/* Warn from here on about the fullest log that has no retention, ... */
constexpr uint32_t HEALTH_FULL_PERCENT = 80;

/* ... and about the number of session names. */
constexpr uint32_t HEALTH_NAMES_PERCENT = 80;

/* Entries that have waited this long, and for `disk_stall` and an election, do not commit. */
constexpr uint32_t HEALTH_STALL_NS = 2'000'000'000;

/* Warn for this long about a disk on which damage was found. */
constexpr uint64_t HEALTH_DAMAGE_NS = 3'600'000'000'000;

/* With that leader, and the nodes that name it. */
#define HEALTH_SILENT_LEADER                                                                       \
    "other nodes follow node %u, which has just failed, is overloaded or cannot be reached from "  \
    "here, as behind a firewall (reported by %s)"

struct health_note {
    enum finding finding;
    char text[HEALTH_NOTE_BYTES];
};

struct health {
    uint8_t leader; /* The node that reports itself as the leader of the highest term; 0: none. */
    uint8_t unknown_leader; /* With `leader` 0: the node that others follow, and that the
                                configuration file does not list; 0: none. */
    uint8_t silent_leader;  /* The same for a listed node that does not answer. */
    raft_set naming;        /* The nodes that name either of these two. */
    uint64_t term;          /* Of the leader, else the highest one reported. */
    uint32_t level;         /* The feature level in force; 0: no node reported it. */
    bool has_members; /* The replicated configuration decides; the counts are of its voters. */
    uint32_t node_count;
    uint32_t reachable_count;
    raft_set learners; /* Those that answer. The counts leave them out. */
    bool available;    /* The leader accepts appends, and has not reported that none commit. */
    bool healthy;      /* Available, and no notes. */
    bool mismatch;     /* Configuration files contradict each other. The cluster stays unhealthy
                          until one is corrected and its node restarted. */
    raft_set slowed;   /* Nodes whose disk is slowed on request, which is healthy. */
    raft_set posix;    /* Nodes whose disk does not use io_uring, on request; likewise. */
    const char *no_lifelines; /* Why no voter has a lifeline; or nullptr. */
    raft_set behind;          /* Nodes that need entries below the leader's log start. */
    raft_set diverged;        /* Nodes that have committed entries which the leader lacks. */
    uint32_t note_count;      /* Reasons why the cluster is not healthy, causes before effects. */
    uint32_t implied_count;   /* Notes that only state an effect of another note. */
    struct health_note notes[HEALTH_NOTES_MAX];
    uint32_t warning_count; /* What will make the cluster unhealthy if nothing is done. */
    struct health_note warnings[HEALTH_WARNINGS_MAX];
    bool found[FINDINGS];
};

/* Judge the answers; answers[i] belongs to config->nodes[i]. */
void health_judge(struct health *health,
                  const struct config *config,
                  const struct node_answer *answers);

/* For a cluster in which no node that answers leads. */
static inline const char *health_name_no_leader(const struct health *health)
{
    return health->naming != 0 ? "the leader is not reached" : "there is no leader";
}

/* Add a note or a warning, by the finding's severity. */
[[gnu::format(printf, 3, 4)]] void
health_add(struct health *health, enum finding finding, const char *format, ...);

/* The nodes that report a disk slowed on request, or one without io_uring. */
raft_set health_slowed(const struct config *config, const struct node_answer *answers);
raft_set health_posix(const struct config *config, const struct node_answer *answers);

/* Print "node 2" or "nodes 2, 3" into `text`, and return it. */
constexpr uint32_t HEALTH_NAMES_BYTES = 96;
const char *health_name_nodes(raft_set nodes, char text[HEALTH_NAMES_BYTES]);

/* Why a node with this enum fitness must not lead, and what helps. */
const char *health_explain_fitness(uint64_t fitness);

/* Whether this leader refuses records until it has raised the feature level by itself. False if
 * its version is not known. */
bool health_raises_level(const struct node_answer *leader);

/* Set what the leader's answer has about readers and archivers. */
void health_sort_readers(struct node_answer *leader, const struct position_list *positions);

/* Those of the readers whose positions are from `from` on and below `end`. The mark of a gap needs
 * no record, so it is no reader. */
struct late_readers
health_find_late(const struct position_list *positions, uint64_t from, uint64_t end);

/* Print "reader `a`, at offset 5", or "3 readers, the last of them `a` at offset 5". */
constexpr uint32_t HEALTH_READERS_BYTES = 240;
const char *health_name_readers(const struct late_readers *late, char text[HEALTH_READERS_BYTES]);

/* Print the command that removes this position, for a shell, and return it. */
constexpr uint32_t HEALTH_COMMAND_BYTES = 280;
constexpr uint64_t HEALTH_NO_GROUP = UINT64_MAX;
const char *
health_forget_command(const char *name, uint64_t group, char text[HEALTH_COMMAND_BYTES]);

/* Print the verdict and its first reason as one line without newline, and return it. */
constexpr uint32_t HEALTH_LINE_BYTES = 512u + HEALTH_WARNINGS_MAX * HEALTH_NOTE_BYTES;
const char *health_line(const struct health *health, char line[HEALTH_LINE_BYTES]);

#endif
