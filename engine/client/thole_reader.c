/* thole_reader.c: the calls with which a program opens a reader and takes its records. */
#include "engine/client/thole_reader.h"

#include "engine/base/clock.h"
#include "engine/base/crc.h"
#include "engine/base/mem_gaps.h"
#include "engine/base/text/date.h"
#include "engine/base/text/name.h"

#include <errno.h>
#include <inttypes.h>

/* A new reader costs page faults and a round trip for its proofs, so some closed ones are kept. */
constexpr uint32_t SPARE_READERS_MAX = 4;

/* ---- Memory ---- */

uint64_t thole_reader_memory_bytes(void)
{
    return fetch_memory_bytes() + MEM_GAPS_BYTES + sizeof(struct thole_reader) + PAGE_BYTES;
}

static void keep_spare(struct thole *client, struct thole_reader *reader)
{
    reader->next = client->spare_readers;
    client->spare_readers = reader;
    client->spare_count++;
}

static struct thole_reader *allocate_spare(struct thole *client, struct mem *mem)
{
    uint8_t *pages =
        mem_alloc(mem, "reader's frames", 1, fetch_memory_bytes() + MEM_GAPS_BYTES, PAGE_BYTES);
    struct thole_reader *reader = mem_alloc(mem, "reader", 1, sizeof *reader, 64);
    reader->pages = pages;
    keep_spare(client, reader);
    return reader;
}

void thole_readers_init(struct thole *client, struct mem *mem)
{
    allocate_spare(client, mem)->lane = client_first_lane(client->core);
}

static int map_spare(struct thole *client)
{
    struct mem mem;
    const uint64_t bytes = thole_reader_memory_bytes();
    if ((client->touches_memory ? mem_open(&mem, bytes) : mem_open_untouched(&mem, bytes)) != 0) {
        return thole_fail(client, -ENOMEM, "no memory for a further reader: close another one");
    }
    struct thole_reader *reader = allocate_spare(client, &mem);
    reader->mem = mem;
    reader->lane = &reader->own_lane;
    client_add_lane(client->core, reader->lane);
    return 0;
}

static int map_large(struct thole *client, struct thole_reader *reader)
{
    struct mem mem;
    if (mem_open_untouched(&mem, sizeof *reader->large + LARGE_RECORD_BYTES_MAX) != 0) {
        return thole_fail(client, -ENOMEM, "no memory for a reader with range.large");
    }
    reader->large = mem_alloc(&mem, "reader of large batches", 1, sizeof *reader->large, 64);
    reader->large->payload = mem_alloc(&mem, "large record", 1, LARGE_RECORD_BYTES_MAX, 8);
    reader->large->mem = mem;
    return 0;
}

static void free_large(struct thole_reader *reader)
{
    if (reader->large != nullptr) {
        struct mem mem = reader->large->mem;
        mem_close(&mem);
    }
}

/* Free spare readers until this many remain. The one in the client's own memory always stays. */
static void free_spares(struct thole *client, uint32_t count)
{
    struct thole_reader **link = &client->spare_readers;
    while (*link != nullptr && client->spare_count > count) {
        struct thole_reader *reader = *link;
        if (reader->lane != &reader->own_lane) {
            link = &reader->next;
            continue;
        }
        struct mem mem = reader->mem;
        *link = reader->next;
        client->spare_count--;
        client_remove_lane(client->core, reader->lane);
        free_large(reader);
        mem_close(&mem);
    }
}

void thole_readers_fini(struct thole *client)
{
    while (client->readers != nullptr) {
        thole_reader_close(client->readers);
    }
    free_spares(client, 0);
    if (client->spare_readers != nullptr) {
        free_large(client->spare_readers);
    }
}

/* ---- The range ---- */

int thole_parse_time(const char *text, uint64_t *time_ns, struct thole_error *error)
{
    text = text != nullptr ? text : "";
    const char *wrong = date_parse(text, clock_wall_ns(), time_ns);
    if (wrong != nullptr && error != nullptr) {
        error->code = EINVAL;
        name_format(error->text, sizeof error->text, "`%.100s` %s", text, wrong);
    }
    return wrong != nullptr ? -EINVAL : 0;
}

