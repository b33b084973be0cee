import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import thole.Client;
import thole.Range;
import thole.Reason;
import thole.RefusedException;
import thole.Settings;
import thole.TholeException;
import thole.UnknownOutcomeException;

/** Timeouts, outages, closes beside callers, and leaks. */
final class Outages extends Cases {
    /** It is for the stacks and heaps of new threads. */
    private static final long SLACK_MIB = 800;

    private final Map<String, Long> offsets = new ConcurrentHashMap<>();
    private final Set<String> refusals = ConcurrentHashMap.newKeySet();

    public void aTimeoutOrCancelWithdrawsOnlyItsUnsentRecord() throws Exception {
        start();
        Client log = connected(settings);
        var sent = behindACondition(log);
        var wanted = new ArrayList<>(List.of("first", "sent"));
        var hasty = new ArrayList<CompletableFuture<Long>>();
        for (int i = 0; i < 200; i++) {
            wanted.addAll(List.of(Integer.toString(i), ""));
            log.sendBatch(batch(i, ""), LONG);
            hasty.add(log.sendBatch(batch("no", "no"), SOON));
        }
        for (Duration timeout : List.of(SOON, Duration.ofSeconds(1))) { // The owner watches 1 s.
            refused(Reason.TIMED_OUT, () -> log.append(bytes("no"), timeout));
        }
        hasty.forEach(future -> refused(Reason.TIMED_OUT, future::join));
        var cancelled = log.send(bytes("no"), LONG);
        check(cancelled.cancel(false) && cancelled.isCancelled(), "it is withdrawn");
        check(!sent.cancel(true) && !sent.isDone(), "a sent record goes on");
        tell("resume");
        log.flush(LONG);
        equal(sent.join(), 1);
        equal(stored(), wanted);
    }

    public void aSentRecordIsUnknownUntilItIsResolved() throws Exception {
        start();
        Client log = connected(settings);
        tell("pause");
        var failure =
            unknown(Reason.TIMED_OUT, () -> log.append(bytes("sent"), SOON.multipliedBy(5)));
        unknown(Reason.TIMED_OUT, () -> failure.resolve(SOON));
        unknown(Reason.TIMED_OUT, () -> log.setPosition("r", 0, SOON));
        var silent =
            fails(Reason.TIMED_OUT, () -> log.read(Range.all()).next(SOON.multipliedBy(5)));
        check(silent.getMessage().contains("`thole "), "the message names a remedy");
        tell("resume");
        equal(failure.resolve(LONG), 1);
        equal(stored(), List.of("first", "sent"));
    }

    public void anInterruptWithdrawsAnUnsentRecord() throws Exception {
        start();
        Client log = connected(settings);
        behindACondition(log);
        Thread caller = Thread.currentThread();
        inBackground(() -> {
            eventually("the caller waits", () -> caller.getState() == Thread.State.WAITING);
            caller.interrupt();
            return null;
        });
        refused(Reason.INTERRUPTED, () -> log.append(bytes("no"), LONG));
        check(Thread.interrupted(), "the status stays set");
        tell("resume");
        log.close();
        equal(stored(), List.of("first", "sent"));
    }

    public void aNumberedRecordKeepsItsPlaceAfterItsTimeout() throws Exception {
        start();
        Client log = connected(settings.session("s").first(1));
        behindACondition(log);
        unknown(Reason.TIMED_OUT, () -> log.append(bytes("third"), SOON));
        tell("resume");
        log.append(bytes("fourth"), LONG);
        equal(stored(), List.of("first", "sent", "third", "fourth"));
    }

    public void aFullQueueHoldsUpSendsUntilTheirTimeoutOrClose() throws Exception {
        start();
        Client log = connected(settings.queueBytes(10 << 10));
        var sent = behindACondition(log);
        var unsent = log.send(new byte[9 << 10], LONG);
        refused(Reason.TIMED_OUT, () -> log.send(new byte[1 << 10], SOON));
        var waiting =
            inBackground(() -> refused(Reason.CLOSED, () -> log.send(new byte[1 << 10], LONG)));
        Thread.sleep(50); // The result is the same if the close comes first.
        unknown(Reason.CLOSED, () -> log.close(SOON));
        waiting.get();
        unknown(Reason.CLOSED, sent::join);
        refused(Reason.CLOSED, unsent::join);
    }

    public void anOutageLongerThanTheLimitOfLibtholeEnds() throws Exception {
        start();
        String named = tell("address").replace("127.0.0.1", "localhost"); // It is looked up again.
        Client log = connected(byAddress(named));
        var tail = log.read(Range.from(1).follow());
        tell("kill");
        var future = log.send(bytes("patient"), LONG);
        fails(Reason.TIMED_OUT, () -> tail.next(Duration.ofSeconds(35)));
        tell("start");
        equal(List.of(future.join(), tail.next(LONG).offset()), List.of(1, 1));
    }

