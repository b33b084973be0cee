/* client_sender.c: see client_sender.h. */
#include "bench/systems/client_sender.h"

#include "bench/load/record_payload.h"
#include "engine/base/clock.h"
#include "engine/base/entry.h"
#include "engine/base/min_max.h"

#include <errno.h>

/* The library copies a burst while it is in the CPU's first cache. */
constexpr uint32_t BURST_BYTES = 16384;
constexpr uint32_t CHECK_NS = 250'000'000;
/* Above what the library needs without records. */
constexpr uint32_t LIBRARY_BYTES = 2u * 1024u * 1024u;
constexpr uint32_t STATE_BYTES = 256; /* Above what the library keeps for each record. */

static_assert(LOAD_OUTSTANDING_MAX <= WRITER_RECORDS_MAX, "one writer accepts every load");

static void list_writer(struct client_sender *sender, uint32_t writer)
{
    if (!sender->writers[writer].is_listed) {
        sender->writers[writer].is_listed = true;
        sender->listed[sender->listed_count++] = writer;
    }
}

/* ---- Appending. ---- */

static bool has_waiting(const struct client_sender *sender)
{
    return sender->next_number < sender->run->load.next_sequence && turns_has_next(&sender->turns);
}

/* Offer a writer one burst of the records of its turn. Returns how many it accepted. */
static uint32_t append_burst(struct client_sender *sender, struct turn turn)
{
    struct run *run = sender->run;
    uint32_t count = min_u32(turn.record_count, sender->burst_count);
    uint64_t tags[CLIENT_SENDER_BURST];
    for (uint64_t i = 0; i < count; i++) {
        tags[i] = sender->next_number + i;
    }
    record_payload_fill_many(run->payload_seed, record_id(turn.writer, sender->next_number), count,
                             sender->payloads, run->options.size_bytes);
    struct thole_burst burst = {.records = sender->burst, .tags = tags, .count = count};
    int result = thole_append_burst(sender->writers[turn.writer].client, &burst);
    ASSERT(result > 0 || result == -EAGAIN || result == -ESHUTDOWN);
    uint32_t accepted = result > 0 ? (uint32_t)result : 0;
    sender->next_number += accepted;
    sender->pending += accepted;
    return accepted;
}

/* Offer the next writer the waiting records that it may get. Returns how many it accepted. */
static uint32_t append_turn(struct client_sender *sender)
{
    struct turn rest = turns_begin(&sender->turns);
    struct thole *client = sender->writers[rest.writer].client;
    uint64_t waiting = sender->run->load.next_sequence - sender->next_number;
    rest.record_count = waiting < rest.record_count ? (uint32_t)waiting : rest.record_count;
    if (thole_pending(client) == 0 && writer_is_stopped(thole_writer(client))) {
        int result = thole_reopen(client);
        ASSERT(result == 0);
    }
    uint32_t sum = 0;
    for (uint32_t accepted = 1; accepted > 0 && rest.record_count > 0; sum += accepted) {
        accepted = append_burst(sender, rest);
        rest.record_count -= accepted;
    }
    bool is_blocked = rest.record_count > 0 && thole_pending(client) > 0;
    turns_end(&sender->turns, (struct turn){rest.writer, sum}, is_blocked);
    list_writer(sender, rest.writer);
    return sum;
}

static uint32_t append_waiting(struct client_sender *sender, uint64_t now_ns)
{
    if (has_waiting(sender) && sender->pending == 0) {
        sender->progress_ns = now_ns;
    }
    uint32_t sum = 0;
    for (uint32_t accepted = 1; accepted > 0 && has_waiting(sender); sum += accepted) {
        accepted = append_turn(sender);
    }
    return sum;
}

/* The poll that follows appends the records. */
static void send_records(void *context, uint64_t first_number, uint32_t count, uint64_t now_ns)
{
    struct client_sender *sender = context;
    (void)now_ns;
    if (sender->run->readers != nullptr) {
        readers_sending(sender->run->readers, &sender->run->load, first_number, count);
    }
}

