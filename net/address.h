/* address.h: reads the IP addresses that people type and that nodes report. */
#ifndef NET_ADDRESS_H
#define NET_ADDRESS_H

#include "net/nic.h"

/* Parse IPV4 or [IPV6], each with or without :PORT, or IPV6 alone. A missing port gives 0, and an
 * address that is mapped from IPv4 gives that of IPv4. False: the text has another form, or no node
 * can have the address. `0.0.0.0` and `::` are accepted. */
MUST_USE bool nic_address_parse(const char *text, struct nic_address *address);

/* Why no node can have the address in `text`, as the end of a sentence; nullptr: nothing is wrong
 * with it, or it does not resemble an IP address. */
const char *nic_address_objection(const char *text, bool needs_port);

#endif
