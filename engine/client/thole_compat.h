/* thole_compat.h: the calls of versions before 0.4.0. Include thole.h, which includes this file.
 *
 * They keep working. Each is a wrapper of thole_client_open(), of a reader or of a request. Their
 * structs cannot grow, so they lack what came later, such as the end of a batch.
 */
#ifndef ENGINE_CLIENT_THOLE_COMPAT_H
#define ENGINE_CLIENT_THOLE_COMPAT_H

/* ---- Opening ---- */

/* The members mean the same as in struct thole_settings. */
struct thole_options {
    const char *config_path;
    const char *addresses;
    uint64_t cluster;
    const char *session;
    uint64_t memory_bytes;
    uint64_t timeout_ns;
    uint32_t records_max;
    thole_on_completion on_completion;
    void *context;
};

/* Like thole_client_open(). thole_open_group() also sets settings.group, and thole_open_with_key()
 * sets settings.key too. */
struct thole *thole_open(const struct thole_options *options, struct thole_error *error);
struct thole *
thole_open_group(const struct thole_options *options, uint32_t group, struct thole_error *error);
struct thole *thole_open_with_key(const struct thole_options *options,
                                  uint32_t group,
                                  const char *key,
                                  struct thole_error *error);

/* ---- Reading ---- */

struct thole_record {
    uint64_t offset;
    uint64_t term;
    uint64_t session; /* The id of the session in which it was appended; 0: none. */
    uint64_t sequence;
    const void *data; /* In a callback it is valid only during the call. */
    uint32_t bytes;
};

/* Return false to end the read. The callback may append, but must neither wait nor close the
 * client. */
typedef bool (*thole_on_record)(void *context, const struct thole_record *record);

struct thole_read {
    uint64_t from;     /* An offset, THOLE_START or THOLE_END. */
    uint64_t last;     /* Start this many records earlier, but not before the start of the log. */
    uint64_t count;    /* The maximum number of records; 0: no limit. */
    bool follow;       /* Continue with records that are committed later. */
    bool linearizable; /* No effect: a read includes all that was acknowledged before it. */
    uint8_t node;      /* The node to read from; 0: the leader, and a follower for old records. */
    thole_on_record on_record;
    void *context;
};

/* Read committed records in order, each once, also when nodes restart or the leader changes. A
 * client has one such read at a time: thole_read_begin() starts it, thole_poll() calls on_record,
 * thole_reading() returns its state, and thole_read_stop() ends it early.
 *
 * thole_read_begin() returns 0, -EBUSY or -EINVAL. thole_reading() returns:
 *
 *     -EINPROGRESS   the read continues
 *     0              all records were delivered, or on_record returned false
 *     -ERANGE        the first record is trimmed, or behind the end of the log without `follow`
 *     -ESTALE        the cluster was formatted anew since this client has read its log, or the log
 *                    has lost committed records
 *     -ETIMEDOUT     there was no progress within the time limit
 *     -EMSGSIZE      the next record or batch is large: use a reader with range.large
 *     -ECANCELED     thole_read_stop() was called
 *
 * Offsets are valid in the log that this client has read last. So after -ESTALE a read from an
 * offset fails again, and one from THOLE_START or THOLE_END reads the new log.
 */
int thole_read_begin(struct thole *client, const struct thole_read *read);
int thole_reading(const struct thole *client);
void thole_read_stop(struct thole *client);

/* Read in one call. Returns like thole_reading(), or -EINTR. Appends continue meanwhile, and their
 * outcomes are reported as usual. */
int thole_read(struct thole *client, const struct thole_read *read);

/* ---- Time ---- */

/* In on_record: the time of that record. */
uint64_t thole_record_time_ns(const struct thole *client);

/* Find the first record that has at least this time, or else the end of the log. The search
 * includes all records that were committed before the call. It returns like thole_read(), or
 * -ERANGE if a trim may have removed that record: `offset` is then the start of the log. */
int thole_offset_at(struct thole *client, uint64_t time_ns, uint64_t *offset);

