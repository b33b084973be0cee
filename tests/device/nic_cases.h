/* nic_cases.h: tests of the contract of net/nic.h, for every kind of port.
 *
 * A case gets open ports that can reach each other, and leaves no frame waiting unless it says so.
 * Sent frames may still be in flight, so receivers poll a limited number of times.
 */
#ifndef TESTS_DEVICE_NIC_CASES_H
#define TESTS_DEVICE_NIC_CASES_H

#include "net/nic.h"

constexpr uint32_t NIC_CASES_PORTS = 4;

struct nic_cases {
    struct nic *nics[NIC_CASES_PORTS];
    uint32_t count;     /* 2 or NIC_CASES_PORTS; 0 stands for the latter. */
    bool in_order;      /* Frames arrive in order, which the contract does not promise. */
    bool not_to_itself; /* A port cannot send to itself, as on a segment. */
    uint32_t storm_rounds;
    void (*thread_enter)(void); /* For each thread of a case; nullptr: nothing to do. */
    void (*thread_leave)(void);
};

/* Receive one frame. The test fails if none arrives. */
void nic_case_receive(struct nic *nic, struct nic_frame *frame);

/* Receive and release all waiting frames. */
void nic_case_drain(const struct nic_cases *cases);

void nic_case_fill(uint8_t *bytes, uint32_t count, uint32_t salt);

/* Send frames until every port has reached every other one. On a segment the first frames are lost,
 * because the MAC address is still unknown. */
void nic_case_connect(const struct nic_cases *cases);

/* Frames of every size arrive unchanged. */
void nic_case_frames_of_every_size_arrive(const struct nic_cases *cases);
void nic_case_mixed_burst_reaches_each_destination(const struct nic_cases *cases);

/* Send more frames than fit, to a port that is not polled. Some are lost, none is corrupted, the
 * counters are correct, and afterwards the port works as before. */
void nic_case_port_recovers_from_an_overflow(const struct nic_cases *cases);

/* Returns the number of frames that were sent and not received. Some may still wait at the
 * ports. */
uint64_t nic_case_two_threads_send_to_each_other(const struct nic_cases *cases, uint64_t seed);

#endif
