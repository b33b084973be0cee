package thole;

/** An append has failed. Its record is not in the log, and never will be. */
public final class RefusedException extends TholeException {
    private static final long serialVersionUID = 1;

    RefusedException(Failure failure) {
        super("refused: ", failure.as(Failure.Kind.REFUSED));
    }
}
