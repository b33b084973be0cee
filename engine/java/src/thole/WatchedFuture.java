package thole;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * The future of a send, or of one of its stages. It notes whether the program receives the failure.
 * A stage such as thenAccept() does not: it only passes the failure on to its own future.
 */
class WatchedFuture<T> extends CompletableFuture<T> {
    final Owner owner;
    final Append append;

    WatchedFuture(Owner owner, Append append) {
        this.owner = owner;
        this.append = append;
    }

    /** Writer.answer() uses the two flags in the other order, so one of both tells libthole. */
    private <S> S seeing(S stage) {
        if (!isOfTimer(stage)) {
            append.isSeen = true;
            noteFailure();
        }
        return stage;
    }

    /** orTimeout() and completeOnTimeout() add a stage of their own, which ignores failures. */
    private static boolean isOfTimer(Object stage) {
        return stage == null || stage.getClass().getClassLoader() == null;
    }

    private void noteFailure() {
        if (append.hasFailed) {
            append.isSeen = true;
            owner.inbox.notice(append);
        }
    }

    /** Each method that adds a stage calls this. */
    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        return new WatchedFuture<>(owner, append);
    }

    @Override
    public T join() {
        try {
            return super.join();
        } catch (CompletionException failure) {
            noteFailure();
            throw failure;
        }
    }

    @Override
    public T getNow(T valueIfAbsent) {
        return isDone() ? join() : valueIfAbsent;
    }

    @Override
    public T get() throws InterruptedException, ExecutionException {
        try {
            return super.get();
        } catch (ExecutionException failure) {
            noteFailure();
            throw failure;
        }
    }

    @Override
    public T get(long timeout, TimeUnit unit)
        throws InterruptedException, ExecutionException, TimeoutException {
        try {
            return super.get(timeout, unit);
        } catch (ExecutionException failure) {
            noteFailure();
            throw failure;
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
}
