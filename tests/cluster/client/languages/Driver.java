import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import thole.Client;
import thole.FencedLock;
import thole.LogReader;
import thole.Range;
import thole.Reason;
import thole.Settings;
import thole.TholeException;

/** The program of test_language_table.py for Java. An object is one caller. */
final class Driver {
    private static final Duration LEASE = Duration.ofSeconds(60);

    private final ExecutorService thread = Executors.newSingleThreadExecutor();
    private final List<CompletableFuture<Long>> futures = new ArrayList<>();
    private final Client log;
    private FencedLock lock;
    private LogReader tail;

    private Driver(Client log) {
        this.log = log;
    }

    private void awaitFutures() throws TholeException {
        TholeException first = null;
        for (var future : futures) {
            try {
                future.join();
            } catch (CompletionException failure) {
                first = first == null ? (TholeException) failure.getCause() : first;
            }
        }
        futures.clear();
        if (first != null) {
            throw first;
        }
    }

    /** Returns the values of the answer, each after a space. */
    private String call(long ms, String verb, String word) throws TholeException {
        Duration timeout = ms == 0 ? ChronoUnit.FOREVER.getDuration() : Duration.ofMillis(ms);
        switch (verb) {
            case "send" -> futures.add(log.send(word.getBytes(UTF_8), timeout));
            case "wait" -> awaitFutures();
            case "append" -> log.append(word.getBytes(UTF_8), timeout);
            case "flush" -> log.flush(timeout);
            case "reopen" -> log.reopen(timeout);
            case "close" -> log.close(timeout);
            case "abort" -> {
                Thread.currentThread().interrupt();
                log.close();
            }
            case "lock" -> {
                lock = log.lock(word, LEASE, timeout);
                return " " + lock.token();
            }
            case "unlock" -> lock.unlock(timeout);
            case "lock_append" -> lock.append(word.getBytes(UTF_8), timeout);
            case "next" -> {
                tail = tail == null ? log.read(Range.from(0).follow()) : tail;
                return " " + new String(tail.next(timeout).data(), UTF_8);
            }
            case "health" -> {
                var health = log.health();
                return " " + health.leader() + " "
                    + health.silence().map(Duration::toMillis).orElse(-1L) + " "
                    + health.queuedBytes() + " " + health.retransmissions() + " "
                    + health.logEnd().orElse(-1);
            }
            default -> throw new IllegalArgumentException(verb);
        }
        return "";
    }

    private String answer(String[] words) {
        try {
            return "ok" + call(Long.parseLong(words[1]), words[2], words[words.length - 1]);
        } catch (TholeException error) {
            String kind = error.reason() != Reason.TIMED_OUT ? "failed "
                : error.isCutOff() ? "cut_off " : "timeout ";
            return kind + error.getMessage().replace('\n', ' ');
        }
    }

    public static void main(String[] arguments) throws IOException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        Client log = Client.open(Settings.file(Path.of(arguments[1])));
        System.out.println("ready");
        var callers = new HashMap<String, Driver>();
        var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ");
            Driver caller = callers.computeIfAbsent(words[0], name -> new Driver(log));
            caller.thread.execute(() -> System.out.println(words[0] + " " + caller.answer(words)));
        }
        System.exit(0);
    }
}
