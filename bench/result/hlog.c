/* hlog.c: the intervals of a load as an interval log of HdrHistogram (.hlog), in ns.
 *
 * HistogramLogProcessor, HistogramLogAnalyzer and the readers of other languages accept it.
 *
 * A line has an interval's start and length in seconds, its maximum in ms, and its histogram in
 * Base64. The numbers of both headers are big-endian:
 *
 *     compressed   cookie (4), bytes that follow (4), the encoded histogram as a zlib stream
 *     encoded      cookie (4), bytes of the counts (4), index offset (4), significant digits (4),
 *                  lowest value (8), highest value (8), ratio to double values (8), counts
 *
 * The counts are ZigZag LEB128 numbers. A negative one stands for that many empty counters.
 *
 * Source: HdrHistogram (Java), HistogramLogWriter and AbstractHistogram, encoding V2.
 */
#include "bench/result/intervals.h"
#include "engine/base/text/base64.h"

#include <stdlib.h>
#include <zlib.h>

constexpr uint32_t ENCODED_COOKIE = 0x1c849313;
constexpr uint32_t COMPRESSED_COOKIE = 0x1c849314;
constexpr uint32_t ENCODED_HEADER_BYTES = 40;
constexpr uint32_t COMPRESSED_HEADER_BYTES = 8;
constexpr uint32_t SIGNIFICANT_DIGITS = 3;
constexpr uint64_t DOUBLE_ONE = 0x3ff0000000000000; /* The bits of 1.0. */
constexpr uint32_t COUNT_BYTES_MAX = 5;             /* 32 bits and a sign, 7 bits a byte. */
constexpr uint32_t ENCODED_BYTES_MAX = ENCODED_HEADER_BYTES + HISTOGRAM_COUNTERS * COUNT_BYTES_MAX;

struct buffers {
    uint8_t encoded[ENCODED_BYTES_MAX];
    uint8_t compressed[2 * ENCODED_BYTES_MAX]; /* More than compressBound(). */
    char base64[3 * ENCODED_BYTES_MAX];
};

/* These return the place after what they wrote. */
static uint8_t *put_big_endian(uint8_t *to, uint64_t value, uint32_t bytes)
{
    for (uint32_t i = bytes; i > 0; i--) {
        *to++ = (uint8_t)(value >> (8 * (i - 1)));
    }
    return to;
}

static uint8_t *put_zigzag(uint8_t *to, int64_t value)
{
    uint64_t rest = value < 0 ? (uint64_t)-value * 2 - 1 : (uint64_t)value * 2;
    for (; rest >= 0x80; rest >>= 7) {
        *to++ = (uint8_t)(rest | 0x80);
    }
    *to++ = (uint8_t)rest;
    return to;
}

/* Returns the bytes of the encoded histogram. */
static size_t encode(const struct interval *interval, uint8_t encoded[ENCODED_BYTES_MAX])
{
    uint8_t *counts = encoded + ENCODED_HEADER_BYTES;
    uint8_t *end = counts;
    uint32_t last = histogram_counter(interval->max_ns);
    int64_t empty = 0;
    for (uint32_t i = 0; i <= last; i++) {
        if (interval->counters[i] == 0 && i < last) {
            empty++;
            continue;
        }
        if (empty > 0) {
            end = put_zigzag(end, empty > 1 ? -empty : 0);
        }
        end = put_zigzag(end, interval->counters[i]);
        empty = 0;
    }
    uint8_t *header = put_big_endian(encoded, ENCODED_COOKIE, 4);
    header = put_big_endian(header, (uint64_t)(end - counts), 4);
    header = put_big_endian(header, 0, 4);
    header = put_big_endian(header, SIGNIFICANT_DIGITS, 4);
    header = put_big_endian(header, 1, 8);
    header = put_big_endian(header, HISTOGRAM_VALUE_MAX, 8);
    header = put_big_endian(header, DOUBLE_ONE, 8);
    ASSERT(header == counts);
    return (size_t)(end - encoded);
}

static bool write_histogram(const struct interval *interval, struct buffers *buffers, FILE *out)
{
    size_t encoded_bytes = encode(interval, buffers->encoded);
    uLongf stream_bytes = sizeof(buffers->compressed) - COMPRESSED_HEADER_BYTES;
    if (compress(buffers->compressed + COMPRESSED_HEADER_BYTES, &stream_bytes, buffers->encoded,
                 encoded_bytes) != Z_OK) {
        return false;
    }
    uint8_t *header = put_big_endian(buffers->compressed, COMPRESSED_COOKIE, 4);
    (void)put_big_endian(header, stream_bytes, 4);
    size_t bytes = COMPRESSED_HEADER_BYTES + stream_bytes;
    (void)fwrite(buffers->base64, 1, base64_encode(buffers->compressed, bytes, buffers->base64),
                 out);
    return true;
}

bool hlog_write(const struct intervals *intervals, double began_s, FILE *out)
{
    struct buffers *buffers = malloc(sizeof(*buffers));
    bool written = buffers != nullptr;
    fprintf(out,
            "#[Histogram log format version 1.3]\n"
            "#[Responses in ns, by the time of their answers]\n"
            "#[StartTime: %.3f (seconds since epoch)]\n"
            "#[BaseTime: %.3f (seconds since epoch)]\n"
            "\"StartTimestamp\",\"Interval_Length\",\"Interval_Max\","
            "\"Interval_Compressed_Histogram\"\n",
            began_s, began_s);
    for (uint32_t i = 0; i < intervals->count && written; i++) {
        const struct interval *interval = &intervals->slots[i];
        fprintf(out, "%.6f,%.6f,%.6f,", (double)(i * intervals->length_ns) / 1e9,
                (double)intervals_lasted_ns(intervals, i) / 1e9, (double)interval->max_ns / 1e6);
        written = write_histogram(interval, buffers, out);
        fputc('\n', out);
    }
    free(buffers);
    return written;
}
