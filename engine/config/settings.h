/* settings.h: the numbers of a configuration that a replica gets unchanged.
 *
 * Each has a member here, and a row in schema.c with its default and limits. Only the founding
 * delay comes from flags instead. This file must not know how they are parsed or used.
 */
#ifndef ENGINE_CONFIG_SETTINGS_H
#define ENGINE_CONFIG_SETTINGS_H

#include <stdint.h>

#define CONFIG_SETTINGS_MEMBERS                                                                    \
    uint64_t retention_bytes;     /* Of the node's file; 0: no limit. */                           \
    uint64_t retention_age_ns;    /* Likewise. */                                                  \
    uint64_t small_entries_per_s; /* That a leader seals at most; 0: no limit. */                  \
    uint64_t founding_delay_ns;   /* No new log begins so soon after the start. */                 \
    uint64_t election_min_ns;                                                                      \
    uint64_t election_max_ns;                                                                      \
    uint64_t heartbeat_ns;                                                                         \
    uint64_t disk_stall_ns;       /* A leader steps down if a disk request takes longer. */        \
    uint64_t catchup_bytes_per_s; /* How fast one peer may gain on the log. */                     \
    uint64_t scrub_bytes_per_s;   /* Of the background check of the log; 0: no check. */           \
    uint64_t scrub_every_ns       /* From the start of one such check to the next. */

struct config_settings {
    CONFIG_SETTINGS_MEMBERS;
};

/* Embeds the settings in a struct: each is a direct member, and `settings` names all of them. */
#define CONFIG_SETTINGS                                                                            \
    union {                                                                                        \
        struct {                                                                                   \
            CONFIG_SETTINGS_MEMBERS;                                                               \
        };                                                                                         \
        struct config_settings settings;                                                           \
    }

#endif
