/* hold.c: two archivers mark their positions, advance in steps, stall and are forgotten.
 *
 * No trim may pass a marked position, unless an operator has asked for it. After the faults the
 * archivers keep up. In some seeds they then stall until the log is full and elections have used
 * its reserve. That log must serve reads, and accept records again when the archivers return.
 */
#include "tests/sim/sim.h"

constexpr uint32_t ARCHIVERS = 2;
constexpr uint32_t RETURN_ELECTIONS = 200;

static struct {
    uint64_t stalled_until_ns;
    uint64_t due_ns; /* Of the next step after the faults. */
} archivers;

static struct reader_position position_of(uint32_t number, uint64_t offset)
{
    return (struct reader_position){offset, {'h', (uint8_t)('0' + number)}};
}

static void request(struct sim *sim, uint8_t action, struct reader_position reader)
{
    reader.offset = action == WIRE_POSITION_REMOVE ? 0 : reader.offset;
    operator_send_to_all(sim, (struct wire_frame){.header.kind = WIRE_POSITION,
                                                  .position = {action, .reader = reader}});
}

/* Store the offset, or mark the position if that is due. */
static void step(struct sim *sim, uint32_t number, uint64_t offset)
{
    const struct positions *table = &sim->members.positions;
    const struct reader_position reader = position_of(number, offset);
    const struct reader_position *stored = positions_find(table, &reader);
    if (stored != nullptr && !readers_is_marked(table->readers, table->count, stored)) {
        request(sim, WIRE_POSITION_SET, reader_mark(stored, MARK_HOLD));
    }
    if (stored == nullptr || stored->offset < offset) {
        request(sim, WIRE_POSITION_SET, reader);
    }
}

static void begin(struct sim *sim)
{
    (void)sim;
    memset(&archivers, 0, sizeof archivers);
}

static void act(struct sim *sim)
{
    struct prng *prng = &sim->random_mode;
    const uint32_t number = (uint32_t)prng_below(prng, ARCHIVERS);
    const struct reader_position reader =
        position_of(number, prng_between(prng, sim->offset_end / 4 * 3, sim->offset_end));
    const uint64_t choice = prng_below(prng, 40);
    if (sim->now_ns < archivers.stalled_until_ns) {
        return;
    }
    if (choice == 0) {
        archivers.stalled_until_ns = sim->now_ns + faults_draw_ns(sim, 50, 1200);
    } else if (choice == 1) {
        request(sim, WIRE_POSITION_REMOVE, reader);
    } else if (choice == 2) {
        request(sim, WIRE_POSITION_REMOVE, reader_mark(&reader, MARK_HOLD));
    } else if (choice == 3) {
        request(sim, WIRE_POSITION_REWIND, reader);
    } else {
        step(sim, number, choice % 2 == 0 ? reader.offset : sim->offset_end);
    }
}

void hold_act_calmly(struct sim *sim)
{
    if (!sim_has(sim, FAULT_HOLD) || sim->now_ns < archivers.stalled_until_ns ||
        sim->now_ns < archivers.due_ns) {
        return;
    }
    for (uint32_t number = 0; number < ARCHIVERS; number++) {
        step(sim, (number + (uint32_t)sim->events) % ARCHIVERS, sim->offset_end);
    }
    archivers.due_ns = sim->now_ns + sim->swarm.election_min_ns / 4;
}

void hold_check_trim(struct sim *sim, const uint8_t *entry)
{
    const struct positions *table = &sim->members.positions;
    const uint64_t offset = start_of_trim(entry).offset;
    for (uint32_t i = 0; i < table->count && offset > sim->trim_offset; i++) {
        const struct reader_position *reader = &table->readers[i];
        if (!readers_is_marked(table->readers, table->count, reader)) {
            continue;
        }
        if (offset > reader->offset) {
            sim_violation(sim, "entry %lu trims below offset %lu, and an archiver is at %lu",
                          entry_header_of(entry)->index, offset, reader->offset);
        }
        sim->totals->covers.trims_beside_holds++;
    }
}

static void await_record(struct sim *sim)
{
    const uint64_t end = sim->offset_end;
    for (uint32_t i = 0; sim->offset_end == end; i++) {
        if (i == 2 * RETURN_ELECTIONS * quota_slowdown(&sim->swarm)) {
            if (liveness_is_possible(sim)) {
                sim_violation(sim, "a full log accepts no record after its archivers' return");
            }
            return;
        }
        scripted_probe(sim, 0, sim_newest_leader(sim, 0));
        sim_run_for(sim, sim->swarm.election_max_ns / 2);
    }
    sim->totals->covers.archivers_returned++;
}

static void settle(struct sim *sim)
{
    struct prng *prng = &sim->random_mode;
    const bool has_retention = sim->swarm.retention_bytes != 0 || sim->swarm.retention_age_ns != 0;
    archivers.stalled_until_ns = 0; /* A drawn stall ends with the other faults. */
    if (!has_retention || !sim_is_founded(sim) || prng_below(prng, 2) == 0) {
        return;
    }
    archivers.stalled_until_ns = SIM_NEVER;
    const bool is_full = full_fill(sim);
    if (is_full) {
        sim->totals->covers.archivers_stalled++;
        if (prng_below(prng, 2) == 0) {
            full_use_up_reserve(sim);
        }
        full_prove_read(sim);
    }
    archivers.stalled_until_ns = 0;
    if (is_full) {
        await_record(sim);
    }
}

const struct sim_fault hold_fault = {
    .flag = "--hold",
    .help = "archivers hold the retention, and stall until the log is full",
    .percent = 12,
    .period = SIM_BY_STEPS,
    .weight_min = 40,
    .weight_max = 400,
    .begin = begin,
    .act = act,
    .settle = settle,
    .states = (const char *const[]){"trims_beside_holds", "archivers_stalled", "archivers_returned",
                                    nullptr},
};
