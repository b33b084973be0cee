package thole;

/** The functions of native.c. A negative result is an errno, and a handle is positive. */
final class Native {
    static final int EPERM = 1;
    static final int ENOENT = 2;
    static final int EIO = 5;
    static final int EAGAIN = 11;
    static final int EACCES = 13;
    static final int EBUSY = 16;
    static final int EINVAL = 22;
    static final int ENOSPC = 28;
    static final int ERANGE = 34;
    static final int ENOLCK = 37;
    static final int EMSGSIZE = 90;
    static final int ENOTSUP = 95;
    static final int ESHUTDOWN = 108;
    static final int ETIMEDOUT = 110;
    static final int EINPROGRESS = 115;
    static final int ESTALE = 116;

    static final int ERROR_BYTES = 512;
    static final int OUTCOMES_MAX = 256;
    static final int OUTCOME_VALUES = 5;

    static {
        Loader.load();
    }

    private Native() {}

    static native byte[] version();

    static native byte[] reasonName(int reason);

    static native int groupOfKey(byte[] key, int groupCount);

    static native long fingerprint(long timeNs, byte[] data);

    /**
     * The texts are configuration, addresses, session, key and port, and the call wipes them. The
     * numbers are cluster, memory, group, group count, ack and repeats. A failure fills why.
     */
    static native long open(byte[] texts, long[] numbers, byte[] why);

    static native void presumeRepeats(long client);

    static native void close(long client);

    static native int setFirst(long client, long sequence);

    static native int setKey(long client, byte[] key);

    static native int reopen(long client);

    /** It gets id, epoch and the reason of a stop. */
    static native void session(long client, long[] out);

    /** It gets the members of struct thole_early after its size, and the unconfirmed offset. */
    static native void early(long client, long[] out);

    static native long uncompared(long client);

    static native int lockLeftMs(long client);

    static native long tenure(long client);

    /** It gets the members of struct thole_health after its size. */
    static native void health(long client, long[] out);

    static native byte[] errorText(long client);

    static native byte[] explainWait(long client, long waitedNs);

    static native int poll(long client);

    static native long timeoutNs(long client);

    static native int openWake();

    static native void wake(int wake);

    static native void closeWake(int wake);

    /** It waits for a frame or a wake. A negative time means no limit. */
    static native void sleep(long client, int wake, long waitNs);

    /** It returns null if no lookup is due. */
    static native byte[] beginLookup(long client);

    static native void runLookup(byte[] lookup);

    static native void endLookup(long client, byte[] lookup);

    /** The offset -1 means no condition. */
    static native int appendTagged(long client, byte[] data, long offset, long tag);

    /** The layout has two values for each record: scratch space, and its length. */
    static native int appendBatchTagged(
        long client, byte[] joined, long[] layout, long offset, long tag);

    /**
     * It gets outcome, offset, reason, sequence and detail of some records, and returns how many.
     * It stops after a failure, so that errorText() explains that one.
     */
    static native int nextOutcomes(long client, long[] out);

    static native int cancel(long client, long tag);

    static native void setCaller(long client, long caller, long tenure);

    static native void notice(long client, long tag);

    /** The numbers are caller, tag, sequence, detail, whether the outcome is unknown, and code. */
    static native int addLoss(long client, long[] numbers, byte[] why);

    /** It gets kind, reason, code, has_unknown, sequence and detail, and releases the losses. */
    static native int takeLosses(long client, long caller, boolean isClosing, long[] out);

    /** The numbers are those of Range.Field. */
    static native long openReader(long client, long[] numbers);

    /**
     * It gets offset, term, session, sequence, time and continues. Without a record it returns
     * null, and gets the result of thole_reader_next().
     */
    static native byte[] nextRecord(long reader, long[] out);

    /** It gets the members of struct thole_bounds after its size. */
    static native int bounds(long reader, long[] out);

    /** Returns null if the reader only waits for new records. */
    static native byte[] explainReaderWait(long reader, long waitedNs);

    static native void closeReader(long reader);

    static native long beginRequest(long client, int verb, byte[] name, long value, long limitNs);

    static native long checkRequest(long request);

    static native void closeRequest(long request);

    // Only the jar of 0.9.0 calls the rest.

    static native int append(long client, byte[] data, int bytes, long offset);

    static native int appendBatch(long client, byte[] joined, long[] layout, long offset);

    static native int unsent(long client);

    static native int withdraw(long client, int count);
}
