/* nats_driver.c: the program thole-nats: NATS JetStream behind the line protocol
 * (docs/reference/line-protocol.md). Its argument is the server's program.
 *
 * It starts the servers, creates one stream with a replica on each, and publishes to the stream's
 * leader. The subject for each acknowledgement has the record's sequence, so the driver keeps
 * nothing about a record. One thread of libnats receives the acknowledgements.
 */
#define _GNU_SOURCE /* strverscmp() */
#include "bench/load/record_payload.h"
#include "bench/ports/free_ports.h"
#include "bench/targets/line_driver.h"
#include "engine/base/clock.h"
#include "engine/os/child.h"
#include "engine/os/file.h"

#include <inttypes.h>
#include <nats/nats.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STREAM          "log"
#define NAME_BYTES      64u
#define START_NS        (25 * NS_PER_SEC) /* The run waits for 30 s. */
#define AGAIN_NS        50000000u
#define REQUEST_WAIT_MS 2000

static struct {
    struct line_start start;
    const char *program;
    char version[NAME_BYTES];
    bool flushes;
    uint16_t ports[2 * VOTERS_MAX]; /* For clients, then for routes. */
    struct child servers[VOTERS_MAX];
    uint32_t leader;
    jsCtx *streams;
    uint32_t writer_count;
    natsConnection *writers[LOAD_WRITERS_MAX];
    struct line_answers answers; /* Only for the thread of libnats. */
    struct line_input input;
} driver;

/* The kernel ends the servers with this process. */
static void require(bool holds, const char *what, const char *why)
{
    if (!holds) {
        line_fail(what, why);
    }
}

static void check(natsStatus status, const char *what)
{
    require(status == NATS_OK, what, natsStatus_GetText(status));
}

/* ---- The servers. ---- */

static void run_program(uint32_t server, const char *flag, const char *value)
{
    char messages[PATH_MAX];
    struct fault fault = {0};
    const char *argv[] = {driver.program, flag, value, NULL};
    (void)snprintf(messages, sizeof(messages), "%s/n%u.log", driver.start.folder, server + 1);
    struct child_config config = {.argv = argv, .messages = messages};
    require(child_start(&driver.servers[server], &config, &fault) == 0, "start", fault.text);
}

/* A server before 2.10 refuses the setting that makes it flush. */
static void read_version(void)
{
    char text[CHILD_TEXT_BYTES];
    run_program(0, "--version", NULL);
    (void)child_wait(&driver.servers[0], START_NS);
    require(sscanf(child_last_messages(&driver.servers[0], text), "nats-server: v%63s",
                   driver.version) == 1,
            "the program is no nats-server", text);
    driver.flushes = driver.start.durable && strverscmp(driver.version, "2.10") >= 0;
}

static void start_server(uint32_t server)
{
    uint32_t count = driver.start.node_count;
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/n%u.conf", driver.start.folder, server + 1);
    FILE *file = fopen(path, "we");
    require(file != NULL, path, "cannot write it");
    fprintf(file, "server_name: n%u\nlisten: \"127.0.0.1:%u\"\njetstream { store_dir: n%u%s }\n",
            server + 1, driver.ports[server], server + 1,
            driver.flushes ? ", sync_interval: always" : "");
    if (count > 1) {
        fprintf(file, "cluster { name: bench, listen: \"127.0.0.1:%u\", routes: [\n",
                driver.ports[count + server]);
        for (uint32_t i = 0; i < count; i++) {
            fprintf(file, "\"nats://127.0.0.1:%u\"\n", driver.ports[count + i]);
        }
        fputs("] }\n", file);
    }
    require(file_close_written(file) == 0, path, "cannot write it");
    run_program(server, "--config", path);
}

/* By default libnats holds a message back for 1 ms, to join it with others. A flush ends that, but
 * waits for the server. That pays only if one connection has several records in flight. */
static bool joins_records(void)
{
    return driver.writer_count == 1 && driver.start.outstanding_max > 1;
}

static natsStatus connect_to(uint32_t server, natsConnection **connection)
{
    char url[NAME_BYTES];
    natsOptions *options = NULL;
    (void)snprintf(url, sizeof(url), "nats://127.0.0.1:%u", driver.ports[server]);
    check(natsOptions_Create(&options), "options");
    check(natsOptions_SetURL(options, url), "options");
    check(natsOptions_SetSendAsap(options, !joins_records()), "options");
    check(natsOptions_SetAllowReconnect(options, false), "options");
    check(natsOptions_UseGlobalMessageDelivery(options, true), "options");
    natsStatus status = natsConnection_Connect(connection, options);
    natsOptions_Destroy(options);
    return status;
}

/* Return the number of the stream's leader, from 1; 0: it has none. */
static uint32_t leader_of(const jsStreamInfo *info)
{
    const char *name = info->Cluster != NULL ? info->Cluster->Leader : NULL;
    return driver.start.node_count == 1     ? 1
           : name != NULL && name[0] == 'n' ? (uint32_t)strtoul(name + 1, NULL, 10)
                                            : 0;
}

/* Take the next step towards a stream whose replicas all follow a leader. */
static bool has_stream(void)
{
    natsConnection *control = NULL;
    if (driver.streams == NULL && connect_to(0, &control) == NATS_OK) {
        check(natsConnection_JetStream(&driver.streams, control, NULL), "JetStream");
    }
    jsOptions brief = {.Wait = REQUEST_WAIT_MS};
    jsStreamInfo *info = NULL;
    jsStreamConfig config;
    check(jsStreamConfig_Init(&config), "stream");
    config.Name = STREAM;
    config.Replicas = driver.start.node_count;
    config.Storage = driver.start.durable ? js_FileStorage : js_MemoryStorage;
    if (driver.streams == NULL ||
        js_AddStream(&info, driver.streams, &config, &brief, NULL) != NATS_OK) {
        return false;
    }
    uint32_t current_count = leader_of(info) != 0;
    for (int i = 0; info->Cluster != NULL && i < info->Cluster->ReplicasLen; i++) {
        current_count += info->Cluster->Replicas[i]->Current;
    }
    driver.leader = leader_of(info) - 1;
    jsStreamInfo_Destroy(info);
    return current_count == driver.start.node_count && driver.leader < current_count;
}

