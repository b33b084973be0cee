/* first_process.c: see first_process.h. */
#include "engine/os/first_process.h"

#include <signal.h>
#include <stdint.h>
#include <unistd.h>

constexpr int CODE_SIGNAL = 128; /* As shells and container engines report a signal. */

static const int endings[] = {SIGHUP, SIGINT, SIGQUIT, SIGPIPE, SIGTERM};
static const uint32_t ending_count = sizeof endings / sizeof endings[0];

static void end(int number)
{
    if (getpid() == 1) {
        _exit(CODE_SIGNAL + number);
    }
    (void)signal(number, SIG_DFL); /* A child of fork() has inherited the handler. */
    (void)raise(number);
}

static void change_mask(int how)
{
    sigset_t signals;
    (void)sigemptyset(&signals);
    for (uint32_t i = 0; i < ending_count; i++) {
        (void)sigaddset(&signals, endings[i]);
    }
    (void)sigprocmask(how, &signals, nullptr);
}

void first_process_catch_signals(void)
{
    if (getpid() != 1) {
        return;
    }
    for (uint32_t i = 0; i < ending_count; i++) {
        struct sigaction before;
        if (sigaction(endings[i], nullptr, &before) == 0 && before.sa_handler != SIG_IGN) {
            (void)sigaction(endings[i], &(struct sigaction){.sa_handler = end}, nullptr);
        }
    }
    change_mask(SIG_UNBLOCK);
}

void first_process_hold_signals(void)
{
    if (getpid() == 1) {
        change_mask(SIG_BLOCK);
    }
}
