/* test_raft_random.c: several cores under random faults, checked at every effect.
 *
 * Messages are lost, repeated, delayed and reordered. Disks complete writes after any time. Nodes
 * crash, lose what was not durable, restart, stall and pause. tests/trace/cluster.c checks the
 * guarantees of the core. In every second seed the members change meanwhile, and removed nodes get
 * new stores. Then the faults end, and the cluster must elect a leader and commit.
 *
 * Usage: test_raft_random [seed [count]]; a failure prints its seed.
 */
#include "engine/base/prng.h"
#include "engine/raft/quorum.h"
#include "tests/support/cmocka.h"
#include "tests/trace/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t FAULT_STEPS = 4000;
constexpr uint32_t RECOVERY_STEPS_MAX = 6000;
constexpr uint32_t SEEDS = 2000;
constexpr uint32_t PROPOSALS_MAX = 300;
constexpr uint32_t RECOVERY_ENTRIES = 5;
constexpr uint32_t CHANGES_MAX = 40;
constexpr uint32_t READS_MAX = 16;

static uint64_t first_seed = 1;
static uint64_t seed_count = SEEDS;
static uint64_t seed_under_test;

/* What happened in all seeds together. The test fails if something never did. */
static struct {
    uint64_t commits, elections, cuts, stale_durable, crashes, step_downs, stale_sessions;
    uint64_t transfers, transfers_aborted, transfer_campaigns;
    uint64_t reads_confirmed, reads_lost, reads_refused;
    uint64_t changes[RAFT_CHANGE_KIND_COUNT], new_stores;
} seen;

/* A linearizable read that waits for its confirmation. */
struct pending_read {
    uint64_t ticket;      /* 0: none. */
    uint64_t incarnation; /* Of the node, which forgets the read when it crashes. */
    uint64_t index;       /* The read returns the entries up to here. */
    uint64_t committed; /* The highest index that any node knew to be committed before the read. */
    uint8_t node;
};

struct run {
    struct cluster c;
    struct prng prng;
    uint32_t proposals;
    bool changes_members;
    uint32_t changes;
    /* The probability of each fault for each step, in millionths. */
    uint32_t loss, repetition, late, crash, event, lose_all, split, transfer, read, pause;
    uint64_t step_ns;   /* The time between two steps is below this. */
    raft_set partition; /* No message passes between these nodes and the others. */
    raft_set paused;    /* These nodes do not run. Messages to them wait. */
    struct pending_read reads[READS_MAX];
};

static uint8_t random_node(struct run *run)
{
    return (uint8_t)(1 + prng_below(&run->prng, run->c.node_count));
}

static void count(const struct cluster *c, uint8_t id)
{
    const struct raft_counters *counters = raft_counters(c->nodes[id].raft);

    seen.elections += counters->elections_won;
    seen.cuts += counters->cuts;
    seen.stale_durable += counters->stale_durable;
    seen.step_downs += counters->step_downs;
    seen.stale_sessions += counters->stale_session;
    seen.transfers += counters->transfers_started;
    seen.transfers_aborted += counters->transfers_aborted;
    seen.transfer_campaigns += counters->transfer_campaigns;
}

static void deliver_packet(struct run *run)
{
    struct cluster *c = &run->c;

    if (c->packet_count == 0) {
        return;
    }
    /* Usually one of the oldest packets, sometimes any. */
    uint64_t reach = prng_chance(&run->prng, run->late) ? c->packet_count : 4;
    reach = reach < c->packet_count ? reach : c->packet_count;
    uint32_t packet = (uint32_t)prng_below(&run->prng, reach);
    if (set_has(run->paused, c->packets[packet].to)) {
        struct cluster_packet delayed = c->packets[packet];
        cluster_remove(c, packet);
        c->packets[c->packet_count++] = delayed; /* Behind the other packets. */
        return;
    }
    bool partitioned = set_has(run->partition, c->packets[packet].from) !=
                       set_has(run->partition, c->packets[packet].to);
    if (partitioned || prng_chance(&run->prng, run->loss)) {
        cluster_remove(c, packet);
        return;
    }
    if (prng_chance(&run->prng, run->repetition) && c->packet_count < CLUSTER_PACKETS_MAX) {
        c->packets[c->packet_count++] = c->packets[packet];
    }
    (void)!cluster_deliver(c, packet);
}

