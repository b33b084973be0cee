/* read_cache.c: see read_cache.h. Entries from this node's disk get the same checks as entries from
 * the network. */
#include "engine/replica/requests/read_cache.h"

#include "engine/base/min_max.h"
#include "engine/raft/terms.h"

#include <string.h>

uint64_t read_cache_memory_bytes(void)
{
    return (uint64_t)READ_BLOCKS * READ_BLOCK_BYTES + (READ_SEARCHES + 2ull) * PAGE_BYTES;
}

void read_cache_init(struct read_cache *cache, struct mem *mem)
{
    *cache = (struct read_cache){0};
    uint8_t *buffers = mem_alloc(mem, "read cache", READ_BLOCKS, READ_BLOCK_BYTES, PAGE_BYTES);
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        cache->blocks[i].io.number = i;
        cache->blocks[i].buffer = buffers + (uint64_t)i * READ_BLOCK_BYTES;
    }
    uint8_t *pages = mem_alloc(mem, "read searches", READ_SEARCHES, PAGE_BYTES, PAGE_BYTES);
    for (uint32_t i = 0; i < READ_SEARCHES; i++) {
        cache->searches[i].io.number = READ_BLOCKS + i;
        cache->searches[i].io.buffer = pages + (uint64_t)i * PAGE_BYTES;
    }
}

/* ---- Disk reads ---- */

static struct read_io *io_of(struct read_cache *cache, uint32_t number)
{
    ASSERT(number < READ_CACHE_IOS);
    return number < READ_BLOCKS ? &cache->blocks[number].io
                                : &cache->searches[number - READ_BLOCKS].io;
}

static void want(struct read_cache *cache, struct read_io *io, uint64_t position, uint32_t bytes)
{
    ASSERT(bytes > 0);
    io->state = READ_IO_WANTED;
    io->position = position;
    io->bytes = bytes;
    io->ticket = ++cache->ticket;
    cache->wanted_count++;
}

struct read_io *read_cache_wanted(struct read_cache *cache, const struct replica_context *context)
{
    if (LIKELY(cache->wanted_count == 0) || cache->reading_count == READS_IN_FLIGHT_MAX) {
        return nullptr;
    }
    struct read_io *oldest = nullptr;
    for (uint32_t i = 0; i < READ_CACHE_IOS; i++) {
        struct read_io *io = io_of(cache, i);
        if (io->state != READ_IO_WANTED) {
            continue;
        }
        if (io->position < context->start.position) {
            /* New entries may be on their way to that place on the disk. */
            io->bytes = 0;
            read_cache_started(cache, io);
            read_cache_arrived(cache, i);
        } else if (oldest == nullptr || io->ticket < oldest->ticket) {
            oldest = io;
        }
    }
    return oldest;
}

void read_cache_started(struct read_cache *cache, struct read_io *io)
{
    ASSERT(io->state == READ_IO_WANTED);
    io->state = READ_IO_READING;
    cache->wanted_count--;
    cache->reading_count++;
}

void read_cache_arrived(struct read_cache *cache, uint32_t number)
{
    struct read_io *io = io_of(cache, number);
    ASSERT(io->state == READ_IO_READING);
    io->state = READ_IO_ARRIVED;
    cache->reading_count--;
    cache->arrived_count++;
}

/* ---- Blocks ---- */

static bool covers(const struct read_block *block, uint64_t position)
{
    return position - block->begin.position < block->bytes;
}

static uint64_t page_bit(const struct read_block *block, uint64_t position)
{
    return 1ull << ((position - block->begin.position) >> PAGE_SHIFT);
}

/* A disk that lost a write has an intact entry of another term in its place. */
static bool is_replaced(const struct entry_header *header, const struct terms *terms)
{
    return header->index >= terms->floor.index && terms_at(terms, header->index) != header->term;
}

/* Follow the headers of a block that has arrived, up to one that is damaged. */
static void find_entries(struct read_block *block, const struct replica_context *context)
{
    struct log_point *end = &block->end;
    while (covers(block, end->position)) {
        uint32_t at = (uint32_t)(end->position - block->begin.position);
        const struct entry_header *header = entry_header_of(block->buffer + at);
        uint32_t entry_bytes = (uint32_t)header->pages * PAGE_BYTES;
        if (entry_header_check(header, context->header.cluster) != nullptr ||
            header->position != end->position || header->first_offset != end->offset ||
            is_replaced(header, context->terms) ||
            end->position + entry_bytes > replica_context_settled_position(context)) {
            block->bytes = at;
            return;
        }
        if (at + entry_bytes > block->bytes) {
            return;
        }
        block->entry_pages |= page_bit(block, end->position);
        end->position += entry_bytes;
        end->offset += header->record_count;
    }
}

