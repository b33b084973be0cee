/* fuzz_client.c: a program of the public library, whose network loses, delays and forges frames.
 *
 * The first byte of an input chooses the settings. The rest are one-byte operations: calls of
 * thole.h, time, traps for frames (client_port.h), and events in the cluster (client_nodes.h).
 *
 * For any input, each record has one outcome, in order. A reader returns each offset once. A poll
 * sends a bounded number of frames. Every call ends in time, also if the nodes fall silent. No
 * verdict hides a failed append from its caller.
 *
 * While no frame is forged, all results must also agree with the log. A committed record is at its
 * offset, a refused one is nowhere, and none is there twice. A reader returns the stored records.
 * When the troubles have ended, an event loop that follows thole_timeout_ns() finishes all work,
 * and the client can append again.
 */
#include "engine/base/time/units.h"
#include "engine/client/thole_embed.h"
#include "tests/fuzz/client_mishaps.h"
#include "tests/fuzz/client_nodes.h"
#include "tests/fuzz/program.h"

#include <errno.h>
#include <string.h>
#include <time.h>

constexpr uint32_t OPERATIONS_MAX = 48;
constexpr uint32_t APPENDS_MAX = 4096;
constexpr uint32_t READERS = 2;
constexpr uint32_t REQUESTS = 2;
constexpr uint32_t CALLERS = 3; /* With 0, which is no caller. */
constexpr uint32_t COPIED_RECORDS = 5;
constexpr uint64_t BEGIN_NS = 1000 * NS_PER_MS;
constexpr uint64_t TIMEOUT_NS = 5000 * NS_PER_MS;
constexpr uint8_t RUN_BIT = 0x80;     /* The event loop runs a little after the operation. */
constexpr uint32_t SENT_MAX = 1024;   /* Frames of one poll: the largest window, and some more. */
constexpr uint32_t TURNS_MAX = 20000; /* Of the event loop, to finish all work. */

enum operation {
    OP_RUN,
    OP_SLEEP,
    OP_APPEND,
    OP_BATCH,
    OP_WITHDRAW,
    OP_REOPEN,
    OP_READ,
    OP_REQUEST,
    OP_TRAP,
    OP_FORGERY,
    OP_FRAME,
    OP_TROUBLE,
    OP_EVENT,
    OP_COUNT
};

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned int seed);

/* An accepted record. Its bytes are those of `words` from the index `content` on. */
struct append {
    uint32_t content;
    uint32_t bytes;
    uint64_t expected_offset;
    uint64_t sequence; /* From its outcome. */
    uint32_t batch;    /* The number of the first record of its call, and the tag. */
    bool may_repeat;   /* An earlier record may have had its sequence number. */
    bool is_refused;
    bool is_cancelled;
    bool is_withdrawn;
};

struct reading {
    struct thole_reader *reader;
    struct thole_range range;
    uint64_t next_offset; /* 0: it has returned no record. */
    uint64_t known_end;   /* The client had these records acknowledged when the reader opened. */
    bool is_paused;
};

struct asking {
    struct thole_request *request;
    struct thole_query query;
    uint32_t append_count; /* When it began, apart from those that were withdrawn since. */
};

static struct {
    struct thole *client; /* nullptr between two inputs. */
    struct thole_settings settings;
    uint32_t append_count;
    uint32_t outcome_count;
    uint64_t acknowledged_end;
    bool may_repeat;
    bool uses_lock;
    bool uses_callers;
    bool has_loss[CALLERS]; /* Since its last verdict. */
    enum thole_reason last_reason;
    struct reading readings[READERS];
    struct asking askings[REQUESTS];
} program;

static struct port port;
static struct append appends[APPENDS_MAX];
static uint64_t words[APPENDS_MAX + NODES_REQUEST_BYTES_MAX / sizeof(uint64_t)];

/* NOLINTBEGIN(readability-identifier-naming) */
int __real_clock_gettime(clockid_t clock, struct timespec *now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *now);

/* libFuzzer reads the clock between the inputs. */
int __wrap_clock_gettime(clockid_t clock, struct timespec *now)
{
    if (port.now_ns == 0) {
        return __real_clock_gettime(clock, now);
    }
    *now = (struct timespec){(time_t)(port.now_ns / NS_PER_SEC), (long)(port.now_ns % NS_PER_SEC)};
    return 0;
}
/* NOLINTEND(readability-identifier-naming) */