static void complete_write(struct run *run, uint8_t id)
{
    struct cluster *c = &run->c;
    struct cluster_disk *d = &c->nodes[id].disk;

    if (!c->nodes[id].up) {
        return;
    }
    switch (prng_below(&run->prng, 4)) {
    case 0:
        if (d->state_pending) {
            cluster_state_durable(c, id);
        }
        break;
    case 1:
        if (d->truncate_pending) {
            cluster_truncate_durable(c, id);
        }
        break;
    case 2:
        if (d->written_index > d->durable_index) {
            uint64_t more = 1 + prng_below(&run->prng, d->written_index - d->durable_index);
            cluster_log_durable(c, id, d->epoch, d->durable_index + more);
        }
        break;
    default:
        /* A late completion from before the last truncation or start. */
        if (d->epoch > 1 && prng_chance(&run->prng, 100000)) {
            cluster_log_durable(c, id, d->epoch - 1, d->durable_index + 1);
        }
        break;
    }
}

/* The last committed configuration, and a node that has it on its disk. */
static struct raft_report committed_configuration(const struct cluster *c)
{
    uint64_t index = c->committed_index;
    uint8_t id = 1;

    while (c->nodes[id].disk.durable_index < index ||
           c->nodes[id].disk.entries[index].term != c->committed[index]) {
        assert_true(++id <= c->node_count);
    }
    return (struct raft_report){
        {id, c->nodes[id].store}, cluster_configuration(c, c->nodes[id].disk.entries, index), true};
}

static void pass_report(struct cluster *c, uint8_t to, struct raft_report report)
{
    const struct raft_event event = {
        .kind = RAFT_EVENT_REPORT, .now_ns = c->now_ns, .report = &report};

    (void)!cluster_step(c, to, &event);
}

/* A node with a new store learns at once that the cluster exists. */
static void start(struct run *run, uint8_t id)
{
    struct cluster *c = &run->c;

    cluster_start(c, id);
    if (c->nodes[id].disk.rolled_back && c->nodes[id].last_index == 0) {
        pass_report(c, id, committed_configuration(c));
    }
}

/* One node reports its configuration to another one, or that forgets the last report. */
static void report(struct run *run, uint8_t from)
{
    struct cluster *c = &run->c;
    const struct cluster_node *node = &c->nodes[from];
    uint8_t to = random_node(run);

    if (!run->changes_members || from == to || !node->up || !c->nodes[to].up ||
        node->last_index == 0 || !raft_bootstrapped(node->raft)) {
        return;
    }
    if (c->nodes[to].last_index > 0 && prng_chance(&run->prng, 100000)) {
        cluster_event(c, to, RAFT_EVENT_REPORT_EXPIRED);
        return;
    }
    const struct raft_configuration *in_force = raft_configuration(node->raft);
    bool committed = in_force->index <= raft_commit_index(node->raft);
    pass_report(c, to, (struct raft_report){{from, node->store}, *in_force, committed});
}

static void crash_or_start(struct run *run, uint8_t id)
{
    struct cluster *c = &run->c;
    const struct cluster_disk *d = &c->nodes[id].disk;

    if (!c->nodes[id].up) {
        start(run, id);
        return;
    }
    count(c, id);
    seen.crashes++;
    uint64_t lost = d->written_index - d->durable_index;
    cluster_crash(c, id, d->durable_index + prng_below(&run->prng, lost + 1),
                  prng_chance(&run->prng, 500000), prng_chance(&run->prng, 500000));
}

static void propose(struct run *run, uint8_t id)
{
    struct cluster *c = &run->c;

    if (c->nodes[id].up && raft_accepts_proposals(c->nodes[id].raft) &&
        run->proposals < PROPOSALS_MAX) {
        run->proposals++;
        (void)!cluster_propose(c, id, nullptr);
    }
}

static void advance_time(struct run *run, uint64_t ns)
{
    struct cluster *c = &run->c;

    c->now_ns += ns;
    for (uint8_t id = 1; id <= c->node_count; id++) {
        if (!c->nodes[id].up || set_has(run->paused, id)) {
            continue;
        }
        uint64_t deadline_ns = raft_deadline_ns(c->nodes[id].raft);
        cluster_event(c, id, RAFT_EVENT_TICK);
        if (deadline_ns <= c->now_ns) {
            cluster_resend(c, id);
        }
    }
}

