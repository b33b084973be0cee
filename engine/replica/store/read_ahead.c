/* read_ahead.c: see read_ahead.h. */
#include "engine/replica/store/read_ahead.h"

#include <string.h>

constexpr uint32_t DEPTH_BYTES_MAX = READ_CHUNKS * READ_CHUNK_BYTES;

/* A read moves the depth by 1/DEPTH_PARTS of its bytes, so a round of reads by that part of it. */
constexpr uint32_t DEPTH_PARTS = 2;

/* A read may queue for base_ns, or for 1/WRITERS_PARTS of it while writers queue too. */
constexpr uint32_t WRITERS_PARTS = 4;

/* One read moves base_ns by these parts of the difference. A plain minimum would take the spread
 * of a volume's times for a queue. */
constexpr uint32_t BASE_FALL_PARTS = 4;
constexpr uint32_t BASE_RISE_PARTS = 16;

/* A chunk that no request has wanted for this many times base_ns may be replaced. Its reader has
 * left, or is too slow to need it. */
constexpr uint32_t CHUNK_HOLD_BASES = 8;

/* Preferred requests get this many bytes for each byte of the others. */
constexpr uint32_t CLAIM_FACTOR = 4;

uint64_t read_ahead_memory_bytes(void)
{
    return DEPTH_BYTES_MAX + PAGE_BYTES;
}

void read_ahead_init(struct read_ahead *ahead, struct mem *mem, struct read_ahead_disk disk)
{
    *ahead = (struct read_ahead){
        .depth_bytes = READ_CHUNK_BYTES,
        .disk = disk,
        .memory = mem_alloc(mem, "read-ahead", READ_CHUNKS, READ_CHUNK_BYTES, PAGE_BYTES),
    };
}

static bool is_empty(struct read_span span)
{
    return span.begin == span.end;
}

static void advance(struct read_span *span, uint64_t position)
{
    ASSERT(span->begin <= position);
    ASSERT(position <= span->end);
    span->buffer += position - span->begin;
    span->begin = position;
}

/* ---- Reads and their depth ---- */

static bool has_room(const struct read_ahead *ahead)
{
    return ahead->flight_bytes + READ_CHUNK_BYTES <= ahead->depth_bytes;
}

static bool start_read(struct read_ahead *ahead,
                       const struct replica_context *context,
                       struct read_span span,
                       uint32_t cookie)
{
    ASSERT(ahead->flights[cookie].bytes == 0);
    ASSERT(span.begin >= context->start.position);
    if (!ahead->disk.start(ahead->disk.owner, span, cookie)) {
        return false;
    }
    const uint32_t bytes = (uint32_t)(span.end - span.begin);
    ahead->flight_bytes += bytes;
    ahead->flights[cookie] = (struct read_flight){.started_ns = context->now_ns,
                                                  .bytes = bytes,
                                                  .is_alone = ahead->flight_bytes == bytes,
                                                  .fills_depth = !has_room(ahead)};
    return true;
}

/* Only a read that had the disk to itself shows that it has become slower. */
static void measure_base(struct read_ahead *ahead, uint64_t took_ns, bool is_alone)
{
    if (ahead->base_ns == 0) {
        ahead->base_ns = took_ns;
    } else if (took_ns < ahead->base_ns) {
        ahead->base_ns -= (ahead->base_ns - took_ns) / BASE_FALL_PARTS;
    } else if (is_alone) {
        ahead->base_ns += (took_ns - ahead->base_ns) / BASE_RISE_PARTS;
    }
}

static void
measure(struct read_ahead *ahead, struct read_flight flight, uint64_t now_ns, bool writers_queue)
{
    const uint64_t took_ns = now_ns - flight.started_ns;
    const uint32_t step_bytes = flight.bytes / DEPTH_PARTS;
    measure_base(ahead, took_ns, flight.is_alone && !writers_queue);
    const uint64_t delay_max_ns = ahead->base_ns / (writers_queue ? WRITERS_PARTS : 1);
    if (took_ns > ahead->base_ns + delay_max_ns) {
        ahead->depth_bytes -= min_u32(step_bytes, ahead->depth_bytes - READ_CHUNK_BYTES);
    } else if (flight.fills_depth && took_ns <= ahead->base_ns + delay_max_ns / 2) {
        ahead->depth_bytes = min_u32(ahead->depth_bytes + step_bytes, DEPTH_BYTES_MAX);
    }
}

