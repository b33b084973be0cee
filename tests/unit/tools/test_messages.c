/* test_messages.c: stderr through a queue. Each test starts a child process and reads its stderr
 * from a pipe. */
#define _GNU_SOURCE /* F_SETPIPE_SZ */
#include "engine/tools/start/messages.h"

#include "tests/support/cmocka.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr int PIPE_BYTES = 4096;
constexpr uint32_t LINES = 20000; /* More than the pipe and the queue hold. */

static char text[1u << 20];

/* Run `child` in a process whose stderr is a pipe. Returns the read end. */
static int child_start(void (*child)(int read_end), pid_t *pid)
{
    int ends[2];
    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    assert_true(fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES) >= PIPE_BYTES);
    (void)fflush(nullptr);
    *pid = fork();
    assert_true(*pid >= 0);
    if (*pid == 0) {
        (void)dup2(ends[1], STDERR_FILENO);
        (void)close(ends[1]);
        messages_begin();
        child(ends[0]);
        exit(0);
    }
    (void)close(ends[1]);
    return ends[0];
}

static int child_end(pid_t pid)
{
    int status = 0;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return status;
}

/* Read `text` up to the end of the pipe. */
static void read_all(int fd)
{
    size_t count = 0;
    ssize_t bytes = 1;
    while (bytes > 0 && count < sizeof text - 1) {
        bytes = read(fd, text + count, sizeof text - 1 - count);
        count += bytes > 0 ? (size_t)bytes : 0;
    }
    text[count] = '\0';
    (void)close(fd);
}

static void print_three_lines(int read_end)
{
    (void)close(read_end);
    fprintf(stderr, "one\n");
    fprintf(stderr, "tw");
    fprintf(stderr, "o\nthr");
    fprintf(stderr, "ee");
}

static void messages_arrive_complete_and_in_order(void **state)
{
    (void)state;
    pid_t pid;
    int fd = child_start(print_three_lines, &pid);
    read_all(fd);
    assert_string_equal(text, "one\ntwo\nthree");
    assert_int_equal(child_end(pid), 0);
}

static void print_and_abort(int read_end)
{
    (void)close(read_end);
    fprintf(stderr, "the reason\n");
    abort();
}

static void last_message_before_an_abort_arrives(void **state)
{
    (void)state;
    pid_t pid;
    int fd = child_start(print_and_abort, &pid);
    read_all(fd);
    char *of_emulator = strstr(text, "qemu: uncaught target signal"); /* Under qemu-user. */
    if (of_emulator != nullptr) {
        *of_emulator = '\0';
    }
    assert_string_equal(text, "the reason\n");
    int status = child_end(pid);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGABRT);
}

static void print_many_lines(int read_end)
{
    (void)read_end; /* Stays open, so that the pipe fills up. */
    for (uint32_t i = 0; i < LINES; i++) {
        fprintf(stderr, "message %u\n", i);
    }
}

static void process_ends_although_nothing_reads_its_messages(void **state)
{
    (void)state;
    pid_t pid;
    int fd = child_start(print_many_lines, &pid);
    assert_int_equal(child_end(pid), 0);
    (void)close(fd);
}

/* The child writes a byte to it when it has printed everything. */
static int done_pipe[2];

static void print_many_lines_then_wait(int read_end)
{
    print_many_lines(read_end);
    (void)close(read_end);
    (void)close(done_pipe[0]);
    ssize_t bytes = write(done_pipe[1], "", 1);
    exit(bytes == 1 ? 0 : 1);
}

static void dropped_messages_are_counted_and_others_are_complete(void **state)
{
    (void)state;
    assert_int_equal(pipe2(done_pipe, O_CLOEXEC), 0);
    pid_t pid;
    int fd = child_start(print_many_lines_then_wait, &pid);
    char byte;
    assert_int_equal(read(done_pipe[0], &byte, 1), 1); /* Everything is printed. */
    read_all(fd);
    assert_int_equal(child_end(pid), 0);
    uint32_t whole = 0;
    uint64_t dropped = 0;
    for (char *line = strtok(text, "\n"); line != nullptr; line = strtok(nullptr, "\n")) {
        static const char message[] = "message ";
        static const char program[] = "thole: ";
        char *end = nullptr;
        if (strncmp(line, message, strlen(message)) == 0) {
            assert_true(strtoul(line + strlen(message), &end, 10) >= whole); /* In order. */
            assert_string_equal(end, "");
            whole++;
        } else {
            assert_int_equal(strncmp(line, program, strlen(program)), 0);
            dropped = strtoul(line + strlen(program), &end, 10);
            assert_ptr_equal(strstr(end, " messages were dropped"), end);
        }
    }
    assert_true(dropped > 0);
    assert_int_equal(whole + dropped, LINES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_arrive_complete_and_in_order),
        cmocka_unit_test(last_message_before_an_abort_arrives),
        cmocka_unit_test(process_ends_although_nothing_reads_its_messages),
        cmocka_unit_test(dropped_messages_are_counted_and_others_are_complete),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