/* ---- Results. ---- */

static void check_stored(const struct append *append, const struct thole_completion *done)
{
    const struct nodes_record *stored = nodes_record(done->offset);
    ASSERT(stored->sequence == done->sequence);
    if (!append->may_repeat) {
        ASSERT(done->offset >= program.acknowledged_end);
        ASSERT(append->expected_offset == THOLE_ANY_OFFSET ||
               append->expected_offset == done->offset);
        program.acknowledged_end = done->offset + 1;
    }
    const bool is_compared =
        program.settings.repeats != THOLE_REPEATS_ACCEPT && done->offset >= nodes_start();
    if (!append->may_repeat || is_compared) {
        ASSERT(stored->bytes == append->bytes);
        ASSERT(memcmp(stored->data, &words[append->content], append->bytes) == 0);
    }
}

static void on_completion(void *, const struct thole_completion *done)
{
    ASSERT(program.outcome_count < program.append_count);
    struct append *append = &appends[program.outcome_count++];
    const bool is_stored = done->outcome == THOLE_COMMITTED || done->outcome == THOLE_REPLICATED;
    ASSERT(done->tag == append->batch);
    ASSERT(is_stored == (done->reason == THOLE_NONE));
    ASSERT(is_stored ? done->sequence != 0 : thole_error_text(program.client)[0] != '\0');
    ASSERT(done->outcome != THOLE_REPLICATED || program.settings.ack == THOLE_ACK_EARLY);
    ASSERT((done->reason == THOLE_WITHDRAWN) == append->is_withdrawn);
    program.has_loss[append->batch % CALLERS] |= !is_stored && !append->is_cancelled;
    append->sequence = done->sequence;
    append->is_refused = done->outcome == THOLE_REFUSED;
    program.last_reason = done->reason;
    if (is_stored && !nodes_may_contradict() &&
        (done->offset != THOLE_NO_OFFSET || !append->may_repeat)) {
        check_stored(append, done);
    }
}

/* The log has no content more often than the program has appended it without a refusal. */
static void check_copies(void)
{
    static uint16_t allowed[APPENDS_MAX];
    memset(allowed, 0, sizeof allowed);
    for (uint32_t i = 0; i < program.append_count; i++) {
        allowed[appends[i].content] += !appends[i].is_refused;
    }
    for (uint64_t offset = 0; offset < nodes_end(); offset++) {
        const struct nodes_record *stored = nodes_record(offset);
        uint64_t content;
        if (stored->bytes < sizeof content) {
            continue;
        }
        memcpy(&content, stored->data, sizeof content);
        ASSERT(content < APPENDS_MAX && allowed[content] > 0);
        allowed[content]--;
    }
}

static void check_item(struct reading *reading, const struct thole_item *item)
{
    const struct thole_range *range = &reading->range;
    const bool names_first = range->from < THOLE_END && range->last == 0 && range->since_ns == 0;
    ASSERT(reading->next_offset != 0 ? item->offset == reading->next_offset
                                     : !names_first || item->offset == range->from);
    ASSERT(item->bytes <= (range->large ? THOLE_LARGE_RECORD_BYTES_MAX : THOLE_RECORD_BYTES_MAX));
    reading->next_offset = item->offset + 1;
    if (nodes_may_contradict()) {
        static uint8_t copy[THOLE_LARGE_RECORD_BYTES_MAX];
        memcpy(copy, item->data, item->bytes); /* For the sanitizer. */
        return;
    }
    const struct nodes_record *stored = nodes_record(item->offset);
    ASSERT(item->bytes == stored->bytes && memcmp(item->data, stored->data, item->bytes) == 0);
    ASSERT(item->session == stored->session && item->sequence == stored->sequence);
    ASSERT(item->time_ns == stored->time_ns && item->continues == stored->continues);
    ASSERT(item->time_ns >= range->since_ns);
    ASSERT(item->time_ns < range->until_ns || range->until_ns == 0);
}

/* The first reader returns its records in place, and the other one copies them. */
static int read_some(struct reading *reading)
{
    static struct thole_item items[COPIED_RECORDS];
    static uint8_t data[THOLE_RECORD_BYTES_MAX];
    const struct thole_buffer buffer = {items, data, sizeof items[0], COPIED_RECORDS, sizeof data};
    const struct thole_item *first = items;
    const int count =
        reading == program.readings
            ? thole_reader_next(reading->reader, &first, THOLE_NO_POLL)
            : thole_reader_copy(reading->reader, reading->next_offset, &buffer, THOLE_NO_POLL);
    for (int i = 0; i < count; i++) {
        check_item(reading, &first[i]);
    }
    return count;
}

