/* floor_run.c: see floor_run.h. */
#include "bench/floor/floor_run.h"

#include "engine/base/clock.h"

#include <string.h>

#define PART_MIN_NS     20000000u
#define PART_SHARE      25u         /* Each part takes this fraction of the rounds' time. */
#define ECHO_WAIT_NS    1000000000u /* Longest wait for enough echoes. */
#define ROUND_WAIT_NS   1000000000u /* Then a record has been lost with its round. */
#define CATCH_UP_NS     250000000u
#define BEGIN_REPEAT_NS 10000000u /* Then a FLOOR_BEGIN without an answer is sent again. */
#define BEGINS_MAX      100u

void floor_run_give_up(struct floor_run *floor, const char *why)
{
    (void)snprintf(floor->why, sizeof(floor->why), "%.*s", (int)sizeof(floor->why) - 1, why);
    floor_nodes_stop(&floor->nodes);
}

void floor_run_fork(struct floor_run *floor, const struct floor_nodes_config *config)
{
    struct fault fault = {0};
    if (floor_nodes_start(&floor->nodes, config, &fault) != 0) {
        floor_run_give_up(floor, fault.text);
    }
}

void floor_run_close(struct floor_run *floor)
{
    floor_nodes_stop(&floor->nodes);
}

static struct load_config without_intervals(const struct load_config *load)
{
    struct load_config config = *load;
    config.duration_ns = 0;
    return config;
}

uint64_t floor_run_memory_bytes(const struct load_config *load)
{
    struct load_config config = without_intervals(load);
    return load_memory_bytes(&config) + sizeof(struct histogram) + ENTRY_BYTES_MAX;
}

void floor_run_init(struct floor_run *floor,
                    struct mem *mem,
                    const struct load_config *load,
                    uint32_t record_bytes,
                    struct nic *nic)
{
    struct load_config config = without_intervals(load);
    config.outstanding_max = floor_outstanding_max(config.outstanding_max, record_bytes);
    load_init(&floor->load, mem, &config);
    floor->client = (struct floor_client){
        .nic = nic,
        .load = &floor->load,
        .record_bytes = record_bytes,
        .payload = mem_alloc(mem, "floor: payload", 1, ENTRY_BYTES_MAX, 64),
        .echo.latency = mem_alloc(mem, "floor: echo", 1, sizeof(struct histogram), 64),
    };
    if (floor_run_exists(floor)) {
        floor->client.leader = floor->local != NULL ? floor->local->addresses[0].address
                                                    : floor_nodes_leader(&floor->nodes);
    }
}

/* ---- Measuring. ---- */

/* Receive frames, or wait for one until `end_ns`. Returns the time. */
static uint64_t poll_once(struct floor_run *floor, struct driver *driver, uint64_t end_ns)
{
    uint64_t now_ns = clock_now_ns();
    uint32_t work = floor_client_poll(&floor->client, now_ns);
    idle_step(&driver->idle, now_ns, work, work > 0, end_ns);
    return clock_now_ns();
}

/* Have the floor's nodes begin this part. Returns false if they do not answer. */
static bool begin_part(struct floor_run *floor, struct driver *driver, enum floor_mode mode)
{
    struct floor_client *client = &floor->client;
    if (floor->local != NULL) {
        cluster_local_pause(floor->local);
        floor_begin(&floor->local->floor, mode, floor->write_pages);
        cluster_local_run_floor(floor->local);
    }
    driver_wait_for(driver, nic_wait_fd(client->nic));
    client->begin_id++;
    client->begun = floor->local != NULL;
    for (uint32_t i = 0; i < BEGINS_MAX && !client->begun; i++) {
        floor_client_begin(client, mode, floor->write_pages);
        uint64_t repeat_ns = clock_now_ns() + BEGIN_REPEAT_NS;
        while (poll_once(floor, driver, repeat_ns) < repeat_ns && !client->begun) {
        }
    }
    return client->begun;
}

