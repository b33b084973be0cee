import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import thole.Client;
import thole.Range;
import thole.Reason;
import thole.RefusedException;
import thole.Settings;
import thole.TholeException;

/** The flushes, closes and locks of threads that share a client, and its health. */
final class Callers extends Cases {
    private static final Duration HOUR = Duration.ofHours(1);

    private final ExecutorService worker = Executors.newSingleThreadExecutor(work -> {
        var thread = new Thread(work);
        thread.setDaemon(true);
        return thread;
    });

    /** All actions of a case run in the same thread. */
    private void inWorker(Action action) throws Exception {
        worker.submit(() -> {
            action.run();
            return null;
        }).get();
    }

    public void everyWorkerLearnsOfAFullLog() throws Exception {
        start();
        Client filler = open(settings);
        refused(Reason.FULL, () -> {
            while (true) {
                filler.append(new byte[50000], LONG);
            }
        });
        Client log = open(settings);
        var sent = new CyclicBarrier(8);
        var workers = new ArrayList<FutureTask<TholeException>>();
        for (int i = 0; i < 8; i++) {
            workers.add(inBackground(() -> {
                for (int k = 0; k < 5; k++) {
                    log.send(new byte[50000], LONG);
                }
                sent.await();
                var failure = fails(Reason.FULL, () -> log.flush(LONG));
                log.reopen(LONG);
                return failure;
            }));
        }
        for (var one : workers) {
            one.get();
        }
        log.close();
    }

    public void anotherThreadsFlushReopenAndCloseHideNoLoss() throws Exception {
        start();
        Client log = connected(settings.session("s"));
        open(settings.session("s")).connect(LONG);
        inWorker(() -> log.send(EMPTY, LONG));
        check(fails(Reason.FENCED, () -> log.flush(LONG)).isSessionStopped(), "it has stopped");
        log.reopen(LONG);
        log.flush(LONG);
        inWorker(() -> {
            fails(Reason.FENCED, () -> log.flush(LONG));
            log.flush(LONG);
            log.sendAt(EMPTY, 9, LONG);
        });
        fails(Reason.CONDITION, () -> log.flush(LONG));
        log.close();
        inWorker(() -> {
            equal(fails(Reason.CONDITION, log::close).detail(), 1);
            log.close();
        });
    }

    public void expiredSendsFailTheFlushOfTheirThread() throws Exception {
        start();
        Client log = connected(settings);
        behindACondition(log);
        var futures = new ArrayList<CompletableFuture<Long>>();
        inWorker(() -> {
            for (int i = 0; i < 20000; i++) { // Some stay in the package's own queue.
                futures.add(log.send(bytes("no"), SOON));
            }
        });
        eventually("all have expired", () -> futures.stream().allMatch(one -> one.isDone()));
        tell("resume");
        fails(Reason.TIMED_OUT, () -> log.flush(LONG));
        log.flush(LONG);
        inWorker(() -> {
            futures.subList(1, futures.size()).forEach(one -> refused(Reason.TIMED_OUT, one::join));
            fails(Reason.TIMED_OUT, () -> log.flush(LONG));
            log.flush(LONG);
        });
        equal(stored(), List.of("first", "sent"));
    }

    public void anotherThreadsReopenHidesNoLostEarlyRecord() throws Exception {
        Client log = withEarlyRecord();
        tell("kill");
        tell("free_disks");
        tell("start_anew");
        inWorker(() -> {
            unknown(Reason.UNCONFIRMED, () -> log.flush(LONG));
            log.reopen(LONG);
            log.flush(LONG);
        });
        equal(unknown(Reason.UNCONFIRMED, () -> log.flush(LONG)).detail(), 1);
        log.close();
    }

    public void aLateCloseLearnsOfItsUnconfirmedRecord() throws Exception {
        Client log = withEarlyRecord();
        inWorker(() -> unknown(Reason.UNCONFIRMED, () -> log.close(SOON)));
        equal(unknown(Reason.UNCONFIRMED, log::close).detail(), Client.NO_OFFSET);
        log.close();
    }

