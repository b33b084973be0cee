/* fitness.h: why a node must not lead (engine/replica/status/health.c). */
#ifndef ENGINE_BASE_FITNESS_H
#define ENGINE_BASE_FITNESS_H

enum fitness {
    FITNESS_FIT,
    FITNESS_STALLED,        /* Its disk stalls. */
    FITNESS_LACKS_SESSIONS, /* Its log has discarded entries without a trim. */
    FITNESS_TOO_SMALL,      /* Its log has no room to restate the sessions. */
    FITNESS_UNSETTLED,      /* It is not sure to which cluster or history it belongs. */
    FITNESS_DAMAGED,        /* As leader it could not read an entry that its quorum needs. */
    FITNESS_FULL,           /* As leader it had no room for a position that frees the log. */
    FITNESS_NOT_PERMITTED,  /* It knows of no log, and has no permission to begin one. */
};

#endif
