/* spec.c: see spec.h. */
#include "net/spec.h"

#include "engine/base/ip.h"
#include <stddef.h>
#include <string.h>

constexpr uint32_t QUEUE_MAX = 63;
constexpr uint32_t MTU_MIN = 576; /* Every IPv4 host accepts packets of this size (RFC 791). */
constexpr uint32_t NUMBER_MAX = 100'000;
constexpr uint32_t VLAN_MAX = 4094; /* IEEE 802.1Q reserves 0 and 4095. */

static_assert(NIC_DEVICE_BYTES == 64, "the form names it");

static const struct {
    const char *name;
    bool has_device;
    bool is_interface; /* `device` must be a valid name of a kernel interface. */
    bool has_segment;  /* It is on an Ethernet segment: mtu, vlan and gateway apply. */
    bool has_queue;
    bool has_force;
} kinds[] = {
    [NIC_RING] = {.name = "ring"},
    [NIC_UDP] = {.name = "udp"},
    [NIC_AF_PACKET] = {"af_packet", true, true, true, false, true},
    [NIC_AF_XDP] = {"af_xdp", true, true, true, true, true},
    [NIC_TAP] = {"tap", true, true, true, false, false},
    [NIC_PCI] = {"pci", true, false, true, false, true},
    [NIC_VDEV] = {"vdev", true, false, false, false, false},
    [NIC_MEMIF] = {"memif", true, false, false, false, false},
    [NIC_VHOST] = {"vhost", true, false, false, false, false},
    [NIC_VIRTIO] = {"virtio", true, false, true, false, false},
};
constexpr uint64_t KIND_COUNT = sizeof(kinds) / sizeof(kinds[0]);

const char *nic_kind_name(enum nic_kind kind)
{
    ASSERT((uint32_t)kind < KIND_COUNT);
    return kinds[kind].name;
}

/* Read a decimal number of exactly `bytes` digits. */
static bool number_read(const char *text, size_t bytes, uint32_t *number)
{
    uint32_t value = 0;
    for (size_t i = 0; i < bytes; i++) {
        if (text[i] < '0' || text[i] > '9') {
            return false;
        }
        value = value * 10 + (uint32_t)(text[i] - '0');
        if (value > NUMBER_MAX) {
            return false;
        }
    }
    *number = value;
    return bytes > 0;
}

/* Read an address and the length of its subnet's prefix, such as 10.0.0.1/24. */
static bool gateway_read(const char *text, size_t bytes, struct nic_spec *spec)
{
    const char *slash = memchr(text, '/', bytes);
    struct ip_address gateway;
    if (slash == nullptr || !ip_parse_v4(text, (size_t)(slash - text), &gateway)) {
        return false;
    }
    spec->gateway_ipv4 = ip_to_v4(gateway);
    return ip_is_set(gateway) &&
           number_read(slash + 1, bytes - (size_t)(slash + 1 - text), &spec->prefix_bits) &&
           spec->prefix_bits >= 1 && spec->prefix_bits <= 32;
}

/* Read one of the options that every port on a segment accepts, at most once. */
static bool segment_option_read(const char *text, size_t bytes, struct nic_spec *spec)
{
    if (bytes > 4 && strncmp(text, "mtu=", 4) == 0) {
        return spec->mtu == 0 && number_read(text + 4, bytes - 4, &spec->mtu) &&
               spec->mtu >= MTU_MIN && spec->mtu <= PORT_MTU_MAX;
    }
    if (bytes > 5 && strncmp(text, "vlan=", 5) == 0) {
        return spec->vlan == 0 && number_read(text + 5, bytes - 5, &spec->vlan) &&
               spec->vlan >= 1 && spec->vlan <= VLAN_MAX;
    }
    return bytes > 8 && strncmp(text, "gateway=", 8) == 0 && spec->gateway_ipv4 == 0 &&
           gateway_read(text + 8, bytes - 8, spec);
}

static bool is_printable(const char *text, size_t bytes)
{
    size_t at = 0;
    while (at < bytes && text[at] > ' ' && text[at] <= '~') {
        at++;
    }
    return at == bytes;
}

/* The whole spec fits `arguments`, so these do, too. */
static bool argument_read(const char *text, size_t bytes, struct nic_spec *spec)
{
    char *end = spec->arguments + strlen(spec->arguments);
    *end = ',';
    memcpy(end + 1, text, bytes);
    return is_printable(text, bytes);
}

/* Read an option without a value, at most once. */
static bool flag_read(const char *text, size_t bytes, const char *name, bool *flag)
{
    bool is_read = !*flag && bytes == strlen(name) && strncmp(text, name, bytes) == 0;
    *flag = *flag || is_read;
    return is_read;
}

static bool option_read(const char *text, size_t bytes, struct nic_spec *spec)
{
    if ((kinds[spec->kind].has_force && flag_read(text, bytes, "force", &spec->force)) ||
        (spec->kind == NIC_AF_XDP && flag_read(text, bytes, "generic", &spec->generic)) ||
        (spec->kind == NIC_VIRTIO && flag_read(text, bytes, "server", &spec->server))) {
        return true;
    }
    if (kinds[spec->kind].has_queue && bytes > 2 && strncmp(text, "q=", 2) == 0) {
        spec->has_queue = true;
        return number_read(text + 2, bytes - 2, &spec->queue) && spec->queue <= QUEUE_MAX;
    }
    if (spec->kind == NIC_PCI && bytes > 4 && strncmp(text, "arg=", 4) == 0) {
        return argument_read(text + 4, bytes - 4, spec);
    }
    return kinds[spec->kind].has_segment && segment_option_read(text, bytes, spec);
}

static bool device_read(const char *text, size_t bytes, struct nic_spec *spec)
{
    bool is_interface = kinds[spec->kind].is_interface;
    if (bytes == 0 || bytes >= NIC_DEVICE_BYTES ||
        (is_interface && bytes >= INTERFACE_NAME_BYTES)) {
        return false;
    }
    if (!is_printable(text, bytes) || (is_interface && memchr(text, '/', bytes) != nullptr)) {
        return false;
    }
    memcpy(spec->device, text, bytes);
    spec->device[bytes] = '\0';
    return !is_interface || (strcmp(spec->device, ".") != 0 && strcmp(spec->device, "..") != 0);
}

/* Read what follows the colon: the device and its options. */
static bool rest_read(const char *text, struct nic_spec *spec)
{
    size_t bytes = spec->kind == NIC_VDEV ? strlen(text) : strcspn(text, ",");
    if (!device_read(text, bytes, spec)) {
        return false;
    }
    text += bytes;
    while (*text == ',') {
        text++;
        bytes = strcspn(text, ",");
        if (!option_read(text, bytes, spec)) {
            return false;
        }
        text += bytes;
    }
    ASSERT(*text == '\0');
    return true;
}

bool nic_spec_parse(const char *text, struct nic_spec *spec)
{
    if (strlen(text) >= NIC_SPEC_BYTES) {
        return false;
    }
    for (uint32_t kind = 0; kind < KIND_COUNT; kind++) {
        size_t bytes = strlen(kinds[kind].name);
        if (strncmp(text, kinds[kind].name, bytes) != 0) {
            continue;
        }
        *spec = (struct nic_spec){.kind = (enum nic_kind)kind};
        if (!kinds[kind].has_device) {
            return text[bytes] == '\0';
        }
        return text[bytes] == ':' && rest_read(text + bytes + 1, spec);
    }
    return false;
}
