/* address.c: see address.h. */
#include "net/address.h"

#include <stdlib.h>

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

/* Nothing, or a colon and a decimal number without leading zeros. */
static bool read_port(const char *text, struct reading *reading)
{
    if (*text != ':') {
        return *text == '\0';
    }
    char *end = nullptr;
    unsigned long port = strtoul(text + 1, &end, 10);
    reading->address.port = (uint16_t)port;
    return text[1] >= '1' && text[1] <= '9' && *end == '\0' && port <= UINT16_MAX;
}

static bool accept_ip(bool has_zone, struct reading *reading)
{
    const struct ip_address ip = reading->address.ip;
    if (ip_is_link_local(ip)) {
        return object(reading, "a link-local address needs a zone, which differs from machine to "
                               "machine: use a global or a unique local address (fd00::/8)");
    }
    if (ip_is_group(ip)) {
        return object(reading, ip_is_v6(ip)
                                   ? "a node cannot have a multicast address"
                                   : "a node cannot have a multicast or broadcast address");
    }
    return !has_zone ||
           object(reading, "this address needs no zone: remove the `%` and the name behind it");
}

static bool read_ipv4(const char *text, struct reading *reading)
{
    size_t bytes = strcspn(text, ":");
    return ip_parse_v4(text, bytes, &reading->address.ip) && read_port(text + bytes, reading) &&
           accept_ip(false, reading);
}

static bool read_ipv6(const char *text, struct reading *reading)
{
    reading->is_bare = *text != '[';
    text += !reading->is_bare;
    size_t bytes = strcspn(text, "%]");
    const char *end = text + strcspn(text, "]");
    if (reading->is_bare == (*end == ']')) {
        return object(reading, "one of the brackets is missing: write [IPV6]:PORT");
    }
    if (!ip_parse_v6(text, bytes, &reading->address.ip)) {
        return object(reading,
                      reading->is_bare
                          ? "an IPv6 address with a port needs brackets, as in "
                            "[fd00::1]:7001"
                          : "the brackets must hold an IPv6 address, as in [fd00::1]:7001");
    }
    return accept_ip(text[bytes] == '%', reading) && read_port(end + !reading->is_bare, reading);
}

static bool read_any(const char *text, struct reading *reading)
{
    uint32_t colon_count = 0;
    for (const char *c = text; *c != '\0'; c++) {
        colon_count += *c == ':';
    }
    bool is_ipv6 = *text == '[' || strstr(text, "::") != nullptr || colon_count > 2;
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
