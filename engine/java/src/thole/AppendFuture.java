package thole;

/** The future of a send. It cancels only truthfully. */
final class AppendFuture extends WatchedFuture<Long> implements Runnable {
    Outcome outcome; // The owner sets it, and Callbacks then calls run().

    AppendFuture(Owner owner, Append append) {
        super(owner, append);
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
}
