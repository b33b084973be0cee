/* line_client.c: see line_client.h. */
#include "bench/targets/line_client.h"

#include "engine/base/clock.h"
#include "engine/os/child.h"
#include "engine/os/process.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

constexpr uint32_t REPLY_WAIT_S = 30; /* For the greeting, and for the count. */
constexpr int WAIT_STEP_MS = 100;
/* From the end of its output to the program's exit. */
constexpr uint32_t EXIT_WAIT_NS = 1'000'000'000;
/* A line `append` or `batch` without payloads, and a NUL. */
constexpr uint32_t APPEND_HEAD_BYTES = 40;
constexpr uint32_t CONTROL_LINE_BYTES = PATH_MAX + 64u;
#define MESSAGES_FILE   "messages.log"
#define BLANKS          " \t"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

enum phase { PHASE_GREETING, PHASE_RECORDS, PHASE_COUNT };

static const char *const expected_lines[] = {
    [PHASE_GREETING] = "`server PID`, `settings TEXT`, `batches` or `ready NAME VERSION`",
    [PHASE_RECORDS] = "`ok SEQUENCE` or `refused SEQUENCE`, with an optional COUNT",
    [PHASE_COUNT] = "`count NUMBER` or `count unknown`",
};

struct line_client {
    struct target target;
    struct target_config config;
    struct child program;
    struct line_stream stream;
    enum phase phase;
    bool takes_batches;
    bool failed;
    bool overrun;          /* The program has answered records that it has not read. */
    uint64_t writer_count; /* As the program confirms it. */
    uint64_t line_count;
    uint64_t record_count; /* The answer to `count`. */
    bool is_polling;       /* At other times no record is in flight. */
};

/* ---- Words. ---- */

/* If the line begins with this word, return what follows it and its blanks; otherwise nullptr. */
static const char *after_word(const char *line, const char *word)
{
    size_t bytes = strcspn(line, BLANKS);
    if (bytes != strlen(word) || strncasecmp(line, word, bytes) != 0) {
        return nullptr;
    }
    return line + bytes + strspn(line + bytes, BLANKS);
}

/* The same for a number. `text` may be nullptr. */
static const char *after_number(const char *text, uint64_t *number)
{
    if (text == nullptr || text[0] < '0' || text[0] > '9') {
        return nullptr;
    }
    char *end = nullptr;
    errno = 0;
    *number = strtoull(text, &end, 10);
    return errno == 0 ? end + strspn(end, BLANKS) : nullptr;
}

static bool parse_number(const char *text, uint64_t *number)
{
    const char *rest = after_number(text, number);
    return rest != nullptr && rest[0] == '\0';
}

/* Results go to terminals and into JSON, so all but printable ASCII becomes `?`. */
static void copy_text(char out[TARGET_TEXT_BYTES], const char *text, size_t bytes)
{
    bytes = bytes < TARGET_TEXT_BYTES ? bytes : TARGET_TEXT_BYTES - 1;
    for (size_t i = 0; i < bytes; i++) {
        out[i] = (char)(text[i] == '\t' ? ' ' : text[i] < ' ' || text[i] > '~' ? '?' : text[i]);
    }
    out[bytes] = '\0';
}

/* ---- Lines from the program. These return nullptr, or what is wrong with the line. ---- */

static const char unexpected[] = "is not expected";

static const char *receive_server(struct target *target, uint64_t pid)
{
    if (target->server_count == VOTERS_MAX) {
        return "is one too many: a system has at most 7 servers";
    }
    if (pid > INT32_MAX || !process_is_descendant((pid_t)pid)) {
        return "names neither the program nor a running process that it has started";
    }
    for (uint32_t i = 0; i < target->server_count; i++) {
        if (target->servers[i] == (pid_t)pid) {
            return "names a server twice";
        }
    }
    target->servers[target->server_count++] = (pid_t)pid;
    return nullptr;
}

