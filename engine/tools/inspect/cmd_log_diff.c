/* cmd_log_diff.c: `thole log diff`: show the first entry in which the logs of two nodes differ.
 *
 * An entry has the same position in every log that holds it, and the same bytes except for the
 * node's own header. So the command walks both logs in parallel, and compares the positions at
 * which both have a readable entry. Positions that are damaged, or missing in one log, are skipped.
 */
#include "engine/base/min_max.h"
#include "engine/base/text/name.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/inspect/offline.h"

#include "engine/base/entry.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t DAMAGE_PRINTED_MAX = 32;

/* One of the two logs. */
struct side {
    const char *data;
    struct offline offline;
    struct walk walk;
    struct walk_item item; /* The next entry to compare. */
    bool ended;
    bool follows_gap; /* Directly before `item` is something other than a readable entry. */
    uint64_t damage;  /* Damaged items of the walk. */
};

struct diff {
    struct offline_options options; /* First: the shared flags fill it. */
    struct side sides[2];
    uint64_t compared; /* Entries. */
    bool differs;
    uint64_t index;    /* The first entry that differs. */
    uint64_t position; /* Where it begins. */
    uint32_t byte;     /* The first byte of it that differs; 0: its index, term or position does. */
    json_t *damage;
};

static const struct option_row diff_options[] = {
    {nullptr, "A", OFFLINE_DATA_HELP, OPTION_TEXT(struct diff, sides[0].data), .required = true},
    {nullptr, "B", OFFLINE_DATA_HELP, OPTION_TEXT(struct diff, sides[1].data), .required = true},
    OPTION_TABLE(offline_flags),
    {0},
};

/* Whether the item is an entry of its log. In a whole log only entries that recovery has proven
 * are. */
static bool is_entry(const struct side *side, const struct walk_item *item)
{
    bool inside = item->proven || !recover_is_whole(&side->offline.found);
    return inside && walk_is_entry(item) && item->status != WALK_STALE;
}

static void report_damage(struct diff *diff, struct side *side, uint32_t number)
{
    side->damage++;
    if (diff->sides[0].damage + diff->sides[1].damage > DAMAGE_PRINTED_MAX) {
        return;
    }
    if (diff->options.json) {
        json_t *object = offline_item_json(&side->item);
        json_object_set_new(object, "log", json_string(number == 0 ? "a" : "b"));
        json_array_append_new(diff->damage, object);
    } else {
        printf("%s: damaged: ", name_shown(side->offline.path).text);
        offline_print_item(&side->item);
    }
}

/* Go to the next entry of one log, and report the damage before it. */
static void next_entry(struct diff *diff, uint32_t number)
{
    struct side *side = &diff->sides[number];
    ASSERT(!side->ended);
    side->follows_gap = false;
    while (walk_next(&side->walk, &side->item)) {
        if (side->item.damage) {
            report_damage(diff, side, number);
        }
        if (is_entry(side, &side->item)) {
            return;
        }
        side->follows_gap = true;
    }
    side->ended = true;
}

static void record_difference(struct diff *diff, const struct side *side, uint32_t byte)
{
    diff->differs = true;
    diff->index = side->item.header.index;
    diff->position = side->item.position;
    diff->byte = byte;
}

/* Compare two entries at the same position. The headers of both are readable. */
static void compare_entries(struct diff *diff)
{
    const struct walk_item *a = &diff->sides[0].item;
    const struct walk_item *b = &diff->sides[1].item;
    ASSERT(a->position == b->position);
    if (a->header.index < diff->options.from && b->header.index < diff->options.from) {
        return;
    }
    if (!walk_is_whole(a) || !walk_is_whole(b)) {
        /* One is damaged, so only the identity in the headers can be compared. */
        if (a->header.index != b->header.index || a->header.term != b->header.term) {
            record_difference(diff, &diff->sides[0], 0);
        }
        return;
    }
    diff->compared++;
    uint64_t bytes = min_u64(a->bytes, b->bytes);
    uint64_t at = NODE_HEADER_BYTES;
    if (memcmp(a->entry + at, b->entry + at, bytes - at) == 0) {
        ASSERT(a->bytes == b->bytes); /* Their headers are the same. */
        return;
    }
    while (a->entry[at] == b->entry[at]) {
        at++;
    }
    ASSERT(at < bytes);
    record_difference(diff, &diff->sides[0], (uint32_t)at);
}

