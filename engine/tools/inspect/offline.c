/* offline.c: see offline.h. */
#include "engine/tools/inspect/offline.h"

#include "engine/base/entry.h"
#include "engine/base/text/name.h"
#include "engine/base/text/units.h"
#include "engine/log/replicated_state.h"
#include "engine/tools/cluster/status_print.h"
#include "engine/tools/common/backup_file.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/common/tool_disk.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

const struct option_row offline_flags[] = {
    {"from", "I", "First Raft index (the log's first)",
     OPTION_NUMBER(struct offline_options, from, 1, INT64_MAX)},
    {"to", "I", "Last Raft index, inclusive (the log's last)",
     OPTION_NUMBER(struct offline_options, to, 1, INT64_MAX)},
    {"json", nullptr, "Print JSON and nothing else", OPTION_SWITCH(struct offline_options, json),
     .letter = 'j'},
    {0},
};

const struct option_row offline_flags_and_data[] = {
    {nullptr, "DATA", OFFLINE_DATA_HELP, OPTION_TEXT(struct offline_options, data),
     .required = true},
    OPTION_TABLE(offline_flags),
    {0},
};

int offline_check_range(void *arguments, struct fault *fault)
{
    struct offline_options *options = arguments;
    options->ranged = options->from != 0 || options->to != 0;
    options->from = options->from != 0 ? options->from : 1;
    options->to = options->to != 0 ? options->to : INT64_MAX;
    return options->from > options->to ? option_refuse(fault, "--from is above --to") : 0;
}

/* A process has the log open. Its superblock can be read all the same, and names the node. */
static void busy_fault(const struct offline *offline, struct fault *fault)
{
    struct superblock superblock;
    char node[16] = "N";
    if (tool_disk_superblock(offline->path, &superblock)) {
        snprintf(node, sizeof node, "%u", superblock.node);
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "%.200s is open in another process (`fuser -v %s` names it): stop the node, or "
              "read what it has committed with `thole read -c FILE --node %s`",
              offline->path, name_path(offline->path).text, node);
}

static void entry_visit(void *context, const uint8_t *entry)
{
    struct offline *offline = context;
    const struct entry_header *header = entry_header_of(entry);
    uint64_t commit_index = header->commit_index;
    if (commit_index > offline->commit_index) {
        offline->commit_index = commit_index;
    }
    if (offline->visitor != nullptr && offline->visitor->entry != nullptr) {
        offline->visitor->entry(offline->visitor->context, entry);
    }
}

static void
state_visit(void *context, const struct log_start *start, const void *bytes, uint32_t count)
{
    struct offline *offline = context;
    if (offline->visitor != nullptr && offline->visitor->snapshot != nullptr) {
        offline->visitor->snapshot(offline->visitor->context, start, bytes, count);
    }
}

/* Set the fault if the disk hangs. That is no internal error here, because no client
 * relies on the disk yet. */
static void report_hang(const struct offline *offline, struct fault *fault)
{
    if (disk_check(offline->tool.disk, fault) != 0) {
        fault->code = FAULT_ENVIRONMENT;
    }
}

int offline_open(struct offline *offline,
                 const char *data,
                 const struct recover_visitor *visitor,
                 uint64_t extra_bytes,
                 struct fault *fault)
{
    offline->commit_index = 0;
    offline->visitor = visitor;
    if (!data_log_path(data, offline->path, sizeof offline->path)) {
        return fault_set(fault, FAULT_ENVIRONMENT, "the name %.64s... is too long", data);
    }
    if (backup_file_has_magic(data)) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "%.200s is a backup, not a log: check it with `thole backup --verify`, or "
                         "make logs of it with `thole restore`",
                         data);
    }
    int result = tool_disk_open(&offline->tool, offline->path, DISK_ACCESS_READ,
                                RECOVER_BUFFER_BYTES + extra_bytes, fault);
    if (result == -EBUSY) {
        busy_fault(offline, fault);
    }
    if (result != 0) {
        return fault_errno(fault);
    }
    offline->buffer =
        mem_alloc(&offline->tool.mem, "read buffer", 1, RECOVER_BUFFER_BYTES, PAGE_BYTES);
    const struct recover_visitor own = {
        .entry = entry_visit, .snapshot = state_visit, .context = offline};
    const struct recover_config expected = {
        .cluster = offline->cluster,
        .node = offline->node,
        .buffer = offline->buffer,
        .visitor = &own,
        .inspect = true,
    };
    if (recover(offline->tool.disk, &expected, &offline->found, fault) != 0) {
        report_hang(offline, fault);
        tool_disk_close(&offline->tool);
        ASSERT(fault->code != 0);
        return fault_errno(fault);
    }
    if (offline->found.start.last.index > offline->commit_index) {
        offline->commit_index =
            offline->found.start.last.index; /* Only committed entries are trimmed. */
    }
    return 0;
}

