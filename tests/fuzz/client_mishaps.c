/* client_mishaps.c: see client_mishaps.h. */
#include "tests/fuzz/client_mishaps.h"

#include "engine/client/lock/lock.h"
#include "tests/fuzz/client_nodes.h"
#include "tests/fuzz/program.h"

uint64_t next_duration_ns(void)
{
    const uint64_t choice = next_number(1);
    return (20'000ull << 2 * (choice & 7)) * (1 + (choice >> 3)); /* Up to 10 s. */
}

static struct trap *next_trap(struct port *port, uint32_t kind_count)
{
    /* Forgeries use only the replies, which come first. */
    static const uint8_t kinds[] = {
        WIRE_REPLY,      WIRE_RECEIPT,        WIRE_READ_REPLY,     WIRE_OPEN_REPLY,
        WIRE_READ_PROOF, WIRE_MEMBERS_REPLY,  WIRE_STATUS_REPLY,   WIRE_PATH_REPLY,
        WIRE_TRIM_REPLY, WIRE_POSITION_REPLY, WIRE_SESSIONS_REPLY, 0,
        WIRE_REQUEST,    WIRE_READ_RANGE,     WIRE_OPEN,           WIRE_READ};
    struct trap *trap = &port->traps[port->trap_count++ % PORT_TRAPS];
    *trap = (struct trap){.kind = kinds[next_number(1) % kind_count]};
    const uint64_t choice = next_number(1);
    trap->skip = (uint8_t)(choice % 16);
    trap->count = (uint8_t)(1 + choice / 16 * (choice / 16));
    return trap;
}

void mishap_trap(struct port *port)
{
    struct trap *trap = next_trap(port, 16);
    trap->action = (enum trap_action)(next_number(1) % TRAP_ADD);
    trap->delay_ns = next_duration_ns();
}

void mishap_forgery(struct port *port)
{
    static const uint64_t limits[] = {0,          1,         2,         UINT16_MAX,
                                      UINT32_MAX, INT32_MAX, INT64_MAX, INT64_MAX - 1};
    struct trap *trap = next_trap(port, 12);
    const uint64_t choice = next_number(1);
    const uint32_t number = (uint32_t)next_number(1);
    trap->action = (choice & 4) == 0 ? TRAP_ADD : TRAP_SET;
    trap->width_bytes = 8u >> choice % 4;
    trap->at = (choice < 0xe0 ? WIRE_HEADER_BYTES : 0) + number * trap->width_bytes;
    const uint64_t value = next_number(1);
    trap->value = trap->action == TRAP_ADD ? (value & 1 ? ~(value / 2) : value / 2 + 1)
                  : (choice & 8) == 0      ? value
                                           : limits[value % 8];
}

void mishap_frame(struct port *port)
{
    uint8_t data[FRAME_BYTES_MAX];
    const bool imitates = next_number(1) < 0xf0;
    port_forge(port, data, next_bytes(data, (uint32_t)next_number(2) % sizeof data), imitates);
}

void mishap_trouble(struct port *port)
{
    const uint64_t choice = next_number(1);
    nodes_set_troubles(choice & 0x7f);
    port->path_bytes = choice < 0x80 ? FRAME_BYTES_USUAL : ENTRY_FRAME_BYTES_MIN + 100;
}

void mishap_event(void)
{
    static const char *const sessions[] = {SESSION, LOCK_PREFIX "fuzz", LOCK_LEASE_PREFIX "fuzz"};
    const uint64_t choice = next_number(1);
    const uint8_t value = (uint8_t)next_number(1);
    switch (choice % 6) {
    case 0:
        nodes_elect(value % (NODES_COUNT + 1));
        break;
    case 1:
        nodes_restart(1 + value % NODES_COUNT, (value & 4) != 0);
        break;
    case 2:
        nodes_trim(value);
        break;
    case 3:
        nodes_append_others(value < 0xf0 ? value : 5000);
        break;
    case 4:
        nodes_take_session(sessions[value % 3]);
        break;
    default:
        if (value >= 0xc0) {
            nodes_format();
        }
    }
}
