/* fuzz_backup.c: any file as a backup. The reader refuses it with a message, or writing what was
 * read gives the same file. Format 1 has no writer, so its records are compared with the file.
 *
 * The last byte of an input does not belong to the file. If it is odd, the checksums are corrected
 * first, so that the input reaches the later checks.
 */
#define _GNU_SOURCE /* memfd_create */
#include "engine/base/crc.h"
#include "engine/tools/common/backup_file.h"

#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

constexpr uint32_t FUZZ_FILE_BYTES_MAX = 1u << 20;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static uint8_t file_bytes[FUZZ_FILE_BYTES_MAX];
static uint8_t again_bytes[2 * FUZZ_FILE_BYTES_MAX]; /* With the times that format 1 lacks. */
static struct backup_reader reader;                  /* Large. */

static void seal(uint8_t *bytes, uint32_t count)
{
    uint32_t crc = crc32c(0, bytes, count - 4);
    memcpy(bytes + count - 4, &crc, sizeof crc);
}

/* Correct the checksums of the header, of every record that can be found, and of the trailer. */
static void file_reseal(uint32_t count)
{
    uint32_t at = sizeof(struct backup_header);
    if (count < at + sizeof(struct backup_trailer)) {
        return;
    }
    seal(file_bytes, at);
    uint32_t end = count - (uint32_t)sizeof(struct backup_trailer);
    bool has_times = file_bytes[offsetof(struct backup_header, version)] >= BACKUP_VERSION_TIMES;
    struct backup_record record;
    while (end - at >= sizeof record) {
        memcpy(&record, file_bytes + at, sizeof record);
        if (memcmp(&record, BACKUP_STATE_MAGIC, strlen(BACKUP_STATE_MAGIC)) == 0) {
            break;
        }
        uint64_t bytes = record.bytes + (has_times ? sizeof(uint64_t) : 0);
        if (bytes > end - at - sizeof record) {
            break;
        }
        record.payload_crc = crc32c(0, file_bytes + at + sizeof record, (uint32_t)bytes);
        memcpy(file_bytes + at, &record, sizeof record);
        seal(file_bytes + at, sizeof record);
        at += (uint32_t)(sizeof record + bytes);
    }
    struct backup_trailer trailer;
    memcpy(&trailer, file_bytes + end, sizeof trailer);
    trailer.file_crc = crc32c(0, file_bytes, end);
    memcpy(file_bytes + end, &trailer, sizeof trailer);
    seal(file_bytes + end, sizeof trailer);
}

/* Decode the sessions and encode them again, which must change nothing. */
static void copy_state(struct backup_writer *writer)
{
    static struct backup_state state; /* Large. */
    struct session session;
    uint32_t at = 0;
    state.header = reader.state.header;
    state.header.session_bytes = 0;
    memcpy(state.positions, reader.state.positions, sizeof state.positions);
    while (backup_state_next(&reader.state, &at, &session)) {
        state.header.session_bytes +=
            session_encode(&session, state.sessions + state.header.session_bytes);
    }
    backup_put_state(writer, &state);
}

/* Read all records and the state, and write them to `again`. */
static void read_whole(struct backup_writer *writer, struct block_output *again, uint32_t count)
{
    struct fault fault = {0};
    struct backup_header header = reader.header;
    const bool lacks_times = header.version == BACKUP_VERSION;
    header.version = lacks_times ? BACKUP_VERSION_TIMES : header.version;
    backup_begin(writer, again, &header);
    while (backup_next(&reader, &fault) > 0) {
        ASSERT(reader.bytes <=
               (backup_allows_large(&reader.header) ? LARGE_RECORD_BYTES_MAX : RECORD_BYTES_MAX));
        ASSERT(memcmp(reader.payload, file_bytes + reader.at - reader.bytes, reader.bytes) == 0);
        ASSERT(!lacks_times || (reader.time_ns == 0 && reader.batch_bytes == 0));
        backup_put(writer, reader.time_ns, reader.payload, reader.bytes, reader.batch_bytes > 0);
    }
    backup_close(&reader);
    if (fault.code != 0) {
        ASSERT(fault.code == FAULT_FAILED);
        ASSERT(strstr(fault.text, "damaged at byte ") != nullptr);
        return;
    }
    if (writer->awaits_state) {
        copy_state(writer);
    }
    int ended = backup_end(writer);
    ASSERT(ended == 0);
    ASSERT(writer->file_bytes ==
           count + (lacks_times ? writer->record_count * sizeof(uint64_t) : 0));
    const ssize_t got = pread(again->fd, again_bytes, sizeof again_bytes, 0);
    ASSERT(got == (ssize_t)writer->file_bytes);
    ASSERT(lacks_times || memcmp(file_bytes, again_bytes, count) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static int fd = -1;
    static char path[64];
    if (fd < 0) {
        fd = memfd_create("backup", MFD_CLOEXEC);
        ASSERT(fd >= 0);
        snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    }
    if (size == 0 || size > FUZZ_FILE_BYTES_MAX) {
        return 0;
    }
    uint32_t count = (uint32_t)size - 1;
    memcpy(file_bytes, data, count);
    if (data[count] % 2 == 1) {
        file_reseal(count);
    }
    ssize_t written = pwrite(fd, file_bytes, count, 0);
    int cut = ftruncate(fd, count);
    ASSERT(written == (ssize_t)count);
    ASSERT(cut == 0);
    struct fault fault = {0};
    if (backup_open(&reader, path, &fault) != 0) {
        ASSERT(fault.code == FAULT_FAILED || fault.code == FAULT_ENVIRONMENT);
        ASSERT(strstr(fault.text, path) != nullptr);
        ASSERT(reader.fd < 0);
        return 0;
    }
    struct block_output again;
    int opened = block_output_open_file(&again, memfd_create("again", MFD_CLOEXEC));
    ASSERT(opened == 0 && again.fd >= 0);
    struct backup_writer writer;
    read_whole(&writer, &again, count);
    block_output_close(&again);
    (void)close(again.fd);
    return 0;
}
