/* test_os_child.c: starting, watching and stopping a child process. */
#include "engine/os/child.h"

#include "engine/base/clock.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint64_t PATIENCE_NS = 60 * NS_PER_SEC;
constexpr int NOBODY = 65534;

static struct child child;
static struct fault fault;
static char text[CHILD_TEXT_BYTES];

/* Start a shell script, and return a pipe with its output. */
static int start_script(const char *script, const char *messages)
{
    int output[2];
    assert_int_equal(pipe(output), 0);
    struct child_config config = {.argv = (const char *[]){"sh", "-c", script, nullptr},
                                  .messages = messages,
                                  .output = output[1]};
    assert_int_equal(child_start(&child, &config, &fault), 0);
    assert_int_equal(close(output[1]), 0);
    return output[0];
}

static void a_missing_program_is_reported_to_the_caller(void **state)
{
    (void)state;
    struct child_config config = {.argv = (const char *[]){"thole-no-such-program", nullptr}};
    assert_int_equal(child_start(&child, &config, &fault), -ENOENT);
    assert_non_null(strstr(fault.text, "cannot start thole-no-such-program"));
    assert_true(child_has_ended(&child));
    child_stop(&child, 0);
}

/* Root may search every folder, so the check runs as another user. */
static void a_closed_folder_in_path_does_not_hide_that_a_program_is_missing(void **state)
{
    (void)state;
    char folder[] = "thole-child-XXXXXX";
    assert_non_null(mkdtemp(folder));
    assert_int_equal(chmod(folder, 0), 0);
    pid_t user = fork();
    if (user == 0) {
        struct child_config config = {.argv = (const char *[]){"thole-no-such-program", nullptr}};
        bool may_search = geteuid() == 0 && setuid(NOBODY) != 0; /* In a user namespace. */
        bool prepared = may_search || setenv("PATH", folder, 1) == 0;
        _exit(prepared && child_start(&child, &config, &fault) == -ENOENT ? 0 : 1);
    }
    int status = -1;
    assert_int_equal(waitpid(user, &status, 0), user);
    assert_int_equal(rmdir(folder), 0);
    assert_int_equal(status, 0);
}

static void the_fault_has_the_exit_code_and_the_last_lines_as_plain_text(void **state)
{
    (void)state;
    char path[] = "thole-child-XXXXXX";
    assert_int_equal(close(mkstemp(path)), 0);
    int output = start_script("printf '%0400d\\nno\\033\\nroom\\377\\n' 1 >&2; exit 3", path);
    assert_true(child_wait(&child, PATIENCE_NS));
    assert_false(child_has_succeeded(&child));
    assert_true(child_fault(&child, "server", FAULT_FAILED, &fault) < 0);
    assert_int_equal(fault.code, FAULT_FAILED);
    assert_int_equal(unlink(path), 0);
    assert_string_equal(fault.text, "server exited with code 3: no  room?");
    assert_int_equal(close(output), 0);
}

static void a_child_that_ignores_sigterm_is_killed_with_its_own_children(void **state)
{
    (void)state;
    int output = start_script("trap '' TERM; sleep 600 & echo; wait", nullptr);
    assert_int_equal(read(output, text, sizeof text), 1);
    assert_int_equal(getpgid(child.pid), child.pid);
    child_stop(&child, 1000000);
    assert_string_equal(child_describe_end(&child, text), "was killed by signal 9 (Killed)");
    assert_int_equal(read(output, text, sizeof text), 0); /* No process has the pipe open. */
    assert_int_equal(close(output), 0);
}

static void a_paused_child_ends_by_sigterm_although_the_parent_ignores_it(void **state)
{
    (void)state;
    (void)signal(SIGTERM, SIG_IGN);
    int output = start_script("exec sleep 600", nullptr);
    (void)signal(SIGTERM, SIG_DFL);
    assert_false(child_is_stopped(&child));
    child_signal(&child, SIGSTOP);
    while (!child_is_stopped(&child)) {
        assert_false(child_wait(&child, 1000000));
    }
    child_stop(&child, PATIENCE_NS);
    assert_string_equal(child_describe_end(&child, text), "was killed by signal 15 (Terminated)");
    assert_int_equal(close(output), 0);
}

static void a_child_inherits_no_other_descriptor(void **state)
{
    (void)state;
    assert_int_equal(dup2(STDERR_FILENO, 50), 50);
    int output = start_script("test -e /proc/self/fd/2 && test ! -e /proc/self/fd/50", nullptr);
    assert_true(child_wait(&child, PATIENCE_NS));
    assert_true(child_has_succeeded(&child));
    assert_int_equal(close(output), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_missing_program_is_reported_to_the_caller),
        cmocka_unit_test(a_closed_folder_in_path_does_not_hide_that_a_program_is_missing),
        cmocka_unit_test(the_fault_has_the_exit_code_and_the_last_lines_as_plain_text),
        cmocka_unit_test(a_child_that_ignores_sigterm_is_killed_with_its_own_children),
        cmocka_unit_test(a_paused_child_ends_by_sigterm_although_the_parent_ignores_it),
        cmocka_unit_test(a_child_inherits_no_other_descriptor),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
