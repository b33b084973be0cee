/* report.h: what a node reports in STATS, as typed values, and the decoder that collects them.
 *
 * A node fills a report and writes pages of it. A reader sends report_request() and passes the
 * reply to report_receive(), until the report is complete. engine/base/report/table.h has the
 * items.
 *
 * Invariant: an item is absent only if all pages that could have it have arrived, from one
 * incarnation. Pure: no allocation, no clock, no port.
 */
#ifndef ENGINE_WIRE_REPORT_H
#define ENGINE_WIRE_REPORT_H

#include "engine/base/report/table.h"
#include "engine/wire/wire.h"

/* ---- The table. ---- */

enum report_type {
    REPORT_TYPE_NUMBER,
    REPORT_TYPE_TEXT,
    REPORT_TYPE_NODES,     /* A raft_set. It travels as a text: "2,3" or "none". */
    REPORT_TYPE_ADDRESSES, /* One text `name.N` for each node N. */
    REPORT_TYPE_COUNTER,
    REPORT_TYPE_DROP,  /* A counter of something dropped or refused. */
    REPORT_TYPE_GAUGE, /* It travels as a counter, but it can fall. */
};

struct report_row {
    const char *name;
    enum report_type type;
    uint32_t absent; /* Option: the number that the absence of the item means. */
    const char *help;
    /* Option: the name of the metric; "": it has none. By default a counter's metric is named after
     * the item, a drop is part of thole_drops_total, and other items have no metric. A drop that
     * sums up other drops needs a name, so that they do not count twice. */
    const char *metric;
    uint8_t list; /* Option: the list that carries the item. The default is STATS_LIST_MAIN. */
};

#define REPORT_ID(layer, name, ...) REPORT_##layer##_##name,
#define REPORT_WORD_ID(name, ...)   REPORT_##name,
enum report_item { REPORT_TABLE(REPORT_ID, REPORT_WORD_ID) REPORT_ITEMS };

/* Where the parts of the table end. */
enum {
    REPORT_FIRST_REPLY_END = REPORT_ROWS(FIRST_REPLY_FACTS),
    REPORT_FACTS_END = REPORT_FIRST_REPLY_END + REPORT_ROWS(FURTHER_FACTS),
    REPORT_RARE_END = REPORT_FACTS_END + REPORT_ROWS(RARE_FACTS),
};

extern const struct report_row report_rows[REPORT_ITEMS];

/* REPORT_ITEMS: this version knows no such item. */
enum report_item report_item_named(const char *name);

/* The lists that a STATS can name beside the histograms. The item `lists` announces them. */
constexpr uint32_t STATS_LIST_MAIN = 0;
constexpr uint32_t STATS_LIST_EXTRA = 128; /* The counters for which the main list has no room. */
constexpr uint32_t STATS_LIST_KEYS = 129;  /* For each key the fact `key.N`: "NAME ROLE TIME". */
/* The fact `followers`, and the facts `follower.N.NAME`. */
constexpr uint32_t STATS_LIST_FOLLOWERS = 130;
constexpr uint32_t STATS_LIST_RARE = 131; /* RARE_FACTS */

#define REPORT_KEY_PREFIX "key."
constexpr uint32_t REPORT_KEY_UNIT_NS = 1'000'000; /* Of that time. */

static inline uint64_t report_list_bit(uint32_t list)
{
    return 1ull << (list - STATS_LIST_EXTRA);
}

/* What a leader knows about its stream to one follower. */
enum follower_item { FOLLOWER_WINDOW, FOLLOWER_ROUND_TRIP, FOLLOWER_NETWORK, FOLLOWER_ITEMS };

#define REPORT_FOLLOWER_PREFIX "follower."

extern const struct report_row report_follower_rows[FOLLOWER_ITEMS];

/* The row and the node of an item `follower.N.NAME`. nullptr for any other name. */
const struct report_row *report_follower_row(const char *name, uint8_t *node);

/* ---- A report. ---- */

constexpr uint32_t REPORT_TEXTS_MAX = 20;
#define REPORT_NONE "none" /* A text that does not apply, or is unknown. */

enum report_state { REPORT_NOT_RECEIVED, REPORT_ABSENT, REPORT_PRESENT };

enum report_scope {
    REPORT_FACTS, /* The facts before the first counter, and the rare ones: few replies. */
    REPORT_ALL,   /* All lists but the histograms. */
};

