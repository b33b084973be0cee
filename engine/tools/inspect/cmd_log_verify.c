/* cmd_log_verify.c: `thole log verify`: check a stopped node's log by the rules of recovery, and
 * list the damage. */
#include "engine/base/text/name.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/inspect/folder_groups.h"
#include "engine/tools/inspect/offline.h"

#include "engine/base/entry.h"

#include <inttypes.h>
#include <stdio.h>

constexpr uint32_t DAMAGE_PRINTED_MAX = 32; /* `thole log dump` prints all damage. */

struct verify {
    struct offline_options options; /* First: the shared flags fill it. */
    struct folder_groups groups;
    struct offline offline;
    uint64_t range_entries; /* What the proven part of the log holds from --from to --to. */
    uint64_t range_records;
    struct offline_totals totals;
    json_t *damage; /* With --json: the first damaged items. */
};

static const struct option_row verify_options[] = {
    OPTION_TABLE(offline_flags_and_data),
    OPTION_TABLE_IN(struct verify, groups, folder_groups_options),
    {0},
};

static void count_entry(void *context, const uint8_t *entry)
{
    struct verify *verify = context;
    const struct entry_header *header = entry_header_of(entry);
    if (header->index >= verify->options.from && header->index <= verify->options.to) {
        verify->range_entries++;
        verify->range_records += header->record_count;
    }
}

/* Whether the range is whole: the log is clean or torn, or damaged only after the range.
 *
 * A log with one bad copy of the snapshot at its start is not whole. A node would start with it,
 * but a power cut cannot cause that damage. */
static bool is_whole(const struct recovery *found, const struct offline_options *range)
{
    if (recover_snapshot_is_bad(found)) {
        return false;
    }
    if (recover_is_whole(found)) {
        return true;
    }
    bool lost_write = found->mismatch_index != 0 && found->mismatch_index <= range->to;
    return found->refused == 0 && range->to <= found->last.index && !lost_write;
}

static json_t *bad_copies_json(const struct recovery *found)
{
    json_t *list = json_array();
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        if (found->snapshot_errors[copy] != nullptr) {
            json_array_append_new(list, json_pack("{s:i, s:s}", "copy", (int)copy, "why",
                                                  found->snapshot_errors[copy]));
        }
    }
    return list;
}

static json_t *range_json(const struct verify *verify)
{
    return json_pack("{s:I, s:I, s:I, s:I}", "from", (json_int_t)verify->options.from, "to",
                     (json_int_t)verify->options.to, "entries", (json_int_t)verify->range_entries,
                     "records", (json_int_t)verify->range_records);
}

static int print_json(struct verify *verify)
{
    const struct recovery *found = &verify->offline.found;
    const struct offline_options *range = &verify->options;
    json_t *object = output_object((struct output_member[]){
        {"path", output_path(verify->offline.path)},
        {"state", json_string(recover_kind_name(found->kind))},
        {"whole", json_boolean(is_whole(found, range))},
        {"node", output_number(found->node)},
        {"entries", output_number(found->entry_count)},
        {"last_index", output_number(found->last.index)},
        {"last_term", output_number(found->last.term)},
        {"start_offset", output_number(found->start.offset)},
        {"next_offset", output_number(found->next_offset)},
        {"end_position", output_number(found->end_position)},
        {"durable_position", output_number(found->durable_position)},
        {"bad_pages", output_number(found->bad_pages)},
        {"cluster", output_id(found->cluster)},
        {"bad_position", output_number_if(found->bad_pages > 0, found->bad_position)},
        {"what", offline_finding_json(found)},
        {"bad_state_copies", bad_copies_json(found)},
        {"range", range->ranged ? range_json(verify) : json_null()},
        {"damage_count", output_number(verify->totals.damage)},
        {"damage", verify->damage},
        {"counts", offline_totals_json(&verify->totals)},
        {0},
    });
    return output_print_json(object, JSON_INDENT(2));
}

/* Print the damaged copies of the snapshot at the log's start. */
static void print_bad_copies(const struct recovery *found)
{
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        bool other = found->snapshot_errors[1 - copy] == nullptr;
        if (found->snapshot_errors[copy] != nullptr) {
            printf("damaged   copy %u of the snapshot at the log's start: %s%s\n", copy,
                   found->snapshot_errors[copy],
                   other ? "; the next start restores it from the other copy" : "");
        }
    }
}

