/* slice.c: see slice.h.
 *
 * Invariant: between two slices the client has nothing under way.
 */
#include "bench/slice.h"

#include "engine/admin/create_log.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/node/poll_loop.h"

#include <time.h>

#define SLICE_NS         1000000000u
#define DRAIN_NS         1000000000u /* Longest wait for an answer. */
#define FLOOR_NS         500000000u  /* Of rounds, after the parts. */
#define FLOOR_PART_NS    20000000u
#define FLOOR_DUE_NS     (SLICE_NS / 2) /* Of load; shorter slices share a floor. */
#define WATCHER_WAIT_NS  1000000000u    /* Longest wait for the watcher's last sample. */
#define WATCHER_NAP_NS   200000
#define WAKE_EARLY_NS    100000u
#define BEGIN_REPEAT_NS  10000000u /* Then a FLOOR_BEGIN without an answer is sent again. */
#define BEGINS_MAX       100u
#define SEND_BURST       256u
#define FULL_CHECK       64u            /* Iterations between two checks of how much is unread, */
#define FULL_CHECK_BYTES (256u * 1024u) /* or bytes of records. */

static bool is_full(const struct slice *slice)
{
    return slice->owner.is_full(slice->owner.context) ||
           (slice->readers != NULL && readers_are_behind(slice->readers, &slice->load));
}

static void send_records(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    struct slice *slice = context;
    struct client_record records[SEND_BURST];
    ASSERT(client_next_sequence(slice->client) == first_sequence);
    if (slice->readers != NULL) {
        readers_sending(slice->readers, &slice->load, first_sequence, count);
    }
    for (uint32_t i = 0; i < count && i < SEND_BURST; i++) {
        records[i] =
            (struct client_record){.bytes = slice->config.record_bytes, .intended_ns = now_ns};
    }
    for (uint32_t sent = 0; sent < count;) {
        uint32_t burst = count - sent < SEND_BURST ? count - sent : SEND_BURST;
        uint32_t accepted = client_send(slice->client, now_ns, records, burst);
        ASSERT(accepted == burst);
        sent += accepted;
    }
}

static void receive_completion(void *context, const struct client_completion *completion)
{
    struct slice *slice = context;
    uint64_t now_ns = clock_now_ns();
    if (slice->readers != NULL) {
        readers_completed(slice->readers, completion);
    }
    if (completion->outcome == CLIENT_UNANSWERED) {
        load_unanswered(&slice->load, completion->first_sequence, completion->count);
        return;
    }
    load_answered(&slice->load, completion->first_sequence, completion->count, completion->status,
                  now_ns);
    if (completion->status == WIRE_OK && slice->verify != NULL) {
        verify_acked(slice->verify, completion->first_sequence, completion->first_offset,
                     completion->count);
    }
}

/* ---- Opening. ---- */

int slice_open(struct slice *slice,
               const struct slice_config *config,
               struct nic *nic,
               struct fault *fault)
{
    *slice = (struct slice){.config = *config, .owner = slice->owner};
    if (config->cpu >= 0 && poll_loop_pin(config->cpu) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot run on CPU %d: it does not exist or is not allowed to this process; "
                  "choose another with --cpu",
                  config->cpu);
        return fault->code;
    }
    struct client_config *client = &slice->config.client;
    client->id = random_id();
    client->outstanding_max = config->load.outstanding_max;
    client->timeout_ns = DRAIN_NS;
    client->seed = config->load.seed;
    struct load_config floor = config->load;
    floor.duration_ns = 0;
    uint64_t bytes = client_memory_bytes(client) + load_memory_bytes(&config->load) +
                     load_memory_bytes(&floor) + watcher_memory_bytes() + pauses_memory_bytes() +
                     sizeof(struct histogram) + ENTRY_BYTES_MAX +
                     BENCH_ALLOCATIONS_MAX * PAGE_BYTES + config->more_bytes;
    if (mem_open(&slice->mem, bytes) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for the client: lower --outstanding");
        return fault->code;
    }
    slice->client = client_init(&slice->mem, client, nic);
    load_init(&slice->load, &slice->mem, &config->load);
    load_init(&slice->floor_load, &slice->mem, &floor);
    watcher_init(&slice->watcher, &slice->mem);
    pauses_init(&slice->pauses, &slice->mem);
    slice->load.pauses = &slice->pauses;
    slice->floor_load.pauses = &slice->pauses;
    slice->load.next_sequence = client_next_sequence(slice->client);
    slice->load.first_open = slice->load.next_sequence;
    slice->floor_client = (struct floor_client){
        .nic = nic,
        .load = &slice->floor_load,
        .record_bytes = config->record_bytes,
        .payload = mem_alloc(&slice->mem, "floor: payload", 1, ENTRY_BYTES_MAX, 64),
        .echo.latency = mem_alloc(&slice->mem, "floor: echo", 1, sizeof(struct histogram), 64),
    };
    return 0;
}

