package thole;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import thole.Failure.Kind;

/**
 * The owner's list of the appends without a final outcome. libthole has those before
 * {@code unsubmitted}, and returns their outcomes in the same order.
 */
final class Writer {
    // enum thole_outcome
    private static final int COMMITTED = 0;
    private static final int REFUSED = 1;
    private static final int REPLICATED = 3;

    private static final int WITHDRAWN = 12; // enum thole_reason

    // A sweep for deadlines visits all appends. These pauses keep its share of a CPU small.
    private static final long SWEEP_PAUSE_NS = 10_000_000;
    private static final long SWEEP_PAUSE_NS_PER_APPEND = 1000;

    boolean keepsNumbers; // The program numbers its records, so none may drop out.
    long passedBytes; // Of all appends that libthole has got, or that have ended before.

    private final Owner owner;
    private final long[] outcomes = new long[Native.OUTCOMES_MAX * Native.OUTCOME_VALUES];
    private Append oldest;
    private Append unsubmitted;
    private Append newest;
    private int awaitedCount; // Of the appends whose callers have no answer.
    private int skipCount; // Of the outcomes that remain of a batch that has ended.
    private long caller; // These two were passed to libthole last.
    private long tenure;
    private boolean hasDeadlines;
    private long firstDeadlineNs; // No deadline is earlier.
    private long pauseEndNs = System.nanoTime();
    private int roomOfCalls; // These two are not freed yet.
    private int roomOfFutures;

    Writer(Owner owner, boolean keepsNumbers) {
        this.owner = owner;
        this.keepsNumbers = keepsNumbers;
    }

    boolean hasEndedBefore(long number) {
        return oldest == null || oldest.number >= number;
    }

    boolean hasSubmittedBefore(long number) {
        return unsubmitted == null || unsubmitted.number >= number;
    }

    boolean hasUnsubmitted() {
        return unsubmitted != null;
    }

    boolean isAwaited() {
        return awaitedCount > 0;
    }

    void add(Append append) {
        append.takenNs = owner.nowNs;
        append.previous = newest;
        if (newest == null) {
            oldest = append;
        } else {
            newest.next = append;
        }
        newest = append;
        unsubmitted = unsubmitted == null ? append : unsubmitted;
        awaitedCount++;
        watch(append);
    }

    private void watch(Append append) {
        if (append.hasDeadline && (!hasDeadlines || append.deadlineNs - firstDeadlineNs < 0)) {
            hasDeadlines = true;
            firstDeadlineNs = append.deadlineNs;
        }
    }

    /** The room of a future is free only when it is complete, so slow stages slow the sends. */
    void freeRoom() {
        Semaphore room = owner.inbox.room;
        int later = roomOfFutures;
        if (later > 0) {
            owner.dueCallbacks.add(() -> room.release(later));
        }
        if (roomOfCalls > 0) {
            room.release(roomOfCalls);
        }
        roomOfFutures = 0;
        roomOfCalls = 0;
    }

    private void remove(Append append) {
        unsubmitted = unsubmitted == append ? append.next : unsubmitted;
        if (append.previous == null) {
            oldest = append.next;
        } else {
            append.previous.next = append.next;
        }
        if (append.next == null) {
            newest = append.previous;
        } else {
            append.next.previous = append.previous;
        }
        append.previous = null;
        append.next = null;
        pass(append);
        if (append.usesReserve) {
            owner.inbox.reserve.release(append.room);
        } else if (append.future != null) {
            roomOfFutures += append.room;
        } else {
            roomOfCalls += append.room;
        }
    }

    private void pass(Append append) {
        passedBytes += append.data == null ? 0 : append.data.length;
        append.data = null;
    }

    /** Ends the wait of the caller. */
    private void answer(Append append, Outcome outcome) {
        append.isAnswered = true;
        awaitedCount--;
        if (outcome.failure() != null) {
            if (append.future == null || append.future.noteFailure(outcome)) {
                Native.notice(owner.client, append.tag());
            } else if (!append.isTracked) {
                owner.addLoss(append, outcome.failure());
            }
            owner.noteHealth();
        }
        if (append.future == null) {
            owner.wakingCount.incrementAndGet();
            append.answer.complete(outcome);
            return;
        }
        append.future.outcome = outcome;
        owner.dueCallbacks.add(append.future);
    }

    /** The append has its final outcome. */
    private void end(Append append, Outcome outcome) {
        remove(append);
        if (append.isAnswered) {
            append.late.complete(outcome);
        } else {
            answer(append, outcome);
        }
    }

