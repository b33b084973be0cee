/* client_port.c: see client_port.h. */
#include "net/client_port.h"

#include "engine/base/min_max.h"

#include <errno.h>
#include <strings.h>

#define BLANKS         " \t\r\n"
#define ADDRESS_OPTION "address="
constexpr uint32_t LINK_IPV4 = 0xc612fffe; /* 198.18.255.254, from a range that is never routed. */

#define FORM                                                                                       \
    "udp, memif:PATH or vhost:PATH, or one of af_packet:IF, af_xdp:IF, pci:BDF, tap:NAME, "        \
    "virtio:PATH and vdev:RAW with ,address=A.B.C.D and a node's options. The device or path "     \
    "has at most 63 characters, and no blank"

/* A text while it is divided into a spec and an address. */
struct parts {
    char spec[NIC_SPEC_BYTES];
    const char *address; /* Within the text. nullptr: it has none. */
    size_t address_bytes;
};

bool client_port_is_blank(const char *text)
{
    return text == nullptr || text[strspn(text, BLANKS)] == '\0';
}

/* Add a field of the text, which followed `separator`. The kind and the options may have any case,
 * but a device and the arguments of a driver keep theirs. */
static bool add_field(struct parts *parts, const char *separator, const char *field, size_t bytes)
{
    size_t name_bytes = strlen(ADDRESS_OPTION);
    if (*separator == ',' && strncasecmp(field, ADDRESS_OPTION, name_bytes) == 0) {
        bool is_first = parts->address == nullptr;
        parts->address = field + name_bytes;
        parts->address_bytes = bytes - name_bytes;
        return is_first;
    }
    size_t used = strlen(parts->spec);
    if (used + strlen(separator) + bytes >= sizeof parts->spec) {
        return false;
    }
    bool keeps_case = *separator == ':' || strncmp(parts->spec, "vdev:", strlen("vdev:")) == 0;
    char *copy = memcpy(stpcpy(parts->spec + used, separator), field, bytes);
    for (char *c = copy; !keeps_case && *c != '\0' && *c != '='; c++) {
        *c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;
    }
    return true;
}

/* Blanks around the first colon and around commas are dropped. */
static bool divide(const char *text, struct parts *parts)
{
    for (const char *separator = "";;) {
        text += strspn(text, BLANKS);
        size_t bytes = strcspn(text, *separator == '\0' ? ":," : ",");
        const char *end = text + bytes;
        while (bytes > 0 && strchr(BLANKS, text[bytes - 1]) != nullptr) {
            bytes--;
        }
        if (!add_field(parts, separator, text, bytes)) {
            return false;
        }
        if (*end == '\0') {
            return true;
        }
        separator = *end == ':' ? ":" : ",";
        text = end + 1;
    }
}

static bool read_address(const struct parts *parts, uint32_t *ipv4)
{
    struct ip_address ip;
    bool is_valid = ip_parse_v4(parts->address, parts->address_bytes, &ip);
    *ipv4 = ip_to_v4(ip);
    return is_valid && *ipv4 >> 24 != 0 && !ip_is_group(ip);
}

/* Returns what is wrong with the text, or nullptr. */
static const char *parse(const char *text, struct client_port_config *config)
{
    struct parts parts = {0};
    if (!divide(text, &parts) || !nic_spec_parse(parts.spec, &config->spec) ||
        config->spec.kind == NIC_RING) {
        return "is no port of a client. Give " FORM;
    }
    if (config->spec.kind == NIC_UDP) {
        return parts.address == nullptr ? nullptr : "uses the kernel's address. Remove ,address=";
    }
    if (parts.address != nullptr && !read_address(&parts, &config->ipv4)) {
        return "has a wrong address. Give the IPv4 address of one host, without a port or a "
               "prefix length, as in ,address=10.0.0.9";
    }
    if (config->ipv4 == 0 && nic_kind_is_direct(config->spec.kind)) {
        config->ipv4 = LINK_IPV4;
    }
    return config->ipv4 != 0 ? nullptr
                             : "lacks the client's address. Add ,address=A.B.C.D with a free "
                               "address of the nodes' network, which no kernel has";
}

int client_port_parse(const char *text,
                      const char *source,
                      struct client_port_config *config,
                      struct fault *fault)
{
    text = client_port_is_blank(text) ? "udp" : text + strspn(text, BLANKS);
    const char *mistake = parse(text, config);
    if (mistake == nullptr) {
        return 0;
    }
    size_t bytes = strcspn(text, "\r\n");
    fault_set(fault, FAULT_USAGE, "%s: `%.*s` %s", source, (int)min_u64(bytes, NIC_SPEC_BYTES),
              text, mistake);
    return -EINVAL;
}