static void pass_event(struct run *run, uint8_t id)
{
    static const enum raft_event_kind kinds[] = {RAFT_EVENT_UNHEALTHY, RAFT_EVENT_HEALTHY,
                                                 RAFT_EVENT_HEALTHY, RAFT_EVENT_TIME_LOST};

    if (run->c.nodes[id].up && !run->changes_members && prng_chance(&run->prng, 300000)) {
        cluster_trim(&run->c, id);
    } else if (run->c.nodes[id].up) {
        cluster_event(&run->c, id, kinds[prng_below(&run->prng, 4)]);
    }
}

/* The first node from `id` on that believes to lead, or `id`. */
static uint8_t find_leader(const struct cluster *c, uint8_t id)
{
    for (uint8_t i = 0; i < c->node_count; i++, id = (uint8_t)(id % c->node_count + 1)) {
        if (c->nodes[id].up && raft_is_leader(c->nodes[id].raft)) {
            break;
        }
    }
    return id;
}

/* The target may be any node, the leader itself, or RAFT_NO_NODE. */
static void transfer(struct run *run, uint8_t id)
{
    struct cluster *c = &run->c;
    struct raft_event event = {.kind = RAFT_EVENT_TRANSFER, .now_ns = c->now_ns};

    event.transfer.to = (uint8_t)prng_below(&run->prng, c->node_count + 1u);
    id = find_leader(c, id);
    if (c->nodes[id].up && raft_is_leader(c->nodes[id].raft)) {
        (void)!cluster_step(c, id, &event);
    }
}

/* A node outside of the committed configuration and of all later ones loses its disk. */
static void replace_store(struct run *run, uint8_t id)
{
    struct cluster *c = &run->c;
    const struct raft_configuration committed = committed_configuration(c).configuration;
    raft_set members = configuration_members(&committed);

    for (uint8_t other = 1; other <= c->node_count; other++) {
        const struct raft_configuration *last = raft_configuration(c->nodes[other].raft);
        members |= last->index > committed.index ? configuration_members(last) : 0;
    }
    if (!set_has(members, id)) {
        if (c->nodes[id].up) {
            crash_or_start(run, id);
        }
        cluster_format(c, id);
        start(run, id);
        seen.new_stores++;
    }
}

/* Most of these changes are refused. */
static void change_members(struct run *run, uint8_t id)
{
    struct cluster *c = &run->c;
    struct raft_change change = {.node = random_node(run)};
    struct raft_configuration next;

    change.kind = (enum raft_change_kind)prng_below(&run->prng, RAFT_CHANGE_KIND_COUNT);
    change.old = change.kind == RAFT_REPLACE ? random_node(run) : RAFT_NO_NODE;
    change.store = prng_chance(&run->prng, 500000) ? c->nodes[change.node].store : 0;
    id = find_leader(c, id);
    if (change.kind == RAFT_MOVE) {
        replace_store(run, change.node);
    } else if (c->nodes[id].up && run->changes < CHANGES_MAX &&
               raft_change_prepare(c->nodes[id].raft, &change, &next) == RAFT_CHANGE_OK) {
        assert_true(configuration_is_valid(&next));
        assert_int_equal(cluster_propose(c, id, &next), RAFT_ACCEPTED);
        run->changes++;
        seen.changes[change.kind]++;
    }
}

static void request_read(struct run *run, uint8_t id)
{
    struct cluster *c = &run->c;
    struct raft_event event = {.kind = RAFT_EVENT_READ, .now_ns = c->now_ns};
    struct pending_read *read = &run->reads[prng_below(&run->prng, READS_MAX)];

    id = find_leader(c, id);
    if (!c->nodes[id].up || read->ticket != 0) {
        return;
    }
    const struct raft *r = c->nodes[id].raft;
    struct pending_read requested = {.incarnation = c->nodes[id].incarnation,
                                     .index = raft_commit_index(r),
                                     .committed = c->committed_index,
                                     .node = id};
    if (cluster_step(c, id, &event) != RAFT_ACCEPTED) {
        seen.reads_refused++;
        return;
    }
    requested.ticket = raft_read_ticket(r);
    *read = requested;
}

