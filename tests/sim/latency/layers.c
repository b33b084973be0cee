/* layers.c: the keys of the hosts in a timed run. Each port gets the shipped layer.
 *
 * A handshake costs a node hardware.handshake_ns of virtual time. A crowd makes thousands, so
 * exclusive or replaces X25519 here. faults/keys.c tests the real function.
 */
#include "tests/sim/sim.h"

#include "engine/seal/crypto.h"
#include "engine/seal/seal.h"

#include <string.h>

constexpr uint32_t LAYERS_MAX = SIM_ENDPOINTS_MAX + SIM_APPLICATIONS_MAX;

static struct nic *layers[LAYERS_MAX]; /* By endpoint. */

static int make_public(uint8_t *out, const uint8_t *secret)
{
    memcpy(out, secret, CRYPTO_KEY_BYTES);
    return 0;
}

static int make_shared(uint8_t *out, const uint8_t *secret, const uint8_t *point)
{
    for (uint32_t i = 0; i < CRYPTO_KEY_BYTES; i++) {
        out[i] = secret[i] ^ point[i];
    }
    return 0;
}

static uint64_t read_clock(void *context)
{
    const struct sim *sim = context;
    return sim->now_ns;
}

static void fill_random(void *context, uint8_t *out, uint32_t bytes)
{
    struct sim *sim = context;
    for (uint32_t i = 0; i < bytes; i++) {
        out[i] = (uint8_t)prng_next(&sim->random_node);
    }
}

static void free_layer(uint32_t endpoint)
{
    if (layers[endpoint] != nullptr) {
        (void)seal_unwrap(layers[endpoint]);
        layers[endpoint] = nullptr;
    }
}

void layers_open(struct sim *sim, struct sim_nic *nic)
{
    static const struct seal_keys keys = {.count = 1, .keys = {{"all", NIC_ROLE_NODE, {1}}}};
    static struct sodium sodium;
    struct fault fault = {0};
    if (sodium.sha256 == nullptr && crypto_load(&sodium, &fault) != 0) {
        sim_violation(sim, "%s", fault.text);
    }
    sodium.x25519_base = make_public;
    sodium.x25519 = make_shared;
    const struct seal_config config = {
        .keys = &keys,
        .cluster = SIM_CLUSTER,
        .node = nic->endpoint < SIM_NODES_MAX ? (uint8_t)(nic->endpoint + 1) : 0,
        .destinations_max = sim->swarm.node_count,
        .environment = {read_clock, fill_random, sim, &sodium},
    };
    free_layer(nic->endpoint);
    if (seal_open(&nic->top, &config, &fault) != 0) {
        sim_violation(sim, "%s", fault.text);
    }
    layers[nic->endpoint] = nic->top;
}

void layers_free(void)
{
    for (uint32_t endpoint = 0; endpoint < LAYERS_MAX; endpoint++) {
        free_layer(endpoint);
    }
}
