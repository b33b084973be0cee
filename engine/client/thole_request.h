/* thole_request.h: the state of a request of the public library, and the step of each verb.
 *
 * A step never waits. It returns -EINPROGRESS, or the result of the request with the client's fault
 * set. Each thole_step() calls it, unless the request's ask is pending or has failed.
 */
#ifndef ENGINE_CLIENT_THOLE_REQUEST_H
#define ENGINE_CLIENT_THOLE_REQUEST_H

#include "engine/client/thole_internal.h"

enum request_phase {
    PHASE_NEW,
    PHASE_LOOKING, /* It finds out what there is to change. */
    PHASE_ACTING,
};

/* What THOLE_FLUSH waits for. */
struct flush_wait {
    uint64_t end;              /* The final outcomes below this append number. */
    uint64_t crowded_number;   /* The append number of a record that has found no room; 0: none. */
    struct wait_limit crowded; /* How long presumed repeats wait for that record. */
    /* Only in the client's list of flushes: how often the program has yet to close it. */
    uint64_t holder_count;
    struct thole_request *previous;
};

struct thole_request {
    struct thole_request *next;
    struct thole *client;
    struct mem mem; /* It contains the request, except in thole_ask(). */
    struct thole_query query;
    char name[SESSION_NAME_MAX + 2]; /* A name that is too long stays so. */
    enum request_phase phase;
    int result;
    bool was_collected; /* The program has got the result. */
    struct flush_wait flush;
    struct fault fault;
    struct thole_answer answer;
    uint64_t begun_ns;
    uint64_t early_count;    /* It begins when this many early outcomes of its client have ended. */
    struct wait_limit limit; /* Its polled_ns is the time of the step. */
    struct ask ask;
    struct survey survey;
    union {
        struct position_list positions;
        struct session_page sessions;
        struct wire_frame frame;
        struct report report;
    };
};

static inline struct ask_target request_leader(const struct thole_request *request)
{
    return (struct ask_target){request->client->core, .timeout_ns = request->limit.limit_ns};
}

int request_status(struct thole_request *request);
int request_group_count(struct thole_request *request);
int request_position(struct thole_request *request);
int request_connect(struct thole_request *request);
int request_end_session(struct thole_request *request);
int request_lock(struct thole_request *request);
int request_unlock(struct thole_request *request);
int request_trim(struct thole_request *request);
int request_flush(struct thole_request *request);

/* Whether this is a flush that the next step will end, because the client has nothing pending. */
bool request_flush_is_needless(const struct thole_request *request);

/* When request_flush() has work without an event, apart from its time limit. */
uint64_t request_flush_deadline_ns(const struct thole_request *request);

#endif