int slice_start(struct slice *slice, pid_t replicas, struct fault *fault)
{
    const struct slice_config *config = &slice->config;
    int fd = nic_wait_fd(slice->floor_client.nic);
    mem_seal(&slice->mem);
    idle_init(&slice->idle, config->idle, &fd, 1,
              config->exclusive_cpu && idle_thread_has_one_cpu());
    idle_share_cpu(&slice->idle, config->common_cpu);
    return watcher_start(&slice->watcher, replicas, fault);
}

void slice_close(struct slice *slice)
{
    watcher_stop(&slice->watcher);
    if (slice->mem.base != NULL) {
        mem_close(&slice->mem);
    }
}

/* ---- The watch for pauses, from the start of a load to its last answer. ---- */

static void collect_samples(struct slice *slice, uint64_t until_ns)
{
    struct pauses_sample sample;
    while (watcher_next(&slice->watcher, until_ns, &sample)) {
        pauses_sample(&slice->pauses, &sample);
    }
}

/* The idle policy may have moved this thread to the replicas' CPU, or back. */
static void follow_sender(struct slice *slice, const struct idle *idle)
{
    bool shares_cpu = slice->config.shares_cpu || idle_is_sharing(idle);
    if (shares_cpu != slice->pauses.shared_cpu) {
        slice->pauses.shared_cpu = shares_cpu;
        watcher_follow(&slice->watcher);
    }
}

uint64_t slice_watch_next(struct slice *slice,
                          const struct idle *idle,
                          const struct load *load,
                          uint64_t before_ns)
{
    uint64_t now_ns = clock_now_ns();
    if (now_ns - before_ns >= PAUSES_GAP_MIN_NS) {
        uint64_t due_ns = load_deadline_ns(load);
        bool late = due_ns < now_ns && now_ns - due_ns >= PAUSES_GAP_MIN_NS;
        if (late || now_ns - before_ns >= PAUSES_MIN_NS) {
            pauses_gap(&slice->pauses, before_ns, now_ns);
        }
    }
    collect_samples(slice, now_ns);
    follow_sender(slice, idle);
    return now_ns;
}

uint64_t slice_watch_begin(struct slice *slice, struct idle *idle, struct load *load)
{
    struct pauses_sample old;
    while (watcher_next(&slice->watcher, UINT64_MAX, &old)) {
    }
    idle_resume(idle, idle != &slice->idle ? &slice->idle : NULL);
    uint64_t now_ns = clock_now_ns();
    follow_sender(slice, idle);
    pauses_begin(&slice->pauses, &load->effect, now_ns);
    load_resume(load, now_ns);
    return now_ns;
}

void slice_watch_end(struct slice *slice, uint64_t now_ns)
{
    uint64_t give_up_ns = now_ns + WATCHER_WAIT_NS;
    while (!pauses_are_settled(&slice->pauses) && clock_now_ns() < give_up_ns) {
        struct timespec nap = {.tv_nsec = WATCHER_NAP_NS};
        (void)nanosleep(&nap, NULL);
        collect_samples(slice, UINT64_MAX);
    }
    pauses_end(&slice->pauses, now_ns);
}

/* ---- The load. ---- */

/* Return until when the loop may sleep. It polls during the last WAKE_EARLY_NS before a record is
 * due, because a sleep ends later than asked for and would delay the record. */
static uint64_t wake_ns(const struct load *load, uint64_t end_ns)
{
    uint64_t due_ns = load_deadline_ns(load);
    return due_ns < end_ns ? due_ns - WAKE_EARLY_NS : end_ns;
}

