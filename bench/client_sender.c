/* client_sender.c: see client_sender.h. */
#include "bench/client_sender.h"

#include "engine/admin/create_log.h"
#include "engine/base/clock.h"

#define SEND_BURST       256u
#define TICK_NS          250000000u
#define SILENT_TICKS_MAX (SENDER_PATIENCE_NS / TICK_NS)

static uint32_t room(void *context)
{
    const struct client_sender *sender = context;
    return client_room(sender->client);
}

static void send_records(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    struct client_sender *sender = context;
    struct client_record records[SEND_BURST];
    ASSERT(client_next_sequence(sender->client) == first_sequence);
    if (sender->config.readers != NULL) {
        readers_sending(sender->config.readers, sender->load, first_sequence, count);
    }
    for (uint32_t i = 0; i < count && i < SEND_BURST; i++) {
        records[i] =
            (struct client_record){.bytes = sender->config.record_bytes, .intended_ns = now_ns};
    }
    for (uint32_t sent = 0; sent < count;) {
        uint32_t burst = count - sent < SEND_BURST ? count - sent : SEND_BURST;
        uint32_t accepted = client_send(sender->client, now_ns, records, burst);
        ASSERT(accepted == burst);
        sent += accepted;
    }
}

static void receive_completion(void *context, const struct client_completion *completion)
{
    struct client_sender *sender = context;
    uint64_t now_ns = clock_now_ns();
    if (sender->config.readers != NULL) {
        readers_completed(sender->config.readers, completion);
    }
    if (completion->outcome == CLIENT_UNANSWERED) {
        load_unanswered(sender->load, completion->first_sequence, completion->count, now_ns);
        return;
    }
    load_answered(sender->load, completion->first_sequence, completion->count, completion->status,
                  now_ns);
    sender->was_silent = false;
    sender->silent_ticks = 0;
    if (completion->status != WIRE_OK) {
        return;
    }
    uint64_t end = completion->first_sequence + completion->count;
    sender->acked_end = end > sender->acked_end ? end : sender->acked_end;
    if (sender->config.verifier != NULL) {
        verifier_acked(sender->config.verifier, completion);
    }
}

static uint32_t give_up_below(struct client_sender *sender, uint64_t end_sequence)
{
    return client_give_up(sender->client, end_sequence, receive_completion, sender);
}

void client_sender_set_leader(struct client_sender *sender, uint8_t leader, uint64_t term)
{
    client_set_leader(sender->client, leader);
    sender->term = term;
    sender->leader_changes = client_counters(sender->client)->leader_changes;
}

/* Go to the leader that the last survey found. A new leader does not know the records under way. */
static uint32_t follow_survey(struct client_sender *sender)
{
    const struct survey *survey = &sender->survey;
    for (uint32_t i = 0; i < survey->node_count; i++) {
        uint8_t id = survey->nodes[i].id;
        const struct wire_status_reply *status = &survey->answers[id].status;
        if (!survey->answers[id].reachable || !status->accepts_proposals ||
            status->term < sender->term) {
            continue;
        }
        sender->silent_ticks = 0;
        bool knows_term = client_counters(sender->client)->leader_changes == sender->leader_changes;
        bool is_new =
            id != client_leader(sender->client) || (knows_term && status->term > sender->term);
        client_sender_set_leader(sender, id, status->term);
        if (is_new) {
            return give_up_below(sender, client_next_sequence(sender->client));
        }
    }
    return 0;
}

/* Returns the work done, or -1 with `fault` set. */
static int tick(struct client_sender *sender, uint64_t now_ns, struct fault *fault)
{
    const struct client_sender_config *config = &sender->config;
    if (config->check != NULL && config->check(config->context, fault) != 0) {
        return -1;
    }
    uint32_t work = give_up_below(sender, sender->overtaken_end);
    sender->overtaken_end = sender->acked_end;
    sender->tick_ns = now_ns + TICK_NS;
    if (sender->was_silent && client_outstanding(sender->client) > 0) {
        if (++sender->silent_ticks > SILENT_TICKS_MAX) {
            fault_set(fault, FAULT_UNAVAILABLE,
                      "no node takes appends: no leader has answered for %llu s; `thole status` "
                      "shows why",
                      SENDER_PATIENCE_NS / CLOCK_NS_PER_S);
            return -1;
        }
        survey_begin(&sender->survey, now_ns);
    }
    sender->was_silent = client_outstanding(sender->client) > 0;
    return (int)work;
}

static int poll_client(void *context, struct load *load, uint64_t now_ns, struct fault *fault)
{
    struct client_sender *sender = context;
    uint32_t work = client_poll(sender->client, now_ns, receive_completion, sender);
    if (sender->silent_ticks > 0) {
        work += survey_poll(&sender->survey, now_ns) + follow_survey(sender);
    }
    /* A lost record must not hold up the client's window. */
    if (client_room(sender->client) == 0 && load->outstanding < load->config.outstanding_max) {
        work += give_up_below(sender, sender->acked_end);
    }
    if (sender->config.verifier != NULL) {
        verifier_follow(sender->config.verifier, load);
    }
    int ticked = now_ns >= sender->tick_ns ? tick(sender, now_ns, fault) : 0;
    return ticked < 0 ? -1 : (int)work + ticked;
}

static struct client_config client_config(const struct client_sender_config *config)
{
    struct client_config client = config->client;
    client.id = random_id();
    client.outstanding_max = config->load->outstanding_max;
    client.timeout_ns = SENDER_PATIENCE_NS;
    client.seed = config->load->seed;
    return client;
}

uint64_t client_sender_memory_bytes(const struct client_sender_config *config)
{
    struct client_config client = client_config(config);
    return client_memory_bytes(&client);
}

struct sender client_sender_init(struct client_sender *sender,
                                 struct mem *mem,
                                 const struct client_sender_config *config,
                                 struct nic *nic,
                                 struct load *load)
{
    struct client_config client = client_config(config);
    *sender = (struct client_sender){
        .config = *config, .client = client_init(mem, &client, nic), .load = load};
    survey_init(&sender->survey, sender->client);
    return (struct sender){.context = sender,
                           .descriptor = nic_wait_fd(nic),
                           .room = room,
                           .send = send_records,
                           .poll = poll_client};
}