static void close_reading(struct reading *reading)
{
    thole_reader_close(reading->reader);
    *reading = (struct reading){};
}

static void collect_records(struct reading *reading)
{
    int result;
    while ((result = read_some(reading)) > 0) {
    }
    struct thole_bounds bounds = {.size = sizeof bounds};
    if (!nodes_may_contradict() && !reading->range.stale &&
        thole_reader_bounds(reading->reader, &bounds, THOLE_NO_POLL) == 0) {
        ASSERT(bounds.end >= reading->known_end && bounds.end <= nodes_end());
    }
    if (result != -EINPROGRESS) {
        ASSERT(result != -ESTALE || nodes_may_contradict());
        close_reading(reading);
    }
}

static void check_verdict(uint32_t caller)
{
    struct thole_loss loss = {sizeof loss, caller};
    const int result = thole_get_losses(program.client, &loss, false);
    ASSERT(result == -EIO || (result == 0 && !(program.uses_callers && program.has_loss[caller])));
    thole_release_losses(program.client, caller, loss.mark);
    program.has_loss[caller] = false;
}

static void collect_answer(struct asking *asking)
{
    struct thole_answer answer = {.size = sizeof answer};
    const int result = thole_request_wait(asking->request, &answer, THOLE_NO_POLL);
    if (result == 0 && !nodes_may_contradict()) {
        const struct thole_query *query = &asking->query;
        ASSERT(query->verb != THOLE_SET_POSITION || answer.value >= query->value);
        ASSERT(query->verb != THOLE_REWIND_POSITION || answer.value <= query->value);
        ASSERT(query->verb != THOLE_LOCK || answer.value % 2 == 1);
        ASSERT(query->verb < THOLE_TRIM || answer.value <= nodes_start());
    }
    if (result == 0 && asking->query.verb == THOLE_FLUSH) {
        ASSERT(program.outcome_count >= asking->append_count);
        check_verdict(1 + asking->append_count % (CALLERS - 1));
    }
    if (result != -EINPROGRESS) {
        thole_request_close(asking->request);
        asking->request = nullptr;
    }
}

/* ---- The event loop. ---- */

static void poll_client(void)
{
    port.sent_count = 0;
    const int result = thole_poll(program.client, 0);
    ASSERT(result >= 0);
    ASSERT(port.sent_count <= SENT_MAX);
    ASSERT(program.outcome_count + thole_pending(program.client) == program.append_count);
    for (uint32_t i = 0; i < READERS; i++) {
        if (program.readings[i].reader != nullptr && !program.readings[i].is_paused) {
            collect_records(&program.readings[i]);
        }
    }
    for (uint32_t i = 0; i < REQUESTS; i++) {
        if (program.askings[i].request != nullptr) {
            collect_answer(&program.askings[i]);
        }
    }
}

/* Poll, and then wait for a frame or the client's timeout. Returns false if neither will come. */
static bool turn(void)
{
    poll_client();
    nodes_poll();
    const int64_t timeout_ns = thole_timeout_ns(program.client);
    const uint64_t due_ns = min_u64(
        port_due_ns(&port), timeout_ns < 0 ? UINT64_MAX : port.now_ns + (uint64_t)timeout_ns);
    if (due_ns != UINT64_MAX) {
        port.now_ns = max_u64(due_ns, port.now_ns + 1000);
    }
    return due_ns != UINT64_MAX;
}

static void run(uint32_t turns)
{
    while (turns-- > 0 && turn()) {
    }
}

/* Whether the program still waits for a result that must come. */
static bool is_waiting(bool has_nodes)
{
    bool waits = thole_pending(program.client) > 0;
    for (uint32_t i = 0; i < READERS; i++) {
        const struct reading *reading = &program.readings[i];
        const bool is_behind = reading->next_offset != 0 && reading->next_offset < nodes_end();
        waits |= reading->reader != nullptr && (!has_nodes || !reading->range.follow || is_behind);
    }
    for (uint32_t i = 0; i < REQUESTS; i++) {
        waits |= program.askings[i].request != nullptr;
    }
    return waits;
}

