/* address.c: see address.h. */
#include "net/address.h"

#include <arpa/inet.h>

#define PORT_MAX 65535u

struct reading {
    struct nic_address address;
    bool is_bare;          /* IPv6 without brackets. */
    const char *objection; /* Only after a failure. */
};

static bool object(struct reading *reading, const char *objection)
{
    reading->objection = objection;
    return false;
}

/* Consume a decimal number up to `max`, without leading zeros. */
static bool take_number(const char **text, uint32_t max, uint32_t *number)
{
    const char *c = *text;
    uint32_t value = 0;
    if (*c < '0' || *c > '9' || (*c == '0' && c[1] >= '0' && c[1] <= '9')) {
        return false;
    }
    for (; *c >= '0' && *c <= '9'; c++) {
        value = value * 10 + (uint32_t)(*c - '0');
        if (value > max) {
            return false;
        }
    }
    *text = c;
    *number = value;
    return true;
}

static bool read_port(const char *text, struct reading *reading)
{
    uint32_t port = 0;
    if (*text != '\0' && (*text++ != ':' || !take_number(&text, PORT_MAX, &port) || port == 0)) {
        return false;
    }
    reading->address.port = (uint16_t)port;
    return *text == '\0';
}

static bool accept_ipv4(uint32_t ipv4, struct reading *reading)
{
    reading->address.ipv4 = ipv4;
    return !nic_ipv4_is_group(ipv4) ||
           object(reading, "a node cannot have a multicast or broadcast address");
}

static bool read_ipv4(const char *text, struct reading *reading)
{
    uint32_t ipv4 = 0;
    for (uint32_t i = 0; i < 4; i++) {
        uint32_t byte = 0;
        if ((i > 0 && *text++ != '.') || !take_number(&text, UINT8_MAX, &byte)) {
            return false;
        }
        ipv4 = ipv4 << 8 | byte;
    }
    return read_port(text, reading) && accept_ipv4(ipv4, reading);
}

static bool accept_ipv6(const struct in6_addr *bytes, bool has_zone, struct reading *reading)
{
    struct ipv6 address;
    uint32_t last;
    memcpy(&address, bytes, sizeof address);
    memcpy(&last, &bytes->s6_addr[sizeof address - sizeof last], sizeof last);
    if (IN6_IS_ADDR_LINKLOCAL(bytes)) {
        return object(reading, "a link-local address needs a zone, which differs from machine to "
                               "machine: use a global or a unique local address (fd00::/8)");
    }
    if (IN6_IS_ADDR_MULTICAST(bytes)) {
        return object(reading, "a node cannot have a multicast address");
    }
    if (has_zone) {
        return object(reading, "this address needs no zone: remove the `%` and the name behind it");
    }
    if (IN6_IS_ADDR_V4MAPPED(bytes)) {
        return accept_ipv4(ntohl(last), reading);
    }
    reading->address.ipv4 = ipv6_name(address);
    return reading->address.ipv4 != 0 ||
           object(reading, "this process uses too many IPv6 addresses at once");
}

static bool read_ipv6(const char *text, struct reading *reading)
{
    reading->is_bare = *text != '[';
    text += !reading->is_bare;
    size_t bytes = strcspn(text, "%]");
    const char *end = text + strcspn(text, "]");
    char plain[IPV6_TEXT_BYTES] = "";
    struct in6_addr address;
    memcpy(plain, text, bytes < sizeof plain ? bytes : 0);
    if (reading->is_bare == (*end == ']')) {
        return object(reading, "one of the brackets is missing: write [IPV6]:PORT");
    }
    if (inet_pton(AF_INET6, plain, &address) != 1) {
        return object(reading,
                      reading->is_bare
                          ? "an IPv6 address with a port needs brackets, as in "
                            "[fd00::1]:7001"
                          : "the brackets must hold an IPv6 address, as in [fd00::1]:7001");
    }
    return accept_ipv6(&address, text[bytes] == '%', reading) &&
           read_port(end + !reading->is_bare, reading);
}

static bool read_any(const char *text, struct reading *reading)
{
    uint32_t colon_count = 0;
    for (const char *c = text; *c != '\0'; c++) {
        colon_count += *c == ':';
    }
    bool is_ipv6 = *text == '[' || strstr(text, "::") != NULL || colon_count > 2;
    return is_ipv6 ? read_ipv6(text, reading) : read_ipv4(text, reading);
}

bool nic_address_parse(const char *text, struct nic_address *address)
{
    struct reading reading = {0};
    if (!read_any(text, &reading)) {
        return false;
    }
    *address = reading.address;
    return true;
}

/* The last group of `fd00::1:7001` may be meant as a port, or as a part of the address. */
const char *nic_address_objection(const char *text, bool needs_port)
{
    struct reading reading = {0};
    if (read_any(text, &reading) && needs_port && reading.is_bare) {
        return "an IPv6 address needs brackets and a port, as in [fd00::1]:7001";
    }
    return reading.objection;
}
