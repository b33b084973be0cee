/* health_fixture.h: the answers of a healthy cluster, which a test changes and has judged. */
#ifndef TESTS_UNIT_TOOLS_HEALTH_FIXTURE_H
#define TESTS_UNIT_TOOLS_HEALTH_FIXTURE_H

#include "engine/tools/health/health.h"

constexpr uint32_t NODES = 3;
constexpr uint32_t VOTERS = 1u << 1 | 1u << 2 | 1u << 3;

struct world {
    struct config config;
    struct node_answer answers[NODES_MAX];
    struct health health;
};

/* Three sound nodes, led by node 2 in term 5. */
struct world sound(void);

void judge(struct world *w);

bool has_note(const struct world *w, const char *part);

#endif
