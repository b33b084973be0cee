/* host_names.c: see host_names.h. */
#include "engine/config/host_names.h"

#include "engine/base/clock.h"
#include "engine/base/text/ascii.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define PORT_MAX             65535u
#define HOST_PAUSE_NS        250000000
#define OWN_HOST_PATIENCE_NS 5000000000ull

bool config_host_parse(const char *text, char host[CONFIG_HOST_BYTES], uint16_t *port)
{
    const char *colon = strrchr(text, ':');
    size_t bytes = colon == NULL ? 0 : (size_t)(colon - text);
    size_t known =
        strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_");
    bool is_number = strspn(text, "0123456789.") == bytes; /* It is a malformed IPv4 address. */
    if (bytes == 0 || bytes >= CONFIG_HOST_BYTES || known != bytes || is_number || text[0] == '-' ||
        text[0] == '.') {
        return false;
    }
    uint32_t number = 0;
    const char *digit = colon + 1;
    for (; *digit >= '0' && *digit <= '9' && number <= PORT_MAX; digit++) {
        number = number * 10 + (uint32_t)(*digit - '0');
    }
    if (*digit != '\0' || number == 0 || number > PORT_MAX || colon[1] == '0') {
        return false;
    }
    memcpy(host, text, bytes);
    host[bytes] = '\0';
    *port = (uint16_t)number;
    return true;
}

/* Whether to prefer the address `a` of a host to `b`, which may be 0. */
static bool is_better(uint32_t a, uint32_t b)
{
    bool a_local = nic_is_loopback(a);
    bool b_local = nic_is_loopback(b);
    return b == 0 || (a_local != b_local ? b_local : a < b);
}

int config_host_resolve(const char *host, uint32_t known, uint32_t *ipv4)
{
    const struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_DGRAM};
    struct addrinfo *list = NULL;
    int result = getaddrinfo(host, NULL, &hints, &list);
    if (result != 0) {
        return result;
    }
    bool kept = false;
    uint32_t best = 0;
    for (const struct addrinfo *one = list; one != NULL; one = one->ai_next) {
        struct sockaddr_in address;
        ASSERT(one->ai_addrlen == sizeof address);
        memcpy(&address, one->ai_addr, sizeof address);
        uint32_t found = ntohl(address.sin_addr.s_addr);
        kept = kept || (found != 0 && found == known);
        best = found != 0 && is_better(found, best) ? found : best;
    }
    freeaddrinfo(list);
    *ipv4 = kept ? known : best;
    return best != 0 ? 0 : EAI_NONAME;
}

/* Whether a host name such as "db1.example" is that of this machine, "db1". */
static bool is_own_name(const char *host)
{
    char own[CONFIG_HOST_BYTES] = "";
    if (gethostname(own, sizeof own - 1) != 0) {
        return false;
    }
    size_t bytes = strcspn(own, ".");
    return bytes > 0 && strcspn(host, ".") == bytes && strncmp(own, host, bytes) == 0;
}

/* Refuse two nodes with the same address. The parser has compared those without a host name. */
static int check_addresses(const struct config *config, const char *path, struct fault *fault)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        for (uint32_t k = 0; k < i && node->address.port != 0; k++) {
            const struct config_node *other = &config->nodes[k];
            if (nic_address_equal(node->address, other->address)) {
                const struct config_node *named = node->host[0] != '\0' ? node : other;
                fault_set(fault, FAULT_USAGE,
                          "%.200s:%u: [node %u] has the same address as [node %u]: `%.60s` is "
                          "%u.%u.%u.%u",
                          path, named->address_line, node->id, other->id, named->host,
                          node->address.ipv4 >> 24, node->address.ipv4 >> 16 & 255u,
                          node->address.ipv4 >> 8 & 255u, node->address.ipv4 & 255u);
                return -EINVAL;
            }
        }
    }
    return 0;
}

