/* own_records.c: see own_records.h. */
#include "bench/verify/own_records.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"
#include "engine/config/group.h"
#include "engine/tools/cluster/cluster.h"
#include "engine/tools/common/create_log.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PREFIX "bench:"
constexpr uint64_t ANSWER_NS = 5 * NS_PER_SEC; /* It allows for an election. */
/* So many sessions of earlier runs may stay, because only an admin's key can end them. */
constexpr uint32_t OUTDATED_MAX = 64;

/* The sessions of the benchmark in one group. */
struct census {
    struct cluster_view view;
    struct session_page page;
    uint64_t end_offset;
    uint32_t count;
    struct counted_session {
        uint64_t id;
        uint64_t base_offset;
        uint64_t record_count;
    } list[SESSIONS_MAX];
};

const char *
own_records_session(const struct own_records *own, uint32_t writer, char name[SESSION_NAME_MAX + 1])
{
    (void)snprintf(name, SESSION_NAME_MAX + 1, PREFIX "%" PRIx64 ":%08" PRIx32 ":%u",
                   own->base_offset, own->run, (uint16_t)writer);
    return own->has_only_own ? name : nullptr;
}

static void add_session(struct census *census, const struct wire_session *session)
{
    char name[SESSION_NAME_MAX + 1] = "";
    char expected[SESSION_NAME_MAX + 1];
    char *rest = name + strlen(PREFIX);
    struct own_records own = {.has_only_own = true};
    memcpy(name, session->name, session->name_bytes);
    own.base_offset = strtoull(rest, &rest, 16);
    own.run = (uint32_t)strtoul(rest + (*rest == ':'), &rest, 16);
    uint32_t writer = (uint32_t)strtoul(rest + (*rest == ':'), nullptr, 10);
    if (strcmp(name, own_records_session(&own, writer, expected)) == 0 &&
        census->count < SESSIONS_MAX) {
        census->list[census->count++] =
            (struct counted_session){session->session, own.base_offset, session->next_sequence - 1};
        census->end_offset = max_u64(census->end_offset, session->end_offset);
    }
}

static bool ask_page(struct census *census, uint64_t after)
{
    struct cluster_view *view = &census->view;
    ask_sessions(view->asks, cluster_target(view, 0, ANSWER_NS), after, &census->page);
    return cluster_await(view);
}

/* A leader lists sessions only after a confirmation, so the end that it then reports is not stale.
 * Another run may append meanwhile, so the list that counts comes last. False: there is no answer.
 */
static bool take_census(struct census *census)
{
    const struct session_page *page = &census->page;
    struct wire_frame frame = {.header.kind = WIRE_STATUS};
    if (!ask_page(census, 0) ||
        !cluster_exchange(&census->view, page->reply.leader, ANSWER_NS, &frame)) {
        return false;
    }
    census->end_offset = frame.status_reply.end_offset;
    census->count = 0;
    for (uint64_t after = 0; ask_page(census, after);
         after = page->list[page->reply.count - 1].session) {
        if (page->reply.count == 0) {
            return true;
        }
        for (uint32_t i = 0; i < page->reply.count; i++) {
            add_session(census, &page->list[i]);
        }
    }
    return false;
}

static int compare_newest_first(const void *a, const void *b)
{
    uint64_t first = ((const struct counted_session *)a)->base_offset;
    uint64_t second = ((const struct counted_session *)b)->base_offset;
    return (first < second) - (first > second);
}

/* Sort the list, and return how many of its first sessions account for the log; 0: none do. Runs
 * may overlap, so the newest base need not suffice. */
static uint32_t find_proof(struct census *census)
{
    const struct counted_session *list = census->list;
    uint64_t record_count = 0;
    qsort(census->list, census->count, sizeof list[0], compare_newest_first);
    for (uint32_t i = 0; i < census->count; i++) {
        record_count += list[i].record_count;
        bool ends_base = i + 1 == census->count || list[i + 1].base_offset != list[i].base_offset;
        if (ends_base && list[i].base_offset + record_count == census->end_offset) {
            return i + 1;
        }
    }
    return 0;
}

/* A session that stays only takes a name, so a failure does not matter. */
static void end_sessions(struct census *census, uint32_t first)
{
    for (uint32_t i = first; i < census->count; i++) {
        struct wire_frame frame = {.header.kind = WIRE_END, .end.session = census->list[i].id};
        if (!cluster_exchange(&census->view, 0, ANSWER_NS, &frame) ||
            frame.open_reply.status == WIRE_FULL) {
            return;
        }
    }
}

static int
examine(struct census *census, uint32_t group, struct own_records *own, struct fault *fault)
{
    if (!take_census(census)) {
        *fault = census->view.denied;
        return fault->code != 0
                   ? fault_errno(fault)
                   : fault_set(fault, FAULT_UNAVAILABLE,
                               "nothing was appended: no leader of group %u has said whose records "
                               "its log has. See `thole status`, or give --force",
                               group);
    }
    uint32_t needed = find_proof(census);
    if (needed == 0 && census->end_offset > 0) {
        return fault_set(fault, FAULT_FAILED,
                         "nothing was appended: the log of group %u has had records of another "
                         "program. The load would reach their readers, and could fill the log or "
                         "make its retention trim them. Measure a cluster without such records, or "
                         "give --force",
                         group);
    }
    if (census->count - needed > OUTDATED_MAX) {
        end_sessions(census, needed);
    }
    *own = (struct own_records){true, (uint32_t)random_id(), census->end_offset};
    return 0;
}

int own_records_check(const struct config *cluster,
                      uint64_t groups,
                      bool is_forced,
                      struct own_records found[GROUPS_MAX],
                      struct fault *fault)
{
    static struct census census; /* Too large for the stack, like the next. */
    static struct config one;
    for (uint32_t group = 0; group < cluster->group_count; group++) {
        struct fault ignored = {0};
        found[group] = (struct own_records){0};
        if ((groups >> group & 1) == 0) {
            continue;
        }
        config_group(cluster, group, &one);
        if (cluster_open(&census.view, &one, nullptr, fault) != 0) {
            return fault_errno(fault);
        }
        (void)examine(&census, group, &found[group], is_forced ? &ignored : fault);
        cluster_close(&census.view);
        if (fault->code != 0) {
            return fault_errno(fault);
        }
    }
    return 0;
}
