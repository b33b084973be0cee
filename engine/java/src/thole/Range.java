package thole;

import java.time.Instant;

/**
 * Says what to read. A range is immutable: each method returns a changed copy. Without
 * {@link #follow} it ends at the present end of the log. A read has every record that was
 * acknowledged to any client before it began.
 *
 * <pre>{@code Range.from(offset).previous(fingerprint).follow()}</pre>
 */
public final class Range {
    /** In the order of Native.openReader(). */
    private enum Field {
        FROM, LAST, COUNT, SINCE, UNTIL, NODE, FOLLOW, LINEARIZABLE, PREVIOUS, STALE, ACCEPT_TRIMMED
    }

    private static final Range DEFAULTS = new Range(new long[Field.values().length]);
    private static final long START = -1;
    private static final long END = -2;

    final long[] numbers;

    private Range(long[] numbers) {
        this.numbers = numbers;
    }

    /** {@return the records from the first that is not trimmed} */
    public static Range all() {
        return DEFAULTS.with(Field.FROM, START);
    }

    /**
     * {@return the records from an offset on}
     *
     * @param offset that of the first record
     */
    public static Range from(long offset) {
        return DEFAULTS.with(Field.FROM, Values.notNegative(offset, "offset"));
    }

    /**
     * {@return the newest records} So {@code last(0).follow()} reads only later ones.
     *
     * @param count how many records before the end of the log the read begins
     */
    public static Range last(long count) {
        return DEFAULTS.with(Field.FROM, END).with(Field.LAST, Values.notNegative(count, "count"));
    }

    /**
     * {@return a copy that ends after some records}
     *
     * @param count 1 or more
     */
    public Range count(long count) {
        if (count < 1) {
            throw new IllegalArgumentException("count must be at least 1");
        }
        return with(Field.COUNT, count);
    }

    /**
     * {@return a copy that leaves out older records} The read fails with
     * {@link Reason#OUT_OF_RANGE} if a trim has removed a part of the period.
     *
     * @param time the earliest time of a record
     */
    public Range since(Instant time) {
        return with(Field.SINCE, Values.nanos(time));
    }

    /**
     * {@return a copy that ends before the first record that is not older}
     *
     * @param time the end of the period
     */
    public Range until(Instant time) {
        return with(Field.UNTIL, Math.max(Values.nanos(time), 1));
    }

    /**
     * {@return a copy that checks the history of the log} The read fails with {@link Reason#STALE}
     * if the log has another record before the offset, as after a restore that has lost records.
     *
     * @param fingerprint the {@link LogRecord#fingerprint} of that record, or 0 for no check
     */
    public Range previous(long fingerprint) {
        return with(Field.PREVIOUS, fingerprint);
    }

    /**
     * {@return a copy that reads from one node}
     *
     * @param id that of the node; with 0 the client chooses
     */
    public Range node(int id) {
        return with(Field.NODE, Values.notNegative(id, "id"));
    }

    /** {@return a copy that waits for later records at the end of the log} */
    public Range follow() {
        return with(Field.FOLLOW, 1);
    }

    /**
     * {@return a copy that reads what one node has} It may lack acknowledged records, and needs no
     * leader.
     */
    public Range stale() {
        return with(Field.STALE, 1);
    }

    /** {@return a copy that reads what remains of a period that is partly trimmed} */
    public Range acceptTrimmed() {
        return with(Field.ACCEPT_TRIMMED, 1);
    }

    /** {@return a copy that names the default} */
    public Range linearizable() {
        return with(Field.LINEARIZABLE, 1);
    }

    boolean follows() {
        return numbers[Field.FOLLOW.ordinal()] != 0;
    }

    private Range with(Field field, long value) {
        long[] copy = numbers.clone();
        copy[field.ordinal()] = value;
        return new Range(copy);
    }
}
