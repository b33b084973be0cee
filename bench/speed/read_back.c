/* read_back.c: see read_back.h. */
#include "bench/speed/read_back.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <string.h>

/* It replaces the offset of a record that was read. */
constexpr uint64_t FOUND = THOLE_NO_OFFSET - 1;
constexpr uint64_t NUMBER_BYTES = READ_BACK_BYTES_MIN;
constexpr int ATTEMPTS_MAX = 100;

void read_back_begin(struct read_back *load, size_t bytes)
{
    load->first = load->next;
    load->bytes = bytes;
    load->verified = 0;
    memset(load->offsets, 0, sizeof load->offsets); /* So the load causes no page faults here. */
    for (size_t i = 0; i < sizeof load->payload; i++) {
        load->payload[i] = (uint8_t)i;
    }
}

int read_back_append(struct read_back *load, struct thole *client)
{
    memcpy(load->payload, &load->next, NUMBER_BYTES);
    int result = thole_append(client, load->payload, load->bytes, load->next);
    load->next += result == 0;
    return result;
}

void read_back_committed(struct read_back *load, const struct thole_completion *completion)
{
    load->lacks_offset |= completion->offset == THOLE_NO_OFFSET;
    if (load->next - completion->tag <= READ_BACK_RECORDS) {
        load->offsets[completion->tag % READ_BACK_RECORDS] = completion->offset;
    }
}

static uint64_t oldest_number(const struct read_back *load)
{
    return load->next - min_u64(load->next - load->first, READ_BACK_RECORDS);
}

/* The lowest offset from `start` on whose record was not read; THOLE_NO_OFFSET: none. */
static uint64_t first_unread_offset(const struct read_back *load, uint64_t start)
{
    uint64_t lowest = THOLE_NO_OFFSET;
    for (uint64_t number = oldest_number(load); number < load->next; number++) {
        uint64_t offset = load->offsets[number % READ_BACK_RECORDS];
        if (offset >= start && offset < FOUND) {
            lowest = min_u64(lowest, offset);
        }
    }
    return lowest;
}

static const char *compare(struct read_back *load, const struct thole_item *item)
{
    if (item->bytes != load->bytes ||
        memcmp((const uint8_t *)item->data + NUMBER_BYTES, load->payload + NUMBER_BYTES,
               load->bytes - NUMBER_BYTES) != 0) {
        return "the log has a record with other bytes than were sent";
    }
    uint64_t number;
    memcpy(&number, item->data, NUMBER_BYTES);
    if (number < load->first || number >= load->next) {
        return "the log has a record that this load did not send";
    }
    if (number < oldest_number(load)) {
        return nullptr;
    }
    uint64_t *offset = &load->offsets[number % READ_BACK_RECORDS];
    if (*offset == FOUND) {
        return "the log has a record twice";
    }
    if (*offset != item->offset) {
        return "the log has a record at another offset than was acknowledged";
    }
    *offset = FOUND;
    load->verified++;
    return nullptr;
}

/* Compare the records from the first unread one to the end of the log. Returns 0, or an error of
 * the reader. */
static int read_to_end(struct read_back *load, struct thole_reader *reader, const char **failure)
{
    struct thole_bounds bounds = {.size = sizeof bounds};
    int result = thole_reader_bounds(reader, &bounds, -1);
    if (result < 0) {
        return result;
    }
    uint64_t from = min_u64(first_unread_offset(load, bounds.start), bounds.end);
    result = thole_reader_narrow(
        reader, &(struct thole_range){.size = sizeof(struct thole_range), .from = from});
    const struct thole_item *item = nullptr;
    while (result >= 0 && *failure == nullptr &&
           (result = thole_reader_next(reader, &item, -1)) > 0) {
        *failure = compare(load, item);
    }
    if (result == 0 && first_unread_offset(load, bounds.start) != THOLE_NO_OFFSET) {
        *failure = "the log lacks a record that was acknowledged";
    }
    return result < 0 ? result : 0;
}

const char *read_back_verify(struct read_back *load, struct thole *client)
{
    const struct thole_range all = {.size = sizeof all, .from = THOLE_START};
    if (load->lacks_offset) {
        return "a record was acknowledged without its offset";
    }
    const char *failure = nullptr;
    int result = -ERANGE; /* The retention may still remove records for some time after a load. */
    for (int attempt = 0; result == -ERANGE && attempt < ATTEMPTS_MAX; attempt++) {
        struct thole_reader *reader = nullptr;
        result = thole_reader_open(client, &all, &reader);
        if (result == 0) {
            result = read_to_end(load, reader, &failure);
        }
        thole_reader_close(reader);
    }
    if (result < 0) {
        return thole_error_text(client);
    }
    return failure == nullptr && load->verified == 0 ? "the log has no record of the load"
                                                     : failure;
}

double read_back_share(const struct read_back *load, uint64_t count)
{
    return load->verified >= count ? 1 : (double)load->verified / (double)count;
}
