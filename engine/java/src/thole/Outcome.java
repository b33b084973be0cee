package thole;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * The owner's answer to a caller: a value, or a failure. An abandoned append also has a future for
 * its final outcome. The program never sees such futures, so the owner may complete them.
 */
record Outcome(long value, Failure failure, CompletableFuture<Outcome> late) {
    static final Outcome DONE = of(0);

    static Outcome of(long value) {
        return new Outcome(value, null, null);
    }

    static Outcome of(Failure failure) {
        return new Outcome(0, failure, null);
    }

    /** Returns null if the future is complete, or else why the wait has ended. */
    static Failure await(CompletableFuture<?> future, long timeoutNs) {
        try {
            if (timeoutNs < Values.ENDLESS_NS) {
                future.get(timeoutNs, TimeUnit.NANOSECONDS);
            } else {
                future.get();
            }
            return null;
        } catch (TimeoutException late) {
            return Failure.TIMED_OUT;
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            return Failure.INTERRUPTED;
        } catch (ExecutionException impossible) {
            throw new AssertionError(impossible);
        }
    }

    TholeException toException() {
        return late == null ? failure.toException() : new UnknownOutcomeException(failure, late);
    }

    long get() throws TholeException {
        if (failure != null) {
            throw toException();
        }
        return value;
    }

    long offsetOfAppend() throws RefusedException, UnknownOutcomeException {
        if (failure == null) {
            return value;
        }
        if (failure.kind() == Failure.Kind.REFUSED) {
            throw new RefusedException(failure);
        }
        throw new UnknownOutcomeException(failure, late);
    }
}