    public void onlyAReceivedFailureFailsNoFlush() throws Exception {
        start();
        Client log = connected(settings);
        List<Consumer<CompletableFuture<Long>>> blind = List.of(
            future -> future.thenAccept(offset -> {}),
            future -> future.orTimeout(1, TimeUnit.HOURS),
            future -> future.completeOnTimeout(0L, 1, TimeUnit.HOURS));
        List<Consumer<CompletableFuture<Long>>> seeing = List.of(
            future -> thrown(ExecutionException.class, future::get),
            future -> thrown(ExecutionException.class, () -> future.get(1, TimeUnit.HOURS)),
            future -> refused(Reason.CONDITION, future.thenApply(offset -> offset)::join),
            future -> future.thenAccept(offset -> {}).exceptionally(error -> null),
            future -> future.whenCompleteAsync((offset, error) -> {}),
            future -> future.handleAsync((offset, error) -> 0, worker),
            future -> future.exceptionallyCompose(error -> new CompletableFuture<>()));
        for (boolean isLate : List.of(false, true)) {
            for (var uses : List.of(blind, seeing)) {
                for (var use : uses) {
                    var future = log.sendAt(EMPTY, 9, LONG);
                    eventually("it has failed", () -> !isLate || future.isDone());
                    use.accept(future);
                    if (uses == blind) {
                        fails(Reason.CONDITION, () -> log.flush(LONG));
                    }
                    log.flush(LONG);
                }
            }
        }
        refused(Reason.CONDITION, () -> log.appendAt(EMPTY, 9, LONG));
        log.flush(Duration.ZERO);
    }

    public void aFutureThatSomethingElseCompletesReceivesNoFailure() throws Exception {
        start();
        Client log = connected(settings);
        var timer = new CompletableFuture<Long>();
        List<UnaryOperator<CompletableFuture<Long>>> overtaken = List.of(
            future -> future.orTimeout(50, TimeUnit.MILLISECONDS),
            future -> future.completeOnTimeout(0L, 50, TimeUnit.MILLISECONDS),
            future -> future.copy().orTimeout(50, TimeUnit.MILLISECONDS).thenApply(one -> one),
            future -> future.applyToEither(timer.orTimeout(50, TimeUnit.MILLISECONDS), one -> one));
        for (var overtake : overtaken) {
            for (boolean hasOwnStage : List.of(false, true)) {
                tell("pause");
                var sent = log.sendAt(EMPTY, 99, LONG);
                var future = overtake.apply(hasOwnStage ? sent.whenComplete((one, e) -> {}) : sent);
                future.handle((offset, error) -> 0).join();
                tell("resume");
                log.append(EMPTY, LONG); // Its outcome follows the refusal.
                future.handle((offset, error) -> 0).join();
                if (!hasOwnStage) {
                    fails(Reason.CONDITION, () -> log.flush(LONG));
                }
                log.flush(LONG);
            }
        }
    }

    public void aRivalThatWinsAfterTheOutcomeHidesNoLoss() throws Exception {
        start();
        Client log = connected(settings.session("s"));
        open(settings.session("s")).connect(LONG);
        tell("pause");
        var rival = log.send(EMPTY, LONG).handle((offset, error) -> 0L);
        var either = log.send(EMPTY, LONG).applyToEither(rival, one -> one);
        var isStored = either.handle((offset, error) -> error == null);
        tell("resume");
        fails(Reason.FENCED, () -> log.flush(LONG));
        check(isStored.join(), "the rival has won");
    }

    public void aTimerThatRacesWithAFailureHidesNoLoss() throws Exception {
        start();
        Client log = connected(settings);
        for (int i = 0; i < 1000; i++) {
            var sent = log.sendAt(EMPTY, 9, LONG);
            var future = (i % 2 == 0 ? sent : sent.copy()).orTimeout(i, TimeUnit.MICROSECONDS);
            var isLate = future.handle((offset, error) -> error instanceof TimeoutException);
            try {
                log.flush(LONG);
                check(!isLate.join(), "the stage has got the refusal");
            } catch (TholeException error) {
                equal(error.reason(), Reason.CONDITION);
            }
        }
    }

