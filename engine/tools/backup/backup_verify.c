/* backup_verify.c: see backup_verify.h. */
#include "engine/tools/backup/backup_verify.h"

#include "engine/tools/backup/state_report.h"
#include "engine/tools/common/backup_file.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/json_output.h"

#include "engine/base/text/name.h"
#include "engine/config/group.h"

#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

constexpr int NAME_BYTES = PATH_MAX + 16;

struct verified {
    struct backup_header header;
    struct backup_state_header state;
};

/* Read the whole file. Returns 0 or -errno. */
static int read_file(const char *path, struct verified *file, struct fault *fault)
{
    static struct backup_reader reader; /* Large. */
    if (backup_open(&reader, strcmp(path, "-") == 0 ? "/dev/stdin" : path, fault) == 0) {
        while (backup_next(&reader, fault) == 1) {
        }
        *file = (struct verified){reader.header, backup_state_summary(&reader.state)};
        backup_close(&reader);
    }
    return fault_errno(fault);
}

/* Returns an exit code, like the next two. */
static int print_file(const char *path, const struct verified *file, bool json)
{
    const struct backup_header *header = &file->header;
    uint64_t count = header->end_offset - header->first_offset;
    if (!json) {
        printf("%s is whole: %" PRIu64 " records of cluster %016" PRIx64 ", offsets %" PRIu64
               " to before %" PRIu64 "; ",
               name_shown(path).text, count, header->cluster, header->first_offset,
               header->end_offset);
        state_report_print_copied(&file->state, stdout);
        return 0;
    }
    json_t *object = output_object((struct output_member[]){
        {"file", output_path(path)},
        {"cluster", output_id(header->cluster)},
        {"log", header->log_id != 0 ? output_id(header->log_id) : json_null()},
        {"first_offset", output_number(header->first_offset)},
        {"end_offset", output_number(header->end_offset)},
        {"records", output_number(count)},
        {"level", output_number(backup_level(header))},
        {0},
    });
    state_report_add(&file->state, object);
    return output_print_json(object, JSON_COMPACT);
}

static int verify_file(const char *name, bool json)
{
    struct verified file = {};
    struct fault fault = {0};
    if (read_file(name, &file, &fault) != 0) {
        return command_fail(&fault);
    }
    if (file.header.group_count > 1) {
        fprintf(stderr,
                "warning: this is only group %u of %u. Name the backup without its number to check "
                "all\n",
                file.header.group, file.header.group_count);
    }
    return print_file(name, &file, json);
}

static const char *name_group(const char *name, uint32_t group, char path[NAME_BYTES])
{
    (void)snprintf(path, NAME_BYTES, "%.*s.%u", PATH_MAX, name, group);
    return path;
}

/* Files that belong to no set do not name the number of groups. Then `count` stands for it. */
static int verify_set(const char *name, bool json, uint32_t count)
{
    struct backup_header first = {0};
    struct fault fault = {0};
    int code = 0;
    for (uint32_t group = 0; group < count && code == 0; group++) {
        char path[NAME_BYTES];
        struct verified file = {};
        if (read_file(name_group(name, group, path), &file, &fault) != 0) {
            return command_fail(&fault);
        }
        first = group == 0 ? file.header : first;
        count = first.group_count != 0 ? first.group_count : count;
        if (file.header.cluster != config_group_id(first.cluster, group) ||
            file.header.run_ns != first.run_ns) {
            fault_set(&fault, FAULT_FAILED, "%.200s is not group %u of the run that wrote %.200s.0",
                      path, group, name);
            return command_fail(&fault);
        }
        code = print_file(path, &file, json);
    }
    return code;
}

/* One more than the highest group that has a file. */
static uint32_t count_files(const char *name)
{
    char path[NAME_BYTES];
    uint32_t count = GROUPS_MAX;
    while (count > 0 && access(name_group(name, count - 1, path), F_OK) != 0) {
        count--;
    }
    return count;
}

/* A cluster that has gained groups leaves its last single file beside the set. But BACKUP.1 without
 * BACKUP.0 may be a rotated file. */
static int verify_name(const char *name, bool json)
{
    char first[NAME_BYTES];
    uint32_t count = count_files(name);
    bool is_set =
        access(name_group(name, 0, first), F_OK) == 0 || (count > 0 && access(name, F_OK) != 0);
    bool is_file = !is_set || access(name, F_OK) == 0;
    int code = is_file ? verify_file(name, json) : 0;
    return code == 0 && is_set ? verify_set(name, json, count) : code;
}

int backup_verify(struct option_texts names, bool json)
{
    int worst = 0;
    for (uint32_t i = 0; i < names.count; i++) {
        int code = verify_name(names.list[i], json);
        worst = code > worst ? code : worst;
    }
    return worst;
}
