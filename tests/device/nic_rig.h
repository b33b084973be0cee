/* nic_rig.h: opens four ports of one driver on a segment (tests/device/segment.h), or a vhost port
 * and the virtio_user port on it. The test fails if one does not open. */
#ifndef TESTS_DEVICE_NIC_RIG_H
#define TESTS_DEVICE_NIC_RIG_H

#include "net/dpdk/nic_dpdk_port.h"
#include "tests/device/nic_cases.h"

#include <stdint.h>

constexpr uint32_t RIG_PORT = 7000;       /* Of all addresses. */
constexpr uint32_t RIG_POLL_TRIES = 5000; /* Each takes about a millisecond. */
constexpr uint32_t RIG_TEXT_BYTES = 1024;
constexpr uint32_t RIG_SEED = 1;
constexpr int RIG_SKIPPED = 77; /* The exit code of a skipped test. */

/* af_packet, af_xdp, tap or vhost. */
extern const char *rig_driver;

bool rig_is_xdp(void);
bool rig_is_tap(void);

/* vhost and virtio_user: two ports that share memory, without a segment. */
bool rig_is_vhost(void);

uint32_t rig_port_count(void);

void rig_sleep_1ms(void);

/* ---- Ports ---- */

/* The default configuration. */
extern const struct nic_port_config rig_plain;

struct nic_address rig_address(uint32_t port);

/* Open a port. `options` follow the device's name in the spec, and `more` has further settings.
 * Returns 0, or -errno with `fault` set. */
int rig_port_try_open(struct nic **nic,
                      uint32_t port,
                      const char *options,
                      const struct nic_port_config *more,
                      struct fault *fault);
struct nic *rig_port_open(uint32_t port, const char *options, const struct nic_port_config *more);

/* Open port 0 with several queues. Queue N has the UDP port RIG_PORT + N, and accepts the frames
 * whose first four bytes are N. With af_xdp the interface gets `count` queues until the test ends.
 */
void rig_queues_open(struct nic **nics, uint32_t count);

/* Open all ports and let them reach each other; close them. */
void rig_open(struct nic_cases *cases, const struct nic_port_config *more);
void rig_close(const struct nic_cases *cases);

/* Poll all ports `rounds` times, about a millisecond apart, and drop the frames. */
void rig_poll(const struct nic_cases *cases, uint32_t rounds);

/* ---- Tests on a segment (nic_segment.c) ---- */

void segment_case_port_survives_a_link_loss(void **state);
void segment_case_port_survives_a_carrier_loss(void **state);
void segment_case_peer_with_a_new_mac_is_found(void **state);
void segment_case_peer_that_starts_late_is_found(void **state);
void segment_case_silent_neighbour_is_requested_again_and_expires(void **state);
void segment_case_ping_is_answered(void **state);
void segment_case_kernel_socket_and_port_exchange_frames(void **state);
void segment_case_foreign_packets_are_counted_and_do_no_harm(void **state);
void segment_case_one_burst_reaches_a_frame_behind_unwanted_ones(void **state);
void segment_case_interface_in_use_is_refused_with_a_remedy(void **state);
void segment_case_address_of_another_host_is_refused(void **state);
void segment_case_close_restores_the_interface(void **state);

/* ---- Tests of a port with several queues (nic_queues.c) ---- */

void queues_case_each_queue_gets_exactly_its_own_frames(void **state);
void queues_case_every_queue_learns_from_arp_and_one_replies(void **state);
void queues_case_sleeping_owner_wakes_for_a_frame(void **state);
void queues_case_full_inbox_drops_only_its_own_frames(void **state);
void queues_case_closed_queue_holds_back_no_other(void **state);
void queues_case_too_few_queues_are_refused_with_a_remedy(void **state);

#endif
