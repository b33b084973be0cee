/* nic_entries.h: a test that sends log entries through a port. The product's codec and outbox send
 * them in fragments; the test reassembles and checks them as a follower does. */
#ifndef TESTS_DEVICE_NIC_ENTRIES_H
#define TESTS_DEVICE_NIC_ENTRIES_H

#include "tests/device/nic_cases.h"

/* Send entries from the first port to the second. */
void nic_case_entries_arrive_in_any_number_of_fragments(const struct nic_cases *cases);

#endif
