package thole;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Carries the calls of all threads to the owner, and bounds the appends without an outcome. No
 * thread waits within its monitor, so it pins no virtual thread.
 */
final class Inbox {
    /** What the owner has not seen yet. */
    static final class News {
        final List<Append> appends = new ArrayList<>();
        final List<Append> abandoned = new ArrayList<>();
        final List<Append> noticed = new ArrayList<>();
        final List<Task> tasks = new ArrayList<>();
        boolean isClosing;
    }

    /** A record takes one unit of room beside those for its data. */
    private static final int UNIT_BYTES = 256;
    private static final int UNITS_MAX = 1 << 29;

    final Semaphore room;
    /** For the appends of stages. The other room is freed only as those stages end. */
    final Semaphore reserve;
    private final int unitsMax;

    private News news = new News();
    private long appendCount;
    private long acceptedBytes;
    private boolean hasNews;
    private boolean isSleeping;

    private final Object wakeMutex = new Object();
    private int wake; // An eventfd, or -1 after the end.

    Inbox(long queueBytes, int wake) {
        unitsMax = (int) Math.max(1, Math.min(queueBytes / UNIT_BYTES, UNITS_MAX));
        room = new Semaphore(unitsMax, true);
        reserve = new Semaphore(unitsMax, true);
        this.wake = wake;
    }

    /** An append that exceeds the whole queue gets an empty queue for itself. */
    void add(Append append, long timeoutNs) throws RefusedException {
        int units = append.recordCount() + (append.data.length + UNIT_BYTES / 2) / UNIT_BYTES;
        append.room = Math.min(units, unitsMax);
        append.usesReserve = Callbacks.isCurrentThread();
        Semaphore source = append.usesReserve ? reserve : room;
        awaitRoom(source, append.room, timeoutNs);
        boolean wakes;
        synchronized (this) {
            if (news.isClosing) {
                source.release(append.room);
                throw new RefusedException(Failure.CLOSED);
            }
            append.number = appendCount++;
            acceptedBytes += append.data.length;
            news.appends.add(append);
            wakes = announce();
        }
        wakeIf(wakes);
    }

    private void awaitRoom(Semaphore source, int units, long timeoutNs) throws RefusedException {
        Failure failure = Failure.TIMED_OUT;
        try {
            if (timeoutNs > 0 && source.tryAcquire(units, timeoutNs, TimeUnit.NANOSECONDS)) {
                return;
            }
            if (timeoutNs > 0) {
                failure = failure.withText(failure.text() + " while the client's queue was full. "
                    + "`thole status` shows whether the cluster is available");
            }
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            failure = Failure.INTERRUPTED;
        }
        synchronized (this) {
            throw new RefusedException(news.isClosing ? Failure.CLOSED : failure);
        }
    }

    /** Returns false if the client is closed. */
    boolean add(Task task) {
        synchronized (this) {
            if (news.isClosing) {
                return false;
            }
            task.appendCount = appendCount;
            news.tasks.add(task);
        }
        wake();
        return true;
    }

    void abandon(Append append) {
        synchronized (this) {
            news.abandoned.add(append);
        }
        wake();
    }

    /** The program has received the failure. The owner learns that before any later flush. */
    void notice(Append append) {
        synchronized (this) {
            news.noticed.add(append);
        }
        wake();
    }

    synchronized long acceptedBytes() {
        return acceptedBytes;
    }

    void close() {
        synchronized (this) {
            if (!news.isClosing) { // Each waiting thread gets room, is refused, and passes it on.
                room.release(unitsMax);
                reserve.release(unitsMax);
            }
            news.isClosing = true;
        }
        wake();
    }

    void wake() {
        wakeIf(announce());
    }

    private synchronized boolean announce() {
        boolean wasSleeping = isSleeping;
        hasNews = true;
        isSleeping = false;
        return wasSleeping;
    }

    /** The owner needs the monitor when it awakes, so the system call has another. */
    private void wakeIf(boolean isNeeded) {
        if (isNeeded) {
            synchronized (wakeMutex) {
                if (wake >= 0) {
                    Native.wake(wake);
                }
            }
        }
    }

    // The owner calls the rest.

    /** Exchanges the news for an empty one. */
    synchronized News take(News empty) {
        News taken = news;
        news = empty;
        news.isClosing = taken.isClosing;
        hasNews = false;
        isSleeping = false;
        return taken;
    }

    void sleep(long client, long waitNs) {
        synchronized (this) {
            if (hasNews) {
                return;
            }
            isSleeping = true;
        }
        Native.sleep(client, wake, waitNs);
    }

    void closeWake() {
        synchronized (wakeMutex) {
            Native.closeWake(wake);
            wake = -1;
        }
    }
}
