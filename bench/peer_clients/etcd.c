/* etcd.c: etcd as a target of the benchmark.
 *
 * Each record is one Put of a new key, sent to the leader. Records that are due together share a
 * transaction. All calls in flight are streams of one connection, or of one for each writer. Keys
 * ascend, which is the cheapest order for etcd's B+ tree.
 */
#define _GNU_SOURCE /* environ, htobe64 */
#include "bench/load/record_payload.h"
#include "bench/peer_clients/grpc.h"
#include "bench/peer_clients/peer_group.h"
#include "engine/base/min_max.h"
#include "engine/os/file.h"
#include "engine/tools/common/free_ports.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define METHOD_PUT    "/etcdserverpb.KV/Put"
#define METHOD_TXN    "/etcdserverpb.KV/Txn"
#define METHOD_RANGE  "/etcdserverpb.KV/Range"
#define METHOD_STATUS "/etcdserverpb.Maintenance/Status"

/* Numbers of fields in the messages of etcd's API, version 3. */
enum {
    PUT_KEY = 1,
    PUT_VALUE = 2,
    TXN_SUCCESS = 2,
    OPERATION_PUT = 2,
    RANGE_KEY = 1,
    RANGE_END = 2,
    RANGE_COUNT_ONLY = 9,
    RESPONSE_HEADER = 1,
    HEADER_MEMBER_ID = 2,
    HEADER_RAFT_TERM = 4,
    RANGE_RESPONSE_COUNT = 4,
    STATUS_RESPONSE_VERSION = 2,
    STATUS_RESPONSE_LEADER = 4,
};

constexpr uint32_t TXN_OPERATIONS_MAX = 128; /* The default of etcd's --max-txn-ops. */
/* Four fields and a key. */
constexpr uint32_t RECORD_OVERHEAD_BYTES = 4 * PROTOBUF_FIELD_BYTES_MAX + 8;
constexpr uint32_t QUERY_BYTES = 64;
constexpr uint32_t URL_BYTES = 32;
constexpr uint32_t MEMBER_BYTES = URL_BYTES + 16u;
#define NO_FSYNC_FLAG "-unsafe-no-fsync"

struct etcd {
    struct peer_group group;
    uint16_t ports[2 * VOTERS_MAX];                 /* For clients, then for peers. */
    struct grpc_channel channels[LOAD_WRITERS_MAX]; /* Queries use the first. */
    uint32_t writer;                                /* Of the last call. */
    uint64_t term;                                  /* In which the run began. */
    struct fault failure;                           /* An answer that ends the run. */
    /* While a query waits: */
    bool querying;
    struct grpc_call reply;
};

/* ---- Answers. ---- */

static uint64_t header_field(const struct grpc_call *call, uint32_t field)
{
    return protobuf_get_number(protobuf_get_bytes(grpc_response(call), RESPONSE_HEADER), field);
}

/* Whether etcd has turned a call down because of its load. */
static bool is_overload(const struct grpc_call *call)
{
    return call->status == GRPC_RESOURCE_EXHAUSTED || call->status == GRPC_UNAVAILABLE ||
           call->status == GRPC_DEADLINE_EXCEEDED;
}

static void on_finished(void *context, const struct grpc_call *call)
{
    struct etcd *etcd = context;
    if (etcd->querying) {
        etcd->querying = false;
        etcd->reply = *call;
    } else if (call->status != GRPC_OK && !is_overload(call)) {
        fault_set(&etcd->failure, FAULT_FAILED, "etcd failed to store a record: %s", call->error);
    } else if (call->status == GRPC_OK && header_field(call, HEADER_RAFT_TERM) > etcd->term) {
        /* A former leader would forward each record, and the run would measure the detour. */
        fault_set(&etcd->failure, FAULT_FAILED,
                  "etcd held an election during the run, because its leader stalled. Repeat the "
                  "run with less load, or on a quieter machine");
    } else {
        etcd->group.config.answered(etcd->group.config.context,
                                    (struct target_range){call->id, call->item_count},
                                    call->status == GRPC_OK);
    }
}