struct read_block *read_cache_find(struct read_cache *cache, uint64_t position)
{
    struct read_block *found = nullptr;
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        struct read_block *block = &cache->blocks[i];
        if (block->io.state == READ_IO_READY) {
            if (covers(block, position) && (block->entry_pages & page_bit(block, position)) != 0) {
                return block;
            }
            found = block->begin.position == position ? block : found; /* A damaged header. */
        } else if (block->io.state != READ_IO_FREE && covers(block, position) && found == nullptr) {
            found = block;
        }
    }
    return found;
}

/* The block to replace: the one unused for the longest time, of those that no stream needs. A read
 * that waits may also take one whose stream has had its time. */
static struct read_block *choose_victim(struct read_cache *cache, uint64_t now_ns, bool is_ahead)
{
    struct read_block *spare = nullptr;
    struct read_block *needed = nullptr;
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        struct read_block *block = &cache->blocks[i];
        if (block->io.waiter_count > 0 || read_io_is_pending(&block->io)) {
            continue;
        }
        if (block->io.state == READ_IO_FREE) {
            return block;
        }
        if (!block->is_needed || now_ns - block->used_ns >= READ_STREAM_SILENCE_NS) {
            spare = spare == nullptr || block->used_ns < spare->used_ns ? block : spare;
        } else if (!is_ahead && now_ns - block->loaded_ns >= READ_BLOCK_HOLD_NS) {
            needed = needed == nullptr || block->used_ns < needed->used_ns ? block : needed;
        }
    }
    return spare != nullptr ? spare : needed;
}

void read_cache_pass(struct read_cache *cache, uint64_t position)
{
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        cache->blocks[i].is_needed &= cache->blocks[i].end.position != position;
    }
}

uint64_t read_cache_release_ns(const struct read_cache *cache, uint64_t now_ns)
{
    uint64_t release_ns = UINT64_MAX;
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        const struct read_block *block = &cache->blocks[i];
        uint64_t due_ns = block->loaded_ns + READ_BLOCK_HOLD_NS;
        if (block->io.state == READ_IO_READY && due_ns > now_ns && due_ns < release_ns) {
            release_ns = due_ns;
        }
    }
    return release_ns;
}

static const struct read_block *block_before(const struct read_cache *cache, uint64_t position)
{
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        const struct read_block *block = &cache->blocks[i];
        if (block->io.state == READ_IO_READY && block->end.position == position &&
            block->begin.position < position) {
            return block;
        }
    }
    return nullptr;
}

/* The size of a new block. The records of the one before it tell how much a short range needs. */
static uint32_t load_bytes(const struct replica_context *context,
                           const struct read_load *load,
                           const struct read_block *before)
{
    uint64_t bytes = load->bytes_max;
    uint64_t record_count = load->end_offset - load->begin.offset;
    if (before != nullptr && before->end.offset > before->begin.offset && record_count < bytes) {
        uint64_t pages = ((before->end.position - before->begin.position) >> PAGE_SHIFT) *
                         record_count / (before->end.offset - before->begin.offset);
        uint64_t needed_bytes = pages * PAGE_BYTES + ENTRY_BYTES_MAX;
        bytes = min_u64(needed_bytes, bytes);
    }
    /* Entries above may be truncated and overwritten during the read. */
    uint64_t settled = replica_context_settled_position(context);
    ASSERT(load->begin.position < settled);
    uint64_t rest_bytes = settled - load->begin.position;
    return (uint32_t)min_u64(rest_bytes, bytes);
}

struct read_block *read_cache_load(struct read_cache *cache,
                                   const struct replica_context *context,
                                   const struct read_load *load)
{
    ASSERT(load->bytes_max >= ENTRY_BYTES_MAX);
    ASSERT(load->bytes_max <= READ_BLOCK_BYTES);
    struct read_block *block = choose_victim(cache, context->now_ns, load->is_ahead);
    if (block == nullptr) {
        return nullptr;
    }
    const struct read_block *before = block_before(cache, load->begin.position);
    uint32_t bytes = load_bytes(context, load, before);
    uint32_t kept_bytes = 0;
    if (before != nullptr) {
        /* It ends within the entry that this block begins with: do not read that part again. */
        uint32_t at = (uint32_t)(before->end.position - before->begin.position);
        kept_bytes = before->bytes - at;
        ASSERT(kept_bytes < bytes);
        memmove(block->buffer, before->buffer + at, kept_bytes);
    }
    *block = (struct read_block){
        .io = {.buffer = block->buffer + kept_bytes,
               .number = block->io.number,
               .is_sequential = bytes == READ_BLOCK_BYTES,
               .is_urgent = before != nullptr && before->was_awaited},
        .begin = load->begin,
        .end = load->begin,
        .bytes = bytes,
        .buffer = block->buffer,
    };
    want(cache, &block->io, load->begin.position + kept_bytes, bytes - kept_bytes);
    return block;
}

