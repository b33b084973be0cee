/* redis.c: Redis or Valkey as a target of the benchmark: a primary and its replicas.
 *
 * The records that are queued at a poll form batches, each of which is one RPUSH to a list. A batch
 * is acknowledged when the WAIT behind it reports that a quorum has it. WAIT blocks its connection,
 * so a pool of connections keeps several batches in flight. No record waits for a batch to fill.
 */
#include "bench/load/record_payload.h"
#include "bench/peer_clients/peer_group.h"
#include "engine/base/min_max.h"
#include "engine/tools/common/free_ports.h"

#include <errno.h>
#include <hiredis/hiredis.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Redis reads about this much from each connection, and then flushes once for all of them. A larger
 * batch would wait for several flushes in a row. */
constexpr uint32_t BATCH_BYTES_MAX = 32768;

/* Batches in flight. The usual limit of descriptors is 1024. */
constexpr uint32_t CLIENTS_MAX = 256;
constexpr uint32_t NUMBER_BYTES = 24;
constexpr uint32_t COMMAND_BYTES = 64;
#define LIST_KEY "log"

struct client {
    struct connection connection; /* First, so that a ready connection is its client. */
    redisReader *reader;
    struct target_range batch; /* In flight. */
    uint32_t reply_count;      /* To that batch so far. */
};

struct redis {
    struct peer_group group;
    uint16_t ports[VOTERS_MAX];     /* The primary's first. */
    uint32_t replica_quorum;        /* Replicas that make a quorum together with the primary. */
    char value_head[COMMAND_BYTES]; /* It precedes each payload. */
    char wait_command[COMMAND_BYTES];
    struct client clients[LOAD_WRITERS_MAX];
    struct client *idle[LOAD_WRITERS_MAX];
    uint32_t idle_count;
    struct target_range queued;
    struct byte_buffer queued_values;
};

/* ---- One connection. ---- */

static void append_text(struct byte_buffer *buffer, const char *text)
{
    byte_buffer_append(buffer, text, strlen(text));
}

static int
client_open(struct redis *redis, struct client *client, uint32_t server, struct fault *fault)
{
    client->reader = redisReaderCreate();
    ASSERT(client->reader != nullptr);
    return peer_group_connect(&redis->group, &client->connection, redis->ports[server], fault);
}

static void client_close(struct client *client)
{
    if (client->reader != nullptr) {
        redisReaderFree(client->reader);
    }
    connection_close(&client->connection);
    *client = (struct client){0};
}

/* Write what is left, and give what has arrived to the reader. Returns 0, or -errno with `fault`
 * set. */
static int client_transfer(struct client *client, struct fault *fault)
{
    char data[CONNECTION_READ_BYTES];
    ssize_t bytes = connection_flush(&client->connection, fault) == 0
                        ? connection_receive(&client->connection, data, sizeof data, fault)
                        : -EIO;
    if (bytes > 0) {
        (void)redisReaderFeed(client->reader, data, (size_t)bytes); /* The reader keeps an error. */
    }
    return bytes < 0 ? -EIO : 0;
}

/* Get the next complete reply, or nullptr. The caller frees it. Returns 0, or -errno with `fault`
 * set if the reply is an error. */
static int client_next_reply(struct client *client, redisReply **reply, struct fault *fault)
{
    void *object = nullptr;
    if (redisReaderGetReply(client->reader, &object) != REDIS_OK) {
        fault_set(fault, FAULT_FAILED, "cannot read a reply of Redis: %s", client->reader->errstr);
        return -EIO;
    }
    *reply = object;
    if (*reply == nullptr || (*reply)->type != REDIS_REPLY_ERROR) {
        return 0;
    }
    if (strncmp((*reply)->str, "OOM ", strlen("OOM ")) == 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "Redis keeps all records in memory, and its servers have filled half of this "
                  "machine's. Give a shorter --duration or a smaller --size");
    } else {
        fault_set(fault, FAULT_FAILED, "Redis refused a command: %.256s", (*reply)->str);
    }
    freeReplyObject(*reply);
    return -EIO;
}

