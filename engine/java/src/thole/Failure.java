package thole;

import java.io.Serializable;

/** The facts of an exception. The owner passes them on, and the caller's thread throws. */
record Failure(Kind kind, Reason reason, String text, long sequence, long detail,
    boolean isSessionStopped, boolean isCutOff) implements Serializable {
    enum Kind { PLAIN, REFUSED, UNKNOWN }

    static final Failure CLOSED = new Failure(Reason.CLOSED, "the client is closed");
    static final Failure TIMED_OUT = new Failure(Reason.TIMED_OUT, "the timeout has passed");
    static final Failure INTERRUPTED = new Failure(Reason.INTERRUPTED, "the thread is interrupted");

    Failure(Reason reason, String text) {
        this(Kind.PLAIN, reason, text, 0, 0, false);
    }

    Failure(Kind kind, Reason reason, String text, long sequence, long detail, boolean isStopped) {
        this(kind, reason, text, sequence, detail, isStopped, false);
    }

    boolean isUnknown() {
        return kind == Kind.UNKNOWN;
    }

    Failure as(Kind other) {
        return new Failure(other, reason, text, sequence, detail, isSessionStopped, isCutOff);
    }

    Failure withText(String other) {
        return new Failure(kind, reason, other, sequence, detail, isSessionStopped, isCutOff);
    }

    Failure explained(String cause, boolean cutOff) {
        return new Failure(
            kind, reason, text + ": " + cause, sequence, detail, isSessionStopped, cutOff);
    }

    TholeException toException() {
        return switch (kind) {
            case PLAIN -> new TholeException("", this);
            case REFUSED -> new RefusedException(this);
            case UNKNOWN -> new UnknownOutcomeException(this, null);
        };
    }
}
