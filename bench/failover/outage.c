/* outage.c: see outage.h. */
#include "bench/failover/outage.h"

#include "engine/base/min_max.h"

constexpr uint32_t STEP_MIN_NS = 1'000'000;

struct outage outage_find(const struct ledger *ledger, const struct outage_cause *cause)
{
    const struct ledger_record *records = ledger->records;
    uint64_t last = cause->next_number - ledger->first_number;
    ASSERT(last < ledger->count);
    ASSERT(records[0].acked_ns <= cause->at_ns);
    struct outage outage = {0};
    for (uint64_t i = last; i > 0 && records[i].acked_ns > cause->at_ns; i--) {
        uint64_t length_ns = records[i].acked_ns - records[i - 1].acked_ns;
        if (length_ns > outage.length_ns) {
            outage.start_ns = (int64_t)records[i - 1].acked_ns - (int64_t)cause->at_ns;
            outage.length_ns = length_ns;
        }
    }
    return outage;
}

/* Return the longest time in which a record waited and none was acknowledged. */
static struct outage longest_wait(const struct ledger *ledger, uint64_t fault_ns)
{
    struct outage outage = {0};
    uint64_t since_ns = 0;
    for (uint64_t i = 0; i < ledger->count; i++) {
        const struct ledger_record *record = &ledger->records[i];
        since_ns = max_u64(record->sent_ns, since_ns);
        if (record->acked_ns - since_ns > outage.length_ns) {
            outage = (struct outage){(int64_t)(since_ns - fault_ns), record->acked_ns - since_ns};
        }
        since_ns = record->acked_ns;
    }
    return outage;
}

struct outage outage_longest(const struct ledger *ledger, const struct outage_cause *cause)
{
    struct outage failover = outage_find(ledger, cause);
    struct outage wait = longest_wait(ledger, cause->at_ns);
    return wait.length_ns > failover.length_ns ? wait : failover;
}

uint64_t outage_so_far_ns(const struct ledger *ledger, uint64_t sent_ns, uint64_t now_ns)
{
    uint64_t acked_ns = ledger->count > 0 ? ledger->records[ledger->count - 1].acked_ns : 0;
    uint64_t lasting_ns = now_ns - max_u64(sent_ns, acked_ns);
    uint64_t ended_ns = longest_wait(ledger, 0).length_ns;
    return max_u64(lasting_ns, ended_ns);
}

/* Return how long before the fault a timeline begins. The fault begins a step, so this shortens
 * `before_ns` to whole steps. It never cuts off the start of the outage. */
static uint64_t timeline_lead_ns(const struct outage *outage, uint64_t before_ns, uint64_t step_ns)
{
    uint64_t needed_ns = outage->start_ns < 0 ? (uint64_t)-outage->start_ns : 0;
    return max_u64(before_ns, needed_ns + step_ns - 1) / step_ns * step_ns;
}

void outage_count(const struct ledger *ledger,
                  const struct outage_cause *cause,
                  uint64_t before_ns,
                  struct outage_timeline *timeline)
{
    ASSERT(ledger->count > 0);
    uint64_t end_ns = ledger->records[ledger->count - 1].acked_ns;
    ASSERT(before_ns <= cause->at_ns && cause->at_ns <= end_ns);
    const struct outage outage = outage_longest(ledger, cause);
    const uint64_t after_ns = end_ns - cause->at_ns;
    uint64_t step_ns = STEP_MIN_NS;
    while ((timeline_lead_ns(&outage, before_ns, step_ns) + after_ns) / step_ns >=
           OUTAGE_STEPS_MAX) {
        step_ns *= 2;
    }
    const uint64_t lead_ns = timeline_lead_ns(&outage, before_ns, step_ns);
    *timeline = (struct outage_timeline){
        .start_ns = -(int64_t)lead_ns,
        .step_ns = step_ns,
        .step_count = (uint32_t)((lead_ns + after_ns) / step_ns) + 1,
    };
    const struct ledger_record *records = ledger->records;
    for (uint64_t i = ledger->count; i > 0 && records[i - 1].acked_ns + lead_ns >= cause->at_ns;
         i--) {
        timeline->acked[(records[i - 1].acked_ns + lead_ns - cause->at_ns) / step_ns]++;
    }
}

/* A clock that stands still during pauses. It is read at ascending times. */
struct running_clock {
    const struct pauses_list *pauses;
    uint32_t passed_count;
    uint64_t passed_ns; /* The length of these pauses. */
};

static uint64_t running_ns(struct running_clock *clock, uint64_t time_ns)
{
    for (; clock->passed_count < clock->pauses->count; clock->passed_count++) {
        struct pauses_span next = clock->pauses->spans[clock->passed_count];
        if (time_ns < next.end_ns) {
            return min_u64(time_ns, next.begin_ns) - clock->passed_ns;
        }
        clock->passed_ns += next.end_ns - next.begin_ns;
    }
    return time_ns - clock->passed_ns;
}

void outage_remove_pauses(struct ledger *ledger,
                          struct outage_cause *cause,
                          const struct pauses_list *pauses)
{
    struct running_clock of_sends = {.pauses = pauses};
    struct running_clock of_acks = {.pauses = pauses};
    for (uint64_t i = 0; i < ledger->count; i++) {
        struct ledger_record *record = &ledger->records[i];
        record->sent_ns = running_ns(&of_sends, record->sent_ns);
        record->acked_ns = running_ns(&of_acks, record->acked_ns);
    }
    cause->at_ns = running_ns(&(struct running_clock){.pauses = pauses}, cause->at_ns);
}