/* ---- Operations. ---- */

static uint32_t next_record_bytes(void)
{
    const uint64_t choice = next_number(1);
    return (uint32_t)(choice < 0xa0 ? choice : (choice - 0x9f) * (choice < 0xe0 ? 100 : 1500));
}

/* Append records that are like these as one call. A single record is a batch only if `is_batch`. */
static bool offer(const struct append *like, uint32_t count, bool is_batch)
{
    static struct thole_data records[APPENDS_MAX];
    const uint32_t first = program.append_count;
    const uint64_t offset = like->expected_offset;
    if (count > APPENDS_MAX - first) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        appends[first + i] =
            (struct append){.content = like->content + i,
                            .bytes = like->bytes,
                            .expected_offset = offset == THOLE_ANY_OFFSET ? offset : offset + i,
                            .batch = first,
                            .may_repeat = program.may_repeat};
        records[i] = (struct thole_data){&words[like->content + i], like->bytes};
    }
    struct thole *client = program.client;
    if (program.uses_callers) {
        thole_set_caller(client, first % CALLERS, first % 2 * thole_tenure(client));
    }
    const int result = is_batch ? thole_append_batch(client, records, count, offset, first)
                       : offset == THOLE_ANY_OFFSET
                           ? thole_append(client, records->data, records->bytes, first)
                           : thole_append_at(client, records->data, records->bytes, offset, first);
    program.append_count += result == 0 ? count : 0;
    return result == 0;
}

static void operation_append(bool is_batch)
{
    const uint64_t choice = next_number(1);
    const uint32_t count =
        is_batch && choice >= 0xf8 ? THOLE_BATCH_RECORDS_MAX + 1 : 1 + choice % 16;
    struct append like = {.bytes = next_record_bytes(), .expected_offset = THOLE_ANY_OFFSET};
    if ((choice & 0x30) == 0x10) {
        like.expected_offset = tweak(nodes_end() + thole_pending(program.client)) % INT32_MAX;
    }
    if (is_batch && count * record_body_bytes(like.bytes) > NODES_REQUEST_BYTES_MAX) {
        like.bytes %= 128;
    }
    for (uint32_t calls = is_batch || like.bytes > 10000 ? 1 : count; calls > 0; calls--) {
        like.content = program.append_count;
        (void)offer(&like, is_batch ? count : 1, is_batch);
        like.expected_offset += like.expected_offset != THOLE_ANY_OFFSET;
    }
}

/* Cancel the call of the record that many before the newest one. */
static void cancel(uint32_t back)
{
    if (back >= program.append_count - program.outcome_count) {
        return;
    }
    const uint32_t batch = appends[program.append_count - 1 - back].batch;
    const bool is_withdrawn = thole_cancel(program.client, batch) == THOLE_REFUSED;
    ASSERT(!is_withdrawn || !appends[batch].may_repeat || program.uses_lock);
    for (uint32_t at = batch; at < program.append_count && appends[at].batch == batch; at++) {
        appends[at].is_cancelled = true;
        appends[at].is_withdrawn = is_withdrawn;
    }
}

static void operation_withdraw(void)
{
    const uint32_t choice = (uint32_t)next_number(1);
    const uint32_t count = 1 + choice % 16;
    if (choice >= 0x40) {
        cancel(choice % 16);
        cancel(choice / 8);
        return;
    }
    program.append_count -= thole_withdraw(program.client, count) == 0 ? count : 0;
    for (uint32_t i = 0; i < REQUESTS; i++) {
        program.askings[i].append_count =
            min_u32(program.append_count, program.askings[i].append_count);
    }
}

/* Open the session again, and perhaps repeat the latest calls under their numbers. */
static void operation_reopen(void)
{
    const uint64_t choice = next_number(1);
    const uint32_t end = program.append_count;
    if (choice >= 0xf0) {
        (void)thole_end_repeats(program.client);
        return;
    }
    if (thole_reopen(program.client) != 0) {
        return;
    }
    program.may_repeat = false;
    const uint32_t back = min_u32(choice % 32, end);
    uint32_t at = back > 0 ? appends[end - back].batch : end;
    if (choice % 32 == 0 ||
        thole_set_first(program.client, tweak(at < end ? appends[at].sequence : 1) % INT32_MAX)) {
        return;
    }
    program.may_repeat = true;
    if (choice >= 0xc0) {
        thole_presume_repeats(program.client);
    }
    for (uint32_t count = 1; at + count <= end; count++) {
        if (at + count == end || appends[at + count].batch != at) {
            (void)offer(&appends[at], count, count > 1);
            at += count;
            count = 0;
        }
    }
}

