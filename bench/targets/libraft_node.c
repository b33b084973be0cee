/* libraft_node.c: see libraft_node.h. */
#include "bench/targets/libraft_node.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t ADDRESS_BYTES = 24;

/* Node 1 campaigns soon. After that no pause of the machine should cause an election. */
constexpr uint32_t FIRST_ELECTION_MS = 200;
constexpr uint32_t ELECTION_MS = 60000;
constexpr uint32_t CONNECT_RETRY_MS = 10;

/* libraft keeps its log in memory until a snapshot. Its default of one snapshot in 1024 entries
 * would measure snapshots, so a node takes one only after this many bytes. */
constexpr uint32_t SNAPSHOT_AFTER_BYTES = 128u << 20;

void libraft_fail(const char *what, const char *why)
{
    fprintf(stderr, "thole-libraft: %s: %s\n", what, why);
    exit(EXIT_FAILURE);
}

/* ---- The state machine. ---- */

static int apply(struct raft_fsm *fsm, const struct raft_buffer *entry, void **result)
{
    struct libraft_node *node = fsm->data;
    uint64_t count = 0;
    memcpy(&count, entry->base, sizeof(count));
    node->record_count += count;
    node->entries_since_snapshot++;
    node->bytes_since_snapshot += entry->len;
    if (node->bytes_since_snapshot >= SNAPSHOT_AFTER_BYTES) {
        /* These entries stay in the log, for a follower that is behind. */
        raft_set_snapshot_trailing(&node->raft, (unsigned)node->entries_since_snapshot);
        raft_set_snapshot_threshold(&node->raft, 1);
    }
    *result = nullptr;
    return 0;
}

static int snapshot(struct raft_fsm *fsm, struct raft_buffer *parts[], unsigned *part_count)
{
    struct libraft_node *node = fsm->data;
    struct raft_buffer *part = raft_malloc(sizeof(*part));
    void *state = raft_malloc(sizeof(node->record_count));
    if (part == nullptr || state == nullptr) {
        libraft_fail("snapshot", "no memory");
    }
    memcpy(state, &node->record_count, sizeof(node->record_count));
    *part = (struct raft_buffer){.base = state, .len = sizeof(node->record_count)};
    *parts = part;
    *part_count = 1;
    node->entries_since_snapshot = 0;
    node->bytes_since_snapshot = 0;
    raft_set_snapshot_threshold(&node->raft, UINT_MAX);
    return 0;
}

static int restore(struct raft_fsm *fsm, struct raft_buffer *state)
{
    struct libraft_node *node = fsm->data;
    if (state->len != sizeof(node->record_count)) {
        return RAFT_MALFORMED;
    }
    memcpy(&node->record_count, state->base, sizeof(node->record_count));
    raft_free(state->base);
    return 0;
}

/* ---- Connections. ---- */

/* libraft leaves Nagle's algorithm on, which holds a message back for up to 40 ms. Its transport is
 * an interface, so this one wraps the library's and sets TCP_NODELAY. */
struct connection {
    struct raft_uv_connect wrapped;
    struct raft_uv_connect *request;
};

static void connected(struct raft_uv_connect *wrapped, struct uv_stream_s *stream, int status)
{
    struct connection *connection = wrapped->data;
    struct raft_uv_connect *request = connection->request;
    free(connection);
    int error = status == 0 ? uv_tcp_nodelay((uv_tcp_t *)stream, 1) : 0;
    if (error != 0) {
        libraft_fail("TCP_NODELAY", uv_strerror(error));
    }
    request->cb(request, stream, status);
}

static int connect_without_delay(struct raft_uv_transport *transport,
                                 struct raft_uv_connect *request,
                                 raft_id id,
                                 const char *address,
                                 raft_uv_connect_cb done)
{
    char *member = (char *)transport;
    struct libraft_node *node = (void *)(member - offsetof(struct libraft_node, transport));
    struct connection *connection = malloc(sizeof(*connection));
    if (connection == nullptr) {
        return RAFT_NOMEM;
    }
    *connection = (struct connection){.wrapped.data = connection, .request = request};
    request->cb = done;
    int error =
        node->plain_transport.connect(transport, &connection->wrapped, id, address, connected);
    if (error != 0) {
        free(connection);
    }
    return error;
}

/* ---- Starting. ---- */

static const char *
address_of(const struct libraft_cluster *cluster, uint32_t id, char text[ADDRESS_BYTES])
{
    (void)snprintf(text, ADDRESS_BYTES, "127.0.0.1:%u", cluster->ports[id - 1]);
    return text;
}

static void check(int error, const char *what, const char *message)
{
    if (error != 0) {
        libraft_fail(what, message[0] != '\0' ? message : raft_strerror(error));
    }
}

static void bootstrap(struct libraft_node *node, const struct libraft_cluster *cluster)
{
    struct raft_configuration voters;
    char address[ADDRESS_BYTES];
    raft_configuration_init(&voters);
    for (uint32_t id = 1; id <= cluster->node_count; id++) {
        check(raft_configuration_add(&voters, id, address_of(cluster, id, address), RAFT_VOTER),
              "raft_configuration_add", "");
    }
    check(raft_bootstrap(&node->raft, &voters), "raft_bootstrap", node->io.errmsg);
    raft_configuration_close(&voters);
}

void libraft_node_start(struct libraft_node *node,
                        const struct libraft_cluster *cluster,
                        uint32_t id)
{
    char address[ADDRESS_BYTES];
    int error = uv_loop_init(&node->loop);
    if (error != 0) {
        libraft_fail("uv_loop_init", uv_strerror(error));
    }
    check(raft_uv_tcp_init(&node->transport, &node->loop), "raft_uv_tcp_init", "");
    node->plain_transport = node->transport;
    node->transport.connect = connect_without_delay;
    check(raft_uv_init(&node->io, &node->loop, cluster->folder, &node->transport), "raft_uv_init",
          node->io.errmsg);
    raft_uv_set_connect_retry_delay(&node->io, CONNECT_RETRY_MS);
    node->fsm = (struct raft_fsm){
        .version = 1, .data = node, .apply = apply, .snapshot = snapshot, .restore = restore};
    check(raft_init(&node->raft, &node->io, &node->fsm, id, address_of(cluster, id, address)),
          "raft_init", node->raft.errmsg);
    bootstrap(node, cluster);
    raft_set_election_timeout(&node->raft, id == 1 ? FIRST_ELECTION_MS : ELECTION_MS);
    raft_set_snapshot_threshold(&node->raft, UINT_MAX);
    check(raft_start(&node->raft), "raft_start", node->raft.errmsg);
}

bool libraft_node_is_ready(struct libraft_node *node)
{
    struct raft *raft = &node->raft;
    if (raft_state(raft) != RAFT_LEADER) {
        return false;
    }
    raft_set_election_timeout(raft, ELECTION_MS);
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        if (raft->configuration.servers[i].id != raft->id &&
            raft->leader_state.progress[i].match_index == 0) {
            return false;
        }
    }
    return true;
}
