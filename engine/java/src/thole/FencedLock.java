package thole;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import thole.Task.Trait;

/**
 * A lock of the cluster that {@link Client#lock} has acquired. It belongs to the client, not to a
 * thread. The client renews it until the lock or the client is closed.
 *
 * <p>Its appends commit under its token or not at all. Once it is lost or released they are refused
 * with {@link Reason#NO_LOCK}, even if the client holds a later lock. {@link Client#flush} covers
 * its sends.
 */
public final class FencedLock extends Appender implements AutoCloseable {
    private static final Failure CONTENDS =
        new Failure(Reason.NO_LOCK, "the client contends for a lock, and holds none");

    private final Client client; // The owner keeps a client with a lock from the cleaner.
    private final String name;
    private final long leaseNs;
    private final CompletableFuture<TholeException> lost = new CompletableFuture<>();
    private final AtomicBoolean isUnlocked = new AtomicBoolean();
    private volatile long token;
    private volatile long tenure;
    private volatile Failure end;
    private volatile boolean isReleased;
    private boolean isHeld; // Only the owner uses it.

    FencedLock(Client client, Owner owner, String name, long leaseNs) {
        super(owner);
        this.client = client;
        this.name = name;
        this.leaseNs = leaseNs;
    }

    @Override
    long tenure() {
        return tenure;
    }

    /** {@return the fencing token, which grows with each holder of the lock} */
    public long token() {
        return token;
    }

    /**
     * {@return a future that completes when the client has lost the lock, or begins to release it}
     * Its value says why.
     */
    public CompletableFuture<TholeException> lost() {
        return lost;
    }

    /**
     * {@return for how long the lock is certain to stay with this client, or zero} Unlike
     * {@link #lost} it looks at the clock, so it is also right just after a pause of the process.
     */
    public Duration leaseLeft() {
        return Duration.ofMillis(
            owner.ask(() -> end == null ? Math.max(Native.lockLeftMs(owner.client), 0) : 0));
    }

    /**
     * Waits for the outcomes of earlier appends, and releases the lock.
     *
     * @param timeout after it the release goes on without waiting for the appends
     * @throws TholeException with {@link Reason#NO_LOCK} if the lock was lost or released before,
     *     or if the cluster has not confirmed the release
     */
    public void unlock(Duration timeout) throws TholeException {
        release(Values.nanos(timeout), false);
    }

    private void release(long timeoutNs, boolean isClose) throws TholeException {
        isUnlocked.set(true);
        if (end != null) {
            throw end.toException();
        }
        var request = new Request(owner, Request.UNLOCK, "", 0);
        Task.Step step = task -> {
            if (end != null && !request.hasBegun()) {
                return Outcome.of(end);
            }
            return owner.writer.hasEndedBefore(task.appendCount) ? owner.unlock(request) : null;
        };
        Runnable finish = () -> {
            if (end == null) {
                owner.unlock(request); // The cancelled request releases the lock too.
            }
            request.close();
        };
        var task =
            new Task(step, finish, Trait.BARRIER, Trait.OUTLASTS_CLOSE, Trait.BLAMES_CLUSTER);
        task.isClose = isClose;
        client.call(task, timeoutNs).get();
    }

    /**
     * Like {@link #unlock} with the lease as its timeout, or half a second after an interrupt or
     * Ctrl-C. It has no effect after an earlier unlock or close, also one of the client.
     *
     * @throws TholeException if the lock was lost, or the cluster has not confirmed the release
     */
    @Override
    public void close() throws TholeException {
        if (!isUnlocked.getAndSet(true) && !isReleased) {
            release(leaseNs, true);
        }
    }

    Task newAcquisition() {
        var request = new Request(owner, Request.LOCK, name, leaseNs);
        Task.Step step = task -> {
            if (owner.lock != null && owner.lock != this) {
                String text = "the client still uses lock " + Values.shown(owner.lock.name);
                return Outcome.of(new Failure(Reason.BUSY, text));
            }
            owner.lock = this;
            owner.writer.refuseFrom(task.appendCount, CONTENDS);
            if (!owner.writer.hasEndedBefore(task.appendCount)) {
                return null;
            }
            owner.leaseNs = leaseNs;
            Outcome outcome = request.step();
            isHeld = outcome != null && outcome.failure() == null;
            if (isHeld) {
                token = outcome.value();
                tenure = Native.tenure(owner.client);
                owner.tenure = tenure;
            }
            return outcome;
        };
        Runnable finish = () -> {
            request.close();
            owner.lock = owner.lock == this && !isHeld ? null : owner.lock;
        };
        return new Task(step, finish, Trait.BARRIER);
    }

    // The owner calls the rest while this is its lock.

    void watch() {
        int leftMs = isHeld ? Native.lockLeftMs(owner.client) : 0;
        if (leftMs < 0) {
            endWith(owner.check(leftMs).failure());
        }
    }

    void noteRelease() {
        if (isHeld) {
            isReleased = true;
            endWith(new Failure(Reason.NO_LOCK, "lock " + Values.shown(name) + " is released"));
        }
    }

    private void endWith(Failure why) {
        end = why;
        owner.lock = null;
        // The news must not wait behind the stages of appends.
        Callbacks.POOL.execute(() -> lost.complete(why.toException()));
    }
}