static void operation_read(void)
{
    const uint64_t choice = next_number(1);
    const uint64_t more = next_number(1);
    struct reading *reading = &program.readings[choice % READERS];
    if (more >= 0xf0) {
        reading->is_paused = !reading->is_paused;
        return;
    }
    close_reading(reading);
    reading->known_end = program.acknowledged_end;
    reading->range =
        (struct thole_range){.size = sizeof reading->range,
                             .from = (choice & 2) == 0   ? THOLE_START
                                     : (choice & 4) != 0 ? THOLE_END
                                                         : tweak(nodes_end() / 2),
                             .last = (more & 1) != 0 ? tweak(3) : 0,
                             .count = (more & 2) != 0 ? tweak(5) : 0,
                             .since_ns = (more & 0x14) == 0x14 ? BEGIN_NS + next_duration_ns() : 0,
                             .until_ns = (more & 0x18) == 0x18 ? BEGIN_NS + next_duration_ns() : 0,
                             .node = (uint32_t)(choice >> 6),
                             .follow = (choice & 8) != 0,
                             .large = (choice & 16) == 0,
                             .stale = (choice & 32) != 0,
                             .accept_trimmed = (more & 0x20) != 0};
    (void)thole_reader_open(program.client, &reading->range, &reading->reader);
}

static void operation_request(void)
{
    static const enum thole_verb verbs[] = {
        THOLE_SET_POSITION, THOLE_GET_POSITION, THOLE_REWIND_POSITION, THOLE_FORGET_POSITION,
        THOLE_LOCK,         THOLE_UNLOCK,       THOLE_CONNECT,         THOLE_END_SESSION,
        THOLE_GET_STATUS,   THOLE_TRIM,         THOLE_FORCE_TRIM,      THOLE_TRIM_UP_TO_READERS};
    static const char *const readers[NODES_READERS] = {"0", "1", "2"};
    const uint64_t choice = next_number(1);
    struct asking *asking = &program.askings[choice >> 7];
    struct thole_query *query = &asking->query;
    thole_request_close(asking->request);
    *query = (struct thole_query){.size = sizeof *query,
                                  .timeout_ns = TIMEOUT_NS,
                                  .verb = verbs[choice % (sizeof verbs / sizeof verbs[0])]};
    query->verb =
        query->verb == THOLE_GET_STATUS && (choice & 0x30) != 0 ? THOLE_FLUSH : query->verb;
    asking->append_count = program.append_count;
    if (query->verb >= THOLE_GET_POSITION && query->verb <= THOLE_FORGET_POSITION) {
        query->name = readers[next_number(1) % NODES_READERS];
    } else if (query->verb == THOLE_END_SESSION || query->verb == THOLE_LOCK) {
        query->name = SESSION;
    }
    if (query->verb == THOLE_LOCK) {
        query->value = THOLE_LEASE_MIN_NS * (1 + next_number(1) % 16);
        program.uses_lock = true;
    } else if (query->verb == THOLE_SET_POSITION || query->verb == THOLE_REWIND_POSITION ||
               (query->verb >= THOLE_TRIM && query->verb != THOLE_FLUSH)) {
        query->value = tweak(nodes_end() / 2);
    }
    (void)thole_request_begin(program.client, query, &asking->request);
}

static void operation(enum operation what)
{
    switch (what) {
    case OP_RUN:
        run(1 + next_number(1) % 64);
        break;
    case OP_SLEEP:
        port.now_ns += next_duration_ns();
        break;
    case OP_APPEND:
    case OP_BATCH:
        operation_append(what == OP_BATCH);
        break;
    case OP_WITHDRAW:
        operation_withdraw();
        break;
    case OP_REOPEN:
        operation_reopen();
        break;
    case OP_READ:
        operation_read();
        break;
    case OP_REQUEST:
        operation_request();
        break;
    case OP_TRAP:
        mishap_trap(&port);
        break;
    case OP_FORGERY:
        mishap_forgery(&port);
        break;
    case OP_FRAME:
        mishap_frame(&port);
        break;
    case OP_TROUBLE:
        mishap_trouble(&port);
        break;
    case OP_EVENT:
        mishap_event();
        break;
    case OP_COUNT:
        break;
    }
}

