/* cpu_sharing.h: whether all poll loops of a process share one CPU.
 *
 * Many hosts limit the CPU time of a virtual machine as a whole. Loops that poll on all of its CPUs
 * exceed the limit, and the host stops the machine for tens of milliseconds. The guest cannot read
 * the limit, but it sees the pauses. Then the loops move to one CPU, and the others sleep. After
 * CPU_SHARING_STAY_MIN_NS the loops separate to see whether the limit is gone. If it is not, they
 * stay together twice as long.
 *
 * Sharing pays only under a concurrent load, where records queue up behind each pause. With one
 * record at a time a pause delays only that record, while sharing delays every commit: the nodes
 * submit their writes in turn, and no longer in parallel.
 *
 * Pure: times come in, answers go out. Must not know which CPU it is, or how a thread moves there.
 */
#ifndef ENGINE_NODE_CPU_SHARING_H
#define ENGINE_NODE_CPU_SHARING_H

#include <stdint.h>

/* A host that is only busy takes a CPU for a few milliseconds, and sharing one does not prevent
 * that. It would only cost latency: logs on one disk then no longer share flushes. */
constexpr uint32_t CPU_SHARING_PAUSE_MIN_NS = 8'000'000;

/* This many pauses within this time make the loops move together. */
constexpr uint32_t CPU_SHARING_PAUSES = 3;
constexpr uint32_t CPU_SHARING_PAUSES_NS = 1'000'000'000;

constexpr uint64_t CPU_SHARING_STAY_MIN_NS = 60'000'000'000;
constexpr uint64_t CPU_SHARING_STAY_MAX_NS = 3'600'000'000'000;

/* A load counts as concurrent for this long after several records were outstanding. If only pauses
 * make records queue up, fewer than 1 % of the records then meet one. */
constexpr uint64_t CPU_SHARING_CONCURRENT_NS = 3'000'000'000;

struct cpu_sharing {
    bool together;
    bool limited;    /* A quota or pauses show that CPU time is limited. */
    bool always;     /* The limit is a known quota, so it does not end. */
    uint32_t pauses; /* Since `pauses_since_ns`. */
    uint64_t pauses_since_ns;
    uint64_t stay_ns;     /* How long they stay together the next time. */
    uint64_t separate_ns; /* When `limited` ends. */
    uint64_t concurrent_until_ns;
};

/* `limited`: a quota leaves the process less than all of its CPUs. */
void cpu_sharing_init(struct cpu_sharing *sharing, bool limited);

/* A pause of the machine of at least CPU_SHARING_PAUSE_MIN_NS was detected. */
void cpu_sharing_pause(struct cpu_sharing *sharing, uint64_t now_ns);

/* This many records are outstanding now. */
static inline void cpu_sharing_load(struct cpu_sharing *sharing, uint64_t now_ns, uint64_t count)
{
    if (count > 1) {
        sharing->concurrent_until_ns = now_ns + CPU_SHARING_CONCURRENT_NS;
    }
}

/* Update `together`. Call this regularly. */
void cpu_sharing_step(struct cpu_sharing *sharing, uint64_t now_ns);

#endif
