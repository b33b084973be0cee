/* ideal.c: the rate of an ideal sender is the lowest of the limits below. See world.h.
 *
 * Times are in seconds, and rates in records a second.
 */
#include "tests/sim/latency/world.h"

#include "engine/base/entry.h"
#include "engine/base/time/units.h"

#include <math.h>

constexpr double PACKET_BYTES = (double)FRAME_BYTES_USUAL + SIM_PACKET_OVERHEAD_BYTES;
constexpr int SAMPLE_ROUNDS = 16;

static double seconds(uint64_t time_ns)
{
    return (double)time_ns / NS_PER_SEC;
}

static double body_bytes(const struct world *world)
{
    return record_body_bytes(world->record_bytes);
}

static double frames_of(const struct world *world, double records)
{
    return records * body_bytes(world) / wire_fragment_bytes(FRAME_BYTES_USUAL);
}

double ideal_wire_bytes(const struct world *world)
{
    return frames_of(world, 1) * PACKET_BYTES;
}

static double link_rate(const struct world *world)
{
    return (double)world->bottleneck.bits_per_s / 8 / ideal_wire_bytes(world) *
           (1 - world->loss_ppm / 1e6);
}

static bool is_large(const struct world *world)
{
    return world->record_bytes > RECORD_BYTES_MAX;
}

/* The records of a full entry, or of a full request. A large record begins a new entry. */
static double entry_records(const struct world *world)
{
    double fitting = REQUEST_BYTES_MAX / body_bytes(world);
    return is_large(world) ? 1 / ceil(1 / fitting) : fmin(floor(fitting), REQUEST_RECORDS_MAX);
}

double ideal_disk_records_per_s(const struct world *world)
{
    double bytes = entry_pages((uint32_t)(entry_records(world) * body_bytes(world))) * PAGE_BYTES;
    double entries = (double)world->disk_bytes_per_s / bytes;
    double requests =
        world->disk_requests_per_s != 0 ? (double)world->disk_requests_per_s : entries;
    return fmin(entries, requests) * entry_records(world);
}

/* A window moves when all of its frames have arrived. Each further attempt takes a round trip. */
static double attempts(const struct world *world, double window_records)
{
    double sum = 1;
    for (int lost = 1; lost <= 3; lost++) {
        sum += 1 - pow(1 - pow(world->loss_ppm / 1e6, lost), frames_of(world, window_records));
    }
    return sum;
}

/* A client sees an answer at its next poll. */
static double polled(const struct world *world, double time)
{
    double gap = seconds(world->poll_gap_ns);
    return gap == 0 ? time : ceil(time / gap) * gap;
}

static double running_share(const struct world *world)
{
    const struct sim_quota *pauses = &world->pauses;
    return pauses->period_ns == 0 ? 1 : seconds(pauses->run_ns) / seconds(pauses->period_ns);
}

static void limit(struct ideal *ideal, const char *name, double rate)
{
    if (ideal->limit == nullptr || rate < ideal->records_per_s) {
        *ideal = (struct ideal){rate, name};
    }
}

/* A node sends each record this many times. In a pause its link works on while the queue lasts. */
static void limit_link(struct ideal *ideal, const struct world *world, double copies)
{
    double queue = world->bottleneck.frames / frames_of(world, link_rate(world));
    double period = seconds(world->pauses.period_ns);
    double share = period == 0 ? 1 : fmin(1, running_share(world) + queue / period);
    limit(ideal, "the link", link_rate(world) / copies * share);
}

/* A client that polls seldom causes one burst for each poll, which must fit where it waits. */
static void limit_bursts(struct ideal *ideal, const struct world *world, double frames)
{
    if (world->poll_gap_ns != 0) {
        limit(ideal, "the burst of a poll",
              frames / frames_of(world, 1) / seconds(world->poll_gap_ns));
    }
}

static double bottleneck_frames(const struct world *world)
{
    bool is_own_link = world->link_bits_per_s == world->bottleneck.bits_per_s;
    return is_own_link ? HUGE_VAL : world->bottleneck.frames;
}

