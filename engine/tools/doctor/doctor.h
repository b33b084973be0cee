/* doctor.h: checks whether a machine is fit for a node or for the demo.
 *
 * doctor_collect() collects facts about the machine, and doctor_judge() turns them into the rows of
 * `thole doctor`. The judgement is pure, so unit tests cover every severity. What `thole start`
 * would refuse is among the facts as a fault, set by the function that start itself uses. The check
 * changes nothing and needs no rights; a row says what this user cannot see.
 */
#ifndef ENGINE_TOOLS_DOCTOR_DOCTOR_H
#define ENGINE_TOOLS_DOCTOR_DOCTOR_H

#include "engine/base/fault.h"
#include "engine/config/config.h"
#include "engine/keys/port_keys.h"
#include "engine/node/idle.h"
#include "engine/os/host.h"
#include "net/kernel/survey.h"
#include "net/spec.h"
#include "storage/kernel/disk_survey.h"
#include "storage/kernel/filesystem.h"
#include "storage/recovery/recover.h"

#include <stdint.h>

constexpr uint32_t DOCTOR_ROWS_MAX = 48;
constexpr uint32_t DOCTOR_TEXT_BYTES = 192;
constexpr uint32_t DOCTOR_CPUS_MAX = 16;

enum doctor_severity {
    DOCTOR_OK,
    DOCTOR_NOTE,    /* Worth knowing, or not checked. */
    DOCTOR_WARNING, /* Works, but slower or less safely than possible. */
    DOCTOR_ERROR,   /* `thole start` refuses it. */
};
constexpr uint32_t DOCTOR_SEVERITIES = 4;

struct doctor_row {
    const char *condition;
    enum doctor_severity severity;
    char required[DOCTOR_TEXT_BYTES];
    char current[FAULT_TEXT_BYTES];
    char remedy[FAULT_REMEDY_BYTES]; /* The command that resolves it, or "". */
};

struct doctor_rows {
    uint32_t count;
    uint32_t counts[DOCTOR_SEVERITIES];
    struct doctor_row rows[DOCTOR_ROWS_MAX];
};

/* What shall run on the machine. */
struct doctor_plan {
    const char *config; /* The configuration file; nullptr: the demo. */
    uint32_t node;
    uint64_t cluster;
    uint32_t group;       /* That is judged. */
    uint32_t group_count; /* Of the file; at least 1. */
    bool has_peers;       /* Other nodes exist, which can repair a damaged log. */
    bool durable;
    bool cache_protected; /* By `write_cache` in [storage]. */
    enum idle_mode idle;
    uint32_t cpu_count; /* Given by --cpu; the poller uses the first one. */
    int cpus[DOCTOR_CPUS_MAX];
    const char *data; /* A folder, which may not exist yet, or a block device. */
    const char *log;  /* The path of the log. */
    uint64_t log_bytes;
    uint64_t memory_bytes;        /* That the process registers with io_uring, which locks it. */
    uint64_t resident_bytes;      /* That it needs at least, ... */
    uint64_t advised_limit_bytes; /* ... and a memory limit that leaves room. */
    const char *spec_text;
    struct nic_spec spec;
    struct nic_address self; /* Port 0: not known. */
    const char *host; /* The node's host name; nullptr: the file has an address, or the demo. */
    const char *host_choice;   /* If that has several addresses: which one the node uses. */
    struct fault host_fault;   /* Why a start refuses that name. */
    struct fault family_fault; /* Why the port cannot serve the family of the address. */
    uint32_t frame_bytes_min;
    const char *keys;        /* The node's key file; nullptr: it has none. */
    bool creates_keys;       /* That file is missing, and the cluster gets one unasked. */
    struct fault keys_fault; /* It is missing otherwise. */
    bool has_mark;           /* The node has NODE_MARK_RUNNING on this machine. */
};

/* Whether the node's address is known or not needed. */
static inline bool doctor_has_address(const struct doctor_plan *plan)
{
    return plan->host == nullptr || plan->self.port != 0;
}

