/* reassembly.c: see reassembly.h. */
#include "engine/wire/reassembly.h"

#include "engine/log/replicated_state.h"

#include <string.h>

static uint32_t fragment_count(uint32_t used_bytes, uint32_t fragment_bytes)
{
    return (used_bytes - NODE_HEADER_BYTES + fragment_bytes - 1) / fragment_bytes;
}

uint64_t reassembly_bits(uint32_t count)
{
    ASSERT(count >= 1);
    ASSERT(count <= FRAGMENTS_MAX);
    return count == 64 ? ~0ull : (1ull << count) - 1;
}

uint64_t reassembly_all(const struct reassembly *reassembly)
{
    return reassembly_bits(fragment_count(reassembly->used_bytes, reassembly->fragment_bytes));
}

struct reassembly reassembly_begin(const struct wire_entry *entry)
{
    return (struct reassembly){
        .index = entry->id.index,
        .term = entry->id.term,
        .previous_term = entry->previous_term,
        .position = entry->position,
        .used_bytes = entry->used_bytes,
        .fragment_bytes = entry->fragment_bytes,
        .pages = entry->pages,
        .last_mark = entry->last_mark,
    };
}

bool reassembly_fits(const struct reassembly *reassembly, const struct wire_entry *entry)
{
    return reassembly->index == entry->id.index && reassembly->term == entry->id.term &&
           reassembly->position == entry->position && reassembly->used_bytes == entry->used_bytes &&
           reassembly->fragment_bytes == entry->fragment_bytes;
}

uint64_t reassembly_new(const struct reassembly *reassembly, const struct wire_frame *frame)
{
    return successor_bits(frame, frame->entry.offset / frame->entry.fragment_bytes) &
           ~reassembly->bitmap;
}

bool reassembly_put(struct reassembly *reassembly, uint8_t *bytes, const struct wire_frame *frame)
{
    const struct wire_entry *entry = &frame->entry;
    ASSERT(reassembly_fits(reassembly, entry));
    uint64_t added = reassembly_new(reassembly, frame);
    ASSERT(added != 0);
    uint8_t *first = bytes + NODE_HEADER_BYTES + entry->offset;
    for (uint64_t left = added >> entry->offset / entry->fragment_bytes; left != 0;
         left &= left - 1) {
        uint32_t number = (uint32_t)__builtin_ctzll(left);
        memcpy(first + (size_t)number * frame->payload_bytes, successor_payload(frame, number),
               frame->payload_bytes);
    }
    reassembly->bitmap |= added;
    return reassembly->bitmap == reassembly_all(reassembly);
}

bool reassembly_finish(struct reassembly *reassembly,
                       uint8_t *bytes,
                       uint64_t cluster,
                       struct entry_runs *runs)
{
    uint32_t entry_bytes = (uint32_t)reassembly->pages * PAGE_BYTES;
    memset(bytes, 0, NODE_HEADER_BYTES);
    memcpy(bytes + entry_bytes - PAGE_MARK_BYTES, &reassembly->last_mark, PAGE_MARK_BYTES);
    const struct entry_header *header = entry_header_of(bytes);
    bool is_intact = entry_check_and_pad(bytes, reassembly->used_bytes, cluster, runs) == nullptr;
    bool has_valid_header =
        (is_intact || entry_header_check(header, cluster) == nullptr) &&
        header->term == reassembly->term && header->index == reassembly->index &&
        header->previous_term == reassembly->previous_term &&
        header->position == reassembly->position && header->pages == reassembly->pages &&
        entry_used_bytes(header->body_bytes) == reassembly->used_bytes;
    if (has_valid_header && is_intact && replicated_check(bytes, runs) == nullptr) {
        reassembly->complete = true;
        return true;
    }
    uint64_t bad_fragments = 0;
    for (uint32_t page = 0; has_valid_header && page < reassembly->pages; page++) {
        if (entry_page_valid(bytes + (uint64_t)page * PAGE_BYTES, page, header)) {
            continue;
        }
        uint32_t from = page == 0 ? 0 : page * PAGE_BYTES - NODE_HEADER_BYTES;
        uint32_t to = (page + 1) * PAGE_BYTES - NODE_HEADER_BYTES;
        for (uint32_t bit = from / reassembly->fragment_bytes;
             bit < FRAGMENTS_MAX && bit * reassembly->fragment_bytes < to; bit++) {
            bad_fragments |= 1ull << bit;
        }
    }
    reassembly->bitmap &= bad_fragments == 0 ? 0 : ~bad_fragments;
    return false;
}

struct wire_entry reassembly_describe(const uint8_t *entry, uint32_t fragment_bytes)
{
    const struct entry_header *header = entry_header_of(entry);
    struct wire_entry described = {
        .fragment_bytes = (uint16_t)fragment_bytes,
        .pages = header->pages,
        .used_bytes = entry_used_bytes(header->body_bytes),
        .id = {.term = header->term, .index = header->index},
        .previous_term = header->previous_term,
        .position = header->position,
    };
    memcpy(&described.last_mark, entry + (uint64_t)header->pages * PAGE_BYTES - PAGE_MARK_BYTES,
           sizeof described.last_mark);
    return described;
}

uint32_t reassembly_fragment(struct wire_frame *frame, const uint8_t *entry, uint32_t offset)
{
    uint32_t used = frame->entry.used_bytes - NODE_HEADER_BYTES;
    ASSERT(offset < used);
    uint32_t bytes = used - offset;
    if (bytes > frame->entry.fragment_bytes) {
        bytes = frame->entry.fragment_bytes;
    }
    frame->entry.offset = offset;
    frame->payload = entry + NODE_HEADER_BYTES + offset;
    frame->payload_bytes = bytes;
    return offset + bytes;
}
