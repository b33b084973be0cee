import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import thole.Client;
import thole.Range;
import thole.Reason;
import thole.Settings;
import thole.TholeException;

/** The calls of the package, with a cluster that works. */
final class Calls extends Cases {
    private static final Duration HOUR = Duration.ofHours(1);

    public void pipelinedRecordsKeepTheirOrderInASmallQueue() throws Exception {
        start();
        Client log = open(settings.queueBytes(64 << 10));
        var futures = new ArrayList<CompletableFuture<Long>>();
        var wanted = new ArrayList<String>();
        for (int i = 0; i < 5000; i++) {
            byte[] record = bytes(i);
            futures.add(log.send(record, LONG));
            record[0] = 'x';
            wanted.add(Integer.toString(i));
        }
        log.flush(ChronoUnit.FOREVER.getDuration());
        equal(futures.stream().map(CompletableFuture::join).toList(), wanted);
        equal(stored(), wanted);
    }

    public void stagesMayBlockAndCallTheClient() throws Exception {
        start();
        Client log = connected(settings.queueBytes(2 << 10));
        var end = new CountDownLatch(1);
        tell("pause");
        var results = new ArrayList<CompletableFuture<Long>>();
        for (int i = 0; i < 8; i++) { // They fill the queue.
            results.add(log.send(EMPTY, LONG).thenApply(offset -> {
                try {
                    long later = log.send(EMPTY, LONG).join();
                    end.await();
                    return later;
                } catch (TholeException | InterruptedException error) {
                    throw new IllegalStateException(error);
                }
            }));
        }
        tell("resume");
        eventually("all stages have appended", () -> stored().size() == 17);
        equal(log.send(EMPTY, LONG).get(LONG.toSeconds(), TimeUnit.SECONDS), 17);
        end.countDown();
        check(results.stream().allMatch(result -> result.join() > 8), "the stages have ended");
    }

    public void batchesAndConditions() throws Exception {
        start();
        Client log = connected(settings);
        equal(log.appendBatch(batch("a", "", "c"), LONG), 1);
        var failure = refused(Reason.CONDITION, () -> log.appendAt(EMPTY, 1, LONG));
        equal(List.of(failure.detail(), failure.isSessionStopped()), List.of(4, false));
        var wrong = log.sendBatchAt(batch("x", "y"), 9, LONG);
        var right = log.sendAt(bytes("d"), 4, LONG);
        log.sendBatch(batch("e", "f"), LONG);
        refused(Reason.CONDITION, wrong::join);
        equal(right.join(), 4);
        equal(log.appendBatchAt(batch("g"), 7, LONG), 7);
        log.flush(LONG);
        var records = readAll(log, Range.from(1));
        equal(texts(records), List.of("a", "", "c", "d", "e", "f", "g"));
        check(records.get(1).continues() && !records.get(2).continues(), "the batch ends");
    }

    public void theLargestRecordAndBatchComeBack() throws Exception {
        start();
        Client log = connected(settings.queueBytes(1));
        byte[] largest = bytes("r".repeat(1572840));
        log.append(largest, LONG);
        log.appendBatch(Collections.nCopies(16384, EMPTY), LONG);
        for (var records : List.of(Collections.nCopies(2000, largest), List.of(largest, EMPTY),
                                   Collections.nCopies(16385, EMPTY))) {
            refused(Reason.TOO_LARGE, () -> log.appendBatch(records, LONG));
        }
        var records = readAll(log, Range.from(1));
        check(records.size() == 16385 && Arrays.equals(records.get(0).data(), largest), "all came");
    }

    public void flushAndCloseReportOnlyUnseenFailures() throws Exception {
        start();
        Client log = connected(settings);
        refused(Reason.CONDITION, log.sendAt(EMPTY, 9, LONG)::join);
        log.sendAt(EMPTY, 9, LONG).exceptionally(error -> 0L);
        log.flush(LONG);
        log.sendAt(EMPTY, 9, LONG);
        fails(Reason.CONDITION, () -> log.flush(LONG));
        log.flush(LONG);
        var last = log.sendAt(EMPTY, 9, LONG);
        fails(Reason.CONDITION, log::close);
        check(last.isDone(), "a close completes the futures");
        log.close();
    }

    public void aSuccessorFencesTheSessionUntilReopen() throws Exception {
        start();
        String name = "gr\u00f6\u00dfe \ud83d\udea3".repeat(3); // JNI's encoding would be too long.
        Client old = connected(settings.session(name));
        var session = open(settings.session(name)).connect(LONG);
        equal(List.of(session.epoch(), session.next()), List.of(2, 2));
        for (int i = 0; i < 2; i++) {
            check(refused(Reason.FENCED, () -> old.append(EMPTY, LONG)).isSessionStopped(), "stop");
        }
        old.reopen(LONG);
        equal(old.append(EMPTY, LONG), 1);
        old.reopen(LONG);
        equal(old.connect(LONG).epoch(), 3);
        var record = readAll(old, Range.from(1)).get(0);
        equal(List.of(record.session(), record.sequence()), List.of(session.id(), 2));
        old.endSession(name, LONG);
        fails(Reason.NOT_FOUND, () -> old.endSession(name, LONG));
    }

