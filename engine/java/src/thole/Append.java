package thole;

import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;

/** A copy of a record or a batch, on its way to the log. */
final class Append {
    static final long NO_CONDITION = -1;

    // What no cluster accepts is refused before it is copied. libthole checks the exact limits.
    private static final int RECORDS_MAX = 16384;
    private static final int BYTES_MAX = 1572840;

    // These do not change once the append is in the inbox.
    final long[] layout; // That of Native.appendBatch(), or null for one record.
    final long condition;
    final long caller = Owner.caller();
    long tenure;
    CompletableFuture<Outcome> answer; // Either the caller waits for this,
    AppendFuture future; // or it has got this.
    boolean hasDeadline; // The owner watches it, because no caller does.
    long deadlineNs;
    int room;
    boolean usesReserve;
    long number; // How many appends the inbox has accepted before.

    volatile Failure givenUp;

    // Only the owner uses these.
    byte[] data;
    Append previous;
    Append next;
    boolean isSubmitted;
    boolean isTracked; // libthole records its loss: it has the append, and no call to cancel it.
    boolean isAnswered;
    boolean isCancelled;
    long takenNs;
    CompletableFuture<Outcome> late;

    private Append(byte[] data, long[] layout, long condition) {
        this.data = data;
        this.layout = layout;
        this.condition = condition;
    }

    static Append ofRecord(byte[] data, long condition) throws RefusedException {
        checkSize(1, Objects.requireNonNull(data, "data").length);
        return new Append(data.clone(), null, condition);
    }

    static Append ofBatch(List<byte[]> list, long condition) throws RefusedException {
        byte[][] records = list.toArray(new byte[0][]);
        if (records.length == 0) {
            throw new IllegalArgumentException("a batch needs at least one record");
        }
        long bytes = 0;
        for (byte[] record : records) {
            bytes += Objects.requireNonNull(record, "record").length;
        }
        checkSize(records.length, bytes);
        var batch = new Append(new byte[(int) bytes], new long[2 * records.length], condition);
        for (int i = 0, at = 0; i < records.length; at += records[i++].length) {
            System.arraycopy(records[i], 0, batch.data, at, records[i].length);
            batch.layout[2 * i + 1] = records[i].length;
        }
        return batch;
    }

    private static void checkSize(int count, long bytes) throws RefusedException {
        if (count > RECORDS_MAX || bytes > BYTES_MAX) {
            throw new RefusedException(new Failure(Reason.TOO_LARGE,
                "an append has at most " + RECORDS_MAX + " records and " + BYTES_MAX
                + " bytes, and this one has " + count + " and " + bytes + ". Divide it"));
        }
    }

    long tag() {
        return number + 1;
    }

    int recordCount() {
        return layout == null ? 1 : layout.length / 2;
    }

    /** Returns why its caller no longer waits, or null. */
    Failure endOfWait(long nowNs) {
        return hasDeadline && nowNs - deadlineNs >= 0 ? Failure.TIMED_OUT : givenUp;
    }
}
