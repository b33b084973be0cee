/* initiator.c: begins handshakes with nodes, and holds short frames until a session is there.
 *
 * The latest frames without payload are held even after they were sent. The node may have restarted
 * and lost the session, and a lost PRE_VOTE would cost a failover another election timeout.
 *
 * REFUSED is not authentic. It may start a handshake, and pause a silent session while that takes
 * long. It never ends a session.
 */
#include "engine/seal/internal.h"

/* A client that waits sends several HELLO frames in this time. */
#define REFUSAL_VALID_NS 5000000000ull

static struct destination *destination_find(struct seal *seal, struct nic_address address)
{
    for (uint32_t i = 0; i < seal->config.destinations_max; i++) {
        struct destination *destination = &seal->destinations[i];
        if (destination->used_ns != 0 && nic_address_equal(destination->address, address)) {
            return destination;
        }
    }
    return NULL;
}

/* The session of the handshake that is under way, or NULL. */
static struct link *handshake_link(struct seal *seal, const struct destination *destination)
{
    struct link *link = link_find(seal, destination->opening, destination->address);
    return link != NULL && link->is_initiator && link->state <= LINK_OPENING ? link : NULL;
}

/* The same, if its HELLO was sent. */
static struct link *opening_link(struct seal *seal, const struct destination *destination)
{
    struct link *link = handshake_link(seal, destination);
    return link != NULL && link->state == LINK_OPENING ? link : NULL;
}

static void end_handshake(struct seal *seal, struct destination *destination)
{
    struct link *link = handshake_link(seal, destination);
    if (link != NULL) {
        link_end(seal, link);
    }
    destination->repeat_ns = 0;
    seal->sodium.wipe(&destination->noise, sizeof destination->noise);
}

/* A new destination replaces the one that was unused for longest. */
static struct destination *destination_use(struct seal *seal, struct nic_address address)
{
    struct destination *found = destination_find(seal, address);
    if (UNLIKELY(found == NULL)) {
        found = &seal->destinations[0];
        for (uint32_t i = 1; i < seal->config.destinations_max; i++) {
            found = seal->destinations[i].used_ns < found->used_ns ? &seal->destinations[i] : found;
        }
        end_handshake(seal, found);
        *found = (struct destination){.address = address};
        seal_random(seal, &found->backoff.seed, sizeof found->backoff.seed);
    }
    found->used_ns = seal->now_ns;
    return found;
}

/* A handshake costs a node much more than a request. So its waits double until the frames that it
 * holds have expired. */
static void send_hello(struct seal *seal, struct destination *destination, const struct link *link)
{
    uint64_t age_ns = seal->now_ns - link->made_ns;
    destination->backoff.min_ns = age_ns < SEAL_HELD_NS ? age_ns : SEAL_HELD_NS;
    destination->hello_ns = seal->now_ns;
    destination->repeat_ns =
        backoff_next_ns(&destination->backoff, seal->now_ns, SEAL_HELLO_REPEAT_NS);
    seal_plan_work(seal, destination->repeat_ns);
    seal->counters.hellos_sent++;
    seal_send_own(seal, link->address, &link->hello, sizeof link->hello);
}

static void begin_handshake(struct seal *seal, struct destination *destination, enum suite suite)
{
    end_handshake(seal, destination);
    struct link *link =
        jobs_count(seal) < JOBS_MAX ? link_add(seal, destination->address, true) : NULL;
    if (link == NULL) {
        return;
    }
    link_enter(seal, link, LINK_COMPUTING);
    link->suite = suite;
    link->key = seal->keys.own;
    link->role = NIC_ROLE_NODE;
    link->is_initiator = true;
    destination->opening = link->number;
    struct job *job = job_add(seal, JOB_WRITE_HELLO, link);
    struct hello_layout *hello = &job->hello;
    hello->prefix = seal_prefix(seal, WIRE_HELLO, sizeof *hello);
    hello->prefix.from = seal->config.node;
    hello->prefix.group = destination->group;
    hello->prefix.session = link->number;
    memcpy(hello->key_id, seal->key_ids[link->key], sizeof hello->key_id);
    hello->suite = (uint8_t)suite;
    hello->encrypts = seal->keys.encrypts;
    hello->instance = seal->instance;
    memcpy(job->psk, seal->keys.keys[link->key].secret, sizeof job->psk);
    seal_random(seal, job->secret, sizeof job->secret);
    job_submit(seal);
}