static struct ideal finish(struct ideal ideal, const struct world *world, double trip, double count)
{
    double records = (2 * ENTRY_BYTES_MAX + count * 2 * PAGE_BYTES) / body_bytes(world);
    double round = fmax(trip, records / ideal.records_per_s);
    double sample = fmax(SAMPLE_ROUNDS * round, (4 * count + 12) / ideal.records_per_s);
    double period = seconds(world->pauses.period_ns);
    sample = period == 0 ? sample : ceil(sample / period) * period;
    ideal.round_ns = (uint64_t)(round * NS_PER_SEC);
    ideal.sample_ns = (uint64_t)(sample * NS_PER_SEC);
    return ideal;
}

struct ideal ideal_of_writers(const struct world *world)
{
    const double entry = entry_records(world);
    const double pipeline = (UNCOMMITTED_CLIENT_MAX - UNCOMMITTED_SPARE) * entry;
    const double window = is_large(world) ? WRITER_WINDOW_BYTES_MAX / body_bytes(world)
                                          : SESSION_REQUESTS_MAX * entry;
    const double writers = world->writer_count;
    const double hop = entry / link_rate(world);
    const double commit =
        seconds(world->node_trip_ns) * attempts(world, fmin(pipeline, writers * window)) + hop +
        entry / ideal_disk_records_per_s(world) + seconds(world->write_ns);
    const double way = seconds(world->client_trip_ns);
    const double repairs = (attempts(world, window) - 1) * polled(world, way);
    const double trip = polled(world, way + hop + commit) + repairs;

    struct ideal ideal = {0};
    limit(&ideal, "the disks", ideal_disk_records_per_s(world));
    limit(&ideal, "the pipeline", pipeline / commit);
    if (is_large(world)) { /* A record waits for its buffer, is uploaded, and then commits. */
        double upload = ceil(1 / window) * (polled(world, way) + repairs);
        double requests =
            fmin(floor(LARGE_BATCH_BYTES_MAX / body_bytes(world)) + 1, SESSION_REQUESTS_MAX);
        limit(&ideal, "their windows", writers * window / (polled(world, way) + repairs));
        limit(&ideal, "their requests", writers * requests / fmax(upload + commit, trip));
        limit(&ideal, "the leader's buffers", UPLOADS_MAX / upload);
    } else {
        limit(&ideal, "their windows", writers * window / trip);
    }
    limit_bursts(&ideal, world, writers * fmin(bottleneck_frames(world), world->ring_frames));
    ideal.records_per_s *= running_share(world);
    limit_link(&ideal, world, world->node_count - 1);
    return finish(ideal, world, trip, writers);
}

/* All readers use one node. They read the same records, which the disk may deliver once for all. */
struct ideal ideal_of_readers(const struct world *world)
{
    const double window = (double)READ_BUFFER_BYTES / FRAME_BYTES_USUAL / frames_of(world, 1);
    const double trip = polled(world, seconds(world->client_trip_ns)) * attempts(world, window);
    const double block = READ_BLOCK_BYTES / body_bytes(world);
    const double disk = (double)world->disk_bytes_per_s / body_bytes(world);
    const double blocks = fmin(READS_IN_FLIGHT_MAX, world->reader_count * READ_AHEAD_BLOCKS);

    struct ideal ideal = {0};
    limit(&ideal, "the disk", disk);
    limit(&ideal, "the reads in flight", blocks * block / (seconds(world->read_ns) + block / disk));
    limit(&ideal, "their windows", world->reader_count * window / trip);
    limit_bursts(&ideal, world, world->reader_count * bottleneck_frames(world));
    ideal.records_per_s *= running_share(world);
    limit_link(&ideal, world, 1);
    return finish(ideal, world, trip, world->reader_count);
}

double ideal_stream_windows_per_s(const struct world *world)
{
    double trip = seconds(world->far_trip_ns != 0 ? world->far_trip_ns : world->node_trip_ns);
    double repeats = attempts(world, 4 * MIB / body_bytes(world));
    return running_share(world) / (trip * repeats + seconds(world->write_ns));
}