static const char *receive_greeting(struct line_client *client, const char *line)
{
    struct target *target = &client->target;
    const char *settings = after_word(line, "settings");
    const char *name = after_word(line, "ready");
    uint64_t pid = 0;
    if (parse_number(after_word(line, "server"), &pid)) {
        return receive_server(target, pid);
    }
    if (parse_number(after_word(line, "writers"), &client->writer_count)) {
        return nullptr;
    }
    if (strcasecmp(line, "batches") == 0) {
        client->takes_batches = true;
        line_stream_widen(&client->stream);
        return nullptr;
    }
    if (settings != nullptr) {
        copy_text(target->settings, settings, strlen(settings));
        return nullptr;
    }
    if (name == nullptr || name[0] == '\0') {
        return unexpected;
    }
    size_t name_bytes = strcspn(name, BLANKS);
    const char *version = name + name_bytes + strspn(name + name_bytes, BLANKS);
    copy_text(target->name, name, name_bytes);
    copy_text(target->version, version, strlen(version));
    client->phase = PHASE_RECORDS;
    return nullptr;
}

static const char *receive_answer(struct line_client *client, const char *line)
{
    uint64_t sequence = 0;
    uint64_t count = 1;
    const char *ok = after_word(line, "ok");
    const char *rest = after_number(ok != nullptr ? ok : after_word(line, "refused"), &sequence);
    if (rest == nullptr || (rest[0] != '\0' && !parse_number(rest, &count))) {
        return unexpected;
    }
    if (count == 0 || count > UINT32_MAX) {
        return "has no valid COUNT: give the number of records, from 1 on";
    }
    if (!client->is_polling) {
        return "answers a record that is not in flight";
    }
    client->config.answered(client->config.context,
                            (struct target_range){sequence, (uint32_t)count}, ok != nullptr);
    return nullptr;
}

static const char *receive_count(struct line_client *client, const char *line)
{
    const char *count = after_word(line, "count");
    if (count == nullptr) {
        return receive_answer(client, line);
    }
    if (strcasecmp(count, "unknown") == 0) {
        client->record_count = TARGET_COUNT_UNKNOWN;
    } else if (!parse_number(count, &client->record_count)) {
        return unexpected;
    }
    client->phase = PHASE_RECORDS;
    return nullptr;
}

static const char *receive_in_phase(struct line_client *client, const char *line)
{
    switch (client->phase) {
    case PHASE_GREETING:
        return receive_greeting(client, line);
    case PHASE_RECORDS:
        return receive_answer(client, line);
    case PHASE_COUNT:
        return receive_count(client, line);
    }
    return unexpected;
}

/* ---- The exchange. ---- */

static const char *program_name(const struct line_client *client)
{
    return client->target.name[0] != '\0' ? client->target.name : "the target's program";
}

static char *trim(char *line, size_t bytes)
{
    while (bytes > 0 && (line[bytes - 1] == ' ' || line[bytes - 1] == '\t')) {
        line[--bytes] = '\0';
    }
    if (strncmp(line, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)) == 0) {
        line += strlen(BYTE_ORDER_MARK);
    }
    return line + strspn(line, BLANKS);
}

static int receive_line(struct line_client *client, char *raw, size_t bytes, struct fault *fault)
{
    const char *wrong = bytes > LINE_STREAM_LINE_BYTES_MAX ? "has more than 1024 bytes"
                        : strlen(raw) != bytes             ? "contains a NUL byte"
                                                           : nullptr;
    const char *line = trim(raw, bytes);
    const char *error = after_word(line, "error");
    client->line_count++;
    if (error != nullptr) {
        return fault_set(fault, FAULT_FAILED, "%.64s reports: %.400s", program_name(client), error);
    }
    if (wrong == nullptr && line[0] != '\0' && line[0] != '#') {
        wrong = receive_in_phase(client, line);
    }
    if (wrong == nullptr) {
        return 0;
    }
    char quote[TARGET_TEXT_BYTES];
    copy_text(quote, line, strlen(line));
    if (wrong == unexpected) {
        return fault_set(
            fault, FAULT_FAILED,
            "line %" PRIu64 " from %.64s, `%.80s`, is not %s; other output belongs on stderr",
            client->line_count, program_name(client), quote, expected_lines[client->phase]);
    }
    return fault_set(fault, FAULT_FAILED, "line %" PRIu64 " from %.64s, `%.80s`, %s",
                     client->line_count, program_name(client), quote, wrong);
}

