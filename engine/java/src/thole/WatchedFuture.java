package thole;

import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The future of a send, or of one of its stages. It notes whether the program receives the failure.
 * A stage such as thenAccept() does not: it only passes the failure on to its own future.
 *
 * <p>A flush may end before the futures are complete. So the monitor of the append decides between
 * the failure and another result, such as that of a timer.
 */
class WatchedFuture<T> extends CompletableFuture<T> {
    private enum Fate { OPEN, FAILURE, OTHER }

    final Append append;
    private final WatchedFuture<?> source; // null: this is the future of the send.
    private Fate fate = Fate.OPEN;

    WatchedFuture(Append append, WatchedFuture<?> source) {
        this.append = append;
        this.source = source;
    }

    /** Returns false if another result keeps the failure from this future. */
    final boolean promiseFailure() {
        for (WatchedFuture<?> one = this; one != null; one = one.source) {
            if (one.isDone() ? !one.hasFailureOfSend() : one.fate == Fate.OTHER) {
                return false;
            }
        }
        for (WatchedFuture<?> one = this; one != null; one = one.source) {
            one.fate = Fate.FAILURE;
        }
        return true;
    }

    private boolean hasFailureOfSend() {
        try {
            super.join();
            return false;
        } catch (CompletionException | CancellationException failure) {
            return failure.getCause() == append.future.error();
        }
    }

    final void deliver(T value) {
        super.complete(value);
    }

    final void deliverFailure() {
        TholeException error = append.future.error();
        super.completeExceptionally(source == null ? error : new CompletionException(error));
    }

    /** Returns false if the failure was promised first. The future is then complete. */
    private boolean unlessPromised(Runnable change) {
        synchronized (append) {
            if (fate != Fate.FAILURE) {
                change.run();
                return true;
            }
        }
        deliverFailure();
        return false;
    }

    private boolean overtake() {
        return unlessPromised(() -> fate = Fate.OTHER);
    }

    /** A rival may complete this stage at any time, so no failure is promised to it. */
    private static <U> CompletableFuture<U> contested(CompletableFuture<U> stage) {
        if (stage instanceof WatchedFuture<U> watched) {
            watched.overtake();
        }
        return stage;
    }

    /** orTimeout() and completeOnTimeout() add a stage of their own, which ignores failures. */
    private <S> S seeing(S stage) {
        if (stage != null && stage.getClass().getClassLoader() != null) {
            append.future.watch(this);
        }
        return stage;
    }