static int
copy_range(struct thole *client, const struct thole_range *given, struct thole_range *range)
{
    int result = thole_struct_in("range", given, range, offsetof(struct thole_range, reserved),
                                 &client->fault);
    if (result != 0) {
        return result;
    }
    if (range->from > CLIENT_OFFSET_MAX && range->from < THOLE_END) {
        return thole_fail(client, -EINVAL, "no record has the offset %" PRIu64, range->from);
    }
    if (range->stale && range->linearizable) {
        return thole_fail(client, -EINVAL, "range.stale and range.linearizable exclude each other");
    }
    if (range->node > NODE_ID_MAX ||
        (range->node != 0 && !client_has_node(client->core, (uint8_t)range->node))) {
        return thole_fail(client, -EINVAL, "there is no node %u in %.200s", range->node,
                          client->path[0] == '\0' ? "settings.addresses" : client->path);
    }
    return 0;
}

int thole_reader_open(struct thole *client,
                      const struct thole_range *range,
                      struct thole_reader **reader)
{
    struct thole_range known = {0};
    int result = copy_range(client, range, &known);
    if (result == 0 && client->spare_readers == nullptr) {
        result = map_spare(client);
    }
    if (result == 0 && known.large && client->spare_readers->large == nullptr) {
        result = map_large(client, client->spare_readers);
    }
    *reader = result == 0 ? client->spare_readers : nullptr;
    struct thole_reader *opened = *reader;
    if (opened == nullptr) {
        return result;
    }
    client->spare_readers = opened->next;
    client->spare_count--;
    memset(opened, 0, offsetof(struct thole_reader, fetch));
    record_queue_init(&opened->queue, known.large ? &opened->large->queue : nullptr);
    if (known.from == 0 && known.since_ns != 0) { /* A program that sets only the time. */
        known.from = THOLE_START;
    }
    opened->client = client;
    opened->range = known;
    opened->stale_name = "range.stale";
    opened->early_count = thole_early_count(client);
    opened->log = known.from < THOLE_END ? client->read_log : 0;
    opened->next = client->readers;
    client->readers = opened;
    return 0;
}

/* Programs store the result, so the formula must never change. Records of one entry share their
 * time, and old ones have none, so the bytes count too. A restore changes terms and sessions. */
uint64_t thole_fingerprint(uint64_t time_ns, const void *data, size_t bytes)
{
    const uint64_t fingerprint = time_ns ^ ((uint64_t)crc32c(0, data, bytes) << 32 | bytes);
    return fingerprint != THOLE_NO_FINGERPRINT ? fingerprint : UINT64_MAX;
}

int thole_reader_expect(struct thole_reader *reader, uint64_t fingerprint)
{
    if (reader->state != READING_NEW) {
        return thole_fail(reader->client, -EBUSY, "the reader has begun: open another one");
    }
    if (fingerprint != THOLE_NO_FINGERPRINT &&
        (reader->range.from == 0 || reader->range.from >= THOLE_END)) {
        return thole_fail(reader->client, -EINVAL,
                          "a fingerprint names the record before the first one, so the read must "
                          "begin at an offset above 0");
    }
    reader->fingerprint = fingerprint;
    reader->named_end = fingerprint != THOLE_NO_FINGERPRINT ? reader->range.from : 0;
    return 0;
}

int thole_reader_narrow(struct thole_reader *reader, const struct thole_range *range)
{
    if (reader->wants_records) {
        return thole_fail(reader->client, -EBUSY, "the reader has begun: open another one");
    }
    struct thole_range known;
    int result = copy_range(reader->client, range, &known);
    if (result == 0) {
        reader->range.from = known.from;
        reader->range.last = known.last;
        reader->range.count = known.count;
    }
    return result;
}

void thole_reader_close(struct thole_reader *reader)
{
    if (reader == nullptr) {
        return;
    }
    struct thole *client = reader->client;
    struct thole_reader **link = &client->readers;
    while (*link != reader) {
        link = &(*link)->next;
    }
    *link = reader->next;
    client_clear_lane(reader->lane);
    keep_spare(client, reader);
    if (!client->in_callback) { /* The callback may still use a record. */
        free_spares(client, SPARE_READERS_MAX);
    }
}

/* ---- Results ---- */

static int report_error(struct thole_reader *reader)
{
    int error = reader->error;
    if (error != 0) {
        reader->client->fault = reader->fault;
        reader->error = reader->state == READING_OVER ? error : 0;
    }
    return error;
}

