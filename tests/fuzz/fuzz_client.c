/* fuzz_client.c: any datagrams to two clients with requests of every kind in flight.
 *
 * One client is that of the public library, with a writer and its session, a read and a survey. The
 * other one requests a transfer of leadership. An input is a
 * program of one-byte operations: appends, reads, time, raw frames, and replies to the clients'
 * requests with the expected tokens, sessions and sequences, some of them changed.
 *
 * For any input each record must complete once, in the order in which it was accepted; a read must
 * return each offset once; a step must send a bounded number of frames; and after the timeout no
 * request may be pending.
 */
#include "engine/base/level.h"
#include "engine/base/time/units.h"
#include "engine/client/thole_internal.h"
#include "tests/fuzz/checkpoint.h"
#include "tests/fuzz/client_port.h"
#include "tests/fuzz/program.h"
#include "tests/support/frames.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>

#define NODE_STORE       1000u
#define NODE_INCARNATION 5u
#define NODES            3u
#define CLIENTS          2u
#define LIBRARY          0u
#define PLAIN            1u
#define CLIENT_ID        77u /* Of client 0; client 1 has the next id. */
#define RECORDS_MAX      64u
#define OPERATIONS_MAX   256u
#define FRAME_MAX        1472u
#define TIMEOUT_NS       (2000 * NS_PER_MS)
#define CURSOR_RECORDS   5u
#define CURSOR_BYTES     (THOLE_RECORD_BYTES_MAX + 1000u)
#define STEP_BIT         0x80u
#define RAW_BIT          0x01u
#define SESSION_NAME     "fuzz"
/* Limit of frames in one step: all requests, each with as many fragments as a record may have, a
 * request of each kind to every node, and two for each received frame. */
#define SENT_MAX (SESSION_REQUESTS_MAX * 48u + 4u * NODES + 2u * RX_BURST_MAX)

enum operation {
    OP_STEP,
    OP_TIME,
    OP_APPEND,
    OP_READ,
    OP_SURVEY,
    OP_SESSION,
    OP_SEND,
    OP_FRAME,
    OP_REPEAT,
    OP_REPLY,
    OP_OPEN_REPLY,
    OP_READ_REPLY,
    OP_STATUS_REPLY,
    OP_TRANSFER_REPLY,
    OP_COUNT
};

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned int seed);

struct client_world {
    struct port ports[CLIENTS];
    struct thole library;
    struct client *plain;
    struct mem mem;
    uint64_t now_ns;
    uint64_t random_id;
    uint64_t completed_count; /* Completed appends of the library. */
    bool reading;
    uint64_t read_next;          /* The lowest offset that may follow. */
    uint64_t read_count;         /* Every second read has no callback, ... */
    struct thole_reader *reader; /* ... but this reader. */
    struct thole_item items[CURSOR_RECORDS];
    uint8_t data[CURSOR_BYTES];
    struct survey survey;
};

struct program {
    uint32_t client; /* The client that receives frames. */
    uint8_t last[FRAME_BYTES_MAX];
    uint32_t last_bytes;
};

static struct checkpoint checkpoint;
static struct client_world *world;
static struct program program;

/* ---- Callbacks. ---- */

static void on_completion(void *context, const struct thole_completion *completion)
{
    (void)context;
    ASSERT(completion->tag == world->completed_count);
    world->completed_count++;
    ASSERT(world->completed_count <= writer_accepted(world->library.writer));
    ASSERT((completion->outcome == THOLE_COMMITTED) == (completion->reason == THOLE_NONE));
    ASSERT(completion->outcome != THOLE_COMMITTED || completion->sequence != 0);
}

static bool on_record(void *context, const struct thole_record *record)
{
    (void)context;
    ASSERT(world->reading || world->reader != NULL);
    ASSERT(record->offset >= world->read_next);
    ASSERT(record->bytes <= RECORD_BYTES_MAX);
    world->read_next = record->offset + 1;
    uint32_t sum = 0;
    for (uint32_t i = 0; i < record->bytes; i++) {
        sum += ((const uint8_t *)record->data)[i];
    }
    return sum % 16 != 15;
}