    public void onlyAThreadThatStillWaitsSparesAnothersFlush() throws Exception {
        start();
        Client log = connected(settings);
        List<Consumer<CompletableFuture<Long>>> waits = List.of(
            future -> refused(Reason.CONDITION, future::join),
            future -> refused(Reason.CONDITION, future.copy()::join),
            future -> thrown(ExecutionException.class, future::get),
            future -> thrown(ExecutionException.class, () -> future.get(1, TimeUnit.HOURS)));
        for (var wait : waits) {
            tell("pause");
            var future = log.sendAt(EMPTY, 9, LONG);
            var waiter = new FutureTask<>(() -> wait.accept(future), null);
            var thread = new Thread(waiter);
            thread.start();
            eventually("it waits", () -> LockSupport.getBlocker(thread) != null);
            thrown(TimeoutException.class, () -> future.get(1, TimeUnit.MILLISECONDS));
            var resumed = inBackground(() -> tell("resume"));
            log.flush(LONG);
            resumed.get();
            waiter.get();
        }
        tell("pause");
        var future = log.sendAt(EMPTY, 9, LONG);
        thrown(TimeoutException.class, () -> future.get(1, TimeUnit.MILLISECONDS));
        Thread.currentThread().interrupt();
        thrown(InterruptedException.class, future::get);
        tell("resume");
        fails(Reason.CONDITION, () -> log.flush(LONG));
    }

    public void aSendThatCancelHasMissedStillFailsTheFlush() throws Exception {
        start();
        Client log = connected(settings);
        tell("pause");
        var future = log.sendAt(EMPTY, 9, LONG);
        unknown(Reason.TIMED_OUT, () -> log.flush(SOON));
        check(!future.cancel(false), "it was sent");
        tell("resume");
        equal(fails(Reason.CONDITION, () -> log.flush(LONG)).detail(), 1);
    }

    public void anInterruptOnlyShortensAClose() throws Exception {
        start();
        Client log = open(settings);
        var lock = log.lock("l", HOUR, LONG);
        var stored = lock.send(bytes("first"), LONG);
        Thread.currentThread().interrupt();
        lock.close();
        log.close();
        check(Thread.interrupted() && stored.isDone(), "the status stays set");
        equal(stored(), List.of("first"));

        Client stuck = open(settings);
        stuck.connect(LONG);
        behindACondition(stuck);
        Thread.currentThread().interrupt();
        unknown(Reason.INTERRUPTED, () -> stuck.flush(HOUR));
        var own = thrown(IllegalStateException.class, () -> {
            try (AutoCloseable patient = () -> stuck.close(HOUR)) {
                throw new IllegalStateException(patient.toString());
            }
        });
        check(Thread.interrupted(), "the status stays set");
        equal(((TholeException) own.getSuppressed()[0]).reason(), Reason.CLOSED);
    }

    /** The process of the next case. */
    static final class Hooked {
        public static void main(String[] words) throws Exception {
            Client log = Client.open(Settings.file(Path.of(words[0])));
            log.send(EMPTY, HOUR);
            Runtime.getRuntime().addShutdownHook(new Thread(() -> {
                try {
                    log.close(HOUR);
                    System.out.println("stored");
                } catch (TholeException error) {
                    System.out.println(error.reason());
                }
            }));
            System.out.println("ready");
            Thread.sleep(LONG.toMillis());
        }
    }

    public void onlyCtrlCShortensTheCloseOfAShutdownHook() throws Exception {
        start();
        for (String signal : List.of("INT", "TERM")) {
            tell("pause");
            Process child = java(Hooked.class, config);
            var said = child.inputReader();
            equal(said.readLine(), "ready");
            new ProcessBuilder("sh", "-c", "kill -" + signal + " " + child.pid()).start().waitFor();
            boolean isCtrlC = signal.equals("INT");
            equal(child.waitFor(isCtrlC ? LONG.toSeconds() : 1, TimeUnit.SECONDS), isCtrlC);
            tell("resume");
            equal(said.readLine(), isCtrlC ? "CLOSED" : "stored");
        }
    }

