package thole;

import java.lang.ref.Cleaner;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;
import thole.Task.Trait;

/**
 * The platform thread that makes all calls on the client of libthole. It sleeps only between them
 * and runs no code of the program, so it answers every caller that gives up at once.
 */
final class Owner {
    /** It closes the clients and readers that the program has dropped. */
    static final Cleaner CLEANER = Cleaner.create();

    private static final long NS_PER_MS = 1_000_000;

    /** It bounds the wait for answered callers that do not get a CPU. */
    private static final long YIELD_MAX_NS = NS_PER_MS;

    /** libthole hands the code of a loss back. From here on, beyond any errno, it is a Reason. */
    private static final int REASON_CODES = 1000;
    private static final int LOSS_APPEND = 0; // enum thole_loss_kind
    private static final long ANY_CALLER = -1;
    private static final long SKIP_CANCELLED = 1; // For THOLE_FLUSH.

    // Other threads use these.
    final Inbox inbox;
    final Callbacks callbacks = new Callbacks();
    final CompletableFuture<Outcome> ended = new CompletableFuture<>();
    volatile boolean mustEnd; // A close has given up.
    final Set<Long> closers = ConcurrentHashMap.newKeySet();
    final Map<Long, Outcome> verdicts = new ConcurrentHashMap<>(); // Later closers get `ended`.
    volatile long uncompared;
    volatile long tenure; // That of the last lock that the program has got.
    volatile Health.Facts health;
    /** The callers of append() that have their answers, but have not run since. */
    final AtomicInteger wakingCount = new AtomicInteger();
    private volatile Thread yielding; // The owner, while it waits for those.
    private volatile byte[] endedLookup;

    final long client;
    final long[] values = new long[6]; // For the results of Native.
    final Writer writer;
    final List<Runnable> dueCallbacks = new ArrayList<>();
    FencedLock lock; // The client holds it, or contends for it.
    long leaseNs; // That of the last lock; 0: there was none.
    long nowNs;
    private final List<Task> tasks = new ArrayList<>();
    private final Request release = new Request(this, Request.UNLOCK, "", 0);
    private final Request lastFlush = new Request(this, Request.FLUSH, "", SKIP_CANCELLED);
    private Inbox.News news = new Inbox.News();
    private boolean isLookingUp;
    private String explanation; // Why the nodes do not answer. It is valid for one turn.

    private Owner(long client, int wake, Settings settings) {
        this.client = client;
        inbox = new Inbox(settings.queueLimit(), wake);
        writer = new Writer(this, settings.firstSequence() != 0);
        tenure = Native.tenure(client);
        noteHealth();
    }

    static Owner start(Settings settings) throws TholeException {
        long client = settings.open();
        int wake = Native.openWake();
        boolean hasStarted = false;
        try {
            if (wake < 0) {
                String text = "cannot open an eventfd (errno " + -wake + "). See `ulimit -n`";
                throw new Failure(Reason.OTHER, text).toException();
            }
            Native.presumeRepeats(client); // append() waits. A flush and a close check the proof.
            var owner = new Owner(client, wake, settings);
            if (settings.firstSequence() != 0) {
                owner.check(Native.setFirst(client, settings.firstSequence())).get();
            }
            var thread = new Thread(null, owner::run, "thole", 0, false);
            thread.setDaemon(true);
            thread.start();
            hasStarted = true;
            return owner;
        } finally {
            if (!hasStarted) {
                Native.closeWake(wake);
                Native.close(client);
            }
        }
    }

    // ---- For other threads ----

    /** Each thread is a caller of libthole. */
    static long caller() {
        return Thread.currentThread().getId();
    }

    /** Carries out a task, and waits for its end. It takes a step even if there is no time. */
    Outcome call(Task task, long timeoutNs) {
        if (!inbox.add(task)) {
            return Outcome.of(Failure.CLOSED);
        }
        task.givenUp = task.isClose ? Outcome.awaitClose(task.answer, timeoutNs)
            : Outcome.await(task.answer, timeoutNs);
        if (task.givenUp != null) {
            inbox.wake();
        }
        return task.answer.join(); // Only the owner knows whether the task has succeeded meanwhile.
    }

    /** Gets a value from the owner, or 0 if the client is closed. */
    long ask(LongSupplier question) {
        return call(new Task(task -> Outcome.of(question.getAsLong())), Values.ENDLESS_NS).value();
    }

    /** Runs an action on the owner unless the client is closed, and does not wait for that. */
    void post(Runnable action) {
        inbox.add(new Task(task -> {
            action.run();
            return Outcome.DONE;
        }));
    }

    void noteAwake() {
        if (wakingCount.decrementAndGet() == 0) {
            LockSupport.unpark(yielding);
        }
    }

    // ---- The loop ----

