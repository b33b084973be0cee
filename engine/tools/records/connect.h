/* connect.h: runs a client of the library for a command, and follows the host names of its
 * configuration. The library cannot do that itself, because it starts no threads. */
#ifndef ENGINE_TOOLS_RECORDS_CONNECT_H
#define ENGINE_TOOLS_RECORDS_CONNECT_H

#include "engine/client/thole_embed.h"

/* A command polls its client at least this often, so that it learns new addresses and members. */
constexpr uint32_t CONNECT_WAIT_MAX_NS = MEMBERS_REFRESH_NS;

/* Like thole_open_with(). */
MUST_USE int connect_open(const struct thole_settings *settings,
                          const struct thole_setup *setup,
                          struct thole **client,
                          struct fault *fault);

/* Wait until thole_step() is due, or `input_fd` is readable; -1: no input. */
void connect_wait(struct thole *client, int input_fd);

#endif