static void copy_records(void)
{
    const struct thole_buffer buffer = {world->items, world->data, sizeof world->items[0],
                                        CURSOR_RECORDS, CURSOR_BYTES};
    int count = thole_reader_copy(world->reader, world->read_next, &buffer, THOLE_NO_POLL);
    for (int i = 0; i < count; i++) {
        const struct thole_item *item = &world->items[i];
        (void)on_record(
            NULL, &(struct thole_record){item->offset, .data = item->data, .bytes = item->bytes});
    }
    if (count <= 0 && count != -EINPROGRESS) {
        thole_reader_close(world->reader);
        world->reader = NULL;
    }
}

static void step(void)
{
    struct thole *library = &world->library;
    world->ports[LIBRARY].sent = 0;
    world->ports[PLAIN].sent = 0;
    (void)thole_step(library, world->now_ns);
    (void)survey_poll(&world->survey, world->now_ns);
    if (world->reader != NULL) {
        copy_records();
    }
    (void)client_poll(world->plain, world->now_ns);
    client_flush(world->plain);
    ASSERT(world->ports[LIBRARY].sent <= SENT_MAX);
    ASSERT(world->ports[PLAIN].sent <= SENT_MAX);
    ASSERT(world->completed_count + writer_pending(library->writer) ==
           writer_accepted(library->writer));
    ASSERT(writer_pending(library->writer) == 0 || writer_is_stopped(library->writer) ||
           writer_deadline_ns(library->writer) < UINT64_MAX);
}

/* ---- Operations. ---- */

static void frame_deliver(const uint8_t *data, uint32_t bytes)
{
    struct port *port = &world->ports[program.client];
    if (port->frame_count == RX_BURST_MAX) {
        step();
    }
    if (data != program.last) {
        memcpy(program.last, data, bytes);
    }
    program.last_bytes = bytes;
    port->frame_bytes[port->frame_count] = bytes;
    memcpy(port->frames[port->frame_count++] + FRAME_BYTES_MAX - bytes, data, bytes);
}

static void reply_deliver(struct wire_frame *frame, const struct wire_frame *request)
{
    const struct port *port = &world->ports[program.client];
    frame->header.from =
        (uint8_t)(tweak(request->header.to == 0 ? 1 : request->header.to) & NODE_ID_MAX);
    frame->header.cluster = CLUSTER;
    frame->header.from_store = NODE_STORE;
    frame->header.from_incarnation = NODE_INCARNATION;
    frame->header.to_incarnation = tweak(port->id);
    frame->header.token = tweak(request->header.token);
    if (frame->header.kind == WIRE_SESSIONS_REPLY) {
        frame->sessions_reply.leader = frame->header.from; /* Otherwise the frame is invalid. */
    }
    uint8_t bytes[FRAME_BYTES_MAX];
    if (frame->header.kind == WIRE_READ_REPLY) {
        /* The client takes records from such a reply only if the node has an old version. */
        struct wire_frame version = {.header = frame->header,
                                     .stats_reply = {.total = 1, .first = 1}};
        version.header.kind = WIRE_STATS_REPLY;
        frame_deliver(bytes, frame_write(&version, bytes));
    }
    frame_deliver(bytes, frame_write(frame, bytes));
}

/* The last request of this kind, sometimes an earlier one. */
static const struct wire_frame *recent_request(enum wire_kind kind)
{
    const struct port *port = &world->ports[program.client];
    uint32_t back = 1 + (uint32_t)tweak(0) % FRAMES_KEPT;
    uint32_t count = port->request_counts[kind];
    return &port->requests[kind][(count < back ? 0 : count - back) % FRAMES_KEPT];
}

static void operation_time(void)
{
    static const uint64_t units_ns[] = {
        1000,           20000,          NS_PER_MS / 5,   NS_PER_MS,
        10 * NS_PER_MS, 50 * NS_PER_MS, 150 * NS_PER_MS, 500 * NS_PER_MS};
    uint64_t choice = next_number(1);
    world->now_ns += units_ns[choice & 7] * (1 + (choice >> 3 & 7));
    step();
}

