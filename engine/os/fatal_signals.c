/* fatal_signals.c: see fatal_signals.h. */
#define _XOPEN_SOURCE 700 /* SA_RESETHAND, SA_NODEFER */
#include "engine/os/fatal_signals.h"

#include "engine/base/assert.h"

#include <signal.h>
#include <stdint.h>
#include <unistd.h>

constexpr uint32_t ACTIONS_MAX = 2;
constexpr int CODE_SIGNAL = 128; /* As shells and container engines report a signal. */

static void (*actions[ACTIONS_MAX])(void);
static _Atomic uint32_t action_count;

/* The signal has its default action again. */
static void die(int number, siginfo_t *cause, void *unused)
{
    (void)unused;
    for (uint32_t i = action_count; i > 0; i--) {
        actions[i - 1]();
    }
    sigset_t own; /* ThreadSanitizer blocks all signals in a handler, despite SA_NODEFER. */
    (void)sigemptyset(&own);
    (void)sigaddset(&own, number);
    (void)pthread_sigmask(SIG_UNBLOCK, &own, nullptr);
    (void)raise(number);
    /* The first process of a container is immune to that. If the signal came from a fault or from
     * abort(), these end it with a core dump after the return. */
    bool is_fault = cause->si_code > 0 &&
                    (number == SIGSEGV || number == SIGBUS || number == SIGILL || number == SIGFPE);
    if (!is_fault && !(number == SIGABRT && cause->si_pid == getpid())) {
        _exit(CODE_SIGNAL + number);
    }
}

void fatal_signals_add(void (*action)(void))
{
    static const int numbers[] = {SIGABRT, SIGBUS, SIGFPE,  SIGILL,  SIGQUIT,
                                  SIGSEGV, SIGSYS, SIGTRAP, SIGXCPU, SIGXFSZ};
    const struct sigaction handler = {.sa_sigaction = die,
                                      .sa_flags = (int)(SA_SIGINFO | SA_RESETHAND | SA_NODEFER)};
    ASSERT(action_count < ACTIONS_MAX);
    actions[action_count] = action;
    action_count++;
    for (uint32_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        struct sigaction before;
        if (sigaction(numbers[i], nullptr, &before) == 0 && before.sa_handler == SIG_DFL) {
            (void)sigaction(numbers[i], &handler, nullptr);
        }
    }
}