/* ---- Chunks, which never overlap ---- */

static uint32_t cookie_of(const struct read_ahead *ahead, const struct read_chunk *chunk)
{
    return READ_AHEAD_REQUESTS + (uint32_t)(chunk - ahead->chunks);
}

static bool is_arriving(const struct read_ahead *ahead, const struct read_chunk *chunk)
{
    return ahead->flights[cookie_of(ahead, chunk)].bytes != 0;
}

/* The first chunk that has bytes of the span, or nullptr. */
static struct read_chunk *find_chunk(struct read_ahead *ahead, struct read_span span)
{
    struct read_chunk *first = nullptr;
    for (struct read_chunk *chunk = ahead->chunks; chunk < ahead->chunks + READ_CHUNKS; chunk++) {
        if (max_u64(chunk->span.begin, span.begin) < min_u64(chunk->span.end, span.end)) {
            first = chunk;
            span.end = chunk->span.begin;
        }
    }
    return first;
}

static struct read_chunk *choose_victim(struct read_ahead *ahead, uint64_t now_ns)
{
    struct read_chunk *victim = nullptr;
    for (struct read_chunk *chunk = ahead->chunks; chunk < ahead->chunks + READ_CHUNKS; chunk++) {
        if (is_arriving(ahead, chunk)) {
            continue;
        }
        if (is_empty(chunk->span)) {
            return chunk;
        }
        victim = now_ns - chunk->wanted_ns > CHUNK_HOLD_BASES * ahead->base_ns ? chunk : victim;
    }
    return victim;
}

/* Returns nullptr if the depth, the chunks or the disk allow no further read. */
static struct read_chunk *
load_chunk(struct read_ahead *ahead, const struct replica_context *context, struct read_span span)
{
    struct read_chunk *chunk = has_room(ahead) ? choose_victim(ahead, context->now_ns) : nullptr;
    if (chunk == nullptr) {
        return nullptr;
    }
    span.buffer = ahead->memory + (chunk - ahead->chunks) * READ_CHUNK_BYTES;
    if (!start_read(ahead, context, span, cookie_of(ahead, chunk))) {
        return nullptr;
    }
    chunk->span = span;
    context->counters->reads_ahead++;
    return chunk;
}

/* Cover one depth from `position` on with chunks. That includes entries in memory: these leave it
 * while a read is in flight, and a follower just behind them would never get there. */
static void
look_ahead(struct read_ahead *ahead, const struct replica_context *context, uint64_t position)
{
    const uint64_t settled = replica_context_settled_position(context);
    const uint64_t end = min_u64(position + ahead->depth_bytes, settled);
    while (position >= context->start.position && position < end) {
        struct read_span span = {position, min_u64(position + READ_CHUNK_BYTES, settled)};
        struct read_chunk *chunk = find_chunk(ahead, span);
        if (chunk == nullptr || chunk->span.begin > position) {
            span.end = chunk == nullptr ? span.end : chunk->span.begin;
            chunk = load_chunk(ahead, context, span);
        }
        if (chunk == nullptr) {
            return;
        }
        chunk->wanted_ns = context->now_ns;
        position = chunk->span.end;
    }
}

void read_ahead_forget(struct read_ahead *ahead, uint64_t position)
{
    struct read_chunk *chunk =
        find_chunk(ahead, (struct read_span){position, position + PAGE_BYTES});
    if (chunk != nullptr) {
        advance(&chunk->span, chunk->span.end);
    }
}

/* ---- Requests ---- */

static bool
must_give_way(const struct read_ahead *ahead, const struct span_request *request, uint64_t now_ns)
{
    return !request->is_preferred && (ahead->preferred_count > 0 || now_ns < ahead->claim_until_ns);
}

