/* own_ipv6.c: see own_ipv6.h. */
#include "net/kernel/own_ipv6.h"

#include <arpa/inet.h>
#include <linux/if_addr.h>
#include <stdlib.h>

/* A row has the address, the interface's index, the prefix, the scope, the flags and a name. */
bool own_ipv6_next(struct own_ipv6 *own)
{
    if (own->table == nullptr) {
        own->table = fopen("/proc/thread-self/net/if_inet6", "re");
    }
    if (own->table == nullptr) {
        return false;
    }
    char digits[5][9];
    if (fscanf(own->table, "%8s%8s%8s%8s %*s %*s %*s %8s %15s", digits[0], digits[1], digits[2],
               digits[3], digits[4], own->interface) != 6) {
        (void)fclose(own->table);
        return false;
    }
    uint32_t words[4];
    for (uint32_t i = 0; i < 4; i++) {
        words[i] = htonl((uint32_t)strtoul(digits[i], nullptr, 16));
    }
    struct ipv6 bytes;
    memcpy(&bytes, words, sizeof bytes);
    own->ip = ip_from_v6(bytes);
    unsigned long flags = strtoul(digits[4], nullptr, 16);
    own->state = (flags & IFA_F_DADFAILED) != 0   ? OWN_IPV6_DUPLICATE
                 : (flags & IFA_F_TENTATIVE) != 0 ? OWN_IPV6_TENTATIVE
                                                  : OWN_IPV6_READY;
    return true;
}

struct own_ipv6 own_ipv6_find(struct ip_address ip)
{
    struct own_ipv6 found = {.ip = ip};
    for (struct own_ipv6 own = {}; own_ipv6_next(&own);) {
        if (ip_equal(own.ip, ip) && found.state != OWN_IPV6_READY) {
            found.state = own.state;
            memcpy(found.interface, own.interface, sizeof found.interface);
        }
    }
    return found;
}