int offline_close(struct offline *offline, struct fault *fault)
{
    report_hang(offline, fault);
    tool_disk_close(&offline->tool);
    return fault_errno(fault);
}

bool offline_in_range(const struct offline_options *options, const struct walk_item *item)
{
    if (walk_is_entry(item)) {
        return item->header.index >= options->from && item->header.index <= options->to;
    }
    /* Each of these pages may have held an entry after item->after. */
    uint64_t first = item->after.index + 1;
    return first <= options->to && first + item->bytes / PAGE_BYTES > options->from;
}

json_t *offline_finding_json(const struct recovery *found)
{
    return found->what[0] != '\0' ? output_path(found->what) : json_null();
}

void offline_count(struct offline_totals *totals, const struct walk_item *item)
{
    totals->items[item->status]++;
    totals->records += walk_is_sound(item) ? item->header.record_count : 0;
    totals->damage += item->damage;
    totals->damaged_bytes += item->damage ? item->bytes : 0;
    totals->bad_pages += item->bad_pages;
}

json_t *offline_totals_json(const struct offline_totals *totals)
{
    json_t *object = json_object();
    for (uint32_t status = 0; status < WALK_STATUS_COUNT; status++) {
        json_object_set_new(object, walk_status_name(status), output_number(totals->items[status]));
    }
    json_object_set_new(object, "records", output_number(totals->records));
    json_object_set_new(object, "damaged", output_number(totals->damage));
    json_object_set_new(object, "damaged_bytes", output_number(totals->damaged_bytes));
    return object;
}

const char *offline_kind_name(uint8_t entry_kind)
{
    switch ((enum entry_kind)entry_kind) {
    case ENTRY_NOOP:
        return "noop";
    case ENTRY_CLIENT:
        return "client";
    case ENTRY_CONFIGURATION:
        return "configuration";
    case ENTRY_TRIM:
        return "trim";
    case ENTRY_POSITIONS:
        return "positions";
    }
    ASSERT(false); /* The walk has checked the header. */
}

static void print_reason(const struct walk_item *item)
{
    if (item->why == nullptr) {
        return;
    }
    if (item->status == WALK_TORN || item->status == WALK_BAD) {
        printf(", page %u: %s", item->page, item->why);
    } else {
        printf(": %s", item->why);
    }
}

void offline_print_item(const struct walk_item *item)
{
    if (walk_is_entry(item)) {
        const struct entry_header *header = &item->header;
        printf("%-8s entry %" PRIu64 ", term %" PRIu64 ", %s, position %" PRIu64 ", %u page%s",
               walk_status_name(item->status), header->index, header->term,
               offline_kind_name(header->kind), header->position, header->pages,
               header->pages == 1 ? "" : "s");
        if (header->record_count > 0) {
            printf(", offsets %" PRIu64 " to %" PRIu64, header->first_offset,
                   header->first_offset + header->record_count - 1);
        }
    } else {
        printf("%-8s bytes %" PRIu64 " to %" PRIu64 " behind entry %" PRIu64 ", %" PRIu64
               " page%s skipped",
               walk_status_name(item->status), item->position, item->position + item->bytes,
               item->after.index, item->bytes / PAGE_BYTES, item->bytes == PAGE_BYTES ? "" : "s");
    }
    print_reason(item);
    putchar('\n');
}

