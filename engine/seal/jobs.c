/* jobs.c: computes the expensive parts of handshakes, at once or on the thread of a worker.
 *
 * The layer's thread fills a job and submits it, seal_compute() computes it, and the layer's thread
 * finishes it. Each hands the job on by raising its count.
 *
 * Invariant: seal_compute() touches nothing but the jobs that are submitted and not computed, and
 * the functions of libsodium.
 */
#include "engine/seal/internal.h"

/* The layer looks for results at this interval, which is about the time of one job. */
constexpr uint32_t JOB_POLL_NS = 100'000;

static_assert((JOBS_MAX & (JOBS_MAX - 1)) == 0, "the counts may wrap");
static_assert(SEAL_DESTINATIONS + NODES_MAX + JOBS_BEFORE_ANSWERING <= JOBS_MAX,
              "there is room for a WELCOME from each peer");

static void compute(const struct sodium *sodium, struct job *job)
{
    struct noise *noise = &job->noise;
    if (job->kind == JOB_WRITE_HELLO) {
        noise_init(sodium, noise, (enum suite)job->hello.suite, job->psk, &job->hello);
        memcpy(noise->secret, job->secret, sizeof noise->secret);
        noise_write_first(sodium, noise, job->hello.message);
        return;
    }
    uint8_t *message = job->welcome.message;
    job->is_valid = job->kind == JOB_WRITE_WELCOME
                        ? noise_write_second(sodium, noise, &job->grant, sizeof job->grant, message)
                        : noise_read_second(sodium, noise, message, sizeof job->grant, &job->grant);
    if (job->is_valid) {
        noise_split(sodium, noise, job->initiator_key, job->responder_key);
    }
}

void seal_compute(struct nic *nic)
{
    const struct seal *seal = to_seal(nic);
    struct jobs *jobs = &seal->state->jobs;
    uint32_t number = atomic_load_explicit(&jobs->computed, memory_order_relaxed);
    while (number != atomic_load_explicit(&jobs->submitted, memory_order_acquire)) {
        compute(&seal->sodium, &jobs->ring[number++ % JOBS_MAX]);
        seal_wipe_traces(seal);
        atomic_store_explicit(&jobs->computed, number, memory_order_release);
    }
}

void seal_set_worker(struct nic *nic, struct seal_worker worker)
{
    struct seal *seal = to_seal(nic);
    ASSERT(jobs_count(seal) == 0);
    seal->worker = worker;
}

uint32_t jobs_count(const struct seal *seal)
{
    struct jobs *jobs = &seal->state->jobs;
    return atomic_load_explicit(&jobs->submitted, memory_order_relaxed) - jobs->finished;
}

struct job *job_add(struct seal *seal, enum job_kind kind, struct channel *channel)
{
    struct jobs *jobs = &seal->state->jobs;
    ASSERT(jobs_count(seal) < JOBS_MAX);
    struct job *job = &jobs->ring[(jobs->finished + jobs_count(seal)) % JOBS_MAX];
    *job = (struct job){.kind = kind, .channel = channel, .made_order = channel->made_order};
    return job;
}

void job_submit(struct seal *seal)
{
    (void)atomic_fetch_add_explicit(&seal->state->jobs.submitted, 1, memory_order_release);
    if (seal->worker.wake == nullptr) {
        seal_compute(&seal->nic);
        (void)jobs_finish(seal);
        return;
    }
    seal_wipe_traces(seal);
    seal->worker.wake(seal->worker.context);
    seal_plan_work(seal, seal->now_ns + JOB_POLL_NS);
}

/* A channel gets a new made_order with each state before CHANNEL_PROVEN, and with that one if this
 * side has begun the handshake. A channel that has ended has 0. */
struct channel *job_channel(const struct job *job)
{
    return job->channel->made_order == job->made_order ? job->channel : nullptr;
}

static bool has_computed(const struct seal *seal)
{
    struct jobs *jobs = &seal->state->jobs;
    return atomic_load_explicit(&jobs->computed, memory_order_acquire) != jobs->finished;
}

bool jobs_finish(struct seal *seal)
{
    struct jobs *jobs = &seal->state->jobs;
    if (!has_computed(seal)) {
        return false;
    }
    struct job *job = &jobs->ring[jobs->finished % JOBS_MAX];
    switch (job->kind) {
    case JOB_WRITE_HELLO:
        initiator_hello_written(seal, job);
        break;
    case JOB_WRITE_WELCOME:
        responder_welcome_written(seal, job);
        break;
    case JOB_READ_WELCOME:
        initiator_welcome_read(seal, job);
        break;
    }
    seal->sodium.wipe(job, sizeof *job);
    seal_wipe_traces(seal);
    jobs->finished++;
    return true;
}

uint64_t jobs_due_ns(const struct seal *seal)
{
    if (jobs_count(seal) == 0) {
        return UINT64_MAX;
    }
    return has_computed(seal) ? seal->now_ns : seal->now_ns + JOB_POLL_NS;
}