/* ---- Outcomes. ---- */

static enum wire_status refusal_of(enum thole_reason reason)
{
    switch (reason) {
    case THOLE_FULL:
        return WIRE_FULL;
    case THOLE_FENCED:
        return WIRE_FENCED;
    case THOLE_EXPIRED:
        return WIRE_NO_SESSION;
    case THOLE_NONE:
    case THOLE_TIMED_OUT:
    case THOLE_DENIED:
    case THOLE_CONDITION:
    case THOLE_GAP:
    case THOLE_UNSUPPORTED:
    case THOLE_MOVED:
    case THOLE_UNCONFIRMED:
    case THOLE_DIFFERS:
    case THOLE_WITHDRAWN:
        break;
    }
    ASSERT(false); /* The sender uses no conditions, sequence numbers or batches. */
    return WIRE_OK;
}

static int report_committed(struct client_sender *sender,
                            const struct thole_completion *first,
                            uint32_t count,
                            uint64_t now_ns,
                            struct fault *fault)
{
    struct run *run = sender->run;
    struct verify_acks acks = {first->tag, first->offset, count};
    bool is_checked = run->verifier != nullptr || run->readers != nullptr;
    if (is_checked && run->options.size_bytes < RECORD_PAYLOAD_NUMBERED_BYTES &&
        first->sequence != first->tag + 1) {
        return fault_set(
            fault, FAULT_FAILED,
            "the load continues in a second session, for example after a full log, in which "
            "such short records cannot be verified: give a --size of %u or more",
            RECORD_PAYLOAD_NUMBERED_BYTES);
    }
    load_answered(&sender->run->load, first->tag, count, WIRE_OK, now_ns);
    sender->progress_ns = now_ns;
    if (first->offset == THOLE_NO_OFFSET) {
        return fault_set(fault, FAULT_FAILED,
                         "the cluster acknowledged a record without its offset");
    }
    offset_span_add(&sender->committed, first->offset, count);
    if (run->readers != nullptr) {
        readers_acked(run->readers, &acks);
    }
    if (run->verifier != nullptr) {
        verifier_acked(run->verifier, &acks);
    }
    return 0;
}

/* A writer that the cluster does not admit ends the load. Returns 0 or -errno. */
static int check_admitted(struct thole *client, enum thole_reason reason, struct fault *fault)
{
    bool lacks_session = reason == THOLE_TIMED_OUT && writer_open_is_busy(thole_writer(client));
    if (reason != THOLE_DENIED && !lacks_session) {
        return 0;
    }
    (void)thole_refusal(client);
    *fault = *thole_fault(client);
    return fault_errno(fault);
}

/* Report `count` records with the outcome of `first`. Returns 0 or -errno. */
static int report(struct client_sender *sender,
                  const struct thole_completion *first,
                  uint32_t count,
                  uint64_t now_ns,
                  struct fault *fault)
{
    if (first->reason == THOLE_NONE) {
        return report_committed(sender, first, count, now_ns, fault);
    }
    if (first->outcome == THOLE_REFUSED && first->reason != THOLE_TIMED_OUT) {
        load_answered(&sender->run->load, first->tag, count, refusal_of(first->reason), now_ns);
        return 0;
    }
    /* A record also times out behind a long queue, in a cluster that is only slow. */
    if (first->reason == THOLE_TIMED_OUT && now_ns - sender->progress_ns > SENDER_PATIENCE_NS / 2) {
        return fault_set(
            fault, FAULT_UNAVAILABLE,
            "no node takes appends: no leader has committed a record within %llu s; `thole "
            "status` shows why",
            (unsigned long long)(SENDER_PATIENCE_NS / NS_PER_SEC));
    }
    load_unanswered(&sender->run->load, first->tag, count, now_ns);
    return 0;
}

