/* nats.c: NATS JetStream as a target of the benchmark: one stream with a replica on each server.
 *
 * The client publishes each record to the stream's leader. The subject for the acknowledgement has
 * the record's sequence, so the client keeps nothing about a record.
 */
#define _GNU_SOURCE /* memmem(), memrchr(), strverscmp() */
#include "bench/peer_clients/peer_writers.h"
#include "engine/base/clock.h"
#include "engine/os/file.h"
#include "engine/tools/common/free_ports.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STREAM "log"
constexpr uint32_t REPLICAS_MAX = 5;
constexpr uint32_t LINE_BYTES = 256;
constexpr uint64_t VERSION_NS = 25 * NS_PER_SEC;
constexpr uint64_t ANSWER_NS = 2 * NS_PER_SEC; /* Servers without a leader ignore a query. */
constexpr uint64_t AGAIN_NS = 50 * NS_PER_MS;
constexpr int QUERY_MARK = 'q'; /* It precedes a query's number where a record has its sequence. */

struct nats {
    struct peer_group group;
    uint16_t ports[2 * VOTERS_MAX]; /* For clients, then for routes. */
    bool flushes;
    uint32_t leader; /* From 0. */
    uint64_t query_number;
    bool is_answered;
    json_t *answer; /* To that query; nullptr: no server could take it. */
    struct peer_writers writers;
};

/* A MSG, or an HMSG. The servers send the latter only to say that nothing serves a subject. */
struct message {
    const char *token; /* The last one of its subject. */
    const char *payload;
    size_t payload_bytes;
    bool has_headers;
};

/* ---- The protocol. ---- */

static void append_text(struct peer_writer *writer, const char *text)
{
    byte_buffer_append(&writer->connection.output, text, strlen(text));
}

static bool begins_with(const char *text, const char *word)
{
    return strncmp(text, word, strlen(word)) == 0;
}

static void receive_message(struct nats *nats, const struct message *message)
{
    static const char error[] = "\"error\"";
    const struct target_config *config = &nats->group.config;
    if (message->token[0] != QUERY_MARK) {
        bool is_stored = !message->has_headers && memmem(message->payload, message->payload_bytes,
                                                         error, strlen(error)) == nullptr;
        struct target_range record = {strtoull(message->token, nullptr, 10), 1};
        config->answered(config->context, record, is_stored);
    } else if (strtoull(message->token + 1, nullptr, 10) == nats->query_number &&
               !nats->is_answered) {
        nats->answer = json_loadb(message->payload, message->payload_bytes, 0, nullptr);
        nats->is_answered = true;
    }
}

/* Handle the operation at offset `at` of the writer's input. Returns its length, 0 if it is not
 * complete, or -errno with `fault` set. */
static ssize_t
receive_operation(struct nats *nats, struct peer_writer *writer, size_t at, struct fault *fault)
{
    const char *line = (const char *)writer->input.data + at;
    const size_t input_bytes = writer->input.used_bytes - at;
    const char *end = memchr(line, '\n', input_bytes);
    if (end == nullptr) {
        return 0;
    }
    const size_t line_bytes = (size_t)(end + 1 - line);
    if (begins_with(line, "PING")) {
        append_text(writer, "PONG\r\n");
    } else if (begins_with(line, "-ERR")) {
        return fault_set(fault, FAULT_FAILED, "NATS reports %.*s", (int)line_bytes - 2, line);
    }
    if (!begins_with(line, "MSG ") && !begins_with(line, "HMSG ")) {
        return (ssize_t)line_bytes;
    }
    const char *dot = memrchr(line, '.', line_bytes);
    const char *blank = memrchr(line, ' ', line_bytes);
    if (dot == nullptr || blank == nullptr) {
        return fault_set(fault, FAULT_FAILED, "NATS sent a message with an unexpected subject");
    }
    const struct message message = {dot + 1, end + 1, strtoul(blank, nullptr, 10), line[0] == 'H'};
    const size_t bytes = line_bytes + message.payload_bytes + strlen("\r\n");
    if (bytes > input_bytes) {
        return 0;
    }
    receive_message(nats, &message);
    return (ssize_t)bytes;
}

static int
read_operations(struct target *target, struct connection *connection, struct fault *fault)
{
    struct peer_writer *writer = (struct peer_writer *)connection;
    if (peer_writer_transfer(writer, fault) != 0) {
        return -EIO;
    }
    size_t at = 0;
    ssize_t bytes = 0;
    while (at < writer->input.used_bytes &&
           (bytes = receive_operation((struct nats *)target, writer, at, fault)) > 0) {
        at += (size_t)bytes;
    }
    byte_buffer_consume(&writer->input, at);
    return bytes < 0 ? -EIO : connection_flush(connection, fault);
}

