/* ticker.c: see ticker.h. */
#define _GNU_SOURCE /* pthread_setname_np */
#include "bench/load/ticker.h"

#include "engine/base/clock.h"
#include "engine/base/text/units.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

constexpr uint32_t STOP_NAP_NS = 1'000'000;

static void print_line(const struct ticker_line *line)
{
    char p99[UNITS_TEXT_BYTES] = "-";
    if (line->response->count > 0) {
        (void)snprintf(p99, sizeof(p99), "%.1f us",
                       (double)histogram_percentile(line->response, 99) / 1e3);
    }
    fprintf(stderr, "%4" PRIu64 " s: %9.0f records/s, p99 %s", line->since_begin_ns / NS_PER_SEC,
            (double)line->counts.acked * 1e9 / (double)line->length_ns, p99);
    if (line->counts.refused > 0) {
        fprintf(stderr, ", %" PRIu64 " refused", line->counts.refused);
    }
    if (line->counts.unanswered > 0) {
        fprintf(stderr, ", %" PRIu64 " unanswered", line->counts.unanswered);
    }
    fputc('\n', stderr);
}

static void *thread_main(void *context)
{
    struct ticker *ticker = context;
    for (;;) {
        while (sem_wait(&ticker->wake) != 0) {
        }
        if (ticker->line.response == nullptr) {
            return nullptr;
        }
        flockfile(stderr);
        fputs(ticker->label, stderr);
        print_line(&ticker->line);
        funlockfile(stderr);
        histogram_reset(ticker->line.response);
        atomic_store(&ticker->is_busy, false);
    }
}

void ticker_start(struct ticker *ticker)
{
    *ticker = (struct ticker){0};
    if (!isatty(STDERR_FILENO)) {
        return;
    }
    ticker->histograms = malloc(2 * sizeof(struct histogram));
    ticker->started = ticker->histograms != nullptr && sem_init(&ticker->wake, 0, 0) == 0 &&
                      pthread_create(&ticker->thread, nullptr, thread_main, ticker) == 0;
    if (!ticker->started) {
        fprintf(stderr, "cannot make a thread that prints the rate of each second\n");
        free(ticker->histograms);
        return;
    }
    (void)pthread_setname_np(ticker->thread, "thole-ticker"); /* For top(1). */
    histogram_reset(&ticker->histograms[0]);
    histogram_reset(&ticker->histograms[1]);
}

void ticker_follow(struct ticker *ticker, struct load *load)
{
    ticker->load = load;
    load->recent = &ticker->histograms[0];
}

void ticker_poll(struct ticker *ticker, uint64_t now_ns)
{
    struct load *load = ticker->load;
    uint64_t since_begin_ns = now_ns - load->begin_ns;
    if (since_begin_ns / NS_PER_SEC == ticker->line_ns / NS_PER_SEC ||
        atomic_load(&ticker->is_busy)) {
        return;
    }
    struct interval_counts sum = {load->counts.acked, load_refused_count(&load->counts),
                                  load->counts.unanswered};
    ticker->line = (struct ticker_line){
        .response = load->recent,
        .since_begin_ns = since_begin_ns,
        .length_ns = since_begin_ns - ticker->line_ns,
        .counts = {sum.acked - ticker->sum.acked, sum.refused - ticker->sum.refused,
                   sum.unanswered - ticker->sum.unanswered},
    };
    ticker->line_ns = since_begin_ns;
    ticker->sum = sum;
    load->recent = &ticker->histograms[load->recent == &ticker->histograms[0]];
    atomic_store(&ticker->is_busy, true);
    (void)sem_post(&ticker->wake);
}

void ticker_stop(struct ticker *ticker)
{
    if (!ticker->started) {
        return;
    }
    while (atomic_load(&ticker->is_busy)) {
        clock_sleep_ns(STOP_NAP_NS);
    }
    ticker->line.response = nullptr;
    (void)sem_post(&ticker->wake);
    int result = pthread_join(ticker->thread, nullptr);
    ASSERT(result == 0);
    (void)sem_destroy(&ticker->wake);
    if (ticker->load != nullptr) {
        ticker->load->recent = nullptr;
    }
    free(ticker->histograms);
    ticker->started = false;
}
