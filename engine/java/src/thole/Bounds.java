package thole;

/** What a reader found when it began. Each end is the offset after the last record. */
public final class Bounds {
    private final long[] values;

    /** The values are those of Native.bounds(). */
    Bounds(long[] values) {
        this.values = values.clone();
    }

    /** {@return the first offset of the log} */
    public long start() {
        return values[0];
    }

    /** {@return the end of the log} */
    public long end() {
        return values[1];
    }

    /** {@return the first offset of the records from {@link Range#since} on} */
    public long periodStart() {
        return values[2];
    }

    /** {@return the end of the records before {@link Range#until}} */
    public long periodEnd() {
        return values[3];
    }

    /** {@return whether trimmed records may have been in that period} */
    public boolean mayLackRecords() {
        return values[4] != 0;
    }

    @Override
    public String toString() {
        return "Bounds[start=" + start() + ", end=" + end() + ", periodStart=" + periodStart()
            + ", periodEnd=" + periodEnd() + ", mayLackRecords=" + mayLackRecords() + "]";
    }
}