    public void repeatedRecordsAreCompared() throws Exception {
        start();
        Settings named = settings.session("s");
        connected(named);
        Client same = connected(named.first(1));
        equal(List.of(same.append(bytes("second"), LONG), same.uncompared()), List.of(1, 0));
        Client other = connected(named.first(1));
        equal(refused(Reason.DIFFERS, () -> other.append(bytes("other"), LONG)).detail(), 1);
        equal(open(named.first(2).repeats(Settings.Repeats.ACCEPT)).append(EMPTY, LONG), 1);
        equal(refused(Reason.GAP, () -> open(named.first(9)).append(EMPTY, LONG)).detail(), 3);
        equal(stored(), List.of("first", "second"));
    }

    public void readersByOffsetAndTime() throws Exception {
        start();
        Client log = open(settings);
        for (byte[] record : batch("a", "b", "c", "d")) {
            log.append(record, LONG);
        }
        var all = readAll(log, Range.all());
        var times = all.stream().map(record -> record.time().orElseThrow()).toList();
        for (var row : Map.of(
                "bc", Range.from(1).count(2).node(1),
                "d", Range.last(1),
                "b", Range.all().since(times.get(1)).until(times.get(2)),
                "abcd", Range.all().since(Instant.MIN).until(Instant.MAX),
                "", Range.all().until(Instant.EPOCH),
                "cd", Range.from(2).previous(all.get(1).fingerprint())).entrySet()) {
            equal(String.join("", texts(readAll(log, row.getValue()))), row.getKey());
        }
        for (var row : Map.of(
                Reason.STALE, Range.from(2).previous(all.get(0).fingerprint()),
                Reason.OUT_OF_RANGE, Range.from(9),
                Reason.INVALID, Range.all().previous(1)).entrySet()) {
            var reader = log.read(row.getValue());
            fails(row.getKey(), () -> reader.next(LONG));
            fails(row.getKey(), () -> reader.next(LONG));
        }
        var reader = log.read(Range.all().since(times.get(3)));
        equal(reader.next(LONG).offset(), 3);
        equal(reader.next(LONG), null);
        var bounds = reader.bounds(LONG);
        equal(List.of(bounds.start(), bounds.periodStart(), bounds.end()), List.of(0, 3, 4));
    }

