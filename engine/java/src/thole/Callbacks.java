package thole;

import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * Completes the futures of one client, and so runs the program's stages away from the owner.
 *
 * <p>One thread works through them in order. If a stage blocks, another thread takes over, because
 * the stage may wait for a later future.
 */
final class Callbacks {
    /** A stage that takes this long counts as blocked. */
    private static final long PATIENCE_MS = 10;
    private static final int THREADS_MAX = 64;

    /** The threads of all clients, which also look up host names. An idle one ends after 1 s. */
    static final Executor POOL = new ThreadPoolExecutor(
        0, Integer.MAX_VALUE, 1, TimeUnit.SECONDS, new SynchronousQueue<>(), Worker::new);

    private static final Executor LATER =
        CompletableFuture.delayedExecutor(PATIENCE_MS, TimeUnit.MILLISECONDS, Runnable::run);

    private static final class Worker extends Thread {
        Worker(Runnable work) {
            super(null, work, "thole-callbacks", 0, false);
            setDaemon(true);
        }
    }

    private final ArrayDeque<Runnable> due = new ArrayDeque<>();
    private Object runner; // It stands for the thread whose turn it is; null: there is none.
    private int threadCount;
    private long takenCount;
    private boolean isWatched;

    static boolean isCurrentThread() {
        return Thread.currentThread() instanceof Worker;
    }

    void add(List<Runnable> callbacks) {
        Object next;
        synchronized (this) {
            due.addAll(callbacks);
            next = runner == null ? appoint() : null;
            if (!isWatched) {
                watch();
            }
        }
        start(next);
    }

    /** Waits until the earlier callbacks have run, or are blocked. */
    void awaitEarlier(long timeoutNs) {
        synchronized (this) {
            if (runner == null && due.isEmpty()) {
                return;
            }
        }
        var reached = new CompletableFuture<Void>();
        add(List.of(() -> reached.complete(null)));
        Outcome.await(reached, timeoutNs);
    }

    /** Returns a new runner, or null if too many threads are blocked. */
    private Object appoint() {
        runner = threadCount < THREADS_MAX ? new Object() : null;
        threadCount += runner == null ? 0 : 1;
        return runner;
    }

    private void start(Object self) {
        if (self != null) {
            POOL.execute(() -> {
                for (Runnable callback; (callback = take(self)) != null;) {
                    callback.run();
                }
            });
        }
    }

    private synchronized Runnable take(Object self) {
        runner = runner == null ? self : runner;
        if (runner == self && !due.isEmpty()) {
            takenCount++;
            return due.remove();
        }
        runner = runner == self ? null : runner;
        threadCount--;
        return null;
    }

    private void watch() {
        long takenBefore = takenCount;
        isWatched = true;
        LATER.execute(() -> start(replaceIfBlocked(takenBefore)));
    }

    private synchronized Object replaceIfBlocked(long takenBefore) {
        isWatched = false;
        if (due.isEmpty()) {
            return null;
        }
        watch();
        return takenCount == takenBefore ? appoint() : null;
    }
}
