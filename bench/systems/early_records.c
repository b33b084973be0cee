/* early_records.c: see early_records.h. */
#include "bench/systems/early_records.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"

#include <inttypes.h>
#include <stdlib.h>

constexpr uint64_t STATE_BYTES = 256; /* Above what the library keeps for each record. */

/* The writer also keeps the requests that await their commits. */
int early_records_open(struct early_records *records,
                       struct thole_settings *settings,
                       struct fault *fault)
{
    uint32_t kept = SESSION_REQUESTS_MAX * min_u32(settings->records_max, REQUEST_RECORDS_MAX);
    settings->ack = THOLE_ACK_EARLY;
    settings->records_max = min_u32(settings->records_max + kept, WRITER_RECORDS_MAX);
    settings->memory_bytes += (uint64_t)WRITER_WINDOW_BYTES_MAX + kept * STATE_BYTES;
    *records = (struct early_records){.capacity = settings->records_max};
    records->due_ns = calloc(records->capacity, sizeof *records->due_ns);
    if (records->due_ns == nullptr) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for the client: lower --outstanding");
    }
    return 0;
}

void early_records_close(struct early_records *records)
{
    free(records->due_ns);
}

int early_records_confirm(struct early_records *records,
                          struct load *load,
                          struct thole *client,
                          struct fault *fault)
{
    struct thole_early early = {.size = sizeof early};
    int result = thole_get_early(client, &early);
    ASSERT(result == 0 && early.confirmed <= records->replicated);
    if (early.failed > 0) {
        return fault_set(fault, FAULT_FAILED,
                         "%" PRIu64 " records were acknowledged early, and not confirmed: %s",
                         early.failed, thole_reason_name(early.reason));
    }
    const uint64_t now_ns = records->confirmed < early.confirmed ? clock_now_ns() : 0;
    for (; records->confirmed < early.confirmed; records->confirmed++) {
        histogram_record(load->durable,
                         now_ns - records->due_ns[records->confirmed % records->capacity]);
        load->unconfirmed--;
    }
    return 0;
}

void early_records_add(struct early_records *records,
                       struct load *load,
                       const struct thole_completion *outcome,
                       uint64_t now_ns)
{
    /* The load has given the record up if it was interrupted. */
    const struct load_range *range = load_find(load, outcome->tag);
    const uint64_t due_ns = range != nullptr ? range->due_ns : now_ns;
    if (outcome->outcome == THOLE_REPLICATED) {
        ASSERT(records->replicated - records->confirmed < records->capacity);
        records->due_ns[records->replicated++ % records->capacity] = due_ns;
        load->unconfirmed++;
        load->counts.early += range != nullptr;
    } else if (outcome->outcome == THOLE_COMMITTED) {
        histogram_record(load->durable, now_ns - due_ns);
    }
}
