/* staging.c: the slots of staged requests, and their order. See staging.h. */
#include "engine/replica/requests/staging.h"

#include <string.h>

constexpr uint32_t BUCKET_BITS = 11;

/* Bounds the search in a bucket. A client of the library has at most SESSION_REQUESTS_MAX
 * requests. */
constexpr uint32_t BUCKET_REQUESTS_MAX = 128;

constexpr uint32_t SLOT_BYTES_MIN = FRAME_BYTES_USUAL;
static_assert(sizeof(struct wire_frame) <= SLOT_BYTES_MIN, "an OPEN fits the smallest slot");

static const struct {
    uint32_t bytes;
    uint32_t count;
} sizes[STAGING_SIZES] = {
    {SLOT_BYTES_MIN, 2048}, {PAGE_BYTES, 1024}, {4 * PAGE_BYTES, 256},
    {ENTRY_BYTES_MAX, 128}, {0, 1024}, /* Large requests, which get their buffers later. */
};

uint64_t staging_memory_bytes(void)
{
    uint64_t bytes = (sizeof(struct staging_list) << BUCKET_BITS) + 3ull * PAGE_BYTES +
                     UPLOADS_MAX * (LARGE_BATCH_BYTES_MAX + sizeof(struct upload));
    for (uint32_t i = 0; i < STAGING_SIZES; i++) {
        bytes +=
            sizes[i].count * (sizes[i].bytes + sizeof(struct staging_request) + sizeof(void *));
    }
    return bytes;
}

static void init_uploads(struct staging *staging, struct mem *mem)
{
    uint8_t *bytes = mem_alloc(mem, "large requests", UPLOADS_MAX, LARGE_BATCH_BYTES_MAX, 64);
    staging->uploads = mem_alloc(mem, "uploads", UPLOADS_MAX, sizeof *staging->uploads, 64);
    for (uint64_t i = 0; i < UPLOADS_MAX; i++) {
        staging->uploads[i].bytes = bytes + i * LARGE_BATCH_BYTES_MAX;
    }
    TAILQ_INIT(&staging->line);
    TAILQ_INIT(&staging->parked);
}

void staging_init(struct staging *staging, struct mem *mem)
{
    uint32_t slot_count = 0;
    uint64_t all_bytes = 0;
    for (uint32_t i = 0; i < STAGING_SIZES; i++) {
        slot_count += sizes[i].count;
        all_bytes += (uint64_t)sizes[i].count * sizes[i].bytes;
    }
    *staging = (struct staging){0};
    staging->ready = mem_alloc(mem, "order of requests", slot_count, sizeof(void *), 64);
    staging->buckets =
        mem_alloc(mem, "requests by client", 1u << BUCKET_BITS, sizeof *staging->buckets, 64);
    struct staging_request *slots =
        mem_alloc(mem, "staged requests", slot_count, sizeof *slots, 64);
    uint8_t *bytes = mem_alloc(mem, "client staging", 1, all_bytes, PAGE_BYTES);
    for (uint32_t i = 0; i < STAGING_SIZES; i++) {
        staging->pools[i] = (struct staging_pool){.slot_bytes = sizes[i].bytes,
                                                  .slot_count = sizes[i].count,
                                                  .slots = slots,
                                                  .bytes = bytes};
        TAILQ_INIT(&staging->pools[i].waiting);
        slots += sizes[i].count;
        bytes += (uint64_t)sizes[i].count * sizes[i].bytes;
    }
    init_uploads(staging, mem);
}

/* ---- Slots. ---- */

static struct staging_list *bucket_of(const struct staging *staging,
                                      const struct client_request *request)
{
    return &staging->buckets[request->client * 0x9e3779b97f4a7c15u >> (64 - BUCKET_BITS)];
}

static bool is_same_sender(const struct client_request *one, const struct client_request *other)
{
    return one->client == other->client && one->client_incarnation == other->client_incarnation;
}

