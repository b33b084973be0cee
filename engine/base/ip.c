/* ip.c: see ip.h. */
#include "engine/base/ip.h"

#include <arpa/inet.h>

static_assert(IP_TEXT_BYTES == INET6_ADDRSTRLEN, "any address fits");

struct ip_address ip_from_v6(struct ipv6 bytes)
{
    uint32_t words[4];
    memcpy(words, &bytes, sizeof words);
    return (struct ip_address){
        {ntohl(words[0]), ntohl(words[1]), ntohl(words[2]) ^ IP_MAPPED, ntohl(words[3])}};
}

struct ipv6 ip_to_v6(struct ip_address ip)
{
    const uint32_t words[] = {htonl(ip.words[0]), htonl(ip.words[1]),
                              htonl(ip.words[2] ^ IP_MAPPED), htonl(ip.words[3])};
    struct ipv6 bytes;
    memcpy(&bytes, words, sizeof bytes);
    return bytes;
}

/* ff00::/8, 224.0.0.0/4 or 255.255.255.255. */
bool ip_is_group(struct ip_address ip)
{
    return ip.words[0] >> 24 == 0xff || ip_to_v4(ip) >> 28 == 0xe || ip_to_v4(ip) == UINT32_MAX;
}

bool ip_is_host(struct ip_address ip)
{
    return !ip_is_any(ip) && !ip_is_group(ip) && !ip_is_link_local(ip);
}

static bool parse(int family, const char *text, size_t bytes, void *address)
{
    char ended[IP_TEXT_BYTES] = "";
    memcpy(ended, text, bytes < sizeof ended ? bytes : 0);
    return inet_pton(family, ended, address) == 1;
}

bool ip_parse_v4(const char *text, size_t bytes, struct ip_address *ip)
{
    struct in_addr address = {};
    bool is_valid = parse(AF_INET, text, bytes, &address);
    *ip = ip_from_v4(ntohl(address.s_addr));
    return is_valid;
}

bool ip_parse_v6(const char *text, size_t bytes, struct ip_address *ip)
{
    struct ipv6 address = {};
    bool is_valid = parse(AF_INET6, text, bytes, &address);
    *ip = ip_from_v6(address);
    return is_valid;
}

const char *ip_text(struct ip_address ip, char text[IP_TEXT_BYTES])
{
    const struct ipv6 v6 = ip_to_v6(ip);
    const struct in_addr v4 = {htonl(ip_to_v4(ip))};
    return ip_is_v6(ip) ? inet_ntop(AF_INET6, &v6, text, IP_TEXT_BYTES)
                        : inet_ntop(AF_INET, &v4, text, IP_TEXT_BYTES);
}
