/* library.c: the entry of libthole-dpdk, which libthole loads for a client on a DPDK port. */
#include "net/dpdk/client/shared_port.h"

const struct client_port_library thole_dpdk_library = {THOLE_VERSION, shared_port_open};
