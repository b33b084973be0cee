/* floor_port.c: `thole floor net`: what a round trip over a port costs. */
#include "bench/commands/echo.h"
#include "bench/commands/floor_command.h"
#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/node/poll_loop.h"
#include "net/dpdk/nic_dpdk_port.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

constexpr uint64_t CONNECT_WAIT_NS = 5'000'000'000; /* The server may be starting. */
constexpr int SERVER_NAP_MS = 100;

/* What is open. It is too large for the stack. */
static struct ports ports; /* Server and client, or the one that runs here. */
static struct poll_loop loop;
static bool loop_runs;
static struct echo_server server;
static struct echo_client client;

static void close_all(void)
{
    if (loop_runs) {
        poll_loop_stop(&loop);
    }
    ports_close(&ports);
}

/* ---- Ports. ---- */

/* Open the ports of server and client. */
static int open_both(const struct floor_options *options, struct fault *fault)
{
    struct ports_spec spec;
    if (!ports_spec_parse(options->spec, &spec)) {
        return fault_set(
            fault, FAULT_USAGE,
            "--net: `%.64s` is not one of %s. To measure another port, run the server with "
            "--serve, and the client in another process with --to",
            options->spec, PORTS_FORM);
    }
    struct ports_config config = {
        .spec = &spec,
        .node_count = 1,
        .eal = options->eal,
    };
    return ports_open(&ports, &config, fault);
}

/* Open the port of the server or of the client. */
static int open_one(const struct floor_options *options, struct fault *fault)
{
    struct nic_spec spec;
    if (!nic_spec_parse(options->spec, &spec) || spec.kind == NIC_RING) {
        return fault_set(fault, FAULT_USAGE,
                         "--net: `%.64s` is no port to another process; it is one of %s",
                         options->spec, NIC_SPEC_FORM);
    }
    if (!ip_is_set(options->address.ip) && spec.kind != NIC_UDP) {
        return fault_set(
            fault, FAULT_USAGE,
            "the port `%.64s` needs an IPv4 address that no other host or interface uses: "
            "give it with --address A.B.C.D:PORT",
            options->spec);
    }
    struct ports_one one = {
        .spec = &spec,
        .self = options->address,
        .peers = &options->to,
        .peer_count = ip_is_set(options->to.ip),
        .connects = ip_is_set(options->to.ip),
        .eal = options->eal,
    };
    return ports_open_one(&ports, &one, fault);
}

static void describe_port(struct floor_result *result)
{
    const struct nic *nic = ports.nics[0];
    result->frame_bytes_max = nic->frame_bytes_max;
    result->mtu = ports_mtu(&ports);
    result->copies_known = ports_copies(&ports.spec, &result->copies);
    if (ports.spec.kind == NIC_RING) {
        (void)snprintf(result->driver, sizeof(result->driver), "net_ring");
    } else if (ports.spec.kind == NIC_UDP) {
        (void)snprintf(result->driver, sizeof(result->driver), "kernel socket");
    } else {
        struct nic_port_facts facts = nic_dpdk_port_facts(nic);
        memcpy(result->driver, facts.driver, sizeof(result->driver));
        if (facts.xdp.is_generic) {
            fprintf(stderr, "the port uses generic XDP, the slowest mode: %s\n", facts.xdp.cause);
        }
    }
}

/* ---- The server. ---- */

static int start_server(const struct floor_options *options, struct fault *fault)
{
    struct poll_loop_config config = {
        .cpu = options->first_cpu, .idle = options->idle, .common_cpu = -1};
    server.nic = ports.nics[0];
    poll_loop_init(&loop, &config);
    if (ports_start_loop(&ports, &loop, echo_server_task(&server), -1, fault) != 0) {
        return fault_errno(fault);
    }
    loop_runs = true;
    poll_loop_select(&loop, 0);
    return 0;
}

int floor_serve_echoes(const struct floor_options *options, struct fault *fault)
{
    if (open_one(options, fault) != 0 || start_server(options, fault) != 0) {
        close_all();
        return fault_errno(fault);
    }
    char text[NIC_ADDRESS_BYTES];
    fprintf(stderr, "serving echoes at %s over %s pid %ld\n",
            nic_address_text(server.nic->self, text), options->spec, (long)getpid());
    uint64_t begin_ns = clock_now_ns();
    while (*options->interrupted == 0 &&
           (options->duration_ns == 0 || clock_now_ns() - begin_ns < options->duration_ns)) {
        (void)poll(nullptr, 0, SERVER_NAP_MS); /* A signal ends it. */
    }
    close_all();
    fprintf(stderr, "answered %" PRIu64 " frames\n", server.answered);
    return 0;
}

/* ---- The client. ---- */

static int
measure_rows(const struct floor_options *options, struct floor_result *result, struct fault *fault)
{
    static const uint32_t sizes[] = {64, 1400};
    static const uint32_t depths[] = {1, FLOOR_ECHOES_MAX};
    char text[NIC_ADDRESS_BYTES];
    if (!echo_connect(&client, CONNECT_WAIT_NS)) {
        return fault_set(
            fault, FAULT_UNAVAILABLE,
            "no server answers at %s: `thole floor net --serve` must run there, on the same "
            "segment",
            nic_address_text(client.to, text));
    }
    for (uint32_t i = 0; i < FLOOR_ROWS_MAX; i++) {
        if ((i / 2 > 0 && options->frame_bytes != 0) || (i % 2 > 0 && options->depth != 0)) {
            continue; /* The user has chosen the one size, or the one depth. */
        }
        struct floor_row *row = &result->frames.rows[result->frames.count++];
        row->bytes = options->frame_bytes != 0 ? options->frame_bytes : sizes[i / 2];
        row->bytes = min_u32(row->bytes, result->frame_bytes_max);
        row->depth = options->depth != 0 ? options->depth : depths[i % 2];
        echo_measure(&client, options->duration_ns, row);
        if (row->latency.count == 0 && *options->interrupted == 0) {
            return fault_set(fault, FAULT_UNAVAILABLE,
                             "%s does not answer frames of %u bytes any more: %" PRIu64
                             " were lost",
                             nic_address_text(client.to, text), row->bytes, row->lost);
        }
    }
    return 0;
}

static int measure_echoes(const struct floor_options *options,
                          struct floor_result *result,
                          struct fault *fault)
{
    bool both = !ip_is_set(options->to.ip);
    if ((both ? open_both(options, fault) : open_one(options, fault)) != 0) {
        return fault_errno(fault);
    }
    describe_port(result);
    if (options->frame_bytes > result->frame_bytes_max) {
        return fault_set(fault, FAULT_USAGE,
                         "--size %u: this port carries frames of at most %u bytes",
                         options->frame_bytes, result->frame_bytes_max);
    }
    if (both && start_server(options, fault) != 0) {
        return fault_errno(fault);
    }
    if (options->last_cpu >= 0 && poll_loop_pin(options->last_cpu) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot run on CPU %d", options->last_cpu);
    }
    client.nic = ports.nics[ports.count - 1];
    client.to = both ? ports.addresses[0] : options->to;
    int fd = nic_wait_fd(client.nic);
    client.interrupted = options->interrupted;
    idle_init(&client.idle, options->idle, &fd, 1, false);
    return measure_rows(options, result, fault);
}

int floor_measure_echoes(const struct floor_options *options,
                         struct floor_result *result,
                         struct fault *fault)
{
    int error = measure_echoes(options, result, fault);
    close_all();
    return error;
}