static void operation_append(void)
{
    static uint8_t payload[RECORD_BYTES_MAX];
    struct thole *library = &world->library;
    uint64_t choice = next_number(1);
    uint32_t count = 1 + (uint32_t)(choice & 15);
    struct client_record records[16];
    uint32_t bytes =
        choice >= 0xf0 ? (uint32_t)next_number(2) % RECORD_BYTES_MAX : (uint32_t)next_number(1) / 4;
    for (uint32_t i = 0; i < count; i++) {
        records[i] = (struct client_record){.payload = payload, .bytes = bytes};
    }
    uint64_t number = writer_accepted(library->writer);
    uint64_t free_count = library->records_max - (number - library->done_head);
    count = count < free_count ? count : (uint32_t)free_count;
    uint32_t accepted = 0;
    if (count > 0 && !writer_is_stopped(library->writer)) {
        accepted = (choice & 0x40) == 0
                       ? writer_append(library->writer, records, count)
                       : writer_append_expecting(library->writer, records, count,
                                                 tweak(number) % (CLIENT_OFFSET_MAX - 16));
    }
    for (uint32_t i = 0; i < accepted; i++) {
        library->tags[(number + i) & library->mask] = number + i;
    }
}

static void operation_read(void)
{
    uint64_t choice = next_number(1);
    if (choice >= 0xf0) {
        thole_read_stop(&world->library);
        return;
    }
    struct thole_read read = {
        .from = (choice & 3) == 0   ? THOLE_START
                : (choice & 3) == 1 ? THOLE_END
                                    : tweak(choice) % CLIENT_OFFSET_MAX,
        .last = (choice & 4) != 0 ? tweak(10) : 0,
        .count = (choice & 8) != 0 ? tweak(5) : 0,
        .follow = (choice & 16) != 0,
        .node = (choice & 64) != 0 ? (uint8_t)(next_number(1) % (NODES + 1)) : 0,
        .on_record = on_record,
    };
    thole_reader_close(world->reader); /* A second one would lie outside of the checkpoint. */
    world->reader = NULL;
    if (world->read_count++ % 2 == 0) {
        const struct thole_range range = {sizeof range,
                                          read.from,
                                          read.last,
                                          read.count,
                                          .node = read.node,
                                          .follow = read.follow,
                                          .stale = (choice & 32) != 0};
        thole_read_stop(&world->library);
        (void)thole_reader_open(&world->library, &range, &world->reader);
        world->read_next = 0;
    } else if (thole_read_begin(&world->library, &read) == 0) {
        world->reading = true;
        world->read_next = 0;
    }
}

static void operation_session(void)
{
    struct thole *library = &world->library;
    uint64_t choice = next_number(1);
    bool all_completed = library->done_head == writer_accepted(library->writer);
    if (choice % 3 == 0 && all_completed) {
        writer_reopen(library->writer, ++world->random_id);
    } else if (choice % 3 == 1 && writer_state(library->writer) == WRITER_IDLE) {
        writer_open(library->writer, world->now_ns);
    } else if (choice % 3 == 2 && writer_state(library->writer) == WRITER_IDLE) {
        writer_set_first(library->writer, 1 + next_number(1));
    }
}

/* The plain client requests a transfer of leadership. */
static void operation_send(void)
{
    uint64_t choice = next_number(1);
    struct wire_frame frame = {
        .header = {.kind = WIRE_TRANSFER, .token = client_new_token(world->plain)},
        .transfer = {.to = (uint8_t)(choice % (NODES + 1))}};
    (void)client_post(world->plain, &frame, (uint8_t)(next_number(1) % (NODES + 1)));
}

static void operation_frame(void)
{
    uint8_t bytes[FRAME_BYTES_MAX];
    uint64_t flags = next_number(1);
    uint32_t count = next_bytes(bytes, (uint32_t)next_number(2) % FRAME_BYTES_MAX);
    if (count >= WIRE_HEADER_BYTES && (flags & RAW_BIT) == 0) {
        const struct port *port = &world->ports[program.client];
        frame_reseal_identity(bytes, CLUSTER);
        bytes[9] = 0;
        memcpy(bytes + 48, &port->id, sizeof port->id);
        memset(bytes + 56, 0, 8);
        enum wire_kind kind = bytes[6] > WIRE_REQUEST && bytes[6] < KINDS_MAX
                                  ? (enum wire_kind)(bytes[6] - 1)
                                  : WIRE_REQUEST;
        if ((flags & 2) == 0) {
            memcpy(bytes + 64, &recent_request(kind)->header.token, 8);
        }
        frame_reseal(bytes, count);
    }
    frame_deliver(bytes, count);
}

