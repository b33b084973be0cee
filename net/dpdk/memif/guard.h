/* guard.h: keeps DPDK's memif driver from ending the process when the other end of a link leaves.
 *
 * The driver then frees the shared memory on EAL's interrupt
 * thread, and does not wait for threads that send or receive. It offers no callback before that. So
 * while a memif device exists, the interrupt thread waits in an alarm callback of this module. It
 * leaves the callback at intervals to handle its events, and holds a mutex until it is back. Bursts
 * hold the same mutex.
 *
 * That would delay the alarms of an application which uses DPDK itself. So a client needs the guard
 * only for its handshake, and then hides the connection from the driver.
 */
#ifndef NET_DPDK_MEMIF_GUARD_H
#define NET_DPDK_MEMIF_GUARD_H

#include <pthread.h>
#include <stdint.h>

/* Call this before the device starts. Returns the mutex, which the caller holds for every burst,
 * and while it starts, stops or closes the device. */
pthread_mutex_t *memif_guard_add(uint16_t device_id);

/* Call this after the device is closed, before the mutex is released. */
void memif_guard_remove(uint16_t device_id);

/* End the guard of a device that has connected, before its first burst. The driver's descriptor
 * `driver_fd` then becomes one end of a silent socket pair, so the caller must have a copy of it.
 * Call this without the mutex. Returns the other end, to be closed after the device, or -errno. */
int memif_guard_hide_connection(uint16_t device_id, int driver_fd);

#endif
