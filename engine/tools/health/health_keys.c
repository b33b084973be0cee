/* health_keys.c: warnings about the nodes' keys. See health_rules.h. */
#define _GNU_SOURCE /* strverscmp() */
#include "engine/tools/health/health_rules.h"

#include <string.h>

/* The first version whose keys encrypt without the line `encrypt`. */
#define ENCRYPTING_VERSION "0.10.0"

static bool has_same_keys(const struct node_answer *a, const struct node_answer *b)
{
    return report_number(&a->report, REPORT_keys_fingerprint) ==
           report_number(&b->report, REPORT_keys_fingerprint);
}

static bool sends(const struct node_answer *answer, const char *mode)
{
    return strcmp(report_text(&answer->report, REPORT_keys_send), mode) == 0;
}

/* Whether these nodes of a rolling upgrade differ only in the default of their versions. */
static bool differ_by_version(const struct node_answer *old, const struct node_answer *new)
{
    return sends(old, "authenticated") && strverscmp(old->version, ENCRYPTING_VERSION) < 0 &&
           sends(new, "encrypted") && strverscmp(new->version, ENCRYPTING_VERSION) >= 0;
}

static bool has_same_modes(const struct node_answer *a, const struct node_answer *b)
{
    return (sends(a, report_text(&b->report, REPORT_keys_send)) || differ_by_version(a, b) ||
            differ_by_version(b, a)) &&
           strcmp(report_text(&a->report, REPORT_keys_accept_plain),
                  report_text(&b->report, REPORT_keys_accept_plain)) == 0;
}

static bool has_keys(const struct node_answer *answer)
{
    return answer->reachable && answer_has(answer, REPORT_keys_send);
}

static bool lacks_keys(const struct node_answer *answer)
{
    return answer->reachable && answer->report.is_complete && !has_keys(answer);
}

static bool accepts_plain(const struct node_answer *answer)
{
    return has_keys(answer) &&
           strcmp(report_text(&answer->report, REPORT_keys_accept_plain), "none") != 0;
}

static bool has_outdated_keys(const struct node_answer *answer)
{
    return has_keys(answer) && answer_exceeds(answer, REPORT_keys_outdated, 0);
}

/* Warn if some nodes with keys differ from the first one. */
static void warn_different(struct health *health,
                           const struct health_nodes *nodes,
                           bool (*is_same)(const struct node_answer *, const struct node_answer *),
                           const char *what)
{
    const struct node_answer *first = nullptr;
    raft_set same = 0;
    raft_set others = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        const struct node_answer *answer = &nodes->answers[i];
        if (has_keys(answer)) {
            first = first == nullptr ? answer : first;
            *(is_same(first, answer) ? &same : &others) |= set_of(nodes->ids[i]);
        }
    }
    if (others != 0) {
        char names[2][HEALTH_NAMES_BYTES];
        health_add(health, FINDING_keys_differ,
                   "the %s of %s differ from those of %s: give all nodes the same key file", what,
                   health_name_nodes(others, names[0]), health_name_nodes(same, names[1]));
    }
}

void health_warn_keys(struct health *health, const struct health_nodes *nodes)
{
    char names[HEALTH_NAMES_BYTES];
    raft_set without = answers_select(nodes->config, nodes->answers, lacks_keys);
    raft_set accepting = answers_select(nodes->config, nodes->answers, accepts_plain);
    raft_set outdated = answers_select(nodes->config, nodes->answers, has_outdated_keys);
    if (outdated != 0) {
        health_add(health, FINDING_key_file_refused,
                   "the changed key file is refused by %s, so the old keys stay valid and a "
                   "restart would fail: correct the file. A node names the cause on stderr",
                   health_name_nodes(outdated, names));
    }
    if (without != 0 && answers_select(nodes->config, nodes->answers, has_keys) != 0) {
        health_add(health, FINDING_keys_differ,
                   "the keys differ: there are none on %s. Restart with the key file",
                   health_name_nodes(without, names));
    }
    warn_different(health, nodes, has_same_keys, "keys");
    warn_different(health, nodes, has_same_modes, "modes");
    if (accepting != 0) {
        health_add(health, FINDING_plain_accepted,
                   "plain frames are accepted by %s, from any sender: remove `accept plain` from "
                   "the key file when `thole net stat` counts no further seal.rx_plain",
                   health_name_nodes(accepting, names));
    }
}