/* G1: a confirmed read returns all that was committed before it. */
static void check_reads(struct run *run)
{
    for (uint32_t i = 0; i < READS_MAX; i++) {
        struct pending_read *read = &run->reads[i];
        const struct cluster_node *node = &run->c.nodes[read->node];
        if (read->ticket == 0) {
            continue;
        }
        enum raft_read_state state = !node->up || node->incarnation != read->incarnation
                                         ? RAFT_READ_LOST
                                         : raft_read_state(node->raft, read->ticket);
        if (state == RAFT_READ_CONFIRMED && read->index < read->committed) {
            fail_msg("seed %" PRIu64 ": node %u confirms a read up to entry %" PRIu64
                     ", but entry %" PRIu64 " was committed before it",
                     seed_under_test, read->node, read->index, read->committed);
        }
        seen.reads_confirmed += state == RAFT_READ_CONFIRMED;
        seen.reads_lost += state == RAFT_READ_LOST;
        read->ticket = state == RAFT_READ_PENDING ? read->ticket : 0;
    }
}

static void step_with_faults(struct run *run)
{
    uint64_t dice = prng_below(&run->prng, 1000);
    uint8_t id = random_node(run);

    if (prng_chance(&run->prng, run->crash)) {
        crash_or_start(run, id);
    } else if (prng_chance(&run->prng, run->event)) {
        pass_event(run, id);
    } else if (prng_chance(&run->prng, run->lose_all)) {
        run->c.packet_count = 0; /* All packets are lost. */
    } else if (prng_chance(&run->prng, run->split)) {
        run->partition = prng_chance(&run->prng, 500000) ? 0 : prng_next(&run->prng);
    } else if (prng_chance(&run->prng, run->pause)) {
        run->paused = run->paused != 0 ? 0 : prng_next(&run->prng) & prng_next(&run->prng);
    } else if (prng_chance(&run->prng, run->transfer)) {
        transfer(run, id);
    } else if (prng_chance(&run->prng, run->read)) {
        request_read(run, id);
    } else if (run->changes_members && dice < 40) {
        change_members(run, id);
    } else if (run->changes_members && dice < 80) {
        report(run, id);
    } else if (dice < 600) {
        deliver_packet(run);
    } else if (dice < 800) {
        complete_write(run, id);
    } else if (dice < 850) {
        propose(run, id);
    } else if (dice < 998) {
        advance_time(run, prng_below(&run->prng, run->step_ns));
    } else {
        advance_time(run, 200);
    }
}

static uint32_t random_chance(struct run *run, uint32_t most)
{
    return prng_chance(&run->prng, 300000) ? 0 : (uint32_t)prng_below(&run->prng, most);
}

static void draw_faults(struct run *run)
{
    run->loss = random_chance(run, 300000);
    run->repetition = random_chance(run, 300000);
    run->late = random_chance(run, 300000);
    run->crash = random_chance(run, 6000);
    run->event = random_chance(run, 3000);
    run->lose_all = random_chance(run, 3000);
    run->split = random_chance(run, 6000);
    run->transfer = random_chance(run, 6000);
    run->read = random_chance(run, 100000);
    run->pause = random_chance(run, 6000);
    run->partition = 0;
    run->paused = 0;
    run->step_ns = prng_between(&run->prng, 2, 20);
}

static bool all_committed(const struct run *run, uint64_t goal_index)
{
    if (run->c.committed_index < goal_index) {
        return false;
    }
    const struct raft_configuration last = committed_configuration(&run->c).configuration;
    for (raft_set rest = last.voters; rest != 0; rest &= rest - 1) {
        if (raft_commit_index(run->c.nodes[set_first(rest)].raft) < goal_index) {
            return false;
        }
    }
    return last.outgoing == 0;
}

/* Without faults the cluster must elect a leader and commit new entries on every voter. */
static bool recover(struct run *run)
{
    struct cluster *c = &run->c;
    uint64_t goal_index = c->committed_index + RECOVERY_ENTRIES;

    for (uint8_t id = 1; id <= c->node_count; id++) {
        if (!c->nodes[id].up) {
            start(run, id);
        }
        cluster_event(c, id, RAFT_EVENT_HEALTHY);
    }
    run->proposals = 0;
    run->paused = 0;
    for (uint32_t step = 0; step < RECOVERY_STEPS_MAX && !all_committed(run, goal_index); step++) {
        for (uint32_t i = 0; i < 10 && c->packet_count > 0; i++) {
            (void)!cluster_deliver(c, 0);
        }
        for (uint8_t id = 1; id <= c->node_count; id++) {
            complete_write(run, id);
        }
        if (c->packet_count == 0) {
            advance_time(run, 5);
        }
        uint8_t id = random_node(run);
        report(run, id);
        if (raft_commit_index(c->nodes[id].raft) == raft_last(c->nodes[id].raft).index) {
            propose(run, id);
        }
    }
    return all_committed(run, goal_index);
}

