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

    /** With the wait for the futures, a close that is cut short stays below half a second. */
    private static final long GRACE_NS = 350_000_000;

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

    /** Like await(), but an interrupt or Ctrl-C only shortens the wait. */
    static Failure awaitClose(CompletableFuture<?> future, long timeoutNs) {
        long deadlineNs = System.nanoTime() + timeoutNs;
        Failure end = await(future, Math.min(timeoutNs, GRACE_NS));
        if (end == Failure.TIMED_OUT && timeoutNs > GRACE_NS && !hasGotCtrlC()) {
            end = await(future, deadlineNs - System.nanoTime());
        }
        if (end == Failure.INTERRUPTED) {
            Thread.interrupted();
            long leftNs = Math.min(deadlineNs - System.nanoTime(), GRACE_NS);
            end = await(future, leftNs) == null ? null : end;
            Thread.currentThread().interrupt();
        }
        return end;
    }

    /** No API names the cause of a shutdown, but OpenJDK awaits the hooks in such a thread. */
    private static boolean hasGotCtrlC() {
        return Thread.getAllStackTraces().keySet().stream()
            .anyMatch(thread -> thread.getName().equals("SIGINT handler"));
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
