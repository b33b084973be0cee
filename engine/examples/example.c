/* example.c: uses the client library to append through a session, read back and show the nodes.
 *
 *     cc example.c $(pkg-config --cflags --libs libthole) -o example
 *     ./example CLUSTER.INI SESSION RECORDS
 *
 * It appends the records "SESSION 1" to "SESSION RECORDS", each exactly once, even if it is
 * interrupted and started again: record k has the sequence number k, and the session knows the next
 * number.
 */
#include <thole.h>

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct tally {
    const char *session;
    uint64_t committed;
    uint64_t refused;
    uint64_t unknown;
    uint64_t read;
};

/* Called once for every append. */
static void count_outcome(void *context, const struct thole_completion *done)
{
    struct tally *tally = context;
    if (done->reason == THOLE_NONE) { /* thole_flush() confirms an early outcome. */
        tally->committed++;
        return;
    }
    tally->refused += done->outcome == THOLE_REFUSED;
    tally->unknown += done->outcome == THOLE_UNKNOWN;
    fprintf(stderr, "record %" PRIu64 " is %s: %s\n", done->tag, thole_outcome_name(done->outcome),
            thole_reason_name(done->reason));
}

static int count_records(struct thole *client, struct tally *tally)
{
    struct thole_range range = {.size = sizeof range, .from = THOLE_START, .large = true};
    struct thole_reader *reader;
    const struct thole_item *record;
    size_t bytes = strlen(tally->session);
    int result = thole_reader_open(client, &range, &reader);
    while (result >= 0 && (result = thole_reader_next(reader, &record, -1)) == 1) {
        tally->read += record->bytes > bytes && memcmp(record->data, tally->session, bytes) == 0;
    }
    thole_reader_close(reader);
    return result;
}

static int append_all(struct thole *client, struct tally *tally, uint64_t count)
{
    struct thole_session session;
    if (thole_connect(client, 10000) != 0) {
        return -1;
    }
    thole_session(client, &session);
    printf("session %s: %" PRIu64 " records are in the log\n", tally->session, session.next - 1);
    for (uint64_t k = session.next; k <= count;) {
        char text[64];
        int bytes = snprintf(text, sizeof text, "%s %" PRIu64, tally->session, k);
        int result = thole_append(client, text, (size_t)bytes, k);
        if (result == 0) {
            k++;
        } else if (result != -EAGAIN || thole_poll(client, -1) < 0) {
            return -1;
        }
    }
    return thole_flush(client);
}

static int print_status(struct thole *client)
{
    struct thole_query query = {
        .size = sizeof query, .timeout_ns = 1000000000, .verb = THOLE_GET_STATUS};
    struct thole_answer answer = {.size = sizeof answer};
    if (thole_ask(client, &query, &answer) != 0) {
        return -1;
    }
    for (uint32_t i = 0; i < answer.status.node_count; i++) {
        const struct thole_node *node = &answer.status.nodes[i];
        printf("node %u at %s: %s\n", node->id, node->address,
               node->reachable ? thole_role_name(node->role) : "no answer");
    }
    return 0;
}

int main(int argc, char **argv)
{
    if (argc != 4 || strlen(argv[2]) > THOLE_SESSION_NAME_MAX) {
        fprintf(stderr, "usage: example CLUSTER.INI SESSION RECORDS\n");
        return 2;
    }
    struct tally tally = {.session = argv[2]};
    struct thole_settings settings = {
        .size = sizeof settings,
        .config_path = argv[1],
        .session = tally.session,
        .on_completion = count_outcome,
        .context = &tally,
    };
    struct thole_error error;
    struct thole *client = thole_client_open(&settings, &error);
    if (client == NULL) {
        fprintf(stderr, "example: %s\n", error.text);
        return 3;
    }
    int result = append_all(client, &tally, strtoull(argv[3], NULL, 10));
    if (result == 0) {
        result = count_records(client, &tally);
    }
    if (result == 0) {
        result = print_status(client);
    }
    printf("%" PRIu64 " committed now, %" PRIu64 " not; %" PRIu64 " found in the log\n",
           tally.committed, tally.refused, tally.read);
    if (tally.unknown > 0) {
        printf("%" PRIu64 " more may be in the log: repeat the command\n", tally.unknown);
    }
    if (result != 0) {
        fprintf(stderr, "example: %s\n", thole_error_text(client));
    }
    thole_close(client);
    return result == 0 && tally.refused + tally.unknown == 0 ? 0 : 1;
}