void initiator_hello_written(struct seal *seal, const struct job *job)
{
    struct link *link = job_link(job);
    if (link == NULL) {
        return;
    }
    struct destination *destination = destination_find(seal, link->address);
    if (destination == NULL || handshake_link(seal, destination) != link) {
        link_end(seal, link); /* It has expired. */
        return;
    }
    link_enter(seal, link, LINK_OPENING);
    link->hello = job->hello;
    destination->noise = job->noise;
    send_hello(seal, destination, link);
}

/* A new frame brings the next HELLO forward, so that the frame is still held when the session is
 * there. A client waits at least half as long as the backoff says. Elections cannot wait so long.
 */
static bool may_repeat_early(const struct seal *seal, const struct destination *destination)
{
    uint64_t passed_ns = seal->now_ns - destination->hello_ns;
    return passed_ns >= SEAL_HELLO_REPEAT_NS &&
           (seal->config.node != 0 || seal->now_ns + passed_ns >= destination->repeat_ns);
}

static void want_session(struct seal *seal, struct destination *destination)
{
    const struct link *link = handshake_link(seal, destination);
    if (link == NULL || link->key != seal->keys.own) {
        begin_handshake(seal, destination, seal->sodium.has_aes ? SUITE_AESGCM : SUITE_CHACHAPOLY);
    } else if (link->state == LINK_OPENING && may_repeat_early(seal, destination)) {
        send_hello(seal, destination, link);
    }
}

/* The time for which a node has not answered counts for the handshake after its restart. */
static void
note_silence(const struct seal *seal, struct destination *destination, const struct link *link)
{
    if (link->heard_ns >= destination->backoff.since_ns) {
        backoff_end(&destination->backoff);
    }
    backoff_fail(&destination->backoff, seal->now_ns);
}

bool initiator_prepare(struct seal *seal, const struct nic_send *send, const struct link *link)
{
    uint32_t bytes = send->head_bytes + send->body_bytes;
    bool is_held = bytes <= SEAL_HELD_BYTES && (send->body_bytes == 0 || link == NULL);
    bool needs_session = link == NULL || link_is_old(seal, link);
    if (!is_held && LIKELY(!needs_session)) {
        return false;
    }
    struct destination *destination = destination_use(seal, send->to);
    if (link != NULL && seal->config.node == 0) {
        note_silence(seal, destination, link);
    }
    memcpy(&destination->group, send->head + offsetof(struct prefix_layout, group),
           sizeof destination->group);
    if (is_held) {
        struct held_frame *held = &destination->held[destination->held_next++ % SEAL_HELD_FRAMES];
        held->held_ns = seal->now_ns;
        held->bytes = bytes;
        held->was_sent = link != NULL;
        memcpy(held->data, send->head, send->head_bytes);
        if (send->body_bytes > 0) {
            memcpy(held->data + send->head_bytes, send->body, send->body_bytes);
        }
    }
    if (UNLIKELY(needs_session)) {
        want_session(seal, destination);
    }
    return is_held;
}

