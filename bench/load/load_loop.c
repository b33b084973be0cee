/* load_loop.c: see load_loop.h. */
#include "bench/load/load_loop.h"

#include "engine/base/min_max.h"

static uint64_t deadline_ns(const struct load_plan *plan, bool sends, uint64_t now_ns)
{
    const struct load *load = plan->load;
    uint64_t until_ns = now_ns + LOAD_LOOP_WAIT_NS;
    if (now_ns < load->end_ns) {
        until_ns = min_u64(until_ns, load->end_ns);
    }
    if (plan->sender.deadline_ns != nullptr) {
        uint64_t timer_ns = plan->sender.deadline_ns(plan->sender.context);
        until_ns = min_u64(until_ns, max_u64(timer_ns, now_ns));
    }
    return sends ? min_u64(until_ns, load_deadline_ns(load)) : until_ns;
}

int load_loop_run(const struct load_plan *plan,
                  const struct load_host *host,
                  uint64_t *now_ns,
                  struct fault *fault)
{
    const struct sender *sender = &plan->sender;
    struct load *load = plan->load;
    load_begin(load, *now_ns, plan->length_ns);
    load->busy_ns = 0;
    uint64_t give_up_ns = UINT64_MAX;
    while (*now_ns < give_up_ns) {
        if (*host->interrupted != 0 && give_up_ns == UINT64_MAX) {
            load_stop(load, *now_ns);
            give_up_ns = *now_ns + LOAD_LOOP_INTERRUPTED_NS;
        }
        bool has_ended = *now_ns >= load->end_ns;
        bool sends = !has_ended ||
                     (*now_ns - load->end_ns < plan->catch_up_ns && load_is_due(load, *now_ns));
        if (!sends && load->outstanding + load->unconfirmed == 0) {
            break;
        }
        uint32_t sent = sends ? load_step(load, *now_ns, sender->send, sender->context) : 0;
        int polled = sender->poll(sender->context, load, *now_ns, fault);
        if (polled < 0) {
            /* Answers of this poll may be later than its start. */
            *now_ns = host->wait(host->context, *now_ns, 1, *now_ns);
            load_stop(load, *now_ns);
            load_finish(load, *now_ns);
            return fault_errno(fault);
        }
        uint32_t work = sent + (uint32_t)polled;
        uint64_t before_ns = *now_ns;
        *now_ns = host->wait(host->context, before_ns, work, deadline_ns(plan, sends, before_ns));
        if (work > 0 && !has_ended) {
            load->busy_ns += min_u64(*now_ns, load->end_ns) - before_ns;
        }
    }
    load_finish(load, *now_ns);
    return 0;
}
