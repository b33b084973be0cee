/* verify_logs.c: see verify_logs.h. */
#include "bench/verify/verify_logs.h"

#include "engine/base/clock.h"
#include "engine/base/entry.h"
#include "engine/base/min_max.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

constexpr uint32_t EVEN_WAIT_NS = 1'000'000'000; /* Longest wait for a node beyond the quorum. */
/* Longest wait for a quorum that answers, but is behind. */
constexpr uint64_t QUORUM_WAIT_NS = 10'000'000'000;
/* Longest time without a record from the leader. */
constexpr uint64_t FETCH_WAIT_NS = 10'000'000'000;
constexpr uint32_t NAP_NS = 2'000'000;
constexpr uint32_t READ_TRIES = 100;

static uint32_t quorum_of(const struct verify_logs *logs)
{
    return logs->config->verify.node_count / 2 + 1;
}

/* ---- The status. ---- */

/* Return up to which entry the log of a node is durable and committed. */
static uint64_t settled_index(const struct node_answer *answer)
{
    const struct wire_status_reply *status = &answer->status;
    return min_u64(status->commit_index, status->durable_index);
}

/* An entry takes its records, and at most one page more. */
uint64_t verify_logs_ask(struct verify_logs *logs, uint64_t timeout_ns)
{
    const struct verify_logs_config *config = logs->config;
    config->status(config->context, timeout_ns, logs->answers);
    struct verify_logs_end end = logs->read_end;
    logs->reachable_count = 0;
    for (uint32_t i = 0; i < config->verify.node_count; i++) {
        const struct wire_status_reply *status = &logs->answers[i].status;
        if (logs->answers[i].reachable) {
            logs->reachable_count++;
            end.index = max_u64(status->commit_index, end.index);
            end.offset = max_u64(status->end_offset, end.offset);
        }
    }
    logs->committed_end = end;
    return (end.index - logs->read_end.index) * PAGE_BYTES +
           (end.offset - logs->read_end.offset) * record_body_bytes(config->verify.record_bytes);
}

void verify_logs_ask_until_even(struct verify_logs *logs)
{
    uint64_t begin_ns = clock_now_ns();
    for (;; clock_sleep_ns(NAP_NS)) {
        (void)verify_logs_ask(logs, ASK_TIMEOUT_NS);
        struct verify_logs_end end = logs->committed_end;
        bool has_all = end.offset >= verify_end_offset(&logs->verify);
        uint32_t even = 0;
        for (uint32_t i = 0; i < logs->config->verify.node_count; i++) {
            const struct node_answer *answer = &logs->answers[i];
            even += answer->reachable && has_all && settled_index(answer) >= end.index;
        }
        bool needs_more = even < quorum_of(logs) && logs->reachable_count >= quorum_of(logs);
        if ((even == logs->reachable_count && even >= quorum_of(logs)) ||
            clock_now_ns() - begin_ns > (needs_more ? QUORUM_WAIT_NS : EVEN_WAIT_NS)) {
            return;
        }
    }
}

/* ---- Opening. ---- */

uint64_t verify_logs_memory_bytes(const struct verify_config *config)
{
    return verify_memory_bytes(config) + config->node_count * log_file_memory_bytes() +
           RECOVER_BUFFER_BYTES + 4ull * PAGE_BYTES;
}

/* Open the log file of one node at its present end. Returns 0 or -EIO. */
static int open_file(struct verify_logs *logs,
                     struct mem *mem,
                     uint32_t number,
                     struct verify_log *log,
                     struct fault *fault)
{
    const struct node_answer *answer = &logs->answers[number];
    struct log_file_owner owner = {logs->config->nodes[number].path, logs->config->verify.cluster,
                                   logs->config->nodes[number].id};
    struct log_file *file = &logs->files[logs->file_count];
    if (!answer->reachable || owner.path[0] == '\0') {
        fault_set(fault, FAULT_ENVIRONMENT,
                  answer->reachable ? "the configuration names no data of node %u on this machine"
                                    : "node %u does not answer",
                  owner.node);
        return -EIO;
    }
    if (log_file_open(file, mem, &owner, fault) != 0) {
        return -EIO;
    }
    *log = file->log;
    if (!log_file_find(file, logs->buffer, settled_index(answer), &log->from)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%.256s lacks entry %" PRIu64 ", which node %u reports as committed and durable",
                  owner.path, settled_index(answer), owner.node);
        log_file_close(file);
        return -EIO;
    }
    if (logs->config->retention_bytes > 0 && log->geometry.ring_bytes < logs->kept_bytes) {
        logs->kept_bytes = log->geometry.ring_bytes;
    }
    logs->nodes[logs->file_count++] = number;
    return 0;
}

static void receive_record(void *context, const struct fetch_record *record)
{
    struct verify_logs *logs = context;
    verify_record(&logs->verify, record->offset, record->sequence, record->payload, record->bytes);
}

static int open_reads(struct verify_logs *logs, struct mem *mem, struct fault *fault)
{
    const struct verify_logs_config *config = logs->config;
    struct log_client_config client = {.cluster = config->cluster,
                                       .record_bytes = config->verify.record_bytes,
                                       .leader = config->leader,
                                       .fetch = {.receive = receive_record, .context = logs}};
    struct verify_config verify = config->verify;
    verify.node_count = 1;
    logs->reads_back = true;
    logs->kept_bytes = config->retention_bytes > 0 ? config->retention_bytes : UINT64_MAX;
    verify_init(&logs->verify, mem, &verify, nullptr);
    if (log_client_open(&logs->client, &client, fault) != 0) {
        return fault_errno(fault);
    }
    logs->client.fetch.offset = logs->read_end.offset;
    return 0;
}