/* It may be copied. All zero: nothing was received, and the scope is REPORT_FACTS. */
struct report {
    bool is_complete;     /* All items of its scope have arrived. */
    uint64_t store;       /* Of the node; incarnations repeat after a new format. */
    uint64_t incarnation; /* Of the node; its counters started at 0 with it. */

    enum report_scope scope;
    struct wire_stats next;
    uint16_t total; /* Of the list that `next` continues. */
    bool has_facts;
    uint32_t text_count;
    uint32_t address_count;
    bool is_present[REPORT_ITEMS];
    uint64_t numbers[REPORT_ITEMS]; /* Of a text: its place in `texts`. */
    char texts[REPORT_TEXTS_MAX][STATS_TEXT_MAX + 1];
    uint8_t address_nodes[NODES_MAX];
    struct nic_address addresses[NODES_MAX];
};

enum report_state report_state(const struct report *report, enum report_item item);

/* A number, a counter or a raft_set. For an absent item: what its absence means. The state must not
 * be REPORT_NOT_RECEIVED. */
uint64_t report_number(const struct report *report, enum report_item item);

/* The same in any state: `otherwise` unless the item is present. */
uint64_t report_number_or(const struct report *report, enum report_item item, uint64_t otherwise);

/* Points into the report; "" unless the item is present. */
const char *report_text(const struct report *report, enum report_item item);

/* Where the reporting node expects `node`. Port 0: it names no address. */
struct nic_address report_address(const struct report *report, uint8_t node);

/* The peer that sends from an unexpected address, and that address. 0: none. */
uint8_t report_elsewhere(const struct report *report, struct nic_address *from);

/* Where the node listens for lifelines, if that differs from its frames' address; or port 0. */
struct nic_address report_lifeline(const struct report *report);

void report_set(struct report *report, enum report_item item, uint64_t number);

/* Copies up to STATS_TEXT_MAX bytes, unprintable ones as '?'. nullptr and "" become REPORT_NONE. */
void report_set_text(struct report *report, enum report_item item, const char *text);

/* Addresses of more than NODES_MAX nodes are ignored. */
void report_set_address(struct report *report, uint8_t node, struct nic_address address);
void report_set_elsewhere(struct report *report, uint8_t peer, struct nic_address from);

/* ---- The decoder. ---- */

#define REPORT_KEY_BYTES (KEY_NAME_MAX + sizeof "#256")
constexpr uint64_t REPORT_NAME_BYTES = sizeof REPORT_KEY_PREFIX + REPORT_KEY_BYTES;
constexpr uint32_t REPORT_ROLE_BYTES = 16;
constexpr uint32_t REPORT_LIST_ITEMS_MAX = 3u * STATS_ITEMS_MAX;

struct report_list_item {
    char name[REPORT_NAME_BYTES];
    char text[STATS_TEXT_MAX + 1]; /* "": the item is the number `value`. */
    uint64_t value;
    enum wire_item_kind kind;
};

struct report_key {
    char name[REPORT_KEY_BYTES]; /* As typed. The second key with a name is "NAME#2". */
    char role[REPORT_ROLE_BYTES];
    uint64_t used_ns; /* Since 1970; 0: not since the node started. */
};

/* All items as they came, also those that only a newer version knows. Only keys are decoded: each
 * is in `keys`, and is the item `key.NAME` with a text such as "writer 2026-01-31T12:00:00Z" or
 * "writer unused". Large. */
struct report_list {
    uint32_t count;
    struct report_list_item items[REPORT_LIST_ITEMS_MAX];
    uint32_t key_count;
    struct report_key keys[KEYS_MAX];
};

void report_begin(struct report *report, enum report_scope scope);

/* The next page of an incomplete report. */
struct wire_stats report_request(const struct report *report);

/* Add a decoded STATS_REPLY that answers the latest request. If the node has restarted or has
 * renumbered its items, the report begins again, so the caller must limit its time.
 *
 * `list` may be nullptr. Otherwise it is the same for all pages, and the first page empties it. */
void report_receive(struct report *report,
                    const struct wire_frame *reply,
                    struct report_list *list);

/* nullptr: the list has no such item. */
const struct report_list_item *report_list_find(const struct report_list *list, const char *name);

#endif