static enum wire_status choose_status(void)
{
    uint64_t choice = next_number(1);
    return choice < 0xa0 ? WIRE_OK : (enum wire_status)(choice % WIRE_STATUS_COUNT);
}

static void operation_reply(void)
{
    const struct wire_frame *request = recent_request(WIRE_REQUEST);
    struct wire_frame frame = {.header = {.kind = WIRE_REPLY}};
    frame.reply = (struct wire_reply){
        .session = tweak(request->request.session),
        .first_sequence = tweak(request->request.first_sequence) % CLIENT_OFFSET_MAX,
        .first_offset = tweak(world->completed_count) % CLIENT_OFFSET_MAX,
        .record_count = (uint32_t)tweak(request->request.record_count) % ENTRY_RECORDS_MAX,
        .status = (uint8_t)choose_status(),
        .leader = (uint8_t)(tweak(request->header.to) & NODE_ID_MAX),
    };
    frame.reply.record_count += frame.reply.record_count == 0;
    if (frame.reply.status == WIRE_GAP || frame.reply.status == WIRE_CONDITION ||
        frame.reply.status == WIRE_FENCED) {
        frame.reply.detail = tweak(request->request.first_sequence) % CLIENT_OFFSET_MAX;
    }
    reply_deliver(&frame, request);
}

static void operation_open_reply(void)
{
    static const uint8_t statuses[] = {WIRE_OK, WIRE_BUSY, WIRE_FULL, WIRE_NOT_LEADER, WIRE_FENCED};
    const struct wire_frame *open = recent_request(WIRE_OPEN);
    uint64_t choice = next_number(1);
    if (choice >= 0xf8) { /* After a refusal the client requests the list of sessions. */
        struct wire_frame names = {.header = {.kind = WIRE_SESSIONS_REPLY}};
        names.sessions_reply = (struct wire_sessions_reply){
            .named = (uint32_t)choice % 2, .max = 1, .level = 1 + (choice >> 1) % 2, .leads = true};
        reply_deliver(&names, open);
        return;
    }
    struct wire_frame frame = {.header = {.kind = WIRE_OPEN_REPLY}};
    struct wire_open_reply *reply = &frame.open_reply;
    reply->status = choice < 0xc0 ? WIRE_OK : statuses[choice % sizeof statuses];
    reply->leader = (uint8_t)(tweak(open->header.to) & NODE_ID_MAX);
    if (reply->status == WIRE_OK || reply->status == WIRE_FENCED) {
        reply->epoch = (uint32_t)tweak(open->open.epoch + 1);
        reply->epoch += reply->epoch == 0;
    }
    if (reply->status == WIRE_OK) {
        reply->session = 1 + tweak(40) % CLIENT_OFFSET_MAX;
        reply->next_sequence = 1 + tweak(0) % CLIENT_OFFSET_MAX;
    }
    reply_deliver(&frame, open);
}

static void operation_read_reply(void)
{
    static uint8_t records[FRAME_BYTES_MAX];
    const struct wire_frame *read = recent_request(WIRE_READ);
    struct wire_frame frame = {.header = {.kind = WIRE_READ_REPLY}, .payload = records};
    struct wire_read_reply *reply = &frame.read_reply;
    reply->status = (uint8_t)choose_status();
    reply->leader = (uint8_t)(tweak(read->header.to) & NODE_ID_MAX);
    reply->offset = tweak(read->read.offset) % CLIENT_OFFSET_MAX;
    reply->start_offset = tweak(0) % CLIENT_OFFSET_MAX;
    reply->committed_offset = tweak(20) % CLIENT_OFFSET_MAX;
    uint64_t choice = next_number(1);
    uint32_t count = reply->status == WIRE_OK ? (uint32_t)(choice & 7) : 0;
    bool partial = count == 1 && (choice & 8) != 0;
    for (uint32_t i = 0; i < count; i++) {
        struct record_header record = {
            .bytes = (uint32_t)(partial ? next_number(2) % (RECORD_BYTES_MAX + 1) : choice >> 2),
            .session = tweak(40),
            .sequence = tweak(reply->offset)};
        uint32_t bytes = partial ? RECORD_HEADER_BYTES + ((uint32_t)tweak(1024) % 1200 & ~7u)
                                 : record_body_bytes(record.bytes);
        memset(records + frame.payload_bytes, 0, bytes);
        memcpy(records + frame.payload_bytes, &record, sizeof record);
        frame.payload_bytes += bytes;
    }
    reply->partial = partial;
    reply->record_count = count;
    reply->skip = partial ? (uint32_t)tweak(read->read.skip) : 0;
    reply->term = count > 0 ? 1 + tweak(1) % CLIENT_OFFSET_MAX : 0;
    reply_deliver(&frame, read);
}

