/* sender.c: see sender.h. */
#include "bench/targets/sender.h"

#include "engine/base/clock.h"

#include <inttypes.h>
#include <poll.h>

#define CHECK_NS      100000000u /* Of silence; then the sender checks that the servers run. */
#define WAKE_EARLY_NS 100000u    /* A sleep ends later than asked for. */

void sender_start(struct sender *sender)
{
    const struct slice_config *config = &sender->slice->config;
    ASSERT(config->record_bytes <= sizeof(sender->payload));
    prng_init(&sender->prng, ~config->load.seed); /* Not the numbers of the schedule. */
    idle_init(&sender->idle, config->idle, &sender->target->descriptor, 1, false);
    idle_share_cpu(&sender->idle, config->common_cpu);
    sender->slice->load.next_sequence = 0;
    sender->slice->load.first_open = 0;
}

/* ---- Records and answers. ---- */

static uint64_t outstanding(const struct sender *sender)
{
    return sender->sent - sender->acked - sender->refused;
}

static void send_records(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    struct sender *sender = context;
    uint32_t word_count = (sender->slice->config.record_bytes + 7) / 8;
    ASSERT(first_sequence == sender->sent);
    if (outstanding(sender) == 0) {
        sender->answered_ns = now_ns;
    }
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t word = 0; word < word_count; word++) {
            sender->payload[word] = prng_next(&sender->prng);
        }
        sender->kind->send(sender->target, sender->sent++, (const uint8_t *)sender->payload);
    }
}

static void receive_answer(void *context, uint64_t sequence, bool acknowledged)
{
    struct sender *sender = context;
    struct load *load = &sender->slice->load;
    bool was_under_way = outstanding(sender) == 1 && sequence == sender->sent - 1;
    sender->answered_ns = clock_now_ns();
    if (sender->in_load) {
        uint64_t late = load->counts.late;
        load_answered(load, sequence, 1, acknowledged ? WIRE_OK : WIRE_BUSY, sender->answered_ns);
        was_under_way = load->counts.late == late;
    }
    if (was_under_way) {
        sender->acked += acknowledged;
        sender->refused += !acknowledged;
    } else if (!sender->has_stray) {
        sender->has_stray = true;
        sender->stray_sequence = sequence;
    }
}

static int check_silence(struct sender *sender, uint64_t now_ns, struct fault *fault)
{
    if (outstanding(sender) == 0 || now_ns < sender->answered_ns + CHECK_NS ||
        now_ns < sender->checked_ns + CHECK_NS) {
        return 0;
    }
    sender->checked_ns = now_ns;
    if (servers_check(sender->servers, fault) != 0) {
        return fault->code;
    }
    if (now_ns < sender->answered_ns + SENDER_SILENCE_NS) {
        return 0;
    }
    char messages[CHILD_TEXT_BYTES];
    fault_set(fault, FAULT_UNAVAILABLE,
              "%.64s has not answered for %llu s; records under way: %" PRIu64 "; its leader: %s",
              sender->servers->system, SENDER_SILENCE_NS / 1000000000u, outstanding(sender),
              child_last_messages(&sender->servers->processes[0], messages));
    return fault->code;
}

/* Write what is queued and receive answers. Returns their number, or -1 with `fault` set. */
static int poll_target(struct sender *sender, uint64_t now_ns, struct fault *fault)
{
    int count = sender->kind->poll(sender->target, receive_answer, sender, fault);
    if (sender->has_stray) {
        fault_set(fault, FAULT_FAILED, "%.64s answered record %" PRIu64 "%s",
                  sender->servers->system, sender->stray_sequence,
                  sender->stray_sequence < sender->sent ? " twice" : ", which was not sent");
        return -1;
    }
    return count == 0 && check_silence(sender, now_ns, fault) != 0 ? -1 : count;
}

/* ---- The load. ---- */

/* One iteration. It sleeps at most until `end_ns`, and sets *now_ns to the time of the next one. */
static int
step(struct sender *sender, bool sends, uint64_t end_ns, uint64_t *now_ns, struct fault *fault)
{
    struct load *load = &sender->slice->load;
    uint32_t work = sends ? load_step(load, *now_ns, send_records, sender) : 0;
    int answers = poll_target(sender, *now_ns, fault);
    if (answers < 0) {
        return fault->code;
    }
    work += (uint32_t)answers;
    uint64_t due_ns = load->stopped ? UINT64_MAX : load_deadline_ns(load);
    idle_step(&sender->idle, *now_ns, work, work > 0,
              due_ns < end_ns ? due_ns - WAKE_EARLY_NS : end_ns);
    *now_ns = slice_watch_next(sender->slice, &sender->idle, load, *now_ns);
    return 0;
}

/* Wait for all answers. Records that pauses have delayed beyond the end of the slice are still
 * sent, for as long as the pauses took. */
static int drain(struct sender *sender, uint64_t *now_ns, struct fault *fault)
{
    struct slice *slice = sender->slice;
    uint64_t stopped_ns = *now_ns;
    bool behind = true;
    while (!slice_is_interrupted(slice)) {
        behind = behind && load_is_behind(&slice->load, *now_ns) &&
                 *now_ns - stopped_ns < pauses_lost_ns(&slice->pauses);
        if (!behind && outstanding(sender) == 0) {
            return 0;
        }
        if (step(sender, behind, *now_ns + CHECK_NS, now_ns, fault) != 0) {
            return fault->code;
        }
    }
    load_abandon(&slice->load);
    return 0;
}

int sender_load(struct sender *sender, uint64_t length_ns, struct fault *fault)
{
    struct slice *slice = sender->slice;
    sender->in_load = true;
    cost_meter_resume(&slice->meter);
    uint64_t begin_ns = slice_watch_begin(slice, &sender->idle, &slice->load);
    uint64_t now_ns = begin_ns;
    while (now_ns - begin_ns < length_ns && !slice_is_interrupted(slice)) {
        if (step(sender, true, begin_ns + length_ns, &now_ns, fault) != 0) {
            return fault->code;
        }
    }
    load_stop(&slice->load, now_ns);
    slice->load_ns += now_ns - begin_ns;
    slice->since_floor_ns += now_ns - begin_ns;
    if (drain(sender, &now_ns, fault) != 0) {
        return fault->code;
    }
    cost_meter_stop(&slice->meter);
    slice_watch_end(slice, now_ns);
    idle_resume(&slice->idle, &sender->idle);
    return servers_check(sender->servers, fault);
}

int sender_one(struct sender *sender, bool *acknowledged, struct fault *fault)
{
    ASSERT(outstanding(sender) == 0);
    struct pollfd answer = {.fd = sender->target->descriptor, .events = POLLIN};
    uint64_t acked = sender->acked;
    sender->in_load = false;
    send_records(sender, sender->sent, 1, clock_now_ns());
    while (outstanding(sender) > 0 && !slice_is_interrupted(sender->slice)) {
        if (poll_target(sender, clock_now_ns(), fault) < 0) {
            return fault->code;
        }
        if (outstanding(sender) > 0) {
            (void)poll(&answer, 1, CHECK_NS / 1000000u);
        }
    }
    *acknowledged = sender->acked > acked;
    return 0;
}
