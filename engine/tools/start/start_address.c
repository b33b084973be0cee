/* start_address.c: `thole start` waits until its address is usable; see start.h.
 *
 * A container often starts before the name server has its new address. An exit would cost more than
 * this wait, because Kubernetes delays each restart longer than the one before.
 */
#include "engine/tools/start/start.h"

#include "engine/base/clock.h"
#include "engine/config/host_names.h"
#include "engine/tools/cluster/local_log.h"
#include "engine/tools/common/own_address.h"
#include "net/kernel/own_ipv6.h"
#include "net/spec.h"

constexpr uint32_t PAUSE_NS = 250'000'000; /* Between two lookups. */

/* Linux looks for a duplicate for a second or two, but only once the link is up. */
constexpr uint64_t TENTATIVE_WAIT_NS = 30 * NS_PER_SEC;
constexpr uint64_t TENTATIVE_PAUSE_NS = 20 * NS_PER_MS;

/* A node behind a NAT or on a DPDK port may rightly have an address that the kernel lacks. */
static bool binds_address(const struct node_config *config)
{
    return config->spec->kind == NIC_UDP && config->self->listen.port == 0;
}

static bool is_name_unusable(const struct node_config *config)
{
    const struct config_node *self = config->self;
    return self->host[0] != '\0' && !config_host_is_group(self->host) &&
           (self->address.port == 0 ||
            (binds_address(config) && own_address_is_missing(self->address.ip)));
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

/* The port explains an address that is still tentative afterwards. */
static void await_own_ipv6(const struct node_config *config)
{
    const struct ip_address ip = config_listen_address(config->self, config->spec->kind).ip;
    if (!ip_is_v6(ip) || own_ipv6_find(ip).state != OWN_IPV6_TENTATIVE) {
        return;
    }
    char text[IP_TEXT_BYTES];
    fprintf(stderr, "node %u waits up to %llu s for its address %s, which is still tentative\n",
            config->self->id, (unsigned long long)(TENTATIVE_WAIT_NS / NS_PER_SEC),
            ip_text(ip, text));
    uint64_t end_ns = clock_now_ns() + TENTATIVE_WAIT_NS;
    while (own_ipv6_find(ip).state == OWN_IPV6_TENTATIVE && clock_now_ns() < end_ns) {
        clock_sleep_ns(TENTATIVE_PAUSE_NS);
    }
}

static void print_choice(const struct config_node *self)
{
    char text[OWN_ADDRESS_TEXT_BYTES];
    if (self->host_address_count > 1) {
        fprintf(stderr,
                "the host %s has several addresses here. Node %u uses %s. If the other machines "
                "find another one, give this machine's name only that one in /etc/hosts\n",
                self->host, self->id, own_address_describe(self, text));
    }
}

/* Choose among the addresses of the local nodes. Only a node that binds its own must be certain. */
static enum own_choice choose_addresses(struct config *file, const struct node_config *config)
{
    enum own_choice own = OWN_CHOICE_CERTAIN;
    for (struct config_node *node = file->nodes; node < file->nodes + file->node_count; node++) {
        const enum own_choice choice = own_address_choose_one(file, node);
        own = node == config->self && binds_address(config) ? choice : own;
    }
    return own;
}

int start_find_addresses(struct config *file,
                         const struct node_config *config,
                         uint64_t wait_ns,
                         struct fault *fault)
{
    uint64_t end_ns = clock_now_ns() + wait_ns;
    for (bool is_first = true;; is_first = false) {
        int result = config_host_resolve_anew(file, config->file_path, fault);
        const enum own_choice choice = choose_addresses(file, config);
        if (result == 0 && choice == OWN_CHOICE_OPEN) {
            result =
                fault_set(fault, FAULT_UNAVAILABLE,
                          "%.100s has several addresses here, and no other node has an address "
                          "and a route that would show the right one. Check the other hosts "
                          "with `getent ahosts`, or set `listen`",
                          config->self->host);
        }
        bool may_be_stale = is_name_unusable(config) || config_host_may_be_stale(file) ||
                            is_family_open(config) || choice == OWN_CHOICE_OPEN;
        if (!may_be_stale || clock_now_ns() >= end_ns) {
            if (result == 0 && choice == OWN_CHOICE_GUESSED) {
                own_address_learn(file, &file->nodes[config->self - file->nodes]);
            }
            if (result == 0) {
                print_choice(config->self);
                await_own_ipv6(config);
            }
            return result;
        }
        if (is_first) {
            print_wait(config, wait_ns, fault);
        }
        *fault = (struct fault){0};
        clock_sleep_ns(PAUSE_NS);
    }
}
