package thole;

import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongFunction;

/** Any call but an append. */
final class Task {
    /** The owner repeats it after each poll, for as long as it returns null. */
    interface Step {
        Outcome take(Task task);
    }

    enum Trait {
        /** Later appends wait for its end. */
        BARRIER,
        /** It goes on while a close waits for appends. */
        OUTLASTS_CLOSE,
        /** If it is given up, its outcome is unknown. */
        MAY_TAKE_EFFECT,
        /** If its timeout passes, the cluster has not answered. */
        BLAMES_CLUSTER,
        /** It follows the log, so libthole explains its wait only if it is cut off. */
        FOLLOWS
    }

    final Step step;
    final Runnable end; // The owner runs it however the task ends.
    final Set<Trait> traits = EnumSet.noneOf(Trait.class);
    final CompletableFuture<Outcome> answer = new CompletableFuture<>();
    LongFunction<byte[]> explainWait; // Only for a reader: see Native.explainReaderWait().
    boolean isClose; // Its caller waits with Outcome.awaitClose().
    volatile Failure givenUp;
    long appendCount; // How many appends the inbox has accepted before.
    long takenNs;

    Task(Step step, Runnable end, Trait... traits) {
        this.step = step;
        this.end = end;
        this.traits.addAll(List.of(traits));
    }

    Task(Step step, Trait... traits) {
        this(step, () -> {}, traits);
    }

    Outcome giveUp(Failure why) {
        boolean isUnknown = traits.contains(Trait.MAY_TAKE_EFFECT);
        return Outcome.of(isUnknown ? why.as(Failure.Kind.UNKNOWN) : why);
    }
}
