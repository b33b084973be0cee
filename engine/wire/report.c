/* report.c: see report.h. A text from a node may be any printable one. */
#include "engine/wire/report.h"

#include "net/address.h"

#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t DATE_BYTES = 40;

#define ROW(layer, name, kind, ...) {#layer "." #name, REPORT_TYPE_##kind, .help = __VA_ARGS__},
#define WORD_ROW(name, kind, ...)   {#name, REPORT_TYPE_##kind, .help = __VA_ARGS__},

const struct report_row report_rows[REPORT_ITEMS] = {REPORT_TABLE(ROW, WORD_ROW)};

const struct report_row report_follower_rows[FOLLOWER_ITEMS] = {
    [FOLLOWER_WINDOW] = {"window_bytes", .metric = "follower_window_bytes",
                         .help = "How much the leader may have in flight to the peer."},
    [FOLLOWER_ROUND_TRIP] = {"round_trip_ns", .metric = "follower_round_trip_seconds",
                             .help = "From sending an entry until the peer reports it durable."},
    [FOLLOWER_NETWORK] = {"network_ns", .metric = "follower_network_seconds",
                          .help = "The round trip to the peer without its disk."},
};

static_assert(STATS_NAME_MAX < REPORT_NAME_BYTES, "a list holds every name");

enum report_item report_item_named(const char *name)
{
    enum report_item item = 0;
    while (item < REPORT_ITEMS && strcmp(report_rows[item].name, name) != 0) {
        item++;
    }
    return item;
}

/* ---- Texts. ---- */

/* Consume a decimal number up to `max`, and the character `end` after it. */
static bool take_number(const char **text, uint64_t max, char end, uint64_t *number)
{
    const char *at = *text;
    for (*number = 0; *at >= '0' && *at <= '9'; at++) {
        if (ckd_mul(number, *number, 10) || ckd_add(number, *number, *at - '0')) {
            return false;
        }
    }
    if (at == *text || *number > max || *at != end) {
        return false;
    }
    *text = at + (end != '\0');
    return true;
}

/* "2,3". Any other text is the empty set. */
static raft_set parse_nodes(const char *text)
{
    raft_set nodes = 0;
    uint64_t id;
    while (take_number(&text, NODE_ID_MAX, ',', &id)) {
        nodes |= 1ull << id;
    }
    return take_number(&text, NODE_ID_MAX, '\0', &id) ? (nodes | 1ull << id) & ~1ull : 0;
}

/* "127.0.0.1:7001" or "[::1]:7001". Any other text gives port 0. */
static struct nic_address parse_address(const char *text)
{
    struct nic_address address;
    return nic_address_parse(text, &address) && address.port != 0 ? address
                                                                  : (struct nic_address){0};
}

/* Consume a word of up to `bytes_max` characters, and the space after it. */
static bool take_word(const char **text, size_t bytes_max, char *word)
{
    size_t bytes = strcspn(*text, " ");
    if (bytes == 0 || bytes > bytes_max || (*text)[bytes] != ' ') {
        return false;
    }
    memcpy(word, *text, bytes);
    word[bytes] = '\0';
    *text += bytes + 1;
    return true;
}

static uint32_t days_of_month(uint32_t months_since_1970)
{
    static const uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    uint32_t year = 1970 + months_since_1970 / 12;
    bool is_leap_year = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return months_since_1970 % 12 == 1 && is_leap_year ? 29u : days[months_since_1970 % 12];
}

/* "2026-01-31T12:00:00Z". gmtime_r() may allocate, and read a file. */
static const char *date_text(uint64_t time_ns, char text[DATE_BYTES])
{
    uint32_t second = (uint32_t)(time_ns / 1000000000u % 86400);
    uint32_t day = (uint32_t)(time_ns / 1000000000u / 86400);
    uint32_t month = 0;
    while (day >= days_of_month(month)) {
        day -= days_of_month(month++);
    }
    (void)snprintf(text, DATE_BYTES, "%u-%02u-%02uT%02u:%02u:%02uZ", 1970 + month / 12,
                   month % 12 + 1, day + 1, second / 3600, second / 60 % 60, second % 60);
    return text;
}

/* ---- Values. ---- */

static bool is_number(enum report_item item)
{
    ASSERT(item < REPORT_ITEMS);
    return report_rows[item].type != REPORT_TYPE_TEXT &&
           report_rows[item].type != REPORT_TYPE_ADDRESSES;
}

enum report_state report_state(const struct report *report, enum report_item item)
{
    ASSERT(item < REPORT_ITEMS);
    if (report->is_present[item]) {
        return REPORT_PRESENT;
    }
    bool is_in_scope = (uint32_t)item < REPORT_RARE_END || report->scope == REPORT_ALL;
    bool has_arrived = (report->is_complete && is_in_scope) ||
                       (report->has_facts && (uint32_t)item < REPORT_FACTS_END);
    return has_arrived ? REPORT_ABSENT : REPORT_NOT_RECEIVED;
}