/* Send one command in Redis's inline form, and wait for its reply, which the caller frees. Returns
 * nullptr with `fault` set if that fails. */
static redisReply *
query(struct redis *redis, struct client *client, const char *command, struct fault *fault)
{
    append_text(&client->connection.output, command);
    append_text(&client->connection.output, "\r\n");
    for (;;) {
        redisReply *reply = nullptr;
        if (client_transfer(client, fault) != 0) {
            (void)peer_group_explain(&redis->group, fault);
            return nullptr;
        }
        if (client_next_reply(client, &reply, fault) != 0) {
            return nullptr;
        }
        if (reply != nullptr || peer_group_wait(&redis->group, fault) != 0) {
            return reply;
        }
    }
}

/* The same for a command to the primary that returns a number. Returns 0 or -errno. */
static int
query_number(struct redis *redis, const char *command, uint64_t *number, struct fault *fault)
{
    redisReply *reply = query(redis, &redis->clients[0], command, fault);
    if (reply == nullptr) {
        return fault_errno(fault);
    }
    *number = (uint64_t)reply->integer;
    freeReplyObject(reply);
    return 0;
}

/* ---- The target. ---- */

static void redis_send(struct target *target, struct target_range batch, const uint8_t *payloads)
{
    struct redis *redis = (struct redis *)target;
    const size_t bytes = redis->group.config.record_bytes;
    ASSERT(batch.first_sequence == redis->queued.first_sequence + redis->queued.count);
    redis->queued.count += batch.count;
    for (uint32_t i = 0; i < batch.count; i++) {
        append_text(&redis->queued_values, redis->value_head);
        byte_buffer_append(&redis->queued_values, payloads + i * bytes, bytes);
        append_text(&redis->queued_values, "\r\n");
    }
}

/* Send the queued records, as far as there are idle connections. Returns 0 or -errno. */
static int send_batches(struct redis *redis, struct fault *fault)
{
    struct target_range *queued = &redis->queued;
    struct byte_buffer *values = &redis->queued_values;
    if (queued->count == 0 || redis->idle_count == 0) {
        return 0;
    }
    size_t value_bytes = values->used_bytes / queued->count; /* All are equally long. */
    uint32_t fitting = (uint32_t)((BATCH_BYTES_MAX - COMMAND_BYTES) / value_bytes);
    uint32_t count_max = min_u32(target_writer_share(&redis->group.config), max_u32(fitting, 1));
    size_t sent_bytes = 0;
    while (queued->count > 0 && redis->idle_count > 0) {
        struct client *client = redis->idle[--redis->idle_count];
        uint32_t count = min_u32(queued->count, count_max);
        client->batch = (struct target_range){queued->first_sequence, count};
        client->reply_count = 0;
        *queued = (struct target_range){queued->first_sequence + count, queued->count - count};
        char push[COMMAND_BYTES];
        (void)snprintf(push, sizeof push, "*%u\r\n$5\r\nRPUSH\r\n$%zu\r\n%s\r\n", 2 + count,
                       strlen(LIST_KEY), LIST_KEY);
        struct byte_buffer *output = &client->connection.output;
        append_text(output, push);
        byte_buffer_append(output, values->data + sent_bytes, count * value_bytes);
        append_text(output, redis->wait_command);
        sent_bytes += count * value_bytes;
        if (connection_flush(&client->connection, fault) != 0) {
            return -EIO;
        }
    }
    byte_buffer_consume(values, sent_bytes);
    return 0;
}

static void acknowledge_batch(struct redis *redis, struct client *client)
{
    const struct target_config *config = &redis->group.config;
    config->answered(config->context, client->batch, true);
    client->batch = (struct target_range){0};
    redis->idle[redis->idle_count++] = client;
}

