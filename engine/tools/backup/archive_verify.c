/* archive_verify.c: see archive_verify.h. */
#include "engine/tools/backup/archive_verify.h"

#include "engine/base/text/name.h"
#include "engine/tools/common/archive_reader.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/common/json_output.h"

#include <inttypes.h>

struct verification {
    const char *folder;
    bool json;
    int code;
};

static bool accept_record(void *context, const struct thole_item *record)
{
    (void)context;
    (void)record;
    return true;
}

static void report_problem(void *context, const struct fault *problem)
{
    struct verification *check = context;
    int code = command_fail(problem);
    check->code = code > check->code ? code : check->code;
}

static int verify_group(void *context)
{
    struct verification check = *(const struct verification *)context;
    struct archive_reader reader = {&check.folder,
                                    1,
                                    groups_current(),
                                    .before = UINT64_MAX,
                                    .on_record = accept_record,
                                    .context = &check,
                                    .on_problem = report_problem};
    struct fault fault = {0};
    if (archive_read(&reader, &fault) != 0 || archive_check_packed(&reader, &fault) != 0) {
        report_problem(&check, &fault);
    }
    uint64_t count = reader.next_offset - reader.first_offset;
    if (check.code != 0) {
        return check.code;
    }
    if (!check.json) {
        printf("%s is whole: %" PRIu64 " records of cluster %016" PRIx64 " in %" PRIu64
               " pieces, offsets %" PRIu64 " to before %" PRIu64 "\n",
               name_shown(check.folder).text, count, reader.header.cluster, reader.file_count,
               reader.first_offset, reader.next_offset);
        return 0;
    }
    json_t *object = output_object((struct output_member[]){
        {"file", output_path(check.folder)},
        {"cluster", output_id(reader.header.cluster)},
        {"first_offset", output_number(reader.first_offset)},
        {"end_offset", output_number(reader.next_offset)},
        {"records", output_number(count)},
        {"level", output_number(backup_level(&reader.header))},
        {"pieces", output_number(reader.file_count)},
        {0},
    });
    return output_print_json(object, JSON_COMPACT);
}

int archive_verify(const char *folder, bool json)
{
    struct verification check = {folder, json};
    struct groups_job job = {.json = json, .run = verify_group, .context = &check};
    struct fault fault = {0};
    if (archive_count_groups(folder, &job.count, &fault) != 0) {
        return command_fail(&fault);
    }
    groups_choose_among(job.count);
    job.count = groups_has_choice() ? 1 : job.count;
    return groups_each(&job);
}