/* The program has closed its stdin or stdout, most likely because it has ended. */
static int fault_closed(struct line_client *client, struct fault *fault)
{
    char messages[CHILD_TEXT_BYTES];
    /* A traced program that still runs would look ended to child_wait(). */
    uint64_t give_up_ns = clock_now_ns() + EXIT_WAIT_NS;
    while (process_is_descendant(client->program.pid) && clock_now_ns() < give_up_ns) {
        clock_sleep_ns(EXIT_WAIT_NS / 1000);
    }
    if (!process_is_descendant(client->program.pid) && child_wait(&client->program, EXIT_WAIT_NS)) {
        return child_fault(&client->program, program_name(client), FAULT_UNAVAILABLE, fault);
    }
    return fault_set(fault, FAULT_UNAVAILABLE, "%.64s has closed its %s: %s", program_name(client),
                     client->stream.input_ended ? "stdout" : "stdin",
                     child_last_messages(&client->program, messages));
}

static int exchange(struct line_client *client, struct fault *fault)
{
    struct line_stream *stream = &client->stream;
    size_t bytes = 0;
    line_stream_transfer(stream);
    for (char *line = line_stream_next(stream, &bytes); line != nullptr;
         line = line_stream_next(stream, &bytes)) {
        if (receive_line(client, line, bytes, fault) != 0) {
            return fault_errno(fault);
        }
    }
    if (client->overrun) {
        return fault_set(fault, FAULT_FAILED, "%.64s answered records that it has not read",
                         program_name(client));
    }
    return stream->input_ended || stream->output_broken ? fault_closed(client, fault) : 0;
}

static void queue_line(struct line_client *client, const char *line)
{
    size_t bytes = strlen(line);
    char *room = line_stream_reserve(&client->stream, bytes + 1);
    if (room == nullptr) {
        client->overrun = true;
        return;
    }
    memcpy(room, line, bytes + 1);
    room[bytes] = '\n';
    line_stream_queue(&client->stream, bytes + 1);
}

/* Send a line that begins `phase`, and wait for the line `reply`, which ends it. */
static int request(struct line_client *client,
                   const char *line,
                   enum phase phase,
                   const char *reply,
                   struct fault *fault)
{
    struct pollfd events = {.fd = client->stream.events, .events = POLLIN};
    uint64_t give_up_ns = clock_now_ns() + REPLY_WAIT_S * 1000000000ull;
    client->phase = phase;
    queue_line(client, line);
    while (exchange(client, fault) == 0) {
        char messages[CHILD_TEXT_BYTES];
        if (client->phase != phase) {
            return 0;
        }
        if (*client->config.interrupted != 0) {
            return fault_set(fault, FAULT_FAILED, "interrupted");
        }
        if (clock_now_ns() >= give_up_ns) {
            return fault_set(fault, FAULT_UNAVAILABLE,
                             "%.64s has not written `%s` within %u s; does it flush its stdout? "
                             "Its stderr: %s",
                             program_name(client), reply, REPLY_WAIT_S,
                             child_last_messages(&client->program, messages));
        }
        (void)poll(&events, 1, WAIT_STEP_MS);
    }
    return fault_errno(fault);
}

/* ---- The target. ---- */

static size_t append_bytes(const struct target_config *config)
{
    return APPEND_HEAD_BYTES + 2 * (size_t)config->record_bytes;
}

static int start(struct line_client *client, const char *const *argv, struct fault *fault)
{
    const struct target_config *config = &client->config;
    size_t waiting_bytes = config->outstanding_max * append_bytes(config) + CONTROL_LINE_BYTES;
    int result = line_stream_open(&client->stream, waiting_bytes);
    if (result != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot connect to %.128s: %s", argv[0],
                         strerror(-result));
    }
    if (strpbrk(config->folder, "\r\n") != nullptr) {
        return fault_set(fault, FAULT_USAGE,
                         "the folder's name has a line break: give another --dir");
    }
    char text[CONTROL_LINE_BYTES];
    (void)snprintf(text, sizeof(text), "%u", config->writer_count);
    (void)setenv("THOLE_WRITERS", text, 1);
    (void)setenv("THOLE_BATCHES", "1", 1);
    client->writer_count = 1;
    (void)snprintf(text, sizeof(text), "%s/" MESSAGES_FILE, config->folder);
    struct child_config program = {.argv = argv,
                                   .messages = text,
                                   .input = client->stream.program_input,
                                   .output = client->stream.program_output};
    if (child_start(&client->program, &program, fault) != 0) {
        return fault_errno(fault);
    }
    line_stream_hand_over(&client->stream);
    (void)snprintf(text, sizeof(text), "start %d %u %u %u %s %s", LINE_CLIENT_VERSION,
                   config->node_count, config->record_bytes, config->outstanding_max,
                   config->storage == TARGET_DURABLE ? "dsync" : "memory", config->folder);
    int error = request(client, text, PHASE_GREETING, "ready NAME VERSION", fault);
    if (error == 0 && client->writer_count != config->writer_count) {
        return fault_set(fault, FAULT_USAGE,
                         "--writers: this --target has no connections to divide the load among: "
                         "%.64s did not write `writers %u`",
                         program_name(client), config->writer_count);
    }
    return error;
}

