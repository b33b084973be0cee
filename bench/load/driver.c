/* driver.c: see driver.h. */
#include "bench/load/driver.h"

#include "engine/base/clock.h"

constexpr uint32_t WAKE_EARLY_NS = 100'000;

uint64_t driver_memory_bytes(void)
{
    return watcher_memory_bytes() + pauses_memory_bytes();
}

void driver_init(struct driver *driver, struct mem *mem, const struct driver_config *config)
{
    *driver = (struct driver){.config = *config};
    watcher_init(&driver->watcher, mem);
    pauses_init(&driver->pauses, mem);
    driver->pauses.beside_nodes = config->beside_nodes;
}

int driver_start(struct driver *driver, pid_t replicas, struct fault *fault)
{
    const struct driver_config *config = &driver->config;
    idle_init(&driver->idle, config->idle, nullptr, 0,
              config->exclusive_cpu && idle_thread_has_one_cpu());
    idle_share_cpu(&driver->idle, config->common_cpu);
    return watcher_start(&driver->watcher, replicas, fault);
}

void driver_wait_for(struct driver *driver, int descriptor)
{
    idle_set_fds(&driver->idle, &descriptor, 1);
    idle_resume(&driver->idle, nullptr);
}

/* The idle policy may have moved this thread to the replicas' CPU, or back. */
static void follow_sender(struct driver *driver)
{
    bool shares_cpu = driver->config.shares_cpu || idle_is_sharing(&driver->idle);
    if (shares_cpu != driver->pauses.shared_cpu) {
        driver->pauses.shared_cpu = shares_cpu;
        watcher_follow(&driver->watcher);
    }
}

/* Report a gap between two iterations that was long, or that delayed the record that was due next.
 */
static void watch(struct driver *driver, uint64_t before_ns, uint64_t now_ns)
{
    if (now_ns - before_ns >= PAUSES_GAP_MIN_NS) {
        uint64_t due_ns = load_deadline_ns(driver->load);
        bool late = due_ns < now_ns && now_ns - due_ns >= PAUSES_GAP_MIN_NS;
        if (late || now_ns - before_ns >= PAUSES_MIN_NS) {
            pauses_gap(&driver->pauses, before_ns, now_ns);
        }
    }
    watcher_report(&driver->watcher, &driver->pauses, now_ns);
    follow_sender(driver);
}

/* The loop polls during the last WAKE_EARLY_NS before its deadline, because a sleep ends later than
 * asked for and would delay a record. */
static uint64_t
wait_for_work(void *context, uint64_t before_ns, uint32_t work, uint64_t deadline_ns)
{
    struct driver *driver = context;
    idle_note_load(&driver->idle, before_ns, driver->load->outstanding);
    idle_step(&driver->idle, before_ns, work, work > 0, deadline_ns - WAKE_EARLY_NS);
    uint64_t now_ns = clock_now_ns();
    watch(driver, before_ns, now_ns);
    if (driver->ticker != nullptr) {
        ticker_poll(driver->ticker, now_ns);
    }
    return now_ns;
}

int driver_run(struct driver *driver,
               const struct load_plan *plan,
               struct ticker *ticker,
               struct fault *fault)
{
    struct load_host host = {driver, driver->config.interrupted, wait_for_work};
    driver->load = plan->load;
    driver->ticker = ticker;
    plan->load->pauses = &driver->pauses;
    follow_sender(driver);
    driver_wait_for(driver, plan->sender.descriptor);
    uint64_t now_ns = watcher_begin(&driver->watcher, &driver->pauses, &plan->load->effect);
    idle_prefer_sleep(&driver->idle, plan->sender.is_foreign);
    int result = load_loop_run(plan, &host, &now_ns, fault);
    idle_prefer_sleep(&driver->idle, false);
    watcher_end(&driver->watcher, &driver->pauses, now_ns);
    return result;
}
