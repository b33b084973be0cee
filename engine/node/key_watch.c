/* key_watch.c: see key_watch.h. */
#define _GNU_SOURCE /* pthread_setname_np() */
#include "engine/node/key_watch.h"

#include "engine/base/clock.h"
#include "engine/base/text/name.h"
#include "engine/keys/key_text.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

/* A file is read when it has not changed for this long, so that a writer has probably finished.
 * Twice this is well below the time for which a client with a new key bears refusals. */
constexpr uint32_t WATCH_NS = 100'000'000;

static struct {
    const char *path; /* nullptr: the node has no keys. */
    FILE *out;
    pthread_mutex_t lock; /* Of `file`. A poll loop only tries it. */
    struct key_file file;
    _Atomic uint64_t version;
} watch = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void print_keys(const struct seal_keys *keys)
{
    bool accepts = keys->plain_role != NIC_ROLE_NONE;
    fprintf(watch.out, "keys of %s: %u key%s, %s%s%s%s\n", name_shown(watch.path).text, keys->count,
            keys->count == 1 ? "" : "s", keys->encrypts ? "encrypted" : "authenticated",
            keys->sends_plain ? "; sends plain frames" : "",
            accepts ? "; accepts plain frames with the role " : "",
            accepts ? key_role_names[keys->plain_role] : "");
}

static void reload(void)
{
    struct fault fault = {0};
    struct key_file file;
    if (key_file_open(&file, watch.path, KEY_HOLDER_NODE, &fault) != 0) {
        pthread_mutex_lock(&watch.lock);
        watch.file.keys->is_outdated = true;
        atomic_fetch_add(&watch.version, 1);
        pthread_mutex_unlock(&watch.lock);
        fprintf(watch.out, "the node keeps its keys: %s\n", fault.text);
        return;
    }
    pthread_mutex_lock(&watch.lock);
    struct key_file old = watch.file;
    watch.file = file;
    atomic_fetch_add(&watch.version, 1);
    pthread_mutex_unlock(&watch.lock);
    key_file_close(&old);
    print_keys(file.keys);
}

static void *watch_file(void *unused)
{
    uint64_t read_stamp = watch.file.stamp;
    uint64_t seen_stamp = read_stamp;
    for (;;) {
        clock_sleep_ns(WATCH_NS);
        uint64_t stamp = key_file_stamp(watch.path);
        if (stamp != read_stamp && stamp == seen_stamp) {
            read_stamp = stamp;
            reload();
        }
        seen_stamp = stamp;
    }
    return unused;
}

int key_watch_start(const struct config *cluster, FILE *out, struct fault *fault)
{
    watch.out = out;
    watch.path = key_file_path(cluster);
    if (watch.path == nullptr) {
        ASSERT(key_file_choose(cluster).origin == KEY_ORIGIN_OFF);
        fprintf(out,
                "keys are off: any sender that reaches the node can read and change the log\n");
        return 0;
    }
    int result = key_file_open(&watch.file, watch.path, KEY_HOLDER_NODE, fault);
    if (result != 0) {
        return result;
    }
    print_keys(watch.file.keys);
    pthread_t thread;
    result = pthread_create(&thread, nullptr, watch_file, nullptr);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start the thread that watches the key file: %s",
                  strerror(result));
        return -result;
    }
    (void)pthread_setname_np(thread, "thole-keys");
    (void)pthread_detach(thread);
    return 0;
}

/* The caller holds the lock. */
static int apply(struct watched_port *port, struct fault *fault)
{
    port->version = atomic_load(&watch.version);
    port->has_reported = false;
    port->required_protection = key_file_required_protection(&watch.file);
    return port_keys_set(&port->nic, watch.file.keys, port->owner, fault);
}

int key_watch_wrap(struct watched_port *port,
                   struct nic *nic,
                   struct port_owner owner,
                   struct fault *fault)
{
    *port = (struct watched_port){.nic = nic, .owner = owner};
    if (watch.path == nullptr) {
        return 0;
    }
    pthread_mutex_lock(&watch.lock);
    int result = apply(port, fault);
    pthread_mutex_unlock(&watch.lock);
    return result != 0 ? result : handshake_thread_start(&port->handshakes, port->nic, fault);
}

static void report_refusal(struct watched_port *port, FILE *out)
{
    static const char *const causes[] = {
        [SEAL_KEY_REQUIRED] = "refuses the plain frames of this node",
        [SEAL_UNKNOWN_KEY] = "does not know the key of this node",
        [SEAL_ROLE_TOO_LOW] = "does not give the key of this node the role node",
    };
    const struct seal_refusal refusal = seal_refusal(port->nic);
    if (UNLIKELY(refusal.cause != SEAL_NOT_REFUSED) && !port->has_reported) {
        char address[NIC_ADDRESS_BYTES];
        fprintf(out, "the peer at %s %s: give all nodes the same key file\n",
                nic_address_text(refusal.node, address), causes[refusal.cause]);
        port->has_reported = true;
    }
}

bool key_watch_poll(struct watched_port *port, uint64_t now_ns, FILE *out)
{
    if (!seal_is_layer(port->nic)) {
        return false;
    }
    port->polled_ns = now_ns;
    report_refusal(port, out);
    if (UNLIKELY(atomic_load_explicit(&watch.version, memory_order_relaxed) != port->version) &&
        pthread_mutex_trylock(&watch.lock) == 0) {
        struct fault fault = {0};
        int result = apply(port, &fault);
        ASSERT(result == 0); /* The layer exists. */
        pthread_mutex_unlock(&watch.lock);
        return true;
    }
    return false;
}

void key_watch_unwrap(struct watched_port *port)
{
    handshake_thread_stop(&port->handshakes);
    if (port->nic != nullptr && seal_is_layer(port->nic)) {
        (void)seal_unwrap(port->nic);
    }
    port->nic = nullptr;
}
