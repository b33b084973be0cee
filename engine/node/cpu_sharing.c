/* cpu_sharing.c: see cpu_sharing.h. */
#include "engine/node/cpu_sharing.h"

#include "engine/base/min_max.h"

void cpu_sharing_init(struct cpu_sharing *sharing, bool limited)
{
    *sharing = (struct cpu_sharing){
        .limited = limited,
        .always = limited,
        .stay_ns = CPU_SHARING_STAY_MIN_NS,
    };
}

void cpu_sharing_pause(struct cpu_sharing *sharing, uint64_t now_ns)
{
    if (sharing->limited) {
        return; /* The loops have not moved, or the pause has another cause. */
    }
    if (now_ns - sharing->pauses_since_ns > CPU_SHARING_PAUSES_NS) {
        sharing->pauses_since_ns = now_ns;
        sharing->pauses = 0;
    }
    sharing->pauses++;
    if (sharing->pauses == CPU_SHARING_PAUSES) {
        sharing->pauses = 0;
        sharing->limited = true;
        sharing->separate_ns = now_ns + sharing->stay_ns;
        uint64_t longer_ns = 2 * sharing->stay_ns;
        sharing->stay_ns = min_u64(longer_ns, CPU_SHARING_STAY_MAX_NS);
    }
}

void cpu_sharing_step(struct cpu_sharing *sharing, uint64_t now_ns)
{
    if (!sharing->always && now_ns >= sharing->separate_ns) {
        sharing->limited = false;
    }
    sharing->together = sharing->limited && now_ns < sharing->concurrent_until_ns;
}
