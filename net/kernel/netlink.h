/* netlink.h: what the kernel reports over netlink about one interface, for net/kernel/survey.c.
 *
 * The caller sets `found->interface.index`. What the kernel does not report stays as it is. Nothing
 * here changes the kernel or needs a privilege. Only netlink.c uses libmnl.
 */
#ifndef NET_KERNEL_NETLINK_H
#define NET_KERNEL_NETLINK_H

#include "net/kernel/survey.h"

struct nlmsghdr;

/* Read kind, queues, statistics, and the mode of the attached XDP program. */
void netlink_link_read(struct survey_interface *found);

/* Read the driver's XDP features, which kernels report from 6.3 on. */
void netlink_xdp_features_read(struct survey_interface *found);

/* Parse the reply that netlink_link_read() gets; `found` is a struct survey_interface. Parsing ends
 * at an attribute whose length does not fit into the message. Returns MNL_CB_OK. */
int netlink_link_parse(const struct nlmsghdr *reply, void *found);

#endif
