/* time_check.c: compares the times of committed entries, and the trims by age, with the virtual
 * time and with the errors that the clocks have had.
 */
#include "tests/sim/sim.h"

#include "engine/log/replicated_state.h"

constexpr uint32_t ROUNDING_NS = 1000; /* A vote has whole microseconds. */

/* The highest error that the clocks of most of these voters have reached. */
static int64_t majority_error_ns(const struct sim *sim, raft_set voters)
{
    const struct sim_wall_clock *walls = sim->clocks.walls;
    int64_t most_ns = 0;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        int count = 0;
        for (uint32_t k = 0; k < sim->swarm.node_count; k++) {
            count += (voters >> (k + 1) & 1) != 0 &&
                     walls[k].highest_error_ns >= walls[i].highest_error_ns;
        }
        if (2 * count > __builtin_popcountll(voters) && walls[i].highest_error_ns > most_ns) {
            most_ns = walls[i].highest_error_ns;
        }
    }
    return most_ns;
}

static void allow_error(struct sim *sim, raft_set voters)
{
    int64_t error_ns = majority_error_ns(sim, voters);
    sim->clocks.most_error_ns =
        error_ns > sim->clocks.most_error_ns ? error_ns : sim->clocks.most_error_ns;
}

void time_check_polled(struct sim *sim, uint32_t number)
{
    struct sim_clocks *clocks = &sim->clocks;
    const struct sim_node *node = &sim->nodes[number];
    const struct raft *raft = replica_raft(node->replica);
    uint64_t term = raft_term(raft);
    while (clocks->last_term < term) {
        clocks->term_began_ns[++clocks->last_term] = sim->now_ns;
    }
    if (node->disk.superblock.start_offset > clocks->trimmed_offset) {
        clocks->trimmed_offset = node->disk.superblock.start_offset;
    }
    if (node->leads) {
        allow_error(sim, node->configuration.voters); /* Those before this poll. */
    }
    if (!raft_is_leader(raft)) {
        return;
    }
    for (uint64_t index = node->last_index + 1; index <= raft_last(raft).index; index++) {
        clocks->created[number][index] =
            (struct sim_creation){clocks->run, term, sim->now_ns, clocks->most_error_ns};
    }
}

/* nullptr: its leader has stepped down in the same poll. */
static const struct sim_creation *creation_of(const struct sim *sim, uint64_t index)
{
    uint64_t term = sim->committed[index].term;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_creation *creation = &sim->clocks.created[i][index];
        if (creation->run == sim->clocks.run && creation->term == term) {
            return creation;
        }
    }
    return nullptr;
}

/* A node carries each reading forward with its monotonic clock, which may be off by a tenth. A
 * reading may be as old as the term. */
static void bounds_check(struct sim *sim,
                         const struct entry_header *header,
                         const struct sim_creation *creation)
{
    const struct sim_clocks *clocks = &sim->clocks;
    int64_t slack_ns =
        (int64_t)(ROUNDING_NS + (sim->swarm.drifts ? (creation->at_ns - SIM_START_NS) / 10 : 0));
    int64_t time_ns = (int64_t)header->time_ns - SIM_DATE_NS;
    int64_t error_ns = time_ns - (int64_t)creation->at_ns;
    if (error_ns > creation->most_error_ns + slack_ns) {
        sim_violation(sim, "entry %lu is %ld ns ahead, and the clocks of a quorum were at most %ld",
                      header->index, error_ns, creation->most_error_ns);
    }
    int64_t least_ns = (int64_t)clocks->term_began_ns[header->term] + clocks->lowest_error_ns;
    /* A node reads its wall clock once in a heartbeat interval, which a slow clock prolongs. */
    least_ns -=
        sim_has(sim, FAULT_SLOW_CLOCK) ? SLOW_CLOCK_FACTOR * (int64_t)sim->swarm.heartbeat_ns : 0;
    if (header->record_count > 0 && time_ns < least_ns - slack_ns) {
        sim_violation(sim, "entry %lu has a time that no clock has shown in its term",
                      header->index);
    }
    uint8_t leader = sim->leaders[header->term];
    sim->totals->covers.clocks_outvoted +=
        leader != 0 && clocks->walls[leader - 1].error_ns > creation->most_error_ns + slack_ns;
}

struct log_start start_of_trim(const uint8_t *entry)
{
    uint8_t body[TRIM_BODY_BYTES];
    struct log_start start;
    entry_body_read(entry, 0, body, sizeof body);
    bool is_valid = trim_decode(body, sizeof body, &start);
    ASSERT(is_valid);
    return start;
}

/* An age keeps each record for half of that age, and for all of it unless the log's times say that
 * it has passed. */
static void expiry_check(struct sim *sim, const uint8_t *entry, uint64_t trimmed_ns)
{
    uint64_t index = sim->clocks.record_indexes[start_of_trim(entry).last.index];
    const struct sim_creation *last = creation_of(sim, index);
    if (last == nullptr) {
        return;
    }
    uint64_t age_ns = sim->swarm.retention_age_ns;
    uint64_t kept_ns = trimmed_ns - last->at_ns;
    kept_ns += sim->swarm.drifts ? kept_ns / 10 + ROUNDING_NS : 0;
    bool has_passed = entry_header_of(entry)->time_ns - sim->clocks.times_ns[index] >= age_ns;
    if (kept_ns < (has_passed ? age_ns / 2 : age_ns)) {
        sim_violation(sim, "entry %lu is trimmed after %lu ns, with an age of %lu", index, kept_ns,
                      age_ns);
    }
    sim->totals->covers.expiries++;
    sim->totals->covers.expiries_hastened += kept_ns < age_ns / 4 * 3;
}

static void follow_offsets(struct sim_clocks *clocks, const uint8_t *entry)
{
    const struct entry_header *header = entry_header_of(entry);
    clocks->record_indexes[header->index] =
        header->record_count > 0 ? header->index : clocks->record_indexes[header->index - 1];
    clocks->end_offset = header->first_offset + header->record_count;
    if (header->index == 1) {
        clocks->start_offset = 0;
    } else if (header->kind == ENTRY_TRIM && start_of_trim(entry).offset > clocks->start_offset) {
        clocks->start_offset = start_of_trim(entry).offset;
    }
}

void time_check_entry(struct sim *sim, const uint8_t *entry)
{
    const struct entry_header *header = entry_header_of(entry);
    uint64_t before_ns = sim->clocks.times_ns[header->index - 1];
    sim->clocks.times_ns[header->index] = header->time_ns;
    follow_offsets(&sim->clocks, entry);
    if (header->time_ns < before_ns) {
        sim_violation(sim, "the time of entry %lu decreases", header->index);
    }
    if (header->record_count > 0 && header->time_ns == 0) {
        sim_violation(sim, "the records of entry %lu have no time", header->index);
    }
    const struct sim_creation *creation = creation_of(sim, header->index);
    if (creation == nullptr) {
        return;
    }
    sim->totals->covers.times_stood += header->record_count > 0 && header->time_ns == before_ns;
    bounds_check(sim, header, creation);
    if (header->kind == ENTRY_TRIM && sim->swarm.retention_age_ns != 0 &&
        sim->swarm.retention_bytes == 0 && start_of_trim(entry).offset > sim->trim_offset) {
        expiry_check(sim, entry, creation->at_ns);
    }
}
