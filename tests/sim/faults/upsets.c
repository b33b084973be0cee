/* upsets.c: a client forgets its leader's version, or the size of its path changes.
 *
 * A client does the first when its leader restarts, and the second when its probes are lost. Both
 * seldom meet a request that is under way, so this fault causes them inside the client.
 */
#include "tests/sim/sim.h"

#include "engine/client/protocol/client_internal.h"
#include "engine/client/writer/writer_internal.h"

static void forget_version(struct node_version *version)
{
    *version = (struct node_version){.store = version->store,
                                     .incarnation = version->incarnation,
                                     .since_ns = version->since_ns};
}

/* A path that has shrunk grows again, so that it can shrink once more. */
static void resize_path(struct client_path *path, uint64_t now_ns)
{
    const bool shrinks = path->size.current_bytes > ENTRY_FRAME_BYTES_MIN;
    path_size_begin(&path->size, shrinks ? ENTRY_FRAME_BYTES_MIN : path->size.target_bytes, now_ns);
    path->part_bytes = wire_request_bytes(path->size.current_bytes);
}

void upsets_strike(struct sim *sim, struct client *client, uint64_t now_ns)
{
    const uint32_t slot = client->leader_slot;
    if (sim->calm || sim->swarm.upset_ppm == 0 || slot >= client->config.node_count) {
        return;
    }
    if (client->versions[slot].is_known && sim_happens(&sim->random_client, sim->swarm.upset_ppm)) {
        SIM_TRACE(sim, "a client forgets the version of node %u", client_leader(client));
        sim->totals->covers.versions_forgotten++;
        forget_version(&client->versions[slot]);
    }
    if (sim_happens(&sim->random_client, sim->swarm.upset_ppm)) {
        SIM_TRACE(sim, "a client's path to node %u changes its size", client_leader(client));
        sim->totals->covers.paths_resized++;
        resize_path(&client->paths[slot], now_ns);
    }
}

void upsets_aim(struct sim *sim, struct writer *writer)
{
    struct client *client = writer->client;
    const uint32_t slot = client->leader_slot;
    if (slot >= client->config.node_count || prng_below(&sim->random_chaos, 2) == 0) {
        return;
    }
    const bool is_idle = writer->request_head == writer->request_tail;
    if (is_idle == (client->paths[slot].size.current_bytes <= ENTRY_FRAME_BYTES_MIN)) {
        resize_path(&client->paths[slot], sim->now_ns);
    }
    if (!is_idle && writer_request_at(writer, writer->request_head)->is_interrupted) {
        forget_version(&client->versions[slot]);
    }
}

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    swarm->upset_ppm = 100000u >> prng_below(prng, 8);
}

const struct sim_fault upsets_fault = {
    .flag = "--upsets",
    .help = "a client forgets its leader's version, or its path shrinks",
    .percent = 25,
    .prepare = prepare,
    .states = (const char *const[]){"versions_forgotten", "paths_resized", NULL},
};
