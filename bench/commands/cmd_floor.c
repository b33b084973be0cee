/* cmd_floor.c: `thole floor disk`, `floor net` and `floor all`: what the machine costs without the
 * engine.
 */
#include "bench/bench.h"
#include "bench/commands/floor_command.h"
#include "bench/floor/floor_frame.h"
#include "engine/base/time/units.h"
#include "engine/config/config.h"
#include "net/address.h"

#define FLOOR_DEFAULTS .folder = ".", .idle = IDLE_YIELD, .spec = "udp"

static int
read_address(const struct option_row *row, const char *text, void *address, struct fault *fault)
{
    (void)row;
    if (config_parse_address(text, address)) {
        return 0;
    }
    const char *objection = nic_address_objection(text, true);
    return objection != nullptr ? option_refuse(fault, "is unusable: %s", objection)
                                : option_refuse(fault, "is no address such as 10.0.0.1:7000");
}

static const struct option_row common_options[] = {
    {"duration", "TIME", "How long to measure each row (1s)",
     OPTION_DURATION(struct floor_options, duration_ns, 1, UINT64_MAX)},
    {"idle", "MODE", "What a poll loop does without work: spin, yield or block (yield)",
     OPTION_CHOICE(struct floor_options, idle, idle_mode_names)},
    {"cpu", "LIST",
     "CPUs: the first for the disk's writer and the server, the last for the client (any)",
     OPTION_READ(struct floor_options, cpus, options_read_cpus)},
    OPTION_JSON(struct floor_options, json),
    {0},
};

static const struct option_row disk_options[] = {
    {"dir", "DIR", "Write in this folder (the current one)",
     OPTION_TEXT(struct floor_options, folder)},
    OPTION_TABLE(common_options),
    {0},
};

static const struct option_row port_options[] = {
    {"net", "SPEC", "Ports (udp): " PORTS_FORM, OPTION_TEXT(struct floor_options, spec)},
    {"size", "BYTES", "Size of a frame (64, then 1400)",
     OPTION_SIZE(struct floor_options, frame_bytes, FLOOR_FRAME_BYTES_MIN, FRAME_BYTES_MAX)},
    {"depth", "N", "Frames in flight, 1 to 32 (1, then 32)",
     OPTION_NUMBER(struct floor_options, depth, 1, FLOOR_ECHOES_MAX)},
    OPTION_REST(struct floor_options, eal),
    {0},
};

static const struct option_row net_options[] = {
    {"serve", nullptr,
     "Run the server alone, at --address, until SIGTERM or for --duration; --net is then one port, "
     "as for a node",
     OPTION_SWITCH(struct floor_options, serves)},
    {"to", "ADDRESS", "Run the client alone, against the server at this address",
     OPTION_READ(struct floor_options, to, read_address)},
    {"address", "ADDRESS", "Address of the server or client that runs here, such as 10.0.0.1:7000",
     OPTION_READ(struct floor_options, address, read_address)},
    OPTION_TABLE(port_options),
    OPTION_TABLE(common_options),
    {0},
};

static const struct option_row all_options[] = {
    OPTION_TABLE(disk_options), OPTION_TABLE(port_options), {0}};

static int floor_check(void *arguments, struct fault *fault)
{
    struct floor_options *options = arguments;
    enum idle_mode idle = options->idle;
    bool client = ip_is_set(options->to.ip);
    if (idle != IDLE_SPIN && idle != IDLE_YIELD && (idle != IDLE_BLOCK || options->disk)) {
        return option_refuse(fault, "--idle: `%s` is neither spin nor yield%s",
                             idle_mode_name(idle), options->disk ? "" : " nor block");
    }
    if (options->serves && (client || options->frame_bytes != 0 || options->json)) {
        return option_refuse(fault, "--serve cannot be given with --to, --size or --json");
    }
    if (options->serves && !ip_is_set(options->address.ip)) {
        return option_refuse(fault, "--serve needs --address A.B.C.D:PORT");
    }
    if (!options->serves && !client && ip_is_set(options->address.ip)) {
        return option_refuse(fault, "--address needs --serve, or --to ADDRESS");
    }
    if (!options->serves && options->duration_ns == 0) {
        options->duration_ns = NS_PER_SEC;
    }
    options->first_cpu = options->cpus.count > 0 ? options->cpus.list[0] : -1;
    options->last_cpu = options_client_cpu(&options->cpus);
    return 0;
}

static int floor_run(void *arguments)
{
    struct floor_options *options = arguments;
    static struct floor_result result; /* Too large for the stack. */
    struct fault fault = {0};
    options->interrupted = options_catch_interrupts();
    if (options->serves) {
        return floor_serve_echoes(options, &fault) == 0 ? 0 : command_fail(&fault);
    }
    int code = options->disk ? floor_measure_writes(options, &result.writes, &fault) : 0;
    if (options->net && code == 0 && *options->interrupted == 0) {
        code = floor_measure_echoes(options, &result, &fault);
    }
    if (*options->interrupted != 0) {
        code = fault_set(&fault, FAULT_FAILED, "interrupted");
    }
    return code == 0 ? floor_print(options, &result) : command_fail(&fault);
}

const struct command command_floor_disk = {
    .name = "floor disk",
    .summary = "What a durable write costs on this filesystem",
    .help =
        "Measure what a durable write costs on this filesystem. Every commit waits for such writes."
        "\vExample:\n  thole floor disk --json",
    .options = disk_options,
    .arguments = &(struct floor_options){.disk = true, FLOOR_DEFAULTS},
    .check = floor_check,
    .run = floor_run,
};

const struct command command_floor_net = {
    .name = "floor net",
    .summary = "What a round trip over a port costs",
    .usage = "[-- EAL ARGUMENTS]",
    .help = "Measure round trips and frames a second over a port, with the nic code of a node but "
            "without Raft and disk. Server and client are in this process, or in two processes on "
            "this machine or on two."
            "\vExample:\n  thole floor net --net af_packet --idle spin --cpu 1,0",
    .options = net_options,
    .arguments = &(struct floor_options){.net = true, FLOOR_DEFAULTS},
    .check = floor_check,
    .run = floor_run,
};

const struct command command_floor_all = {
    .name = "floor all",
    .summary = "Both",
    .usage = "[-- EAL ARGUMENTS]",
    .help = "Measure what `floor disk` and `floor net` do, one after the other."
            "\vExample:\n  thole floor all --net af_packet --duration 200ms --json",
    .options = all_options,
    .arguments = &(struct floor_options){.disk = true, .net = true, FLOOR_DEFAULTS},
    .check = floor_check,
    .run = floor_run,
};
