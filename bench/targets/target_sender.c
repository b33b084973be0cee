/* target_sender.c: see target_sender.h. */
#include "bench/targets/target_sender.h"

#include "bench/load/record_payload.h"
#include "engine/base/clock.h"
#include "engine/base/min_max.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>

/* Of silence; then the sender checks that the servers run. */
constexpr uint32_t CHECK_NS = 100'000'000;
/* A system also answers without one of its followers. */
constexpr uint32_t FOLLOWERS_CHECK_NS = 2'000'000'000;

static void send_records(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    struct target_sender *sender = context;
    ASSERT(first_sequence == sender->sent);
    if (sender->outstanding == 0) {
        sender->answered_ns = now_ns;
    }
    sender->outstanding += count;
    const uint32_t bytes = sender->config.record_bytes;
    while (count > 0) {
        const struct target_range batch = {
            sender->sent, min_u32(count, TARGET_BATCH_BYTES_MAX / max_u32(bytes, 1))};
        record_payload_fill_many(sender->payload_seed, batch.first_sequence, batch.count,
                                 sender->payloads, bytes);
        sender->target->ops->send(sender->target, batch, sender->payloads);
        sender->sent += batch.count;
        count -= batch.count;
    }
}

/* An answer to a record that is not in flight. */
static void receive_late(struct target_sender *sender, uint64_t sequence, bool acknowledged)
{
    if (sender->given_up == 0 || sequence >= sender->given_up_end) {
        sender->stray_sequence = sequence;
        sender->has_stray = true;
        return;
    }
    sender->given_up--;
    sender->acked += acknowledged;
    if (sender->load != nullptr) {
        sender->load->counts.late++;
    }
}

/* Take the answer to the first records of a range. Returns their number. */
static uint32_t
receive_first(struct target_sender *sender, struct target_range range, bool acknowledged)
{
    const uint64_t first = range.first_sequence;
    uint32_t count = sender->load != nullptr
                         ? load_count_open(sender->load, first, range.count)
                         : sender->outstanding == 1 && first == sender->sent - 1;
    if (count == 0) {
        receive_late(sender, first, acknowledged);
        return 1;
    }
    sender->answered_ns = clock_now_ns();
    sender->answered_end = max_u64(first + count, sender->answered_end);
    sender->outstanding -= count;
    sender->acked += acknowledged ? count : 0;
    if (sender->load != nullptr) {
        load_answered(sender->load, first, count, acknowledged ? WIRE_OK : WIRE_BUSY,
                      sender->answered_ns);
    }
    return count;
}

static void receive_answer(void *context, struct target_range range, bool acknowledged)
{
    struct target_sender *sender = context;
    sender->answer_count++;
    while (range.count > 0 && !sender->has_stray) {
        uint32_t count = receive_first(sender, range, acknowledged);
        range = (struct target_range){range.first_sequence + count, range.count - count};
    }
}

/* A record is lost if the system has answered a later one. A system that loses records can also
 * lose the last ones of a load. */
static void give_up_lost(struct target_sender *sender, struct load *load, uint64_t now_ns)
{
    while (load->outstanding > 0 && now_ns - load_oldest(load)->sent_ns >= SENDER_PATIENCE_NS) {
        uint64_t sequence = load_oldest(load)->sequence;
        bool is_last = now_ns >= load->end_ns && !load_is_due(load, now_ns);
        if (sequence >= sender->answered_end && !(is_last && sender->given_up_end > 0)) {
            return;
        }
        load_unanswered(load, sequence, 1, now_ns);
        sender->outstanding--;
        sender->given_up++;
        sender->given_up_end = sequence + 1;
    }
}

static int check_silence(struct target_sender *sender, uint64_t now_ns, struct fault *fault)
{
    bool is_silent = sender->outstanding > 0 && now_ns >= sender->answered_ns + CHECK_NS;
    if (now_ns < sender->checked_ns + (is_silent ? CHECK_NS : FOLLOWERS_CHECK_NS)) {
        return 0;
    }
    sender->checked_ns = now_ns;
    if (servers_check(&sender->servers, fault) != 0) {
        return fault_errno(fault);
    }
    if (!is_silent || now_ns < sender->answered_ns + SENDER_PATIENCE_NS) {
        return 0;
    }
    char messages[CHILD_TEXT_BYTES];
    return fault_set(fault, FAULT_UNAVAILABLE,
                     "%.64s has not answered for %llu s; records in flight: %u; its leader: %s",
                     sender->servers.system, (unsigned long long)(SENDER_PATIENCE_NS / NS_PER_SEC),
                     sender->outstanding,
                     child_last_messages(&sender->servers.processes[0], messages));
}

static int poll_target(void *context, struct load *load, uint64_t now_ns, struct fault *fault)
{
    struct target_sender *sender = context;
    sender->load = load;
    sender->answer_count = 0;
    int count = sender->target->ops->poll(sender->target, fault) == 0 ? sender->answer_count : -EIO;
    if (sender->has_stray) {
        return fault_set(fault, FAULT_FAILED, "%.64s answered record %" PRIu64 "%s",
                         sender->servers.system, sender->stray_sequence,
                         sender->stray_sequence < sender->sent ? " twice" : ", which was not sent");
    }
    if (count == 0 && load != nullptr && sender->may_lose) {
        give_up_lost(sender, load, now_ns);
    }
    return count == 0 && check_silence(sender, now_ns, fault) != 0 ? -EIO : count;
}

int target_sender_open(struct target_sender *sender,
                       target_open *open,
                       struct sender *out,
                       struct fault *fault)
{
    ASSERT(sender->config.record_bytes <= sizeof(sender->payloads));
    sender->config.answered = receive_answer;
    sender->config.context = sender;
    if (open(&sender->target, &sender->config, fault) != 0) {
        return fault_errno(fault);
    }
    const struct target *target = sender->target;
    servers_init(&sender->servers, target,
                 target->name[0] != '\0' ? target->name : sender->config.system);
    *out =
        (struct sender){sender, target->descriptor, send_records, poll_target, .is_foreign = true};
    return 0;
}

int target_sender_one(struct target_sender *sender, bool *acknowledged, struct fault *fault)
{
    ASSERT(sender->outstanding == 0);
    struct pollfd answer = {.fd = sender->target->descriptor, .events = POLLIN};
    uint64_t acked = sender->acked;
    send_records(sender, sender->sent, 1, clock_now_ns());
    while (sender->outstanding > 0 && *sender->config.interrupted == 0) {
        if (poll_target(sender, nullptr, clock_now_ns(), fault) < 0) {
            return fault_errno(fault);
        }
        if (sender->outstanding > 0) {
            (void)poll(&answer, 1, CHECK_NS / 1000000u);
        }
    }
    *acknowledged = sender->acked > acked;
    return 0;
}
