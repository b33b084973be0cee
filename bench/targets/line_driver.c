/* line_driver.c: see line_driver.h. */
#include "bench/targets/line_driver.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define START "start 1 "
#define BATCH "batch "
#define COUNT "count\n"

bool line_read_start(struct line_start *start)
{
    static char line[PATH_MAX];
    char *rest = line + strlen(START);
    if (fgets(line, sizeof(line), stdin) == nullptr || strncmp(line, START, strlen(START)) != 0) {
        return false;
    }
    unsigned long node_count = strtoul(rest, &rest, 10);
    unsigned long record_bytes = strtoul(rest, &rest, 10);
    unsigned long outstanding_max = strtoul(rest, &rest, 10);
    const char *durability = strtok_r(rest, " ", &rest);
    *start = (struct line_start){
        (uint32_t)node_count, (uint32_t)record_bytes, (uint32_t)outstanding_max,
        durability != nullptr && strcmp(durability, "dsync") == 0, strtok_r(nullptr, "\n", &rest)};
    return node_count >= 1 && node_count <= VOTERS_MAX && record_bytes <= RECORD_BYTES_MAX &&
           start->folder != nullptr;
}

/* ---- Requests. ---- */

size_t line_input_make_room(struct line_input *input)
{
    input->tail -= input->head;
    memmove(input->bytes, input->bytes + input->head, input->tail);
    input->head = 0;
    return sizeof(input->bytes) - input->tail;
}

bool line_input_read(struct line_input *input)
{
    size_t room = line_input_make_room(input);
    ssize_t bytes = read(STDIN_FILENO, input->bytes + input->tail, room);
    if (bytes < 0 && errno != EINTR) {
        line_fail("stdin", strerror(errno));
    }
    input->tail += bytes > 0 ? (size_t)bytes : 0;
    return bytes != 0;
}

bool line_input_next(struct line_input *input, uint32_t record_bytes, struct line_request *request)
{
    char *line = input->bytes + input->head;
    const char *line_end = memchr(line, '\n', input->tail - input->head);
    if (line_end == nullptr) {
        return false;
    }
    *request = (struct line_request){.is_count = strncmp(line, COUNT, strlen(COUNT)) == 0,
                                     .records = line_end + 1};
    char *rest = nullptr;
    if (strncmp(line, BATCH, strlen(BATCH)) == 0) {
        request->first_sequence = strtoull(line + strlen(BATCH), &rest, 10);
        request->record_count = (uint32_t)strtoul(rest, &rest, 10);
    }
    if (!request->is_count && rest != line_end) {
        line_fail("stdin", "a line is neither `batch FIRST COUNT` nor `count`");
    }
    size_t bytes = (size_t)(request->records - line) + (size_t)request->record_count * record_bytes;
    if (bytes > input->tail - input->head) {
        return false;
    }
    input->head += bytes;
    return true;
}

/* ---- Answers. ---- */

static void print_answers(struct line_answers *answers)
{
    if (answers->count > 0) {
        printf("%s %" PRIu64 " %" PRIu64 "\n", answers->is_ok ? "ok" : "refused",
               answers->first_sequence, answers->count);
    }
    *answers = (struct line_answers){0};
}

void line_answers_add(struct line_answers *answers, struct line_answers more)
{
    if (more.is_ok == answers->is_ok &&
        more.first_sequence == answers->first_sequence + answers->count) {
        answers->count += more.count;
    } else {
        print_answers(answers);
        *answers = more;
    }
}

void line_answers_flush(struct line_answers *answers)
{
    print_answers(answers);
    (void)fflush(stdout);
}

/* exit() would wait for the threads of a library. */
void line_fail(const char *what, const char *why)
{
    printf("error %s: %.400s\n", what, why);
    (void)fflush(stdout);
    _Exit(EXIT_FAILURE);
}
