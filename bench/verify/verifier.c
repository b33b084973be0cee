/* verifier.c: see verifier.h.
 *
 * Before it reads beside the load, the thread gets the nodes' status and then draws a ticket. The
 * sender grants the ticket once all records that it had sent by then are answered or given up, and
 * their acknowledgements are in the ring. These include all records up to that status.
 */
#define _GNU_SOURCE /* pthread_setname_np */
#include "bench/verify/verifier.h"

#include "engine/base/clock.h"
#include "engine/base/entry.h"
#include "engine/base/ring.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdckdint.h>
#include <stdlib.h>

/* Of the log: when this much may be written, ask for the status. */
constexpr uint32_t ASK_PART = 32;
/* With less unread, a forecast of the run's bytes is too noisy. */
constexpr uint32_t READ_PART = 16;
constexpr uint32_t ASK_NS = 1'000'000'000; /* At the latest, because other clients may write too. */
/* A node that is down must not delay the reading. */
constexpr uint32_t STATUS_TIMEOUT_NS = 20'000'000;
constexpr uint32_t NAP_MIN_NS = 500'000;
constexpr uint32_t NAP_MAX_NS = 20'000'000;
constexpr uint32_t NAP_BYTES_PER_NS = 16; /* A nap lasts for 1/32 of the log at 500 MB/s. */
constexpr uint32_t TICKET_NAP_NS = 200'000;

enum order { ORDER_OPEN, ORDER_WATCH, ORDER_READ_ALL, ORDER_STOP };

struct verifier {
    struct verify_logs_config config;
    struct mem mem;
    struct ring ring; /* Of struct verify_acks. */
    pthread_t thread;
    bool started;
    sem_t ordered;
    sem_t done;
    _Atomic enum order order;
    _Atomic uint64_t sent; /* Records. */
    _Atomic uint64_t drawn_ticket;
    _Atomic uint64_t granted_ticket;

    /* The sender's: */
    struct verify_acks open;  /* Not in the ring yet. */
    uint64_t overflowed;      /* Acknowledged records for which the ring had no room. */
    uint64_t ticket;          /* The last one that it has seen, */
    uint64_t ticket_sequence; /* and its next sequence at that time. */

    /* The thread's, while it carries out an order: */
    struct verify_logs logs;
    struct fault fault;
    uint64_t length_ns;  /* Of the load. */
    bool is_beside_load; /* It has read during the last load. */
};

/* ---- The thread. ---- */

static bool is_watching(struct verifier *verifier)
{
    return atomic_load(&verifier->order) == ORDER_WATCH;
}

static void collect_acks(struct verifier *verifier)
{
    struct verify_acks acked;
    while (ring_pop(&verifier->ring, &acked)) {
        verify_acked(&verifier->logs.verify, acked.first_sequence, acked.first_offset, acked.count);
    }
}

static void read_beside_load(struct verifier *verifier)
{
    uint64_t ticket = atomic_fetch_add(&verifier->drawn_ticket, 1) + 1;
    while (atomic_load(&verifier->granted_ticket) != ticket) {
        if (!is_watching(verifier)) {
            return;
        }
        clock_sleep_ns(TICKET_NAP_NS);
    }
    verifier->is_beside_load = true;
    collect_acks(verifier);
    verify_logs_read(&verifier->logs);
}

/* Whether the log will not hold the load, if that goes on as it did for `elapsed_ns`. */
static bool must_read(const struct verifier *verifier, uint64_t unread_bytes, uint64_t elapsed_ns)
{
    uint64_t kept_bytes = verifier->logs.kept_bytes;
    double forecast_bytes = (double)unread_bytes * (double)verifier->length_ns / (double)elapsed_ns;
    bool is_too_small = verifier->is_beside_load || forecast_bytes > (double)kept_bytes ||
                        unread_bytes > kept_bytes - kept_bytes / READ_PART;
    return (is_too_small && unread_bytes > kept_bytes / READ_PART) ||
           verify_is_filling(&verifier->logs.verify);
}

/* Returns whether the load goes on. */
static bool nap(struct verifier *verifier)
{
    uint64_t nap_ns = verifier->logs.kept_bytes / NAP_BYTES_PER_NS;
    nap_ns = nap_ns < NAP_MIN_NS ? NAP_MIN_NS : nap_ns > NAP_MAX_NS ? NAP_MAX_NS : nap_ns;
    clock_sleep_ns(nap_ns);
    return is_watching(verifier);
}

static void watch(struct verifier *verifier)
{
    struct verify_logs *logs = &verifier->logs;
    uint64_t record_bytes_max =
        PAGE_BYTES + record_body_bytes(verifier->config.verify.record_bytes);
    uint64_t begin_ns = clock_now_ns();
    uint64_t asked_ns = begin_ns;
    uint64_t asked_sent = atomic_load(&verifier->sent);
    while (nap(verifier)) {
        collect_acks(verifier);
        uint64_t now_ns = clock_now_ns();
        uint64_t sent = atomic_load(&verifier->sent);
        if ((sent - asked_sent) * record_bytes_max < logs->kept_bytes / ASK_PART &&
            now_ns - asked_ns < ASK_NS && !verify_is_filling(&logs->verify)) {
            continue;
        }
        asked_ns = now_ns;
        asked_sent = sent;
        uint64_t unread_bytes = verify_logs_ask(logs, STATUS_TIMEOUT_NS);
        if (!logs->failed && must_read(verifier, unread_bytes, clock_now_ns() - begin_ns)) {
            read_beside_load(verifier);
        }
    }
}