static void operation_status_reply(void)
{
    const struct wire_frame *status = recent_request(WIRE_STATUS);
    uint64_t choice = next_number(1);
    struct wire_frame frame = {.header = {.kind = WIRE_STATUS_REPLY}};
    frame.status_reply = (struct wire_status_reply){
        .role = (uint8_t)(choice % WIRE_ROLE_COUNT),
        .leader = (uint8_t)(tweak(status->header.to) & NODE_ID_MAX),
        .durable = (choice & 16) != 0,
        .term = tweak(1) % CLIENT_OFFSET_MAX,
        .commit_index = tweak(1) % CLIENT_OFFSET_MAX,
        .voters = 0xe,
    };
    reply_deliver(&frame, status);
}

static void operation_transfer_reply(void)
{
    const struct wire_frame *transfer = recent_request(WIRE_TRANSFER);
    uint64_t choice = next_number(1);
    struct wire_frame frame = {.header = {.kind = WIRE_TRANSFER_REPLY}};
    frame.transfer_reply = (struct wire_transfer_reply){
        .outcome = (uint8_t)(choice % (RAFT_TRANSFER_NO_VOTER_HEARD + 1)),
        .leader = (uint8_t)(choice >> 4 & 3),
        .to = (uint8_t)(choice >> 6),
    };
    reply_deliver(&frame, transfer);
}

static void operation(enum operation what)
{
    switch (what) {
    case OP_STEP:
        step();
        break;
    case OP_TIME:
        operation_time();
        break;
    case OP_APPEND:
        operation_append();
        break;
    case OP_READ:
        operation_read();
        break;
    case OP_SURVEY:
        survey_begin(&world->survey, (struct survey_config){world->library.core, ASK_TIMEOUT_NS});
        break;
    case OP_SESSION:
        operation_session();
        break;
    case OP_SEND:
        operation_send();
        break;
    case OP_FRAME:
        operation_frame();
        break;
    case OP_REPEAT:
        frame_deliver(program.last, program.last_bytes);
        break;
    case OP_REPLY:
        operation_reply();
        break;
    case OP_OPEN_REPLY:
        operation_open_reply();
        break;
    case OP_READ_REPLY:
        operation_read_reply();
        break;
    case OP_STATUS_REPLY:
        operation_status_reply();
        break;
    case OP_TRANSFER_REPLY:
        operation_transfer_reply();
        break;
    case OP_COUNT:
        break;
    }
}

/* ---- The clients, created once. ---- */

static struct client_config client_config_of(uint32_t number)
{
    struct client_config config = {
        .cluster = CLUSTER,
        .id = CLIENT_ID + number,
        .node_count = NODES,
        .read_timeout_ns = CLIENT_READ_TIMEOUT_NS,
        .seed = 3,
        .watches_log = number == LIBRARY,
        .follows_members = number == LIBRARY,
    };
    for (uint32_t i = 0; i < NODES; i++) {
        config.nodes[i] = (struct client_node){.id = (uint8_t)(i + 1),
                                               .address = {.ipv4 = 0x0a000001u + i, .port = 7000}};
    }
    return config;
}

/* The nodes confirm their log, so that the client sends requests. */
static void library_confirm_log(struct thole *library)
{
    struct port *port = &world->ports[LIBRARY];
    struct wire_member members[NODES];
    (void)client_poll(library->core, world->now_ns);
    for (uint8_t i = 0; i < NODES; i++) {
        members[i] = (struct wire_member){.store = NODE_STORE, .id = (uint8_t)(i + 1)};
    }
    for (uint8_t node = 1; node <= NODES; node++) {
        struct wire_frame reply = {
            .header = {.kind = WIRE_MEMBERS_REPLY,
                       .from = node,
                       .cluster = CLUSTER,
                       .from_store = NODE_STORE,
                       .from_incarnation = NODE_INCARNATION,
                       .to_incarnation = port->id,
                       .token = port->requests[WIRE_MEMBERS][0].header.token},
            .members_reply = {.index = 1,
                              .log_id = NODE_STORE,
                              .voters = (2u << NODES) - 2,
                              .level = LEVEL_MEMBERS,
                              .count = NODES,
                              .bootstrapped = true},
            .payload = (const uint8_t *)members,
            .payload_bytes = sizeof members};
        uint8_t bytes[FRAME_BYTES_MAX];
        frame_deliver(bytes, frame_write(&reply, bytes));
    }
    (void)client_poll(library->core, world->now_ns);
    ASSERT(client_ready_ns(library->core) == 0);
}