/* A quiet log and a lost cluster both let the program's time pass, so the text names the cause. */
static int explain_expiry(struct thole_reader *reader, int result, int timeout_ms)
{
    if (timeout_ms > 0 && result == -EINPROGRESS && thole_reader_is_cut_off(reader)) {
        (void)thole_reader_explain_wait(reader, (uint64_t)timeout_ms * NS_PER_MS);
    }
    return result;
}

static bool bounds_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    const struct thole_reader *reader = client->awaited;
    return reader->bounds.size != 0 || reader->error != 0;
}

int thole_reader_bounds(struct thole_reader *reader, struct thole_bounds *bounds, int timeout_ms)
{
    int result = thole_run_for(reader->client, bounds_finished, reader, timeout_ms);
    if (result != 0 || reader->bounds.size == 0) {
        return result != 0 ? explain_expiry(reader, result, timeout_ms) : report_error(reader);
    }
    struct thole_bounds found = reader->bounds;
    found.may_lack_records = thole_reader_may_lack(reader);
    return thole_struct_out("bounds", bounds, &found, sizeof found, &reader->client->fault);
}

bool thole_reader_meets_untimed(const struct thole_reader *reader)
{
    return reader->meets_untimed;
}

static bool records_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    return thole_reader_has_news(client->awaited);
}

/* Like thole_reader_next(), but the record stays in the queue. */
static int await_record(struct thole_reader *reader, int timeout_ms)
{
    if (LIKELY(reader->queue.taken < reader->queue.whole)) {
        return 1;
    }
    thole_reader_demand(reader);
    int result = thole_run_for(reader->client, records_finished, reader, timeout_ms);
    if (result != 0) {
        return explain_expiry(reader, result, timeout_ms);
    }
    return reader->queue.whole > 0 ? 1 : report_error(reader);
}

int thole_reader_next(struct thole_reader *reader, const struct thole_item **item, int timeout_ms)
{
    int result = await_record(reader, timeout_ms);
    *item = result == 1 ? &reader->queue.items[reader->queue.taken++] : nullptr;
    return result;
}

/* How many of the next records fit these limits: whole batches, or else a part of the first. */
static uint32_t
fitting_count(const struct thole_reader *reader, uint32_t count_max, uint32_t bytes_max)
{
    const struct thole_item *items = reader->queue.items + reader->queue.taken;
    uint32_t rest = reader->queue.whole - reader->queue.taken;
    uint32_t count = 0;
    uint32_t whole = 0;
    for (; count < rest && count < count_max && items[count].bytes <= bytes_max; count++) {
        bytes_max -= items[count].bytes;
        whole = items[count].continues ? whole : count + 1;
    }
    return whole > 0 ? whole : count;
}

int thole_reader_copy(struct thole_reader *reader,
                      uint64_t taken,
                      const struct thole_buffer *buffer,
                      int timeout_ms)
{
    struct record_queue *queue = &reader->queue;
    if (buffer->items == nullptr || buffer->items_max == 0 || buffer->data == nullptr ||
        buffer->item_bytes != sizeof(struct thole_item) || buffer->data_bytes < RECORD_BYTES_MAX) {
        return thole_fail(reader->client, -EINVAL,
                          "a buffer needs items of %zu bytes, and room for a record of %u bytes",
                          sizeof(struct thole_item), RECORD_BYTES_MAX);
    }
    while (queue->taken < queue->whole && queue->items[queue->taken].offset < taken) {
        queue->taken++;
    }
    int result = await_record(reader, timeout_ms);
    if (result != 1) {
        return result;
    }
    uint32_t count = fitting_count(reader, buffer->items_max, buffer->data_bytes);
    if (count == 0) {
        const struct thole_item *next = &queue->items[queue->taken];
        return thole_fail(reader->client, -EMSGSIZE,
                          "the record at offset %" PRIu64 " needs a buffer of %u bytes",
                          next->offset, next->bytes);
    }
    uint8_t *data = buffer->data;
    for (uint32_t i = 0; i < count; i++) {
        struct thole_item *item = &buffer->items[i];
        *item = queue->items[queue->taken + i];
        item->data = memcpy(data, item->data, item->bytes);
        data += item->bytes;
    }
    return (int)count;
}

void thole_reader_name_stale(struct thole_reader *reader, const char *name)
{
    reader->stale_name = name;
}

uint64_t thole_reader_period_trim(const struct thole_reader *reader)
{
    return reader->meets_trim ? reader->bounds.start : 0;
}

const struct fetch *thole_reader_fetch(const struct thole_reader *reader)
{
    return &reader->fetch;
}
