/* cpu_budget.h: keep the CPU time of this process below its quota.
 *
 * When a control group has used its quota, the kernel stops all its threads until the next period,
 * for tens of milliseconds. A poll loop that sleeps earlier loses only microseconds.
 *
 * Pure: times come in, answers go out. Must not know how a loop sleeps, or where a quota is set.
 */
#ifndef ENGINE_NODE_CPU_BUDGET_H
#define ENGINE_NODE_CPU_BUDGET_H

#include <stdint.h>

constexpr uint32_t CPU_BUDGET_NONE = UINT32_MAX; /* In place of thousandths of a CPU: no limit. */

/* The share of the quota for this process. Kernel threads and other processes get the rest. */
constexpr uint32_t CPU_BUDGET_QUOTA_PERCENT = 90;
/* The budget saves or lacks at most this CPU time, a small part of what a period allows. */
constexpr int CPU_BUDGET_BURST_NS = 5'000'000;
/* After this long without cpu_budget_account() the budget starts again at 0. */
constexpr uint32_t CPU_BUDGET_GAP_NS = 500'000'000;

struct cpu_budget {
    uint32_t millicpus; /* The limit in thousandths of a CPU, or CPU_BUDGET_NONE. */
    int64_t left_ns;    /* CPU time that is left; negative: too much was used. */
    uint64_t now_ns;    /* Time and CPU time of the last call. */
    uint64_t used_ns;
};

/* `quota` is in thousandths of a CPU, or CPU_BUDGET_NONE. The process polls on `cpu_count` CPUs; a
 * quota that allows all of them is no limit. */
void cpu_budget_init(struct cpu_budget *budget, uint32_t cpu_count, uint32_t quota);

/* Account for the time since the last call. `used_ns` is the CPU time of the process so far. Call
 * this only if there is a limit. */
void cpu_budget_account(struct cpu_budget *budget, uint64_t now_ns, uint64_t used_ns);

static inline bool cpu_budget_is_limited(const struct cpu_budget *budget)
{
    return budget->millicpus != CPU_BUDGET_NONE;
}

/* Whether the process has used more than its budget, so that its loops must sleep. */
static inline bool cpu_budget_is_overdrawn(const struct cpu_budget *budget)
{
    return cpu_budget_is_limited(budget) && budget->left_ns < 0;
}

#endif
