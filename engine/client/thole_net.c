/* thole_net.c: opens the network port of a client: a kernel socket, or a DPDK port.
 *
 * libthole links no DPDK. It loads libthole-dpdk when a client first asks for such a port. A port
 * that cannot be opened is an error, and never replaced by another.
 */
#define _GNU_SOURCE /* dladdr(), RTLD_DEFAULT */
#include "engine/client/thole_internal.h"

#include "engine/config/host_names.h"
#include "net/udp/nic_socket.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/auxv.h>

#define DPDK_LIBRARY "libthole-dpdk.so.0"
#define DPDK_PACKAGE "libthole-dpdk0"

/* The constructors of a second DPDK would register with the application's, and abort there. A
 * static DPDK that exports no symbols stays apart. */
static bool has_static_dpdk(void)
{
    Dl_info object;
    const void *function = dlsym(RTLD_DEFAULT, "rte_eal_tailq_register");
    return function != nullptr && dladdr(function, &object) != 0 &&
           strstr(object.dli_fname, "librte_eal.so") == nullptr;
}

/* The library beside this one comes first, for a build folder and for a prefix that the dynamic
 * linker does not search. It stays loaded, because DPDK's threads never end. */
static void *load_library(struct fault *fault)
{
    static const char *const names[] = {"$ORIGIN/" DPDK_LIBRARY, DPDK_LIBRARY};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        void *library = dlopen(names[i], RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
        if (library != nullptr) {
            return library;
        }
        const char *cause = dlerror();
        bool lacks_dependency = strstr(cause, DPDK_LIBRARY) == nullptr;
        if (lacks_dependency || i + 1 == sizeof names / sizeof names[0]) {
            fault_set(fault, FAULT_ENVIRONMENT,
                      "a client on a DPDK port needs the library " DPDK_LIBRARY ", which cannot be "
                      "loaded (%.200s). Install its package with",
                      cause);
            fault_remedy(fault, "apt install " DPDK_PACKAGE);
            break;
        }
    }
    return nullptr;
}

static int
open_with_library(struct nic **nic, const struct client_port_config *config, struct fault *fault)
{
    if (has_static_dpdk()) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "this program links DPDK statically, and a client on a DPDK port would load a "
                  "second DPDK, which aborts. Link DPDK's shared libraries, or use the port `udp`");
        return -ENOTSUP;
    }
    void *handle = load_library(fault);
    if (handle == nullptr) {
        return -ENOTSUP;
    }
    const struct client_port_library *library = dlsym(handle, "thole_dpdk_library");
    (void)dlclose(handle);
    if (library == nullptr || strcmp(library->version, thole_version()) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  DPDK_LIBRARY " has version %.32s, and this program's libthole has %s. Install "
                               "the package " DPDK_PACKAGE " of that version",
                  library == nullptr ? "unknown" : library->version, thole_version());
        return -ENOTSUP;
    }
    return library->open(nic, config, fault);
}

static int choose_port(const char *net,
                       const struct thole_setup *setup,
                       struct client_port_config *port,
                       struct fault *fault)
{
    if (setup->net_port != nullptr) {
        *port = *setup->net_port;
        return 0;
    }
    if (!client_port_is_blank(net)) {
        return client_port_parse(net, "settings.net", port, fault);
    }
    int result = client_port_parse(getenv(CLIENT_PORT_VARIABLE), CLIENT_PORT_VARIABLE, port, fault);
    if (result == 0 && port->spec.kind != NIC_UDP && setup->open_dpdk == nullptr &&
        getauxval(AT_SECURE) != 0) {
        fault_set(fault, FAULT_USAGE,
                  "this program has more privileges than its user, so " CLIENT_PORT_VARIABLE
                  " may not choose its port. Unset the variable, and use settings.net");
        return -EPERM;
    }
    return result;
}

bool thole_net_is_dpdk(const char *net, const struct thole_setup *setup)
{
    struct client_port_config port = {0};
    struct fault fault; /* thole_net_open() reports it. */
    return setup->port == nullptr && choose_port(net, setup, &port, &fault) == 0 &&
           port.spec.kind != NIC_UDP;
}

int thole_net_open(struct thole *client,
                   struct mem *mem,
                   const char *net,
                   const struct thole_setup *setup,
                   struct fault *fault)
{
    struct client_port_config port = {0};
    int result = choose_port(net, setup, &port, fault);
    if (result != 0) {
        return result;
    }
    port.frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN;
    for (port.peer_count = 0; port.peer_count < client->config.node_count; port.peer_count++) {
        port.peers[port.peer_count] = client->config.nodes[port.peer_count].address;
    }
    for (uint32_t i = 0; i < port.peer_count && port.spec.kind != NIC_UDP; i++) {
        if (ip_is_v6(port.peers[i].ip)) {
            char text[NIC_ADDRESS_BYTES];
            fault_set(fault, FAULT_USAGE,
                      "a node has the IPv6 address %s, but the port `%s` has only IPv4. Use the "
                      "port `udp`",
                      nic_address_text(port.peers[i], text), nic_kind_name(port.spec.kind));
            return -EINVAL;
        }
    }
    if (port.spec.kind != NIC_UDP) {
        client_port_opener open =
            setup->open_dpdk != nullptr ? setup->open_dpdk : open_with_library;
        return open(&client->nic, &port, fault);
    }
    /* While no host is found, the nodes may have either family. */
    bool takes_both = !ip_is_set(config_host_family(&client->config)) && nic_socket_has_ipv6();
    const struct nic_socket_config socket = {
        .bind.ip = takes_both ? IP_V6_ANY : IP_NONE,
        .peers = port.peers,
        .peer_count = port.peer_count,
        .frame_bytes_min = setup->only_asks ? WIRE_HEAD_BYTES_MAX : port.frame_bytes_min,
        .run_buffers = NIC_RUN_BUFFERS_LIBRARY,
    };
    client->has_socket = true;
    return nic_socket_open(&client->nic, mem, &socket, fault);
}
