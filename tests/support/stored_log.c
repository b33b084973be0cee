/* stored_log.c: see stored_log.h. */
#include "tests/support/stored_log.h"

#include "engine/log/replicated_state.h"
#include "engine/log/session_bytes.h"
#include "engine/raft/quorum.h"
#include "storage/layout/format.h"
#include "storage/layout/snapshot.h"

#include <stdio.h>
#include <string.h>

constexpr raft_set ALL_NODES = (2u << WORLD_NODES) - 2;

struct writer {
    struct disk *disk;
    struct geometry geometry;
    struct node_header node;
    struct entry_header next;           /* What the next entry gets. */
    struct replicated_state replicated; /* Provides the snapshots. */
    alignas(PAGE_BYTES) uint8_t entry[ENTRY_BYTES_MAX];
    alignas(PAGE_BYTES) uint8_t pages[SNAPSHOT_SLOT_BYTES];
};

static void write_snapshot(struct writer *writer, const struct replicated_snapshot *snapshot)
{
    const struct snapshot_id id = {WORLD_CLUSTER, writer->node.store,
                                   segment_number(&writer->geometry, snapshot->boundary.position)};
    uint32_t bytes =
        snapshot_encode(writer->pages, &id, &snapshot->boundary, snapshot->state, snapshot->bytes);
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        uint64_t at = snapshot_offset(&writer->geometry, id.segment, copy);
        assert_int_equal(disk_write(writer->disk, at, bytes, writer->pages), 0);
    }
    replicated_snapshot_written(&writer->replicated);
}

static void add_bytes(struct writer *writer, const void *bytes, uint32_t count)
{
    entry_body_write(writer->entry, writer->next.body_bytes, bytes, count);
    writer->next.body_bytes += count;
}

static void write_entry(struct writer *writer, enum entry_kind kind)
{
    struct entry_header *next = &writer->next;
    const uint32_t bytes = entry_pages(next->body_bytes) * PAGE_BYTES;
    next->kind = (uint8_t)kind;
    entry_seal(writer->entry, next);
    writer->node.position = writer->node.durable_position = next->position;
    node_header_seal(writer->entry, &writer->node);
    uint64_t at = writer->geometry.ring_offset + next->position;
    assert_int_equal(disk_write(writer->disk, at, bytes, writer->entry), 0);
    replicated_append(&writer->replicated, writer->entry, nullptr);
    assert_false(replicated_apply(&writer->replicated, next->index));
    if (replicated_snapshot_due(&writer->replicated) != nullptr) {
        write_snapshot(writer, replicated_snapshot_due(&writer->replicated));
    }
    *next = (struct entry_header){.cluster = WORLD_CLUSTER,
                                  .term = 1,
                                  .index = next->index + 1,
                                  .previous_term = 1,
                                  .position = next->position + bytes,
                                  .first_offset = next->first_offset + next->record_count,
                                  .commit_index = next->index};
}

static void write_configuration(struct writer *writer,
                                const struct world *w,
                                const struct stored_log *stored,
                                struct raft_configuration core)
{
    struct configuration configuration = {
        .core = core, .log_id = WORLD_FIRST_STORE, .retention_bytes = stored->retention_bytes};
    configuration.core.index = writer->next.index;
    configuration.core.level = stored->level;
    for (uint8_t node = 0; node < WORLD_NODES; node++) {
        if (set_has(configuration_members(&core), node + 1)) {
            const uint32_t slot = configuration.core.member_count++;
            configuration.core.members[slot] =
                (struct raft_member){node + 1, WORLD_FIRST_STORE + node};
            (void)nic_address_text(w->net.ports[node].nic.self, configuration.addresses[slot]);
        }
    }
    uint8_t body[CONFIGURATION_BYTES_MAX];
    add_bytes(writer, body, configuration_encode(&configuration, body));
    write_entry(writer, ENTRY_CONFIGURATION);
}