/* Wait while node 1 measures. In FLOOR_COMMIT mode the client measures echoes meanwhile. */
static void
measure_part(struct floor_run *floor, struct driver *driver, enum floor_mode mode, uint64_t part_ns)
{
    struct floor_client *client = &floor->client;
    client->echo.began_ns = 0;
    uint64_t begin_ns = clock_now_ns();
    uint64_t now_ns = begin_ns;
    uint64_t length_ns = part_ns;
    while (now_ns - begin_ns < length_ns && !driver_is_interrupted(driver)) {
        if (mode == FLOOR_COMMIT) {
            /* A busy machine answers few echoes: wait longer until they are enough for a median. */
            length_ns = histogram_supports(client->echo.latency, 50) ? part_ns : ECHO_WAIT_NS;
            floor_client_echo(client, now_ns);
        }
        now_ns = poll_once(floor, driver, now_ns + PART_MIN_NS);
    }
}

/* The floor repeats no lost frame. The records of such a round count as refused, so that the wait
 * for them does not raise the floor. */
static int poll_rounds(void *context, struct load *load, uint64_t now_ns, struct fault *fault)
{
    (void)fault;
    uint32_t work = floor_client_poll(context, now_ns);
    while (work == 0 && load->outstanding > 0 &&
           now_ns - load_oldest(load)->sent_ns > ROUND_WAIT_NS) {
        load_answered(load, load_oldest(load)->sequence, 1, WIRE_BUSY, now_ns);
    }
    return (int)work;
}

static bool measure(struct floor_run *floor, struct driver *driver, uint64_t length_ns)
{
    static const enum floor_mode parts[] = {FLOOR_DISK, FLOOR_PEER_ECHO, FLOOR_COMMIT};
    uint64_t part_ns = length_ns / PART_SHARE > PART_MIN_NS ? length_ns / PART_SHARE : PART_MIN_NS;
    for (uint32_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (!begin_part(floor, driver, parts[i])) {
            return false;
        }
        measure_part(floor, driver, parts[i], part_ns);
    }
    struct load_plan plan = {
        .load = &floor->load,
        .sender = {.context = &floor->client,
                   .descriptor = nic_wait_fd(floor->client.nic),
                   .send = floor_client_send,
                   .poll = poll_rounds},
        .length_ns = length_ns,
        .catch_up_ns = CATCH_UP_NS,
    };
    struct fault none = {0};
    return begin_part(floor, driver, FLOOR_COMMIT) && driver_run(driver, &plan, NULL, &none) == 0;
}

void floor_run_measure(struct floor_run *floor,
                       struct driver *driver,
                       uint64_t length_ns,
                       uint32_t write_pages)
{
    if (!floor_run_exists(floor) || driver_is_interrupted(driver)) {
        return;
    }
    floor->write_pages = write_pages;
    bool has_answered = measure(floor, driver, length_ns);
    if (floor->local != NULL) {
        cluster_local_pause(floor->local);
    } else if (!has_answered || !floor_nodes_are_alive(&floor->nodes)) {
        floor_run_give_up(floor, "a process of the floor stopped answering");
    }
}

void floor_run_result(struct floor_run *floor, struct result *result)
{
    load_remove_pauses(&floor->load);
    result->floor_pauses = floor->load.effect.sum;
    memcpy(result->floors_why, floor->why, sizeof(result->floors_why));
    if (!floor_run_exists(floor)) {
        return;
    }
    floor->measured = floor->local != NULL ? *floor->local->floor.config.measured
                                           : *floor_nodes_measured(&floor->nodes);
    result->floors = (struct result_floors){
        .disk = &floor->measured.write_ns,
        .client_echo = floor->client.echo.latency,
        .peer_echo = &floor->measured.peer_echo_ns,
        .commit = floor->load.response,
        .commit_outside = floor->load.outside,
        .write_pages = floor->write_pages,
    };
}
