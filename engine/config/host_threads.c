/* host_threads.c: programs load a configuration with a thread for each host name, so that the waits
 * for slow names do not add up. The library must not refer to this file. */
#include "engine/config/host_names.h"

#include <pthread.h>

static void *run_lookup(void *lookup)
{
    config_host_look_up(lookup);
    return nullptr;
}

void config_hosts_side_by_side(struct host_lookup *lookups, uint32_t count)
{
    ASSERT(count <= NODES_MAX);
    pthread_t threads[NODES_MAX];
    uint32_t started = 0;
    while (started + 1 < count &&
           pthread_create(&threads[started], nullptr, run_lookup, &lookups[started]) == 0) {
        started++;
    }
    config_hosts_in_turn(lookups + started, count - started);
    for (uint32_t i = 0; i < started; i++) {
        (void)pthread_join(threads[i], nullptr);
    }
}

int config_load(struct config *config, const char *path, struct fault *fault)
{
    return config_load_generated(config, path, nullptr, fault);
}

int config_load_generated(struct config *config,
                          const char *path,
                          const char *origin,
                          struct fault *fault)
{
    const struct host_search search = {config_host_list, config_hosts_side_by_side};
    return config_load_with(config, path, origin, search, fault);
}

static void skip_lookups(struct host_lookup *lookups, uint32_t count)
{
    (void)lookups;
    (void)count;
}

int config_load_unresolved(struct config *config, const char *path, struct fault *fault)
{
    const struct host_search search = {config_host_list, skip_lookups};
    return config_load_with(config, path, nullptr, search, fault);
}

int config_host_resolve_anew(struct config *config, const char *path, struct fault *fault)
{
    const struct host_search search = {config_host_list, config_hosts_side_by_side};
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (config->nodes[i].host[0] != '\0') {
            config->nodes[i].address = (struct nic_address){0};
        }
    }
    return config_host_resolve_all(config, path, search, fault);
}
