/* floor_run.c: see floor_run.h. */
#include "bench/floor/floor_run.h"

#include "engine/base/clock.h"
#include "engine/base/entry.h"
#include "engine/base/min_max.h"

#include <string.h>

constexpr uint32_t PART_MIN_NS = 20'000'000;
constexpr uint32_t PART_SHARE = 25; /* Each part takes this fraction of the rounds' time. */
constexpr uint32_t PART_MAX_NS = 1'000'000'000;   /* Longest wait for enough answers. */
constexpr uint32_t ROUND_WAIT_NS = 1'000'000'000; /* Then a record has been lost with its round. */
constexpr uint32_t CATCH_UP_NS = 250'000'000;
/* A server is silent if it answers none of this many questions. The first waits this long, and each
 * further one twice as long as the one before. */
constexpr uint32_t ATTEMPTS_MAX = 8;
constexpr uint64_t ATTEMPT_NS = 10'000'000;
/* A closed loop fills its frames, so the ports have room for this much. `--rate max` needs it. */
constexpr uint32_t PACKED_BYTES_MAX = 4u * WRITER_WINDOW_BYTES_MAX;

void floor_run_give_up(struct floor_run *floor, const char *why)
{
    (void)snprintf(floor->why, sizeof(floor->why), "%.*s", (int)sizeof(floor->why) - 1, why);
    floor->servers.node_count = 0;
    floor_nodes_stop(&floor->nodes);
}

void floor_run_fork(struct floor_run *floor, struct floor_nodes_config config)
{
    struct fault fault = {0};
    if (floor_nodes_start(&floor->nodes, &config, &fault) != 0) {
        floor_run_give_up(floor, fault.text);
        return;
    }
    floor->servers = config.floor;
}

int floor_run_use_servers(struct floor_run *floor,
                          const struct floor_addresses *given,
                          const char *path,
                          uint8_t leader,
                          struct fault *fault)
{
    struct config file; /* The servers know neither groups nor changes of the members. */
    struct floor_config *servers = &floor->servers;
    if (config_load(&file, path, fault) != 0 || config_check_voters(&file, path, fault) != 0) {
        return fault_errno(fault);
    }
    *servers = floor_config_of(&file, leader);
    if (servers->ids[servers->leader] != leader) {
        floor_run_give_up(floor, "the leader has no floor server, because the file lacks it");
    }
    return floor_addresses_expand(given, &file, "floor-servers", servers->addresses, fault);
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
    return load_memory_bytes(&config) + 3 * sizeof(struct histogram) + ENTRY_BYTES_MAX;
}

void floor_run_init(struct floor_run *floor,
                    struct mem *mem,
                    const struct load_config *load,
                    uint32_t record_bytes,
                    struct port_set *ports)
{
    struct load_config config = without_intervals(load);
    config.whole_bursts = true; /* The floor may be shorter than the time between two. */
    uint64_t bytes = (uint64_t)config.outstanding_max * record_body_bytes(record_bytes);
    if (!config.closed || bytes > PACKED_BYTES_MAX) {
        config.outstanding_max = floor_outstanding_max(config.outstanding_max, record_bytes);
    }
    load_init(&floor->load, mem, &config);
    floor->client = (struct floor_client){
        .ports = ports,
        .cluster = floor->servers.cluster,
        .leader = floor->servers.addresses[floor->servers.leader],
        .load = &floor->load,
        .record_bytes = record_bytes,
        .payload = mem_alloc(mem, "floor: payload", 1, ENTRY_BYTES_MAX, 64),
    };
    floor->write_ns = mem_alloc(mem, "floor: histograms", 3, sizeof(struct histogram), 64);
    floor->client_echo_ns = floor->write_ns + 1;
    floor->peer_echo_ns = floor->write_ns + 2;
}

/* ---- Questions. ---- */