json_t *offline_configuration_json(const struct configuration *whole)
{
    const struct raft_configuration *configuration = &whole->core;
    json_t *addresses = json_object();
    json_t *stores = json_object();
    for (uint32_t i = 0; i < configuration->member_count; i++) {
        char id[16];
        snprintf(id, sizeof id, "%u", configuration->members[i].id);
        json_object_set_new(stores, id, output_id(configuration->members[i].store));
        if (whole->addresses[i][0] != '\0') {
            json_object_set_new(addresses, id, json_string(whole->addresses[i]));
        }
    }
    json_t *object = output_object((struct output_member[]){
        {"voters", status_node_list(configuration->voters)},
        {"outgoing", status_node_list(configuration->outgoing)},
        {"learners", status_node_list(configuration->learners)},
        {"stores", stores},
        {"addresses", addresses},
        {"level", output_number(configuration_level(configuration))},
        {0},
    });
    if (configuration_level(configuration) >= LEVEL_RETENTION) {
        json_object_set_new(object, "retention_bytes", output_number(whole->retention_bytes));
        json_object_set_new(object, "retention_age_ns", output_number(whole->retention_age_ns));
    }
    return object;
}

void offline_print_configuration(const struct configuration *whole)
{
    const struct raft_configuration *configuration = &whole->core;
    const raft_set sets[] = {configuration->voters, configuration->outgoing,
                             configuration->learners};
    static const char *const names[] = {"voters", "outgoing voters", "learners"};
    const char *before = "";
    for (uint32_t i = 0; i < sizeof sets / sizeof sets[0]; i++) {
        if (sets[i] == 0) {
            continue;
        }
        printf("%s%s", before, names[i]);
        for (uint32_t k = 0; k < configuration->member_count; k++) {
            const struct raft_member *member = &configuration->members[k];
            if (set_has(sets[i], member->id)) {
                printf(" %u (store %016" PRIx64 ")", member->id, member->store);
            }
        }
        before = "; ";
    }
    before = "; addresses";
    for (uint32_t k = 0; k < configuration->member_count; k++) {
        if (whole->addresses[k][0] != '\0') {
            printf("%s %u=%s", before, configuration->members[k].id, whole->addresses[k]);
            before = "";
        }
    }
    if (configuration->member_count > 0) {
        printf("; feature level %u", configuration_level(configuration));
    }
    if (whole->retention_bytes != 0) {
        char size[UNITS_TEXT_BYTES];
        printf("; retention %s", units_exact_size(whole->retention_bytes, size));
    }
    if (whole->retention_age_ns != 0) {
        char age[UNITS_TEXT_BYTES];
        printf("; retention age %s", units_exact_duration(whole->retention_age_ns, age));
    }
}

static json_t *entry_json(const struct walk_item *item)
{
    const struct entry_header *header = &item->header;
    return output_object((struct output_member[]){
        {"index", output_number(header->index)},
        {"term", output_number(header->term)},
        {"previous_term", output_number(header->previous_term)},
        {"kind", json_string(offline_kind_name(header->kind))},
        {"pages", output_number(header->pages)},
        {"first_offset", output_number(header->first_offset)},
        {"record_count", output_number(header->record_count)},
        {"session_record_count", output_number(header->session_record_count)},
        {"commit_index", output_number(header->commit_index)},
        {"leader_time_ns", output_number(header->leader_time_ns)},
        {"time_ns", output_number_if(header->time_ns != 0, header->time_ns)},
        {"epoch", output_number(item->node.epoch)},
        {"durable_position", output_number(item->node.durable_position)},
        {0},
    });
}

json_t *offline_item_json(const struct walk_item *item)
{
    bool paged = item->status == WALK_TORN || item->status == WALK_BAD;
    json_t *object = output_object((struct output_member[]){
        {"type", json_string(walk_is_entry(item) ? "entry" : "pages")},
        {"status", json_string(walk_status_name(item->status))},
        {"damage", json_boolean(item->damage)},
        {"proven", json_boolean(item->proven)},
        {"position", output_number(item->position)},
        {"bytes", output_number(item->bytes)},
        {"after_index", output_number(item->after.index)},
        {"why", output_string(item->why)},
        {"page", output_number_if(paged, item->page)},
        {0},
    });
    ASSERT(object != nullptr);
    if (walk_is_entry(item)) {
        int result = json_object_update_new(object, entry_json(item));
        ASSERT(result == 0);
    }
    return object;
}
