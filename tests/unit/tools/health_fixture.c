/* health_fixture.c: see health_fixture.h. */

#include "tests/unit/tools/health_fixture.h"

#include "tests/support/answers.h"
#include "tests/support/cmocka.h"
#include "tests/support/settings.h"

#include <string.h>

struct world sound(void)
{
    struct world w = {.config = {.node_count = NODES}};
    for (uint32_t i = 0; i < NODES; i++) {
        bool leads = i == 1;
        w.config.nodes[i].id = (uint8_t)(i + 1);
        w.answers[i] = (struct node_answer){
            .reachable = true,
            .status = {.role = leads ? WIRE_LEADER : WIRE_FOLLOWER,
                       .leader = 2,
                       .durable = true,
                       .bootstrapped = true,
                       .accepts_proposals = leads,
                       .term = 5,
                       .voters = VOTERS},
        };
    }
    return w;
}

void judge(struct world *w)
{
    health_judge(&w->health, &w->config, w->answers);
}

bool has_note(const struct world *w, const char *part)
{
    for (uint32_t i = 0; i < w->health.note_count; i++) {
        if (strstr(w->health.notes[i].text, part) != nullptr) {
            return true;
        }
    }
    return false;
}
