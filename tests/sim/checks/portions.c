/* portions.c: checks the large batches of the committed log against the rules of
 * docs/internals/large-batches.md, and passes their records to the ledger. */
#include "tests/sim/sim.h"

#include "engine/base/portion.h"

static struct record_scan scan;

static void check_portion(struct sim *sim, const uint8_t *entry, const struct portion *portion)
{
    const struct entry_header *header = entry_header_of(entry);
    const struct sim_committed *before = &sim->committed[header->index - 1];
    if (portion_is_first(portion) == before->is_joined ||
        (before->is_joined && before->term != header->term)) {
        sim_violation(sim, "the portion of entry %lu does not fit the entry before", header->index);
    }
    if (!record_scan_enter(&scan, entry)) {
        sim_violation(sim, "entry %lu ends a batch that lacks a portion", header->index);
    }
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < portion->count; i++) {
        struct record_header record;
        const uint8_t *payload = record_scan_next(&scan, &record);
        ledger_append(sim, entry, &record, payload);
        bytes += record.bytes;
    }
    sim->totals->covers.largest_batches +=
        bytes >= SIM_LARGEST_BYTES_MIN && sim->swarm.retention_bytes != 0 && !sim->calm;
    sim->totals->covers.large_batches += portion->count > 0;
    sim->totals->covers.large_passed += portion->count == 0 && header->record_count > 0;
}

void portions_apply(struct sim *sim, const uint8_t *entry)
{
    const struct entry_header *header = entry_header_of(entry);
    const struct portion *portion = portion_of(entry);
    bool follows_joined = sim->committed[header->index - 1].is_joined;
    sim->committed[header->index].is_joined = header->is_joined;
    if (portion != nullptr) {
        check_portion(sim, entry, portion);
    } else if (header->is_joined && (!follows_joined || header->record_count > 0)) {
        sim_violation(sim, "entry %lu is joined, and lacks a portion", header->index);
    } else {
        sim->totals->covers.large_abandoned += follows_joined && !header->is_joined;
    }
}

void portions_check_start(struct sim *sim, const struct sim_node *node)
{
    uint64_t index = node->disk.superblock.start_index;
    if (index <= sim->applied_index && sim->committed[index].is_joined) {
        sim_violation(sim, "the log of node %u begins within a large batch", node->disk.node + 1);
    }
}
