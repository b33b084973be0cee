package thole;

import java.util.ArrayList;
import java.util.List;

/** The future of a send. It cancels only truthfully. */
final class AppendFuture extends WatchedFuture<Long> implements Runnable {
    private final Owner owner;
    Outcome outcome; // The owner sets it, and Callbacks then calls run().

    // The monitor of the append guards these.
    final List<WatchedFuture<?>> watched = new ArrayList<>(0); // Once for each handler or waiter.
    volatile boolean isSeen; // The program has received the failure, or is certain to.
    private Outcome failed;
    private TholeException error;

    AppendFuture(Owner owner, Append append) {
        super(append, null);
        this.owner = owner;
    }

    /** Returns whether the program is certain to receive the failure. */
    boolean noteFailure(Outcome failure) {
        synchronized (append) {
            failed = failure;
            isSeen = watched.stream().anyMatch(WatchedFuture::promiseFailure);
            return isSeen;
        }
    }

    /** The program waits for this future or one of its stages, or handles its exception. */
    void watch(WatchedFuture<?> future) {
        synchronized (append) {
            if (failed == null && !future.isDone()) {
                watched.add(future);
            } else if (failed != null && !isSeen && future.promiseFailure()) {
                isSeen = true;
                owner.inbox.notice(append);
            }
        }
    }

    TholeException error() {
        synchronized (append) {
            error = error == null ? failed.toException() : error;
            return error;
        }
    }

    @Override
    public void run() {
        if (outcome.failure() == null) {
            deliver(outcome.value());
        } else {
            deliverFailure();
        }
    }

    @Override
    public boolean cancel(boolean mayInterruptIfRunning) {
        if (!isDone() && owner.ask(() -> owner.writer.cancel(append) ? 1 : 0) == 1) {
            return super.cancel(mayInterruptIfRunning);
        }
        return isCancelled();
    }
}
