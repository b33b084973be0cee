/* initiator.h: what the owner of a layer (seal.h) may know about the handshakes that it began. */
#ifndef ENGINE_SEAL_INITIATOR_H
#define ENGINE_SEAL_INITIATOR_H

#include "net/nic.h"

/* How long ago the latest handshake with this address was completed. UINT64_MAX if there was none,
 * as for a port without the layer. */
uint64_t seal_handshake_age_ns(struct nic *nic, struct nic_address address);

#endif
