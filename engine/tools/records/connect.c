/* connect.c: see connect.h. */
#include "engine/tools/records/connect.h"

#include "engine/base/clock.h"
#include "engine/config/host_watch.h"
#include "engine/tools/cluster/group_agreement.h"
#include "engine/tools/common/command_net.h"
#include "engine/tools/common/groups.h"

#include <errno.h>

int connect_open(const struct thole_settings *settings,
                 const struct thole_setup *setup,
                 struct thole **client,
                 struct fault *fault)
{
    struct thole_setup linked = *setup;
    linked.open_dpdk = shared_port_open;
    linked.by_key = groups_by_key();
    if (group_agreement_check_key(settings->config_path, fault) != 0) {
        return -EINVAL;
    }
    struct thole_settings of_group = *settings;
    of_group.group = groups_current();
    int result = thole_open_with(&of_group, &linked, client, fault);
    if (result != 0) {
        return result;
    }
    result = host_watch_follow(thole_config(*client), fault);
    if (result != 0) {
        thole_close(*client);
    }
    return result;
}

void connect_wait(struct thole *client, int input_fd)
{
    const struct config *config = thole_config(client);
    bool is_lost = thole_misses_node(client);
    for (uint32_t i = 0; i < config->node_count; i++) {
        struct nic_address address;
        host_watch_set_rate(host_watch_of_client(), i,
                            is_lost ? HOST_WATCH_OFTEN : HOST_WATCH_SELDOM);
        if (host_watch_collect(host_watch_of_client(), i, &address)) {
            client_offer_address(thole_core(client), config->nodes[i].id, address);
        }
    }
    struct pollfd input = {.fd = input_fd, .events = POLLIN};
    (void)thole_wait(client, &input, 1, clock_now_ns() + CONNECT_WAIT_MAX_NS);
}
