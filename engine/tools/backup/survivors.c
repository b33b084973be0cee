/* survivors.c: see survivors.h. */
#include "engine/tools/backup/survivors.h"

#include "engine/base/text/name.h"
#include "engine/tools/backup/backup_log.h"
#include "engine/tools/cluster/group_logs.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/groups.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* False: there is certainly no log. Opening it explains every other error. */
static bool find_log(const char *data, char path[PATH_MAX])
{
    return data_log_path(data, path, PATH_MAX) && (access(path, F_OK) == 0 || errno != ENOENT);
}

/* The same for the current group. With --group, `data` may be the folder of that group. */
static bool find_group_log(const char *data, char path[PATH_MAX])
{
    char folder[CONFIG_PATH_BYTES];
    if (groups_current() == 0 || (groups_has_choice() && group_logs_count_places(data) == 1)) {
        return find_log(data, path);
    }
    return group_logs_data(data, groups_current(), folder) && find_log(folder, path);
}

int survivors_check(const struct survivors *survivors, const char *path, struct fault *fault)
{
    for (int i = 0; i < survivors->data.count; i++) {
        const char *data = survivors->data.list[i];
        char log[PATH_MAX];
        uint32_t stored = group_logs_count(data);
        if (stored == 1 && !find_log(data, log)) {
            return fault_set(fault, FAULT_ENVIRONMENT,
                             "%.200s holds no log: name the `data` of a surviving node", data);
        }
        if (group_logs_check_order(data, fault) != 0) {
            return fault_errno(fault);
        }
        if (!groups_has_choice() && stored > groups_covered()) {
            return option_refuse(
                fault,
                "%.200s holds the logs of %u groups: set `groups = %u` in [cluster] of %.200s",
                data, stored, stored, path);
        }
    }
    return 0;
}

bool survivors_have_log_at(const struct survivors *survivors, const char *path)
{
    for (int i = 0; i < survivors->data.count; i++) {
        char log_path[PATH_MAX];
        struct stat log;
        struct stat other;
        if (find_group_log(survivors->data.list[i], log_path) && stat(log_path, &log) == 0 &&
            stat(path, &other) == 0 && log.st_dev == other.st_dev && log.st_ino == other.st_ino) {
            return true;
        }
    }
    return false;
}

struct candidate {
    struct recovery found;
    bool lacks_state;
};

/* Read a whole log, and report it. Returns 0 or -errno. */
static int examine(const char *path, struct candidate *candidate, struct fault *fault)
{
    static struct backup_log log; /* Large. */
    const struct recovery *found = &candidate->found;
    log.keeps_state = true;
    if (backup_log_open(&log, path, nullptr, fault) != 0) {
        return fault_errno(fault);
    }
    *candidate = (struct candidate){log.offline.found, log_replay_is_partial(&log.replay)};
    fprintf(stderr,
            "%s: node %u, offsets %" PRIu64 " to before %" PRIu64 ", last entry %" PRIu64
            " of term %" PRIu64 "%s\n",
            name_shown(path).text, found->node, found->start.offset, found->next_offset,
            found->last.index, found->last.term, recover_is_whole(found) ? "" : ", then damaged");
    return backup_log_close(&log, fault);
}

static bool is_better(const struct candidate *one, const struct candidate *other)
{
    int order = entry_id_compare(one->found.last, other->found.last);
    if (order != 0) {
        return order > 0;
    }
    if (recover_is_whole(&one->found) != recover_is_whole(&other->found)) {
        return recover_is_whole(&one->found);
    }
    if (one->lacks_state != other->lacks_state) {
        return other->lacks_state;
    }
    return one->found.start.offset < other->found.start.offset;
}

int survivors_choose(const struct survivors *survivors, char best[PATH_MAX], struct fault *fault)
{
    struct candidate chosen = {0};
    best[0] = '\0';
    for (int i = 0; i < survivors->data.count; i++) {
        char path[PATH_MAX];
        struct candidate next = {0};
        struct fault cause = {0};
        if (!find_group_log(survivors->data.list[i], path)) {
            fprintf(stderr, "%s: no log of this group\n", name_shown(survivors->data.list[i]).text);
        } else if (survivors->data.count > 1 && examine(path, &next, &cause) != 0) {
            if (!survivors->accepts_damage) {
                return fault_set(fault, cause.code,
                                 "%.330s. To recover without %.100s, give --accept-damage",
                                 cause.text, path);
            }
            fprintf(stderr, "warning: %s is left out: %s\n", name_shown(path).text, cause.text);
        } else if (best[0] != '\0' && next.found.cluster != chosen.found.cluster) {
            return option_refuse(fault,
                                 "%.200s and %.200s are logs of different clusters or groups: name "
                                 "only the `data` of the old cluster's nodes",
                                 best, path);
        } else if (best[0] != '\0' &&
                   (next.found.diverged_index == 0) != (chosen.found.diverged_index == 0)) {
            return option_refuse(
                fault,
                "%.150s and %.150s have different histories, because one of them is "
                "diverged: name only the logs of the history that you keep",
                best, path);
        } else if (best[0] == '\0' || is_better(&next, &chosen)) {
            memcpy(best, path, strlen(path) + 1);
            chosen = next;
        }
    }
    if (best[0] == '\0') {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "no survivor has a log of this group: name another survivor too%s",
                  groups_is_one_of_many() ? ". To let this group begin empty, restore the copies "
                                            "of the others with `thole restore --accept-partial`"
                                          : "");
    }
    return fault_errno(fault);
}