/* Facts about the machine. A fault with code 0 means that start would not refuse it. */
struct doctor_facts {
    struct doctor_plan plan;
    struct host host;
    int cpu; /* The one described by host_cpu: the poller's, or the best one for it. */
    struct host_cpu host_cpu;
    uint64_t memory_limit_bytes; /* quota_memory_bytes() */
    struct fault memory_limit;
    bool uring_modern;
    struct fault uring;
    struct disk_survey disk;       /* If the log is durable. */
    bool has_ext4_journal;         /* The log's filesystem is ext4 with a journal, ... */
    struct filesystem_mount mount; /* ... and this is its mount. */

    /* The node's log as its start would find it, unless a process has it open: */
    bool log_judged;
    bool log_denied;            /* This user may not read it. */
    struct fault log_owner;     /* It was not made for this user, who seems to be the node's. */
    struct fault log;           /* Why a start refuses it; else ... */
    struct recovery found;      /* ... what recovery finds. */
    bool has_old_damage;        /* Below the checkpoint, so `found` does not show it. */
    uint64_t old_damage_offset; /* Of the first record from there. */

    bool has_interface; /* The interface of the port spec exists: */
    struct survey_interface interface;
    struct survey_port port;
    bool shares_address;        /* With the kernel. */
    struct fault huge_pages;    /* Why a DPDK port would get none. */
    uint64_t port_locked_bytes; /* Memory that the port locks in addition. */
    struct fault socket;        /* For udp: why the address cannot be bound, ... */
    uint32_t rx_buffer_bytes;   /* ... and the buffers that the kernel allows; 0: unknown. */
    uint32_t tx_buffer_bytes;
    bool has_link_socket; /* Then `socket` says why a start would refuse that. */
    bool is_socket_taken;
    struct fault device;  /* For tap, pci and vdev. */
    struct fault address; /* Likewise: the kernel uses the node's address itself. */

    struct fault keys; /* Why a start refuses the key file. */
    bool accepts_plain;
    struct aes_survey aes; /* Zeros if keys are off. */
};

/* Whether the node seems to run. */
static inline bool doctor_node_runs(const struct doctor_facts *facts)
{
    return facts->plan.has_mark || facts->disk.log_locked;
}

/* Collect the facts. */
void doctor_collect(const struct doctor_plan *plan, struct doctor_facts *facts);

/* Judge the facts. */
void doctor_judge(const struct doctor_facts *facts, struct doctor_rows *rows);

/* The parts of doctor_judge() for the port and the disk. */
void doctor_judge_net(const struct doctor_facts *facts, struct doctor_rows *rows);
void doctor_judge_disk(const struct doctor_facts *facts, struct doctor_rows *rows);

/* "ok", "note", "warning", "error". */
const char *doctor_severity_name(enum doctor_severity severity);

/* Add a row without a remedy, which doctor_remedy() sets. */
[[gnu::format(printf, 5, 6)]] struct doctor_row *doctor_add(struct doctor_rows *rows,
                                                            const char *condition,
                                                            enum doctor_severity severity,
                                                            const char *required,
                                                            const char *format,
                                                            ...);
[[gnu::format(printf, 2, 3)]] void doctor_remedy(struct doctor_row *row, const char *format, ...);

/* Add an error with the first sentence and the remedy of the fault; or without a fault, a row that
 * is ok with the text `current`. */
struct doctor_row *doctor_add_fault(struct doctor_rows *rows,
                                    const char *condition,
                                    const char *required,
                                    const struct fault *fault,
                                    const char *current);

/* For a row that may be an error because something is in use. If the node runs, it is most likely
 * the user, so the row becomes a note without a remedy. */
void doctor_excuse_use(struct doctor_row *row, const struct doctor_facts *facts);

/* Set the remedy to the command of this plan with other flags: "thole start -c FILE --node 1 --idle
 * yield". */
void doctor_remedy_run(struct doctor_row *row, const struct doctor_plan *plan, const char *flags);

#endif
