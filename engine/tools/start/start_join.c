/* start_join.c: `thole start --join` runs `thole member join` beside the node; see start.h.
 *
 * A process of its own keeps the client's lookups, waits and memory out of the node. It ends when
 * the node is a voter, and with the node at the latest.
 */
#include "engine/tools/start/start.h"

#include "engine/os/child.h"

static struct child joiner;

int start_join_begin(const struct node_config *config, struct fault *fault)
{
    char id[8];
    (void)snprintf(id, sizeof id, "%u", config->self->id);
    const char *const argv[] = {
        "thole", "member", "join", id, "--config", config->file_path, nullptr,
    };
    const struct child_config child = {.argv = argv, .program = CHILD_THIS_PROGRAM};
    return child_start(&joiner, &child, fault);
}

void start_join_watch(void)
{
    char text[CHILD_TEXT_BYTES];
    if (joiner.pid != 0 && !joiner.ended && child_has_ended(&joiner) &&
        !child_has_succeeded(&joiner)) {
        fprintf(stderr, "--join has given up: `thole member join` %s\n",
                child_describe_end(&joiner, text));
    }
}
