package thole;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * The record of an append is in the log once or not at all, so another attempt may duplicate it.
 * After another call it says that the call, or an append for which it has waited, may still take
 * effect.
 */
public final class UnknownOutcomeException extends TholeException {
    private static final long serialVersionUID = 1;

    /** It gets the final outcome of an abandoned record. It may be null. */
    private final transient CompletableFuture<Outcome> late;

    UnknownOutcomeException(Failure failure, CompletableFuture<Outcome> late) {
        super("unknown outcome: ", failure.as(Failure.Kind.UNKNOWN));
        this.late = late;
    }

    /**
     * Waits for the final outcome of an append that a timeout or an interrupt has ended.
     *
     * @param timeout how long to wait
     * @return the offset of the record
     * @throws RefusedException if the record is not in the log, and never will be
     * @throws UnknownOutcomeException if the timeout passes, the session stops, the client closes,
     *     or there is no append to wait for
     */
    public long resolve(Duration timeout) throws RefusedException, UnknownOutcomeException {
        long timeoutNs = Values.nanos(timeout);
        if (late == null || Outcome.await(late, timeoutNs) != null) {
            throw new UnknownOutcomeException(failure, late);
        }
        return late.join().offsetOfAppend();
    }
}
