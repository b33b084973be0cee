/* thole_callers.h: the part of thole.h with which each of the threads or tasks that share a client
 * learns whether its own records are stored. Programs include thole.h instead.
 */
#ifndef ENGINE_CLIENT_THOLE_CALLERS_H
#define ENGINE_CLIENT_THOLE_CALLERS_H

/* ---- Callers and their losses ---- */

/* The threads or tasks that share a client are its *callers*, and the program numbers them from 1.
 * The following appends belong to `caller` and to `tenure`, see thole_tenure(). 0 means none, which
 * is the default. With callers, the tags must rise as for thole_cancel(), and an append can return
 * -ENOMEM.
 *
 * A *loss* is a failed append of a caller that the program has not noticed. The library records one
 * for each failed outcome of a caller, and for its replicated records and presumed repeats that
 * fail. A caller flushes with THOLE_FLUSH, thole_get_losses() and thole_release_losses(). */
void thole_set_caller(struct thole *client, uint64_t caller, uint64_t tenure);

/* For thole_get_losses(): count every loss that its own caller has not released. */
#define THOLE_ANY_CALLER UINT64_MAX

enum thole_loss_kind {
    THOLE_LOSS_APPEND,
    THOLE_LOSS_EARLY,   /* Replicated records have failed. */
    THOLE_LOSS_REPEATS, /* Trimmed repeats were presumed, and no later one has matched. */
    THOLE_LOSS_PENDING, /* The client closes before an outcome, or THOLE_UNCONFIRMED: a commit. */
};

/* The first of some losses. */
struct thole_loss {
    size_t size;     /* The program sets it to sizeof(struct thole_loss). */
    uint64_t caller; /* The program always sets it too. */
    uint64_t tag;
    /* As in the outcome. With THOLE_LOSS_EARLY: failed_sequence and thole_unconfirmed_offset(). */
    uint64_t sequence;
    uint64_t detail;
    uint64_t count; /* The appends of this kind, where a batch is one; or the reported records. */
    uint64_t mark;  /* For thole_release_losses(). */
    enum thole_outcome outcome; /* THOLE_REFUSED or THOLE_UNKNOWN. */
    enum thole_reason reason;
    int code; /* A positive errno if the append has had no outcome; else 0. */
    enum thole_loss_kind kind;
    bool has_unknown; /* The records of some of the losses may be in the log. */
    uint8_t reserved[7];
};

/* Record the loss of an append that was cancelled or never queued. The call copies `text`, and
 * ignores count, mark, kind and has_unknown. Such tags may come in any order. A second loss with
 * the same tag and caller changes nothing. Returns 0, -EINVAL or -E2BIG. */
int thole_add_loss(struct thole *client, const struct thole_loss *loss, const char *text);

/* Say that the program has received the failure of this append, so that it fails no flush. An
 * append without an outcome counts as cancelled from then on, but is not withdrawn. Any other tag
 * without a loss is ignored.
 *
 * Losses take at most about 40 MiB. Beyond 196,608 of them, or without memory, the library may
 * merge them. A flush can then fail once for a noticed loss, or for that of another caller. Up to
 * 64 equal losses of a caller with close tags count as one. */
void thole_notice(struct thole *client, uint64_t tag);

/* Get the verdict of a flush for loss->caller. The call neither waits nor removes a loss. Returns
 * 0; -EIO, and `loss` and thole_error_text() describe the first loss; -EINVAL or -E2BIG.
 *
 * A loss counts for every caller until one has released it, and for its own caller until that one
 * has. thole_reopen() removes none. Failed replicated records and unmatched repeats come first, and
 * also count for every caller until thole_reopen(), as in thole_flush().
 *
 * The failure of an append without a caller counts until thole_next() has returned it.
 *
 * With `is_closing` the call ends the repeats. Replicated records without a commit then count too,
 * and so do appends without an outcome, unless they are cancelled. */
int thole_get_losses(struct thole *client, struct thole_loss *loss, bool is_closing);

/* Say that the caller has received the verdict with this mark, which covers losses of all kinds.
 * Later losses stay. A repeated call changes nothing. */
void thole_release_losses(struct thole *client, uint64_t caller, uint64_t mark);

#endif