void initiator_release(struct seal *seal, struct link *link)
{
    struct destination *destination = destination_find(seal, link->address);
    if (destination == NULL) {
        return;
    }
    struct nic_send sends[SEAL_HELD_FRAMES];
    uint32_t count = 0;
    for (uint32_t i = 0; i < SEAL_HELD_FRAMES; i++) {
        struct held_frame *held =
            &destination->held[(destination->held_next + i) % SEAL_HELD_FRAMES];
        if (held->bytes > 0 && seal->now_ns - held->held_ns < SEAL_HELD_NS &&
            (!held->was_sent || destination->has_lost_frames)) {
            struct nic_send send = {
                .to = link->address, .head = held->data, .head_bytes = held->bytes};
            sends[count] = seal_frame(seal, link, &send, count);
            count++;
            held->was_sent = true;
            if (seal->config.node == 0) {
                held->bytes = 0; /* A repeated request might append its records twice. */
            }
        }
    }
    destination->has_lost_frames = false;
    if (count > 0) {
        seal->counters.tx_held += count;
        (void)nic_tx_burst(seal->nic.inner, sends, count);
    }
}

void initiator_repeat_elsewhere(struct seal *seal, const struct link *link)
{
    for (uint32_t i = 0; i < seal->config.destinations_max; i++) {
        struct destination *destination = &seal->destinations[i];
        if (destination->used_ns == 0 || nic_address_equal(destination->address, link->address)) {
            continue;
        }
        struct link *other = link_choose(seal, destination->address, false);
        if (other != NULL && links_share_node(link, other) && !link_is_old(seal, other)) {
            destination->has_lost_frames = true;
            initiator_release(seal, other);
        }
    }
}

struct nic_address
initiator_origin(struct seal *seal, struct prefix_layout prefix, struct nic_address source)
{
    struct nic_address origin = source;
    for (const struct link *link = seal->links; link < seal->links + seal->peer_slots; link++) {
        bool is_named = prefix.kind == WIRE_REFUSED && link->state == LINK_PROVEN
                            ? link->remote_number == prefix.session
                            : link->is_initiator && link->number == prefix.session;
        if (!is_named || link->address.ipv4 != source.ipv4) {
            continue;
        }
        if (link->address.port == source.port) {
            return source;
        }
        origin = link->address;
    }
    return origin;
}

void initiator_welcome(struct seal *seal, const struct nic_frame *frame)
{
    struct welcome_layout welcome;
    memcpy(&welcome, frame->data, sizeof welcome);
    struct destination *destination =
        destination_find(seal, initiator_origin(seal, welcome.prefix, frame->from));
    struct link *link = destination == NULL ? NULL : opening_link(seal, destination);
    if (link == NULL) {
        seal->counters.rx_replayed++;
        return;
    }
    struct prefix_layout expected = seal_welcome_prefix(seal, &link->hello);
    if (memcmp(&welcome.prefix, &expected, sizeof expected) != 0 ||
        jobs_count(seal) >= JOBS_BEFORE_READING ||
        !rate_allows(&seal->state->welcomes, HANDSHAKE_COST_NS, seal->now_ns)) {
        seal->counters.handshakes_invalid++;
        return;
    }
    struct job *job = job_add(seal, JOB_READ_WELCOME, link);
    job->noise = destination->noise; /* A copy, so a forged WELCOME cannot spoil the handshake. */
    job->welcome = welcome;
    job->reply_port = frame->from.port;
    job_submit(seal);
}

void initiator_welcome_read(struct seal *seal, const struct job *job)
{
    struct link *link = job_link(job);
    struct destination *destination = link == NULL ? NULL : destination_find(seal, link->address);
    if (destination == NULL || opening_link(seal, destination) != link) {
        seal->counters.rx_replayed++;
        return;
    }
    if (!job->is_valid || job->grant.role < NIC_ROLE_READER || job->grant.role > NIC_ROLE_NODE) {
        seal->counters.handshakes_invalid++;
        return;
    }
    memcpy(link->tx_key, job->initiator_key, sizeof link->tx_key);
    memcpy(link->rx_key, job->responder_key, sizeof link->rx_key);
    link->remote_number = job->grant.session;
    link->granted = (enum nic_role)job->grant.role;
    link->encrypts = job->grant.encrypts != 0;
    link->instance = job->grant.instance;
    link->reply_port = job->reply_port;
    link_enter(seal, link, LINK_PROVEN);
    link_note_heard(seal, link);
    backoff_end(&destination->backoff);
    destination->refused_ns = 0;
    end_handshake(seal, destination);
    if (link->granted >= seal->refusal.needed) {
        seal->refusal = (struct seal_refusal){0};
    }
    initiator_release(seal, link);
}