uint64_t report_number(const struct report *report, enum report_item item)
{
    ASSERT(report_state(report, item) != REPORT_NOT_RECEIVED);
    return report_number_or(report, item, report_rows[item].absent);
}

uint64_t report_number_or(const struct report *report, enum report_item item, uint64_t otherwise)
{
    ASSERT(is_number(item));
    return report->is_present[item] ? report->numbers[item] : otherwise;
}

const char *report_text(const struct report *report, enum report_item item)
{
    ASSERT(report_rows[item].type == REPORT_TYPE_TEXT);
    return report->is_present[item] ? report->texts[report->numbers[item]] : "";
}

static uint32_t address_slot(const struct report *report, uint8_t node)
{
    uint32_t slot = 0;
    while (slot < report->address_count && report->address_nodes[slot] != node) {
        slot++;
    }
    return slot;
}

struct nic_address report_address(const struct report *report, uint8_t node)
{
    uint32_t slot = address_slot(report, node);
    return slot < report->address_count ? report->addresses[slot] : (struct nic_address){0};
}

uint8_t report_elsewhere(const struct report *report, struct nic_address *from)
{
    const char *text = report_text(report, REPORT_peers_elsewhere);
    uint64_t peer;
    *from = parse_address(take_number(&text, NODE_ID_MAX, ' ', &peer) ? text : "");
    return from->port != 0 ? (uint8_t)peer : 0;
}

struct nic_address report_lifeline(const struct report *report)
{
    return parse_address(report_text(report, REPORT_lifeline_at));
}

void report_set(struct report *report, enum report_item item, uint64_t number)
{
    ASSERT(is_number(item));
    report->is_present[item] = true;
    report->numbers[item] = number;
}

void report_set_text(struct report *report, enum report_item item, const char *text)
{
    ASSERT(report_rows[item].type == REPORT_TYPE_TEXT);
    if (!report->is_present[item]) {
        ASSERT(report->text_count < REPORT_TEXTS_MAX);
        report->is_present[item] = true;
        report->numbers[item] = report->text_count++;
    }
    char *copy = report->texts[report->numbers[item]];
    (void)snprintf(copy, STATS_TEXT_MAX + 1, "%.*s", (int)STATS_TEXT_MAX,
                   text != nullptr && text[0] != '\0' ? text : REPORT_NONE);
    for (char *c = copy; *c != '\0'; c++) {
        *c = *c < ' ' || *c > '~' ? '?' : *c;
    }
}

void report_set_address(struct report *report, uint8_t node, struct nic_address address)
{
    uint32_t slot = address_slot(report, node);
    if (slot < NODES_MAX) {
        report->is_present[REPORT_address] = true;
        report->address_count += slot == report->address_count;
        report->address_nodes[slot] = node;
        report->addresses[slot] = address;
    }
}

void report_set_elsewhere(struct report *report, uint8_t peer, struct nic_address from)
{
    char address[NIC_ADDRESS_BYTES];
    char text[STATS_TEXT_MAX + 1] = "";
    if (peer != 0) {
        (void)snprintf(text, sizeof text, "%u %s", peer, nic_address_text(from, address));
    }
    report_set_text(report, REPORT_peers_elsewhere, text);
}

/* ---- The decoder. ---- */

void report_begin(struct report *report, enum report_scope scope)
{
    *report = (struct report){.scope = scope};
}

struct wire_stats report_request(const struct report *report)
{
    return report->next;
}

/* N for the name `address.N`, otherwise 0. */
static uint8_t addressed_node(const char *name)
{
    const char *stem = report_rows[REPORT_address].name;
    size_t bytes = strlen(stem);
    const char *rest =
        strncmp(name, stem, bytes) == 0 && name[bytes] == '.' ? name + bytes + 1 : "";
    uint64_t node;
    return take_number(&rest, NODE_ID_MAX, '\0', &node) ? (uint8_t)node : 0;
}

const struct report_row *report_follower_row(const char *name, uint8_t *node)
{
    size_t bytes = strlen(REPORT_FOLLOWER_PREFIX);
    const char *rest = strncmp(name, REPORT_FOLLOWER_PREFIX, bytes) == 0 ? name + bytes : "";
    uint64_t id;
    if (!take_number(&rest, NODE_ID_MAX, '.', &id)) {
        return nullptr;
    }
    *node = (uint8_t)id;
    for (uint32_t item = 0; item < FOLLOWER_ITEMS; item++) {
        if (strcmp(rest, report_follower_rows[item].name) == 0) {
            return &report_follower_rows[item];
        }
    }
    return nullptr;
}

