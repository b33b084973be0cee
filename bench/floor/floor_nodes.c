/* floor_nodes.c: see floor_nodes.h.
 *
 * Invariant: the processes end with their parent, and each unlinks its file before it reports that
 * it is ready. So nothing is left behind however they end, and SIGKILL can end them: their loops
 * need no command to stop.
 */
#define _GNU_SOURCE /* MAP_ANONYMOUS, setns */
#include "bench/floor/floor_nodes.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

/* For each process; they write their files meanwhile. */
constexpr uint64_t START_WAIT_NS = 60'000'000'000;
constexpr int NAP_NS = 1'000'000;

enum process_state { PROCESS_STARTING, PROCESS_FAILED, PROCESS_READY, PROCESS_POLLING };

/* The state that a process reports to its parent and the others, in shared memory. */
struct process {
    _Atomic uint32_t state;     /* enum process_state */
    struct nic_address address; /* From PROCESS_READY on. */
    struct fault fault;         /* With PROCESS_FAILED. */
};

static bool
have_reached(const struct process *shared, uint32_t node_count, enum process_state state)
{
    bool all = true;
    for (uint32_t i = 0; i < node_count; i++) {
        all = all && atomic_load(&shared[i].state) >= state;
    }
    return all;
}

/* ---- One process. ---- */

static int enter_namespace(const char *path, struct fault *fault)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || setns(fd, CLONE_NEWNET) != 0) { /* The process ends, which closes `fd`. */
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot enter the network namespace %.128s: %s",
                         path, strerror(errno));
    }
    (void)close(fd);
    return 0;
}

static int open_server(struct floor_server *server,
                       const struct floor_nodes_config *config,
                       uint32_t number,
                       struct fault *fault)
{
    const char *namespace = config->nodes[number].namespace;
    if (namespace != nullptr && enter_namespace(namespace, fault) != 0) {
        return fault_errno(fault);
    }
    struct floor_server_config own = {.floor = config->floor,
                                      .port.spec = config->net,
                                      .folder = config->nodes[number].folder,
                                      .loop = config->loop};
    own.floor.leader = number;
    own.loop.cpu = config->nodes[number].cpu;
    if (config->net == nullptr || config->net->kind == NIC_UDP) {
        own.floor.addresses[number].port = 0; /* The node has its own. */
    }
    return floor_server_open(server, &own, fault);
}

/* Runs until the process is killed. It ends by _exit() because the buffers of stdio are copies of
 * the parent's. */
static void process_main(const struct floor_nodes_config *config,
                         struct process *shared,
                         uint32_t number,
                         pid_t parent)
{
    static struct floor_server server; /* Too large for the stack. */
    (void)prctl(PR_SET_NAME, "thole-floor", 0ul, 0ul, 0ul);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0ul, 0ul, 0ul);
    if (getppid() != parent) {
        _exit(FAULT_INTERNAL); /* The parent ended before prctl(), which then has no effect. */
    }
    if (open_server(&server, config, number, &shared[number].fault) != 0) {
        atomic_store(&shared[number].state, PROCESS_FAILED);
        _exit(FAULT_ENVIRONMENT);
    }
    shared[number].address = server.ports.addresses[0];
    atomic_store(&shared[number].state, PROCESS_READY);
    while (!have_reached(shared, config->floor.node_count, PROCESS_READY)) {
        clock_sleep_ns(NAP_NS);
    }
    for (uint32_t i = 0; i < config->floor.node_count; i++) {
        server.floor.config.addresses[i] = shared[i].address;
    }
    floor_server_begin(&server);
    atomic_store(&shared[number].state, PROCESS_POLLING);
    while (true) {
        (void)pause();
    }
}

/* ---- The parent. ---- */

static int
await_polling(struct floor_nodes *nodes, const struct process *shared, struct fault *fault)
{
    uint64_t begin_ns = clock_now_ns();
    while (!have_reached(shared, nodes->count, PROCESS_POLLING)) {
        bool late = clock_now_ns() - begin_ns >= nodes->count * START_WAIT_NS;
        bool alive = true;
        for (uint32_t i = 0; i < nodes->count; i++) {
            alive = alive && !child_has_ended(&nodes->children[i]);
            if (atomic_load(&shared[i].state) == PROCESS_FAILED) {
                *fault = shared[i].fault;
                return -ECHILD;
            }
        }
        if (!alive || late) {
            return fault_set(fault, FAULT_ENVIRONMENT, "a process of the floor did not start");
        }
        clock_sleep_ns(NAP_NS);
    }
    return 0;
}

int floor_nodes_start(struct floor_nodes *nodes,
                      struct floor_nodes_config *config,
                      struct fault *fault)
{
    *nodes = (struct floor_nodes){.count = config->floor.node_count};
    ASSERT(nodes->count >= 1);
    ASSERT(nodes->count <= VOTERS_MAX);
    size_t bytes = nodes->count * sizeof(struct process);
    struct process *shared =
        mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for the floor");
    }
    pid_t parent = getpid();
    int result = 0;
    for (uint32_t i = 0; i < nodes->count && result == 0; i++) {
        pid_t pid = fork();
        if (pid == 0) {
            process_main(config, shared, i, parent);
        } else if (pid > 0) {
            nodes->children[i].pid = pid;
        } else {
            result = fault_set(fault, FAULT_ENVIRONMENT, "cannot make a process for the floor: %s",
                               strerror(errno));
        }
    }
    if (result == 0) {
        result = await_polling(nodes, shared, fault);
    }
    for (uint32_t i = 0; i < nodes->count && result == 0; i++) {
        config->floor.addresses[i] = shared[i].address;
    }
    (void)munmap(shared, bytes);
    return result;
}

void floor_nodes_stop(struct floor_nodes *nodes)
{
    child_stop_all(nodes->children, nodes->count, 0);
    nodes->count = 0;
}
