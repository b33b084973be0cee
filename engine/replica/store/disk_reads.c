/* disk_reads.c: reads of the own log while the replica runs: entries for peers that are far behind,
 * records for clients, and entries that peers need to repair their logs.
 *
 * The parts ask for a read by a state (FETCH_WANTED, READ_IO_WANTED, REPAIR_WANTED). The wal
 * returns a cookie when a read has ended. Cookies number the streams first, then the reads of the
 * reader's cache, the chunks that are read ahead of both, the repair jobs, and the scrubber's read.
 */
#include "engine/replica/store/store_internal.h"

/* Streams change their slots when the members change, but they keep their buffers. */
static uint32_t stream_cookie(const struct replica *r, const struct stream_out *out)
{
    uint32_t cookie = 0;
    while (r->store->fetch_buffers[cookie] != out->fetch.buffer) {
        cookie++;
    }
    return cookie;
}

/* The scrubber cannot write a page while it is being read. Damage makes reads repeat, so they could
 * keep that page busy for ever. */
static bool awaits_repair(const struct replica *r, struct read_span span)
{
    uint8_t *entry = nullptr;
    uint32_t page = 0;
    if (LIKELY(!scrub_wants_write(&r->scrub, &entry, &page)) || r->context.stopping) {
        return false;
    }
    const uint64_t position = entry_header_of(entry)->position + (uint64_t)page * PAGE_BYTES;
    return span.begin <= position && position < span.end;
}

static bool start_read(void *replica, struct read_span span, uint32_t cookie)
{
    struct replica *r = replica;
    return !awaits_repair(r, span) &&
           wal_read(r->wal, span.begin, (uint32_t)(span.end - span.begin), span.buffer, cookie);
}

static void finish_request(void *replica, uint32_t number)
{
    struct replica *r = replica;
    if (number >= PEERS_MAX) {
        read_cache_arrived(&r->reader.cache, number - PEERS_MAX);
        return;
    }
    struct stream_out *out = r->outs;
    while (out->fetch.buffer != r->store->fetch_buffers[number]) {
        out++;
    }
    out->fetch.state = FETCH_READY;
}

void replica_reads_init(struct replica *r, struct mem *mem)
{
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        ASSERT(r->outs[i].fetch.buffer != nullptr);
        r->store->fetch_buffers[i] = r->outs[i].fetch.buffer;
    }
    read_ahead_init(&r->store->ahead, mem, (struct read_ahead_disk){start_read, finish_request, r});
}

static bool writers_queue(const struct replica *r)
{
    return batcher_holds_requests(&r->batcher) && gate_meets_queue(&r->batcher.gate);
}

/* Tell the part that asked for this read that it has ended. */
static void report_read(struct replica *r, uint32_t cookie)
{
    if (cookie < READ_AHEAD_COOKIES) {
        read_ahead_arrived(&r->store->ahead, &r->context, cookie, writers_queue(r));
    } else if (cookie < REPLICA_SCRUB_COOKIE) {
        r->repair.jobs[cookie - READ_AHEAD_COOKIES].state = REPAIR_READY;
    } else {
        ASSERT(cookie == REPLICA_SCRUB_COOKIE);
        scrub_read(&r->scrub);
    }
}

uint32_t replica_collect_reads(struct replica *r)
{
    uint32_t count = 0;
    uint32_t cookie;
    while (wal_read_done(r->wal, &cookie)) {
        report_read(r, cookie);
        count++;
    }
    return count;
}

/* How much to read at `position`: up to the end of what is durable, and to the size of the buffer.
 */
static uint32_t read_bytes(const struct replica *r, uint64_t position, uint32_t buffer_bytes)
{
    uint64_t end = wal_durable(r->wal).position;
    uint64_t bytes = position < end ? end - position : 0;
    return bytes < buffer_bytes ? (uint32_t)bytes : buffer_bytes;
}

/* The rate limit of catch-up does not apply while commits wait, or while there are none. */
static void watch_commits(struct replica *r)
{
    uint64_t commit_index = raft_commit_index(r->raft);
    bool has_uncommitted = raft_is_leader(r->raft) && raft_last(r->raft).index > commit_index;
    if (has_uncommitted || commit_index != r->store->last_commit_index) {
        r->store->commit_busy_ns = r->context.now_ns;
    }
    r->context.has_spare_disk = r->config.catches_up_when_idle &&
                                r->context.now_ns - r->store->commit_busy_ns >= CATCHUP_IDLE_NS;
    if (!has_uncommitted || commit_index != r->store->last_commit_index) {
        r->store->last_commit_index = commit_index;
        r->store->commit_progress_ns = r->context.now_ns;
    }
    r->context.commit_ns = r->batcher.gate.commit_ns;
    r->context.commits_wait = has_uncommitted && r->context.now_ns - r->store->commit_progress_ns >=
                                                     CATCHUP_COMMIT_WAIT_NS;
}

static void start_catchup_read(struct replica *r, struct stream_out *out)
{
    struct read_ahead *ahead = &r->store->ahead;
    struct stream_fetch *fetch = &out->fetch;
    fetch->bytes = read_bytes(r, fetch->position, stream_out_fetch_bytes(out));
    const struct span_request request = {
        .span = {fetch->position + fetch->kept_bytes, fetch->position + fetch->bytes,
                 fetch->buffer + fetch->kept_bytes},
        .is_sequential = fetch->repair_bytes == 0,
        .is_urgent = !fetch->has_waited,
        .is_preferred = !fetch->has_waited, /* Readers give way before writers must. */
    };
    if (fetch->bytes <= fetch->kept_bytes) {
        fetch->state = FETCH_NONE;
    } else if (read_ahead_request(ahead, &r->context, stream_cookie(r, out), request)) {
        stream_out_fetch_started(out, &r->context);
    }
}

static void start_client_reads(struct replica *r)
{
    struct read_io *io;
    while ((io = read_cache_wanted(&r->reader.cache, &r->context)) != nullptr) {
        const struct span_request request = {
            .span = {io->position, io->position + io->bytes, io->buffer},
            .is_sequential = io->is_sequential,
            .is_urgent = io->is_urgent,
        };
        if (!read_ahead_request(&r->store->ahead, &r->context, PEERS_MAX + io->number, request)) {
            return;
        }
        read_cache_started(&r->reader.cache, io);
    }
}

static void start_repair_reads(struct replica *r)
{
    for (uint32_t i = 0; i < REPAIR_READS; i++) {
        struct repair_job *job = &r->repair.jobs[i];
        if (job->state != REPAIR_WANTED || !repair_may_read(&r->repair, &r->context)) {
            continue;
        }
        if (job->position < r->context.start.position ||
            job->position + job->bytes > r->context.durable_position) {
            job->state = REPAIR_FREE; /* The entry was trimmed or truncated meanwhile. */
        } else if (start_read(
                       r,
                       (struct read_span){job->position, job->position + job->bytes, job->buffer},
                       READ_AHEAD_COOKIES + i)) {
            repair_reading(&r->repair, &r->context, job);
        }
    }
}

uint32_t replica_start_reads(struct replica *r)
{
    watch_commits(r);
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        if (UNLIKELY(r->outs[i].fetch.state == FETCH_WANTED)) {
            start_catchup_read(r, &r->outs[i]);
        }
    }
    start_client_reads(r);
    start_repair_reads(r);
    struct read_ahead *ahead = &r->store->ahead;
    return LIKELY(ahead->request_count == 0) ? 0 : read_ahead_poll(ahead, &r->context);
}