struct staging_request *staging_find(const struct staging *staging,
                                     const struct client_request *request)
{
    struct staging_request *staged = LIST_FIRST(bucket_of(staging, request));
    while (staged != nullptr &&
           (staged->request.token != request->token || !is_same_sender(&staged->request, request) ||
            staged->request.is_frame != request->is_frame)) {
        staged = LIST_NEXT(staged, link);
    }
    return staged;
}

static void begin_waiting(struct staging_request *staged)
{
    TAILQ_INSERT_TAIL(&staged->pool->waiting, staged, waiting);
}

static void end_waiting(struct staging_request *staged)
{
    ASSERT(staged->state != STAGED_READY);
    TAILQ_REMOVE(&staged->pool->waiting, staged, waiting);
}

void staging_touch(struct staging_request *staged, uint64_t now_ns)
{
    if (staged->updated_ns != now_ns && staged->state != STAGED_READY) {
        end_waiting(staged);
        begin_waiting(staged);
    }
    staged->updated_ns = now_ns;
}

static void free_slot(struct staging *staging, struct staging_request *staged)
{
    if (staged->upload != nullptr) {
        staged->upload->owner = nullptr;
    } else if (staged->is_in_line) {
        TAILQ_REMOVE(&staging->line, staged, in_line);
    }
    LIST_REMOVE(staged, link);
    LIST_INSERT_HEAD(&staged->pool->freed, staged, link);
    staged->pool->used_count--;
    staging->count--;
    staging->placed = staging->placed == staged ? nullptr : staging->placed;
}

void staging_remove(struct staging *staging, struct staging_request *staged)
{
    end_waiting(staged);
    free_slot(staging, staged);
}

void staging_reset(struct staging *staging)
{
    if (staging->cut != nullptr) {
        staging_end_cut(staging);
    }
    while (staging->ready_count > 0) {
        free_slot(staging, staging->ready[--staging->ready_count]);
    }
    for (uint32_t i = 0; i < STAGING_SIZES; i++) {
        while (!TAILQ_EMPTY(&staging->pools[i].waiting)) {
            staging_remove(staging, TAILQ_FIRST(&staging->pools[i].waiting));
        }
    }
    ASSERT(staging->count == 0);
}

/* Remove the request if there is one, and it is silent. Returns whether it did. Its writer may only
 * be paced, and would then never finish. So a newcomer that `is_ahead` has more patience. */
static bool remove_silent(struct staging *staging,
                          struct staging_request *staged,
                          bool is_ahead,
                          uint64_t now_ns)
{
    bool is_silent = staged != nullptr &&
                     now_ns - staged->updated_ns >= (is_ahead ? STAGING_HOLD_NS : STAGING_IDLE_NS);
    if (is_silent) {
        staging_remove(staging, staged);
    }
    return is_silent;
}

static struct staging_request *take_slot(struct staging_pool *pool)
{
    struct staging_request *staged = LIST_FIRST(&pool->freed);
    ASSERT(pool->used_count < pool->slot_count);
    if (staged != nullptr) {
        LIST_REMOVE(staged, link);
    } else {
        staged = &pool->slots[pool->used_count];
        staged->bytes = pool->bytes + (uint64_t)pool->used_count * pool->slot_bytes;
    }
    pool->used_count++;
    return staged;
}

/* How much of an entry a request takes, by its bytes or by its records. */
static uint64_t share_bytes(const struct wire_request *head)
{
    uint64_t by_records = head->record_count * (ENTRY_BYTES_MAX / ENTRY_SESSION_RECORDS_MAX);
    return head->request_bytes > by_records || head->large ? head->request_bytes : by_records;
}

/* What the bucket of a new request holds. */
struct neighbours {
    uint32_t count;
    uint64_t turn; /* The turn of the request begins after those of its sender's earlier records. */
    struct staging_request *oldest; /* Of those that are not ready; nullptr: there is none. */
};

