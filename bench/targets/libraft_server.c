/* libraft_server.c: the program thole-libraft, which is one server of `bench run --target libraft`.
 *
 *     thole-libraft FOLDER ID RECORD_BYTES CLIENT_PORT NODE_PORT...
 *
 * libraft is a library, so it needs a server around it. Node 1 accepts clients once it leads
 * (libraft_message.h). As in thole, the waiting requests of all clients share the next entry.
 */
#define _DEFAULT_SOURCE /* libuv needs it. */
#include "bench/targets/libraft_message.h"
#include "bench/targets/libraft_node.h"
#include "bench/targets/target.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

constexpr int FIRST_PORT_ARGUMENT = 5;
constexpr uint32_t READY_CHECK_MS = 5;
constexpr uint32_t INPUT_BYTES = 4u * TARGET_BATCH_BYTES_MAX;
constexpr uint32_t ENTRY_ALIGN = 8; /* libraft requires it of an entry's length. */

/* Further requests wait, and so share an entry. Without a limit, many clients get a lower rate. */
constexpr uint32_t ENTRIES_IN_FLIGHT_MAX = 2;

struct client {
    uv_tcp_t socket; /* First, so that a stream is its client. */
    size_t input_bytes;
    uint8_t input[INPUT_BYTES];
};

struct reply {
    uv_write_t write; /* First, likewise. */
    struct reply *next;
    struct client *client;
    struct libraft_message message;
};

struct entry {
    struct raft_apply request; /* First, likewise. */
    uint64_t record_count;
    struct raft_buffer body; /* The number of records, and their payloads. */
    size_t capacity_bytes;
    struct reply *first_reply;
    struct reply *last_reply;
};

static struct {
    struct libraft_node node;
    size_t record_bytes;
    uint16_t client_port;
    uv_timer_t ready_check;
    uv_tcp_t listener;
    uv_prepare_t before_poll;
    struct entry *open; /* nullptr: no request waits. */
    uint32_t in_flight_count;
} server;

static void check(int error, const char *what)
{
    if (error < 0) {
        libraft_fail(what, uv_strerror(error));
    }
}

static void *require(void *memory)
{
    if (memory == nullptr) {
        libraft_fail("malloc", "no memory");
    }
    return memory;
}

/* ---- Replies. ---- */

static struct reply *new_reply(struct client *client, struct libraft_message message)
{
    struct reply *reply = require(malloc(sizeof(*reply)));
    *reply = (struct reply){.client = client, .message = message};
    return reply;
}

/* A write fails only if the client has left. */
static void free_reply(uv_write_t *write, int status)
{
    (void)status;
    free(write);
}

static void send_reply(struct reply *reply)
{
    uv_buf_t buffer = {.base = (char *)&reply->message, .len = sizeof(reply->message)};
    check(uv_write(&reply->write, (uv_stream_t *)reply->client, &buffer, 1, free_reply), "write");
}

static void answer_entry(struct raft_apply *request, int status, void *result)
{
    struct entry *entry = (struct entry *)request;
    (void)result;
    if (status != 0) {
        libraft_fail("an entry was not committed", raft_strerror(status));
    }
    for (struct reply *reply = entry->first_reply; reply != nullptr; reply = reply->next) {
        send_reply(reply); /* libuv frees it in a later phase of its loop. */
    }
    server.in_flight_count--;
    free(entry);
}

/* ---- Requests. ---- */

static void add_reply(struct entry *entry, struct client *client, struct libraft_message request)
{
    struct reply *last = entry->last_reply;
    if (last != nullptr && last->client == client &&
        last->message.first_sequence + last->message.record_count == request.first_sequence) {
        last->message.record_count += request.record_count;
        return;
    }
    entry->last_reply = new_reply(client, request);
    *(last != nullptr ? &last->next : &entry->first_reply) = entry->last_reply;
}

static void add_request(struct client *client, struct libraft_message request, const void *payloads)
{
    if (server.open == nullptr) {
        server.open = require(calloc(1, sizeof(*server.open)));
        server.open->body.len = sizeof(server.open->record_count);
    }
    struct entry *entry = server.open;
    size_t bytes = request.record_count * server.record_bytes;
    size_t needed_bytes = entry->body.len + bytes + ENTRY_ALIGN;
    if (needed_bytes > entry->capacity_bytes) {
        entry->capacity_bytes += needed_bytes;
        entry->body.base = require(raft_realloc(entry->body.base, entry->capacity_bytes));
    }
    memcpy((uint8_t *)entry->body.base + entry->body.len, payloads, bytes);
    entry->body.len += bytes;
    entry->record_count += request.record_count;
    add_reply(entry, client, request);
}

/* libraft takes the body's memory over. */
static void propose(uv_prepare_t *before_poll)
{
    struct entry *entry = server.open;
    (void)before_poll;
    if (entry == nullptr || server.in_flight_count == ENTRIES_IN_FLIGHT_MAX) {
        return;
    }
    memcpy(entry->body.base, &entry->record_count, sizeof(entry->record_count));
    memset((uint8_t *)entry->body.base + entry->body.len, 0, ENTRY_ALIGN);
    entry->body.len = (entry->body.len + ENTRY_ALIGN - 1) / ENTRY_ALIGN * ENTRY_ALIGN;
    server.open = nullptr;
    server.in_flight_count++;
    if (raft_apply(&server.node.raft, &entry->request, &entry->body, 1, answer_entry) != 0) {
        libraft_fail("raft_apply", raft_errmsg(&server.node.raft));
    }
}