static int nats_poll(struct target *target, struct fault *fault)
{
    struct nats *nats = (struct nats *)target;
    return peer_writers_poll(&nats->writers, &nats->group, read_operations, fault);
}

static void nats_send(struct target *target, struct target_range batch, const uint8_t *payloads)
{
    struct nats *nats = (struct nats *)target;
    const size_t bytes = nats->group.config.record_bytes;
    for (size_t i = 0; i < batch.count; i++) {
        struct peer_writer *writer = peer_writers_next(&nats->writers);
        char line[LINE_BYTES];
        (void)snprintf(line, sizeof line, "PUB " STREAM " a.%td.%" PRIu64 " %zu\r\n",
                       writer - nats->writers.list, batch.first_sequence + i, bytes);
        append_text(writer, line);
        byte_buffer_append(&writer->connection.output, payloads + i * bytes, bytes);
        append_text(writer, "\r\n");
    }
}

static int add_writer(struct nats *nats, uint32_t server, struct fault *fault)
{
    const uint32_t number = nats->writers.count;
    struct peer_writer *writer = &nats->writers.list[number];
    char line[LINE_BYTES];
    if (peer_writers_add(&nats->writers, &nats->group, nats->ports[server], fault) != 0) {
        return fault_errno(fault);
    }
    (void)snprintf(line, sizeof line,
                   "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\n"
                   "SUB a.%u.* 1\r\n",
                   number);
    append_text(writer, line);
    return connection_flush(&writer->connection, fault);
}

/* Ask JetStream about the stream. `nats->answer` is nullptr if no answer has come in time. */
static int query(struct nats *nats, const char *verb, const char *body, struct fault *fault)
{
    struct peer_writer *writer = peer_writers_next(&nats->writers);
    char line[2 * LINE_BYTES];
    json_decref(nats->answer);
    nats->answer = nullptr;
    nats->is_answered = false;
    (void)snprintf(
        line, sizeof line, "PUB $JS.API.STREAM.%s." STREAM " a.%td.%c%" PRIu64 " %zu\r\n%s\r\n",
        verb, writer - nats->writers.list, QUERY_MARK, ++nats->query_number, strlen(body), body);
    append_text(writer, line);
    for (uint64_t end_ns = clock_now_ns() + ANSWER_NS;
         !nats->is_answered && clock_now_ns() < end_ns;) {
        if (peer_group_wait(&nats->group, fault) != 0 ||
            nats_poll(&nats->group.target, fault) != 0) {
            return fault_errno(fault);
        }
    }
    return 0;
}

/* ---- The stream. ---- */

/* The number of the stream's leader in the last answer, from 1; 0: that names none. */
static uint32_t answered_leader(const struct nats *nats)
{
    const uint32_t count = nats->group.count;
    const json_t *cluster = json_object_get(nats->answer, "cluster");
    const char *name = json_string_value(json_object_get(cluster, "leader"));
    if (json_object_get(nats->answer, "state") == nullptr) {
        return 0;
    }
    unsigned long number = name != nullptr && name[0] == 'n' ? strtoul(name + 1, nullptr, 10) : 0;
    return count == 1 ? 1 : number <= count ? (uint32_t)number : 0;
}

static bool all_replicas_follow(const struct nats *nats)
{
    const json_t *replicas = json_object_get(json_object_get(nats->answer, "cluster"), "replicas");
    uint32_t current_count = answered_leader(nats) != 0;
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        current_count += json_is_true(json_object_get(json_array_get(replicas, i), "current"));
    }
    return current_count == nats->group.count;
}

/* Creating the same stream again only reports its state. */
static int create_stream(struct nats *nats, struct fault *fault)
{
    char body[LINE_BYTES];
    (void)snprintf(
        body, sizeof body, "{\"name\":\"" STREAM "\",\"num_replicas\":%u,\"storage\":\"%s\"}",
        nats->group.count, nats->group.config.storage == TARGET_MEMORY ? "memory" : "file");
    peer_group_expect(&nats->group, "create a stream");
    if (add_writer(nats, 0, fault) != 0) {
        return fault_errno(fault);
    }
    while (!all_replicas_follow(nats)) {
        clock_sleep_ns(AGAIN_NS);
        if (query(nats, "CREATE", body, fault) != 0) {
            return fault_errno(fault);
        }
    }
    nats->leader = answered_leader(nats) - 1;
    peer_writers_close(&nats->writers);
    return 0;
}

static int nats_count(struct target *target, uint64_t *record_count, struct fault *fault)
{
    struct nats *nats = (struct nats *)target;
    peer_group_expect(&nats->group, "count its records");
    do {
        clock_sleep_ns(AGAIN_NS);
        if (query(nats, "INFO", "", fault) != 0) {
            return fault_errno(fault);
        }
    } while (answered_leader(nats) == 0);
    if (answered_leader(nats) != nats->leader + 1) {
        return fault_set(fault, FAULT_FAILED, "the leader of NATS changed during the run");
    }
    const json_t *state = json_object_get(nats->answer, "state");
    *record_count = (uint64_t)json_integer_value(json_object_get(state, "messages"));
    return 0;
}

