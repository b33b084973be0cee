/* segment.h: an Ethernet segment for one test process: pairs of virtual NICs on a bridge, in a
 * network namespace that ends with the process. Nothing outside of it changes.
 *
 *     p0 to p3, for the ports | b0 to b3 - br0 (the kernel, 10.9.0.100) - b4 | p4, to inject
 *                                                                       - b5 | p5, spare
 */
#ifndef TESTS_DEVICE_SEGMENT_H
#define TESTS_DEVICE_SEGMENT_H

#include <stdint.h>

constexpr uint32_t SEGMENT_KERNEL_IPV4 = 0x0a090064;
constexpr uint32_t SEGMENT_SPARE = 5;

/* Enter a new network namespace and create the segment there. Call it before any thread starts.
 * Returns nullptr, or why it failed; with `needs_root` it fails without root privilege outside. */
const char *segment_open(bool needs_root);

/* Create a pair anew, with this many queues. At first each has one. */
bool segment_pair_replace(uint32_t number, uint32_t queue_count);

/* Run `ip` with these arguments. Returns whether it succeeded. */
bool segment_ip(const char *words);

/* Read what `ip` prints of an interface, without its counters. */
void segment_describe(const char *interface, char *text, uint32_t bytes);

/* Open a packet socket on p4, whose packets reach every port. */
int segment_injector_open(void);

#endif
