/* client_world.h: shipped clients and three replicas, joined by a link that interleaves the
 * clients' frames and may lose or reorder frames in both directions. */
#ifndef TESTS_SUPPORT_CLIENT_CLIENT_WORLD_H
#define TESTS_SUPPORT_CLIENT_CLIENT_WORLD_H

#include "engine/client/writer/writer.h"
#include "tests/support/replica_world.h"

constexpr uint32_t LINK_QUEUE_FRAMES = 1024;

struct link_queue {
    uint32_t head;
    uint32_t tail;
    uint64_t free_ns; /* When its last frame has left. */
    struct link_frame {
        struct nic_address address;
        uint64_t due_ns;
        uint32_t bytes;
        uint8_t data[FRAME_BYTES_USUAL];
    } frames[LINK_QUEUE_FRAMES];
};

struct linked_client {
    struct nic nic; /* First, because the client gets a pointer to it. */
    struct client_world *world;
    struct link_queue out;
    struct link_queue in;
    struct mem mem; /* With room for a fetch. */
    struct client *client;
    struct writer *writer;
    uint64_t committed;
    uint64_t next_offset;          /* Behind its last committed record. */
    bool may_fail;                 /* The test expects records that are not committed, ... */
    struct writer_outcome failure; /* ... and this is the last outcome of that kind. */
};

struct client_world {
    struct world *w;
    struct prng prng;
    uint32_t loss_ppm;
    uint64_t frame_ns;       /* To send one frame. */
    uint64_t delay_ns;       /* For a frame to travel, ... */
    uint64_t jitter_ns;      /* ... and up to this much more, which reorders the frames. */
    uint32_t to_nodes_bytes; /* The link loses larger frames in this direction. */
    uint32_t to_clients_bytes;
    uint8_t lost_kind; /* The next frame of this kind is lost; 0: none. */
    bool watches_log;
    bool routes_to_first;     /* The first client gets all frames, whatever id they name. */
    uint32_t frames_per_step; /* That the link carries to the nodes. */
    uint64_t lost_frames;
    uint32_t turn;
    uint32_t client_count;
    struct linked_client *clients;
};

/* Owns `w`, which has a leader afterwards. Frames of clients have up to FRAME_BYTES_USUAL. */
struct client_world *client_world_open(struct world *w, uint32_t client_count, uint64_t seed);
/* The same, with clients that choose their log and learn the members, as the library's do. */
struct client_world *client_world_open_watching(struct world *w, uint32_t client_count);
void client_world_close(struct client_world *c);

/* Advance the time, and poll the writers, the link and the replicas once. Fails if a record is not
 * committed in order. */
void client_world_step(struct client_world *c);

/* Run until the link has lost the next frame of this kind. Returns how long that took. */
uint64_t client_world_lose_next(struct client_world *c, uint8_t kind);

/* Each client appends up to `count` records in all, as far as its writer accepts them. A record has
 * `bytes`, or for 0 a length that follows from its number. */
void client_world_offer(struct client_world *c, uint64_t count, uint32_t bytes);

/* The same, until all of them are committed. */
void client_world_append(struct client_world *c, uint64_t count, uint32_t bytes);

/* Write the payload of the record with this number, from 0. Returns its length. */
uint32_t client_world_payload(uint64_t number, uint32_t bytes, uint8_t *payload);

#endif