/* A restarted node must refuse each frame of an old session, which delays a crowd's handshakes. So
 * a client whose handshake is late pauses that session for as long as it has waited. */
static void
pause_refused(struct seal *seal, const struct destination *destination, struct link *link)
{
    const struct link *opening = opening_link(seal, destination);
    if (seal->config.node != 0 || opening == NULL || link->heard_ns >= opening->made_ns) {
        return;
    }
    uint64_t waited_ns = seal->now_ns - opening->made_ns;
    if (waited_ns >= SEAL_HELD_NS) {
        link->paused_until_ns =
            seal->now_ns + (waited_ns < SEAL_HANDSHAKE_NS ? waited_ns : SEAL_HANDSHAKE_NS);
    }
}

void initiator_refused(struct seal *seal, const struct nic_frame *frame)
{
    struct refused_layout refused;
    memcpy(&refused, frame->data, sizeof refused);
    seal->counters.rx_refusals++;
    if (refused.cause == WIRE_REFUSED_PLAIN && seal->keys.sends_plain) {
        seal_note_refusal(seal, SEAL_KEY_REQUIRED, frame->from);
    } else if (refused.cause == WIRE_REFUSED_SESSION) {
        struct link *link = link_choose(seal, frame->from, false);
        if (link != NULL && refused.prefix.session == link->remote_number &&
            refused.prefix.counter < link->tx_counter) {
            struct destination *destination = destination_use(seal, frame->from);
            destination->group = link->hello.prefix.group;
            destination->has_lost_frames = true;
            pause_refused(seal, destination, link);
            want_session(seal, destination);
        }
        return;
    }
    struct destination *destination = destination_find(seal, frame->from);
    const struct link *link = destination == NULL ? NULL : opening_link(seal, destination);
    if (link == NULL || refused.prefix.session != link->number) {
        return;
    }
    if (refused.cause == WIRE_REFUSED_KEY) {
        destination->refused_ns = seal->now_ns;
        seal_note_refusal(seal, SEAL_UNKNOWN_KEY, frame->from);
    } else if (refused.cause == WIRE_REFUSED_SUITE && link->suite == SUITE_AESGCM) {
        begin_handshake(seal, destination, SUITE_CHACHAPOLY); /* It is slower, but as safe. */
    }
}

bool seal_is_key_refused_at(struct nic *nic, struct nic_address address)
{
    const struct destination *destination =
        seal_is_layer(nic) ? destination_find(to_seal(nic), address) : NULL;
    return destination != NULL && destination->refused_ns != 0 &&
           to_seal(nic)->now_ns - destination->refused_ns < REFUSAL_VALID_NS;
}

/* An overloaded node may answer a client after many seconds. A new handshake would waste that
 * answer, and would be just as late. */
static bool
is_given_up(const struct seal *seal, const struct destination *destination, const struct link *link)
{
    bool is_needed =
        seal->config.node == 0 && seal->now_ns - destination->used_ns < SEAL_HANDSHAKE_NS;
    return seal->now_ns - link->made_ns >= (is_needed ? SEAL_PATIENCE_NS : SEAL_HANDSHAKE_NS);
}

uint64_t initiator_poll(struct seal *seal)
{
    uint64_t due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < seal->config.destinations_max; i++) {
        struct destination *destination = &seal->destinations[i];
        if (destination->repeat_ns != 0 && destination->repeat_ns <= seal->now_ns) {
            const struct link *link = opening_link(seal, destination);
            if (link == NULL || is_given_up(seal, destination, link)) {
                end_handshake(seal, destination);
            } else {
                send_hello(seal, destination, link);
            }
        }
        if (destination->repeat_ns != 0 && destination->repeat_ns < due_ns) {
            due_ns = destination->repeat_ns;
        }
    }
    return due_ns;
}