/* ---- An input. ---- */

static void open_client(uint64_t choice)
{
    memset(&program, 0, sizeof program);
    port_open(&port, BEGIN_NS);
    nodes_open(&port);
    program.uses_callers = (choice & 16) != 0;
    program.settings = (struct thole_settings){
        .session = (choice & 1) == 0 ? SESSION : nullptr,
        .memory_bytes = 3 << 20,
        .timeout_ns = TIMEOUT_NS,
        .records_max = (choice & 2) == 0 ? 2 * THOLE_BATCH_RECORDS_MAX : 8,
        .on_completion = on_completion,
        .ack = (choice & 4) == 0 ? THOLE_ACK_DURABLE : THOLE_ACK_EARLY,
        .repeats = (choice & 8) == 0 ? THOLE_REPEATS_CHECK : THOLE_REPEATS_ACCEPT};
    struct thole_port cluster = {&port.nic, NODES_CLUSTER, .node_count = NODES_COUNT};
    for (uint8_t node = 1; node <= NODES_COUNT; node++) {
        cluster.nodes[node - 1] = (struct client_node){node, nodes_address(node)};
    }
    const struct thole_setup setup = {.port = &cluster, .seed = 1 + (choice >> 4) % 4};
    struct fault fault = {};
    const int result = thole_open_with(&program.settings, &setup, &program.client, &fault);
    ASSERT(result == 0);
}

/* No node replies any more: every call must end in time, even if the program polls only rarely. */
static void end_in_silence(void)
{
    port_close(&port);
    port.path_bytes = 0;
    for (uint32_t polls = 0; is_waiting(false); polls++) {
        ASSERT(polls < 8 * WAIT_STEPS);
        port.now_ns += TIMEOUT_NS / 2;
        poll_client();
    }
}

static void finish_work(void)
{
    for (uint32_t turns = 0; is_waiting(true) || port_due_ns(&port) != UINT64_MAX; turns++) {
        ASSERT(turns < TURNS_MAX);
        const bool expects_event = turn();
        ASSERT(expects_event || !is_waiting(true));
    }
}

static void end_in_calm(void)
{
    memset(port.traps, 0, sizeof port.traps);
    nodes_set_troubles(0);
    nodes_elect(1);
    finish_work();
    if (program.uses_lock || thole_reopen(program.client) != 0) {
        return;
    }
    const struct append like = {program.append_count, 5000, THOLE_ANY_OFFSET};
    program.may_repeat = false;
    if (offer(&like, 1, false)) {
        finish_work();
        ASSERT(program.last_reason == THOLE_NONE || program.last_reason == THOLE_FULL);
    }
}

int LLVMFuzzerInitialize(int *, char ***)
{
    for (uint64_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        words[i] = i;
    }
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    program_begin(data, size);
    const uint64_t choice = next_number(1);
    open_client(choice);
    for (uint32_t i = 0; i < OPERATIONS_MAX && !program_is_over(); i++) {
        const uint8_t what = (uint8_t)next_number(1);
        operation((enum operation)((what & ~RUN_BIT) % OP_COUNT));
        run((what & RUN_BIT) != 0 ? 8 : 0);
    }
    for (uint32_t i = 0; i < READERS; i++) {
        program.readings[i].is_paused = false;
    }
    if (nodes_may_contradict() || choice >= 0xc0) {
        end_in_silence();
    } else {
        end_in_calm();
    }
    if (!nodes_may_contradict()) {
        check_copies();
    }
    for (uint32_t caller = 1; caller < CALLERS; caller++) {
        check_verdict(caller);
    }
    thole_close(program.client);
    port_close(&port);
    port.now_ns = 0;
    return 0;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned int seed)
{
    const struct program_shape shape = {.operation_count = OP_COUNT,
                                        .frame_operation = OP_FRAME,
                                        .frame_arguments = 1,
                                        .head_bytes = 1,
                                        .flag = RUN_BIT};
    if (size > 0 && seed % 16 == 0) { /* Other mutations seldom hit the settings. */
        data[0] = (uint8_t)(seed >> 8);
    }
    return program_mutate(&shape, data, size, max_size, seed);
}
