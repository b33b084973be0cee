/* start_address.c: `thole start` waits while host names seem stale; see start.h.
 *
 * A container often starts before the name server has its new address. An exit would cost more than
 * this wait, because Kubernetes delays each restart longer than the one before.
 */
#include "engine/tools/start/start.h"

#include "engine/base/clock.h"
#include "engine/config/host_names.h"
#include "engine/tools/cluster/local_log.h"
#include "engine/tools/common/own_node.h"
#include "net/spec.h"

#define PAUSE_NS 250000000u /* Between two lookups. */

/* A node behind a NAT or on a DPDK port may rightly have an address that the kernel lacks. */
static bool is_name_unusable(const struct node_config *config)
{
    const struct config_node *self = config->self;
    bool binds_address = config->spec->kind == NIC_UDP && self->listen.port == 0;
    return self->host[0] != '\0' && !config_host_is_group(self->host) &&
           (self->address.port == 0 || (binds_address && own_node_lacks_address(self->address)));
}

/* The names do not show yet which family the cluster has, and neither does the node's log. */
static bool is_family_open(const struct node_config *config)
{
    return config->self->has_both_families && !local_log_has_family(config->file, config->self);
}

/* `fault` is that of the last lookup. */
static void
print_wait(const struct node_config *config, uint64_t wait_ns, const struct fault *fault)
{
    const struct config_node *self = config->self;
    char address[NIC_ADDRESS_BYTES];
    fprintf(stderr, "node %u waits up to %llu s for ", self->id,
            (unsigned long long)((wait_ns + NS_PER_SEC - 1) / NS_PER_SEC));
    if (!is_name_unusable(config) && is_family_open(config)) {
        fprintf(
            stderr,
            "an IPv4 address of another node, because its own host name has both IPv4 and IPv6\n");
    } else if (!is_name_unusable(config)) {
        fprintf(stderr, "a host name that may be stale: %s\n", fault->text);
    } else if (self->address.port == 0) {
        fprintf(stderr, "its host name %s, which is not found\n", self->host);
    } else {
        fprintf(stderr,
                "its host name %s, which stands for %s, an address that this machine does not "
                "have\n",
                self->host, nic_address_text(self->address, address));
    }
}

int start_find_addresses(struct config *file,
                         const struct node_config *config,
                         uint64_t wait_ns,
                         struct fault *fault)
{
    uint64_t end_ns = clock_now_ns() + wait_ns;
    for (bool is_first = true;; is_first = false) {
        int result = config_host_resolve_anew(file, config->file_path, fault);
        bool may_be_stale =
            is_name_unusable(config) || config_host_may_be_stale(file) || is_family_open(config);
        if (!may_be_stale || clock_now_ns() >= end_ns) {
            return result;
        }
        if (is_first) {
            print_wait(config, wait_ns, fault);
        }
        *fault = (struct fault){0};
        clock_sleep_ns(PAUSE_NS);
    }
}
