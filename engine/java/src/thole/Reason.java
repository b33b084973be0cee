package thole;

/**
 * The cause of a {@link TholeException}. It never shows whether the log has a record: the class of
 * the exception does. Later versions may add reasons.
 */
public enum Reason {
    /** The timeout of the call has passed. See {@link TholeException#isCutOff}. */
    TIMED_OUT,
    /** The thread was interrupted. Its interrupt status stays set. */
    INTERRUPTED,
    /** The client or the reader is closed. */
    CLOSED,
    /** The client uses another lock, or a position prevents a trim. */
    BUSY,
    /** The expected offset was not the end of the log. The detail is the end. */
    CONDITION,
    /** The nodes refuse the key, or {@link Settings#groupCount} is wrong. */
    DENIED,
    /**
     * This repeated record, or an earlier one, is not the one that the log has for its number. The
     * detail is the offset of the stored record, or {@link Client#NO_OFFSET}.
     */
    DIFFERS,
    /** The session no longer exists, or has forgotten the outcome. */
    EXPIRED,
    /** Another client has taken the session or the lock. */
    FENCED,
    /** The log is full, or the cluster stores no further name. */
    FULL,
    /** {@link Settings#first} skips numbers. The detail is the expected number. */
    GAP,
    /** An argument or a setting is wrong. */
    INVALID,
    /**
     * The cluster has lost an early record, which has then committed at another offset. The detail
     * is the offset that its append has returned.
     */
    MOVED,
    /** The lock is lost or released, or the client contends for one. */
    NO_LOCK,
    /** There is no session of this name. */
    NOT_FOUND,
    /** An offset or a part of a period is trimmed, or an offset lies after the end of the log. */
    OUT_OF_RANGE,
    /** The log has another history than the one that was read before. */
    STALE,
    /** A record or a batch exceeds a limit. */
    TOO_LARGE,
    /** The cluster is too slow for a lease, or its nodes conflict. */
    UNAVAILABLE,
    /**
     * The log may lack early records. The detail is the offset that the append of the first one has
     * returned, or {@link Client#NO_OFFSET} if a close has given up.
     */
    UNCONFIRMED,
    /** A leader of version 0.9.0 awaits an upgrade, or an optional library is missing. */
    UNSUPPORTED,
    /** Only the message names the cause, such as a lack of memory. */
    OTHER;

    /** In the order of enum thole_reason. */
    private static final Reason[] NATIVE = {
        OTHER, UNAVAILABLE, CONDITION, FENCED, EXPIRED, FULL, GAP, UNSUPPORTED, DENIED, MOVED,
        UNCONFIRMED, DIFFERS,
    };

    static Reason ofNative(long reason) {
        return reason < NATIVE.length ? NATIVE[(int) reason] : OTHER;
    }

    static Reason ofErrno(long errno) {
        return switch ((int) errno) {
            case Native.EACCES -> DENIED;
            case Native.EBUSY -> BUSY;
            case Native.EINVAL, Native.EPERM -> INVALID;
            case Native.EIO -> UNCONFIRMED;
            case Native.EMSGSIZE -> TOO_LARGE;
            case Native.ENOENT -> NOT_FOUND;
            case Native.ENOLCK -> NO_LOCK;
            case Native.ENOSPC -> FULL;
            case Native.ENOTSUP -> UNSUPPORTED;
            case Native.ERANGE -> OUT_OF_RANGE;
            case Native.ESTALE -> STALE;
            case Native.ETIMEDOUT -> UNAVAILABLE;
            default -> OTHER;
        };
    }
}
