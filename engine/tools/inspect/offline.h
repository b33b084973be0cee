/* offline.h: opens the log of a stopped node for the `thole log` commands, and prints what they
 * share.
 *
 * Refuses a log that a node has open, and names the command that reads it from the node. Damage
 * that keeps a node from starting, such as a truncated file, does not stop these commands: `found`
 * reports it. Writes nothing.
 */
#ifndef ENGINE_TOOLS_INSPECT_OFFLINE_H
#define ENGINE_TOOLS_INSPECT_OFFLINE_H

#include "engine/base/fault.h"
#include "engine/log/configuration.h"
#include "engine/tools/common/option.h"
#include "engine/tools/common/tool_disk.h"
#include "storage/recovery/recover.h"
#include "storage/wal/walk.h"

#include <jansson.h>
#include <limits.h>
#include <stdint.h>

/* The first member of a command's struct. */
struct offline_options {
    bool json;
    bool ranged;   /* --from or --to was given. */
    uint64_t from; /* Raft indexes, both inclusive. */
    uint64_t to;
    const char *data; /* The folder or device of the log. */
};

/* The rows of --from, --to and --json, and the same with the argument DATA. */
extern const struct option_row offline_flags[];
extern const struct option_row offline_flags_and_data[];
#define OFFLINE_DATA_HELP "the folder or block device of a log"

/* The `check` of a command with these flags. It also sets the ends that are not given. */
int offline_check_range(void *arguments, struct fault *fault);

struct offline {
    struct tool_disk tool;
    uint8_t *buffer; /* RECOVER_BUFFER_BYTES, page aligned, for a walk. */
    char path[PATH_MAX];
    struct recovery found;
    uint64_t commit_index;                 /* The highest one that the proven entries record. */
    const struct recover_visitor *visitor; /* Of the caller. */
    uint64_t cluster; /* Set by the caller before offline_open(): the expected cluster ... */
    uint8_t node;     /* ... and node; 0: any. */
};

/* Open DATA and run recover() with the caller's visitor, which may be nullptr. `extra_bytes` of
 * offline->tool.mem are left for the caller. Returns 0, or -errno, with nothing open. */
MUST_USE int offline_open(struct offline *offline,
                          const char *data,
                          const struct recover_visitor *visitor,
                          uint64_t extra_bytes,
                          struct fault *fault);

/* Close the log. If the disk hangs, what was read is unreliable, so that sets the fault. Returns 0,
 * or -errno if the fault is set, also by an earlier step. */
MUST_USE int offline_close(struct offline *offline, struct fault *fault);

/* Whether an item may belong to an index between --from and --to. */
bool offline_in_range(const struct offline_options *options, const struct walk_item *item);

/* What recovery has found, as a sentence; null for a clean log. */
json_t *offline_finding_json(const struct recovery *found);

/* Totals of a walk. */
struct offline_totals {
    uint64_t items[WALK_STATUS_COUNT];
    uint64_t records;       /* In intact entries. */
    uint64_t damage;        /* Damaged items, ... */
    uint64_t damaged_bytes; /* ... and their bytes. */
    uint64_t bad_pages;
};
void offline_count(struct offline_totals *totals, const struct walk_item *item);
json_t *offline_totals_json(const struct offline_totals *totals);

/* Print an item with its position and status, or return it as an object. */
void offline_print_item(const struct walk_item *item);
json_t *offline_item_json(const struct walk_item *item);
const char *offline_kind_name(uint8_t entry_kind);

/* The members of a configuration with their store ids and addresses; printed without a newline. */
json_t *offline_configuration_json(const struct configuration *whole);
void offline_print_configuration(const struct configuration *whole);

#endif
