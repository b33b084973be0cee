/* proof.c: see proof.h. */
#include "bench/targets/proof.h"

#include "bench/targets/flush_trace.h"
#include "engine/base/clock.h"

#include <stdarg.h>
#include <string.h>

/* Before each record, so that a late flush of the last one does not count for it. One record
 * without a flush is enough to fail, so only the first wait is long. */
constexpr uint32_t QUIET_NS = 1'000'000;
constexpr uint32_t FIRST_QUIET_NS = 50'000'000;

constexpr uint32_t PROOF_RECORDS = 48;
/* Refused records prove nothing, so others follow. */
constexpr uint32_t SENDS_MAX = 4u * PROOF_RECORDS;

struct proof {
    uint32_t server_count;
    uint32_t quorum;
    uint32_t record_count;  /* That were acknowledged while the servers were traced. */
    uint32_t flushed_count; /* Of these, those that a quorum flushed. */
    struct flush_trace trace;
    char why_not[RESULT_TEXT_BYTES]; /* Empty: the system is durable. */
};

[[gnu::format(printf, 2, 3)]] static void deny(struct proof *proof, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(proof->why_not, sizeof(proof->why_not), format, arguments);
    va_end(arguments);
}

/* Whether a flush in the folder can make anything durable. */
static bool
can_be_durable(struct proof *proof, enum target_storage storage, const struct disk_device *device)
{
    const struct durability *durability = &device->durability;
    if (storage != TARGET_DURABLE) {
        deny(proof, "%s, a crash loses acknowledged records",
             storage == TARGET_EARLY ? "ack early" : "durability memory");
    } else if (strstr(device->filesystem, "tmpfs") != nullptr ||
               strstr(device->filesystem, "ramfs") != nullptr) {
        deny(proof, "the folder is on %.32s, which is memory; name one on a disk with --dir",
             device->filesystem);
    } else if (durability->ignores_fua) {
        deny(proof, "the disk %.32s ignores FUA", durability->disk);
    } else if (durability->means == DURABILITY_NOTHING) {
        deny(proof, "flushes do not reach the disk: %s %.32s stops them",
             durability->option[0] != '\0' ? "the mount option" : "the device",
             durability->option[0] != '\0' ? durability->option : durability->stopped_at);
    }
    return proof->why_not[0] == '\0';
}

static int send_traced(struct proof *proof, struct target_sender *sender, struct fault *fault)
{
    for (uint32_t i = 0;
         i < SENDS_MAX && proof->record_count < PROOF_RECORDS && *sender->config.interrupted == 0;
         i++) {
        bool acknowledged = false;
        clock_sleep_ns(i == 0 ? FIRST_QUIET_NS : QUIET_NS);
        flush_trace_open_window(&proof->trace);
        if (target_sender_one(sender, &acknowledged, fault) != 0) {
            return fault_errno(fault);
        }
        bool flushed = flush_trace_close_window(&proof->trace) >= proof->quorum;
        proof->record_count += acknowledged;
        proof->flushed_count += acknowledged && flushed;
    }
    return 0;
}

static void judge(struct proof *proof)
{
    if (proof->record_count < PROOF_RECORDS) {
        deny(proof, "only %u of the %u records of the proof were acknowledged", proof->record_count,
             PROOF_RECORDS);
    } else if (proof->flushed_count < proof->record_count) {
        deny(proof, "a quorum flushed only %u of %u records before the acknowledgement%s",
             proof->flushed_count, proof->record_count,
             proof->trace.saw_elsewhere  ? "; flushes outside the filesystem of --dir do not count"
             : proof->trace.saw_io_uring ? "; flushes through io_uring cannot be seen"
                                         : "");
    }
}

static int prove(struct proof *proof, struct target_sender *sender, struct fault *fault)
{
    if (*sender->config.interrupted != 0) {
        deny(proof, "not proved, because the run was interrupted");
        return 0;
    }
    int result = flush_trace_start(&proof->trace, sender->target, sender->config.folder);
    if (result != 0) {
        deny(proof,
             "not proved, because the servers cannot be traced: %.40s; a debugger, seccomp or "
             "kernel.yama.ptrace_scope may forbid it",
             strerror(-result));
        return servers_check(&sender->servers, fault);
    }
    int error = send_traced(proof, sender, fault);
    flush_trace_stop(&proof->trace);
    judge(proof);
    return error;
}

int proof_run(struct target_sender *sender, struct result *result, struct fault *fault)
{
    static struct proof storage; /* Too large for the stack. A process has one run. */
    struct proof *proof = &storage;
    proof->server_count = sender->target->server_count;
    proof->quorum = proof->server_count / 2 + 1;
    if (can_be_durable(proof, sender->config.storage, &result->machine.device) &&
        prove(proof, sender, fault) != 0) {
        return fault_errno(fault);
    }
    bool proved = proof->why_not[0] == '\0';
    json_t *flushes = json_array();
    for (uint32_t i = 0; i < proof->server_count && proof->record_count > 0; i++) {
        json_array_append_new(flushes, json_integer((json_int_t)proof->trace.flush_counts[i]));
    }
    result->config.durable = proved;
    result->durability_proof = json_pack(
        "{s:b, s:i, s:i, s:i, s:o, s:s?}", "proved", proved, "records", (int)proof->record_count,
        "records_flushed", (int)proof->flushed_count, "quorum", (int)proof->quorum, "flushes",
        flushes, "why_not", proved ? nullptr : proof->why_not);
    if (proved) {
        (void)snprintf(result->durability_text, sizeof(result->durability_text),
                       "a quorum (%u of %u) flushed each of %u records before its acknowledgement",
                       proof->quorum, proof->server_count, proof->record_count);
    } else {
        memcpy(result->durability_text, proof->why_not, sizeof(result->durability_text));
    }
    return 0;
}
