/* handshake_thread.c: see handshake_thread.h. */
#define _GNU_SOURCE /* pthread_setname_np() */
#include "engine/node/handshake_thread.h"

#include <string.h>

static void wake(void *context)
{
    struct handshake_thread *worker = context;
    int result = sem_post(&worker->woken);
    ASSERT(result == 0);
}

static void *run(void *context)
{
    struct handshake_thread *worker = context;
    while (!atomic_load(&worker->leaves)) {
        (void)sem_wait(&worker->woken); /* After an interrupted wait there is nothing to compute. */
        seal_compute(worker->layer);
    }
    return nullptr;
}

int handshake_thread_start(struct handshake_thread *worker, struct nic *layer, struct fault *fault)
{
    *worker = (struct handshake_thread){.layer = layer};
    int result = sem_init(&worker->woken, 0, 0);
    ASSERT(result == 0);
    result = pthread_create(&worker->thread, nullptr, run, worker);
    if (result != 0) {
        (void)sem_destroy(&worker->woken);
        worker->layer = nullptr;
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start the thread that computes handshakes: %s",
                  strerror(result));
        return -result;
    }
    (void)pthread_setname_np(worker->thread, "thole-handshake");
    seal_set_worker(layer, (struct seal_worker){wake, worker});
    return 0;
}

void handshake_thread_stop(struct handshake_thread *worker)
{
    if (worker->layer == nullptr) {
        return;
    }
    atomic_store(&worker->leaves, true);
    wake(worker);
    int result = pthread_join(worker->thread, nullptr);
    ASSERT(result == 0);
    (void)sem_destroy(&worker->woken);
    worker->layer = nullptr;
}