const uint8_t *read_block_entry(const struct read_block *block, uint64_t position)
{
    ASSERT(block->io.state == READ_IO_READY);
    return position < block->end.position ? block->buffer + (position - block->begin.position)
                                          : nullptr;
}

bool read_block_check(struct read_block *block, uint64_t position, uint64_t cluster)
{
    uint64_t bit = page_bit(block, position);
    ASSERT((block->entry_pages & bit) != 0);
    if ((block->intact_pages & bit) == 0 &&
        entry_check(read_block_entry(block, position), cluster) == nullptr) {
        block->intact_pages |= bit;
    }
    return (block->intact_pages & bit) != 0;
}

bool read_block_check_head(const struct read_block *block, uint64_t position)
{
    const uint8_t *entry = read_block_entry(block, position);
    return (block->intact_pages & page_bit(block, position)) != 0 ||
           entry_page_valid(entry, 0, entry_header_of(entry));
}

void read_block_drop(struct read_block *block)
{
    ASSERT(block->io.state == READ_IO_READY);
    block->io.state = READ_IO_FREE;
}

void read_cache_forget(struct read_cache *cache, uint64_t position)
{
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        struct read_block *block = &cache->blocks[i];
        if (block->io.state == READ_IO_READY &&
            (covers(block, position) || block->begin.position == position)) {
            read_block_drop(block);
        }
    }
}

/* ---- Searches ---- */

bool read_cache_narrow(const struct read_cache *cache,
                       const struct log *log,
                       struct offset_search *search)
{
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        const struct read_block *block = &cache->blocks[i];
        if (block->io.state != READ_IO_READY || block->begin.position < log->start.position) {
            continue;
        }
        if (search->offset < block->begin.offset) {
            bool is_closer = block->begin.position < search->high.position;
            search->high = is_closer ? block->begin : search->high;
            continue;
        }
        bool has_record = search->offset < block->end.offset;
        struct log_point low = has_record ? block->begin : block->end;
        search->low = low.position > search->low.position ? low : search->low;
        if (has_record) {
            return true;
        }
    }
    return false;
}

struct read_search *read_cache_search(struct read_cache *cache, const struct offset_search *search)
{
    for (uint32_t i = 0; i < READ_SEARCHES; i++) {
        struct read_search *slot = &cache->searches[i];
        if (slot->io.waiter_count == 0 && !read_io_is_pending(&slot->io)) {
            slot->search = *search;
            want(cache, &slot->io, search->probe_position, PAGE_BYTES);
            return slot;
        }
    }
    return nullptr;
}

static void continue_search(struct read_cache *cache,
                            const struct replica_context *context,
                            struct read_search *slot)
{
    struct offset_search *search = &slot->search;
    slot->io.state = READ_IO_READY;
    if (slot->io.bytes == 0 || slot->io.waiter_count == 0 ||
        search->low.position < context->log->start.position) {
        return;
    }
    context->counters->read_probes++;
    if (!offset_search_step(search, slot->io.buffer, context->header.cluster)) {
        damaged_ranges_note(context->damaged_ranges, slot->io.position);
    }
    if (offset_search_next(search)) {
        want(cache, &slot->io, search->probe_position, PAGE_BYTES);
    }
}

uint32_t read_cache_poll(struct read_cache *cache, const struct replica_context *context)
{
    uint32_t count = cache->arrived_count;
    if (count == 0) {
        return 0;
    }
    cache->arrived_count = 0;
    for (uint32_t i = 0; i < READ_BLOCKS; i++) {
        struct read_block *block = &cache->blocks[i];
        if (block->io.state != READ_IO_ARRIVED) {
            continue;
        }
        block->io.state = block->io.bytes == 0 ? READ_IO_FREE : READ_IO_READY;
        if (block->io.state == READ_IO_READY) {
            context->counters->read_blocks++;
            block->was_awaited = block->io.waiter_count > 0;
            block->loaded_ns = context->now_ns;
            block->used_ns = context->now_ns;
            find_entries(block, context);
        }
    }
    for (uint32_t i = 0; i < READ_SEARCHES; i++) {
        if (cache->searches[i].io.state == READ_IO_ARRIVED) {
            continue_search(cache, context, &cache->searches[i]);
        }
    }
    return count;
}