    public void noAppendOutlastsItsTenure() throws Exception {
        start();
        Client log = open(settings);
        var old = log.lock("l", HOUR, LONG);
        equal(old.appendBatch(batch("old"), LONG), 0);
        old.close();
        var between = open(settings).lock("l", HOUR, LONG);
        between.append(bytes("between"), LONG);
        var contention = inBackground(() -> log.lock("l", HOUR, LONG));
        eventually("it contends",
            () -> refused(Reason.NO_LOCK, () -> log.append(bytes("no"), LONG)).getMessage()
                .contains("contends"));
        between.close();
        var current = contention.get();
        refused(Reason.NO_LOCK, () -> old.append(bytes("no"), LONG));
        old.send(bytes("no"), LONG);
        fails(Reason.NO_LOCK, () -> log.flush(LONG));
        current.append(bytes("new"), LONG);
        log.append(bytes("plain"), LONG);
        equal(stored(), List.of("old", "between", "new", "plain"));
    }

    public void aContentionRefusesAppendsWhileItWaitsForEarlierOnes() throws Exception {
        start();
        Client log = connected(settings);
        behindACondition(log);
        var contention = inBackground(() -> log.lock("l", HOUR, LONG));
        eventually("it contends", () -> thrown(RefusedException.class,
            () -> log.append(bytes("no"), SOON)).reason() == Reason.NO_LOCK);
        tell("resume");
        contention.get();
        equal(stored(), List.of("first", "sent"));
    }

    public void aTailAndAStandbyTellADeadClusterFromAQuietOne() throws Exception {
        start();
        open(settings).lock("l", HOUR, LONG);
        Client standby = open(settings);
        var tail = open(settings).read(Range.all().follow());
        List<Callable<Boolean>> areCutOff = List.of(
            () -> fails(Reason.TIMED_OUT, () -> tail.next(SOON)).isCutOff(),
            () -> fails(Reason.TIMED_OUT, () -> standby.lock("l", HOUR, SOON)).isCutOff());
        for (var isCutOff : areCutOff) {
            for (int i = 0; i < 10; i++) {
                check(!isCutOff.call(), "the cluster is only quiet");
            }
        }
        tell("kill");
        for (var isCutOff : areCutOff) {
            eventually("it is cut off", isCutOff);
        }
        check(fails(Reason.TIMED_OUT, () -> tail.next(Duration.ZERO)).isCutOff(), "also at once");
        tell("start");
        for (var isCutOff : areCutOff) {
            eventually("it has a leader again", () -> !isCutOff.call());
        }
    }

    public void healthFollowsAnOutage() throws Exception {
        start();
        Client log = connected(settings.memoryBytes(8 << 20));
        var healthy = log.health();
        equal(List.of(healthy.leader(), healthy.queuedBytes()), List.of(1, 0));
        check(!healthy.isCutOff() && healthy.logEnd().isEmpty(), "it is idle, and has no reader");
        tell("pause");
        for (int i = 0; i < 200; i++) { // Some stay in the package's own queue.
            log.send(new byte[50000], LONG);
        }
        equal(log.health().queuedBytes() / 50000, 200);
        eventually("it is cut off", () -> log.health().isCutOff());
        var sick = log.health();
        check(sick.retransmissions() > healthy.retransmissions(), "it retransmits");
        check(log.health().silence().get().compareTo(sick.silence().get()) > 0, "the age grows");
        equal(sick.queuedBytes() / 50000, 200);
        equal(open(settings).health().silence().isPresent(), false);
        tell("resume");
        log.flush(LONG);
        log.read(Range.all().follow()).next(LONG);
        var again = log.health();
        equal(List.of(again.queuedBytes(), again.isCutOff(), again.logEnd()),
            List.of(0, false, OptionalLong.of(201)));
        log.close();
        check(log.health().isCutOff(), "a closed client is not ready");
    }

    public void rangesWithOnlyLastOrSinceOutlastATrim() throws Exception {
        start();
        Client log = open(settings);
        for (int i = 0; i < 100; i++) {
            log.append(new byte[50000], LONG);
        }
        log.appendBatch(batch("a", "b"), LONG);
        Instant since = readAll(log, Range.from(100)).get(0).time().orElseThrow();
        check(log.trim(90, LONG) > 0, "the log is trimmed");
        equal(texts(readAll(log, Range.last(2))), List.of("a", "b"));
        equal(texts(readAll(log, Range.all().since(since))), List.of("a", "b"));
        fails(Reason.OUT_OF_RANGE, () -> readAll(log, Range.all().since(Instant.EPOCH.plus(HOUR))));
    }
}
