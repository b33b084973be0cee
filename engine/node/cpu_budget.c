/* cpu_budget.c: see cpu_budget.h. */
#include "engine/node/cpu_budget.h"

#include "engine/base/assert.h"

constexpr uint32_t MILLI = 1000;

void cpu_budget_init(struct cpu_budget *budget, uint32_t cpu_count, uint32_t quota)
{
    ASSERT(cpu_count > 0);
    ASSERT(cpu_count < CPU_BUDGET_NONE / MILLI);
    uint64_t left = (uint64_t)quota * CPU_BUDGET_QUOTA_PERCENT / 100;
    bool limited = quota != CPU_BUDGET_NONE && left < cpu_count * MILLI;
    *budget = (struct cpu_budget){.millicpus = limited ? (uint32_t)left : CPU_BUDGET_NONE};
}

void cpu_budget_account(struct cpu_budget *budget, uint64_t now_ns, uint64_t used_ns)
{
    ASSERT(cpu_budget_is_limited(budget));
    ASSERT(now_ns >= budget->now_ns);
    uint64_t passed_ns = now_ns - budget->now_ns;
    uint64_t since_ns = used_ns > budget->used_ns ? used_ns - budget->used_ns : 0;
    budget->now_ns = now_ns;
    budget->used_ns = used_ns;
    if (passed_ns > CPU_BUDGET_GAP_NS) {
        budget->left_ns = 0;
        return;
    }
    budget->left_ns += (int64_t)(passed_ns * budget->millicpus / MILLI) - (int64_t)since_ns;
    if (budget->left_ns > CPU_BUDGET_BURST_NS) {
        budget->left_ns = CPU_BUDGET_BURST_NS;
    } else if (budget->left_ns < -CPU_BUDGET_BURST_NS) {
        budget->left_ns = -CPU_BUDGET_BURST_NS;
    }
}