/* Return `end_ns`, or the time at which the client gives up a record if that is earlier. */
static uint64_t client_wake_ns(const struct slice *slice, uint64_t end_ns)
{
    uint64_t deadline_ns = client_deadline_ns(slice->client);
    return deadline_ns < end_ns ? deadline_ns : end_ns;
}

/* Whether the sender may still send records that were due before the slice ended. Pauses have
 * delayed them, so it gets as much time as the pauses took. Otherwise the last slice would lack the
 * records that were due during its last pause. */
static bool may_catch_up(struct slice *slice, uint64_t stopped_ns, uint64_t now_ns)
{
    return load_is_behind(&slice->load, now_ns) &&
           now_ns - stopped_ns < pauses_lost_ns(&slice->pauses) && !is_full(slice);
}

/* Wait until every record under way is answered or given up by the client, which happens after
 * DRAIN_NS. Returns the time. */
static uint64_t drain(struct slice *slice, uint64_t stopped_ns)
{
    uint64_t now_ns = stopped_ns;
    bool behind = may_catch_up(slice, stopped_ns, now_ns);
    while (client_outstanding(slice->client) > 0 || behind) {
        uint32_t work = behind ? load_step(&slice->load, now_ns, send_records, slice) : 0;
        work += client_poll(slice->client, now_ns, receive_completion, slice);
        idle_step(&slice->idle, now_ns, work, work > 0,
                  client_wake_ns(slice, now_ns + FLOOR_PART_NS));
        now_ns = slice_watch_next(slice, &slice->idle, &slice->load, now_ns);
        behind = behind && may_catch_up(slice, stopped_ns, now_ns);
    }
    ASSERT(slice->load.outstanding == 0);
    return now_ns;
}

static void notify_readers(struct slice *slice)
{
    if (slice->readers != NULL) {
        readers_follow_clock(slice->readers, &slice->load);
    }
}

void slice_load(struct slice *slice, uint64_t length_ns)
{
    cost_meter_resume(&slice->meter);
    uint64_t begin_ns = slice_watch_begin(slice, &slice->idle, &slice->load);
    notify_readers(slice);
    uint64_t now_ns = begin_ns;
    uint64_t unchecked_bytes = 0;
    for (uint32_t i = 0; now_ns - begin_ns < length_ns && !slice_is_interrupted(slice); i++) {
        uint32_t work = load_step(&slice->load, now_ns, send_records, slice);
        unchecked_bytes += (uint64_t)work * slice->config.record_bytes;
        work += client_poll(slice->client, now_ns, receive_completion, slice);
        idle_step(&slice->idle, now_ns, work, work > 0,
                  client_wake_ns(slice, wake_ns(&slice->load, begin_ns + length_ns)));
        if (i % FULL_CHECK == 0 || unchecked_bytes >= FULL_CHECK_BYTES) {
            unchecked_bytes = 0;
            if (is_full(slice)) {
                break;
            }
        }
        now_ns = slice_watch_next(slice, &slice->idle, &slice->load, now_ns);
    }
    load_stop(&slice->load, now_ns);
    notify_readers(slice);
    uint64_t drained_ns = drain(slice, now_ns);
    cost_meter_stop(&slice->meter);
    slice_watch_end(slice, drained_ns);
    slice->load_ns += now_ns - begin_ns;
    slice->since_floor_ns += now_ns - begin_ns;
}

int slice_run(struct slice *slice, uint64_t length_ns, bool floors, struct fault *fault)
{
    int result = 0;
    slice->load_ns = 0;
    while (slice->load_ns < length_ns && !slice_is_interrupted(slice) && result == 0) {
        uint64_t left_ns = length_ns - slice->load_ns;
        result =
            slice->owner.load(slice->owner.context, left_ns < SLICE_NS ? left_ns : SLICE_NS, fault);
        bool due = slice->since_floor_ns >= FLOOR_DUE_NS || slice->load_ns >= length_ns;
        if (floors && due && result == 0) {
            slice->owner.floor(slice->owner.context);
        }
    }
    return result;
}

/* ---- The floor. ---- */