static void read_item(struct report *report, const struct report_list_item *received)
{
    uint8_t node = addressed_node(received->name);
    if (node != 0) {
        report_set_address(report, node, parse_address(received->text));
        return;
    }
    enum report_item item = report_item_named(received->name);
    if (item == REPORT_ITEMS) {
        return;
    }
    if (report_rows[item].type == REPORT_TYPE_TEXT) {
        report_set_text(report, item, received->text);
    } else if (report_rows[item].type == REPORT_TYPE_NODES) {
        report_set(report, item, parse_nodes(received->text));
    } else if (is_number(item)) {
        report_set(report, item, received->value);
    }
}

/* Add the key of `item` to the list's keys, and rewrite the item. A malformed one stays as it is.
 */
static void read_key(struct report_list *list, struct report_list_item *item)
{
    struct report_key key = {0};
    const char *text = item->text;
    if (list->key_count == KEYS_MAX || !take_word(&text, KEY_NAME_MAX, key.name) ||
        !take_word(&text, sizeof key.role - 1, key.role) ||
        !take_number(&text, INT64_MAX / REPORT_KEY_UNIT_NS, '\0', &key.used_ns)) {
        return;
    }
    key.used_ns *= REPORT_KEY_UNIT_NS;
    size_t typed_bytes = strlen(key.name);
    uint32_t same_count = 1;
    for (uint32_t i = 0; i < list->key_count; i++) {
        if (strcmp(list->keys[i].name, key.name) == 0) {
            (void)snprintf(key.name + typed_bytes, sizeof key.name - typed_bytes, "#%u",
                           ++same_count);
        }
    }
    list->keys[list->key_count++] = key;
    char date[DATE_BYTES];
    (void)snprintf(item->name, sizeof item->name, REPORT_KEY_PREFIX "%s", key.name);
    (void)snprintf(item->text, sizeof item->text, "%s %s", key.role,
                   key.used_ns != 0 ? date_text(key.used_ns, date) : "unused");
}

/* Continue with the next list that the node has announced, if there is one. */
static void end_list(struct report *report)
{
    uint64_t wanted = report->scope == REPORT_ALL ? UINT64_MAX : report_list_bit(STATS_LIST_RARE);
    uint64_t lists = report_number_or(report, REPORT_lists, 0) & wanted;
    for (; lists != 0; lists &= lists - 1) {
        uint32_t number = STATS_LIST_EXTRA + (uint32_t)__builtin_ctzll(lists);
        if (number > report->next.histogram) {
            report->next = (struct wire_stats){.histogram = (uint8_t)number};
            return;
        }
    }
    report->is_complete = true;
}

void report_receive(struct report *report, const struct wire_frame *reply, struct report_list *list)
{
    ASSERT(reply->header.kind == WIRE_STATS_REPLY);
    const struct wire_stats_reply *page = &reply->stats_reply;
    if (report->is_complete || page->first != report->next.first) {
        return;
    }
    bool is_first = page->first == 0 && report->next.histogram == STATS_LIST_MAIN;
    bool has_restarted = reply->header.from_store != report->store ||
                         reply->header.from_incarnation != report->incarnation;
    bool has_changed =
        (!is_first && has_restarted) || (page->first != 0 && page->total != report->total);
    if (list != nullptr && (is_first || has_changed)) {
        list->count = 0;
        list->key_count = 0;
    }
    if (has_changed) {
        report_begin(report, report->scope);
        return;
    }
    report->store = reply->header.from_store;
    report->incarnation = reply->header.from_incarnation;
    report->total = page->total;
    struct wire_item item;
    for (uint32_t at = 0; wire_item_next(reply->payload, reply->payload_bytes, &at, &item);) {
        report->has_facts |= item.kind != WIRE_ITEM_FACT;
        if (item.kind != WIRE_ITEM_FACT && report->scope == REPORT_FACTS) {
            end_list(report);
            return;
        }
        struct report_list_item received = {.value = item.value, .kind = item.kind};
        memcpy(received.name, item.name, item.name_bytes);
        memcpy(received.text, item.text, item.text_bytes);
        if (report->next.histogram != STATS_LIST_KEYS) {
            read_item(report, &received);
        } else if (list != nullptr) {
            read_key(list, &received);
        }
        if (list != nullptr && list->count < REPORT_LIST_ITEMS_MAX) {
            list->items[list->count++] = received;
        }
    }
    if (page->first + page->count < page->total) {
        report->next.first += page->count;
    } else {
        end_list(report);
    }
}

const struct report_list_item *report_list_find(const struct report_list *list, const char *name)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i].name, name) == 0) {
            return &list->items[i];
        }
    }
    return nullptr;
}