bool read_ahead_request(struct read_ahead *ahead,
                        const struct replica_context *context,
                        uint32_t number,
                        struct span_request request)
{
    ASSERT(number < READ_AHEAD_REQUESTS);
    ASSERT(is_empty(ahead->requests[number].span));
    if (must_give_way(ahead, &request, context->now_ns) && ahead->claim_bytes > 0) {
        return false;
    }
    /* Bytes that are not committed may be truncated, so their read cannot wait for a chunk. */
    bool uses_chunks = request.is_sequential &&
                       request.span.end <= replica_context_settled_position(context) &&
                       find_chunk(ahead, request.span) != nullptr;
    bool is_trimmed = request.span.begin < context->start.position; /* See fill(). */
    if (!uses_chunks && !is_trimmed && !start_read(ahead, context, request.span, number)) {
        return false;
    }
    request.is_urgent |= uses_chunks; /* It would be, without them. */
    ahead->requests[number] = request;
    ahead->request_count++;
    ahead->preferred_count += request.is_preferred;
    const uint32_t bytes = (uint32_t)(request.span.end - request.span.begin);
    ahead->claim_bytes = request.is_preferred
                             ? ahead->claim_bytes - min_u32(bytes, ahead->claim_bytes)
                             : CLAIM_FACTOR * bytes;
    return true;
}

/* Fill a request from its beginning, until it must wait for the disk. */
static void fill(struct read_ahead *ahead, const struct replica_context *context, uint32_t number)
{
    struct read_span *span = &ahead->requests[number].span;
    if (span->begin < context->start.position) {
        /* New entries may be on their way to that place on the disk. */
        const uint64_t end = min_u64(span->end, context->start.position);
        memset(span->buffer, 0, end - span->begin);
        advance(span, end);
    }
    while (!is_empty(*span)) {
        struct read_chunk *chunk = find_chunk(ahead, *span);
        if (chunk == nullptr || chunk->span.begin > span->begin) {
            struct read_span gap = {span->begin, chunk == nullptr ? span->end : chunk->span.begin,
                                    span->buffer};
            (void)start_read(ahead, context, gap, number); /* Or else the next poll does. */
            return;
        }
        if (is_arriving(ahead, chunk)) {
            return;
        }
        const uint64_t end = min_u64(span->end, chunk->span.end);
        advance(&chunk->span, span->begin);
        memcpy(span->buffer, chunk->span.buffer, end - span->begin);
        advance(&chunk->span, end);
        advance(span, end);
    }
}

static bool finish_if_complete(struct read_ahead *ahead, uint32_t number)
{
    if (!is_empty(ahead->requests[number].span)) {
        return false;
    }
    ahead->request_count--;
    ahead->preferred_count -= ahead->requests[number].is_preferred;
    ahead->disk.finish(ahead->disk.owner, number);
    return true;
}

uint32_t read_ahead_poll(struct read_ahead *ahead, const struct replica_context *context)
{
    uint32_t count = 0;
    for (uint32_t number = 0; number < READ_AHEAD_REQUESTS; number++) {
        const struct span_request *request = &ahead->requests[number];
        if (is_empty(request->span)) {
            continue;
        }
        if (ahead->flights[number].bytes == 0) {
            fill(ahead, context, number);
        }
        if (request->is_sequential && request->is_urgent &&
            !must_give_way(ahead, request, context->now_ns)) {
            look_ahead(ahead, context, request->span.end);
        }
        count += finish_if_complete(ahead, number);
    }
    return count;
}

void read_ahead_arrived(struct read_ahead *ahead,
                        const struct replica_context *context,
                        uint32_t cookie,
                        bool writers_queue)
{
    ASSERT(cookie < READ_AHEAD_COOKIES);
    const struct read_flight flight = ahead->flights[cookie];
    ASSERT(flight.bytes != 0);
    ahead->flights[cookie].bytes = 0;
    ahead->flight_bytes -= flight.bytes;
    if (flight.bytes >= READ_CHUNK_BYTES) { /* Shorter reads are faster. */
        measure(ahead, flight, context->now_ns, writers_queue);
    }
    if (ahead->preferred_count > 0) {
        ahead->claim_until_ns = context->now_ns + ahead->base_ns;
    }
    if (cookie < READ_AHEAD_REQUESTS) {
        struct read_span *span = &ahead->requests[cookie].span;
        advance(span, span->begin + flight.bytes);
        (void)finish_if_complete(ahead, cookie);
    }
}
