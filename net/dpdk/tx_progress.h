/* tx_progress.h: decides from a port's counts whether it has stopped sending. Pure.
 *
 * A driver accepts packets until its ring is full, which can take minutes in an idle cluster. So
 * the NIC's own count decides, once it has been seen to rise. Only checks are counted, not time,
 * so that a pause of the process proves nothing.
 */
#ifndef NET_DPDK_TX_PROGRESS_H
#define NET_DPDK_TX_PROGRESS_H

#include "engine/base/limits.h"

#include <stdint.h>

/* Packets since the port was opened. */
struct tx_sample {
    uint64_t offered;
    uint64_t accepted; /* By the driver. */
    uint64_t sent;     /* As the driver or the NIC counts; 0: it does not. */
    bool is_link_up;
    bool is_sending; /* The driver has not returned yet. That of af_xdp retries without a limit. */
};

struct tx_progress {
    struct tx_sample last;
    uint32_t mute_checks; /* With new offers, since the port last sent something. */
};

/* Returns false if the port has been given packets in PORT_MUTE_CHECKS checks, and has sent none
 * since the first of them although its link was up. */
static inline bool tx_progress_check(struct tx_progress *progress, const struct tx_sample *sample)
{
    const struct tx_sample *last = &progress->last;
    bool has_sent =
        sample->sent != 0 ? sample->sent != last->sent : sample->accepted != last->accepted;
    if (has_sent || !sample->is_link_up) {
        progress->mute_checks = 0;
    } else if (sample->offered != last->offered || sample->is_sending) {
        progress->mute_checks++;
    }
    progress->last = *sample;
    return progress->mute_checks < PORT_MUTE_CHECKS;
}

#endif
