/* of_sites.c: what happens at each site, at a light load and at a third of the site's limit.
 *
 * The seed varies the figures of the site, except seed 0. A recovery may take twice as long as
 * those figures require.
 */
#include "tests/sim/latency/site.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"
#include "engine/wire/outbox.h"

#include <stdio.h>
#include <string.h>

constexpr int SLACK = 2;
constexpr uint64_t LAG_BYTES = 8 * MIB;   /* Twice what a node keeps in memory. */
constexpr uint32_t SAMPLE_RECORDS = 2000; /* Enough for a p99, and for a rate within a tenth. */
constexpr uint32_t SAMPLE_COMMITS = 40;
constexpr uint32_t SPELL_COMMITS = 200;
constexpr uint32_t HEAVY_LOSS_PPM = 300'000;
constexpr uint32_t OPERATOR_ID = 1000;

constexpr uint32_t LOADS = 2;
constexpr uint32_t HAPPENINGS = 5;
constexpr uint32_t EVENTS = SITE_KINDS * HAPPENINGS * LOADS;

static const struct {
    const char *name;
    double share; /* Of the site's limit. */
} loads[LOADS] = {{"light", 0.02}, {"busy", 1.0 / 3}};

static struct latency_event events[EVENTS + 1]; /* By site, then happening, then load. */
static struct site site;
static double load; /* In bytes a second. */
static struct crowd writers;
static uint64_t sample_begin_ns;

static uint64_t duration_ns(double amount, double amount_per_s)
{
    return (uint64_t)(amount / amount_per_s * NS_PER_SEC);
}

static void begin_sample(const struct sim *sim)
{
    applications_begin();
    sample_begin_ns = sim->now_ns;
}

static void enter_site(struct sim *sim)
{
    const uint32_t number = (uint32_t)(latency_chosen_event() - events);
    site = site_make(number / LOADS / HAPPENINGS, sim->seed == 0 ? nullptr : &sim->random_mode);
    load = loads[number % LOADS].share * site_limit_bytes_per_s(&site);
    site_print(&site);
    world_apply(&site.world, sim);
    writers = site_start_writers(sim, &site, load);
    begin_sample(sim);
}

/* A sample that is too short goes on first. */
static void judge_writers(struct sim *sim)
{
    const uint64_t end_ns =
        sample_begin_ns + max_u64(SAMPLE_COMMITS * site_commit_ns(&site),
                                  duration_ns(SAMPLE_RECORDS * SITE_RECORD_BYTES, load));
    latency_run(sim, end_ns - min_u64(end_ns, sim->now_ns));
    uint64_t served_ns = duration_ns((double)writers.latency->count * SITE_RECORD_BYTES, load);
    latency_expect_min(sim, "the writers' % of their load",
                       100 * served_ns / (sim->now_ns - sample_begin_ns), 90);
    latency_expect_ns(sim, "the writers' p99", histogram_percentile(writers.latency, 99),
                      site_tail_ns(&site));
}

/* The writers may first wait for `wait_ns`, and then work off what they have kept. */
static void judge_recovery(struct sim *sim, uint64_t wait_ns)
{
    uint64_t max_ns =
        wait_ns + SLACK * duration_ns(SITE_PENDING_BYTES, site_limit_bytes_per_s(&site) - load);
    latency_expect_ns(sim, "the writers are on time after",
                      site_await_writers(sim, &site, writers, max_ns), max_ns);
}

/* The leader finds the node with a heartbeat, and then probes its log. The lag grows meanwhile. */
static void judge_catch_up(struct sim *sim, uint32_t number, uint32_t follower_count)
{
    const uint64_t contact_ns = sim->swarm.heartbeat_ns + 4 * site_commit_ns(&site);
    double lag = (double)latency_lag_bytes(sim, number) + load * (double)contact_ns / NS_PER_SEC;
    const uint64_t index = latency_status(sim, latency_leader(sim)).commit_index;
    const uint64_t entries = index - min_u64(index, latency_status(sim, number).durable_index);
    const uint64_t work_ns =
        max_u64(duration_ns(lag, site_gain_bytes_per_s(&site, load, follower_count)),
                duration_ns((double)entries, site_gain_entries_per_s(&site)));
    const uint64_t max_ns = SLACK * (contact_ns + work_ns);
    latency_expect_ns(sim, "the node has caught up after",
                      latency_await_catch_up(sim, number, max_ns), max_ns);
}

/* ---- Happenings. ---- */

/* The leader is last, and its handover must be quicker than an election. At a third of the limit
 * each node misses a backlog. */
static void restart(struct sim *sim)
{
    enter_site(sim);
    const uint32_t leader = latency_leader(sim);
    for (uint32_t distance = 1; distance <= SITE_NODES; distance++) {
        const uint32_t number = (leader + distance) % SITE_NODES;
        latency_stop(sim, number, sim->swarm.election_min_ns);
        latency_run(sim, duration_ns(LAG_BYTES, site_limit_bytes_per_s(&site) / 3));
        judge_recovery(sim, number == leader ? sim->swarm.election_min_ns : 0);
        latency_restart(sim, number);
        begin_sample(sim);
        judge_catch_up(sim, number, SITE_NODES - 1);
        judge_writers(sim);
    }
}