static void wait_for(sem_t *semaphore)
{
    while (sem_wait(semaphore) != 0) {
    }
}

static void *thread_main(void *context)
{
    struct verifier *verifier = context;
    for (;;) {
        wait_for(&verifier->ordered);
        enum order order = atomic_load(&verifier->order);
        switch (order) {
        case ORDER_OPEN:
            (void)!verify_logs_open(&verifier->logs, &verifier->mem, &verifier->config,
                                    &verifier->fault);
            break;
        case ORDER_WATCH:
            verifier->is_beside_load = false;
            break;
        case ORDER_READ_ALL:
            collect_acks(verifier);
            verify_logs_ask_until_even(&verifier->logs);
            verify_logs_read(&verifier->logs);
            break;
        case ORDER_STOP:
            verify_logs_close(&verifier->logs);
            return nullptr;
        }
        (void)sem_post(&verifier->done);
        if (order == ORDER_WATCH) {
            watch(verifier);
        }
    }
}

/* ---- The sender. ---- */

static void give_order(struct verifier *verifier, enum order order)
{
    atomic_store(&verifier->order, order);
    (void)sem_post(&verifier->ordered);
    if (order != ORDER_STOP) {
        wait_for(&verifier->done);
    }
}

int verifier_open(struct verifier **out,
                  const struct verify_logs_config *config,
                  struct fault *fault)
{
    uint32_t runs_max = verify_runs_max(&config->verify);
    uint64_t bytes = verify_logs_memory_bytes(&config->verify) +
                     runs_max * sizeof(struct verify_acks) + PAGE_BYTES;
    struct verifier *verifier = aligned_alloc(alignof(struct verifier), sizeof(*verifier));
    *out = verifier;
    if (verifier != nullptr) {
        *verifier = (struct verifier){.config = *config};
    }
    if (verifier == nullptr || mem_open(&verifier->mem, bytes) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for the verifier");
    }
    ring_init(&verifier->ring, &verifier->mem, runs_max, sizeof(struct verify_acks));
    verifier->started = sem_init(&verifier->ordered, 0, 0) == 0 &&
                        sem_init(&verifier->done, 0, 0) == 0 &&
                        pthread_create(&verifier->thread, nullptr, thread_main, verifier) == 0;
    if (!verifier->started) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot make a thread for the verifier");
    }
    (void)pthread_setname_np(verifier->thread, "thole-verifier"); /* For top(1). */
    give_order(verifier, ORDER_OPEN);
    mem_freeze(&verifier->mem);
    if (verifier->fault.code != 0) {
        *fault = verifier->fault;
    }
    return fault_errno(&verifier->fault);
}

void verifier_watch(struct verifier *verifier, uint64_t length_ns)
{
    verifier->length_ns = length_ns;
    give_order(verifier, ORDER_WATCH);
}

static void flush_acks(struct verifier *verifier)
{
    if (verifier->open.count > 0 && !ring_push(&verifier->ring, &verifier->open)) {
        verifier->overflowed += verifier->open.count;
    }
    verifier->open.count = 0;
}

void verifier_acked(struct verifier *verifier, const struct verify_acks *acks)
{
    struct verify_acks *open = &verifier->open;
    uint32_t count;
    if (open->count > 0 && !ckd_add(&count, open->count, acks->count) &&
        acks->first_sequence == open->first_sequence + open->count &&
        acks->first_offset == open->first_offset + open->count) {
        open->count = count;
        return;
    }
    flush_acks(verifier);
    *open = *acks;
}

void verifier_follow(struct verifier *verifier, const struct load *load)
{
    atomic_store_explicit(&verifier->sent, load->next_sequence, memory_order_relaxed);
    uint64_t ticket = atomic_load_explicit(&verifier->drawn_ticket, memory_order_acquire);
    if (ticket == atomic_load_explicit(&verifier->granted_ticket, memory_order_relaxed)) {
        return;
    }
    if (ticket != verifier->ticket) {
        verifier->ticket = ticket;
        verifier->ticket_sequence = load->next_sequence;
    }
    const struct load_range *oldest = load_oldest(load);
    if (oldest == nullptr || oldest->sequence >= verifier->ticket_sequence) {
        flush_acks(verifier);
        atomic_store_explicit(&verifier->granted_ticket, ticket, memory_order_release);
    }
}

void verifier_read_all(struct verifier *verifier)
{
    flush_acks(verifier);
    give_order(verifier, ORDER_READ_ALL);
}

struct cost_count verifier_cpu_ns(const struct verifier *verifier)
{
    return cost_thread_ns(verifier->thread);
}

const struct mem *verifier_memory(const struct verifier *verifier)
{
    return &verifier->mem;
}

void verifier_finish(struct verifier *verifier, struct result *result)
{
    verify_logs_finish(&verifier->logs, result);
    result->verify.acked += verifier->overflowed;
    result->verify.unread += verifier->overflowed;
    result->verified_beside_load = verifier->is_beside_load;
}

void verifier_close(struct verifier *verifier)
{
    if (verifier == nullptr) {
        return;
    }
    if (verifier->started) {
        give_order(verifier, ORDER_STOP);
        int result = pthread_join(verifier->thread, nullptr);
        ASSERT(result == 0);
    }
    mem_close(&verifier->mem);
    free(verifier);
}