/* Serve the request at `input`. Returns its length, or 0 if it is not complete. */
static size_t serve(struct client *client, const uint8_t *input, size_t input_bytes)
{
    struct libraft_message request;
    if (input_bytes < sizeof(request)) {
        return 0;
    }
    memcpy(&request, input, sizeof(request));
    if (request.record_count > TARGET_BATCH_BYTES_MAX ||
        request.record_count * server.record_bytes > TARGET_BATCH_BYTES_MAX) {
        libraft_fail("a request", "it is too large");
    }
    size_t bytes = sizeof(request) + request.record_count * server.record_bytes;
    if (input_bytes < bytes) {
        return 0;
    }
    if (request.record_count == 0) {
        send_reply(new_reply(client, (struct libraft_message){server.node.record_count}));
    } else {
        add_request(client, request, input + sizeof(request));
    }
    return bytes;
}

static void offer_input(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *buffer)
{
    struct client *client = (struct client *)handle;
    (void)suggested_bytes;
    *buffer = (uv_buf_t){.base = (char *)client->input + client->input_bytes,
                         .len = sizeof(client->input) - client->input_bytes};
}

/* A client that has left keeps its memory, because replies may still point to it. */
static void receive_input(uv_stream_t *stream, ssize_t bytes, const uv_buf_t *buffer)
{
    struct client *client = (struct client *)stream;
    (void)buffer;
    if (bytes < 0) {
        check(uv_read_stop(stream), "read");
        return;
    }
    const uint8_t *input = client->input;
    client->input_bytes += (size_t)bytes;
    for (size_t served = 0; (served = serve(client, input, client->input_bytes)) > 0;) {
        input += served;
        client->input_bytes -= served;
    }
    memmove(client->input, input, client->input_bytes);
}

/* ---- Starting. ---- */

static void accept_client(uv_stream_t *listener, int status)
{
    check(status, "accept");
    struct client *client = require(calloc(1, sizeof(*client)));
    check(uv_tcp_init(&server.node.loop, &client->socket), "accept");
    check(uv_accept(listener, (uv_stream_t *)client), "accept");
    check(uv_tcp_nodelay(&client->socket, 1), "TCP_NODELAY");
    check(uv_read_start((uv_stream_t *)client, offer_input, receive_input), "read");
}

static void listen_if_ready(uv_timer_t *timer)
{
    struct sockaddr_in address;
    if (!libraft_node_is_ready(&server.node)) {
        return;
    }
    check(uv_timer_stop(timer), "timer");
    check(uv_ip4_addr("127.0.0.1", server.client_port, &address), "listen");
    check(uv_tcp_init(&server.node.loop, &server.listener), "listen");
    check(uv_tcp_bind(&server.listener, (const struct sockaddr *)&address, 0), "listen");
    check(uv_listen((uv_stream_t *)&server.listener, SOMAXCONN, accept_client), "listen");
    check(uv_prepare_init(&server.node.loop, &server.before_poll), "prepare");
    check(uv_prepare_start(&server.before_poll, propose), "prepare");
}

[[noreturn]] static void fail_usage(void)
{
    libraft_fail("usage",
                 "this is a server of `thole bench run --target libraft`, which starts it");
}

static uint16_t read_number(const char *text, unsigned long max)
{
    char *end = nullptr;
    unsigned long number = strtoul(text, &end, 10);
    if (end == text || *end != '\0' || number > max) {
        fail_usage();
    }
    return (uint16_t)number;
}

int main(int argc, char **argv)
{
    static_assert(RECORD_BYTES_MAX <= UINT16_MAX, "read_number() returns 16 bits");
    if (argc <= FIRST_PORT_ARGUMENT || argc > FIRST_PORT_ARGUMENT + (int)VOTERS_MAX) {
        fail_usage();
    }
    struct libraft_cluster cluster = {.folder = argv[1],
                                      .node_count = (uint32_t)(argc - FIRST_PORT_ARGUMENT)};
    for (uint32_t i = 0; i < cluster.node_count; i++) {
        cluster.ports[i] = read_number(argv[FIRST_PORT_ARGUMENT + i], UINT16_MAX);
    }
    uint32_t id = read_number(argv[2], cluster.node_count);
    if (id == 0) {
        fail_usage();
    }
    server.record_bytes = read_number(argv[3], RECORD_BYTES_MAX);
    server.client_port = read_number(argv[4], UINT16_MAX);
    (void)signal(SIGPIPE, SIG_IGN);
    fputs(LIBRAFT_GREETING LIBRAFT_VERSION "\n", stderr);
    libraft_node_start(&server.node, &cluster, id);
    if (id == 1) {
        check(uv_timer_init(&server.node.loop, &server.ready_check), "timer");
        check(uv_timer_start(&server.ready_check, listen_if_ready, 0, READY_CHECK_MS), "timer");
    }
    (void)uv_run(&server.node.loop, UV_RUN_DEFAULT);
    libraft_fail("libuv", "its loop has ended");
}
