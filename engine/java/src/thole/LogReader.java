package thole;

import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.time.Duration;
import java.util.ArrayDeque;

/**
 * Returns committed records in order, each once, also when nodes restart or the leader changes. Any
 * threads may use it. It takes memory until its range has ended or it is closed.
 */
public final class LogReader implements AutoCloseable {
    private final Client client;
    private final State state;
    private final boolean follows;
    private final Cleaner.Cleanable cleanable;

    LogReader(Client client, Owner owner, Range range) {
        var opened = new State(owner);
        this.client = client;
        state = opened;
        follows = range.follows();
        cleanable = Owner.CLEANER.register(this, opened::close);
        owner.post(() -> opened.open(range));
    }

    /**
     * Returns the next record. Within a batch it does not wait, unless {@link Range#count} ends
     * there.
     *
     * @param timeout how long to wait
     * @return the record, or null at the end of the range
     * @throws TholeException if there is no record. After {@link Reason#TIMED_OUT},
     *     {@link Reason#INTERRUPTED} and {@link Reason#DENIED} the read continues and loses no
     *     record. Other reasons are final. {@link TholeException#isCutOff} tells a cluster that is
     *     gone from a quiet log.
     */
    public LogRecord next(Duration timeout) throws TholeException {
        long timeoutNs = Values.nanos(timeout);
        try {
            LogRecord record = state.pop();
            long deadlineNs = record == null ? System.nanoTime() + timeoutNs : 0;
            for (; record == null && !state.hasEnded(); record = state.pop()) {
                call(self -> state.fetch(), deadlineNs - System.nanoTime());
            }
            return record;
        } finally {
            Reference.reachabilityFence(this);
        }
    }

    /**
     * Waits until the reader has found its place. A read from the end of the log gets every record
     * that is appended afterwards. The call fetches no record, so it is also the way to find the
     * offset of a time. That offset is too late if {@link Bounds#mayLackRecords} is true.
     *
     * @param timeout how long to wait
     * @return what the reader found when it began
     * @throws TholeException like {@link #next}
     */
    public Bounds bounds(Duration timeout) throws TholeException {
        try {
            call(self -> state.findBounds(), Values.nanos(timeout));
            return state.bounds;
        } finally {
            Reference.reachabilityFence(this);
        }
    }

    /** Ends the read. Waiting and later calls fail with {@link Reason#CLOSED}. */
    @Override
    public void close() {
        cleanable.clean();
    }

    private void call(Task.Step step, long timeoutNs) throws TholeException {
        var task = follows ? new Task(step, Task.Trait.FOLLOWS) : new Task(step);
        task.explainWait = state::explainWait;
        client.call(task, timeoutNs).get();
    }

    /** The owner refers only to this, so the cleaner can run. */
    private static final class State {
        private static final Outcome CLOSED =
            Outcome.of(new Failure(Reason.CLOSED, "the reader is closed"));

        private final Owner owner;
        private final ArrayDeque<LogRecord> held = new ArrayDeque<>();
        private Outcome end; // It follows the held records.
        private volatile Bounds bounds;
        private long handle; // Only the owner uses it.

        State(Owner owner) {
            this.owner = owner;
        }

        synchronized LogRecord pop() {
            return held.poll();
        }

        synchronized boolean hasEnded() throws TholeException {
            if (end == null || !held.isEmpty()) {
                return false;
            }
            end.get();
            return true;
        }

        void close() {
            synchronized (this) {
                held.clear();
                end = CLOSED;
            }
            owner.post(this::free); // If the client is closed, it has freed its readers.
        }

        // The owner calls the rest.

        synchronized void open(Range range) {
            long result = Native.openReader(owner.client, range.numbers);
            handle = Math.max(result, 0);
            end = end == null && result < 0 ? owner.check(result) : end;
        }

        /** Takes all records that libthole has. */
        synchronized Outcome fetch() {
            if (!held.isEmpty() || end != null) {
                return Outcome.DONE;
            }
            for (byte[] data; (data = Native.nextRecord(handle, owner.values)) != null;) {
                held.add(new LogRecord(owner.values, data));
            }
            long result = owner.values[0];
            Outcome outcome = owner.check(result);
            if (result == 0 || result == -Native.ERANGE || result == -Native.ESTALE
                || result == -Native.EMSGSIZE) {
                findBounds(); // The program may ask for them later.
                end = outcome;
                free();
            }
            return held.isEmpty() ? outcome : Outcome.DONE;
        }

        synchronized Outcome findBounds() {
            if (end != null) {
                return bounds == null || end == CLOSED ? end : Outcome.DONE;
            }
            int result = Native.bounds(handle, owner.values);
            bounds = result == 0 ? new Bounds(owner.values) : bounds;
            return owner.check(result);
        }

        byte[] explainWait(long waitedNs) {
            return Native.explainReaderWait(handle, waitedNs);
        }

        private void free() {
            Native.closeReader(handle);
            handle = 0;
        }
    }
}