bool config_host_may_be_stale(const struct config *config)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *node = &config->nodes[i];
        for (uint32_t k = 0; k < i && node->host[0] != '\0' && node->address.port != 0; k++) {
            const struct config_node *other = &config->nodes[k];
            if (other->host[0] != '\0' && strcasecmp(node->host, other->host) != 0 &&
                nic_address_equal(node->address, other->address)) {
                return true;
            }
        }
    }
    return false;
}

/* A node cannot start without its own name, and the name server may start later than the node. */
void config_host_look_up(const struct host_lookup *lookup)
{
    const struct timespec pause = {.tv_nsec = HOST_PAUSE_NS};
    struct config_node *node = lookup->node;
    uint64_t until_ns = is_own_name(node->host) ? clock_now_ns() + OWN_HOST_PATIENCE_NS : 0;
    uint32_t ipv4 = 0;
    while ((node->host_error = lookup->resolve(node->host, 0, &ipv4)) == EAI_AGAIN &&
           clock_now_ns() < until_ns) {
        (void)nanosleep(&pause, NULL);
    }
    if (node->host_error == 0) {
        node->address = (struct nic_address){.ipv4 = ipv4, .port = node->port};
    }
}

void config_hosts_in_turn(struct host_lookup *lookups, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        config_host_look_up(&lookups[i]);
    }
}

int config_host_resolve_all(struct config *config,
                            const char *path,
                            struct host_search search,
                            struct fault *fault)
{
    struct host_lookup lookups[NODES_MAX];
    uint32_t count = 0;
    for (struct config_node *node = config->nodes; node < config->nodes + config->node_count;
         node++) {
        if (node->host[0] != '\0' && node->address.port == 0) {
            lookups[count++] = (struct host_lookup){node, search.resolve};
        }
    }
    search.run(lookups, count);
    return check_addresses(config, path, fault);
}

void config_host_fault(const struct config_node *node, struct fault *fault)
{
    ASSERT(node->host_error != 0);
    fault_set(
        fault, node->host_error == EAI_AGAIN ? FAULT_UNAVAILABLE : FAULT_ENVIRONMENT,
        "the host %.100s of [node %u], line %u of the configuration, is not found: %s. Check it "
        "with `getent ahostsv4 %.100s`; a host in /etc/hosts needs no name server",
        node->host, node->id, node->address_line, gai_strerror(node->host_error), node->host);
}

int config_host_check_self(const struct config *config,
                           const struct config_node *self,
                           struct fault *fault)
{
    if (self->address.port == 0) {
        config_host_fault(self, fault);
        return -EDESTADDRREQ;
    }
    if (self->host[0] == '\0' || !nic_is_loopback(self->address.ipv4)) {
        return 0;
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct nic_address other = config->nodes[i].address;
        if (other.port != 0 && !nic_is_loopback(other.ipv4)) {
            fault_set(
                fault, FAULT_ENVIRONMENT,
                "this machine's host name %.100s, line %u of the configuration, has the address "
                "%u.%u.%u.%u here, which node %u cannot reach: write the machine's address on the "
                "network in /etc/hosts",
                self->host, self->address_line, self->address.ipv4 >> 24,
                self->address.ipv4 >> 16 & 255u, self->address.ipv4 >> 8 & 255u,
                self->address.ipv4 & 255u, config->nodes[i].id);
            return -EHOSTUNREACH;
        }
    }
    return 0;
}

bool config_resolve_address(const char *text, struct nic_address *address)
{
    char plain[CONFIG_HOST_BYTES + 8];
    char host[CONFIG_HOST_BYTES];
    struct nic_address found = {0};
    if (!ascii_text(text, plain, sizeof plain)) {
        return false;
    }
    if (config_parse_address(plain, address)) {
        return true;
    }
    if (!config_host_parse(plain, host, &found.port) ||
        config_host_resolve(host, 0, &found.ipv4) != 0) {
        return false;
    }
    *address = found;
    return true;
}