struct thole_period {
    uint64_t since_ns; /* Only records with at least this time; 0: no limit. */
    uint64_t until_ns; /* Only records with an earlier time; 0: no limit. */
};

/* thole_read_period_begin() and thole_read_period() work like thole_read_begin() and thole_read(),
 * as if the log had only the records of `period`. With `follow` the read ends when a record behind
 * the period is committed. If a trim has removed a part of the period, the read fails with -ERANGE,
 * like a reader. */
int thole_read_period_begin(struct thole *client,
                            const struct thole_read *read,
                            const struct thole_period *period);
int thole_read_period(struct thole *client,
                      const struct thole_read *read,
                      const struct thole_period *period);

/* ---- Positions of readers ---- */

/* Store in the cluster that the reader `name` needs the records from `offset` on. `thole trim` and
 * `thole status` then warn before a trim passes it. A position only rises: a lower one changes
 * nothing. Each new position costs a commit, so store it every second or so, not for every record.
 *
 * Returns 0 when the position is committed; -ERANGE if the log ends below `offset`; -ENOSPC if the
 * log is full or the cluster stores no further name; -ENOTSUP if it needs `thole upgrade`;
 * -ETIMEDOUT after settings.timeout_ns; -EINVAL; -EBUSY in a callback; -EINTR.
 */
int thole_set_position(struct thole *client, const char *name, uint64_t offset);

/* Get a stored position. Returns like thole_set_position(), or -ENOENT if there is none. */
int thole_get_position(struct thole *client, const char *name, uint64_t *offset);

/* Request the status of every member, and wait until all have answered or the time has passed.
 * Returns 0 or -EINTR. Appends and a read continue meanwhile. */
int thole_status(struct thole *client, struct thole_status *status, int timeout_ms);

/* ---- Cursors ---- */

/* A read that copies records to memory of the caller. Set everything to zero except the first
 * group. A client can have any number of cursors. The library uses a cursor and its memory only
 * during thole_fetch(), so the caller may drop it at any other time. */
struct thole_cursor {
    /* Set by the caller. */
    struct thole_read read;       /* What to read. on_record and context are not used. */
    struct thole_record *records; /* An array of records_max elements, at least 1. */
    void *data;                   /* A buffer of data_bytes, at least THOLE_RECORD_BYTES_MAX. */
    uint32_t records_max;
    uint32_t data_bytes;

    /* Used by the library. */
    uint32_t count; /* The number of valid records. */
    bool begun;     /* `next` and `end` are the offsets of the remaining records. */
    bool over;      /* There are no further records. */
    uint64_t next;
    uint64_t end;
    uint64_t number; /* Identifies the read in the client. */
    uint32_t log;    /* Identifies the log in which the offsets are valid. */
};

/* Remove the records below the offset `taken`, which the caller has stored; 0: none. If no records
 * remain, wait up to `timeout_ms` (-1: without limit) for further ones. Appends continue meanwhile.
 *
 * Returns the number of records in cursor->records; 0 if there are no further records; -EAGAIN if
 * the time has passed or if thole_next() and thole_peek() have an outcome; -EINTR; -EBUSY during a
 * read of thole_read_begin(); -EINVAL; -ERANGE, -ESTALE, -ETIMEDOUT and -EMSGSIZE like
 * thole_reading(). After an error the next call continues.
 */
int thole_fetch(struct thole *client, struct thole_cursor *cursor, uint64_t taken, int timeout_ms);

/* A cursor for the records of a period, with their times. */
struct thole_timed_cursor {
    struct thole_cursor cursor;
    struct thole_period period;
    uint64_t *times_ns; /* NULL, or an array that gets the time of each of cursor.records. */
};

/* Like thole_fetch(), for a timed cursor. */
int thole_fetch_period(struct thole *client,
                       struct thole_timed_cursor *timed,
                       uint64_t taken,
                       int timeout_ms);

/* For an event loop, after thole_fetch() has returned -EAGAIN: call it again when thole_fd() is
 * readable, or when this time has passed (-1: never). */
int thole_fetch_timeout_ms(const struct thole *client);

#endif