/* Wait while node 1 measures. In FLOOR_COMMIT mode the client measures echoes meanwhile. */
static void measure_part(struct slice *slice, enum floor_mode mode)
{
    struct floor_client *client = &slice->floor_client;
    client->echo.began_ns = 0;
    idle_resume(&slice->idle, NULL);
    uint64_t begin_ns = clock_now_ns();
    uint64_t now_ns = begin_ns;
    uint64_t length_ns = FLOOR_PART_NS;
    while (now_ns - begin_ns < length_ns && !slice_is_interrupted(slice)) {
        if (mode == FLOOR_COMMIT) {
            /* A busy machine answers few echoes: wait longer until they are enough for a median. */
            bool enough = histogram_supports(client->echo.latency, 50) != 0;
            length_ns = enough ? FLOOR_PART_NS : DRAIN_NS;
            floor_client_echo(client, now_ns);
        }
        uint32_t work = floor_client_poll(client, now_ns);
        idle_step(&slice->idle, now_ns, work, work > 0, now_ns + FLOOR_PART_NS);
        now_ns = clock_now_ns();
    }
}

static void measure_rounds(struct slice *slice)
{
    struct floor_client *client = &slice->floor_client;
    struct load *load = &slice->floor_load;
    uint64_t begin_ns = slice_watch_begin(slice, &slice->idle, load);
    uint64_t now_ns = begin_ns;
    while (now_ns - begin_ns < FLOOR_NS && !slice_is_interrupted(slice)) {
        uint32_t work = load_step(load, now_ns, floor_client_send, client);
        work += floor_client_poll(client, now_ns);
        idle_step(&slice->idle, now_ns, work, work > 0, wake_ns(load, begin_ns + FLOOR_NS));
        now_ns = slice_watch_next(slice, &slice->idle, load, now_ns);
    }
    load_stop(load, now_ns);
    uint64_t give_up_ns = now_ns + DRAIN_NS;
    while (load->outstanding > 0 && now_ns < give_up_ns) {
        uint32_t work = floor_client_poll(client, now_ns);
        idle_step(&slice->idle, now_ns, work, work > 0, give_up_ns);
        now_ns = slice_watch_next(slice, &slice->idle, load, now_ns);
    }
    load_abandon(load);
    slice_watch_end(slice, now_ns);
}

bool slice_begin_floor(struct slice *slice, enum floor_mode mode, uint32_t write_pages)
{
    struct floor_client *client = &slice->floor_client;
    client->begin_id++;
    client->begun = false;
    idle_resume(&slice->idle, NULL);
    for (uint32_t i = 0; i < BEGINS_MAX && !client->begun; i++) {
        floor_client_begin(client, mode, write_pages);
        uint64_t now_ns = clock_now_ns();
        uint64_t repeat_ns = now_ns + BEGIN_REPEAT_NS;
        while (!client->begun && now_ns < repeat_ns) {
            uint32_t work = floor_client_poll(client, now_ns);
            idle_step(&slice->idle, now_ns, work, work > 0, repeat_ns);
            now_ns = clock_now_ns();
        }
    }
    return client->begun;
}

bool slice_floor(struct slice *slice, uint32_t write_pages)
{
    static const enum floor_mode parts[] = {FLOOR_DISK, FLOOR_PEER_ECHO, FLOOR_COMMIT};
    void *context = slice->owner.context;
    slice->floor_pages = write_pages;
    slice->since_floor_ns = 0;
    for (uint32_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (!slice->owner.begin_floor(context, parts[i], write_pages)) {
            return false;
        }
        measure_part(slice, parts[i]);
    }
    if (!slice->owner.begin_floor(context, FLOOR_COMMIT, write_pages)) {
        return false;
    }
    measure_rounds(slice);
    return true;
}

/* ---- The result. ---- */

void slice_result(struct slice *slice, const struct floor_measured *measured, struct result *result)
{
    result_take_load(result, &slice->load);
    load_finish(&slice->floor_load);
    result->floor_pauses = slice->floor_load.effect.sum;
    result->waits_known = slice->watcher.knows_waits;
    if (measured != NULL) {
        result->floors = (struct result_floors){
            .disk = &measured->write_ns,
            .client_echo = slice->floor_client.echo.latency,
            .peer_echo = &measured->peer_echo_ns,
            .commit = slice->floor_load.response,
            .commit_outside = slice->floor_load.outside,
            .write_pages = slice->floor_pages,
        };
    }
}