/* Like thole_open(). */
static void library_create(struct thole *library, struct mem *mem)
{
    const struct client_config config = client_config_of(LIBRARY);
    struct writer_config writer = {.name = (const uint8_t *)SESSION_NAME,
                                   .name_bytes = sizeof SESSION_NAME - 1,
                                   .timeout_ns = TIMEOUT_NS,
                                   .records_max = RECORDS_MAX,
                                   .bytes_max = 2 * WRITER_BYTES_MIN};
    int result = thole_fork_init(library, &library->fault);
    ASSERT(result == 0);
    library->nic = &world->ports[LIBRARY].nic;
    prng_init(&library->prng, CLIENT_ID);
    library->timeout_ns = TIMEOUT_NS;
    library->on_completion = on_completion;
    library->mask = RECORDS_MAX - 1;
    library->records_max = RECORDS_MAX;
    library->config.node_count = NODES;
    library->tags = mem_alloc(mem, "tags", RECORDS_MAX, sizeof(uint64_t), 64);
    library->done = mem_alloc(mem, "outcomes", RECORDS_MAX, sizeof(struct thole_completion), 64);
    library->core = client_init(mem, &config, library->nic);
    thole_readers_init(library, mem);
    writer.client = library->core;
    library->writer = writer_init(mem, &writer);
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    (void)argc;
    (void)argv;
    uint64_t head_bytes = (sizeof(struct client_world) + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    const struct client_config plain = client_config_of(PLAIN);
    const uint64_t mem_bytes = 4ull << 20;
    checkpoint_allocate(&checkpoint, head_bytes + mem_bytes);
    world = (struct client_world *)(void *)checkpoint.base;
    world->now_ns = 1000 * NS_PER_MS;
    world->random_id = CLIENT_ID + CLIENTS;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        world->ports[i].id = CLIENT_ID + i;
        world->ports[i].learns_nodes = i == LIBRARY;
        world->ports[i].nic = (struct nic){.ops = &port_ops,
                                           .self = {.ipv4 = 0x0a000010u + i, .port = 7000},
                                           .frame_bytes_max = FRAME_MAX};
    }
    mem_init(&world->mem, checkpoint.base + head_bytes, mem_bytes);
    library_create(&world->library, &world->mem);
    library_confirm_log(&world->library);
    world->plain = client_init(&world->mem, &plain, &world->ports[PLAIN].nic);
    mem_freeze(&world->mem);
    checkpoint_save(&checkpoint);
    return 0;
}

/* No node replies any more: every request must expire in time, even if the client polls only
 * rarely. */
static void expire_requests(void)
{
    for (uint32_t i = 0; i < 2 * WAIT_STEPS; i++) {
        world->now_ns += TIMEOUT_NS / 2;
        step();
    }
    ASSERT(writer_pending(world->library.writer) == 0);
    ASSERT(world->library.readers == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    checkpoint_restore(&checkpoint);
    program_begin(data, size);
    program = (struct program){.client = LIBRARY};
    for (uint32_t i = 0; i < OPERATIONS_MAX && !program_is_over(); i++) {
        uint8_t what = (uint8_t)next_number(1);
        program.client = (what & ~STEP_BIT) / OP_COUNT % 4 == 3 ? PLAIN : LIBRARY;
        operation((enum operation)((what & ~STEP_BIT) % OP_COUNT));
        if ((what & STEP_BIT) != 0) {
            step();
        }
    }
    step();
    expire_requests();
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned int seed)
{
    const struct program_shape shape = {.operation_count = OP_COUNT,
                                        .frame_operation = OP_FRAME,
                                        .frame_arguments = 1,
                                        .flag = STEP_BIT};
    return program_mutate(&shape, data, size, max_size, seed);
}
