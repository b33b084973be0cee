package thole;

/** Describes the session of a client. */
public final class Session {
    private final long id;
    private final long epoch;
    private final long next;

    Session(long id, long epoch, long next) {
        this.id = id;
        this.epoch = epoch;
        this.next = next;
    }

    /** {@return the {@link LogRecord#session} of its records} */
    public long id() {
        return id;
    }

    /** {@return how often the session was opened} */
    public long epoch() {
        return epoch;
    }

    /**
     * {@return the sequence number that the session expected when this epoch began} The records of
     * earlier epochs with lower numbers are in the log, unless their condition has failed.
     */
    public long next() {
        return next;
    }

    @Override
    public String toString() {
        return "Session[id=" + id + ", epoch=" + epoch + ", next=" + next + "]";
    }
}