static void print_head(const struct verify *verify)
{
    const struct recovery *found = &verify->offline.found;
    const struct offline_options *range = &verify->options;
    printf("%s: %s, node %u of cluster %016" PRIx64 "\n", name_shown(verify->offline.path).text,
           recover_kind_name(found->kind), found->node, found->cluster);
    printf("entries   %" PRIu64 ", last index %" PRIu64 " of term %" PRIu64 "\n",
           found->entry_count, found->last.index, found->last.term);
    printf("records   offsets %" PRIu64 " to before %" PRIu64 "\n", found->start.offset,
           found->next_offset);
    printf("bytes     positions %" PRIu64 " to %" PRIu64 ", durable %" PRIu64 "\n",
           found->start.position, found->end_position, found->durable_position);
    if (verify->options.ranged) {
        printf("range     indexes %" PRIu64 " to %" PRIu64 ": %" PRIu64 " entries, %" PRIu64
               " records, %s\n",
               range->from, range->to, verify->range_entries, verify->range_records,
               is_whole(found, range) ? "whole" : "NOT WHOLE");
    }
    if (found->what[0] != '\0') {
        printf("found     %s\n", found->what);
    }
    print_bad_copies(found);
}

/* Print the damaged items, or append them to verify->damage with --json. */
static void list_damage(struct verify *verify)
{
    struct walk walk;
    struct walk_item item;
    walk_init(&walk, verify->offline.tool.disk, &verify->offline.found, verify->offline.buffer);
    while (walk_next(&walk, &item)) {
        offline_count(&verify->totals, &item);
        if (!item.damage || verify->totals.damage > DAMAGE_PRINTED_MAX) {
            continue;
        }
        if (verify->options.json) {
            json_array_append_new(verify->damage, offline_item_json(&item));
        } else {
            printf("damaged   ");
            offline_print_item(&item);
        }
    }
}

static void print_totals(const struct verify *verify)
{
    const struct offline_totals *totals = &verify->totals;
    if (totals->damage > DAMAGE_PRINTED_MAX) {
        printf("damaged   %" PRIu64 " more: thole log dump --headers %s\n",
               totals->damage - DAMAGE_PRINTED_MAX, name_path(verify->options.data).text);
    }
    if (totals->damage > 0) {
        printf("in all    %" PRIu64 " damaged places, %" PRIu64 " bytes; %" PRIu64
               " entries are whole\n",
               totals->damage, totals->damaged_bytes,
               totals->items[WALK_OK] + totals->items[WALK_APART]);
    }
}

static int verify_log(struct verify *verify)
{
    const struct recovery *found = &verify->offline.found;
    int code = 0;
    if (verify->options.json) {
        verify->damage = json_array();
        list_damage(verify);
        code = print_json(verify);
    } else {
        print_head(verify);
        if (!recover_is_whole(found)) {
            list_damage(verify);
            print_totals(verify);
        }
    }
    return code == 0 && !is_whole(found, &verify->options) ? FAULT_FAILED : code;
}

static int verify_group(void *arguments)
{
    struct verify *verify = arguments;
    struct fault fault = {0};
    verify->options.data = group_logs_enter(verify->options.data);
    const struct recover_visitor visitor = {.entry = count_entry, .context = verify};
    if (folder_groups_check(&verify->groups, verify->options.data, &fault) != 0 ||
        offline_open(&verify->offline, verify->options.data, &visitor, 0, &fault) != 0) {
        return command_fail(&fault);
    }
    const struct recovery *found = &verify->offline.found;
    int code = 0;
    if (found->refused == FAULT_ENVIRONMENT) {
        fault_set(&fault, FAULT_ENVIRONMENT, "%s", found->what); /* The text of `thole start`. */
    } else {
        code = verify_log(verify);
    }
    return offline_close(&verify->offline, &fault) != 0 ? command_fail(&fault) : code;
}

static int verify_run(void *arguments)
{
    struct verify *verify = arguments;
    struct fault fault = {0};
    bool json = verify->options.json;
    if (folder_groups_find(&verify->groups, verify->options.data, &fault) != 0) {
        return command_fail(&fault);
    }
    int code = groups_each(&(struct groups_job){verify->groups.count, GROUPS_IN_TURN, json,
                                                verify_group, verify, verify, sizeof *verify});
    return folder_groups_report(&verify->groups, json ? nullptr : stdout, code);
}

const struct command command_log_verify = {
    .name = "log verify",
    .summary = "Check whether a stopped node's log is whole",
    .usage = "DATA",
    .help = "Check whether the log of a stopped node is whole, by the rules of `thole start`, and "
            "list what is damaged: entries, and pages in which no entry can be recognised. A "
            "damaged copy of the snapshot at the log's start counts, although the next start "
            "restores it from the other copy. With --from or --to, damage after the range does not "
            "count. Damage before it does, because entries after damage cannot be proven. If DATA "
            "holds several groups, all are checked; DATA/log names group 0 alone."
            "\vExit codes: 0 clean, or torn by a power cut where nothing was acknowledged; 1 "
            "damaged; 3 DATA is not a log, lacks a group, is of another version, or is open in a "
            "running node.\n\n"
            "Example:\n  thole log verify n1",
    .options = verify_options,
    .arguments = &(struct verify){.options = {0}},
    .check = offline_check_range,
    .run = verify_run,
};