    /** Each method that adds a stage calls this. A long chain must not keep its old stages. */
    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        AppendFuture send = append.future;
        boolean isDecided = send.isSeen || (send.isDone() && !send.isCompletedExceptionally());
        return isDecided ? new CompletableFuture<>() : new WatchedFuture<>(append, this);
    }

    @Override
    public boolean complete(T value) {
        return overtake() && super.complete(value);
    }

    @Override
    public boolean completeExceptionally(Throwable error) {
        Objects.requireNonNull(error, "error");
        return overtake() && super.completeExceptionally(error);
    }

    @Override
    public boolean cancel(boolean mayInterruptIfRunning) {
        return overtake() && super.cancel(mayInterruptIfRunning);
    }

    @Override
    public CompletableFuture<T> completeAsync(Supplier<? extends T> supplier, Executor executor) {
        return overtake() ? super.completeAsync(supplier, executor) : this;
    }

    @Override
    public T join() {
        append.future.watch(this);
        return super.join();
    }

    @Override
    public T getNow(T valueIfAbsent) {
        return isDone() ? join() : valueIfAbsent;
    }

    @Override
    public T get() throws InterruptedException, ExecutionException {
        try {
            return get(Long.MAX_VALUE, TimeUnit.NANOSECONDS);
        } catch (TimeoutException afterCenturies) {
            throw new AssertionError(afterCenturies);
        }
    }

    @Override
    public T get(long timeout, TimeUnit unit)
        throws InterruptedException, ExecutionException, TimeoutException {
        long timeoutNs = unit.toNanos(timeout);
        append.future.watch(this);
        try {
            return timeoutNs == Long.MAX_VALUE ? super.get() : super.get(timeout, unit);
        } catch (InterruptedException | TimeoutException early) {
            if (unlessPromised(() -> append.future.watched.remove(this))) {
                throw early;
            } else if (early instanceof InterruptedException) {
                Thread.currentThread().interrupt();
            }
            return super.get();
        }
    }

    @Override
    public <U> CompletableFuture<U> handle(BiFunction<? super T, Throwable, ? extends U> stage) {
        return super.handle(seeing(stage));
    }

    @Override
    public <U> CompletableFuture<U> handleAsync(
        BiFunction<? super T, Throwable, ? extends U> stage) {
        return super.handleAsync(seeing(stage));
    }

    @Override
    public <U> CompletableFuture<U> handleAsync(
        BiFunction<? super T, Throwable, ? extends U> stage, Executor executor) {
        return super.handleAsync(seeing(stage), executor);
    }

    @Override
    public CompletableFuture<T> whenComplete(BiConsumer<? super T, ? super Throwable> stage) {
        return super.whenComplete(seeing(stage));
    }

    @Override
    public CompletableFuture<T> whenCompleteAsync(BiConsumer<? super T, ? super Throwable> stage) {
        return super.whenCompleteAsync(seeing(stage));
    }

    @Override
    public CompletableFuture<T> whenCompleteAsync(
        BiConsumer<? super T, ? super Throwable> stage, Executor executor) {
        return super.whenCompleteAsync(seeing(stage), executor);
    }

    @Override
    public CompletableFuture<T> exceptionally(Function<Throwable, ? extends T> stage) {
        return super.exceptionally(seeing(stage));
    }

    @Override
    public CompletableFuture<T> exceptionallyAsync(Function<Throwable, ? extends T> stage) {
        return super.exceptionallyAsync(seeing(stage));
    }

    @Override
    public CompletableFuture<T> exceptionallyAsync(
        Function<Throwable, ? extends T> stage, Executor executor) {
        return super.exceptionallyAsync(seeing(stage), executor);
    }

    @Override
    public CompletableFuture<T> exceptionallyCompose(
        Function<Throwable, ? extends CompletionStage<T>> stage) {
        return super.exceptionallyCompose(seeing(stage));
    }

    @Override
    public CompletableFuture<T> exceptionallyComposeAsync(
        Function<Throwable, ? extends CompletionStage<T>> stage) {
        return super.exceptionallyComposeAsync(seeing(stage));
    }

    @Override
    public CompletableFuture<T> exceptionallyComposeAsync(
        Function<Throwable, ? extends CompletionStage<T>> stage, Executor executor) {
        return super.exceptionallyComposeAsync(seeing(stage), executor);
    }

    @Override
    public <U> CompletableFuture<U> applyToEither(
        CompletionStage<? extends T> other, Function<? super T, U> stage) {
        return contested(super.applyToEither(other, stage));
    }

    @Override
    public <U> CompletableFuture<U> applyToEitherAsync(
        CompletionStage<? extends T> other, Function<? super T, U> stage) {
        return contested(super.applyToEitherAsync(other, stage));
    }

    @Override
    public <U> CompletableFuture<U> applyToEitherAsync(
        CompletionStage<? extends T> other, Function<? super T, U> stage, Executor executor) {
        return contested(super.applyToEitherAsync(other, stage, executor));
    }

    @Override
    public CompletableFuture<Void> acceptEither(
        CompletionStage<? extends T> other, Consumer<? super T> stage) {
        return contested(super.acceptEither(other, stage));
    }

    @Override
    public CompletableFuture<Void> acceptEitherAsync(
        CompletionStage<? extends T> other, Consumer<? super T> stage) {
        return contested(super.acceptEitherAsync(other, stage));
    }

    @Override
    public CompletableFuture<Void> acceptEitherAsync(
        CompletionStage<? extends T> other, Consumer<? super T> stage, Executor executor) {
        return contested(super.acceptEitherAsync(other, stage, executor));
    }

    @Override
    public CompletableFuture<Void> runAfterEither(CompletionStage<?> other, Runnable stage) {
        return contested(super.runAfterEither(other, stage));
    }

    @Override
    public CompletableFuture<Void> runAfterEitherAsync(CompletionStage<?> other, Runnable stage) {
        return contested(super.runAfterEitherAsync(other, stage));
    }

    @Override
    public CompletableFuture<Void> runAfterEitherAsync(
        CompletionStage<?> other, Runnable stage, Executor executor) {
        return contested(super.runAfterEitherAsync(other, stage, executor));
    }
}
