/* tail.c: see tail.h. */
#include "bench/failover/tail.h"

#include "engine/base/clock.h"

#include <errno.h>

int tail_open(struct tail *tail, const struct thole_settings *settings, struct fault *fault)
{
    struct thole_error error;
    tail->client = thole_client_open(settings, &error);
    return tail->client != nullptr ? 0 : fault_set(fault, FAULT_ENVIRONMENT, "%s", error.text);
}

void tail_close(struct tail *tail)
{
    tail_end(tail);
    thole_close(tail->client);
    tail->client = nullptr;
}

static int fail(const struct tail *tail, int result, struct fault *fault)
{
    return fault_set(fault, result == -ETIMEDOUT ? FAULT_UNAVAILABLE : FAULT_FAILED,
                     "cannot follow the log: %s", thole_error_text(tail->client));
}

int tail_begin(struct tail *tail, struct fault *fault)
{
    const struct thole_range range = {
        .size = sizeof range, .from = THOLE_END, .follow = true, .large = true};
    ASSERT(tail->reader == nullptr);
    *tail = (struct tail){.client = tail->client, .record_ns = clock_now_ns()};
    int result = thole_reader_open(tail->client, &range, &tail->reader);
    return result == 0 ? 0 : fail(tail, result, fault);
}

void tail_end(struct tail *tail)
{
    if (tail->reader != nullptr) {
        thole_reader_close(tail->reader);
        tail->reader = nullptr;
    }
}

void tail_poll(struct tail *tail, struct fault *fault)
{
    const struct thole_item *item = nullptr;
    int result = 0;
    (void)thole_poll(tail->client, 0);
    while ((result = thole_reader_next(tail->reader, &item, 0)) == 1) {
        uint64_t now_ns = clock_now_ns();
        if (now_ns - tail->record_ns > tail->longest_gap_ns) {
            tail->longest_gap_ns = now_ns - tail->record_ns;
            tail->gap_end_ns = now_ns;
        }
        tail->record_ns = now_ns;
        tail->next_offset = item->offset + 1;
    }
    if (result != -EINPROGRESS && fault->code == 0) {
        (void)fail(tail, result, fault);
    }
}
