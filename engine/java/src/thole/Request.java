package thole;

/** A request of libthole. Only the owner calls its methods. */
final class Request {
    // enum thole_verb
    static final int GET_GROUP_COUNT = 2;
    static final int GET_POSITION = 3;
    static final int SET_POSITION = 4;
    static final int REWIND_POSITION = 5;
    static final int FORGET_POSITION = 6;
    static final int CONNECT = 7;
    static final int END_SESSION = 8;
    static final int LOCK = 9;
    static final int UNLOCK = 10;
    static final int TRIM = 11;
    static final int FORCE_TRIM = 12;
    static final int TRIM_UP_TO_READERS = 13;
    static final int FLUSH = 14;

    private final Owner owner;
    private final int verb;
    private final String name;
    private final long value;
    private long handle;

    Request(Owner owner, int verb, String name, long value) {
        this.owner = owner;
        this.verb = verb;
        this.name = name;
        this.value = value;
    }

    boolean hasBegun() {
        return handle != 0;
    }

    /** Begins the request if necessary. Returns null until it has ended. */
    Outcome step() {
        if (handle == 0) {
            long limitNs = verb == UNLOCK ? owner.leaseNs : 0; // A lock that remains expires.
            long begun =
                Native.beginRequest(owner.client, verb, Values.encode(name), value, limitNs);
            if (begun < 0) {
                return owner.check(begun);
            }
            handle = begun;
        }
        return owner.check(Native.checkRequest(handle));
    }

    /** Cancels the request unless it has ended. */
    void close() {
        Native.closeRequest(handle);
        handle = 0;
    }
}