    private void run() {
        Failure why = Failure.CLOSED;
        try {
            for (long waitNs = turn(); !(news.isClosing && advanceClose()); waitNs = turn()) {
                yieldToCallers();
                waitNs = shorter(waitNs, Native.timeoutNs(client));
                if (waitNs != 0) {
                    inbox.sleep(client, waitNs);
                }
            }
        } catch (RuntimeException | Error crash) { // Such as a full heap. No caller may wait on.
            why = new Failure(Reason.CLOSED, "the client's thread has failed: " + crash);
            throw crash;
        } finally {
            shutDown(why);
        }
    }

    /** Lets the answered callers run, so that their next records share one request. */
    private void yieldToCallers() {
        if (wakingCount.get() > 1) {
            yielding = Thread.currentThread();
            if (wakingCount.get() > 0) {
                LockSupport.parkNanos(YIELD_MAX_NS);
            }
            yielding = null;
        }
    }

    /** A negative wait has no limit. */
    private static long shorter(long oneNs, long otherNs) {
        return oneNs < 0 || (0 <= otherNs && otherNs < oneNs) ? otherNs : oneNs;
    }

    /** Does all that is due. Returns the time until its own next step. */
    private long turn() {
        takeNews();
        writer.sweep();
        writer.submit(barrier());
        boolean hasEvents = Native.poll(client) > 0;
        noteHealth();
        boolean hasOutcomes = hasEvents && writer.collect();
        if (lock != null) {
            lock.watch();
        }
        publish(); // A flush ends after this.
        boolean hasLiftedBarrier = advanceTasks();
        lookUpHosts();
        publish();
        boolean maySubmit = (hasOutcomes || hasLiftedBarrier) && writer.hasUnsubmitted();
        return maySubmit ? 0 : writer.nsToSweep();
    }

    private void takeNews() {
        news = inbox.take(news);
        nowNs = System.nanoTime();
        explanation = null;
        for (Task task : news.tasks) {
            task.takenNs = nowNs;
            tasks.add(task);
        }
        news.tasks.clear();
        for (Append append : news.appends) {
            writer.add(append);
        }
        news.appends.clear();
        for (Append append : news.abandoned) {
            writer.abandon(append, append.givenUp);
        }
        news.abandoned.clear();
        for (Append append : news.noticed) {
            Native.notice(client, append.tag());
        }
        news.noticed.clear();
    }

    void noteHealth() {
        Native.health(client, values);
        health = new Health.Facts(values[0], values[1], values[2], values[3], values[4],
            values[5] != 0, System.nanoTime(), writer.passedBytes);
    }

    private void publish() {
        writer.freeRoom();
        if (!dueCallbacks.isEmpty()) {
            callbacks.add(dueCallbacks);
            dueCallbacks.clear();
        }
    }

    /** Returns the number of the first append that must wait for a task. */
    private long barrier() {
        for (Task task : tasks) {
            if (task.traits.contains(Trait.BARRIER)) {
                return task.appendCount;
            }
        }
        return Long.MAX_VALUE;
    }

    /** Returns whether later appends may go on now. */
    private boolean advanceTasks() {
        long barrier = barrier();
        for (Task task : tasks) {
            Outcome outcome = task.step.take(task);
            Failure givenUp = task.givenUp;
            if (outcome == null && news.isClosing && !task.traits.contains(Trait.OUTLASTS_CLOSE)) {
                outcome = task.giveUp(Failure.CLOSED);
            } else if (outcome == null && givenUp != null) {
                outcome = task.giveUp(explain(givenUp, task));
            }
            if (outcome != null) {
                task.end.run();
                task.answer.complete(outcome);
            }
        }
        tasks.removeIf(task -> task.answer.isDone());
        return barrier() != barrier;
    }

    private Failure explain(Failure givenUp, Task task) {
        if (task.explainWait == null) {
            boolean blames = task.traits.contains(Trait.BLAMES_CLUSTER) || health.isCutOff();
            return blames ? explain(givenUp, task.takenNs) : givenUp;
        }
        long waitedNs = explainedNs(givenUp, task.takenNs);
        byte[] text = waitedNs == 0 ? null : task.explainWait.apply(waitedNs);
        boolean isCutOff = task.traits.contains(Trait.FOLLOWS) || health.isCutOff();
        return text == null ? givenUp : givenUp.explained(Values.message(text), isCutOff);
    }

    /** Returns the wait in whole milliseconds, or 0 if its end needs no explanation. */
    private long explainedNs(Failure givenUp, long sinceNs) {
        long waitedMs = (nowNs - sinceNs + NS_PER_MS / 2) / NS_PER_MS;
        waitedMs = Math.max(waitedMs, health.isCutOff() ? 1 : 0);
        return givenUp == Failure.TIMED_OUT ? waitedMs * NS_PER_MS : 0;
    }

