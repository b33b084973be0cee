/* unavailable.c: see unavailable.h. */
#include "engine/client/protocol/unavailable.h"

#include "engine/base/level.h"
#include "engine/base/min_max.h"
#include "engine/base/text/name.h"
#include "engine/base/text/units.h"
#include "engine/identity/node_mark.h"
#include "engine/raft/quorum.h"

#include <stdio.h>
#include <string.h>

const char *unavailable_addresses(const struct config *config,
                                  uint8_t node,
                                  char text[UNAVAILABLE_ADDRESSES_BYTES])
{
    uint32_t at = 0;
    text[0] = '\0';
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *one = &config->nodes[i];
        if (node != 0 && one->id != node) {
            continue;
        }
        char address[CONFIG_VALUE_BYTES];
        char found[sizeof " (IPv6 )" + IP_TEXT_BYTES] = "";
        config_key_value(config, one, CONFIG_KEY_ADDRESS, address);
        if (one->host[0] != '\0') {
            (void)snprintf(found, sizeof found, " (%s %s)", ip_family_name(one->address.ip),
                           ip_text(one->address.ip, (char[IP_TEXT_BYTES]){}));
        }
        const char *suffix = one->address.port == 0 ? " (not found)" : found;
        if (at + strlen(address) + strlen(suffix) + sizeof ",  and 16 more" >
                UNAVAILABLE_ADDRESSES_BYTES &&
            at > 0) {
            (void)snprintf(text + at, UNAVAILABLE_ADDRESSES_BYTES - at, " and %u more",
                           config->node_count - i);
            break;
        }
        at += (uint32_t)snprintf(text + at, UNAVAILABLE_ADDRESSES_BYTES - at, "%s%.125s%s",
                                 at == 0 ? "" : ", ", address, suffix);
    }
    return text;
}

static bool knows_leader(const struct log_identity *log)
{
    bool knows = false;
    for (uint8_t node = 1; node <= NODE_ID_MAX; node++) {
        knows = knows || log->claims[node].leader != 0;
    }
    return knows;
}

/* Returns false if the choice of the log is not the reason. */
static bool
explain_log(const struct unavailable *unavailable, const char *file, struct fault *fault)
{
    const struct log_identity *log = unavailable->log;
    char logs[LOG_IDENTITY_TEXT_BYTES];
    log_identity_describe(log, logs);
    if (log_identity_has_conflict(log)) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "the nodes serve different logs, and none has a majority: %s. Start the nodes "
                  "that are missing, and see `thole check -c %s`",
                  logs, name_quoted(file).text);
    } else if (log_identity_is_deciding(log) && (knows_leader(log) || unavailable->node != 0)) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "no log is confirmed yet: %s, and a client waits a second for the other nodes. "
                  "Allow more time, or see `thole check -c %s`",
                  logs, name_quoted(file).text);
    } else if (log_identity_relation(log, unavailable->node) == LOG_OTHER) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u does not serve the log of the cluster: %s. For a stale read of its own "
                  "log, use a file that lists only this node",
                  unavailable->node, logs);
    } else {
        return false;
    }
    return true;
}

/* The leader that most nodes name; 0: none names one. */
static uint8_t find_named_leader(const struct log_identity *log)
{
    uint8_t named = 0;
    uint32_t most = 0;
    for (uint8_t leader = 1; leader <= NODE_ID_MAX; leader++) {
        uint32_t count = set_count(log_identity_naming(log, leader));
        named = count > most ? leader : named;
        most = max_u32(count, most);
    }
    return named;
}

/* Nodes answer, but no leader has completed the request. */
static void explain_leader(const struct config *config,
                           const struct unavailable *unavailable,
                           const char *file,
                           struct fault *fault)
{
    const struct log_identity *log = unavailable->log;
    char waited[UNITS_TEXT_BYTES];
    char named[LOG_IDENTITY_TEXT_BYTES];
    char address[UNAVAILABLE_ADDRESSES_BYTES];
    ASSERT(log != nullptr);
    uint8_t leader = find_named_leader(log);
    units_format_duration(unavailable->waited_ns, waited);
    if (leader != 0 && !set_has(log_identity_answering(log), leader)) {
        unavailable_addresses(config, leader, address);
        fault_set(fault, FAULT_UNAVAILABLE,
                  "%s, but node %u%s%.100s does not answer this client (waited %s). Check the "
                  "network and its firewalls, and see `thole status -c %s`",
                  log_identity_describe_leaders(log, named), leader,
                  address[0] == '\0' ? "" : " at ", address, waited, name_quoted(file).text);
    } else if (leader != 0 && log->claims[leader].leader == leader) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u last answered that it leads, but has not completed the request within "
                  "%s. Allow more time, or see `thole check -c %s`",
                  leader, waited, name_quoted(file).text);
    } else {
        fault_set(
            fault, FAULT_UNAVAILABLE,
            "nodes have answered for %s, but none of them leads: a majority of the voters "
            "must run and reach each other over UDP, and all of them at the first start of the "
            "cluster. See which ones are missing with `thole status -c %s`",
            waited, name_quoted(file).text);
    }
}

