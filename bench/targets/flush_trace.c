/* flush_trace.c: see flush_trace.h.
 *
 * Invariant: a flush is counted before its thread continues. So a flush that precedes an answer of
 * the system is counted before the client can receive that answer.
 */
#define _GNU_SOURCE /* gettid, __WALL, __WNOTHREAD */
#include "bench/targets/flush_trace.h"

#include "bench/targets/flush_call.h"
#include "engine/base/clock.h"
#include "engine/os/file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint32_t PROC_PATH_BYTES = 64;
constexpr uint32_t NAP_NS = 20000;
constexpr uint32_t START_NAP_NS = 1'000'000;
constexpr uint32_t LISTINGS_MAX = 64; /* Of a server's threads, until one shows no new thread. */
constexpr int SYSCALL_STOP = SIGTRAP | 0x80;         /* With PTRACE_O_TRACESYSGOOD. */
constexpr int TRACED_THREADS = __WALL | __WNOTHREAD; /* And no child of another thread. */

static struct flush_thread *find_thread(struct flush_trace *trace, pid_t id)
{
    for (uint32_t i = 0; i < trace->thread_count; i++) {
        if (trace->threads[i].id == id) {
            return &trace->threads[i];
        }
    }
    return nullptr;
}

static bool is_thread_of(pid_t id, pid_t process)
{
    char path[PROC_PATH_BYTES];
    (void)snprintf(path, sizeof(path), "/proc/%ld/task/%ld", (long)process, (long)id);
    return access(path, F_OK) == 0;
}

/* Returns nullptr if the thread belongs to no server, or if there is no room for it. */
static struct flush_thread *add_thread(struct flush_trace *trace, pid_t id)
{
    const struct target *target = trace->target;
    for (uint32_t i = 0; i < target->server_count; i++) {
        if (trace->thread_count < FLUSH_TRACE_THREADS_MAX && is_thread_of(id, target->servers[i])) {
            trace->threads[trace->thread_count] = (struct flush_thread){.id = id, .server = i};
            return &trace->threads[trace->thread_count++];
        }
    }
    return nullptr;
}

/* ---- Attaching. ---- */

/* Returns 0, also for a thread that has just ended or that is traced already, or errno. */
static int attach_thread(struct flush_trace *trace, pid_t id, pid_t process)
{
    uintptr_t options = PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACECLONE;
    int error = ptrace(PTRACE_SEIZE, id, nullptr, (void *)options) == 0 ? 0 : errno;
    /* This succeeds also for a new thread that the kernel has attached for us. */
    if (ptrace(PTRACE_INTERRUPT, id, nullptr, nullptr) != 0) {
        return id == process ? error : 0;
    }
    return add_thread(trace, id) == nullptr && trace->thread_count == FLUSH_TRACE_THREADS_MAX
               ? E2BIG
               : 0;
}

/* Attach the threads that the process has now. Returns 0 or errno. */
static int attach_listed(struct flush_trace *trace, pid_t process)
{
    struct folder threads;
    int error = -folder_open(&threads, "/proc/%ld/task", (long)process);
    while (error == 0 && folder_next(&threads)) {
        pid_t id = (pid_t)strtol(threads.name, nullptr, 10);
        if (id > 0 && find_thread(trace, id) == nullptr) {
            error = attach_thread(trace, id, process);
        }
    }
    folder_close(&threads);
    return error;
}

/* A thread that is not attached yet may create another one, so the list is read repeatedly. */
static int attach_server(struct flush_trace *trace, pid_t process)
{
    for (uint32_t i = 0; i < LISTINGS_MAX; i++) {
        uint32_t count_before = trace->thread_count;
        int error = attach_listed(trace, process);
        if (error != 0 || trace->thread_count == count_before) {
            return error;
        }
    }
    return 0;
}

/* ---- Stops of the threads. ---- */

static void count_flush(struct flush_trace *trace, uint32_t server, uint64_t window)
{
    if (window != 0 && window == atomic_load(&trace->window)) {
        trace->flush_counts[server]++;
        atomic_store(&trace->flushed_window[server], window);
    }
}

static void
enter_call(struct flush_trace *trace, struct flush_thread *thread, const struct flush_call *call)
{
    uint64_t window = atomic_load(&trace->window);
    switch (flush_call_judge(call, trace->mount)) {
    case FLUSH_NONE:
        return;
    case FLUSH_BLOCKING:
        thread->flush_window = window;
        return;
    case FLUSH_SUBMITTED:
        /* Now, because another thread may see the completion before this call returns. */
        count_flush(trace, thread->server, window);
        return;
    case FLUSH_ELSEWHERE:
        trace->saw_elsewhere = true;
        return;
    case FLUSH_HIDDEN:
        trace->saw_io_uring = true;
        return;
    }
}

