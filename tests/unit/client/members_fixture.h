/* members_fixture.h: a client, and hosts at which a test answers its requests for the members. */
#ifndef TESTS_UNIT_CLIENT_MEMBERS_FIXTURE_H
#define TESTS_UNIT_CLIENT_MEMBERS_FIXTURE_H

#include "engine/base/level.h"
#include "engine/client/protocol/client_internal.h"
#include "tests/support/cmocka.h"

/* Hosts 1 to 5 have the first ports, and the client has the next one. */
constexpr uint32_t HOSTS = 5;
constexpr uint32_t CLIENT = 0x77;

extern struct client *client;
extern uint64_t now_ns;
extern uint64_t tokens[HOSTS + 1];     /* Of the last MEMBERS request to each host. */
extern uint64_t stores[HOSTS + 1];     /* Of the members. */
extern uint64_t replaced_store;        /* If not 0, the next reply comes from this store. */
extern uint64_t incarnation;           /* Of the next replies. */
extern const char *logged;             /* The address that a node's log has for it. */
extern struct wire_members_reply list; /* What nodes report, ... */
extern uint8_t hosts[HOSTS + 1];       /* ... with the host of each node. */
extern uint32_t statuses_due;          /* STATUS requests, for the term of a new leader. */

/* The client's file lists nodes 1 to 3, each at the host with its number. It has asked them. */
int open_client(void **state);

/* The same, and nodes 1 and 2 have confirmed the log. */
int open_confirmed(void **state);
int close_client(void **state);

struct nic *nic_of(uint8_t host);

/* The nodes that MEMBERS requests to this host were meant for. */
raft_set receive_requests(uint8_t host);

void send_frame(uint8_t node, uint8_t host, struct wire_frame frame);
void send_reply(uint8_t node, uint8_t host);

/* Like send_reply(), and the client receives it. */
void reply(uint8_t node, uint8_t host);

/* The presumed leader does not answer, so the client asks all nodes. */
void search(void);

/* No search is running, but the client still asks the new leader for its term. */
void elect_node_1(void);

raft_set known_members(void);
bool is_at(uint8_t node, uint8_t host);

#endif