/* The node that must answer, if it has refused the key; else 0. */
static uint8_t find_refuser(const struct unavailable *unavailable)
{
    if (unavailable->lacking_key == 0) {
        return 0;
    }
    uint8_t node = unavailable->node != 0 ? unavailable->node : find_named_leader(unavailable->log);
    return node != 0 && set_has(unavailable->lacking_key, node) ? node : 0;
}

/* The node that must answer, if it is silent and bypasses this machine's kernel; else 0. */
static uint8_t find_bypasser(const struct config *config, const struct unavailable *unavailable)
{
    if (unavailable->bypassing == 0) {
        return 0;
    }
    uint8_t node = unavailable->node != 0 ? unavailable->node : find_named_leader(unavailable->log);
    raft_set silent = unavailable->bypassing & ~log_identity_answering(unavailable->log) &
                      ~unavailable->lacking_key;
    if (node == 0 && set_count(silent) == config->node_count) {
        node = config->nodes[0].id;
    }
    return node != 0 && set_has(silent, node) ? node : 0;
}

/* The leader, if the request has waited for it at a feature level that is not served; else 0. */
static uint8_t find_low_leader(const struct unavailable *unavailable)
{
    if (!unavailable->any_reply || unavailable->is_committing || unavailable->node != 0) {
        return 0;
    }
    const struct log_identity *log = unavailable->log;
    const uint8_t leader = find_named_leader(log);
    bool leads = leader != 0 && set_has(log_identity_naming(log, leader), leader);
    return leads && log->claims[leader].level < LEVEL_SERVED ? leader : 0;
}

/* Whether the kernel refuses the frames for the node that must answer. While no node answers, that
 * may be any. */
static bool is_unsendable(const struct config *config, const struct unavailable *unavailable)
{
    uint8_t node = unavailable->node;
    node = node == 0 && unavailable->any_reply ? find_named_leader(unavailable->log) : node;
    bool is_needed = (node == 0 && !unavailable->any_reply) ||
                     nic_address_equal(unavailable->address, unavailable->send_error.to);
    for (uint32_t i = 0; i < config->node_count; i++) {
        is_needed |= config->nodes[i].id == node &&
                     nic_address_equal(config->nodes[i].address, unavailable->send_error.to);
    }
    return is_needed && unavailable->send_error.number != 0;
}

const char *unavailable_send_error(struct nic_send_error error,
                                   char text[UNAVAILABLE_SEND_ERROR_BYTES])
{
    char ip[IP_TEXT_BYTES];
    (void)ip_text(error.to.ip, ip);
    (void)snprintf(text, UNAVAILABLE_SEND_ERROR_BYTES,
                   "this machine cannot send to the %s address %s: %s. See `ip route get %s`, and "
                   "this machine's firewall",
                   ip_family_name(error.to.ip), ip, strerror(error.number), ip);
    return text;
}

static void explain_silence(const struct unavailable *unavailable,
                            const char *addresses,
                            const char *file,
                            struct fault *fault)
{
    char waited[UNITS_TEXT_BYTES];
    units_format_duration(unavailable->waited_ns, waited);
    if (unavailable->log != nullptr &&
        set_has(log_identity_answering(unavailable->log), unavailable->node)) {
        fault_set(
            fault, FAULT_UNAVAILABLE,
            "no answer from %s for %s: node %u has stopped, or serves no reads because its log "
            "is damaged or diverged. See `thole check -c %s`",
            addresses, waited, unavailable->node, name_quoted(file).text);
    } else {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "no answer from %s for %s: nothing runs there, or not with this [cluster] "
                  "id%s, or in a version before 0.9.0; or a firewall drops UDP%s. "
                  "Start a stopped node with `thole start -c %s --node N`",
                  addresses, waited, unavailable->is_by_key ? ", or with fewer groups" : "",
                  unavailable->has_key ? "; or " UNAVAILABLE_WITHOUT_KEYS : "",
                  name_quoted(file).text);
    }
}