static struct neighbours neighbours_of(const struct staging *staging,
                                       const struct client_request *request)
{
    struct neighbours found = {.turn = staging->turn};
    struct staging_request *other = LIST_FIRST(bucket_of(staging, request));
    for (; other != nullptr; other = LIST_NEXT(other, link)) {
        found.count++;
        found.oldest = other->state != STAGED_READY ? other : found.oldest;
        if (is_same_sender(&other->request, request) && other->turn > found.turn &&
            other->request.head.first_sequence <= request->head.first_sequence) {
            found.turn = other->turn;
        }
    }
    return found;
}

static struct staging_pool *pool_for(struct staging *staging, const struct wire_request *head)
{
    if (head->large) {
        return &staging->pools[STAGING_SIZES - 1];
    }
    struct staging_pool *pool = staging->pools;
    ASSERT(head->request_bytes <= ENTRY_BYTES_MAX);
    while (pool->slot_bytes < head->request_bytes) {
        pool++;
    }
    return pool;
}

struct staging_request *staging_begin(struct staging *staging,
                                      const struct client_request *request,
                                      bool is_ahead,
                                      uint64_t now_ns)
{
    struct staging_pool *pool = pool_for(staging, &request->head);
    uint32_t quarters = is_ahead ? 3 : 4;
    if (pool->used_count >= pool->slot_count / 4 * quarters &&
        !remove_silent(staging, TAILQ_FIRST(&pool->waiting), is_ahead, now_ns)) {
        return nullptr;
    }
    const struct neighbours neighbours = neighbours_of(staging, request);
    if (neighbours.count >= BUCKET_REQUESTS_MAX / 4 * quarters &&
        !remove_silent(staging, neighbours.oldest, is_ahead, now_ns)) {
        return nullptr;
    }
    struct staging_request *staged = take_slot(pool);
    *staged = (struct staging_request){.request = *request,
                                       .pool = pool,
                                       .updated_ns = now_ns,
                                       .turn = neighbours.turn + share_bytes(&request->head),
                                       .bytes = staged->bytes};
    LIST_INSERT_HEAD(bucket_of(staging, request), staged, link);
    begin_waiting(staged);
    if (request->head.large) {
        staged->heard_ns = now_ns;
        staging_note_sender(staging, staged, now_ns);
    }
    staging->count++;
    return staged;
}

/* ---- The order. ---- */

static void put_in_order(struct staging *staging, struct staging_request *staged)
{
    uint32_t at = staging->ready_count++;
    for (; at > 0 && staging->ready[(at - 1) / 2]->turn > staged->turn; at = (at - 1) / 2) {
        staging->ready[at] = staging->ready[(at - 1) / 2];
    }
    staging->ready[at] = staged;
}

void staging_make_ready(struct staging *staging, struct staging_request *staged)
{
    end_waiting(staged);
    staged->state = STAGED_READY;
    put_in_order(staging, staged);
}