static bool continues(const struct thole_completion *before, const struct thole_completion *next)
{
    return next->tag == before->tag + 1 && next->outcome == before->outcome &&
           next->reason == before->reason &&
           (next->reason != THOLE_NONE || next->offset == before->offset + 1);
}

/* Returns the number of outcomes, or -errno with `fault` set. */
static int receive_outcomes(struct client_sender *sender, uint32_t writer, struct fault *fault)
{
    struct thole *client = sender->writers[writer].client;
    struct early_records *early = &sender->writers[writer].early;
    struct load *load = &sender->run->load;
    if (load->config.early && early_records_confirm(early, load, client, fault) != 0) {
        return -EIO;
    }
    struct thole_completion done[CLIENT_SENDER_BURST];
    uint32_t sum = 0;
    for (uint32_t count = 0; (count = thole_next(client, done, CLIENT_SENDER_BURST)) > 0;
         sum += count) {
        uint64_t now_ns = clock_now_ns();
        sender->pending -= count;
        for (uint32_t i = 0; load->config.early && i < count; i++) {
            early_records_add(early, load, &done[i], now_ns);
        }
        turns_answered(&sender->turns, (struct turn){writer, count});
        for (uint32_t first = 0, end = 1; first < count; first = end++) {
            while (end < count && continues(&done[end - 1], &done[end])) {
                end++;
            }
            if (check_admitted(client, done[first].reason, fault) != 0 ||
                report(sender, &done[first], end - first, now_ns, fault) != 0) {
                return -EIO;
            }
        }
    }
    return (int)sum;
}

/* ---- The sender. ---- */

/* List the writers that have frames, or whose timer is due. */
static void list_due(struct client_sender *sender, uint64_t now_ns)
{
    uint32_t ready[PORT_SET_READY_MAX];
    uint32_t count = port_set_ready(&sender->run->ports, ready);
    for (uint32_t i = 0; i < count; i++) {
        list_writer(sender, ready[i]);
    }
    if (now_ns < sender->deadline_ns) {
        return;
    }
    sender->deadline_ns = UINT64_MAX;
    for (uint32_t i = 0; i < sender->writer_count; i++) {
        uint64_t due_ns = sender->writers[i].deadline_ns;
        if (due_ns <= now_ns) {
            list_writer(sender, i);
        } else if (due_ns < sender->deadline_ns) {
            sender->deadline_ns = due_ns;
        }
    }
}

/* Returns the work done, or -errno with `fault` set. */
static int poll_listed(struct client_sender *sender, uint64_t now_ns, struct fault *fault)
{
    int work = 0;
    for (uint32_t i = 0; i < sender->listed_count; i++) {
        struct client_writer *writer = &sender->writers[sender->listed[i]];
        work += (int)thole_step(writer->client, now_ns);
        int outcomes = receive_outcomes(sender, sender->listed[i], fault);
        if (outcomes < 0) {
            return -EIO;
        }
        work += outcomes;
        writer->is_listed = false;
        writer->deadline_ns = thole_deadline_ns(writer->client);
        if (writer->deadline_ns < sender->deadline_ns) {
            sender->deadline_ns = writer->deadline_ns;
        }
    }
    sender->listed_count = 0;
    return work;
}

static int poll_writers(void *context, struct load *load, uint64_t now_ns, struct fault *fault)
{
    struct client_sender *sender = context;
    struct run *run = sender->run;
    if (sender->check != nullptr && now_ns >= sender->check_ns) {
        sender->check_ns = now_ns + CHECK_NS;
        if (sender->check(run, fault) != 0) {
            return -EIO;
        }
    }
    uint32_t appended = append_waiting(sender, now_ns);
    list_due(sender, now_ns);
    int work = poll_listed(sender, now_ns, fault);
    if (run->verifier != nullptr) {
        verifier_follow(run->verifier, load);
    }
    return work < 0 ? -EIO : work + (int)appended;
}

static uint64_t deadline_ns(void *context)
{
    const struct client_sender *sender = context;
    return has_waiting(sender) ? 0 : sender->deadline_ns;
}