    public void anOutageTakesTheLockAndTheClientGetsItAgain() throws Exception {
        start();
        Client log = open(settings);
        var lost = log.lock("l", Duration.ofSeconds(2), LONG);
        tell("pause");
        var ended = log.send(bytes("in flight"), LONG).handle((offset, error) -> true);
        equal(lost.lost().join().reason(), Reason.NO_LOCK);
        tell("resume");
        var held = log.lock("l", Duration.ofSeconds(2), LONG);
        fails(Reason.NO_LOCK, lost::close);
        check(ended.join() && held.token() > lost.token(), "it has a new token");
        log.append(EMPTY, LONG);
        tell("pause");
        log.close();
    }

    public void anEarlyRecordOutlastsAPowerCut() throws Exception {
        Client log = withEarlyRecord();
        tell("kill");
        tell("free_disks");
        tell("start");
        log.close(LONG);
        equal(stored(), List.of("first", "early"));
    }

    public void aCloseThatGivesUpReportsEarlyRecords() throws Exception {
        Client log = withEarlyRecord();
        unknown(Reason.UNCONFIRMED, () -> log.close(SOON));
    }

    public void flushReportsALostEarlyRecordUntilReopen() throws Exception {
        Client log = withEarlyRecord();
        tell("kill");
        tell("free_disks");
        tell("start_anew");
        for (int i = 0; i < 2; i++) {
            equal(unknown(Reason.UNCONFIRMED, () -> log.flush(LONG)).detail(), 1);
        }
        refused(Reason.UNCONFIRMED, () -> log.append(EMPTY, LONG));
        log.reopen(LONG);
        log.append(EMPTY, LONG);
        log.close();
    }

    private Void appendUntilClosed(Client log, int caller) throws InterruptedException {
        var timeout = Duration.ofNanos(50_000L * (1 + caller * caller));
        for (int i = 0;; i++) {
            String text = caller + "-" + i;
            try {
                try {
                    var records = batch(text, text + "+").subList(0, 1 + i % 2);
                    offsets.put(text, log.appendBatch(records, timeout));
                } catch (UnknownOutcomeException error) {
                    offsets.put(text, error.resolve(caller % 2 == 0 ? LONG : Duration.ZERO));
                }
            } catch (TholeException error) {
                if (error instanceof RefusedException) {
                    refusals.add(text);
                }
                if (error.reason() == Reason.CLOSED) {
                    return null;
                }
                Thread.sleep(1);
            }
        }
    }

    public void hastyCallersLearnTheTruthAcrossAFailoverAndCloses() throws Exception {
        start("count=3");
        Client log = open(settings);
        var callers = new ArrayList<FutureTask<Void>>();
        for (int i = 0; i < 32; i++) {
            int caller = i;
            callers.add(inBackground(() -> appendUntilClosed(log, caller)));
        }
        eventually("appends succeed", () -> offsets.size() > 300);
        tell("kill_leader");
        int before = offsets.size();
        eventually("appends succeed again", () -> offsets.size() > before + 300);
        for (Duration timeout : List.of(LONG, Duration.ZERO)) {
            callers.add(inBackground(() -> {
                try {
                    log.close(timeout);
                } catch (TholeException error) {
                    equal(error.reason(), Reason.CLOSED);
                }
                return null;
            }));
        }
        for (var caller : callers) {
            caller.get();
        }
        List<String> stored = stored();
        equal(new HashSet<>(stored).size(), stored.size());
        equal(stored.stream().filter(refusals::contains).toList(), List.of());
        offsets.forEach((text, offset) -> equal(stored.get(offset.intValue()), text));
    }

    /** A caller that held its carrier would keep the others, and the last task, from running. */
    public void waitingCallersHoldNoCarrierThread() throws Exception {
        start();
        Client log = connected(settings.queueBytes(16 << 10));
        int count = Runtime.version().feature() >= 21 ? 10000 : 100;
        tell("pause");
        var callers = new ArrayList<FutureTask<Long>>();
        for (int i = 0; i < count; i++) {
            callers.add(inBackground(() -> log.append(EMPTY, LONG)));
        }
        inBackground(() -> tell("resume")).get();
        var seen = new HashSet<Long>();
        for (var caller : callers) {
            seen.add(caller.get());
        }
        equal(seen.size(), count);
    }

    /** Returns the package's threads, the descriptors, and the MiB of all mappings. */
    private static long[] resources() throws Exception {
        String mapped = Files.readString(Path.of("/proc/self/statm")).split(" ")[0];
        return new long[] {
            Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith("thole")).count(),
            new File("/proc/self/fd").list().length, Long.parseLong(mapped) >> 8};
    }

    public void closedAndDroppedClientsAndReadersLeakNothing() throws Exception {
        start();
        Client kept = connected(settings);
        long[] before = resources();
        for (int i = 0; i < 100; i++) { // They map 2 GiB for the clients, and as much for readers.
            Client log = Client.open(settings);
            log.send(EMPTY, LONG);
            for (Client client : List.of(log, kept, kept, kept)) {
                client.read(Range.all().follow()).next(LONG);
            }
            if (i % 2 == 0) {
                log.close();
            }
        }
        eventually("all is freed", () -> {
            System.gc();
            long[] now = resources();
            return now[0] <= before[0] && now[1] <= before[1] && now[2] < before[2] + SLACK_MIB;
        });
        eventually("dropped clients have sent their records", () -> stored().size() == 101);
    }
}
