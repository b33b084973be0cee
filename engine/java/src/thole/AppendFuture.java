package thole;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The future of a send. It notes whether the program looks at it, and cancels only truthfully. */
final class AppendFuture extends CompletableFuture<Long> implements Runnable {
    private final Owner owner;
    private final Append append;
    Outcome outcome; // The owner sets it, and Callbacks then calls run().
    volatile boolean isSeen;

    AppendFuture(Owner owner, Append append) {
        this.owner = owner;
        this.append = append;
    }

    @Override
    public void run() {
        if (outcome.failure() == null) {
            complete(outcome.value());
        } else {
            completeExceptionally(outcome.toException());
        }
    }

    @Override
    public boolean cancel(boolean mayInterruptIfRunning) {
        if (!isDone() && owner.ask(() -> owner.writer.cancel(append) ? 1 : 0) == 1) {
            return super.cancel(mayInterruptIfRunning);
        }
        return isCancelled();
    }

    /** Each method that adds a stage calls this. */
    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        isSeen = true;
        return new CompletableFuture<>();
    }

    @Override
    public Long join() {
        isSeen = true;
        return super.join();
    }

    @Override
    public Long getNow(Long valueIfAbsent) {
        if (isDone()) {
            isSeen = true;
        }
        return super.getNow(valueIfAbsent);
    }

    @Override
    public Long get() throws InterruptedException, ExecutionException {
        boolean wasSeen = isSeen;
        isSeen = true;
        try {
            return super.get();
        } catch (InterruptedException interrupted) {
            isSeen = wasSeen;
            throw interrupted;
        }
    }

    @Override
    public Long get(long timeout, TimeUnit unit)
        throws InterruptedException, ExecutionException, TimeoutException {
        boolean wasSeen = isSeen;
        isSeen = true;
        try {
            return super.get(timeout, unit);
        } catch (InterruptedException | TimeoutException tooEarly) {
            isSeen = wasSeen;
            throw tooEarly;
        }
    }
}
