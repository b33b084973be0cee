/* stats.c: see stats.h. The items of a list are numbered in the order of the table. */
#include "engine/replica/status/stats.h"

#include "engine/keys/key_text.h"
#include "engine/raft/quorum.h"
#include "engine/seal/seal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct page {
    uint8_t *out;
    uint32_t bytes;
    struct wire_stats_reply reply;
};

/* Count the next item of the list. Returns whether it continues the page. */
static bool page_wants_next(struct page *page)
{
    return page->reply.total++ == page->reply.first + page->reply.count;
}

/* If the item does not fit, no later one continues the page. */
static void page_add(struct page *page, struct wire_item item)
{
    item.name_bytes = (uint32_t)strlen(item.name);
    item.text_bytes = item.text != nullptr ? (uint32_t)strlen(item.text) : 0;
    uint32_t bytes = wire_item_write(&item, page->out + page->bytes, STATS_BYTES_MAX - page->bytes);
    page->bytes += bytes;
    if (bytes != 0) {
        page->reply.count++;
    }
}

static const char *nodes_text(raft_set nodes, char text[STATS_TEXT_MAX + 1])
{
    uint32_t at = 0;
    for (raft_set rest = nodes; rest != 0 && at < STATS_TEXT_MAX - 3; rest &= rest - 1) {
        at += (uint32_t)snprintf(text + at, STATS_TEXT_MAX + 1 - at, "%s%u", at == 0 ? "" : ",",
                                 set_first(rest));
    }
    return nodes != 0 ? text : REPORT_NONE;
}

static void add_addresses(struct page *page, const struct report *report)
{
    for (uint32_t i = 0; i < report->address_count; i++) {
        if (!page_wants_next(page)) {
            continue;
        }
        char name[STATS_NAME_MAX + 1];
        char text[NIC_ADDRESS_BYTES] = REPORT_NONE;
        (void)snprintf(name, sizeof name, "%s.%u", report_rows[REPORT_address].name,
                       report->address_nodes[i]);
        if (report->addresses[i].port != 0) {
            (void)nic_address_text(report->addresses[i], text);
        }
        page_add(page, (struct wire_item){.name = name, .text = text});
    }
}

static void add_item(struct page *page,
                     const struct report *report,
                     const struct replica_host *host,
                     enum report_item item)
{
    enum report_type type = report_rows[item].type;
    struct wire_item sent = {.name = report_rows[item].name, .kind = WIRE_ITEM_FACT};
    char text[STATS_TEXT_MAX + 1];
    if (type == REPORT_TYPE_TEXT) {
        sent.text = report_text(report, item);
    } else if (type == REPORT_TYPE_NODES) {
        sent.text = nodes_text(report_number(report, item), text);
    } else {
        bool is_of_host = host->report != nullptr && host->report->is_present[item];
        sent.value = is_of_host ? host->number(host->context, item) : report_number(report, item);
        sent.value &= INT64_MAX;
        sent.kind = type == REPORT_TYPE_NUMBER ? WIRE_ITEM_FACT
                    : type == REPORT_TYPE_DROP ? WIRE_ITEM_DROP
                                               : WIRE_ITEM_COUNTER;
    }
    page_add(page, sent);
}

uint32_t stats_write(const struct report *report,
                     const struct replica_host *host,
                     struct wire_stats request,
                     uint8_t out[STATS_BYTES_MAX],
                     struct wire_stats_reply *reply)
{
    ASSERT(stats_is_of_table(request.histogram));
    struct page page = {.out = out, .reply.first = request.first};
    for (uint32_t item = 0; item < REPORT_ITEMS; item++) {
        if (report_rows[item].list != request.histogram) {
            continue;
        }
        bool must_have_all = item == REPORT_FIRST_REPLY_END && request.first == 0;
        ASSERT(!must_have_all || page.reply.count == page.reply.total);
        if (item == REPORT_address) {
            add_addresses(&page, report);
        } else if (report->is_present[item] && page_wants_next(&page)) {
            add_item(&page, report, host, item);
        }
    }
    *reply = page.reply;
    return page.bytes;
}

uint32_t stats_write_keys(const struct nic *nic,
                          uint64_t wall_ns,
                          struct wire_stats request,
                          uint8_t out[STATS_BYTES_MAX],
                          struct wire_stats_reply *reply)
{
    static_assert(KEYS_MAX <= STATS_ITEMS_MAX, "the keys are one list");
    static_assert(KEY_NAME_MAX + sizeof " reader 18446744073709" <= STATS_TEXT_MAX, "a key fits");
    struct page page = {.out = out, .reply.first = request.first};
    uint32_t count = seal_facts(nic).key_count;
    for (uint32_t i = 0; i < count; i++) {
        if (!page_wants_next(&page)) {
            continue;
        }
        const struct seal_key_use key = seal_key_use(nic, i);
        uint64_t used_ns = key.was_used && wall_ns > key.age_ns ? wall_ns - key.age_ns : 0;
        char name[STATS_NAME_MAX + 1];
        char text[STATS_TEXT_MAX + 1];
        (void)snprintf(name, sizeof name, REPORT_KEY_PREFIX "%u", i);
        (void)snprintf(text, sizeof text, "%s %s %" PRIu64, key.name, key_role_names[key.role],
                       used_ns / REPORT_KEY_UNIT_NS);
        page_add(&page, (struct wire_item){.name = name, .text = text});
    }
    *reply = page.reply;
    return page.bytes;
}

uint32_t stats_write_followers(const struct follower_facts *facts,
                               struct wire_stats request,
                               uint8_t out[STATS_BYTES_MAX],
                               struct wire_stats_reply *reply)
{
    struct page page = {.out = out, .reply.first = request.first};
    /* A list is never empty, even if the leadership has just ended. */
    if (page_wants_next(&page)) {
        page_add(&page, (struct wire_item){.name = "followers", .value = facts->count});
    }
    for (uint32_t i = 0; i < facts->count; i++) {
        for (uint32_t item = 0; item < FOLLOWER_ITEMS; item++) {
            if (facts->values[i][item] == 0 || !page_wants_next(&page)) {
                continue;
            }
            char name[STATS_NAME_MAX + 1];
            (void)snprintf(name, sizeof name, REPORT_FOLLOWER_PREFIX "%u.%s", facts->nodes[i],
                           report_follower_rows[item].name);
            page_add(&page, (struct wire_item){.name = name, .value = facts->values[i][item]});
        }
    }
    *reply = page.reply;
    return page.bytes;
}
