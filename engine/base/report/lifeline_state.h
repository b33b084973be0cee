/* lifeline_state.h: the values of the item `lifeline`, which says why a node lacks the evidence of
 * engine/node/lifeline/lifeline.h. They are a part of the protocol. */
#ifndef ENGINE_BASE_REPORT_LIFELINE_STATE_H
#define ENGINE_BASE_REPORT_LIFELINE_STATE_H

#include <stdint.h>

/* The last of two voters cannot be elected, so fewer than these need no lifelines. */
constexpr uint32_t LIFELINE_VOTERS_MIN = 3;

enum lifeline_state {
    LIFELINE_WORKS,
    LIFELINE_OFF,         /* By setting or flag. */
    LIFELINE_OWN_ADDRESS, /* Of a DPDK port, so the kernel cannot answer for the node. */
    LIFELINE_NO_LISTENER,
    LIFELINE_NO_CONNECTION, /* To the leader. */
    LIFELINE_STATES
};

#endif
