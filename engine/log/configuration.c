/* configuration.c: see configuration.h. */
#include "engine/log/configuration.h"

#include "engine/base/entry.h"
#include "engine/base/text/ascii.h"
#include "engine/raft/quorum.h"

#include <string.h>

struct member_layout {
    uint64_t id;
    uint64_t store;
};

struct fixed_layout {
    uint64_t voters;
    uint64_t outgoing;
    uint64_t learners;
    uint32_t member_count;
    uint32_t level; /* 0: LEVEL_FIRST. */
    struct member_layout members[NODES_MAX];
};
static_assert(sizeof(struct fixed_layout) == CONFIGURATION_FIXED_BYTES, "no padding");

/* From LEVEL_MEMBERS on. The addresses follow, each after its length in two bytes, and then from
 * LEVEL_RETENTION on the retention. */
struct extension_layout {
    uint64_t index;
    uint64_t log_id;
};

struct retention_layout {
    uint64_t bytes;
    uint64_t age_ns;
};

uint32_t configuration_level(const struct raft_configuration *configuration)
{
    return configuration->level == 0 ? LEVEL_FIRST : configuration->level;
}

const char *configuration_address(const struct configuration *configuration, uint8_t id)
{
    uint32_t slot = configuration_slot(&configuration->core, id);
    return slot < configuration->core.member_count ? configuration->addresses[slot] : "";
}

void configuration_set_address(struct configuration *configuration, uint8_t id, const char *text)
{
    uint32_t slot = configuration_slot(&configuration->core, id);
    ASSERT(slot < configuration->core.member_count);
    ASSERT(strlen(text) < MEMBER_ADDRESS_BYTES);
    memcpy(configuration->addresses[slot], text, strlen(text) + 1);
}

void configuration_derive(const struct configuration *last,
                          const struct raft_configuration *core,
                          struct configuration *next)
{
    ASSERT(next != last);
    *next =
        (struct configuration){.core = *core,
                               .log_id = last->log_id != 0 ? last->log_id : core->members[0].store,
                               .retention_bytes = last->retention_bytes,
                               .retention_age_ns = last->retention_age_ns};
    for (uint32_t i = 0; i < core->member_count; i++) {
        uint8_t id = core->members[i].id;
        configuration_set_address(next, id, configuration_address(last, id));
    }
}

uint32_t configuration_encode(const struct configuration *configuration,
                              uint8_t bytes[CONFIGURATION_BYTES_MAX])
{
    const struct raft_configuration *core = &configuration->core;
    ASSERT(core->member_count <= NODES_MAX);
    uint32_t level = configuration_level(core);
    struct fixed_layout fixed = {
        .voters = core->voters,
        .outgoing = core->outgoing,
        .learners = core->learners,
        .member_count = core->member_count,
        .level = level == LEVEL_FIRST ? 0 : level,
    };
    for (uint32_t i = 0; i < core->member_count; i++) {
        fixed.members[i] = (struct member_layout){core->members[i].id, core->members[i].store};
    }
    memcpy(bytes, &fixed, sizeof fixed);
    uint32_t at = sizeof fixed;
    if (level < LEVEL_MEMBERS) {
        return at;
    }
    const struct extension_layout extension = {core->index, configuration->log_id};
    memcpy(bytes + at, &extension, sizeof extension);
    at += sizeof extension;
    for (uint32_t i = 0; i < core->member_count; i++) {
        uint16_t text_bytes = (uint16_t)strlen(configuration->addresses[i]);
        memcpy(bytes + at, &text_bytes, sizeof text_bytes);
        memcpy(bytes + at + sizeof text_bytes, configuration->addresses[i], text_bytes);
        at += (uint32_t)sizeof text_bytes + text_bytes;
    }
    if (level >= LEVEL_RETENTION) {
        const struct retention_layout retention = {configuration->retention_bytes,
                                                   configuration->retention_age_ns};
        memcpy(bytes + at, &retention, sizeof retention);
        at += sizeof retention;
    }
    ASSERT(at <= CONFIGURATION_BYTES_MAX);
    return at;
}

static bool decode_fixed(const uint8_t *bytes, struct raft_configuration *core)
{
    struct fixed_layout fixed;
    memcpy(&fixed, bytes, sizeof fixed);
    if (fixed.member_count > NODES_MAX || fixed.level == LEVEL_FIRST ||
        fixed.level > LEVEL_NEWEST) {
        return false;
    }
    *core = (struct raft_configuration){
        .voters = fixed.voters,
        .outgoing = fixed.outgoing,
        .learners = fixed.learners,
        .level = fixed.level,
        .member_count = fixed.member_count,
    };
    for (uint32_t i = 0; i < fixed.member_count; i++) {
        if (fixed.members[i].id > NODE_ID_MAX) {
            return false;
        }
        core->members[i] =
            (struct raft_member){(uint8_t)fixed.members[i].id, fixed.members[i].store};
    }
    return configuration_is_valid(core);
}

uint32_t
configuration_decode(const uint8_t *bytes, uint32_t count, struct configuration *configuration)
{
    struct extension_layout extension;
    uint32_t at = CONFIGURATION_FIXED_BYTES;
    memset(configuration, 0, sizeof *configuration);
    if (count < at || !decode_fixed(bytes, &configuration->core)) {
        return 0;
    }
    configuration->log_id = configuration->core.members[0].store;
    if (configuration_level(&configuration->core) < LEVEL_MEMBERS) {
        return at;
    }
    if (count - at < sizeof extension) {
        return 0;
    }
    memcpy(&extension, bytes + at, sizeof extension);
    at += sizeof extension;
    configuration->core.index = extension.index;
    configuration->log_id = extension.log_id;
    for (uint32_t i = 0; i < configuration->core.member_count; i++) {
        uint16_t text_bytes;
        if (count - at < sizeof text_bytes) {
            return 0;
        }
        memcpy(&text_bytes, bytes + at, sizeof text_bytes);
        at += sizeof text_bytes;
        if (text_bytes >= MEMBER_ADDRESS_BYTES || count - at < text_bytes ||
            !ascii_is_word(bytes + at, text_bytes)) {
            return 0;
        }
        memcpy(configuration->addresses[i], bytes + at, text_bytes);
        at += text_bytes;
    }
    if (configuration_level(&configuration->core) < LEVEL_RETENTION) {
        return at;
    }
    struct retention_layout retention;
    if (count - at < sizeof retention) {
        return 0;
    }
    memcpy(&retention, bytes + at, sizeof retention);
    at += sizeof retention;
    configuration->retention_bytes = retention.bytes;
    configuration->retention_age_ns = retention.age_ns;
    return (retention.bytes | retention.age_ns) <= INT64_MAX ? at
                                                             : 0; /* Frames hold no larger one. */
}

bool configuration_read(const uint8_t *entry, struct configuration *configuration)
{
    const struct entry_header *header = entry_header_of(entry);
    uint8_t body[CONFIGURATION_BYTES_MAX];
    if (header->body_bytes == 0 || header->body_bytes > sizeof body) {
        return false;
    }
    entry_body_read(entry, 0, body, header->body_bytes);
    bool is_valid =
        configuration_decode(body, header->body_bytes, configuration) == header->body_bytes;
    configuration->core.index = header->index;
    return is_valid;
}