/* No node has refused anything, so infer the cause from which replies have arrived. */
static void explain_replies(const struct config *config,
                            const char *path,
                            const struct unavailable *unavailable,
                            const char *addresses,
                            struct fault *fault)
{
    char waited[UNITS_TEXT_BYTES];
    const char *file = path == nullptr ? "FILE" : path;
    units_format_duration(unavailable->waited_ns, waited);
    if (unavailable->is_committing &&
        (unavailable->node == 0 || unavailable->node == find_named_leader(unavailable->log))) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "the cluster at %.200s has just committed for this client, but has not completed "
                  "all of its requests within %s. Allow more time, or keep fewer records in "
                  "flight. `thole check -c %s` finds slow disks",
                  addresses, waited, name_quoted(file).text);
    } else if (is_unsendable(config, unavailable)) {
        char cause[UNAVAILABLE_SEND_ERROR_BYTES];
        fault_set(fault, FAULT_UNAVAILABLE, "no %sanswer from %.200s for %s: %s",
                  unavailable->any_reply ? "usable " : "", addresses, waited,
                  unavailable_send_error(unavailable->send_error, cause));
    } else if (unavailable->any_reply && unavailable->node != 0) {
        fault_set(
            fault, FAULT_UNAVAILABLE,
            "node %u at %s answers, but has been without the requested records for %s: it has "
            "not caught up, or its disk is slow. Choose no node, and the leader answers",
            unavailable->node, addresses, waited);
    } else if (unavailable->any_reply && unavailable->unknown_leader != 0) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u leads, according to the nodes at %s, but %.200s has no [node %u]: add "
                  "it, with its address",
                  unavailable->unknown_leader, addresses,
                  path == nullptr ? "the list of addresses" : path, unavailable->unknown_leader);
    } else if (unavailable->any_reply) {
        explain_leader(config, unavailable, file, fault);
    } else {
        explain_silence(unavailable, addresses, file, fault);
    }
}

void unavailable_explain(const struct config *config,
                         const char *path,
                         const struct unavailable *unavailable,
                         struct fault *fault)
{
    char addresses[UNAVAILABLE_ADDRESSES_BYTES];
    char waited[UNITS_TEXT_BYTES];
    const char *file = path == nullptr ? "FILE" : path;
    if (unavailable->log != nullptr && explain_log(unavailable, file, fault)) {
        return;
    }
    unavailable_addresses(config, unavailable->node, addresses);
    if (addresses[0] == '\0') {
        (void)nic_address_text(unavailable->address, addresses);
    }
    units_format_duration(unavailable->waited_ns, waited);
    if (find_refuser(unavailable) != 0) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "unknown key: node %u%s does not know the key of this client. Add its line to "
                  "the key file of every node",
                  find_refuser(unavailable), unavailable->node != 0 ? "" : ", which leads,");
    } else if (find_bypasser(config, unavailable) != 0) {
        fault_set(fault, FAULT_UNAVAILABLE, "node %u does not answer this client: it %s",
                  find_bypasser(config, unavailable),
                  set_has(unavailable->sharing, find_bypasser(config, unavailable))
                      ? NODE_MARK_SHARED_TEXT
                      : NODE_MARK_BYPASS_TEXT);
    } else if (unavailable->is_outsider) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u at %s is not a member of the cluster, so it gets no records. Choose "
                  "another node from `thole member list -c %s`, or none",
                  unavailable->node, addresses, name_quoted(file).text);
    } else if (unavailable->is_leaderless) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u at %s answers, but has no leader, so it gets no new records. See "
                  "`thole status -c %s`, or choose no node",
                  unavailable->node, addresses, name_quoted(file).text);
    } else if (unavailable->is_held && log_identity_answering(unavailable->log) != 0) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "nodes answer, but they have not confirmed the number of groups within %s, so "
                  "the request was not sent. See `thole check -c %s`",
                  waited, name_quoted(file).text);
    } else if (unavailable->busy_node != 0) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u has not sent the record at offset %llu for %s: the record is damaged on "
                  "its disk, or the node is overloaded. See `thole check -c %s`",
                  unavailable->busy_node, (unsigned long long)unavailable->busy_offset, waited,
                  name_quoted(file).text);
    } else if (unavailable->log != nullptr && find_low_leader(unavailable) != 0) {
        const uint8_t leader = find_low_leader(unavailable);
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u leads at feature level %u, and has not completed the request within %s. "
                  "Some requests need level %u, and all need nodes of version 0.9.0 or "
                  "later. " LOW_LEVEL_ADVICE ". See `thole check -c %s`",
                  leader, unavailable->log->claims[leader].level, waited, LEVEL_SERVED,
                  name_quoted(file).text);
    } else if (unavailable->is_open_busy) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "the leader has opened no session within %s: it is overloaded, or all of its "
                  "sessions without a name were used in the last %llu s. Wait longer, or name the "
                  "session. Logs of 32 MiB have room for %u of them instead of %u",
                  waited, (unsigned long long)(SESSION_IDLE_NS / 1'000'000'000),
                  SESSIONS_UNNAMED_MAX, SESSIONS_UNNAMED_MIN);
    } else {
        explain_replies(config, path, unavailable, addresses, fault);
    }
}