/* Send the only call in flight, and wait until `reply` has its answer. */
static int query(struct etcd *etcd,
                 struct grpc_call *call,
                 const char *method,
                 const uint8_t *end,
                 struct fault *fault)
{
    grpc_submit(&etcd->channels[0], call, method, end);
    etcd->querying = true;
    while (etcd->querying) {
        if (grpc_flush(&etcd->channels[0], fault) != 0) {
            return peer_group_explain(&etcd->group, fault);
        }
        if (peer_group_wait(&etcd->group, fault) != 0) {
            return fault_errno(fault);
        }
        if (grpc_receive(&etcd->channels[0], fault) != 0) {
            return peer_group_explain(&etcd->group, fault);
        }
    }
    if (etcd->reply.status != GRPC_OK) {
        return fault_set(fault, FAULT_FAILED, "etcd refused %s: %s", method, etcd->reply.error);
    }
    return 0;
}

/* ---- The target. ---- */

static void send_call(struct etcd *etcd, struct target_range records, const uint8_t *payloads)
{
    do { /* The writers take turns, as far as they have room. */
        etcd->writer = (etcd->writer + 1) % etcd->group.config.writer_count;
    } while (etcd->channels[etcd->writer].first_free == nullptr);
    struct grpc_call *call = grpc_begin(
        &etcd->channels[etcd->writer],
        (size_t)records.count * (etcd->group.config.record_bytes + RECORD_OVERHEAD_BYTES));
    call->id = records.first_sequence;
    call->item_count = records.count;

    uint64_t big_endian = 0;
    const struct protobuf_bytes key = {(const uint8_t *)&big_endian, sizeof big_endian};
    struct protobuf_bytes value = {payloads, etcd->group.config.record_bytes};
    const size_t put_bytes =
        protobuf_field_bytes(PUT_KEY, key.bytes) + protobuf_field_bytes(PUT_VALUE, value.bytes);
    uint8_t *end = call->request;
    for (uint32_t i = 0; i < records.count; i++, value.data += value.bytes) {
        if (records.count > 1) {
            end = protobuf_put_length(end, TXN_SUCCESS,
                                      protobuf_field_bytes(OPERATION_PUT, put_bytes));
            end = protobuf_put_length(end, OPERATION_PUT, put_bytes);
        }
        big_endian = htobe64(records.first_sequence + i);
        end = protobuf_put_bytes(end, PUT_KEY, key);
        end = protobuf_put_bytes(end, PUT_VALUE, value);
    }
    grpc_submit(&etcd->channels[etcd->writer], call, records.count > 1 ? METHOD_TXN : METHOD_PUT,
                end);
}

static void etcd_send(struct target *target, struct target_range batch, const uint8_t *payloads)
{
    struct etcd *etcd = (struct etcd *)target;
    const struct target_config *config = &etcd->group.config;
    const uint32_t count_max = min_u32(TXN_OPERATIONS_MAX, target_writer_share(config));
    for (uint32_t sent = 0; sent < batch.count; sent += count_max) {
        const struct target_range records = {batch.first_sequence + sent,
                                             min_u32(batch.count - sent, count_max)};
        send_call(etcd, records, payloads + (size_t)sent * config->record_bytes);
    }
}

static int exchange(struct target *target, struct connection *connection, struct fault *fault)
{
    (void)target;
    struct grpc_channel *channel = (struct grpc_channel *)connection; /* Its first member. */
    int result = grpc_receive(channel, fault);
    return result == 0 ? grpc_flush(channel, fault) : result;
}

static int etcd_poll(struct target *target, struct fault *fault)
{
    struct etcd *etcd = (struct etcd *)target;
    int result = 0;
    for (uint32_t i = 0; i < etcd->group.config.writer_count && result == 0; i++) {
        result = grpc_flush(&etcd->channels[i], fault);
    }
    if (result != 0 || peer_group_poll(&etcd->group, exchange, fault) != 0) {
        return peer_group_explain(&etcd->group, fault);
    }
    if (etcd->failure.code != 0) {
        *fault = etcd->failure;
    }
    return fault_errno(&etcd->failure);
}