/* Read the replies to a client's batch: that to RPUSH, then that to WAIT. */
static int read_batch(struct target *target, struct connection *connection, struct fault *fault)
{
    struct redis *redis = (struct redis *)target;
    struct client *client = (struct client *)connection;
    if (client_transfer(client, fault) != 0) {
        return -EIO;
    }
    for (;;) {
        redisReply *reply = nullptr;
        if (client_next_reply(client, &reply, fault) != 0) {
            return -EIO;
        }
        if (reply == nullptr) {
            return 0;
        }
        long long number = reply->type == REDIS_REPLY_INTEGER ? reply->integer : -1;
        freeReplyObject(reply);
        bool ends_batch = client->reply_count++ == 1;
        if (client->batch.count == 0 || number < (ends_batch ? redis->replica_quorum : 1)) {
            return fault_set(fault, FAULT_FAILED, "Redis sent an unexpected reply to %s",
                             ends_batch ? "WAIT" : "RPUSH");
        }
        if (ends_batch) {
            acknowledge_batch(redis, client);
            return 0;
        }
    }
}

/* Records may wait for a connection that becomes idle in this poll, so it sends twice. */
static int redis_poll(struct target *target, struct fault *fault)
{
    struct redis *redis = (struct redis *)target;
    if (send_batches(redis, fault) != 0 || peer_group_poll(&redis->group, read_batch, fault) != 0 ||
        send_batches(redis, fault) != 0) {
        return peer_group_explain(&redis->group, fault);
    }
    return 0;
}

static int redis_count(struct target *target, uint64_t *record_count, struct fault *fault)
{
    struct redis *redis = (struct redis *)target;
    peer_group_expect(&redis->group, "count its records");
    return query_number(redis, "LLEN " LIST_KEY, record_count, fault);
}

static void redis_close(struct target *target)
{
    struct redis *redis = (struct redis *)target;
    for (uint32_t i = 0; i < LOAD_WRITERS_MAX; i++) {
        client_close(&redis->clients[i]);
    }
    peer_group_close(&redis->group);
    byte_buffer_fini(&redis->queued_values);
    free(redis);
}

/* ---- The start. ---- */

static const char *format_number(uint64_t number, char text[NUMBER_BYTES])
{
    (void)snprintf(text, NUMBER_BYTES, "%" PRIu64, number);
    return text;
}

static int start_server(struct redis *redis, uint32_t server, struct fault *fault)
{
    const struct target_config *config = &redis->group.config;
    /* With a limit, a long run ends with a message, and not with the kernel's OOM killer. */
    uint64_t machine_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    char memory[NUMBER_BYTES];
    char port[NUMBER_BYTES];
    char primary_port[NUMBER_BYTES];
    char folder[PATH_MAX];
    /* clang-format off */
    const char *argv[] = {
        nullptr,
        "--bind", "127.0.0.1",
        "--port", format_number(redis->ports[server], port),
        "--dir", peer_group_folder(&redis->group, server, folder),
        "--appendonly", config->storage == TARGET_MEMORY ? "no" : "yes",
        "--appendfsync", config->storage == TARGET_EARLY ? "everysec" : "always",
        "--auto-aof-rewrite-percentage", "0",
        "--save", "",
        "--maxmemory", format_number(machine_bytes / 2 / config->node_count, memory),
        "--repl-diskless-sync-delay", "0",
        /* A replica that lags is not disconnected, because its return would need a full copy. */
        "--client-output-buffer-limit", "replica", "0", "0", "0",
        server == 0 ? nullptr : "--replicaof",
        "127.0.0.1", format_number(redis->ports[0], primary_port),
        nullptr,
    };
    /* clang-format on */
    return peer_group_start(&redis->group, argv, fault);
}

/* Whether the text of INFO says that its server is ready. After its first copy of the primary, a
 * replica rewrites its append-only file, and does not flush until that is done. */
static bool is_ready(const char *info)
{
    return strstr(info, "\nloading:0") != nullptr &&
           strstr(info, "\nmaster_link_status:down") == nullptr &&
           strstr(info, "\naof_rewrite_in_progress:0") != nullptr &&
           strstr(info, "\naof_rewrite_scheduled:0") != nullptr;
}