static void write_names(struct writer *writer, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct session_register body = {.session = writer->next.position + writer->next.body_bytes,
                                        .owner = 500 + i,
                                        .epoch = 1};
        body.name_bytes = (uint8_t)snprintf((char *)body.name, sizeof body.name, "s%u", i);
        const struct record_header header = {.bytes = sizeof body, .kind = RECORD_REGISTER};
        add_bytes(writer, &header, sizeof header);
        add_bytes(writer, &body, sizeof body);
        if (++writer->next.session_record_count == 32 || i + 1 == count) {
            write_entry(writer, ENTRY_CLIENT);
        }
    }
}

static void write_record(struct writer *writer, uint32_t bytes)
{
    static const uint8_t payload[LARGE_RECORD];
    const struct record_header header = {.bytes = bytes};
    add_bytes(writer, &header, sizeof header);
    add_bytes(writer, payload, bytes);
    writer->next.record_count = 1;
    write_entry(writer, ENTRY_CLIENT);
}

static void write_log(struct writer *writer, const struct world *w, const struct stored_log *stored)
{
    struct raft_configuration core = {.voters = stored->voters};
    if (stored->outgoing != 0) {
        core = (struct raft_configuration){.voters = stored->outgoing,
                                           .learners = stored->voters & ~stored->outgoing};
    }
    write_configuration(writer, w, stored, core);
    write_names(writer, stored->name_count);
    for (uint32_t i = 0; i < stored->record_count; i++) {
        write_record(writer, LARGE_RECORD);
    }
    const uint64_t end = writer->geometry.ring_bytes - stored->free_bytes - PAGE_BYTES;
    while (stored->free_bytes != 0 && writer->next.position < end) {
        write_record(writer, writer->next.position + ENTRY_BYTES_MAX < end ? LARGE_RECORD : 8);
    }
    if (stored->outgoing != 0) {
        core = (struct raft_configuration){.voters = stored->voters, .outgoing = stored->outgoing};
        write_configuration(writer, w, stored, core);
    }
    write_entry(writer, ENTRY_NOOP);
}

static void store(struct world *w, uint8_t node, const struct stored_log *stored)
{
    static struct writer writer;
    writer = (struct writer){
        .disk = w->inner[node],
        .geometry = geometry_of(SMALL_DISK_BYTES),
        .node = {.node = node + 1, .store = WORLD_FIRST_STORE + node, .epoch = 1},
        .next = {.cluster = WORLD_CLUSTER, .term = 1, .index = 1},
    };
    struct mem mem;
    assert_int_equal(mem_open_huge(&mem, replicated_memory_bytes()), 0);
    replicated_init(&writer.replicated, &mem);
    replicated_begin(&writer.replicated,
                     &(struct replicated_origin){.ring_bytes = writer.geometry.ring_bytes,
                                                 .segment_bytes = SEGMENT_BYTES_MIN});
    write_log(&writer, w, stored);
    mem_close(&mem);
    const struct format_config format = {.cluster = WORLD_CLUSTER,
                                         .store = writer.node.store,
                                         .node = node + 1,
                                         .segment_bytes = SEGMENT_BYTES_MIN,
                                         .entry_term = 1,
                                         .level = stored->level};
    struct fault fault = {0};
    assert_int_equal(storage_format(writer.disk, &format, writer.pages, &writer.geometry, &fault),
                     0);
}

struct world *world_open_stored(struct stored_log stored)
{
    static const uint64_t disks[WORLD_NODES] = {SMALL_DISK_BYTES, SMALL_DISK_BYTES,
                                                SMALL_DISK_BYTES};
    struct world *w = world_open_sizes(8192, 0, disks);
    stored.voters = stored.voters != 0 ? stored.voters : ALL_NODES;
    for (uint8_t node = 0; node < WORLD_NODES; node++) {
        if (set_has(stored.voters | stored.outgoing, node + 1)) {
            store(w, node, &stored);
        }
    }
    world_restart(w, 0);
    return w;
}