static void examine_call(struct flush_trace *trace, pid_t id)
{
    struct __ptrace_syscall_info info = {0};
    struct flush_thread *thread = find_thread(trace, id);
    thread = thread != nullptr ? thread : add_thread(trace, id);
    if (thread == nullptr ||
        ptrace(PTRACE_GET_SYSCALL_INFO, id, (void *)sizeof(info), &info) <= 0) {
        return;
    }
    if (info.op == PTRACE_SYSCALL_INFO_EXIT && info.exit.is_error == 0) {
        count_flush(trace, thread->server, thread->flush_window);
    }
    thread->flush_window = 0;
    if (info.op == PTRACE_SYSCALL_INFO_ENTRY) {
        struct flush_call call = {.thread = id, .number = info.entry.nr};
        memcpy(call.arguments, info.entry.args, sizeof(call.arguments));
        enter_call(trace, thread, &call);
    }
}

/* `status` has the signal in its low byte, and the number of a ptrace event above it. */
static void resume_thread(struct flush_trace *trace, pid_t id, int status)
{
    int event = status >> 8;
    int signal_number = status & 0xff;
    if (event == PTRACE_EVENT_STOP && signal_number != SIGTRAP) {
        (void)ptrace(PTRACE_LISTEN, id, nullptr, nullptr); /* A signal has stopped the process. */
        return;
    }
    if (signal_number == SYSCALL_STOP) {
        examine_call(trace, id);
    }
    bool is_signal = event == 0 && signal_number != SYSCALL_STOP;
    (void)ptrace(PTRACE_SYSCALL, id, nullptr, (void *)(uintptr_t)(is_signal ? signal_number : 0));
}

/* Remove a thread that has ended. Returns false if it was the last one of a server: its parent
 * needs the exit status. */
static bool remove_thread(struct flush_trace *trace, pid_t id)
{
    struct flush_thread *thread = find_thread(trace, id);
    if (thread != nullptr && trace->target->servers[thread->server] == id) {
        return false;
    }
    if (thread != nullptr) {
        *thread = trace->threads[--trace->thread_count];
    }
    (void)waitpid(id, nullptr, TRACED_THREADS | WNOHANG);
    return true;
}

/* Handle the next stop or end of a thread. Returns false if a server has ended. */
static bool follow_threads(struct flush_trace *trace)
{
    siginfo_t event = {0};
    if (waitid(P_ALL, 0, &event, WEXITED | WSTOPPED | WNOHANG | WNOWAIT | TRACED_THREADS) != 0) {
        return errno == EINTR;
    }
    pid_t id = event.si_pid;
    if (id == 0) {
        clock_sleep_ns(NAP_NS);
        return true;
    }
    if (event.si_code != CLD_TRAPPED && event.si_code != CLD_STOPPED) {
        return remove_thread(trace, id);
    }
    event.si_pid = 0;
    if (waitid(P_PID, (id_t)id, &event, WSTOPPED | WNOHANG | TRACED_THREADS) == 0 &&
        event.si_pid == id) {
        resume_thread(trace, id, event.si_status);
    }
    return true;
}

static void *tracer_main(void *context)
{
    struct flush_trace *trace = context;
    trace->tracer_id = gettid();
    for (uint32_t i = 0; i < trace->target->server_count && trace->error == 0; i++) {
        trace->error = attach_server(trace, trace->target->servers[i]);
    }
    atomic_store(&trace->attached, true);
    while (!atomic_load(&trace->stop) && follow_threads(trace)) {
    }
    return nullptr;
}

/* ---- The caller's thread. ---- */

int flush_trace_start(struct flush_trace *trace, const struct target *target, const char *folder)
{
    memset(trace, 0, sizeof(*trace));
    trace->target = target;
    trace->mount = flush_call_mount(folder);
    if (trace->mount == 0) {
        return -ENOSYS; /* Linux before 5.8. */
    }
    int error = pthread_create(&trace->tracer, nullptr, tracer_main, trace);
    if (error != 0) {
        return -error;
    }
    while (!atomic_load(&trace->attached)) {
        clock_sleep_ns(START_NAP_NS);
    }
    if (trace->error != 0) {
        flush_trace_stop(trace);
    }
    return -trace->error;
}

void flush_trace_open_window(struct flush_trace *trace)
{
    atomic_store(&trace->window, ++trace->window_count);
}

uint32_t flush_trace_close_window(struct flush_trace *trace)
{
    atomic_store(&trace->window, 0);
    uint32_t count = 0;
    for (uint32_t i = 0; i < trace->target->server_count; i++) {
        count += atomic_load(&trace->flushed_window[i]) == trace->window_count;
    }
    return count;
}

void flush_trace_stop(struct flush_trace *trace)
{
    atomic_store(&trace->stop, true);
    int error = pthread_join(trace->tracer, nullptr);
    ASSERT(error == 0);
    /* The kernel releases the threads a little after the join returns. */
    while (is_thread_of(trace->tracer_id, getpid())) {
        clock_sleep_ns(NAP_NS);
    }
}