    public void aTailLosesNoRecordAtATimeoutAndEndsAtClose() throws Exception {
        start();
        Client log = connected(settings);
        var tail = log.read(Range.last(0).follow());
        tail.bounds(LONG);
        fails(Reason.TIMED_OUT, () -> tail.next(SOON));
        Thread.currentThread().interrupt();
        fails(Reason.INTERRUPTED, () -> tail.next(LONG));
        check(Thread.interrupted(), "the status stays set");
        log.append(bytes("new"), LONG);
        equal(tail.next(LONG).offset(), 1);
        CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS).execute(tail::close);
        fails(Reason.CLOSED, () -> tail.next(LONG));
        fails(Reason.CLOSED, () -> tail.bounds(LONG));
        tail.close();
    }

    public void positionsGuardTrimsThatMakeRoomInAFullLog() throws Exception {
        start();
        Client log = open(settings.session("s"));
        equal(log.position("r", LONG), OptionalLong.empty());
        var filler = new byte[50000];
        for (int i = 0; i < 100; i++) {
            log.append(filler, LONG);
        }
        equal(log.setPosition("r", 70, LONG), 70);
        equal(log.rewindPosition("r", 60, LONG), 60);
        equal(log.position("r", LONG), OptionalLong.of(60));
        fails(Reason.OUT_OF_RANGE, () -> log.setPosition("r", 999, LONG));
        fails(Reason.BUSY, () -> log.trim(100, LONG));
        long start = log.trimUpToReaders(100, LONG);
        check(0 < start && start <= 60, "the trim stops at the position");
        while (log.send(filler, LONG).handle((offset, error) -> error).join() == null) {
            continue;
        }
        check(refused(Reason.FULL, () -> log.append(EMPTY, LONG)).isSessionStopped(), "it stops");
        check(log.forceTrim(200, LONG) > 60, "the trim passes the position");
        eventually("the log has room", () -> {
            log.reopen(LONG);
            return log.send(EMPTY, LONG).handle((offset, error) -> error == null).join();
        });
        check(log.forgetPosition("r", LONG) && !log.forgetPosition("r", LONG), "it goes once");
        fails(Reason.OUT_OF_RANGE, () -> readAll(log, Range.from(0)));
        Client again = open(settings.session("s").first(1));
        again.append(filler, LONG);
        equal(again.uncompared(), 1);
    }

    public void aLockHasOneHolder() throws Exception {
        start();
        Client one = open(settings);
        Client other = open(settings);
        var held = one.lock("l", HOUR, LONG);
        check(held.leaseLeft().toMinutes() > 1 && !held.lost().isDone(), "it is held");
        fails(Reason.BUSY, () -> one.lock("l", HOUR, LONG));
        fails(Reason.TIMED_OUT, () -> other.lock("l", HOUR, SOON));
        refused(Reason.NO_LOCK, () -> other.append(EMPTY, LONG));
        var last = one.send(bytes("last"), LONG);
        held.close();
        last.join();
        held.close();
        fails(Reason.NO_LOCK, () -> held.unlock(LONG));
        var next = other.lock("l", HOUR, LONG);
        check(next.token() > held.token() && held.leaseLeft().isZero(), "it has passed on");
        other.close();
        equal(next.lost().join().reason(), Reason.NO_LOCK);
        next.close();
        var hasty = one.lock("l", HOUR, LONG);
        tell("pause");
        fails(Reason.TIMED_OUT, () -> hasty.unlock(Duration.ZERO));
        tell("resume");
        open(settings).lock("l", HOUR, LONG);
    }

    public void keysAndGroups() throws Exception {
        start("groups=2");
        int group = 0;
        for (int i = 0; group == 0; i++) {
            group = Client.groupOfKey(bytes(i), 2);
        }
        Client log = open(settings.key(tell("key reader")).group(group).groupCount(2));
        equal(log.groupCount(LONG), 2);
        refused(Reason.DENIED, () -> log.append(EMPTY, LONG));
        fails(Reason.INVALID, () -> log.setKey("nonsense"));
        log.setKey(tell("key writer"));
        log.reopen(LONG);
        equal(log.append(EMPTY, LONG), 0);
        equal(stored(), List.of());
        fails(Reason.DENIED, () -> readAll(open(settings.groupCount(3)), Range.all()));
    }

    public void printedSettingsAndClientsShowNoKey() throws Exception {
        start();
        String key = tell("key writer");
        String secret =
            Collections.max(List.of(key.split(" ")), Comparator.comparing(String::length));
        Client log = connected(settings.key(key));
        var wrong = fails(Reason.INVALID, () -> open(settings.key(key + " nonsense")));
        String shown = List.of(settings.key(key), log, log.health(), wrong).toString();
        check(secret.length() > 30 && !shown.contains(secret.substring(10, 26)), "no key shows");
    }

    public void aHostNameNeedsNoConfiguration() throws Exception {
        start();
        connected(byAddress(tell("address").replace("127.0.0.1", "localhost")));
        equal(stored(), List.of("first"));
    }

    public void aNodeOnIpv6() throws Exception {
        start("host=[::1]");
        connected(byAddress(tell("address")));
        equal(stored(), List.of("first"));
    }

    public void misuseThrows() throws Exception {
        start();
        var missing = fails(Reason.OTHER, () -> open(Settings.file(Path.of("missing.ini"))));
        check(missing.getMessage().contains("missing.ini"), "the message names the file");
        fails(Reason.INVALID, () -> open(settings.group(9)));
        fails(Reason.INVALID, () -> open(settings.session("s".repeat(41))));
        Client log = open(settings);
        for (Action action : List.<Action>of(
                () -> Client.open(null), () -> log.append(null, LONG), () -> log.send(EMPTY, null),
                () -> log.appendBatch(Arrays.asList(EMPTY, null), LONG), () -> log.read(null),
                () -> log.position(null, LONG), () -> log.setKey(null), () -> log.close(null),
                () -> Client.groupOfKey(null, 2), () -> settings.ack(null))) {
            thrown(NullPointerException.class, action);
        }
        for (Action action : List.<Action>of(
                () -> log.appendAt(EMPTY, -1, LONG), () -> log.appendBatch(List.of(), LONG),
                () -> log.position("a\0b", LONG), () -> log.trim(-1, LONG), () -> Range.from(-1),
                () -> log.lock("l", Duration.ZERO, LONG), () -> settings.session(""),
                () -> settings.first(0), () -> Range.all().count(0), () -> Settings.addresses(1))) {
            thrown(IllegalArgumentException.class, action);
        }
        fails(Reason.INVALID, () -> log.position("p".repeat(5000), LONG));
        fails(Reason.INVALID, () -> log.read(Range.all().node(9)).bounds(LONG));
        refused(Reason.INVALID, () -> log.appendAt(EMPTY, Long.MAX_VALUE, LONG));
        refused(Reason.TIMED_OUT, () -> log.append(EMPTY, Duration.ofSeconds(Long.MIN_VALUE)));
        equal(log.append(EMPTY, LONG), 0);
        log.close();
        refused(Reason.CLOSED, () -> log.send(EMPTY, LONG));
        fails(Reason.CLOSED, () -> readAll(log, Range.all()));
    }
}
