/* record_archive.c: see record_archive.h. */
#include "engine/tools/records/record_archive.h"

#include "engine/base/min_max.h"
#include "engine/tools/common/archive_link.h"
#include "engine/tools/common/archive_reader.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/records/record_print.h"

#include <inttypes.h>

constexpr uint32_t SAMPLE_ATTEMPTS_MAX = 8; /* While trims overtake the read of one record. */

struct joined_read {
    struct record_reader *reader;
    struct option_texts sources;
    bool (*on_record)(void *context, const struct thole_item *record); /* The caller's. */
    void *context;
    uint64_t next_offset;
    bool needs_next; /* Otherwise the read may begin later, at the oldest record. */
    uint64_t end;    /* Of the log when the read began; UINT64_MAX if it follows the log. */
    uint64_t count;  /* Of the records that may still be delivered. */
    bool is_over;
    uint32_t source_count; /* Of the sources, so many are linked to the log, ... */
    uint64_t proven_end;   /* ... and have its history before this offset. */
};

static struct archive_reader describe_read(struct joined_read *read, uint64_t from, uint64_t before)
{
    return (struct archive_reader){read->sources.list, read->source_count, groups_current(),
                                   .from = from,       .before = before,   .knows_order = true,
                                   .context = read};
}

static bool is_trimmed(const struct record_reader *reader, const struct fault *fault)
{
    return fault->code == FAULT_FAILED &&
           thole_reader_fetch(reader->reader)->ended == FETCH_TRIMMED;
}

/* ---- One history. ---- */

static bool note_record(void *sample, const struct thole_item *record)
{
    ((struct archive_sample *)sample)->mark = record_mark_of(record);
    return false;
}

/* The archive_sampler of a struct record_reader. */
static int sample_log(void *side, uint64_t from, struct archive_sample *sample, struct fault *fault)
{
    struct record_reader *reader = side;
    const struct record_reader before = *reader;
    *sample = (struct archive_sample){0};
    reader->on_record = note_record;
    reader->context = sample;
    for (uint32_t i = 1; i <= SAMPLE_ATTEMPTS_MAX; i++) {
        reader->range = (struct thole_range){.from = THOLE_START,
                                             .count = 1,
                                             .node = before.range.node,
                                             .stale = before.range.stale};
        if (record_reader_begin(reader, fault) != 0 || from >= reader->bounds.end) {
            break;
        }
        reader->range.from = from > reader->bounds.start ? from : THOLE_START;
        if (record_reader_deliver(reader, fault) == 0 || !is_trimmed(reader, fault) ||
            i == SAMPLE_ATTEMPTS_MAX) {
            break;
        }
        *fault = (struct fault){0};
    }
    sample->origin = record_reader_origin(reader);
    sample->first_offset = sample->mark.is_set ? sample->mark.offset : reader->bounds.start;
    reader->range = before.range;
    reader->on_record = before.on_record;
    reader->context = before.context;
    return fault_errno(fault);
}

/* Link the last source to the log, whose start it sets. A source that begins no earlier has no
 * trimmed record, so the read can do without it. Returns 0 or -errno. */
static int link_to_log(struct joined_read *read, struct fault *fault)
{
    struct record_reader *reader = read->reader;
    struct archive_source source = {.group = groups_current()};
    struct archive_link link = {&source, "this cluster", sample_log, reader};
    if (sample_log(reader, 0, &link.first, fault) != 0) {
        return fault_errno(fault);
    }
    read->proven_end = 0;
    for (uint32_t count = read->sources.count; count > 0; count--) {
        struct archive_sample first;
        struct fault ignored = {0}; /* That of the link says more. */
        read->source_count = count;
        source.name = read->sources.list[count - 1];
        if (archive_link_prove(&link, fault) == 0) {
            read->proven_end = link.proven_end;
            break;
        }
        if (fault->code != FAULT_FAILED ||
            archive_source_sample(&source, 0, &first, &ignored) != 0 ||
            first.first_offset < link.first.first_offset) {
            break;
        }
        *fault = (struct fault){0};
    }
    reader->bounds.start = link.first.first_offset;
    return fault_errno(fault);
}

/* ---- The records. ---- */

static bool pass_on(void *context, const struct thole_item *record)
{
    struct joined_read *read = context;
    read->next_offset = record->offset + 1;
    read->needs_next = true;
    read->is_over = !read->on_record(read->context, record) || --read->count == 0;
    return !read->is_over;
}

static bool pass_on_archived(void *context, const struct thole_item *record)
{
    return pass_on(context, record) && ferror(stdout) == 0;
}

/* Deliver the trimmed records. A read that the retention keeps overtaking `runs_ahead`: it goes on
 * to the end of the archive, to get away from the start of the log. */
