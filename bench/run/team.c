/* team.c: see team.h. */
#define _GNU_SOURCE /* pthread_setname_np() */
#include "bench/run/team.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/config/group.h"

#include <stdio.h>
#include <string.h>

constexpr uint32_t NAP_NS = 20'000'000; /* Then a waiting thread looks for an interruption. */
constexpr uint32_t NAME_BYTES = 16;

struct member {
    struct team *team;
    struct team_work work;
    uint32_t group;
    pthread_t thread;
};

/* The caller holds the mutex. */
static void release_if_complete(struct team *team)
{
    if (team->waiting_count == team->member_count) {
        team->waiting_count = 0;
        team->meeting_count++;
        (void)pthread_cond_broadcast(&team->has_met);
    }
}

static uint64_t wait_until(const struct team *team, uint64_t due_ns)
{
    uint64_t now_ns = clock_wall_ns();
    uint64_t late_ns = now_ns > due_ns ? now_ns - due_ns : 0;
    for (; now_ns < due_ns && *team->interrupted == 0; now_ns = clock_wall_ns()) {
        clock_sleep_ns(min_u64(due_ns - now_ns, NAP_NS));
    }
    return late_ns;
}

uint64_t team_meet(struct team *team, int64_t offset_ns)
{
    (void)pthread_mutex_lock(&team->mutex);
    uint64_t meeting = team->meeting_count;
    team->waiting_count++;
    release_if_complete(team);
    while (team->meeting_count == meeting) {
        (void)pthread_cond_wait(&team->has_met, &team->mutex);
    }
    (void)pthread_mutex_unlock(&team->mutex);
    return team->start_date_ns != 0 ? wait_until(team, team->start_date_ns + (uint64_t)offset_ns)
                                    : 0;
}

int team_name_fault(uint32_t group_count, uint32_t group, struct fault *fault)
{
    const struct fault cause = *fault;
    if (group_count > 1) {
        fault_set(fault, cause.code, "group %u: %s", group, cause.text);
        memcpy(fault->remedy, cause.remedy, sizeof(fault->remedy));
    }
    return fault_errno(fault);
}

/* The others no longer wait for this member. */
static void leave(const struct member *member, const struct fault *fault)
{
    struct team *team = member->team;
    (void)pthread_mutex_lock(&team->mutex);
    if (fault->code != 0 && team->fault.code == 0) {
        team->fault = *fault;
        (void)team_name_fault(team->thread_count, member->group, &team->fault);
        *team->interrupted = 1;
    }
    team->member_count--;
    release_if_complete(team);
    (void)pthread_mutex_unlock(&team->mutex);
}

static void *member_main(void *argument)
{
    const struct member *member = argument;
    struct fault fault = {0};
    (void)pthread_mutex_lock(&member->team->mutex);
    int code = member->work.open(member->work.context, member->group, &fault);
    (void)pthread_mutex_unlock(&member->team->mutex);
    if (code == 0) {
        code = member->work.measure(member->work.context, member->group, &fault);
    }
    leave(member, code != 0 ? &fault : &(struct fault){0});
    return nullptr;
}

static bool member_start(struct member *member)
{
    int error = pthread_create(&member->thread, nullptr, member_main, member);
    if (error != 0) {
        struct fault fault;
        fault_set(&fault, FAULT_ENVIRONMENT, "cannot make its thread: %s; see `ulimit -u`",
                  strerror(error));
        leave(member, &fault);
        return false;
    }
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof(name), "thole-load-%u", member->group % GROUPS_MAX);
    (void)pthread_setname_np(member->thread, name); /* For top(1). */
    return true;
}

int team_run(struct team *team, struct team_work work, uint32_t count, struct fault *fault)
{
    ASSERT(count >= 1 && count <= GROUPS_MAX);
    struct member members[GROUPS_MAX];
    bool runs[GROUPS_MAX] = {false};
    (void)pthread_mutex_init(&team->mutex, nullptr);
    (void)pthread_cond_init(&team->has_met, nullptr);
    team->thread_count = count;
    team->member_count = count;
    for (uint32_t i = 0; i < count; i++) {
        members[i] = (struct member){team, work, i};
        if (count == 1) {
            (void)member_main(&members[i]);
        } else {
            runs[i] = member_start(&members[i]);
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        if (runs[i]) {
            (void)pthread_join(members[i].thread, nullptr);
        }
    }
    (void)pthread_cond_destroy(&team->has_met);
    (void)pthread_mutex_destroy(&team->mutex);
    *fault = team->fault;
    return fault_errno(fault);
}