/* Ask once, and wait for the answer. Returns the time until it came, or 0 if it did not. */
static uint64_t ask(struct floor_run *floor,
                    struct driver *driver,
                    struct nic_address to,
                    struct floor_frame question,
                    uint64_t timeout_ns)
{
    struct floor_client *client = &floor->client;
    uint64_t begin_ns = clock_now_ns();
    uint64_t now_ns = begin_ns;
    floor_client_ask(client, to, question);
    idle_step(&driver->idle, now_ns, 1, true, UINT64_MAX);
    while (client->answered_ns == 0 && now_ns - begin_ns < timeout_ns) {
        now_ns = clock_now_ns();
        uint32_t work = floor_client_poll(client, now_ns);
        idle_step(&driver->idle, now_ns, work, work > 0, begin_ns + timeout_ns);
    }
    return client->answered_ns != 0 ? client->answered_ns - begin_ns : 0;
}

static bool answers(struct floor_run *floor,
                    struct driver *driver,
                    struct nic_address to,
                    struct floor_frame question)
{
    for (uint32_t i = 0; i < ATTEMPTS_MAX; i++) {
        if (ask(floor, driver, to, question, ATTEMPT_NS << i) != 0) {
            return true;
        }
    }
    return false;
}

/* Return what is wrong with this server, or nullptr. */
static const char *examine_server(struct floor_run *floor, struct driver *driver, uint32_t number)
{
    const struct floor_config *servers = &floor->servers;
    struct floor_frame hello = {.kind = FLOOR_HELLO};
    if (!answers(floor, driver, servers->addresses[number], hello)) {
        return floor->nodes.count > 0
                   ? "has stopped answering"
                   : "does not answer: run `thole floor serve` there, with this cluster's file";
    }
    struct floor_identity identity = floor->client.answer.identity;
    if (identity.number != number || identity.node_count != servers->node_count ||
        (identity.durable != 0) != servers->durable || identity.port_kind > NIC_VIRTIO) {
        return "was started with another --node, or with other nodes or durability in its file";
    }
    floor->port_names[number] = nic_kind_name((enum nic_kind)identity.port_kind);
    struct floor_frame echo = {.kind = FLOOR_TIME_ECHO, .peer = number};
    if (number != servers->leader && !answers(floor, driver, floor->client.leader, echo)) {
        return "does not answer that of the leader: give all of them the same --servers";
    }
    return nullptr;
}

/* A quorum would complete the rounds, but its floor is not that of the whole cluster. So the run
 * gives the floor up unless all servers answer. The leader's comes first: the others need it. */
static void check_servers(struct floor_run *floor, struct driver *driver)
{
    const struct floor_config *servers = &floor->servers;
    for (uint32_t i = 0; i < servers->node_count; i++) {
        uint32_t number = (servers->leader + i) % servers->node_count;
        const char *wrong = examine_server(floor, driver, number);
        if (wrong != nullptr) {
            char address[NIC_ADDRESS_BYTES];
            char why[RESULT_TEXT_BYTES + NIC_ADDRESS_BYTES];
            (void)snprintf(why, sizeof(why), "the floor server of node %u at %s %s",
                           servers->ids[number],
                           nic_address_text(servers->addresses[number], address), wrong);
            floor_run_give_up(floor, why);
        }
    }
}

/* Some virtual links drop runs of frames, and the floor repeats no frame. So it joins frames only
 * if a round without records gets through in that way. */
static bool runs_arrive(struct floor_run *floor, struct driver *driver)
{
    struct floor_client *client = &floor->client;
    struct floor_frame round = {
        .kind = FLOOR_REQUEST, .pages = FLOOR_SINGLY, .bytes = 2 * FRAME_BYTES_MAX};
    uint64_t timeout_ns = 2 * ask(floor, driver, client->leader, round, ROUND_WAIT_NS) + ATTEMPT_NS;
    round.pages = FLOOR_IN_RUNS;
    client->joins = true;
    if (ask(floor, driver, client->leader, round, timeout_ns) != 0) {
        return true;
    }
    clock_sleep_ns(FLOOR_ROUND_NS); /* Until the leader has given that round up. */
    return false;
}

/* ---- Measuring. ---- */

/* Ask the leader again and again. A busy machine or a long way gives few answers: then the part
 * goes on until they are enough for a median. */