static int etcd_count(struct target *target, uint64_t *record_count, struct fault *fault)
{
    struct etcd *etcd = (struct etcd *)target;
    /* One zero byte is the lowest key. As the end of a range it means "no end". */
    struct protobuf_bytes zero = {(const uint8_t *)"", 1};
    struct grpc_call *call = grpc_begin(&etcd->channels[0], QUERY_BYTES);
    uint8_t *end = protobuf_put_bytes(call->request, RANGE_KEY, zero);
    end = protobuf_put_bytes(end, RANGE_END, zero);
    end = protobuf_put_number(end, RANGE_COUNT_ONLY, 1);
    peer_group_expect(&etcd->group, "count its keys");
    if (query(etcd, call, METHOD_RANGE, end, fault) != 0) {
        return fault_errno(fault);
    }
    *record_count = protobuf_get_number(grpc_response(&etcd->reply), RANGE_RESPONSE_COUNT);
    return 0;
}

static void etcd_close(struct target *target)
{
    struct etcd *etcd = (struct etcd *)target;
    for (uint32_t i = 0; i < LOAD_WRITERS_MAX; i++) {
        grpc_close(&etcd->channels[i]);
    }
    peer_group_close(&etcd->group);
    free(etcd);
}

/* ---- The start. ---- */

/* etcd reads each flag from a variable, too. The user's own could name another cluster. */
static void remove_etcd_variables(void)
{
    for (size_t i = 0; environ[i] != nullptr;) {
        const char *variable = environ[i];
        char *name = strndup(variable, strcspn(variable, "="));
        ASSERT(name != nullptr);
        if (strncmp(name, "ETCD_", strlen("ETCD_")) == 0) {
            (void)unsetenv(name);
        }
        free(name);
        i += environ[i] == variable; /* A removal moves the next variable here. */
    }
}

static const char *format_url(uint16_t port, char url[URL_BYTES])
{
    (void)snprintf(url, URL_BYTES, "http://127.0.0.1:%u", port);
    return url;
}

static int start_server(struct etcd *etcd, uint32_t server, struct fault *fault)
{
    const struct target_config *config = &etcd->group.config;
    const uint16_t *peer_ports = etcd->ports + config->node_count;
    char client_url[URL_BYTES];
    char peer_url[URL_BYTES];
    char members[VOTERS_MAX * MEMBER_BYTES];
    for (uint32_t i = 0, used = 0; i < config->node_count; i++) {
        used += (uint32_t)snprintf(members + used, MEMBER_BYTES, "%sn%u=%s", i > 0 ? "," : "",
                                   i + 1, format_url(peer_ports[i], peer_url));
    }
    char name[MEMBER_BYTES];
    char folder[PATH_MAX];
    (void)snprintf(name, sizeof name, "n%u", server + 1);
    /* clang-format off */
    const char *argv[] = {
        nullptr,
        "--name", name,
        "--data-dir", peer_group_folder(&etcd->group, server, folder),
        "--listen-client-urls", format_url(etcd->ports[server], client_url),
        "--advertise-client-urls", client_url,
        "--listen-peer-urls", format_url(peer_ports[server], peer_url),
        "--initial-advertise-peer-urls", peer_url,
        "--initial-cluster", members,
        "--quota-backend-bytes", "-1", /* No quota. */
        "--election-timeout", "5000", /* In ms. A disk that stalls must not end the run. */
        "--logger", "zap",
        "--log-level", "error", /* A warning about each slow request would cost time. */
        config->storage == TARGET_DURABLE ? nullptr : "-" NO_FSYNC_FLAG,
        nullptr,
    };
    /* clang-format on */
    return peer_group_start(&etcd->group, argv, fault);
}

static int
open_channel(struct etcd *etcd, struct grpc_channel *channel, uint32_t server, struct fault *fault)
{
    const struct target_config *config = &etcd->group.config;
    struct grpc_config calls = {
        .call_count = target_writer_share(config),
        .finished = on_finished,
        .context = etcd,
    };
    grpc_close(channel);
    int result = peer_group_connect(&etcd->group, &channel->connection, etcd->ports[server], fault);
    return result != 0 ? result : grpc_open(channel, &calls, fault);
}