static int read_archive(struct joined_read *read, bool runs_ahead, struct fault *fault)
{
    const struct thole_range *range = &read->reader->range;
    if (link_to_log(read, fault) != 0) {
        return fault_errno(fault);
    }
    const struct thole_bounds *bounds = &read->reader->bounds;
    uint64_t needed = min_u64(bounds->start, read->end);
    uint64_t before = runs_ahead ? min_u64(bounds->end, read->end) : needed;
    struct archive_reader archive =
        describe_read(read, read->next_offset, min_u64(before, read->proven_end));
    archive.needs_from = read->needs_next;
    archive.since_ns = range->since_ns;
    archive.until_ns = range->until_ns;
    archive.accepts_trimmed = range->accept_trimmed;
    archive.on_record = pass_on_archived;
    if (read->proven_end == 0) { /* No source is linked, so not even its times count. */
        if (range->since_ns != 0 && !range->accept_trimmed && !read->needs_next) {
            return archive_refuse_period(needed, fault);
        }
        archive.next_offset = read->needs_next ? read->next_offset : needed;
    } else if (archive_read(&archive, fault) != 0 && read->next_offset >= needed) {
        *fault = (struct fault){0}; /* The log has the rest. */
    }
    if (record_print_flush(fault) != 0 || read->is_over) {
        return fault_errno(fault);
    }
    bool may_skip = range->since_ns != 0 && range->accept_trimmed && !read->needs_next;
    if (!archive.is_done && archive.next_offset < needed && !may_skip) {
        if (archive_check_packed(&archive, fault) != 0) {
            return fault_errno(fault);
        }
        return fault_set(fault, FAULT_FAILED,
                         "the records from offset %" PRIu64 " to before %" PRIu64
                         " are trimmed, and not in the archive. Continue with --from %" PRIu64,
                         max_u64(archive.next_offset, read->next_offset), needed, needed);
    }
    read->is_over = archive.is_done && archive.next_offset < needed; /* The period has ended. */
    read->next_offset = max_u64(read->next_offset, needed);
    read->needs_next = true;
    return 0;
}

static bool ignore_record(void *context, const struct thole_item *record)
{
    (void)context;
    (void)record;
    return false;
}

/* Begin `last` records before the end of the period, which may lie in the archive. */
static int count_back(struct joined_read *read, uint64_t last, struct fault *fault)
{
    const struct record_reader *reader = read->reader;
    uint64_t end = reader->bounds.period_end;
    if (reader->range.until_ns != 0 && end > 0 && end <= reader->bounds.start) {
        struct archive_reader archive = describe_read(read, 0, end);
        archive.since_ns = reader->range.until_ns;
        archive.until_ns = reader->range.until_ns;
        archive.accepts_trimmed = true;
        archive.on_record = ignore_record;
        if (archive_read(&archive, fault) == 0 && archive.is_done) {
            end = min_u64(end, archive.next_offset);
        }
    }
    read->next_offset = max_u64(read->next_offset, end - min_u64(last, end));
    return fault_errno(fault);
}

static int read_cluster(struct joined_read *read, struct fault *fault)
{
    struct record_reader *reader = read->reader;
    reader->range.from = read->next_offset;
    reader->range.last = 0;
    reader->range.count = read->end > read->next_offset && read->end != UINT64_MAX
                              ? read->end - read->next_offset
                              : 0;
    reader->on_record = pass_on;
    if (record_reader_begin(reader, fault) == 0 && record_reader_deliver(reader, fault) == 0) {
        read->is_over = true;
    }
    return fault_errno(fault);
}

static bool note_fingerprint(void *fingerprint, const struct thole_item *record)
{
    *(uint64_t *)fingerprint = thole_fingerprint(record->time_ns, record->data, record->bytes);
    return false;
}

int record_archive_expect(struct record_reader *reader,
                          struct option_texts sources,
                          uint64_t previous,
                          struct fault *fault)
{
    const struct record_reader before = *reader;
    const uint64_t from = before.range.from;
    if (from > reader->bounds.start) {
        reader->previous = previous;
        return record_reader_begin(reader, fault);
    }
    uint64_t found = THOLE_NO_FINGERPRINT;
    struct joined_read read = {reader,
                               sources,
                               note_fingerprint,
                               &found,
                               .next_offset = from - 1,
                               .needs_next = true,
                               .end = from,
                               .count = 1};
    reader->context = &read;
    reader->range.since_ns = 0;
    reader->range.until_ns = 0;
    (void)read_archive(&read, false, fault);
    reader->range = before.range;
    reader->on_record = before.on_record;
    reader->context = before.context;
    if (fault->code == 0 && found != previous) {
        fault_set(fault, FAULT_FAILED,
                  "the log has another history than the one that was read up to offset %" PRIu64
                  ": its archive has another record at offset %" PRIu64
                  ". Discard what was derived from the old records, and read from the start",
                  from, from - 1);
    }
    return fault->code != 0 ? fault_errno(fault) : record_reader_begin(reader, fault);
}

int record_archive_deliver(struct record_reader *reader,
                           struct option_texts sources,
                           struct fault *fault)
{
    const struct thole_range range = reader->range;
    const struct thole_bounds *bounds = &reader->bounds;
    struct joined_read read = {
        reader,
        sources,
        reader->on_record,
        reader->context,
        .next_offset = range.from < THOLE_END ? range.from : 0,
        .needs_next = range.from < THOLE_END,
        .end = range.follow ? UINT64_MAX : bounds->end,
        .count = range.count != 0 ? range.count : UINT64_MAX,
        .source_count = sources.count,
    };
    for (uint32_t i = 0; i < sources.count; i++) {
        if (archive_check_source(sources.list[i], groups_current(), fault) != 0) {
            return fault_errno(fault); /* Now, and not days later when the read needs it. */
        }
    }
    reader->context = &read;
    if ((range.last != 0 || range.from == THOLE_END) && count_back(&read, range.last, fault) != 0) {
        read.is_over = true;
    }
    if (range.since_ns != 0 && !bounds->may_lack_records) {
        read.next_offset = max_u64(read.next_offset, bounds->period_start);
    }
    bool needs_archive = read.next_offset < bounds->start;
    for (bool runs_ahead = false; !read.is_over && read.next_offset != read.end;
         runs_ahead = true) {
        if (needs_archive && read_archive(&read, runs_ahead, fault) != 0) {
            break;
        }
        if (!read.is_over && read.next_offset != read.end && read_cluster(&read, fault) != 0) {
            if (!is_trimmed(reader, fault)) {
                break;
            }
            *fault = (struct fault){0};
            needs_archive = true;
        }
    }
    reader->context = read.context;
    return fault_errno(fault);
}
