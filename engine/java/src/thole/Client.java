package thole;

import java.lang.ref.Reference;
import java.time.Duration;
import java.util.Objects;
import java.util.OptionalLong;
import thole.Task.Trait;

/**
 * A connection to one group of a cluster. Let all threads share one client, also virtual ones, so
 * that their records share commits. Records enter the log in the order in which it accepts them.
 *
 * <pre>{@code
 * try (var log = Client.open(Settings.file(Path.of("cluster.ini")))) {
 *     long offset = log.append("paid".getBytes(UTF_8), Duration.ofSeconds(5));
 * }
 * }</pre>
 *
 * <h2>Timeouts</h2>
 *
 * <p>The client has no time limit of its own. It waits through an outage of any length, and only
 * the timeout of a call or an interrupt ends that call earlier. The client then withdraws a record
 * that it has not sent, and throws {@link RefusedException}. Otherwise it throws
 * {@link UnknownOutcomeException}. Later records go on. For no limit, pass
 * {@code ChronoUnit.FOREVER.getDuration()}.
 *
 * <h2>Futures</h2>
 *
 * <p>The future of a send fails with one of those two exceptions. {@code cancel()} succeeds only if
 * it has withdrawn the record. {@code orTimeout()} and a timed {@code get()} withdraw nothing.
 *
 * <p>Stages run on threads of this package, and may call the client. They have no order: if one
 * pauses for about 10 ms, those of later records overtake it on another thread. Give slow work to
 * an executor. For the order of the log, join the futures in turn.
 */
public final class Client extends Appender implements AutoCloseable {
    /**
     * The offset of a repeated record that is in the log, at an offset that the cluster no longer
     * knows. See {@link Settings#first}.
     */
    public static final long NO_OFFSET = -1;

    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration LEASE_MIN = Duration.ofMillis(100);
    private static final Duration LEASE_MAX = Duration.ofHours(24);

    /** A flush or close waits so long for the completion of futures, even after its timeout. */
    private static final long CALLBACKS_WAIT_MIN_NS = 100_000_000;

    private Client(Owner owner) {
        super(owner);
    }

    @Override
    long tenure() {
        return owner.tenure;
    }

    /**
     * Opens a client. It reads files and looks up host names, but does not wait for the cluster.
     * The client's threads do not keep the JVM alive, so close it at the end.
     *
     * @param settings the cluster, and how to use it
     * @return the client
     * @throws TholeException if the settings are wrong, or the port cannot be opened
     */
    public static Client open(Settings settings) throws TholeException {
        Owner owner = Owner.start(settings);
        var client = new Client(owner);
        Owner.CLEANER.register(client, owner.inbox::close);
        return client;
    }

    /**
     * {@return the group of a record's key} Every language and the command
     * {@code thole append --group-by} get the same result.
     *
     * @param key any bytes
     * @param groupCount the number of groups
     */
    public static int groupOfKey(byte[] key, int groupCount) {
        Values.notNegative(groupCount, "groupCount");
        return Native.groupOfKey(Objects.requireNonNull(key, "key"), groupCount);
    }

    /** {@return the version of the libthole with which the program runs} */
    public static String version() {
        return Values.message(Native.version());
    }

    /**
     * Waits until all earlier appends have their final outcomes, and early records are durable.
     *
     * <p>A failed send fails the next flush of the thread that has sent it, whatever other threads
     * flush or reopen. It also fails the next flush of any thread. It fails none if the program has
     * received the failure: by waiting for its future, or in a stage that gets exceptions.
     *
     * @param timeout how long to wait
     * @throws TholeException for such a send. Also until {@link #reopen}, if the log may lack an
     *     early record or has moved it, or if {@linkplain Settings#first trimmed repeats} have no
     *     later match.
     */
    public void flush(Duration timeout) throws TholeException {
        long deadlineNs = System.nanoTime() + Values.nanos(timeout);
        long caller = Owner.caller();
        var request = new Request(owner, Request.FLUSH, "", 0);
        Task.Step step = task -> {
            Outcome end = owner.writer.hasSubmittedBefore(task.appendCount) ? request.step() : null;
            return end == null || end.failure() != null ? end : owner.takeLosses(caller, false);
        };
        var task = new Task(step, request::close,
            Trait.OUTLASTS_CLOSE, Trait.MAY_TAKE_EFFECT, Trait.BLAMES_CLUSTER);
        Outcome outcome = call(task, Values.nanos(timeout));
        awaitFutures(deadlineNs);
        outcome.get();
    }

    /** {@return the state of the client} The call never waits, and asks no node. */
    public Health health() {
        return new Health(owner);
    }

    // ---- Sessions and keys ----