static struct staging_request *take_next(struct staging *staging)
{
    ASSERT(staging->ready_count > 0);
    struct staging_request **heap = staging->ready;
    struct staging_request *first = heap[0];
    struct staging_request *last = heap[--staging->ready_count];
    uint32_t at = 0;
    for (uint32_t child = 1; child < staging->ready_count; child = 2 * at + 1) {
        child += child + 1 < staging->ready_count && heap[child + 1]->turn < heap[child]->turn;
        if (heap[child]->turn > last->turn) {
            break;
        }
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = last;
    return first;
}

/* The virtual time advances by what each waiting request would have got of the entry, so no request
 * waits for ever. It stays within one entry of the turns, or a new client would pass the others
 * many times. */
static struct staging_request *give_turn(struct staging *staging)
{
    struct staging_request *staged = take_next(staging);
    uint64_t turn =
        staging->turn + 1 + share_bytes(&staged->request.head) / (staging->ready_count + 1);
    staging->turn = staged->turn > turn + ENTRY_BYTES_MAX ? staged->turn - ENTRY_BYTES_MAX : turn;
    return staged;
}

void staging_serve_next(struct staging *staging)
{
    free_slot(staging, give_turn(staging));
}

const struct staging_request *staging_cut_next(struct staging *staging)
{
    ASSERT(staging->cut == nullptr);
    staging->cut = give_turn(staging);
    return staging->cut;
}

void staging_park_next(struct staging *staging)
{
    ASSERT(staging->cut != nullptr);
    struct staging_request *staged = take_next(staging);
    TAILQ_INSERT_TAIL(&staging->parked, staged, waiting);
}

void staging_end_cut(struct staging *staging)
{
    free_slot(staging, staging->cut);
    staging->cut = nullptr;
    struct staging_request *staged = TAILQ_FIRST(&staging->parked);
    for (; staged != nullptr; staged = TAILQ_NEXT(staged, waiting)) {
        put_in_order(staging, staged);
    }
    TAILQ_INIT(&staging->parked);
}

void staging_defer_next(struct staging *staging)
{
    struct staging_request *staged = take_next(staging);
    staged->state = STAGED_AHEAD;
    begin_waiting(staged);
}

void staging_resume(struct staging *staging, const struct client_request *decided, uint64_t now_ns)
{
    uint64_t end = decided->head.first_sequence + decided->head.record_count;
    struct staging_request *next = LIST_FIRST(bucket_of(staging, decided));
    while (next != nullptr) {
        struct staging_request *staged = next;
        next = LIST_NEXT(staged, link);
        if (staged->state != STAGED_AHEAD) {
            continue;
        }
        if (now_ns - staged->updated_ns >= STAGING_HOLD_NS) {
            staging_remove(staging, staged);
        } else if (staged->request.head.session == decided->head.session &&
                   staged->request.head.first_sequence <= end) {
            staging_make_ready(staging, staged);
        }
    }
}

bool staging_hold_frame(struct staging *staging,
                        const struct wire_frame *frame,
                        struct nic_address from,
                        uint64_t now_ns)
{
    const struct client_request request = {
        .head = {.record_count = 1},
        .client = frame->header.from_store,
        .client_incarnation = frame->header.from_incarnation,
        .token = frame->header.token,
        .address = from,
        .is_frame = true,
    };
    struct staging_request *staged = staging_find(staging, &request);
    if (staged == nullptr) {
        staged = staging_begin(staging, &request, false, now_ns);
    }
    if (staged == nullptr) {
        return false;
    }
    memcpy(staged->bytes, frame, sizeof *frame);
    if (staged->state == STAGED_PARTIAL) {
        staging_make_ready(staging, staged);
    }
    return true;
}

uint64_t staging_received_end(const struct staging *staging,
                              const struct client_request *sender,
                              uint64_t sequence)
{
    bool has_advanced = true;
    while (has_advanced) { /* Each pass but the last leaves one request behind for good. */
        has_advanced = false;
        const struct staging_request *staged = LIST_FIRST(bucket_of(staging, sender));
        for (; staged != nullptr; staged = LIST_NEXT(staged, link)) {
            const struct wire_request *head = &staged->request.head;
            uint64_t end = head->first_sequence + head->record_count;
            if (staged->state != STAGED_PARTIAL && head->session == sender->head.session &&
                is_same_sender(&staged->request, sender) && head->first_sequence <= sequence &&
                sequence < end) {
                sequence = end;
                has_advanced = true;
            }
        }
    }
    return sequence;
}

bool staging_was_overtaken(const struct staging *staging, const struct client_request *request)
{
    const struct staging_request *later = LIST_FIRST(bucket_of(staging, request));
    for (; later != nullptr; later = LIST_NEXT(later, link)) {
        if (later->has_receipt && is_same_sender(&later->request, request) &&
            later->request.head.first_sequence > request->head.first_sequence) {
            return true;
        }
    }
    return false;
}
