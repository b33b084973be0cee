/* line_stream.c: see line_stream.h. */
#define _GNU_SOURCE /* pipe2 */
#include "bench/targets/line_stream.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

/* The queue is this many times as large as what may wait, so waiting output is rarely moved. */
constexpr uint32_t QUEUE_FACTOR = 2;

constexpr int PIPE_BYTES = 1 << 20; /* By default the most for an ordinary user. */

static void close_descriptor(int *descriptor)
{
    if (*descriptor >= 0) {
        (void)close(*descriptor);
    }
    *descriptor = -1;
}

/* ---- Opening. ---- */

/* Returns false with errno set. */
static bool open_pipe(int *reading, int *writing)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    *reading = ends[0];
    *writing = ends[1];
    return true;
}

int line_stream_open(struct line_stream *stream, size_t waiting_bytes)
{
    *stream = (struct line_stream){.input = -1,
                                   .output = -1,
                                   .program_input = -1,
                                   .program_output = -1,
                                   .queue_bytes = QUEUE_FACTOR * waiting_bytes};
    struct epoll_event readable = {.events = EPOLLIN};
    stream->queue = malloc(stream->queue_bytes);
    stream->events = epoll_create1(EPOLL_CLOEXEC);
    bool opened = stream->queue != nullptr && stream->events >= 0 &&
                  open_pipe(&stream->input, &stream->program_output) &&
                  open_pipe(&stream->program_input, &stream->output) &&
                  fcntl(stream->input, F_SETFL, O_NONBLOCK) == 0 &&
                  fcntl(stream->output, F_SETFL, O_NONBLOCK) == 0 &&
                  epoll_ctl(stream->events, EPOLL_CTL_ADD, stream->input, &readable) == 0;
    return opened ? 0 : -errno;
}

void line_stream_hand_over(struct line_stream *stream)
{
    close_descriptor(&stream->program_input);
    close_descriptor(&stream->program_output);
}

void line_stream_widen(struct line_stream *stream)
{
    (void)fcntl(stream->output, F_SETPIPE_SZ, PIPE_BYTES);
}

void line_stream_end_output(struct line_stream *stream)
{
    close_descriptor(&stream->output);
}

void line_stream_close(struct line_stream *stream)
{
    line_stream_hand_over(stream);
    close_descriptor(&stream->output);
    close_descriptor(&stream->input);
    close_descriptor(&stream->events);
    free(stream->queue);
    stream->queue = nullptr;
}

/* ---- Output. ---- */

char *line_stream_reserve(struct line_stream *stream, size_t bytes)
{
    size_t waiting_bytes = stream->queue_tail - stream->queue_head;
    if (waiting_bytes + bytes > stream->queue_bytes / QUEUE_FACTOR) {
        return nullptr;
    }
    if (waiting_bytes == 0 || stream->queue_tail + bytes > stream->queue_bytes) {
        memmove(stream->queue, stream->queue + stream->queue_head, waiting_bytes);
        stream->queue_head = 0;
        stream->queue_tail = waiting_bytes;
    }
    return stream->queue + stream->queue_tail;
}

void line_stream_queue(struct line_stream *stream, size_t bytes)
{
    stream->queue_tail += bytes;
    ASSERT(stream->queue_tail <= stream->queue_bytes);
}

static void write_once(struct line_stream *stream)
{
    size_t waiting_bytes = stream->queue_tail - stream->queue_head;
    if (waiting_bytes == 0) {
        return;
    }
    ssize_t written = write(stream->output, stream->queue + stream->queue_head, waiting_bytes);
    if (written < 0 && errno != EAGAIN && errno != EINTR) {
        stream->output_broken = true;
    }
    stream->queue_head += written > 0 ? (size_t)written : 0;
    bool waits = stream->queue_head < stream->queue_tail;
    struct epoll_event writable = {.events = EPOLLOUT};
    int change = waits ? EPOLL_CTL_ADD : EPOLL_CTL_DEL;
    if (waits != stream->waits_for_room &&
        epoll_ctl(stream->events, change, stream->output, &writable) == 0) {
        stream->waits_for_room = waits;
    }
}

/* ---- Input. ---- */

static void read_once(struct line_stream *stream)
{
    size_t kept = stream->received_tail - stream->received_head;
    ASSERT(kept < LINE_STREAM_INPUT_BYTES);
    memmove(stream->received, stream->received + stream->received_head, kept);
    ssize_t bytes = read(stream->input, stream->received + kept, LINE_STREAM_INPUT_BYTES - kept);
    if (bytes == 0 || (bytes < 0 && errno != EAGAIN && errno != EINTR)) {
        stream->input_ended = true;
    }
    stream->received_head = 0;
    stream->received_tail = kept + (bytes > 0 ? (size_t)bytes : 0);
}

void line_stream_transfer(struct line_stream *stream)
{
    write_once(stream);
    read_once(stream);
}

char *line_stream_next(struct line_stream *stream, size_t *bytes)
{
    char *line = stream->received + stream->received_head;
    size_t available = stream->received_tail - stream->received_head;
    const char *end = memchr(line, '\n', available);
    bool too_long = available > LINE_STREAM_LINE_BYTES_MAX + 1; /* A CR may follow a full line. */
    if (available == 0 || (end == nullptr && !too_long && !stream->input_ended)) {
        return nullptr;
    }
    *bytes = end != nullptr ? (size_t)(end - line) : available;
    stream->received_head += *bytes + (end != nullptr);
    if (*bytes > 0 && line[*bytes - 1] == '\r') {
        --*bytes;
    }
    line[*bytes] = '\0';
    return line;
}