int verify_logs_open(struct verify_logs *logs,
                     struct mem *mem,
                     const struct verify_logs_config *config,
                     struct fault *fault)
{
    logs->config = config;
    logs->kept_bytes = UINT64_MAX;
    (void)verify_logs_ask(logs, ASK_TIMEOUT_NS);
    logs->read_end = logs->committed_end;
    struct verify_log files[VOTERS_MAX];
    logs->buffer = mem_alloc(mem, "log files: buffer", 1, RECOVER_BUFFER_BYTES, PAGE_BYTES);
    for (uint32_t i = 0; i < config->verify.node_count; i++) {
        struct fault reason = {0};
        if (open_file(logs, mem, i, &files[logs->file_count], &reason) == 0) {
            continue;
        }
        if (config->cluster == nullptr) {
            *fault = reason;
            return fault_errno(fault);
        }
        if (config->nodes[i].path[0] != '\0') { /* A node on another machine has none here. */
            fprintf(stderr, "the verifier cannot read a log file: %s\n", reason.text);
        }
    }
    if (logs->file_count < quorum_of(logs)) {
        return open_reads(logs, mem, fault);
    }
    struct verify_config verify = config->verify;
    verify.node_count = logs->file_count;
    verify.quorum = quorum_of(logs);
    verify_init(&logs->verify, mem, &verify, files);
    return 0;
}

/* ---- Reading. ---- */

/* Read one file up to the entry `end_index`, which its node has reported as durable. If the node
 * has written over unread entries, continue where its log starts. */
static bool read_file(struct verify_logs *logs, uint32_t number, uint64_t end_index)
{
    struct log_file *file = &logs->files[number];
    for (uint32_t tries = 0; tries < READ_TRIES;) {
        if (verify_advance(&logs->verify, number, end_index)) {
            return true;
        }
        if (log_file_reload(file) &&
            file->log.from.position > logs->verify.nodes[number].scan.position) {
            verify_skip(&logs->verify, number, &file->log.from);
        } else {
            clock_sleep_ns(NAP_NS);
            tries++;
        }
    }
    return false;
}

/* In a cluster of the run's own, no log may be unreadable. */
static void drop_file(struct verify_logs *logs, uint32_t number, const struct node_answer *answer)
{
    const struct scan *scan = &logs->verify.nodes[number].scan;
    const char *why = scan->why != nullptr ? scan->why : "it ends too early";
    (void)snprintf(logs->why, sizeof(logs->why), "the log of node %u: %.100s",
                   logs->config->nodes[logs->nodes[number]].id,
                   answer->reachable ? why : "its node does not answer");
    fprintf(stderr, "%s\n", logs->why);
    verify_drop(&logs->verify, number);
    logs->failed = logs->failed || !logs->config->verify.shared;
}

static void read_files(struct verify_logs *logs)
{
    uint32_t readable = 0;
    for (uint32_t i = 0; i < logs->file_count; i++) {
        const struct node_answer *answer = &logs->answers[logs->nodes[i]];
        if (logs->verify.nodes[i].dropped) {
            continue;
        }
        logs->complete[i] = answer->reachable && read_file(logs, i, settled_index(answer));
        if (!logs->complete[i] && (answer->reachable || verify_is_filling(&logs->verify))) {
            drop_file(logs, i, answer);
            continue;
        }
        readable++;
    }
    logs->failed = logs->failed || readable < quorum_of(logs);
}

/* Read the acknowledged records below `end` back from the leader. */
static void read_back(struct verify_logs *logs, uint64_t end)
{
    struct fetch *fetch = &logs->client.fetch;
    uint64_t acked_end = verify_end_offset(&logs->verify);
    end = min_u64(acked_end, end);
    uint64_t from = fetch->offset;
    if (end <= from) {
        return;
    }
    fetch_range(fetch, from, end);
    uint64_t progress_ns = clock_now_ns();
    while (!fetch_is_done(fetch) && clock_now_ns() - progress_ns < FETCH_WAIT_NS &&
           *logs->config->interrupted == 0) {
        log_client_poll(&logs->client);
        if (fetch->ended == FETCH_TRIMMED) {
            uint64_t start = fetch->view.start_offset;
            verify_skip(&logs->verify, 0, &(struct log_start){.offset = start});
            fetch_range(fetch, start, max_u64(start, end));
        }
        progress_ns = fetch->offset > from ? clock_now_ns() : progress_ns;
        from = fetch->offset;
    }
    if (fetch->offset < end) {
        logs->failed = true;
        (void)snprintf(logs->why, sizeof(logs->why), "records could not be read back");
    }
}

void verify_logs_read(struct verify_logs *logs)
{
    if (logs->failed) {
        return;
    }
    logs->read_end = logs->committed_end;
    if (logs->reads_back) {
        read_back(logs, logs->read_end.offset);
    } else {
        read_files(logs);
    }
}

/* ---- The end. ---- */

void verify_logs_finish(struct verify_logs *logs, struct result *result)
{
    uint32_t complete = 0;
    for (uint32_t i = 0; i < logs->file_count; i++) {
        complete += logs->complete[i] && !logs->verify.nodes[i].dropped;
    }
    result->verify_by = logs->reads_back ? "reads" : "log files";
    result->verified =
        !logs->failed && (logs->reads_back ? logs->reachable_count : complete) >= quorum_of(logs);
    if (result->verified) {
        result->verify = verify_finish(&logs->verify);
    } else {
        result_invalid(result, "what was acknowledged could not be verified: %.100s",
                       logs->why[0] != '\0' ? logs->why : "too few nodes answer");
    }
}

void verify_logs_close(struct verify_logs *logs)
{
    log_client_close(&logs->client);
    for (uint32_t i = 0; i < logs->file_count; i++) {
        log_file_close(&logs->files[i]);
    }
}
