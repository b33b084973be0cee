/* client_log.c: passes a client's frames to log_identity.h, and sends the requests that it
 * needs. */
#include "engine/client/client_internal.h"

uint32_t client_log_number(const struct client *client)
{
    return client->config.watches_log ? client->log.number : 1;
}

enum log_origin
client_identify_log(struct client *client, const struct wire_frame *frame, uint64_t now_ns)
{
    uint32_t place = client_place(client, frame->header.from);
    if (!client->config.watches_log || place == client->config.node_count) {
        return LOG_ORIGIN_KNOWN;
    }
    return log_identity_receive(&client->log, place, frame, now_ns);
}

bool client_knows_store(const struct client *client, const struct wire_frame *frame)
{
    uint32_t place = client_place(client, frame->header.from);
    if (!client->config.watches_log || place == client->config.node_count) {
        return true;
    }
    const struct log_node *node = &client->log.nodes[place];
    return node->known && node->store == frame->header.from_store;
}

bool client_heard_leader(const struct client *client, uint64_t now_ns)
{
    const struct log_node *leader = &client->log.nodes[client->leader_place];
    return !client->config.watches_log ||
           (leader->known && now_ns - leader->last_ns <= IDENTITY_WINDOW_NS);
}

/* The reply is used only to identify the log. */
static void request_status(struct client *client, uint32_t place)
{
    client->log_token = client->log_token == 0 ? client->next_token++ : client->log_token;
    struct wire_frame frame = {.header = {.kind = WIRE_STATUS, .token = client->log_token}};
    client_queue(client, &frame, place);
}

void client_request_leader_status(struct client *client)
{
    request_status(client, client->leader_place);
    client_flush(client);
}

void client_request_log_status(struct client *client, uint64_t now_ns)
{
    if (client->config.watches_log && log_identity_needs_status(&client->log, now_ns)) {
        for (uint32_t place = 0; place < client->config.node_count; place++) {
            request_status(client, place);
        }
        client_flush(client);
        if (client->log.log_id != 0) {
            client_members_search(client, now_ns); /* These replies name the log. */
        }
    }
}