    /**
     * Opens the session, and waits until it is open. Without this call the first append opens it.
     *
     * @param timeout how long to wait
     * @return the session
     * @throws TholeException if the session is not open
     */
    public Session connect(Duration timeout) throws TholeException {
        var request = new Request(owner, Request.CONNECT, "", 0);
        var found = new long[3];
        Task.Step step = task -> {
            Native.session(owner.client, found);
            return request.step();
        };
        var task = new Task(step, request::close, Trait.BLAMES_CLUSTER);
        long next = call(task, Values.nanos(timeout)).get();
        return new Session(found[0], found[1], next);
    }

    /**
     * Lets later appends continue after {@linkplain TholeException#isSessionStopped a stop}.
     * Otherwise it changes nothing, so each thread whose append has failed may call it. Look at the
     * reason first: after {@link Reason#FENCED}, reopening fences your successor.
     *
     * @param timeout how long to wait for the outcomes of earlier appends
     * @throws TholeException also with {@link Reason#INVALID}, if the client uses locks
     */
    public void reopen(Duration timeout) throws TholeException {
        var task = new Task(owner::reopen, Trait.BARRIER, Trait.OUTLASTS_CLOSE);
        call(task, Values.nanos(timeout)).get();
    }

    /**
     * Ends a named session. Its writer stops, and its sequence numbers begin at 1 again.
     *
     * @param name that of the session
     * @param timeout how long to wait
     * @throws TholeException also with {@link Reason#NOT_FOUND}
     */
    public void endSession(String name, Duration timeout) throws TholeException {
        ask(Request.END_SESSION, Values.text(name, "name"), 0, timeout).get();
    }

    /**
     * {@return how many trimmed repeats have succeeded, and still lack a later repeat that matches}
     * See {@link Settings#first}.
     */
    public long uncompared() {
        return owner.uncompared;
    }

    /**
     * Replaces the key of the client. Pending calls continue.
     *
     * @param key the text of a key file
     * @throws TholeException if the text is no key
     */
    public void setKey(String key) throws TholeException {
        byte[] text = Values.encode(Values.text(key, "key"));
        call(new Task(task -> owner.check(Native.setKey(owner.client, text))), Values.ENDLESS_NS)
            .get();
    }

    /**
     * {@return the number of groups that the nodes run}
     *
     * @param timeout how long to wait
     * @throws TholeException if there is no answer
     */
    public int groupCount(Duration timeout) throws TholeException {
        return (int) ask(Request.GET_GROUP_COUNT, "", 0, timeout).get();
    }

    // ---- Locks ----

    /**
     * Waits for the outcomes of earlier appends, and then until the client holds a lock.
     *
     * <p>From then on the client appends only while it holds a lock, and the cluster refuses its
     * records once the lock has another holder. All threads append under the lock, so each
     * contender needs a client of its own, without {@link Settings#session}.
     *
     * <p>While this call waits, appends are refused with {@link Reason#NO_LOCK}. Afterwards the
     * client's own appends use the new lock. So give workers the {@link FencedLock}, whose appends
     * are refused once that lock has ended.
     *
     * @param name 1 to 34 bytes in UTF-8
     * @param lease from 100 ms to 24 hours. If the client fails to renew the lock for so long,
     *     another client can take it.
     * @param timeout how long to wait
     * @return the lock
     * @throws TholeException also with {@link Reason#BUSY}, if the client has a lock already
     */
    public FencedLock lock(String name, Duration lease, Duration timeout) throws TholeException {
        if (lease.compareTo(LEASE_MIN) < 0 || lease.compareTo(LEASE_MAX) > 0) {
            throw new IllegalArgumentException("a lease lasts from 100 ms to 24 hours");
        }
        var lock = new FencedLock(this, owner, Values.text(name, "name"), lease.toNanos());
        call(lock.newAcquisition(), Values.nanos(timeout)).get();
        return lock;
    }

    // ---- Reads, positions and trims ----

    /**
     * Begins a read, and does not wait. The reader's methods throw any error.
     *
     * @param range what to read
     * @return the reader
     */
    public LogReader read(Range range) {
        return new LogReader(this, owner, Objects.requireNonNull(range, "range"));
    }

    /**
     * {@return the offset from which a reader needs the records, if it has stored one}
     *
     * @param name that of the reader
     * @param timeout how long to wait
     * @throws TholeException if there is no answer
     */
    public OptionalLong position(String name, Duration timeout) throws TholeException {
        return found(ask(Request.GET_POSITION, Values.text(name, "name"), 0, timeout));
    }

    /**
     * Stores or raises a position. It costs a commit.
     *
     * @param name that of the reader: 1 to 40 bytes in UTF-8
     * @param offset the reader needs the records from here on
     * @param timeout how long to wait
     * @return the stored position
     * @throws TholeException also with {@link Reason#OUT_OF_RANGE}, if the log ends earlier
     */
    public long setPosition(String name, long offset, Duration timeout) throws TholeException {
        return ask(Request.SET_POSITION, Values.text(name, "name"), offset, timeout).get();
    }

