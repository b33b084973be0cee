/* floor_nodes.c: see floor_nodes.h.
 *
 * Invariant: the processes end with their parent, and each unlinks its file before it reports that
 * it is ready. So nothing is left behind however they end, and SIGKILL can end them: their loops
 * need no command to stop.
 */
#define _GNU_SOURCE /* MAP_ANONYMOUS, setns */
#include "bench/floor/floor_nodes.h"

#include "bench/run/ports.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/node/poll_loop.h"
#include "engine/wire/wire.h"
#include "storage/disks/disk_uring.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define FILE_BYTES    (16u * 1024u * 1024u)
#define START_WAIT_NS 60000000000ull /* For each process; they write their files meanwhile. */
#define NAP_NS        1000000

enum process_state { PROCESS_STARTING, PROCESS_FAILED, PROCESS_READY, PROCESS_POLLING };

struct floor_nodes_shared {
    struct {
        _Atomic uint32_t state;     /* enum process_state */
        struct nic_address address; /* From PROCESS_READY on. */
        struct fault fault;         /* With PROCESS_FAILED. */
    } processes[VOTERS_MAX];
    struct floor_measured measured;
};

/* What one process of the floor has open. */
struct process {
    const struct floor_nodes_config *config;
    struct floor_nodes_shared *shared;
    uint32_t number;
    struct mem mem;
    struct ports ports; /* One. */
    struct floor floor;
    struct poll_loop loop;
    char path[PATH_MAX]; /* Empty: there is no file. */
};

static uint32_t state_of(const struct floor_nodes_shared *shared, uint32_t number)
{
    return atomic_load_explicit(&shared->processes[number].state, memory_order_acquire);
}

static bool
have_reached(const struct floor_nodes_shared *shared, uint32_t node_count, enum process_state state)
{
    bool all = true;
    for (uint32_t i = 0; i < node_count; i++) {
        all = all && state_of(shared, i) >= state;
    }
    return all;
}

/* ---- One process. ---- */

static void report(struct process *process, enum process_state state)
{
    atomic_store_explicit(&process->shared->processes[process->number].state, state,
                          memory_order_release);
}

static int enter_namespace(const char *path, struct fault *fault)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int result = fd < 0 || setns(fd, CLONE_NEWNET) != 0 ? -errno : 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot enter the network namespace %.128s: %s", path,
                  strerror(-result));
    }
    return result;
}

static int open_port(struct process *process, struct fault *fault)
{
    const struct floor_nodes_config *config = process->config;
    const char *namespace = config->nodes[process->number].namespace;
    int result = namespace != NULL ? enter_namespace(namespace, fault) : 0;
    if (result != 0) {
        return result;
    }
    struct ports_one one = {
        .spec = config->net,
        .self = config->nodes[process->number].address,
        .frame_bytes_min = wire_head_bytes(WIRE_ENTRY) + FRAGMENT_BYTES_MIN,
    };
    if (config->net == NULL || config->net->kind == NIC_UDP) {
        one.self.port = 0; /* The node has its own. */
        one.peers = &config->nodes[(process->number + 1) % config->node_count].address;
        one.peer_count = 1;
    }
    return ports_open_one(&process->ports, &one, fault);
}

static int create_file(struct process *process, struct fault *fault)
{
    const char *folder = process->config->nodes[process->number].folder;
    char path[PATH_MAX];
    int length = snprintf(path, sizeof(path), "%s/floor-%ld", folder, (long)getpid());
    if (length < 0 || (size_t)length >= sizeof(path)) {
        fault_set(fault, FAULT_ENVIRONMENT, "the name of the folder %.64s... is too long", folder);
        return -ENAMETOOLONG;
    }
    int result = disk_file_create(path, FILE_BYTES, fault);
    if (result == 0) {
        memcpy(process->path, path, sizeof(path));
    }
    return result;
}

/* Start a poll loop like that of a node. */
static int start_loop(struct process *process, struct fault *fault)
{
    struct floor_node *node = &process->floor.nodes[process->number];
    struct poll_loop_config config = {
        .cpu = process->config->nodes[process->number].cpu,
        .idle = process->config->idle,
        .common_cpu = process->config->common_cpu,
        .mem = &process->mem,
    };
    node->path = process->path;
    if (process->config->durable) {
        node->event = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
        if (node->event < 0) {
            fault_set(fault, FAULT_ENVIRONMENT, "no eventfd for the floor: %s", strerror(errno));
            return -errno;
        }
    }
    poll_loop_init(&process->loop, &config);
    return ports_start_loop(&process->ports, &process->loop, floor_task(node), node->event, fault);
}

static int open_process(struct process *process, struct fault *fault)
{
    const struct floor_nodes_config *config = process->config;
    int result = mem_open(&process->mem, floor_memory_bytes());
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for a process of the floor");
        return result;
    }
    result = open_port(process, fault);
    if (result == 0 && config->durable) {
        result = create_file(process, fault);
    }
    if (result != 0) {
        return result;
    }
    struct floor_config floor = {
        .node_count = config->node_count,
        .durable = config->durable,
        .measured = &process->shared->measured,
    };
    floor.nics[process->number] = process->ports.nics[0];
    floor_init(&process->floor, &process->mem, &floor);
    floor_begin(&process->floor, FLOOR_COMMIT, 1);
    return start_loop(process, fault);
}

