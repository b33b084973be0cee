package thole;

import java.time.Instant;
import java.util.Optional;

/** A committed record. */
public final class LogRecord {
    private final long offset;
    private final long term;
    private final long session;
    private final long sequence;
    private final long timeNs;
    private final boolean continues;
    private final byte[] data;

    /** The values are those of Native.nextRecord(). */
    LogRecord(long[] values, byte[] data) {
        offset = values[0];
        term = values[1];
        session = values[2];
        sequence = values[3];
        timeNs = values[4];
        continues = values[5] != 0;
        this.data = data;
    }

    /** {@return its place in the log} */
    public long offset() {
        return offset;
    }

    /** {@return its bytes} The array belongs to the caller, and each call returns the same one. */
    public byte[] data() {
        return data;
    }

    /** {@return when the leader accepted it} A record from below feature level 4 has no time. */
    public Optional<Instant> time() {
        return timeNs == 0 ? Optional.empty() : Optional.of(Instant.EPOCH.plusNanos(timeNs));
    }

    /** {@return the Raft term in which it was appended} */
    public long term() {
        return term;
    }

    /** {@return the id of its session} It is 0 for a record from a recovery or a restore. */
    public long session() {
        return session;
    }

    /** {@return its number in that session} */
    public long sequence() {
        return sequence;
    }

    /** {@return whether the next record is in the same batch} */
    public boolean continues() {
        return continues;
    }

    /**
     * {@return a number that stands for its time and its data} Save it with the next offset, and
     * pass it to {@link Range#previous}.
     */
    public long fingerprint() {
        return Native.fingerprint(timeNs, data);
    }

    @Override
    public String toString() {
        return "LogRecord[offset=" + offset + ", bytes=" + data.length + "]";
    }
}
