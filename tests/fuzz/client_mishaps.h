/* client_mishaps.h: the operations of fuzz_client.c that act on the network and on the nodes. Each
 * one reads its arguments from the input. */
#ifndef TESTS_FUZZ_CLIENT_MISHAPS_H
#define TESTS_FUZZ_CLIENT_MISHAPS_H

#include "tests/fuzz/client_port.h"

/* The name of the client's session, and of its lock. */
constexpr char SESSION[] = "fuzz";

uint64_t next_duration_ns(void);

void mishap_trap(struct port *port);
void mishap_forgery(struct port *port);
void mishap_frame(struct port *port);
void mishap_trouble(struct port *port);
void mishap_event(void);

#endif