/* Request a change for the spare machine from a writer's host, until the leader has begun it. */
static void change_members(struct sim *sim, enum raft_change_kind change)
{
    const uint32_t leader = latency_leader(sim);
    const struct raft *raft = replica_raft(sim->nodes[leader].replica);
    char text[NIC_ADDRESS_BYTES];
    struct wire_frame frame = {
        .header = {.kind = WIRE_CHANGE,
                   .cluster = SIM_CLUSTER,
                   .from_store = OPERATOR_ID,
                   .token = 1},
        .change = {.what = {change, SITE_NODES + 1}, .base_index = raft_configuration(raft)->index},
    };
    if (change == RAFT_ADD) {
        frame.change.what.store = sim->nodes[SITE_NODES].store;
        frame.change.address = node_address(sim, SITE_NODES);
        frame.payload = (const uint8_t *)nic_address_text(frame.change.address, text);
        frame.payload_bytes = (uint32_t)strlen(text);
    }
    const uint64_t until_ns = sim->now_ns + sim->swarm.election_max_ns;
    while (raft_configuration(raft)->index == frame.change.base_index) {
        if (sim->now_ns > until_ns) {
            sim_violation(sim, "the leader refuses change %d of the members", (int)change);
        }
        struct outbox outbox = {.nic = &writers.writers->nic.nic};
        outbox_put(&outbox, node_address(sim, leader), &frame);
        (void)outbox_flush(&outbox);
        latency_run(sim, site_commit_ns(&site));
    }
}

static void new_member(struct sim *sim)
{
    latency_fill(sim, LAG_BYTES);
    enter_site(sim);
    sim->nodes[SITE_NODES].listed_ports[SITE_NODES] = SIM_PORT;
    node_format(sim, SITE_NODES);
    latency_restart(sim, SITE_NODES);
    change_members(sim, RAFT_ADD);
    begin_sample(sim);
    judge_catch_up(sim, SITE_NODES, SITE_NODES);
    judge_writers(sim);
    change_members(sim, RAFT_PROMOTE);
}

/* The reader's window needs some round trips to open. */
static void late_reader(struct sim *sim)
{
    const uint64_t bytes = 2 * LAG_BYTES;
    latency_fill(sim, bytes);
    enter_site(sim);
    struct application *reader =
        application_start(sim, &(struct application_config){.kind = APPLICATION_REPLAYER});
    const uint64_t max_ns =
        10 * site.world.client_trip_ns +
        SLACK * duration_ns((double)bytes, site_reader_bytes_per_s(&site, load));
    while (reader->count * SITE_RECORD_BYTES < bytes && sim->now_ns - sample_begin_ns <= max_ns) {
        latency_run(sim, site.world.client_trip_ns);
    }
    latency_expect_ns(sim, "the reader has 16 MiB after", sim->now_ns - sample_begin_ns, max_ns);
    application_stop(reader);
    judge_writers(sim);
}

/* The flows have one sample's time to learn how late a frame can be. */
static void reordering(struct sim *sim)
{
    enter_site(sim);
    const struct application *reader =
        application_start(sim, &(struct application_config){.kind = APPLICATION_TAIL});
    sim->swarm.hardware.node_jitter_ns = site.jitter_ns;
    sim->swarm.hardware.client_jitter_ns = site.jitter_ns;
    latency_run(sim, SAMPLE_COMMITS * site_commit_ns(&site));
    judge_recovery(sim, 0);
    begin_sample(sim);
    judge_writers(sim);
    latency_expect_min(sim, "a following reader's % of the records",
                       100 * reader->count / max_u64(writers.latency->count, 1), 90);
}

/* Timeouts that double may outlast the spell by its own length. The writers drop what they could
 * not keep. */
static void heavy_loss(struct sim *sim)
{
    enter_site(sim);
    const uint64_t spell_ns = SPELL_COMMITS * site_commit_ns(&site);
    sim->swarm.loss_ppm = HEAVY_LOSS_PPM;
    latency_run(sim, spell_ns);
    sim->swarm.loss_ppm = 0;
    for (uint32_t i = 0; i < writers.count; i++) {
        application_set_rate(&writers.writers[i], writers.writers[i].config.records_per_s);
    }
    judge_recovery(sim, SLACK * spell_ns);
    /* A follower may have lost ground to that backlog, so that the writers now give way to it. */
    for (uint32_t distance = 1; distance < SITE_NODES; distance++) {
        judge_catch_up(sim, latency_follower(sim, distance), SITE_NODES - 1);
    }
    judge_recovery(sim, 0);
    begin_sample(sim);
    judge_writers(sim);
}

/* ---- The list. ---- */

static void prepare(struct sim_swarm *swarm)
{
    site_prepare(swarm, 48 * MIB);
    swarm->hardware.has_separate_caps = true;
}

const struct latency_event *latency_events_of_sites(void)
{
    static const char *const sites[SITE_KINDS] = {"rack", "lab", "small_volume", "large_volume"};
    static const struct latency_event happenings[HAPPENINGS] = {
        {"restart", restart},       {"new_member", new_member}, {"late_reader", late_reader},
        {"reordering", reordering}, {"heavy_loss", heavy_loss},
    };
    static char names[EVENTS][64];
    for (uint32_t i = 0; i < EVENTS && events[i].name == nullptr; i++) {
        const struct latency_event *happening = &happenings[i / LOADS % HAPPENINGS];
        snprintf(names[i], sizeof names[i], "site_%s_%s_%s", sites[i / LOADS / HAPPENINGS],
                 happening->name, loads[i % LOADS].name);
        events[i] = (struct latency_event){names[i], happening->play, prepare};
    }
    return events;
}
