package thole;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import thole.Failure.Kind;

/** The failures that the program may not know of. A flush and a close report them. */
final class Losses {
    /** struct thole_early, and the offset of its first failed record. */
    record Early(
        long replicated, long confirmed, long failed, long sequence, long reason, long offset) {}

    /** It bounds the failures that wait for a flush. */
    private static final int FAILURES_MAX = 1 << 16;
    private static final long UNCOMPARED = 2; // THOLE_UNCOMPARED

    private final Owner owner;
    private final List<AppendFuture> failures = new ArrayList<>(); // Since the last report.
    private Failure overflow; // So many failures were unseen that later ones are not kept.

    // Counts of failed early records.
    private long earlyReported;
    private long earlyCleared; // These were reported, and their session was reopened.

    Losses(Owner owner) {
        this.owner = owner;
    }

    void add(AppendFuture future) {
        if (failures.size() == FAILURES_MAX) {
            failures.removeIf(failed -> failed.isSeen);
            if (failures.size() > FAILURES_MAX / 2) {
                overflow = failures.get(0).outcome.failure().as(Kind.UNKNOWN);
                failures.clear();
            }
        }
        if (overflow == null) {
            failures.add(future);
        }
    }

    Early early() {
        long[] values = owner.values;
        Native.early(owner.client, values);
        return new Early(values[0], values[1], values[2], values[3], values[4], values[5]);
    }

    void noteReopen() {
        earlyCleared = earlyReported;
    }

    /** Returns the step of a flush. */
    Task.Step newFlush() {
        return new Task.Step() {
            private long earlyCount = -1; // When all earlier appends had their outcomes.

            @Override
            public Outcome take(Task task) {
                // Later appends can still prove trimmed repeats.
                long count = owner.uncompared > 0 ? Long.MAX_VALUE : task.appendCount;
                if (!owner.writer.hasEndedBefore(count)) {
                    return null;
                }
                Early early = early();
                earlyCount = earlyCount < 0 ? early.replicated() : earlyCount;
                if (early.confirmed() + early.failed() < earlyCount) {
                    return null;
                }
                Failure failure = reportEarly();
                failure = failure == null ? endRepeats() : failure;
                failure = failure == null ? reportSends() : failure;
                return failure == null ? Outcome.DONE : Outcome.of(failure);
            }
        };
    }

    /** Returns the gravest failure, or null. */
    Failure reportAtClose(Failure cutShort) {
        return Stream.of(reportEarly(), unconfirmed(), cutShort, endRepeats(), reportSends())
            .filter(Objects::nonNull).findFirst().orElse(null);
    }

    /** Returns a failure if trimmed repeats have succeeded, and no later repeat has matched. */
    private Failure endRepeats() {
        return Native.endRepeats(owner.client) == 0 ? null
            : new Failure(Kind.UNKNOWN, Reason.DIFFERS,
                Values.message(Native.errorText(owner.client)), 0, UNCOMPARED, true);
    }

    /** It never reports a refusal, because other records of the flush may be in the log. */
    private Failure reportSends() {
        Failure first = overflow;
        failures.removeIf(failed -> failed.isSeen);
        if (!failures.isEmpty()) {
            boolean isUnknown =
                failures.stream().anyMatch(one -> one.outcome.failure().kind() == Kind.UNKNOWN);
            first = failures.get(0).outcome.failure().as(isUnknown ? Kind.UNKNOWN : Kind.PLAIN);
        }
        failures.clear();
        overflow = null;
        return first == null ? null : first.withText("a send has failed: " + first.text());
    }

    /** It follows thole_flush(), which the owner cannot call because it waits. */
    private Failure reportEarly() {
        Early early = early();
        if (early.failed() == earlyCleared) {
            return null;
        }
        boolean isStopped = owner.stopReason() != 0;
        earlyReported = early.failed();
        earlyCleared = isStopped ? earlyCleared : earlyReported;
        String text = "the early records from offset " + early.offset() + " (sequence number "
            + early.sequence() + ") on may be lost or at other offsets: "
            + Values.message(Native.reasonName((int) early.reason())) + ". Look for them after the "
            + "last confirmed record, and continue with reopen()";
        return new Failure(Kind.UNKNOWN, Reason.ofNative(early.reason()), text, early.sequence(),
            early.offset(), isStopped);
    }

    /** Returns the failure of a close that does not wait for the early records, if any remain. */
    Failure unconfirmed() {
        Early early = early();
        long count = early.replicated() - early.confirmed() - early.failed();
        if (count == 0) {
            return null;
        }
        String text = "close() has given up before the commit of the last " + count
            + " of the early records. Look for them in the log";
        return new Failure(Kind.UNKNOWN, Reason.UNCONFIRMED, text, 0, Client.NO_OFFSET, false);
    }
}
