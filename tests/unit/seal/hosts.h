/* hosts.h: two nodes and two clients that exchange sealed frames. */
#ifndef TESTS_UNIT_SEAL_HOSTS_H
#define TESTS_UNIT_SEAL_HOSTS_H

#include "engine/wire/wire.h"
#include "tests/support/seal_world.h"

extern struct seal_world world;
extern struct seal_host *const node;
extern struct seal_host *const peer;
extern struct seal_host *const client;
extern struct seal_host *const other;
extern struct datagram plain; /* The latest frame of send_frame(). */

int open_world(void **state);

int reopen_world(void **state);

void send_frame(struct seal_host *from, const struct seal_host *to, enum wire_kind kind);

/* Returns how many frames arrive. */
uint32_t exchange(struct seal_host *from, struct seal_host *to, enum wire_kind kind);

uint32_t in_flight(void);

struct datagram take(uint8_t kind);

uint8_t form_of(const struct datagram *datagram);

/* What the codec says to the latest frame that a host has accepted. */
enum wire_reason decode(const struct seal_host *host);

#endif
