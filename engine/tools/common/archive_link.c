/* archive_link.c: see archive_link.h. */
#include "engine/tools/common/archive_link.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"
#include "engine/tools/common/restored_log.h"

#include <inttypes.h>

constexpr uint32_t SAMPLES_MAX = 16; /* To find a common record, although both sides have gaps. */

struct sampling {
    struct archive_sample *sample;
    struct fault problem; /* The first one. */
};

static bool note_record(void *context, const struct thole_item *record)
{
    struct archive_sample *sample = ((struct sampling *)context)->sample;
    sample->mark = record_mark_of(record);
    sample->time_ns = record->time_ns;
    return false;
}

static void note_problem(void *context, const struct fault *problem)
{
    struct sampling *sampling = context;
    sampling->problem = sampling->problem.code == 0 ? *problem : sampling->problem;
}

int archive_source_sample(void *side,
                          uint64_t from,
                          struct archive_sample *sample,
                          struct fault *fault)
{
    const struct archive_source *source = side;
    struct sampling sampling = {sample};
    struct archive_reader reader = {.group = source->group,
                                    .from = from,
                                    .before = UINT64_MAX,
                                    .on_record = note_record,
                                    .context = &sampling,
                                    .on_problem = note_problem};
    *sample = (struct archive_sample){0};
    archive_pass_begin(&reader);
    if (archive_pass_source(source->name, UINT64_MAX, fault) == 0 && reader.file_count == 0) {
        fault_set(fault, FAULT_FAILED, "the pieces of %.200s were deleted during the read",
                  source->name);
        *fault = sampling.problem.code != 0 ? sampling.problem : *fault;
    }
    sample->origin = reader.origin;
    sample->first_offset = reader.first_offset;
    sample->end_offset = reader.next_offset;
    sample->written_ns = reader.written_ns;
    return fault_errno(fault);
}

static int refuse_different(const struct archive_link *link, uint64_t offset, struct fault *fault)
{
    return fault_set(fault, FAULT_FAILED,
                     "%.130s has another history than %.130s: their records at offset %" PRIu64
                     " differ, and so may earlier ones. Read each by itself",
                     link->earlier->name, link->later_name, offset);
}

static int refuse_unproven(const struct archive_link *link, bool is_unnamed, struct fault *fault)
{
    return fault_set(fault, FAULT_FAILED,
                     "%.130s may have another history than %.130s: they share no record, and %s. "
                     "Read each by itself, or both with --from %" PRIu64,
                     link->earlier->name, link->later_name,
                     is_unnamed ? "one of them does not name its log" : "are of different logs",
                     link->first.first_offset);
}

int archive_link_prove(struct archive_link *link, struct fault *fault)
{
    const uint64_t begin = link->first.first_offset;
    struct archive_sample later = link->first;
    struct archive_sample earlier;
    if (archive_source_sample(link->earlier, begin, &earlier, fault) != 0) {
        return fault_errno(fault);
    }
    bool may_be_same_log = record_origins_match(earlier.origin, later.origin);
    bool is_same_log = may_be_same_log && earlier.origin.log != 0 && later.origin.log != 0;
    for (uint32_t i = 0; i < SAMPLES_MAX && earlier.mark.is_set && later.mark.is_set; i++) {
        uint64_t offset = earlier.mark.offset;
        if (offset == later.mark.offset) {
            link->proven_end = is_same_log ? UINT64_MAX : offset + 1;
            bool agree = earlier.mark.fingerprint == later.mark.fingerprint;
            return agree ? 0 : refuse_different(link, offset, fault);
        }
        int result = offset < later.mark.offset
                         ? archive_source_sample(link->earlier, later.mark.offset, &earlier, fault)
                         : link->sample_later(link->later, offset, &later, fault);
        if (result != 0) {
            return result;
        }
    }
    link->proven_end = is_same_log ? UINT64_MAX : begin;
    return is_same_log ? 0 : refuse_unproven(link, may_be_same_log, fault);
}

/* ---- The order of two sources. ---- */

/* Times rise along one history. A record that replaces a discarded one is later than that. */
static bool replaces(const struct archive_sample *one, const struct archive_sample *other)
{
    return one->mark.offset <= other->mark.offset && one->time_ns > other->time_ns &&
           other->time_ns != 0;
}

/* Whether `longer` goes on with a record that did not exist when the other source got its last
 * file. That source is then no restore which has discarded the record. A copy of a file is only
 * younger, so it proves less. A record that is younger than its own file shows that the clocks
 * differ. */
static bool continues(struct archive_source *longer, const struct archive_sample *end)
{
    struct fault ignored = {0}; /* Then nothing is shown. */
    struct archive_sample next;
    return archive_source_sample(longer, end->end_offset, &next, &ignored) == 0 &&
           next.mark.is_set && next.time_ns > end->written_ns &&
           next.time_ns - NS_PER_SEC < next.written_ns;
}

int archive_link_order(struct archive_source *earlier,
                       struct archive_source *later,
                       enum archive_order *order,
                       struct fault *fault)
{
    struct archive_sample old_end;
    struct archive_sample new_end;
    struct archive_sample old;
    struct archive_sample new;
    *order = ARCHIVE_ORDER_UNKNOWN;
    if (archive_source_sample(earlier, BACKUP_OFFSET_LIMIT, &old_end, fault) != 0 ||
        archive_source_sample(later, BACKUP_OFFSET_LIMIT, &new_end, fault) != 0) {
        return fault_errno(fault);
    }
    uint64_t last = max_u64(min_u64(old_end.end_offset, new_end.end_offset), 1) - 1;
    if (archive_source_sample(earlier, last, &old, fault) != 0 ||
        archive_source_sample(later, last, &new, fault) != 0) {
        return fault_errno(fault);
    }
    bool has_both = old.mark.is_set && new.mark.is_set;
    bool agree = has_both && old.mark.offset == new.mark.offset &&
                 old.mark.fingerprint == new.mark.fingerprint;
    bool is_shorter = new_end.end_offset < old_end.end_offset;
    bool is_longer = new_end.end_offset > old_end.end_offset;
    bool may_be_same_log = record_origins_match(old_end.origin, new_end.origin);
    uint64_t old_restore_ns = restored_log_time_ns(old_end.origin.log);
    uint64_t new_restore_ns = restored_log_time_ns(new_end.origin.log);
    if (has_both && (replaces(&old, &new) || replaces(&new, &old))) {
        *order = replaces(&new, &old) ? ARCHIVE_ORDER_RIGHT : ARCHIVE_ORDER_WRONG;
    } else if (may_be_same_log && (agree || (old_end.origin.log != 0 && new_end.origin.log != 0))) {
        *order = is_shorter ? ARCHIVE_ORDER_WRONG : ARCHIVE_ORDER_RIGHT;
    } else if (!may_be_same_log && old_restore_ns != new_restore_ns) {
        *order = old_restore_ns < new_restore_ns ? ARCHIVE_ORDER_RIGHT : ARCHIVE_ORDER_WRONG;
    } else if (is_shorter && continues(earlier, &new_end)) {
        *order = ARCHIVE_ORDER_WRONG;
    } else if (is_longer ? continues(later, &old_end) : agree) {
        *order = ARCHIVE_ORDER_RIGHT;
    } else if (is_longer && old_end.written_ns > new_end.written_ns) {
        *order = ARCHIVE_ORDER_DOUBTFUL;
    }
    return 0;
}