static void run_seed(uint64_t seed, uint8_t node_count)
{
    static struct run run;

    cluster_init(&run.c, node_count, ((raft_set)2 << node_count) - 2);
    run.c.seed = seed;
    run.proposals = 0;
    run.changes_members = seed % 2 == 0;
    run.changes = 0;
    memset(run.reads, 0, sizeof run.reads);
    prng_init(&run.prng, seed);
    draw_faults(&run);
    for (uint8_t id = 1; id <= node_count; id++) {
        cluster_start(&run.c, id);
    }
    if (prng_chance(&run.prng, 700000) && !recover(&run)) {
        fail_msg("seed %" PRIu64 ", %u nodes: no commit before any fault", seed, node_count);
    }
    for (uint32_t step = 0; step < FAULT_STEPS; step++) {
        step_with_faults(&run);
        check_reads(&run);
        if (step % 64 == 0) {
            cluster_check_logs(&run.c);
        }
    }
    if (!recover(&run)) {
        fail_msg("seed %" PRIu64 ", %u nodes: no commit after the faults", seed, node_count);
    }
    cluster_check_logs(&run.c);
    seen.commits += run.c.committed_index;
    for (uint8_t id = 1; id <= node_count; id++) {
        count(&run.c, id);
    }
    cluster_fini(&run.c);
}

static void cluster_stays_safe_and_recovers_from_random_faults(void **state)
{
    static const uint8_t sizes[] = {3, 5, 3, 1, 3, 5, 2, 3, 5, 4, 3, 5, 7};

    (void)state;
    printf("seeds %" PRIu64 " to %" PRIu64 "\n", first_seed, first_seed + seed_count - 1);
    for (uint64_t seed = first_seed; seed < first_seed + seed_count; seed++) {
        seed_under_test = seed;
        run_seed(seed, sizes[seed % (sizeof sizes / sizeof sizes[0])]);
    }
    printf("commits %" PRIu64 ", elections %" PRIu64 ", cuts %" PRIu64 ", stale durable %" PRIu64
           ", crashes %" PRIu64 ", step downs %" PRIu64 ", stale streams %" PRIu64
           ", transfers %" PRIu64 ", aborted %" PRIu64 ", campaigns of them %" PRIu64
           ", reads confirmed %" PRIu64 ", lost %" PRIu64 ", refused %" PRIu64 "\n",
           seen.commits, seen.elections, seen.cuts, seen.stale_durable, seen.crashes,
           seen.step_downs, seen.stale_sessions, seen.transfers, seen.transfers_aborted,
           seen.transfer_campaigns, seen.reads_confirmed, seen.reads_lost, seen.reads_refused);
    if (seed_count >= SEEDS) {
        assert_true(seen.commits > seed_count);
        assert_true(seen.elections > seed_count);
        assert_true(seen.cuts > 0);
        assert_true(seen.stale_durable > 0);
        assert_true(seen.crashes > 0);
        assert_true(seen.step_downs > 0);
        assert_true(seen.stale_sessions > 0);
        assert_true(seen.transfers > seen.transfers_aborted);
        assert_true(seen.transfers_aborted > 0);
        assert_true(seen.transfer_campaigns > 0);
        assert_true(seen.reads_confirmed > seed_count);
        assert_true(seen.reads_lost > 0);
        assert_true(seen.reads_refused > 0);
        assert_true(seen.changes[RAFT_ADD] > 0 && seen.changes[RAFT_PROMOTE] > 0);
        assert_true(seen.changes[RAFT_REMOVE] > 0 && seen.changes[RAFT_REPLACE] > 0);
        assert_true(seen.new_stores > 0);
    }
}

static int print_seed(void **state)
{
    (void)state;
    printf("last seed %" PRIu64 "\n", seed_under_test);
    return 0;
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(cluster_stays_safe_and_recovers_from_random_faults, print_seed)};

    if (argc > 1) {
        first_seed = strtoull(argv[1], nullptr, 10);
        seed_count = argc > 2 ? strtoull(argv[2], nullptr, 10) : 1;
    }
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
