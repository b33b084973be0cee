/* thole_keys.c: the key of a client of the public library, and what follows when nodes refuse it.
 */
#include "engine/client/thole_internal.h"

#include "engine/base/clock.h"
#include "engine/keys/port_keys.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

static struct port_owner owner_of(const struct thole *client)
{
    return (struct port_owner){.cluster = client->config.cluster,
                               .is_untouched = !client->touches_memory};
}

static const char *path_of(const struct thole *client)
{
    return client->keys.path[0] != '\0' ? client->keys.path : nullptr;
}

static int load_text(struct thole *client, const char *text, struct fault *fault)
{
    struct key_file file;
    int result = key_file_open_text(&file, text, fault);
    if (result == 0) {
        result = port_keys_set(&client->nic, file.keys, owner_of(client), fault);
        key_file_close(&file);
    }
    return result;
}

/* The client reads the file again later, when the program may have another working directory. The
 * path keeps its symbolic links, because a rotation may replace them. */
static void make_path_absolute(struct thole_keys *keys)
{
    char whole[sizeof keys->path];
    if (keys->path[0] == '/' || getcwd(whole, sizeof whole) == nullptr) {
        return;
    }
    size_t folder_bytes = strlen(whole);
    size_t room = sizeof whole - folder_bytes;
    if ((size_t)snprintf(whole + folder_bytes, room, "/%s", keys->path) < room) {
        memcpy(keys->path, whole, strlen(whole) + 1);
    }
}

int thole_keys_open(struct thole *client, const char *key, struct fault *fault)
{
    const struct key_choice choice = key_file_choose(&client->config);
    const char *path = choice.path;
    client->keys.origin = choice.origin;
    if (key != nullptr || path == nullptr) {
        return key == nullptr ? 0 : load_text(client, key, fault);
    }
    if (strlen(path) >= sizeof client->keys.path) {
        fault_set(fault, FAULT_USAGE, "the path of the key file has more than %zu bytes",
                  sizeof client->keys.path - 1);
        return -ENAMETOOLONG;
    }
    memcpy(client->keys.path, path, strlen(path) + 1);
    make_path_absolute(&client->keys);
    client->keys.stamp = key_file_stamp(path);
    return port_keys_load(&client->nic, key_file_client_path(&client->config), owner_of(client),
                          fault);
}

int thole_set_key(struct thole *client, const char *key)
{
    if (client->in_callback) {
        return thole_fail_in_callback(client, "call thole_set_key()");
    }
    if (key == nullptr) {
        return thole_fail(client, -EINVAL, "`key` is NULL");
    }
    int result = load_text(client, key, &client->fault);
    if (result == 0) {
        client->keys.path[0] = '\0';
        client_set_nic(client->core, client->nic);
    }
    return result;
}

/* The operator may have given this client a new key. */
static void reload_file(struct thole *client)
{
    if (port_keys_reload(&client->nic, path_of(client), owner_of(client), &client->keys.stamp)) {
        client_set_nic(client->core, client->nic);
        denial_clear(&client->keys.any);
        denial_clear(&client->keys.writes);
        denial_clear(&client->keys.admin);
    }
}

/* Whether requests wait that need the role writer. */
static bool is_writing(const struct thole *client)
{
    const struct writer *writer = client->writer;
    return !writer_is_stopped(writer) &&
           (writer_pending(writer) > 0 || writer_state(writer) == WRITER_OPENING);
}

/* These asks may have caused all refusals. A contender for a lock gets too few replies to show
 * that, so the other series begin again. */
static void deny_admin(struct thole *client)
{
    struct thole_keys *keys = &client->keys;
    if (asks_deny_admin(client->core) > 0) {
        keys->final = keys->admin;
        if (!is_writing(client)) {
            denial_clear(&keys->any);
            denial_clear(&keys->writes);
        }
    }
    denial_clear(&keys->admin);
}

/* A writer that is refused as an admin keeps its appends and its lock, and their replies do not end
 * that series. The refusal of a plain frame names no role, so it counts in both series. */