/* A writer gets the memory for its share of the load. */
static int add_writer(struct client_sender *sender, struct fault *fault)
{
    struct run *run = sender->run;
    uint32_t number = sender->writer_count++;
    uint32_t records_max = sender->turns.room[number];
    uint64_t record_bytes = record_body_bytes(run->options.size_bytes) + STATE_BYTES;
    char session[SESSION_NAME_MAX + 1];
    struct thole_settings settings = {.session = own_records_session(&sender->own, number, session),
                                      .memory_bytes = LIBRARY_BYTES + records_max * record_bytes,
                                      .timeout_ns = SENDER_PATIENCE_NS,
                                      .records_max = records_max,
                                      .touch_memory = 1};
    if (run->options.early &&
        early_records_open(&sender->writers[number].early, &settings, fault) != 0) {
        return fault_errno(fault);
    }
    struct thole_port port = sender->port;
    port.nic = number == 0 ? port.nic : run->ports.nics[number];
    struct thole_setup setup = {.port = &port};
    return thole_open_with(&settings, &setup, &sender->writers[number].client, fault);
}

static void init_burst(struct client_sender *sender)
{
    uint32_t bytes = sender->run->options.size_bytes;
    uint32_t at = 0;
    do {
        sender->burst[sender->burst_count++] = (struct client_record){sender->payloads + at, bytes};
        at += bytes;
    } while (sender->burst_count < CLIENT_SENDER_BURST && at + bytes <= BURST_BYTES);
}

int client_sender_open(struct client_sender *sender, struct run *run, struct fault *fault)
{
    sender->run = run;
    init_burst(sender);
    turns_init(&sender->turns, &run->load.config, run->ports.count);
    while (sender->writer_count < run->ports.count) {
        if (add_writer(sender, fault) != 0) {
            return fault_errno(fault);
        }
    }
    run->sender = (struct sender){.context = sender,
                                  .descriptor = port_set_descriptor(&run->ports),
                                  .send = send_records,
                                  .poll = poll_writers,
                                  .deadline_ns = deadline_ns};
    return 0;
}

void client_sender_close(struct client_sender *sender)
{
    while (sender->writer_count > 0) {
        thole_close(sender->writers[--sender->writer_count].client);
        early_records_close(&sender->writers[sender->writer_count].early);
    }
}

void client_sender_describe(const struct client_sender *sender)
{
    const struct thole_port *port = &sender->port;
    struct result *result = &sender->run->result;
    result->cluster = (struct result_cluster){.id = port->cluster, .node_count = port->node_count};
    for (uint32_t i = 0; i < port->node_count; i++) {
        result->cluster.addresses[i] = port->nodes[i].address;
    }
    result->config.nodes = port->node_count;
    result->config.frame_bytes = sender->run->ports.nics[0]->frame_bytes_max;
    result->config.frames = port_keys_mode(port->nic);
}

void client_sender_set_leader(struct client_sender *sender, uint8_t leader)
{
    for (uint32_t i = 0; i < sender->writer_count; i++) {
        client_set_leader(thole_core(sender->writers[i].client), leader);
    }
}

static uint64_t print_region(const char *title, const struct mem *mem)
{
    fprintf(stderr, "%s:\n", title);
    mem_print(mem, stderr);
    return mem->bytes;
}

uint64_t client_sender_print_memory(const struct client_sender *sender)
{
    const struct verifier *verifier = sender->run->verifier;
    uint64_t bytes = print_region("client", &sender->run->mem);
    fprintf(stderr, "%-58s %14zu\n", "payloads of the next records", sizeof sender->payloads);
    const char *library = sender->writer_count > 1 ? "library, for each writer" : "library";
    bytes += sender->writer_count * print_region(library, thole_memory(sender->writers[0].client));
    return bytes + (verifier != nullptr ? print_region("verifier", verifier_memory(verifier)) : 0);
}
