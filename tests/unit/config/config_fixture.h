/* config_fixture.h: parses the text of a configuration that must be accepted or refused. */
#ifndef TESTS_UNIT_CONFIG_CONFIG_FIXTURE_H
#define TESTS_UNIT_CONFIG_CONFIG_FIXTURE_H

#include "engine/config/config.h"

/* Three nodes, with every section. */
#define EXAMPLE                                                                                    \
    "[cluster]\n"                                                                                  \
    "id = 9f3c0a4e5b6d7788\n"                                                                      \
    "[node 1]\n"                                                                                   \
    "address = 127.0.0.1:7001\n"                                                                   \
    "data = n1\n"                                                                                  \
    "[node 2]\n"                                                                                   \
    "address = 127.0.0.1:7002\n"                                                                   \
    "data = n2\n"                                                                                  \
    "[node 3]\n"                                                                                   \
    "address = 127.0.0.1:7003\n"                                                                   \
    "data = n3\n"                                                                                  \
    "[net]\n"                                                                                      \
    "spec = udp\n"                                                                                 \
    "[storage]\n"                                                                                  \
    "size = 256MiB\n"                                                                              \
    "durability = dsync\n"                                                                         \
    "[raft]\n"                                                                                     \
    "election = 150ms-300ms\n"                                                                     \
    "heartbeat = 15ms\n"

#define SHORTEST "[cluster]\nid = 1\n[node 7]\naddress = 10.0.0.1:7000\n"

struct config parse(const char *text);

/* The text is refused with a message about this line that contains `message`. */
void expect_refused(const char *text, uint32_t line, const char *message);

#endif