/* Log `behind` has an entry at a position at which no entry begins in the other log. That is a
 * difference, unless the other log is damaged or trimmed there and may have held the same
 * entry. */
static void compare_positions(struct diff *diff, uint32_t behind)
{
    const struct side *side = &diff->sides[behind];
    const struct side *other = &diff->sides[1 - behind];
    bool kept = side->item.position >= other->offline.found.start.position;
    if (kept && !other->follows_gap && side->item.header.index >= diff->options.from) {
        record_difference(diff, side, 0);
    }
}

static void compare_logs(struct diff *diff)
{
    next_entry(diff, 0);
    next_entry(diff, 1);
    struct side *a = &diff->sides[0];
    struct side *b = &diff->sides[1];
    while (!a->ended && !b->ended && !diff->differs) {
        uint32_t behind = a->item.position <= b->item.position ? 0 : 1;
        if (diff->sides[behind].item.header.index > diff->options.to) {
            break;
        }
        if (a->item.position != b->item.position) {
            compare_positions(diff, behind);
            next_entry(diff, behind);
            continue;
        }
        compare_entries(diff);
        if (!diff->differs) {
            next_entry(diff, 0);
            next_entry(diff, 1);
        }
    }
}

/* Read both logs to the end, to report their damage. */
static void finish_logs(struct diff *diff)
{
    for (uint32_t number = 0; number < 2; number++) {
        while (!diff->sides[number].ended) {
            next_entry(diff, number);
        }
    }
}

static json_t *side_json(const struct side *side)
{
    const struct recovery *found = &side->offline.found;
    return output_object((struct output_member[]){
        {"path", output_path(side->offline.path)},
        {"node", output_number(found->node)},
        {"state", json_string(recover_kind_name(found->kind))},
        {"what", offline_finding_json(found)},
        {"first_index", output_number(found->start.last.index + 1)},
        {"last_index", output_number(found->true_last.index)},
        {"last_term", output_number(found->true_last.term)},
        {"damaged", output_number(side->damage)},
        {0},
    });
}

/* Whether the log knows that its entry at the difference is committed. */
static bool is_committed(const struct diff *diff, uint32_t number)
{
    return diff->index <= diff->sides[number].offline.commit_index;
}

/* The entry of one log at the difference. */
static json_t *entry_json(const struct diff *diff, uint32_t number)
{
    const struct side *side = &diff->sides[number];
    if (side->ended) {
        return json_null();
    }
    json_t *object = offline_item_json(&side->item);
    json_object_set_new(object, "committed", json_boolean(is_committed(diff, number)));
    return object;
}

static json_t *difference_json(const struct diff *diff)
{
    return output_object((struct output_member[]){
        {"index", output_number(diff->index)},
        {"position", output_number(diff->position)},
        {"byte", output_number_if(diff->byte != 0, diff->byte)},
        {"a", entry_json(diff, 0)},
        {"b", entry_json(diff, 1)},
        {0},
    });
}

static json_t *diff_json(const struct diff *diff)
{
    return output_object((struct output_member[]){
        {"equal", json_boolean(!diff->differs)},
        {"compared", output_number(diff->compared)},
        {"difference", diff->differs ? difference_json(diff) : json_null()},
        {"a", side_json(&diff->sides[0])},
        {"b", side_json(&diff->sides[1])},
        {"damage", json_incref(diff->damage)},
        {0},
    });
}

static void print_side(const struct side *side)
{
    const struct recovery *found = &side->offline.found;
    printf("%s: %s, node %u, ", name_shown(side->offline.path).text, recover_kind_name(found->kind),
           found->node);
    if (found->true_last.index > found->start.last.index) {
        printf("entries %" PRIu64 " to %" PRIu64 "\n", found->start.last.index + 1,
               found->true_last.index);
    } else {
        puts("no entries");
    }
    if (found->what[0] != '\0') {
        printf("  %s\n", found->what);
    }
}

/* Print which log begins later or ends earlier than the other. */
static void print_extent(const struct diff *diff)
{
    for (uint32_t i = 0; i < 2; i++) {
        const struct recovery *found = &diff->sides[i].offline.found;
        const struct recovery *other = &diff->sides[1 - i].offline.found;
        if (found->start.last.index > other->start.last.index) {
            printf("%s is trimmed further: it begins with entry %" PRIu64 "\n",
                   name_shown(diff->sides[i].offline.path).text, found->start.last.index + 1);
        }
        if (found->true_last.index < other->true_last.index) {
            printf("%s is shorter: entries %" PRIu64 " to %" PRIu64 " are only in the other log\n",
                   name_shown(diff->sides[i].offline.path).text, found->true_last.index + 1,
                   other->true_last.index);
        }
    }
}