/* Runs until the process is killed. It ends by _exit() because the buffers of stdio are copies of
 * the parent's. */
static void process_main(const struct floor_nodes *nodes, uint32_t number, pid_t parent)
{
    static struct process process; /* Too large for the stack. */
    struct floor_nodes_shared *shared = nodes->shared;
    process = (struct process){.config = &nodes->config, .shared = shared, .number = number};
    (void)prctl(PR_SET_NAME, "thole-floor", 0ul, 0ul, 0ul);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0ul, 0ul, 0ul);
    if (getppid() != parent) {
        _exit(FAULT_INTERNAL); /* The parent ended before prctl(), which then has no effect. */
    }
    int result = open_process(&process, &shared->processes[number].fault);
    if (process.path[0] != '\0') {
        (void)unlink(process.path); /* It stays open. */
    }
    if (result != 0) {
        report(&process, PROCESS_FAILED);
        _exit(FAULT_ENVIRONMENT);
    }
    shared->processes[number].address = process.ports.addresses[0];
    report(&process, PROCESS_READY);
    while (!have_reached(shared, nodes->config.node_count, PROCESS_READY)) {
        clock_sleep_ns(NAP_NS);
    }
    for (uint32_t i = 0; i < nodes->config.node_count; i++) {
        process.floor.config.addresses[i] = shared->processes[i].address;
    }
    poll_loop_select(&process.loop, 0);
    report(&process, PROCESS_POLLING);
    while (true) {
        (void)pause();
    }
}

/* ---- The parent. ---- */

static int fork_process(struct floor_nodes *nodes, uint32_t number, struct fault *fault)
{
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        process_main(nodes, number, parent);
    }
    if (pid < 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot make a process for the floor: %s",
                  strerror(errno));
        return -errno;
    }
    nodes->pids[number] = pid;
    return 0;
}

static int await_polling(struct floor_nodes *nodes, struct fault *fault)
{
    const struct floor_nodes_shared *shared = nodes->shared;
    uint32_t node_count = nodes->config.node_count;
    uint64_t begin_ns = clock_now_ns();
    while (!have_reached(shared, node_count, PROCESS_POLLING)) {
        bool late = clock_now_ns() - begin_ns >= node_count * START_WAIT_NS;
        bool alive = floor_nodes_are_alive(nodes);
        for (uint32_t i = 0; i < node_count; i++) {
            if (state_of(shared, i) == PROCESS_FAILED) {
                *fault = shared->processes[i].fault;
                return -ECHILD;
            }
        }
        if (!alive || late) {
            fault_set(fault, FAULT_ENVIRONMENT, "a process of the floor did not start");
            return -ECHILD;
        }
        clock_sleep_ns(NAP_NS);
    }
    return 0;
}

int floor_nodes_start(struct floor_nodes *nodes,
                      const struct floor_nodes_config *config,
                      struct fault *fault)
{
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= VOTERS_MAX);
    *nodes = (struct floor_nodes){.config = *config};
    void *memory = mmap(NULL, sizeof(struct floor_nodes_shared), PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for the floor");
        return -ENOMEM;
    }
    nodes->shared = memory;
    int result = 0;
    for (uint32_t i = 0; i < config->node_count && result == 0; i++) {
        result = fork_process(nodes, i, fault);
    }
    if (result == 0) {
        result = await_polling(nodes, fault);
    }
    if (result != 0) {
        floor_nodes_stop(nodes);
    }
    return result;
}

struct nic_address floor_nodes_leader(const struct floor_nodes *nodes)
{
    return nodes->shared->processes[0].address;
}

const struct floor_measured *floor_nodes_measured(const struct floor_nodes *nodes)
{
    return &nodes->shared->measured;
}

bool floor_nodes_are_alive(struct floor_nodes *nodes)
{
    bool alive = true;
    for (uint32_t i = 0; i < nodes->config.node_count; i++) {
        if (nodes->pids[i] > 0 && waitpid(nodes->pids[i], NULL, WNOHANG) == nodes->pids[i]) {
            nodes->pids[i] = 0;
        }
        alive = alive && nodes->pids[i] > 0;
    }
    return alive;
}

void floor_nodes_stop(struct floor_nodes *nodes)
{
    if (nodes->shared == NULL) {
        return;
    }
    for (uint32_t i = 0; i < nodes->config.node_count; i++) {
        if (nodes->pids[i] > 0) {
            (void)kill(nodes->pids[i], SIGKILL);
        }
    }
    for (uint32_t i = 0; i < nodes->config.node_count; i++) {
        while (nodes->pids[i] > 0 && waitpid(nodes->pids[i], NULL, 0) < 0 && errno == EINTR) {
        }
        nodes->pids[i] = 0;
    }
    (void)munmap(nodes->shared, sizeof(*nodes->shared));
    nodes->shared = NULL;
}
