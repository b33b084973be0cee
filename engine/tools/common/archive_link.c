/* archive_link.c: see archive_link.h. */
#include "engine/tools/common/archive_link.h"

#include <inttypes.h>

#define SAMPLES_MAX 16u /* To find a common record, although both sides have gaps. */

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
    return fault_errno(fault);
}

static int refuse_different(const struct archive_link *link, uint64_t offset, struct fault *fault)
{
    return fault_set(fault, FAULT_FAILED,
                     "%.130s has another history than %.130s: their records at offset %" PRIu64
                     " differ, and so may earlier ones. Read each by itself",
                     link->earlier->name, link->later_name, offset);
}

static int refuse_unproven(const struct archive_link *link, struct fault *fault)
{
    return fault_set(fault, FAULT_FAILED,
                     "%.130s may have another history than %.130s: they are of different logs and "
                     "share no record, so the point of a restore is unknown. Read each by itself, "
                     "or both with --from %" PRIu64,
                     link->earlier->name, link->later_name, link->first.first_offset);
}

int archive_link_prove(struct archive_link *link, struct fault *fault)
{
    const uint64_t begin = link->first.first_offset;
    struct archive_sample later = link->first;
    struct archive_sample earlier;
    if (archive_source_sample(link->earlier, begin, &earlier, fault) != 0) {
        return fault_errno(fault);
    }
    bool is_same_log = record_origins_match(earlier.origin, later.origin);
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
    return is_same_log ? 0 : refuse_unproven(link, fault);
}
