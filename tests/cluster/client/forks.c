/* forks.c: uses one client on both sides of fork(), for test_forks.py.
 *
 *     forks FILE SCENARIO [SESSION]
 *
 * It prints one line for each record: its text, its outcome and its offset.
 */
#define _DEFAULT_SOURCE /* daemon() */
#include <thole.h>

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr int CHILD_COUNT = 4;
constexpr int RECORD_COUNT = 20;

static struct thole_settings settings = {.size = sizeof settings};

static void require(struct thole *client, bool holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "not true: %s (%s)\n", what, thole_error_text(client));
        _exit(1);
    }
}

static void report(struct thole *client, const char *text)
{
    struct thole_completion done = {0};
    require(client, thole_flush(client) == 0 && thole_next(client, &done, 1) == 1, "an outcome");
    dprintf(STDOUT_FILENO, "%s %s %" PRIu64 "\n", text, thole_outcome_name(done.outcome),
            done.offset);
}

static void put(struct thole *client, const char *text)
{
    int result = thole_append(client, text, strlen(text), 0);
    if (result == 0) {
        report(client, text);
    } else {
        require(client, result == -ESHUTDOWN || result == -ENOLCK, "a known error");
        dprintf(STDOUT_FILENO, "%s %s 0\n", text, result == -ENOLCK ? "unlocked" : "stopped");
    }
}

static void put_many(struct thole *client)
{
    for (int i = 0; i < RECORD_COUNT; i++) {
        char text[32];
        (void)snprintf(text, sizeof text, "%ld-%d", (long)getpid(), i);
        put(client, text);
    }
}

static void inherit_record(struct thole *client)
{
    report(client, "inherited");
    put(client, "child");
}

static void put_one(struct thole *client)
{
    put(client, "child");
}

static void inherit_lock(struct thole *client)
{
    require(client, thole_lock_left_ms(client) == -ENOLCK, "the child has no lease");
    put(client, "child");
    require(client, thole_unlock(client) == -ENOLCK, "the child cannot unlock");
}

static void start_child(struct thole *client, void (*run)(struct thole *))
{
    if (fork() == 0) {
        run(client);
        thole_close(client);
        _exit(0);
    }
}

static void await_children(struct thole *client)
{
    for (int status = 0; wait(&status) > 0;) {
        require(client, status == 0, "the child succeeds");
    }
}

static void put_in_grandchild(struct thole *client)
{
    require(client, thole_poll(client, 0) == 0, "a poll");
    start_child(client, put_one);
    await_children(client);
}

static void put_after_reopen(struct thole *client)
{
    put(client, "sibling");
    require(client, thole_reopen(client) == 0, "a new epoch");
    put(client, "reopened");
}

/* The client does not notice that it loses its session. After an end the epochs are equal. */
static void lose_session(struct thole *client, bool ends)
{
    const struct thole_query end = {
        .size = sizeof end, .verb = THOLE_END_SESSION, .name = settings.session};
    struct thole *standby = thole_client_open(&settings, nullptr);
    require(client, standby != nullptr, "a standby");
    if (ends) {
        require(standby, thole_ask(standby, &end, nullptr) == 0, "the end of the session");
        put_in_grandchild(client);
    }
    put(standby, "standby");
    start_child(client, put_one);
    start_child(client, put_in_grandchild);
    await_children(client);
    put(standby, "standby-again");
    thole_close(standby);
}

static void run_scenario(struct thole *client, const char *scenario)
{
    if (strcmp(scenario, "workers") == 0) {
        for (int i = 0; i < CHILD_COUNT; i++) {
            start_child(client, put_many);
        }
        put_many(client);
    } else if (strcmp(scenario, "pending") == 0) {
        require(client, thole_append(client, "pending", strlen("pending"), 0) == 0, "an append");
        start_child(client, inherit_record);
        await_children(client);
        report(client, "pending");
    } else if (strcmp(scenario, "numbers") == 0) {
        require(client, thole_reopen(client) == 0 && thole_set_first(client, 2) == 0, "a number");
        start_child(client, put_one);
    } else if (strcmp(scenario, "lock") == 0) {
        require(client, thole_lock(client, "job", THOLE_LEASE_MAX_NS, -1) == 0, "the lock");
        start_child(client, inherit_lock);
    } else if (strcmp(scenario, "fenced") == 0 || strcmp(scenario, "ended") == 0) {
        lose_session(client, strcmp(scenario, "ended") == 0);
    } else if (strcmp(scenario, "siblings") == 0) {
        start_child(client, put_in_grandchild);
        await_children(client);
        start_child(client, put_after_reopen);
        await_children(client);
        start_child(client, put_one);
        await_children(client);
        lose_session(client, false);
    } else {
        require(client, daemon(1, 1) == 0, "a daemon");
    }
    await_children(client);
}

int main(int argc, char **argv)
{
    if (argc < 3) {
        return 2;
    }
    settings.config_path = argv[1];
    settings.session = argv[3];
    struct thole_error error;
    struct thole *client = thole_client_open(&settings, &error);
    if (client == nullptr) {
        fprintf(stderr, "%s\n", error.text);
        return 1;
    }
    put(client, "first");
    run_scenario(client, argv[2]);
    put(client, "last");
    thole_close(client);
    return 0;
}
