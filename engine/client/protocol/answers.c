/* answers.c: see answers.h. */
#include "engine/client/protocol/answers.h"

#include "engine/raft/quorum.h"

#include <string.h>

static enum ask_progress redirect(struct ask *ask, uint8_t leader)
{
    ask->leader = leader;
    return ASK_NOT_LEADER;
}

static enum ask_progress receive_frame(struct ask *ask, const struct wire_frame *reply)
{
    struct wire_frame *frame = ask->answer;
    *frame = *reply;
    frame->payload = nullptr;
    frame->payload_bytes = 0;
    if (reply->header.kind == WIRE_TRIM_REPLY) {
        const struct wire_trim_reply *trim = &reply->trim_reply;
        return trim->outcome == WIRE_TRIM_NOT_LEADER    ? redirect(ask, 0)
               : trim->outcome == WIRE_TRIM_IN_PROGRESS ? ASK_IN_PROGRESS
                                                        : ASK_COMPLETE;
    }
    if (reply->header.kind == WIRE_OPEN_REPLY) {
        const struct wire_open_reply *end = &reply->open_reply;
        return end->status == WIRE_NOT_LEADER ? redirect(ask, end->leader)
               : end->status == WIRE_BUSY     ? ASK_IN_PROGRESS
                                              : ASK_COMPLETE;
    }
    return ASK_COMPLETE;
}

void ask_exchange(struct ask *ask, struct ask_target target, struct wire_frame *frame)
{
    ask_begin(ask, target, frame, receive_frame, frame);
}

/* ---- Members. ---- */

static enum ask_progress receive_members(struct ask *ask, const struct wire_frame *reply)
{
    struct member_list *members = ask->answer;
    struct log_report report;
    log_report_read(reply, &report);
    bool hides_addresses =
        ask->request.members.address_of == reply->header.from && !log_report_has_addresses(&report);
    *members = (struct member_list){reply->header.from, report.sender, reply->members_reply};
    for (uint32_t i = 0; i < members->reply.count; i++) {
        members->list[i] = report.members[i];
        members->list[i].address.port = hides_addresses ? 0 : members->list[i].address.port;
    }
    wire_address_text(reply, members->address);
    return ASK_COMPLETE;
}

void ask_members(struct ask *ask,
                 struct ask_target target,
                 uint8_t address_of,
                 struct member_list *members)
{
    struct wire_frame request = {.header.kind = WIRE_MEMBERS, .members.address_of = address_of};
    ask_begin(ask, target, &request, receive_members, members);
}

const struct wire_member *member_list_find(const struct member_list *members, uint8_t id)
{
    for (uint32_t i = 0; i < members->reply.count; i++) {
        if (members->list[i].id == id) {
            return &members->list[i];
        }
    }
    return nullptr;
}

raft_set member_list_working(const struct member_list *members)
{
    raft_set working = 0;
    for (uint32_t i = 0; i < members->reply.count; i++) {
        working |= members->list[i].is_working ? set_of(members->list[i].id) : 0;
    }
    return working;
}

/* ---- Positions and sessions. ---- */

/* Each further page begins with the last reader of the previous page. */
static enum ask_progress receive_positions(struct ask *ask, const struct wire_frame *reply)
{
    struct position_list *positions = ask->answer;
    struct reader_position *from = &ask->request.position.reader;
    uint32_t count_before = positions->count;
    bool is_named = count_before == 0 && reader_name_bytes(from) > 0;
    positions->reply = reply->position_reply;
    if (positions->reply.outcome == WIRE_POSITION_NOT_LEADER) {
        return redirect(ask, positions->reply.leader);
    }
    if (positions->reply.outcome == WIRE_POSITION_IN_PROGRESS) {
        return ASK_IN_PROGRESS;
    }
    for (uint32_t i = 0; i < positions->reply.count && positions->count < READERS_MAX; i++) {
        const struct reader_position reader = wire_reader_at(reply, i);
        int order = reader_compare(from, &reader);
        if (is_named ? order == 0 : order < 0) {
            positions->readers[positions->count++] = reader;
        }
    }
    if (is_named || !positions->reply.has_more || positions->count == count_before) {
        return ASK_COMPLETE;
    }
    *from = positions->readers[positions->count - 1];
    from->offset = 0;
    return ASK_NEXT_PAGE;
}

void ask_positions(struct ask *ask,
                   struct ask_target target,
                   struct wire_position request,
                   struct position_list *positions)
{
    const struct wire_frame frame = {.header.kind = WIRE_POSITION, .position = request};
    positions->count = 0;
    ask_begin(ask, target, &frame, receive_positions, positions);
}

static enum ask_progress receive_sessions(struct ask *ask, const struct wire_frame *reply)
{
    struct session_page *page = ask->answer;
    page->reply = reply->sessions_reply;
    for (uint32_t i = 0; i < page->reply.count; i++) {
        page->list[i] = wire_session_at(reply, i);
    }
    return page->reply.leads ? ASK_COMPLETE : redirect(ask, page->reply.leader);
}

void ask_sessions(struct ask *ask,
                  struct ask_target target,
                  uint64_t after,
                  struct session_page *page)
{
    const struct wire_frame request = {.header.kind = WIRE_SESSIONS, .sessions.after = after};
    ask_begin(ask, target, &request, receive_sessions, page);
}

/* ---- Reports. ---- */

static enum ask_progress continue_report(struct ask *ask, const struct report *report)
{
    if (report->is_complete) {
        return ASK_COMPLETE;
    }
    ask->request.stats = report_request(report);
    return ASK_NEXT_PAGE;
}

static enum ask_progress receive_report(struct ask *ask, const struct wire_frame *reply)
{
    report_receive(ask->answer, reply, nullptr);
    return continue_report(ask, ask->answer);
}

void ask_report(struct ask *ask,
                struct ask_target target,
                enum report_scope scope,
                struct report *report)
{
    report_begin(report, scope);
    struct wire_frame request = {.header.kind = WIRE_STATS, .stats = report_request(report)};
    ask_begin(ask, target, &request, receive_report, report);
}

static enum ask_progress receive_whole_report(struct ask *ask, const struct wire_frame *reply)
{
    struct whole_report *whole = ask->answer;
    report_receive(&whole->report, reply, &whole->list);
    return continue_report(ask, &whole->report);
}

void ask_whole_report(struct ask *ask, struct ask_target target, struct whole_report *whole)
{
    report_begin(&whole->report, REPORT_ALL);
    struct wire_frame request = {.header.kind = WIRE_STATS,
                                 .stats = report_request(&whole->report)};
    ask_begin(ask, target, &request, receive_whole_report, whole);
}

static enum ask_progress receive_histogram(struct ask *ask, const struct wire_frame *reply)
{
    struct stats_histogram *histogram = ask->answer;
    stats_histogram_receive(histogram, reply);
    if (histogram->is_complete) {
        return ASK_COMPLETE;
    }
    ask->request.stats = stats_histogram_request(histogram);
    return ASK_NEXT_PAGE;
}

void ask_histogram(struct ask *ask,
                   struct ask_target target,
                   uint8_t number,
                   struct stats_histogram *histogram)
{
    stats_histogram_begin(histogram, number);
    struct wire_frame request = {.header.kind = WIRE_STATS,
                                 .stats = stats_histogram_request(histogram)};
    ask_begin(ask, target, &request, receive_histogram, histogram);
}