static void
queue_batch(struct line_client *client, struct target_range batch, const uint8_t *payloads)
{
    size_t bytes = (size_t)batch.count * client->config.record_bytes;
    char *line = line_stream_reserve(&client->stream, APPEND_HEAD_BYTES + bytes);
    if (line == nullptr) {
        client->overrun = true;
        return;
    }
    size_t head_bytes = (size_t)snprintf(line, APPEND_HEAD_BYTES, "batch %" PRIu64 " %u\n",
                                         batch.first_sequence, batch.count);
    memcpy(line + head_bytes, payloads, bytes);
    line_stream_queue(&client->stream, head_bytes + bytes);
}

static void queue_append(struct line_client *client, uint64_t sequence, const uint8_t *payload)
{
    static const char digits[] = "0123456789abcdef";
    char *line = line_stream_reserve(&client->stream, append_bytes(&client->config));
    if (line == nullptr) {
        client->overrun = true;
        return;
    }
    char *end = line + snprintf(line, APPEND_HEAD_BYTES, "append %" PRIu64 " ", sequence);
    for (uint32_t i = 0, bytes = client->config.record_bytes; i < bytes; i++) {
        *end++ = digits[payload[i] >> 4];
        *end++ = digits[payload[i] & 15];
    }
    *end++ = '\n';
    line_stream_queue(&client->stream, (size_t)(end - line));
}

static void
line_client_send(struct target *target, struct target_range batch, const uint8_t *payloads)
{
    struct line_client *client = (struct line_client *)target;
    if (client->takes_batches) {
        queue_batch(client, batch, payloads);
        return;
    }
    for (size_t i = 0; i < batch.count; i++) {
        queue_append(client, batch.first_sequence + i, payloads + i * client->config.record_bytes);
    }
}

static int line_client_poll(struct target *target, struct fault *fault)
{
    struct line_client *client = (struct line_client *)target;
    client->is_polling = true;
    int result = exchange(client, fault);
    client->is_polling = false;
    client->failed = result != 0;
    return result;
}

static int line_client_count(struct target *target, uint64_t *record_count, struct fault *fault)
{
    struct line_client *client = (struct line_client *)target;
    int result = request(client, "count", PHASE_COUNT, "count NUMBER", fault);
    client->failed = client->failed || result != 0;
    *record_count = client->record_count;
    return result;
}

static void line_client_close(struct target *target)
{
    struct line_client *client = (struct line_client *)target;
    line_stream_end_output(&client->stream);
    if (!client->failed) {
        (void)child_wait(&client->program, CHILD_STOP_NS);
    }
    child_stop(&client->program, CHILD_STOP_NS);
    line_stream_close(&client->stream);
    free(client);
}

int line_client_open(struct target **target,
                     const struct target_config *config,
                     const char *const *argv,
                     struct fault *fault)
{
    static const struct target_ops ops = {line_client_send, line_client_poll, line_client_count,
                                          line_client_close};
    struct line_client *client = calloc(1, sizeof(*client));
    if (client == nullptr) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory");
    }
    *target = &client->target;
    client->target.ops = &ops;
    client->config = *config;
    int result = start(client, argv, fault);
    client->failed = result != 0;
    if (client->target.server_count == 0) {
        client->target.servers[client->target.server_count++] = client->program.pid;
    }
    client->target.descriptor = client->stream.events;
    return result;
}
