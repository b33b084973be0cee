/* seal_pipe.c: one layer of engine/seal/ behind standard input and output, for noise_peer.py.
 *
 *     seal_pipe node|client aes|chacha authenticated|encrypted
 *
 * A line "r HEX" is a datagram from the other side, and "s HEX" a frame to send there. The reply is
 * one line, with "aHEX" for a frame that the layer accepted and "tHEX" for each that it sent.
 */
#include "tests/support/seal_world.h"

#include <stdlib.h>

static struct seal_world world;

static void print_hex(char mark, const uint8_t *data, uint32_t bytes)
{
    printf(" %c", mark);
    for (uint32_t i = 0; i < bytes; i++) {
        printf("%02x", data[i]);
    }
}

int main(int count, char **arguments)
{
    static char line[2 * FRAME_BYTES_MAX + 4];
    static struct datagram datagram;
    if (count != 4) {
        return 2;
    }
    seal_world_open(&world, 1);
    bool is_node = strcmp(arguments[1], "node") == 0;
    struct seal_host *host = &world.hosts[is_node ? 0 : SEAL_WORLD_NODES];
    if (strcmp(arguments[2], "aes") == 0 && !host->sodium.has_aes) {
        return 77;
    }
    host->sodium.has_aes = strcmp(arguments[2], "aes") == 0;
    host->keys.encrypts = strcmp(arguments[3], "encrypted") == 0;
    seal_host_restart(host);
    datagram.from = datagram.to = world.hosts[is_node ? SEAL_WORLD_NODES : 0].port.self;
    while (fgets(line, sizeof line, stdin) != nullptr) {
        datagram.bytes = (uint32_t)(strcspn(line, "\n") - 2) / 2;
        for (size_t i = 0; i < datagram.bytes; i++) {
            const char digits[] = {line[2 + 2 * i], line[3 + 2 * i], '\0'};
            datagram.data[i] = (uint8_t)strtoul(digits, nullptr, 16);
        }
        if (line[0] == 's') {
            seal_host_send(host, &datagram);
        } else if (seal_host_receive(host, &datagram) > 0) {
            print_hex('a', host->accepted.data, host->accepted.bytes);
        }
        while (world.tail != world.head) {
            const struct datagram *sent = seal_world_take(&world);
            print_hex('t', sent->data, sent->bytes);
        }
        printf("\n");
        (void)fflush(stdout);
    }
    seal_world_close(&world);
    return 0;
}