static void start_servers(void)
{
    uint32_t count = driver.start.node_count;
    uint64_t end_ns = clock_now_ns() + START_NS;
    struct fault fault = {0};
    char text[CHILD_TEXT_BYTES];
    require(free_ports_find(SOCK_STREAM, 2 * count, driver.ports, &fault) == 0, "ports",
            fault.text);
    read_version();
    for (uint32_t i = 0; i < count; i++) {
        start_server(i);
    }
    while (!has_stream()) {
        for (struct child *server = driver.servers; server < driver.servers + count; server++) {
            require(!child_has_ended(server) && clock_now_ns() < end_ns, "no stream was created",
                    child_last_messages(server, text));
        }
        clock_sleep_ns(AGAIN_NS);
    }
}

/* ---- Records. ---- */

/* An answer without text says that no server has the stream. */
static void
answer(natsConnection *writer, natsSubscription *answers, natsMsg *message, void *unused)
{
    (void)writer;
    (void)unused;
    bool is_stored =
        natsMsg_GetDataLength(message) > 0 && strstr(natsMsg_GetData(message), "\"error\"") == NULL;
    uint64_t sequence = strtoull(strrchr(natsMsg_GetSubject(message), '.') + 1, NULL, 10);
    line_answers_add(&driver.answers, (struct line_answers){sequence, 1, is_stored});
    int waiting_count = 0;
    if (natsSubscription_GetPending(answers, &waiting_count, NULL) != NATS_OK ||
        waiting_count == 0) {
        line_answers_flush(&driver.answers);
    }
    natsMsg_Destroy(message);
}

static void connect_writers(void)
{
    for (uint32_t i = 0; i < driver.writer_count; i++) {
        char subject[NAME_BYTES];
        natsSubscription *answers = NULL;
        (void)snprintf(subject, sizeof(subject), "ack.%u.*", i);
        check(connect_to(driver.leader, &driver.writers[i]), "connect");
        check(natsConnection_Subscribe(&answers, driver.writers[i], subject, answer, NULL),
              "subscribe");
        check(natsConnection_Flush(driver.writers[i]), "subscribe");
    }
}

static void check_sent(natsStatus status)
{
    struct child *leader = &driver.servers[driver.leader];
    if (status != NATS_OK && child_wait(leader, CHILD_STOP_NS)) { /* The run reports an outage. */
        char end[CHILD_TEXT_BYTES];
        fprintf(stderr, "the leader %s\n", child_describe_end(leader, end));
        _Exit(EXIT_FAILURE);
    }
    check(status, "publish");
}

static void publish(uint64_t sequence, const char *record)
{
    char reply[NAME_BYTES];
    uint32_t writer = (uint32_t)(sequence % driver.writer_count);
    (void)snprintf(reply, sizeof(reply), "ack.%u.%" PRIu64, writer, sequence);
    natsStatus status = natsConnection_PublishRequest(driver.writers[writer], STREAM, reply, record,
                                                      (int)driver.start.record_bytes);
    check_sent(status);
}

static void count_records(void)
{
    jsStreamInfo *info = NULL;
    check(js_GetStreamInfo(&info, driver.streams, STREAM, NULL, NULL), "count");
    require(leader_of(info) == driver.leader + 1, "count", "the leader changed during the run");
    printf("count %" PRIu64 "\n", info->State.Msgs);
    (void)fflush(stdout);
    jsStreamInfo_Destroy(info);
}

static void serve(const struct line_request *request)
{
    if (request->is_count) {
        count_records();
    }
    for (size_t i = 0; i < request->record_count; i++) {
        publish(request->first_sequence + i, request->records + i * driver.start.record_bytes);
    }
}

int main(int argc, char **argv)
{
    const char *writers = getenv("THOLE_WRITERS");
    driver.writer_count = writers != NULL ? (uint32_t)strtoul(writers, NULL, 10) : 0;
    require(argc == 2 && driver.writer_count >= 1 && driver.writer_count <= LOAD_WRITERS_MAX &&
                line_read_start(&driver.start) && chdir(driver.start.folder) == 0,
            "usage", "this is a driver for `thole bench run --target nats`, which starts it");
    driver.program = argv[1];
    start_servers();
    connect_writers();
    for (uint32_t i = 0, count = driver.start.node_count; i < count; i++) {
        printf("server %ld\n", (long)driver.servers[(driver.leader + i) % count].pid);
    }
    printf("batches\nwriters %u\nsettings JetStream, one publish for each record, to the leader; "
           "%s\nready nats %s\n",
           driver.writer_count,
           driver.flushes         ? "file storage, sync_interval always"
           : driver.start.durable ? "file storage; sync_interval needs nats-server 2.10"
                                  : "memory storage",
           driver.version);
    (void)fflush(stdout);
    while (line_input_read(&driver.input)) {
        struct line_request request;
        while (line_input_next(&driver.input, driver.start.record_bytes, &request)) {
            serve(&request);
        }
        if (joins_records()) {
            check_sent(natsConnection_Flush(driver.writers[0]));
        }
    }
    child_stop_all(driver.servers, VOTERS_MAX, 0);
    _Exit(EXIT_SUCCESS); /* The threads of libnats still run. */
}
