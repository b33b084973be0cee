/* ip.h: an IP address of either family, as a plain value.
 *
 * It is never stored or sent as it is. Frames and files have the number of an IPv4 address, or a
 * struct ipv6.
 */
#ifndef ENGINE_BASE_IP_H
#define ENGINE_BASE_IP_H

#include "engine/base/assert.h"

#include <stdint.h>
#include <string.h>

constexpr uint32_t IP_TEXT_BYTES = 46;

/* The words of an IPv6 address in host byte order, with IPv4 mapped into it (::ffff:a.b.c.d). The
 * third word is stored XOR IP_MAPPED. So zeros are 0.0.0.0, which also stands for no address. */
struct ip_address {
    uint32_t words[4];
};
constexpr uint32_t IP_MAPPED = 0xffff;

/* An initializer for the IPv4 address with this number, such as 0x7f000001. */
#define IP_V4(number)                                                                              \
    {                                                                                              \
        {                                                                                          \
            0, 0, 0, (number)                                                                      \
        }                                                                                          \
    }

constexpr struct ip_address IP_NONE = {};
constexpr struct ip_address IP_V6_ANY = {{0, 0, IP_MAPPED, 0}};
constexpr struct ip_address IP_V6_LOOPBACK = {{0, 0, IP_MAPPED, 1}};

/* The 16 bytes of an IPv6 address, in the order of the network. */
struct ipv6 {
    uint64_t words[2];
};

static inline bool ip_equal(struct ip_address a, struct ip_address b)
{
    return memcmp(&a, &b, sizeof a) == 0;
}

static inline bool ip_is_set(struct ip_address ip)
{
    return !ip_equal(ip, IP_NONE);
}

static inline bool ip_is_v6(struct ip_address ip)
{
    return (ip.words[0] | ip.words[1] | ip.words[2]) != 0;
}

static inline struct ip_address ip_from_v4(uint32_t number)
{
    return (struct ip_address)IP_V4(number);
}

/* Only for an address that is known to be of IPv4. */
static inline uint32_t ip_v4_number(struct ip_address ip)
{
    return ip.words[3];
}

/* The same for any address: 0 for one of IPv6. */
static inline uint32_t ip_to_v4(struct ip_address ip)
{
    return LIKELY(!ip_is_v6(ip)) ? ip_v4_number(ip) : 0;
}

/* These two convert between an address of IPv4 and its mapped form. */
struct ip_address ip_from_v6(struct ipv6 bytes);
struct ipv6 ip_to_v6(struct ip_address ip);

static inline bool ip_same_family(struct ip_address a, struct ip_address b)
{
    return ip_is_v6(a) == ip_is_v6(b);
}

static inline const char *ip_family_name(struct ip_address ip)
{
    return ip_is_v6(ip) ? "IPv6" : "IPv4";
}

/* The address that stands for all addresses of a machine, in the family of `ip`. */
static inline struct ip_address ip_any_like(struct ip_address ip)
{
    return ip_is_v6(ip) ? IP_V6_ANY : IP_NONE;
}

static inline bool ip_is_any(struct ip_address ip)
{
    return ip_equal(ip, ip_any_like(ip));
}

static inline bool ip_is_loopback(struct ip_address ip)
{
    return ip_to_v4(ip) >> 24 == 127 || ip_equal(ip, IP_V6_LOOPBACK);
}

/* Of IPv6: fe80::/10. */
static inline bool ip_is_link_local(struct ip_address ip)
{
    return ip.words[0] >> 22 == 0xfe80 >> 6;
}

/* Whether it is an address of multicast or broadcast. */
bool ip_is_group(struct ip_address ip);

/* Whether a node or a client can have the address. It cannot have that of a group, or one that
 * stands for all. Nor can it have a link-local one of IPv6, because two links may have the same. */
bool ip_is_host(struct ip_address ip);

/* Parse exactly `bytes` of text, as inet_pton() does for the family that each function names. */
MUST_USE bool ip_parse_v4(const char *text, size_t bytes, struct ip_address *ip);
MUST_USE bool ip_parse_v6(const char *text, size_t bytes, struct ip_address *ip);

/* Print it as in "127.0.0.1" or "::1", and return `text`. */
const char *ip_text(struct ip_address ip, char text[IP_TEXT_BYTES]);

#endif