    /** Gives libthole the appends below the number of the barrier, as far as it has room. */
    void submit(long barrier) {
        while (unsubmitted != null && unsubmitted.number < barrier) {
            Append append = unsubmitted;
            Failure endOfWait = append.endOfWait(owner.nowNs);
            if (endOfWait != null && !append.isAnswered) {
                abandon(append, endOfWait);
                continue;
            }
            int result = offer(append);
            if (result == -Native.EAGAIN) {
                return;
            }
            if (result < 0) {
                end(append, Outcome.of(owner.check(result).failure().as(Kind.REFUSED)));
                continue;
            }
            append.isSubmitted = true;
            append.isTracked = true;
            pass(append);
            unsubmitted = append.next;
            if (append.isAnswered && withdraw(append)) { // It was given up with a number.
                end(append, Outcome.of(endOfWait.as(Kind.REFUSED)));
            }
        }
    }

    private int offer(Append append) {
        if (append.caller != caller || append.tenure != tenure) {
            caller = append.caller;
            tenure = append.tenure;
            Native.setCaller(owner.client, caller, tenure);
        }
        return append.layout == null
            ? Native.appendTagged(owner.client, append.data, append.condition, append.tag())
            : Native.appendBatchTagged(
                owner.client, append.data, append.layout, append.condition, append.tag());
    }

    /** Refuses the appends from the number of a barrier on. */
    void refuseFrom(long barrier, Failure why) {
        while (!keepsNumbers && newest != null && newest.number >= barrier) {
            end(newest, Outcome.of(why.as(Kind.REFUSED)));
        }
    }

    /** Hands out the outcomes, and returns whether there were any. */
    boolean collect() {
        boolean hasOutcomes = false;
        owner.uncompared = Native.uncompared(owner.client);
        for (int count; (count = Native.nextOutcomes(owner.client, outcomes)) > 0;) {
            hasOutcomes = true;
            for (int i = 0; i < count; i++) {
                // A withdrawn append has left the list. A batch ends with its first outcome.
                int at = i * Native.OUTCOME_VALUES;
                if (outcomes[at + 2] != WITHDRAWN && skipCount-- == 0) {
                    skipCount = oldest.recordCount() - 1;
                    end(oldest, outcomeAt(at));
                }
            }
        }
        return hasOutcomes;
    }

    private Outcome outcomeAt(int at) {
        if (outcomes[at] == COMMITTED || outcomes[at] == REPLICATED) {
            return Outcome.of(outcomes[at + 1]);
        }
        long reason = outcomes[at + 2];
        return Outcome.of(new Failure(
            outcomes[at] == REFUSED ? Kind.REFUSED : Kind.UNKNOWN, Reason.ofNative(reason),
            Values.message(Native.errorText(owner.client)), outcomes[at + 3], outcomes[at + 4],
            owner.stopReason() == reason));
    }

    /** Answers an append whose caller no longer waits. */
    void abandon(Append append, Failure why) {
        if (append.isAnswered) {
            return;
        }
        Failure failure = owner.explain(why, append.takenNs);
        if (withdraw(append)) {
            end(append, Outcome.of(failure.as(Kind.REFUSED)));
        } else {
            append.late = new CompletableFuture<>();
            answer(append, new Outcome(0, failure.as(Kind.UNKNOWN), append.late));
        }
    }

    /** Returns whether the append is withdrawn. Otherwise it goes on. */
    boolean cancel(Append append) {
        if (!append.isAnswered && withdraw(append)) {
            remove(append);
            append.isAnswered = true;
            append.isCancelled = true;
            awaitedCount--;
            owner.noteHealth();
            owner.inbox.wake(); // A flush may have waited for it.
        }
        return append.isCancelled;
    }

    private boolean withdraw(Append append) {
        append.isTracked = false;
        return append.isSubmitted ? Native.cancel(owner.client, append.tag()) == REFUSED
            : !keepsNumbers;
    }

    void sweep() {
        if (nsToSweep() != 0) {
            return;
        }
        hasDeadlines = false;
        pauseEndNs = owner.nowNs + SWEEP_PAUSE_NS;
        for (Append append = oldest, next; append != null; append = next) {
            next = append.next;
            Failure endOfWait = append.endOfWait(owner.nowNs);
            if (endOfWait != null) {
                abandon(append, endOfWait);
            } else {
                watch(append);
            }
            pauseEndNs += SWEEP_PAUSE_NS_PER_APPEND;
        }
    }

    /** Returns -1 if no append has a deadline. */
    long nsToSweep() {
        long dueNs = Math.max(firstDeadlineNs - owner.nowNs, pauseEndNs - owner.nowNs);
        return hasDeadlines ? Math.max(dueNs, 0) : -1;
    }

    /** Ends all appends, because the client closes. Returns a failure if some were awaited. */
    Failure failAll(Failure why) {
        int count = awaitedCount;
        Kind kind = Kind.PLAIN;
        while (oldest != null) {
            boolean isUnknown = !withdraw(oldest);
            kind = isUnknown ? Kind.UNKNOWN : kind;
            end(oldest, Outcome.of(why.as(isUnknown ? Kind.UNKNOWN : Kind.REFUSED)));
        }
        String text = "close() has given up before the outcome of " + count + " of the appends";
        return count == 0 ? null : why.withText(text).as(kind);
    }
}