    /**
     * Like {@link #setPosition}, but it only lowers a stored position.
     *
     * @param name that of the reader
     * @param offset the reader needs the records from here on
     * @param timeout how long to wait
     * @return the stored position
     * @throws TholeException if the change is not confirmed
     */
    public long rewindPosition(String name, long offset, Duration timeout) throws TholeException {
        return ask(Request.REWIND_POSITION, Values.text(name, "name"), offset, timeout).get();
    }

    /**
     * Removes a position.
     *
     * @param name that of the reader
     * @param timeout how long to wait
     * @return whether there was one
     * @throws TholeException if the change is not confirmed
     */
    public boolean forgetPosition(String name, Duration timeout) throws TholeException {
        Outcome outcome = ask(Request.FORGET_POSITION, Values.text(name, "name"), 0, timeout);
        return found(outcome).isPresent();
    }

    /**
     * Permanently removes the whole segments below an offset. With keys it needs the role admin.
     *
     * @param before the offset
     * @param timeout how long to wait
     * @return the offset at which the log then begins
     * @throws TholeException also with {@link Reason#BUSY}, if a reader has a lower position
     */
    public long trim(long before, Duration timeout) throws TholeException {
        return ask(Request.TRIM, "", before, timeout).get();
    }

    /**
     * Like {@link #trim}, but it stops at the lowest position instead of failing.
     *
     * @param before the offset
     * @param timeout how long to wait
     * @return the offset at which the log then begins
     * @throws TholeException if the trim is not confirmed
     */
    public long trimUpToReaders(long before, Duration timeout) throws TholeException {
        return ask(Request.TRIM_UP_TO_READERS, "", before, timeout).get();
    }

    /**
     * Like {@link #trim}, but it ignores the positions.
     *
     * @param before the offset
     * @param timeout how long to wait
     * @return the offset at which the log then begins
     * @throws TholeException if the trim is not confirmed
     */
    public long forceTrim(long before, Duration timeout) throws TholeException {
        return ask(Request.FORCE_TRIM, "", before, timeout).get();
    }

    // ---- Closing ----

    /**
     * Refuses new calls, ends the reads, waits for the appends, and releases the lock. It does not
     * wait for records whose appends have failed with {@link UnknownOutcomeException} already.
     *
     * <p>Any thread may call it at any time. A thread's second close has no effect. After another
     * thread's close it fails if the thread of some lost record has not learnt of that loss.
     *
     * <p>It waits at most half a second if the thread is interrupted, also before the call, or if
     * Ctrl-C has started the shutdown hooks. The interrupt status stays set.
     *
     * @param timeout after it the client closes at once, and the remaining appends fail
     * @throws TholeException if appends have remained, or like {@link #flush}
     */
    public void close(Duration timeout) throws TholeException {
        long deadlineNs = System.nanoTime() + Values.nanos(timeout);
        if (!owner.closers.add(Owner.caller())) {
            return;
        }
        owner.inbox.close();
        boolean givesUp = Outcome.awaitClose(owner.ended, Values.nanos(timeout)) != null;
        if (givesUp) {
            owner.mustEnd = true;
            owner.inbox.wake();
        }
        Outcome rest = owner.ended.join();
        boolean isInterrupted = Thread.interrupted();
        awaitFutures(givesUp || isInterrupted ? System.nanoTime() : deadlineNs);
        if (isInterrupted) {
            Thread.currentThread().interrupt();
        }
        owner.verdicts.getOrDefault(Owner.caller(), rest).get();
    }

    /**
     * Like {@link #close(Duration)} with a timeout of 30 s, or half a second after an interrupt or
     * Ctrl-C. It cannot know that an exception has ended a {@code try} block, so it also waits
     * then, and Java adds its failure to that exception as a suppressed one.
     *
     * @throws TholeException if appends have remained, or like {@link #flush}
     */
    @Override
    public void close() throws TholeException {
        close(CLOSE_TIMEOUT);
    }

    private void awaitFutures(long deadlineNs) {
        long leftNs = deadlineNs - System.nanoTime();
        owner.callbacks.awaitEarlier(Math.max(leftNs, CALLBACKS_WAIT_MIN_NS));
    }

    private Outcome ask(int verb, String name, long offset, Duration timeout) {
        var request = new Request(owner, verb, name, Values.notNegative(offset, "offset"));
        var task = new Task(self -> request.step(), request::close, Trait.BLAMES_CLUSTER);
        if (verb != Request.GET_POSITION && verb != Request.GET_GROUP_COUNT) {
            task.traits.add(Trait.MAY_TAKE_EFFECT);
        }
        return call(task, Values.nanos(timeout));
    }

    private static OptionalLong found(Outcome outcome) throws TholeException {
        Failure failure = outcome.failure();
        boolean isMissing = failure != null && failure.reason() == Reason.NOT_FOUND;
        return isMissing ? OptionalLong.empty() : OptionalLong.of(outcome.get());
    }

    Outcome call(Task task, long timeoutNs) {
        try {
            return owner.call(task, timeoutNs);
        } finally {
            Reference.reachabilityFence(this);
        }
    }
}