    /** The calls that time out in one turn share the explanation, because it costs system calls. */
    Failure explain(Failure givenUp, long sinceNs) {
        long waitedNs = explainedNs(givenUp, sinceNs);
        if (waitedNs == 0) {
            return givenUp;
        }
        if (explanation == null) {
            explanation = Values.message(Native.explainWait(client, waitedNs));
        }
        return givenUp.explained(explanation, health.isCutOff());
    }

    /** Another thread does the lookup, because a name server may be slow. */
    private void lookUpHosts() {
        if (endedLookup != null) {
            Native.endLookup(client, endedLookup);
            endedLookup = null;
            isLookingUp = false;
        }
        byte[] lookup = isLookingUp ? null : Native.beginLookup(client);
        if (lookup != null) {
            isLookingUp = true;
            Callbacks.POOL.execute(() -> {
                Native.runLookup(lookup);
                endedLookup = lookup;
                inbox.wake();
            });
        }
    }

    /** Returns whether the client may close. */
    private boolean advanceClose() {
        return mustEnd || (!writer.isAwaited() && lastFlush.step() != null
            && (leaseNs == 0 || unlock(release) != null));
    }

    /** Takes a step of the release of the lock. */
    Outcome unlock(Request request) {
        if (lock != null && !request.hasBegun()) {
            lock.noteRelease();
        }
        return request.step();
    }

    private void shutDown(Failure why) {
        Outcome result = Outcome.of(why.as(Failure.Kind.UNKNOWN));
        try {
            inbox.close();
            takeNews();
            Failure cutShort = writer.failAll(why);
            for (Task task : tasks) {
                task.end.run();
                task.answer.complete(task.giveUp(why));
            }
            if (leaseNs != 0) { // After a close that has given up, one attempt may spare a lease.
                unlock(release);
                release.close();
                Native.poll(client);
            }
            publish();
            if (why == Failure.CLOSED) {
                for (long caller : closers) {
                    Outcome own = takeLosses(caller, true);
                    boolean isUnknown = own.failure() != null && own.failure().isUnknown();
                    own = cutShort == null || isUnknown ? own : Outcome.of(cutShort);
                    verdicts.put(caller, own);
                }
                result = takeLosses(ANY_CALLER, true);
            }
        } finally {
            inbox.closeWake();
            Native.close(client);
            ended.complete(result);
        }
    }

    // ---- For tasks ----

    /** Turns the result of a call of libthole into an outcome, or null if it has not ended. */
    Outcome check(long result) {
        if (result >= 0 || result == -Native.EINPROGRESS) {
            return result >= 0 ? Outcome.of(result) : null;
        }
        String text = Values.message(Native.errorText(client));
        long stopped = result == -Native.ESHUTDOWN || result == -Native.EIO ? stopReason() : 0;
        Reason reason = stopped != 0 ? Reason.ofNative(stopped) : Reason.ofErrno(-result);
        boolean hasOffset = reason == Reason.MOVED || reason == Reason.UNCONFIRMED;
        if (hasOffset) {
            Native.early(client, values);
        }
        long detail = hasOffset ? values[5] : 0;
        return Outcome.of(new Failure(Failure.Kind.PLAIN, reason, text, 0, detail, stopped != 0));
    }

    /** If libthole has no memory for the loss, it fails every flush. */
    void addLoss(Append append, Failure why) {
        long[] numbers = {append.caller, append.tag(), why.sequence(), why.detail(),
            why.isUnknown() ? 1 : 0, REASON_CODES + why.reason().ordinal()};
        Native.addLoss(client, numbers, Values.encode(why.text()));
    }

    /** It never reports a refusal, because other records of the caller may be in the log. */
    Outcome takeLosses(long caller, boolean isClosing) {
        var loss = new long[6];
        if (Native.takeLosses(client, caller, isClosing, loss) == 0) {
            return Outcome.DONE;
        }
        Reason reason = loss[2] < REASON_CODES ? Reason.ofNative(loss[1])
            : Reason.values()[(int) loss[2] - REASON_CODES];
        String text = (loss[0] == LOSS_APPEND ? "a send has failed: " : "")
            + Values.message(Native.errorText(client));
        return Outcome.of(new Failure(loss[3] != 0 ? Failure.Kind.UNKNOWN : Failure.Kind.PLAIN,
            reason, text, loss[4], loss[5], stopReason() != 0));
    }

    /** Returns an enum thole_reason, which is 0 unless the session has stopped. */
    long stopReason() {
        Native.session(client, values);
        return values[2];
    }

    Outcome reopen(Task task) {
        if (stopReason() == 0) {
            return Outcome.DONE;
        }
        if (!writer.hasEndedBefore(task.appendCount)) {
            return null;
        }
        int result = Native.reopen(client);
        if (result == 0) {
            writer.keepsNumbers = false;
        }
        return result == -Native.EBUSY ? null : check(result);
    }
}