static void measure_part(struct floor_run *floor,
                         struct driver *driver,
                         struct floor_frame question,
                         uint64_t part_ns,
                         struct histogram *latency)
{
    struct floor_client *client = &floor->client;
    uint64_t begin_ns = clock_now_ns();
    while (clock_now_ns() - begin_ns < (histogram_supports(latency, 50) ? part_ns : PART_MAX_NS) &&
           !driver_is_interrupted(driver)) {
        uint64_t time_ns = ask(floor, driver, client->leader, question, ROUND_WAIT_NS);
        if (time_ns != 0) {
            histogram_record(latency,
                             question.kind == FLOOR_ECHO ? time_ns : client->answer.time_ns);
        }
    }
}

static void measure_parts(struct floor_run *floor, struct driver *driver, uint64_t part_ns)
{
    uint32_t node_count = floor->servers.node_count;
    if (floor->servers.durable) {
        struct floor_frame write = {.kind = FLOOR_TIME_WRITE,
                                    .pages = (uint16_t)floor->client.write_pages};
        measure_part(floor, driver, write, part_ns, floor->write_ns);
    }
    if (node_count > 1) {
        struct floor_frame echo = {.kind = FLOOR_TIME_ECHO,
                                   .peer = (floor->servers.leader + 1) % node_count};
        measure_part(floor, driver, echo, part_ns, floor->peer_echo_ns);
    }
    measure_part(floor, driver, (struct floor_frame){.kind = FLOOR_ECHO}, part_ns,
                 floor->client_echo_ns);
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

static void measure(struct floor_run *floor, struct driver *driver, uint64_t length_ns)
{
    uint64_t part_ns = max_u64(length_ns / PART_SHARE, PART_MIN_NS);
    struct floor_client *client = &floor->client;
    client->joins = client->joins || floor->loop != nullptr || ip_is_loopback(client->leader.ip) ||
                    runs_arrive(floor, driver);
    measure_parts(floor, driver, part_ns);
    struct load_plan plan = {
        .load = &floor->load,
        .sender = {.context = &floor->client,
                   .descriptor = port_set_descriptor(floor->client.ports),
                   .send = floor_client_send,
                   .poll = poll_rounds},
        .length_ns = length_ns,
        .catch_up_ns = CATCH_UP_NS,
    };
    struct fault none = {0};
    int code = driver_run(driver, &plan, nullptr, &none);
    ASSERT(code == 0); /* Only a sender fails a load. */
}

void floor_run_measure(struct floor_run *floor,
                       struct driver *driver,
                       uint64_t length_ns,
                       uint32_t write_pages)
{
    if (!floor_run_exists(floor) || driver_is_interrupted(driver)) {
        return;
    }
    ASSERT(write_pages >= 1);
    floor->client.write_pages = min_u32(write_pages, ENTRY_PAGES_MAX);
    driver_wait_for(driver, port_set_descriptor(floor->client.ports));
    if (floor->loop != nullptr) {
        poll_loop_select(floor->loop, floor->loop_set);
        measure(floor, driver, length_ns);
        poll_loop_select(floor->loop, POLL_LOOP_NONE);
        return;
    }
    check_servers(floor, driver);
    if (floor_run_exists(floor)) {
        measure(floor, driver, length_ns);
        check_servers(floor, driver);
    }
}

void floor_run_describe(const struct floor_run *floor, struct result *result)
{
    if (floor->why[0] != '\0') {
        result_lacks(result, "the floor: %s", floor->why);
    }
    for (uint32_t i = 0; i < result->nodes.count; i++) {
        struct result_node *node = &result->nodes.list[i];
        for (uint32_t k = 0; k < floor->servers.node_count; k++) {
            if (floor->servers.ids[k] == node->id) {
                node->floor_port = floor->port_names[k];
            }
        }
        const char *port = node->facts[NODE_PORT];
        if (node->floor_port != nullptr && port[0] != '\0' &&
            strncmp(port, node->floor_port, strlen(node->floor_port)) != 0) {
            result_lacks(result, "a floor over the port of node %u: that is %s, the floor's is %s",
                         node->id, port, node->floor_port);
        }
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
    result->floors = (struct result_floors){
        .disk = floor->write_ns,
        .client_echo = floor->client_echo_ns,
        .peer_echo = floor->peer_echo_ns,
        .commit = floor->load.response,
        .commit_outside = floor->load.outside,
        .write_pages = floor->client.write_pages,
    };
}
