/* writer_leave.c: notifies the leader that it may replace an unnamed session. See writer.h.
 *
 * The frame is only a hint. If it is lost, the session becomes idle by time.
 */
#include "engine/client/writer/writer_internal.h"

void writer_leave(struct writer *writer)
{
    struct client *client = writer->client;
    bool is_unused = writer->session != 0 && writer->config.name_bytes == 0 &&
                     writer->request_head == writer->request_tail;
    if (!is_unused || !client_node_is_current(client, client_leader(client))) {
        return;
    }
    struct wire_frame frame = {.header = {.kind = WIRE_LEAVE}, .end = {.session = writer->session}};
    (void)client_post(client, &frame, 0);
    client_flush(client);
}