static void nats_close(struct target *target)
{
    struct nats *nats = (struct nats *)target;
    peer_writers_close(&nats->writers);
    peer_group_close(&nats->group);
    json_decref(nats->answer);
    free(nats);
}

/* ---- The start. ---- */

/* A server before 2.10 refuses the setting that makes it flush. */
static int read_version(struct nats *nats, struct fault *fault)
{
    struct peer_group *group = &nats->group;
    struct child child = {0};
    char path[PATH_MAX];
    char text[CHILD_TEXT_BYTES];
    const char *argv[] = {nullptr, "--version", nullptr};
    (void)snprintf(path, sizeof path, "%s/version.log", group->config.folder);
    if (peer_group_run(group, &child, argv, path, fault) != 0) {
        return fault_errno(fault);
    }
    (void)child_wait(&child, VERSION_NS);
    child_stop(&child, 0);
    const char *said = child_last_messages(&child, text);
    if (sscanf(said, "nats-server: v%63s", group->target.version) != 1) {
        return fault_set(fault, FAULT_ENVIRONMENT, "%.200s is no nats-server: %.200s", argv[0],
                         said);
    }
    nats->flushes =
        group->config.storage == TARGET_DURABLE && strverscmp(group->target.version, "2.10") >= 0;
    return 0;
}

static bool write_config(const struct nats *nats, uint32_t server, const char *path)
{
    const uint32_t count = nats->group.config.node_count;
    FILE *file = fopen(path, "we");
    if (file == nullptr) {
        return false;
    }
    fprintf(file, "server_name: n%u\nlisten: \"127.0.0.1:%u\"\njetstream %s\n", server + 1,
            nats->ports[server], nats->flushes ? "{ sync_interval: always }" : "enabled");
    if (count > 1) {
        fprintf(file, "cluster { name: bench, listen: \"127.0.0.1:%u\", routes: [\n",
                nats->ports[count + server]);
        for (uint32_t i = 0; i < count; i++) {
            fprintf(file, "\"nats://127.0.0.1:%u\"\n", nats->ports[count + i]);
        }
        fputs("] }\n", file);
    }
    return file_close_written(file) == 0;
}

static int start_server(struct nats *nats, uint32_t server, struct fault *fault)
{
    char path[PATH_MAX];
    char folder[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/n%u.conf", nats->group.config.folder, server + 1);
    if (!write_config(nats, server, path)) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot write %.256s: %s", path,
                         strerror(errno));
    }
    const char *argv[] = {
        nullptr, "--config", path, "--store_dir", peer_group_folder(&nats->group, server, folder),
        nullptr};
    return peer_group_start(&nats->group, argv, fault);
}

static const char *describe_storage(const struct nats *nats)
{
    switch (nats->group.config.storage) {
    case TARGET_DURABLE:
        return nats->flushes ? "file storage, sync_interval always"
                             : "file storage; sync_interval needs nats-server 2.10";
    case TARGET_EARLY:
        return "file storage with the default sync_interval";
    case TARGET_MEMORY:
        break;
    }
    return "memory storage";
}

int target_open_nats(struct target **target,
                     const struct target_config *config,
                     struct fault *fault)
{
    static const struct target_ops ops = {nats_send, nats_poll, nats_count, nats_close};
    static const struct peer_group_kind kind = {"nats", "nats-server", "nats-server", &ops};
    if (config->node_count > REPLICAS_MAX) {
        return fault_set(fault, FAULT_USAGE, "--nodes: a stream of NATS has at most %u replicas",
                         REPLICAS_MAX);
    }
    struct nats *nats = calloc(1, sizeof *nats);
    ASSERT(nats != nullptr);
    *target = &nats->group.target;
    int result = peer_group_open(&nats->group, &kind, config, fault);
    if (result != 0 || read_version(nats, fault) != 0 ||
        free_ports_find(SOCK_STREAM, 2 * config->node_count, nats->ports, fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < config->node_count && result == 0; i++) {
        result = start_server(nats, i, fault);
    }
    result = result != 0 ? result : create_stream(nats, fault);
    while (result == 0 && nats->writers.count < config->writer_count) {
        result = add_writer(nats, nats->leader, fault);
    }
    if (result != 0) {
        return fault_errno(fault);
    }
    peer_group_serve(&nats->group, nats->leader);
    (void)snprintf(nats->group.target.settings, TARGET_TEXT_BYTES,
                   "JetStream, one publish for each record, to the leader; %s",
                   describe_storage(nats));
    return 0;
}