[[gnu::cold, gnu::noinline]] static void note_refusal(struct thole *client, uint64_t now_ns)
{
    struct thole_keys *keys = &client->keys;
    const struct seal_refusal *refusal = &keys->any.refusal;
    const struct wire_counters *counters = client_wire_counters(client->core);
    bool may_write = refusal->cause == SEAL_ROLE_TOO_LOW && refusal->granted >= NIC_ROLE_WRITER;
    if (keys->admin_reply_count != asks_admin_reply_count(client->core)) {
        keys->admin_reply_count = asks_admin_reply_count(client->core);
        denial_clear(&keys->admin);
    }
    if (!may_write) {
        (void)denial_poll(&keys->writes, client->nic, counters, now_ns);
    }
    if (may_write || refusal->cause == SEAL_KEY_REQUIRED) {
        (void)denial_poll(&keys->admin, client->nic, counters, now_ns);
    }
    asks_note_refusal(client->core, refusal->node);
    reload_file(client);
    if (denial_is_final(&keys->admin)) {
        deny_admin(client);
    }
}

/* A node may answer a client as a reader and refuse it as a writer. So replies end the series
 * `writes` only if they are for the writer. No node answers an unknown key at all. */
static void follow_refusals(struct thole *client, uint64_t now_ns)
{
    struct thole_keys *keys = &client->keys;
    const struct wire_counters *counters = client_wire_counters(client->core);
    uint64_t write_reply_count =
        writer_reply_count(client->writer) + client_counters(client->core)->replies_privileged;
    if (denial_poll(&keys->any, client->nic, counters, now_ns)) {
        note_refusal(client, now_ns);
    }
    if (counters->ok != keys->reply_count || keys->any.refusal.needed > NIC_ROLE_READER) {
        denial_clear(&keys->any);
    }
    if (write_reply_count != keys->write_reply_count ||
        keys->writes.refusal.cause == SEAL_UNKNOWN_KEY ||
        !(is_writing(client) || lock_is_active(&client->lock) ||
          asks_are_privileged(client->core))) {
        denial_clear(&keys->writes);
    }
    keys->reply_count = counters->ok;
    keys->write_reply_count = write_reply_count;
}

uint32_t thole_deny(struct thole *client, bool all)
{
    uint64_t events_before = client->event_count;
    uint32_t work = asks_deny(client->core, all);
    if (is_writing(client)) {
        writer_deny(client->writer);
        work++;
    }
    enum lock_state before = client->lock.state;
    lock_deny(&client->lock);
    client->event_count += client->lock.state != before;
    if (all) {
        thole_readers_deny(client);
    }
    return work + (client->event_count != events_before);
}

uint32_t thole_keys_step(struct thole *client, uint64_t now_ns)
{
    struct thole_keys *keys = &client->keys;
    follow_refusals(client, now_ns);
    bool denies_all = denial_is_final(&keys->any);
    if (LIKELY(!denies_all && !denial_is_final(&keys->writes))) {
        return 0;
    }
    keys->final = denies_all ? keys->any : keys->writes;
    denial_clear(&keys->writes);
    if (denies_all) {
        denial_clear(&keys->any);
    }
    return 1 + thole_deny(client, denies_all);
}

bool thole_explain_refusal(struct thole *client)
{
    const struct thole_keys *keys = &client->keys;
    const struct denial *last =
        keys->any.refusal.cause != SEAL_NOT_REFUSED ? &keys->any : &keys->final;
    const bool is_refused = last->refusal.cause != SEAL_NOT_REFUSED &&
                            last->refusal.latest_ns > client_answered_ns(client->core) &&
                            last->refusal.latest_ns + DENIAL_GAP_NS >= clock_now_ns();
    if (is_refused) {
        denial_explain(last, (struct key_choice){keys->origin, path_of(client)}, &client->fault);
    }
    return is_refused;
}

bool thole_was_denied(const struct thole *client, struct fault *fault)
{
    const struct group_check *groups = client->groups;
    if (groups != nullptr && groups->is_refused) {
        group_tally_explain(&groups->tally, groups->choice.count,
                            client->counts_by_file ? client->path : nullptr, fault);
    } else if (denial_is_final(&client->keys.final)) {
        denial_explain(&client->keys.final,
                       (struct key_choice){client->keys.origin, path_of(client)}, fault);
    } else {
        return false;
    }
    return true;
}

int thole_fail_denied(struct thole *client)
{
    bool was_denied = thole_was_denied(client, &client->fault);
    ASSERT(was_denied);
    return -EACCES;
}