/* Valkey also reports the version of Redis that it is compatible with. */
static void read_product(const char *info, struct target *target)
{
    const char *of_valkey = strstr(info, "valkey_version:");
    const char *line = of_valkey != nullptr ? of_valkey : strstr(info, "redis_version:");
    const char *value = line != nullptr ? strchr(line, ':') + 1 : "";
    (void)snprintf(target->name, TARGET_TEXT_BYTES, of_valkey != nullptr ? "valkey" : "redis");
    (void)snprintf(target->version, TARGET_TEXT_BYTES, "%.*s", (int)strcspn(value, "\r\n"), value);
}

static int await_server(struct redis *redis, uint32_t server, struct fault *fault)
{
    struct client client = {0};
    peer_group_expect(&redis->group, server == 0 ? "start" : "synchronize its replicas");
    int result = client_open(redis, &client, server, fault);
    for (bool ready = false; result == 0 && !ready;) {
        redisReply *reply = query(redis, &client, "INFO", fault);
        if (reply == nullptr) {
            result = fault_errno(fault);
            break;
        }
        const char *info = reply->type == REDIS_REPLY_STRING ? reply->str : "";
        read_product(info, &redis->group.target);
        ready = is_ready(info);
        freeReplyObject(reply);
        result = ready ? 0 : peer_group_wait(&redis->group, fault);
    }
    client_close(&client);
    return result;
}

/* Wait until a write has reached every replica. The primary streams to a replica only some time
 * after the first copy. */
static int await_replication(struct redis *redis, struct fault *fault)
{
    char wait_for_all[COMMAND_BYTES];
    (void)snprintf(wait_for_all, sizeof wait_for_all, "WAIT %u 0", redis->group.count - 1);
    uint64_t number = 0;
    if (query_number(redis, "INCR ready", &number, fault) != 0) {
        return fault_errno(fault);
    }
    return query_number(redis, wait_for_all, &number, fault);
}

static const char *const storage_texts[] = {
    [TARGET_DURABLE] = "appendfsync always, but WAIT does not promise a replica's flush",
    [TARGET_EARLY] = "appendfsync everysec: no answer waits for a flush",
    [TARGET_MEMORY] = "appendonly no: nothing is written",
};

static const struct target_ops ops = {redis_send, redis_poll, redis_count, redis_close};
static const struct peer_group_kind redis_kind = {"redis", "redis-server", "redis-server", &ops};
static const struct peer_group_kind valkey_kind = {"valkey", "valkey-server", "valkey-server",
                                                   &ops};

int target_open_redis(struct target **target,
                      const struct target_config *config,
                      struct fault *fault)
{
    struct redis *redis = calloc(1, sizeof *redis);
    ASSERT(redis != nullptr);
    *target = &redis->group.target;
    bool is_valkey = strcmp(config->system, "valkey") == 0;
    if (peer_group_open(&redis->group, is_valkey ? &valkey_kind : &redis_kind, config, fault) !=
            0 ||
        free_ports_find(SOCK_STREAM, config->node_count, redis->ports, fault) != 0) {
        return fault_errno(fault);
    }
    /* One after the other, because a replica that has to retry does so only after a second. */
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (start_server(redis, i, fault) != 0 || await_server(redis, i, fault) != 0) {
            return fault_errno(fault);
        }
    }
    uint32_t client_count = config->writer_count > 1 ? config->writer_count : CLIENTS_MAX;
    while (redis->idle_count < client_count && redis->idle_count < config->outstanding_max) {
        struct client *client = &redis->clients[redis->idle_count];
        if (client_open(redis, client, 0, fault) != 0) {
            return fault_errno(fault);
        }
        redis->idle[redis->idle_count++] = client;
    }
    if (await_replication(redis, fault) != 0) {
        return fault_errno(fault);
    }
    redis->replica_quorum = config->node_count / 2;
    (void)snprintf(redis->value_head, COMMAND_BYTES, "$%u\r\n", config->record_bytes);
    (void)snprintf(redis->wait_command, COMMAND_BYTES, "WAIT %u 0\r\n", redis->replica_quorum);
    peer_group_serve(&redis->group, 0);
    (void)snprintf(redis->group.target.settings, TARGET_TEXT_BYTES,
                   "one RPUSH for records that are due together, then WAIT %u; no consensus; %s",
                   redis->replica_quorum, storage_texts[config->storage]);
    return 0;
}
