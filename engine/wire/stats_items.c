/* stats_items.c: encodes and decodes the items of a STATS_REPLY. See wire.h.
 *
 * Wrong bytes in a received frame are reported, never asserted. Assertions check what the caller
 * encodes.
 */
#include "engine/wire/layout.h"

#include <string.h>

constexpr uint32_t ITEM_ALIGN = 8;

static_assert(sizeof(struct item_layout) == 16, "no padding");
static_assert(STATS_NAME_MAX <= UINT8_MAX, "a name's length is one byte");
static_assert(STATS_TEXT_MAX <= UINT8_MAX, "a text's length is one byte");
static_assert(sizeof(struct item_layout) + STATS_NAME_MAX + STATS_TEXT_MAX <= STATS_BYTES_MAX,
              "every answer has room for one item");

static uint32_t item_bytes(uint32_t name_bytes, uint32_t text_bytes)
{
    uint32_t used_bytes = (uint32_t)sizeof(struct item_layout) + name_bytes + text_bytes;
    return (used_bytes + ITEM_ALIGN - 1) / ITEM_ALIGN * ITEM_ALIGN;
}

/* Names are safe to print without further checks. */
static bool is_name(const char *name, uint32_t bytes)
{
    for (uint32_t i = 0; i < bytes; i++) {
        char c = name[i];
        if (!((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '.')) {
            return false;
        }
    }
    return bytes >= 1 && bytes <= STATS_NAME_MAX;
}

static bool is_text(const char *text, uint32_t bytes)
{
    for (uint32_t i = 0; i < bytes; i++) {
        if (text[i] < ' ' || text[i] > '~') {
            return false;
        }
    }
    return bytes <= STATS_TEXT_MAX;
}

static bool item_is_valid(const struct wire_item *item)
{
    bool has_text = item->text_bytes > 0;
    return item->kind < WIRE_ITEM_KIND_COUNT && item->value < NUMBER_LIMIT &&
           is_name(item->name, item->name_bytes) && is_text(item->text, item->text_bytes) &&
           (!has_text || (item->kind == WIRE_ITEM_FACT && item->value == 0));
}

uint32_t wire_item_write(const struct wire_item *item, uint8_t *out, uint32_t room)
{
    ASSERT(item_is_valid(item));
    uint32_t bytes = item_bytes(item->name_bytes, item->text_bytes);
    if (bytes > room) {
        return 0;
    }
    const struct item_layout layout = {
        .value = item->value,
        .kind = item->kind,
        .name_bytes = (uint8_t)item->name_bytes,
        .text_bytes = (uint8_t)item->text_bytes,
    };
    memset(out, 0, bytes);
    memcpy(out, &layout, sizeof layout);
    memcpy(out + sizeof layout, item->name, item->name_bytes);
    if (item->text_bytes > 0) {
        memcpy(out + sizeof layout + item->name_bytes, item->text, item->text_bytes);
    }
    return bytes;
}

bool wire_item_next(const uint8_t *items,
                    uint32_t items_bytes,
                    uint32_t *at,
                    struct wire_item *item)
{
    ASSERT(*at <= items_bytes);
    uint32_t rest_bytes = items_bytes - *at;
    struct item_layout layout;
    if (rest_bytes < sizeof layout) {
        return false;
    }
    memcpy(&layout, items + *at, sizeof layout);
    uint32_t bytes = item_bytes(layout.name_bytes, layout.text_bytes);
    if (bytes > rest_bytes || !wire_all_zero(layout.reserved, sizeof layout.reserved)) {
        return false;
    }
    const uint8_t *strings = items + *at + sizeof layout;
    uint32_t strings_bytes = (uint32_t)layout.name_bytes + layout.text_bytes;
    *item = (struct wire_item){
        .name = (const char *)strings,
        .text = (const char *)strings + layout.name_bytes,
        .name_bytes = layout.name_bytes,
        .text_bytes = layout.text_bytes,
        .value = layout.value,
        .kind = layout.kind,
    };
    if (!item_is_valid(item) ||
        !wire_all_zero(strings + strings_bytes, bytes - (uint32_t)sizeof layout - strings_bytes)) {
        return false;
    }
    *at += bytes;
    return true;
}
