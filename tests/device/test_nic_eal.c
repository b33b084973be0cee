/* test_nic_eal.c: EAL prints nothing, and its errors are explained. Each test runs in a child
 * process, because a process can start EAL only once. */
#define _GNU_SOURCE
#include "net/dpdk/nic_dpdk.h"
#include "net/dpdk/nic_dpdk_ring.h"
#include "tests/support/cmocka.h"

#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint32_t OUTPUT_BYTES = 8192;
constexpr uint32_t UID_NOBODY = 65534;
constexpr int CHILD_FAILED = 99;

/* The limits and privilege of a child, and its arguments for EAL. */
struct child {
    bool unprivileged;
    rlim_t memlock_bytes; /* 0: unchanged. */
    rlim_t address_bytes; /* 0: unchanged. */
    uint32_t argc;
    char *argv[4];
};

struct outcome {
    int code;                  /* 0, or the code of the fault. */
    char output[OUTPUT_BYTES]; /* Its output, then the text of the fault. */
};

/* Defined only with AddressSanitizer, whose mappings exceed any limit of the address space. */
[[gnu::weak]] extern void __asan_init(void);

static void limits_set(const struct child *child)
{
    struct rlimit memlock = {child->memlock_bytes, child->memlock_bytes};
    struct rlimit address = {child->address_bytes, child->address_bytes};
    if ((child->memlock_bytes > 0 && setrlimit(RLIMIT_MEMLOCK, &memlock) != 0) ||
        (child->address_bytes > 0 && setrlimit(RLIMIT_AS, &address) != 0)) {
        _exit(CHILD_FAILED);
    }
}

[[noreturn]] static void child_run(const struct child *child, int out)
{
    (void)dup2(out, STDOUT_FILENO);
    (void)dup2(out, STDERR_FILENO);
    limits_set(child);
    if (child->unprivileged && getuid() == 0 &&
        (setgroups(0, nullptr) != 0 || setgid(UID_NOBODY) != 0 || setuid(UID_NOBODY) != 0)) {
        _exit(CHILD_FAILED);
    }
    static const struct nic_address addresses[2] = {{IP_V4(1), 1}, {IP_V4(2), 2}};
    struct nic_ring_config config = {
        .addresses = addresses,
        .count = 2,
        .frame_bytes_max = FRAME_BYTES_MAX,
        .eal_argc = child->argc,
        .eal_argv = child->argv,
    };
    struct nic *nics[2];
    struct fault fault = {0};
    if (nic_dpdk_ring_open(nics, &config, &fault) != 0) {
        (void)fprintf(stderr, "FAULT %s", fault.text);
        (void)fflush(stderr);
        _exit(fault.code);
    }
    nic_close(nics[0]);
    nic_close(nics[1]);
    nic_dpdk_stop();
    (void)fflush(stdout);
    _exit(0);
}

static void run(const struct child *child, struct outcome *outcome)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        (void)close(ends[0]);
        child_run(child, ends[1]);
    }
    (void)close(ends[1]);
    uint32_t bytes = 0;
    ssize_t count = read(ends[0], outcome->output, OUTPUT_BYTES - 1);
    while (count > 0) {
        bytes += (uint32_t)count;
        count = read(ends[0], outcome->output + bytes, OUTPUT_BYTES - 1 - bytes);
    }
    outcome->output[bytes] = '\0';
    (void)close(ends[0]);
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    outcome->code = WEXITSTATUS(status);
}

static void open_prints_nothing(void **state)
{
    (void)state;
    struct outcome outcome;
    run(&(struct child){0}, &outcome);
    assert_string_equal(outcome.output, "");
    assert_int_equal(outcome.code, 0);
}

static void unprivileged_user_needs_only_8_mib_of_locked_memory(void **state)
{
    (void)state;
    struct outcome outcome;
    run(&(struct child){.unprivileged = true, .memlock_bytes = 8u << 20}, &outcome);
    assert_string_equal(outcome.output, "");
    assert_int_equal(outcome.code, 0);
}

static void arguments_reach_eal(void **state)
{
    (void)state;
    struct outcome outcome;
    run(&(struct child){.argc = 2, .argv = {"-m", "256"}}, &outcome);
    assert_string_equal(outcome.output, "");
    assert_int_equal(outcome.code, 0);
}

/* The output is one line of this program, with the cause and a remedy. It may quote EAL. If EAL has
 * ended the process, the open has not returned a fault. */
static void fault_check(const struct outcome *outcome, int code, const char *remedy)
{
    print_message("%s\n", outcome->output);
    assert_int_equal(outcome->code, code);
    bool has_returned = strncmp(outcome->output, "FAULT ", 6) == 0;
    assert_true(has_returned || strncmp(outcome->output, "thole: ", 7) == 0);
    assert_int_equal(strcspn(outcome->output, "\n"), strlen(outcome->output) - !has_returned);
    assert_non_null(strstr(outcome->output, remedy));
}

static void invalid_argument_is_a_usage_error_that_quotes_eal(void **state)
{
    (void)state;
    struct outcome outcome;
    run(&(struct child){.argc = 1, .argv = {"--no-such-option"}}, &outcome);
    fault_check(&outcome, FAULT_USAGE, "after `--`");
    assert_non_null(strstr(outcome.output, "DPDK said: "));
    assert_non_null(strstr(outcome.output, "no-such-option"));
}

static void help_option_is_a_usage_error(void **state)
{
    (void)state;
    struct outcome outcome;
    run(&(struct child){.argc = 1, .argv = {"--help"}}, &outcome);
    fault_check(&outcome, FAULT_USAGE, "EAL");
}

/* Old versions take this for --help, and new ones do not know it. All call exit(). */
static void argument_for_which_eal_ends_the_process_is_a_usage_error(void **state)
{
    (void)state;
    struct outcome outcome;
    run(&(struct child){.argc = 1, .argv = {"--he"}}, &outcome);
    fault_check(&outcome, FAULT_USAGE, "after `--`");
}

static void lack_of_memory_is_an_environment_error_with_the_amount(void **state)
{
    (void)state;
    if (__asan_init != nullptr) {
        skip();
    }
    struct outcome outcome;
    run(&(struct child){.address_bytes = 120u << 20}, &outcome);
    fault_check(&outcome, FAULT_ENVIRONMENT, "MiB");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(open_prints_nothing),
        cmocka_unit_test(unprivileged_user_needs_only_8_mib_of_locked_memory),
        cmocka_unit_test(arguments_reach_eal),
        cmocka_unit_test(invalid_argument_is_a_usage_error_that_quotes_eal),
        cmocka_unit_test(help_option_is_a_usage_error),
        cmocka_unit_test(argument_for_which_eal_ends_the_process_is_a_usage_error),
        cmocka_unit_test(lack_of_memory_is_an_environment_error_with_the_amount),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