/* Connect to one server, and ask it whether it leads. It answers once it has joined the cluster. */
static int ask_server(struct etcd *etcd, uint32_t server, bool *leads, struct fault *fault)
{
    if (open_channel(etcd, &etcd->channels[0], server, fault) != 0) {
        return fault_errno(fault);
    }
    struct grpc_call *call = grpc_begin(&etcd->channels[0], QUERY_BYTES);
    if (query(etcd, call, METHOD_STATUS, call->request, fault) != 0) {
        return fault_errno(fault);
    }
    struct protobuf_bytes status = grpc_response(&etcd->reply);
    struct protobuf_bytes version = protobuf_get_bytes(status, STATUS_RESPONSE_VERSION);
    (void)snprintf(etcd->group.target.version, TARGET_TEXT_BYTES, "%.*s", (int)version.bytes,
                   version.bytes > 0 ? (const char *)version.data : "");
    uint64_t leader_id = protobuf_get_number(status, STATUS_RESPONSE_LEADER);
    *leads = leader_id != 0 && leader_id == header_field(&etcd->reply, HEADER_MEMBER_ID);
    return 0;
}

/* Ask the servers in turn, until all have answered and the channel is connected to the leader. */
static int connect_leader(struct etcd *etcd, struct fault *fault)
{
    uint32_t count = etcd->group.count;
    peer_group_expect(&etcd->group, "elect a leader");
    for (uint32_t asked = 1;; asked++) {
        bool leads = false;
        if (ask_server(etcd, asked % count, &leads, fault) != 0) {
            return fault_errno(fault);
        }
        if (leads && asked >= count) {
            peer_group_serve(&etcd->group, asked % count);
            int result = 0;
            for (uint32_t i = 1; i < etcd->group.config.writer_count && result == 0; i++) {
                result = open_channel(etcd, &etcd->channels[i], asked % count, fault);
            }
            return result;
        }
        if (peer_group_wait(&etcd->group, fault) != 0) {
            return fault_errno(fault);
        }
    }
}

/* Whether a server has refused the flag. It says so first, before a long text about its usage. */
static bool lacks_no_fsync(const struct peer_group *group)
{
    bool lacks = false;
    for (uint32_t i = 0; i < group->count && !lacks; i++) {
        char line[CHILD_TEXT_BYTES];
        file_read_line(line, sizeof line, "%s", group->children[i].messages);
        lacks = strstr(line, "not defined: " NO_FSYNC_FLAG) != nullptr;
    }
    return lacks;
}

int target_open_etcd(struct target **target,
                     const struct target_config *config,
                     struct fault *fault)
{
    static const struct target_ops ops = {etcd_send, etcd_poll, etcd_count, etcd_close};
    static const struct peer_group_kind etcd_kind = {"etcd", "etcd", "etcd-server", &ops};
    struct etcd *etcd = calloc(1, sizeof *etcd);
    ASSERT(etcd != nullptr);
    *target = &etcd->group.target;
    if (peer_group_open(&etcd->group, &etcd_kind, config, fault) != 0 ||
        free_ports_find(SOCK_STREAM, 2 * config->node_count, etcd->ports, fault) != 0) {
        return fault_errno(fault);
    }
    remove_etcd_variables();
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (start_server(etcd, i, fault) != 0) {
            return fault_errno(fault);
        }
    }
    /* The count is a linearizable read, so its answer has the leader's current term. */
    uint64_t record_count = 0;
    if (connect_leader(etcd, fault) != 0 ||
        etcd_count(&etcd->group.target, &record_count, fault) != 0) {
        if (lacks_no_fsync(&etcd->group)) {
            fault_set(fault, FAULT_ENVIRONMENT,
                      "this etcd always flushes, because it has no flag -" NO_FSYNC_FLAG
                      ". Use a newer etcd, or leave out %s",
                      target_storage_flag(config->storage));
        }
        return fault_errno(fault);
    }
    etcd->term = header_field(&etcd->reply, HEADER_RAFT_TERM);
    (void)snprintf(
        etcd->group.target.settings, TARGET_TEXT_BYTES,
        "one Put for each record, in one Txn if due together, over gRPC to the leader; %s",
        config->storage == TARGET_DURABLE ? "acknowledged when flushed at a quorum and applied"
                                          : "-" NO_FSYNC_FLAG ": nothing is flushed");
    return 0;
}
