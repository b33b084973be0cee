/* denial.h: decides when a client gives up because its key is missing, unknown or too weak.
 *
 * A refusal is not authentic, and a node may be about to read its new key file. So a request is
 * denied only after DENIAL_NS of refusals without an answer. Must not know what the request is.
 */
#ifndef ENGINE_KEYS_DENIAL_H
#define ENGINE_KEYS_DENIAL_H

#include "engine/base/fault.h"
#include "engine/keys/key_file.h"
#include "engine/seal/seal.h"
#include "engine/wire/wire.h"

constexpr uint32_t DENIAL_NS = 1'000'000'000;
/* Refusals that are further apart do not add up. */
constexpr uint32_t DENIAL_GAP_NS = 2'000'000'000;

/* A series of refusals. It begins with zeros. */
struct denial {
    struct seal_refusal refusal; /* Its times are those of denial_poll(). */
    uint64_t mark;               /* Changes with each refusal that the port gets. */
};

/* Call this after receiving from the port. `counters` are those of wire_receive(). Returns whether
 * there is a new refusal. */
bool denial_poll(struct denial *denial,
                 const struct nic *nic,
                 const struct wire_counters *counters,
                 uint64_t now_ns);

/* End the series, because a node has answered or no request waits. */
static inline void denial_clear(struct denial *denial)
{
    denial->refusal.cause = SEAL_NOT_REFUSED;
}

static inline bool denial_is_final(const struct denial *denial)
{
    const struct seal_refusal *refusal = &denial->refusal;
    return refusal->cause != SEAL_NOT_REFUSED &&
           refusal->latest_ns - refusal->since_ns >= DENIAL_NS;
}

/* Set FAULT_DENIED with cause and remedy. `keys` has no path if the program gave the key. */
void denial_explain(const struct denial *denial, struct key_choice keys, struct fault *fault);

#endif