/* What the difference means. Each log knows which of its own entries are committed. */
static const char *verdict(const struct diff *diff)
{
    bool a = is_committed(diff, 0);
    bool b = is_committed(diff, 1);
    if (a && b) {
        return "COMMITTED in both, although committed entries must never differ";
    }
    if (!a && !b) {
        return "not known to be committed in either; the next leader replaces one of them";
    }
    return a ? "committed in the first; the second is replaced when its node follows a leader"
             : "committed in the second; the first is replaced when its node follows a leader";
}

static void print_text(const struct diff *diff)
{
    print_side(&diff->sides[0]);
    print_side(&diff->sides[1]);
    print_extent(diff);
    if (!diff->differs) {
        printf("equal: %" PRIu64 " entries that both have%s\n", diff->compared,
               diff->sides[0].damage + diff->sides[1].damage > 0 ? " and that can be read" : "");
        return;
    }
    printf("DIFFERENT from entry %" PRIu64 " on, position %" PRIu64, diff->index, diff->position);
    if (diff->byte != 0) {
        printf(", byte %" PRIu32 " of the entry", diff->byte);
    }
    printf(": %s\n", verdict(diff));
    for (uint32_t i = 0; i < 2; i++) {
        if (!diff->sides[i].ended) {
            printf("%s: ", name_shown(diff->sides[i].offline.path).text);
            offline_print_item(&diff->sides[i].item);
        }
    }
}

static int check_clusters(const struct diff *diff, struct fault *fault)
{
    const struct side *sides = diff->sides;
    if (sides[0].offline.found.cluster != sides[1].offline.found.cluster) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "%.150s belongs to cluster %016" PRIx64
                         ", and %.150s to cluster %016" PRIx64
                         ": only logs of the same cluster can be compared",
                         sides[0].offline.path, sides[0].offline.found.cluster,
                         sides[1].offline.path, sides[1].offline.found.cluster);
    }
    return 0;
}

/* Returns the exit code. */
static int diff_logs(struct diff *diff)
{
    struct side *sides = diff->sides;
    diff->damage = json_array();
    for (uint32_t i = 0; i < 2; i++) {
        const struct offline *offline = &sides[i].offline;
        walk_init(&sides[i].walk, offline->tool.disk, &offline->found, offline->buffer);
    }
    compare_logs(diff);
    int code = 0;
    if (!diff->differs) {
        finish_logs(diff);
    }
    if (diff->options.json) {
        code = output_print_json(diff_json(diff), JSON_INDENT(2));
    } else {
        print_text(diff);
    }
    json_decref(diff->damage);
    return code == 0 && diff->differs ? FAULT_FAILED : code;
}

static int diff_run(void *arguments)
{
    struct diff *diff = arguments;
    struct fault fault = {0};
    struct side *sides = diff->sides;
    if (offline_open(&sides[0].offline, sides[0].data, nullptr, 0, &fault) != 0) {
        return command_fail(&fault);
    }
    int code = 0;
    if (offline_open(&sides[1].offline, sides[1].data, nullptr, 0, &fault) == 0) {
        if (check_clusters(diff, &fault) == 0) {
            code = diff_logs(diff);
        }
        (void)!offline_close(&sides[1].offline, &fault); /* The next one returns its fault. */
    }
    return offline_close(&sides[0].offline, &fault) != 0 ? command_fail(&fault) : code;
}

const struct command command_log_diff = {
    .name = "log diff",
    .summary = "Compare the logs of two stopped nodes",
    .usage = "A B",
    .help =
        "Compare the logs of two stopped nodes byte by byte, without each node's own headers, and "
        "show the first entry in which they differ. Committed entries never differ. The last "
        "entries of a log may be uncommitted and may differ: the next leader replaces them in one "
        "of the logs. Entries that only one log has, because the other one is shorter or was "
        "trimmed, do not count as a difference, and neither do damaged entries; both are reported."
        "\vExit codes: 0 all entries that both logs have are equal; 1 the logs differ, or no copy "
        "of a superblock can be read; 3 A or B is not a log, is of another cluster or version, or "
        "is open in a running node.\n\n"
        "Example:\n  thole log diff n1 n2",
    .options = diff_options,
    .arguments = &(struct diff){.options = {0}},
    .check = offline_check_range,
    .run = diff_run,
};
