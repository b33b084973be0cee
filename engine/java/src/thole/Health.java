package thole;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;

/** The state of a client at one moment, for readiness checks and metrics. */
public final class Health {
    /** The members of struct thole_health, where -1 means none, and two facts of the owner. */
    record Facts(long silentNs, long queuedBytes, long retransmissions, long logEnd, long leader,
        boolean isCutOff, long takenNs, long passedBytes) {}

    private final Facts facts;
    private final long silentNs;
    private final long queuedBytes;
    private final boolean isCutOff;

    Health(Owner owner) {
        boolean hasEnded = owner.ended.isDone();
        facts = owner.health;
        silentNs = facts.silentNs + System.nanoTime() - facts.takenNs;
        queuedBytes =
            hasEnded ? 0 : facts.queuedBytes + owner.inbox.acceptedBytes() - facts.passedBytes;
        isCutOff = facts.isCutOff || hasEnded;
    }

    /** {@return the id of the leader, or 0 if the client knows none} */
    public int leader() {
        return (int) facts.leader;
    }

    /** {@return the age of the last answer of a node, if any} An idle client asks nothing. */
    public Optional<Duration> silence() {
        return facts.silentNs < 0 ? Optional.empty() : Optional.of(Duration.ofNanos(silentNs));
    }

    /** {@return about how many bytes the records without a final outcome take} */
    public long queuedBytes() {
        return queuedBytes;
    }

    /** {@return the number of retransmissions since the client was opened} */
    public long retransmissions() {
        return facts.retransmissions;
    }

    /** {@return the newest end of the log that a reader of the client has heard, if any} */
    public OptionalLong logEnd() {
        return facts.logEnd < 0 ? OptionalLong.empty() : OptionalLong.of(facts.logEnd);
    }

    /**
     * {@return whether the client has waited about a second for a working leader, or is closed} It
     * is false on a quiet log, and while the client is idle.
     */
    public boolean isCutOff() {
        return isCutOff;
    }

    @Override
    public String toString() {
        return "Health[leader=" + leader() + ", silence=" + silence() + ", queuedBytes="
            + queuedBytes + ", retransmissions=" + retransmissions() + ", logEnd=" + logEnd()
            + ", isCutOff=" + isCutOff + "]";
    }
}
