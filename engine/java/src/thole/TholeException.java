package thole;

import java.io.IOException;

/**
 * A call has failed. The message names the cause, and often a remedy.
 *
 * <p>A failed append always has one of the two subclasses, which say whether the log may have its
 * record.
 */
public class TholeException extends IOException {
    private static final long serialVersionUID = 1;

    /** The facts. */
    final Failure failure;

    TholeException(String prefix, Failure failure) {
        super(prefix + failure.text());
        this.failure = failure;
    }

    /** {@return the cause} */
    public final Reason reason() {
        return failure.reason();
    }

    /**
     * {@return whether the session has stopped} It stops so that no later record overtakes a failed
     * one. All appends then fail until {@link Client#reopen}, or under a lock until the next
     * {@link Client#lock}.
     */
    public final boolean isSessionStopped() {
        return failure.isSessionStopped();
    }

    /**
     * {@return whether the timeout has passed while the client had no working leader} That tells a
     * cluster that is gone from a quiet log, or from a lock whose holder is alive. The reason is
     * {@link Reason#TIMED_OUT} in all those cases.
     */
    public final boolean isCutOff() {
        return failure.isCutOff();
    }

    /**
     * {@return the number of the record in its session, or of the first record of a batch} It is 0
     * unless the cluster or a stop of the session has ended the append.
     */
    public final long sequence() {
        return failure.sequence();
    }

    /** {@return a number that belongs to some reasons} See {@link Reason}. */
    public final long detail() {
        return failure.detail();
    }
}
