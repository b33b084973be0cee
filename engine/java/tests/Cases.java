import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.FutureTask;
import thole.Client;
import thole.LogRecord;
import thole.Range;
import thole.Reason;
import thole.RefusedException;
import thole.Settings;
import thole.TholeException;
import thole.UnknownOutcomeException;

/**
 * What the tests share. {@code java Cases CLASS [CASE...]} runs the public methods of a subclass.
 * Their nodes come from tests/harness/remote_cluster.py, which needs THOLE and PYTHONPATH.
 */
abstract class Cases {
    static final Duration LONG = Duration.ofMinutes(2);
    /** It is for a call that cannot succeed. */
    static final Duration SOON = Duration.ofMillis(200);
    static final byte[] EMPTY = {};

    interface Action {
        void run() throws Exception;
    }

    String config;
    Settings settings;
    private final List<Client> clients = new ArrayList<>();
    private Process cluster;
    private PrintStream commands;
    private BufferedReader replies;

    public static void main(String[] words) throws Exception {
        var type = Class.forName(words[0]);
        Method[] methods = type.getDeclaredMethods();
        Arrays.sort(methods, Comparator.comparing(Method::getName));
        for (Method method : methods) {
            boolean isChosen = words.length == 1 || List.of(words).contains(method.getName());
            if (isChosen && Modifier.isPublic(method.getModifiers())) {
                var cases = (Cases) type.getDeclaredConstructor().newInstance();
                try {
                    method.invoke(cases);
                } finally {
                    cases.end();
                }
                System.out.println("passed: " + method.getName());
            }
        }
    }

    void start(String... options) throws IOException {
        var command = new ArrayList<>(List.of("python3", "-m", "harness.remote_cluster"));
        command.addAll(List.of(options));
        cluster = new ProcessBuilder(command)
            .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        commands = new PrintStream(cluster.getOutputStream(), true, UTF_8);
        replies = cluster.inputReader();
        config = replies.readLine();
        settings = Settings.file(Path.of(config));
    }

    String tell(String command) throws IOException {
        commands.println(command);
        String reply = replies.readLine();
        check(reply != null, "the cluster runs");
        return reply;
    }

    private void end() throws InterruptedException {
        for (Client log : clients) {
            try {
                log.close(Duration.ZERO);
            } catch (TholeException expected) {
                // Some cases leave records in flight.
            }
        }
        commands.close();
        equal(cluster.waitFor(), 0);
    }

    Client open(Settings chosen) throws TholeException {
        clients.add(Client.open(chosen));
        return clients.get(clients.size() - 1);
    }

    Settings byAddress(String address) throws IOException {
        return Settings.addresses(Long.parseUnsignedLong(tell("id"), 16), address)
            .key(tell("key writer"));
    }

    /** Returns a client that has appended the record "first". */
    Client connected(Settings chosen) throws TholeException {
        Client log = open(chosen);
        log.append(bytes("first"), LONG);
        log.flush(LONG);
        return log;
    }

    /** Sends a record that keeps the client from sending later ones in an outage. */
    CompletableFuture<Long> behindACondition(Client log) throws Exception {
        tell("pause");
        var future = log.sendAt(bytes("sent"), 1, LONG);
        unknown(Reason.TIMED_OUT, () -> log.flush(SOON));
        return future;
    }

    /** Returns a client whose record at offset 1 is acknowledged, but on no disk. */
    Client withEarlyRecord() throws Exception {
        start("count=2");
        Client log = connected(settings.ack(Settings.Ack.EARLY).session("s"));
        tell("hold_disks");
        equal(log.append(bytes("early"), LONG), 1);
        unknown(Reason.TIMED_OUT, () -> log.flush(SOON));
        return log;
    }

    /** Starts the main method of a class in a JVM like this one. */
    static Process java(Class<?> main, String... words) throws IOException {
        var command = new ArrayList<>(List.of("env", "--default-signal=INT",
            System.getProperty("java.home") + "/bin/java", "-Xcheck:jni",
            "--enable-native-access=ALL-UNNAMED", "-cp", System.getProperty("java.class.path"),
            main.getName()));
        command.addAll(List.of(words));
        return new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
    }

    List<String> stored() throws TholeException {
        return texts(readAll(open(settings), Range.all()));
    }

    static List<LogRecord> readAll(Client log, Range range) throws TholeException {
        var records = new ArrayList<LogRecord>();
        try (var reader = log.read(range)) {
            for (LogRecord record; (record = reader.next(LONG)) != null;) {
                records.add(record);
            }
        }
        return records;
    }

    static List<String> texts(List<LogRecord> records) {
        return records.stream().map(record -> new String(record.data(), UTF_8)).toList();
    }

    static byte[] bytes(Object text) {
        return text.toString().getBytes(UTF_8);
    }

    static List<byte[]> batch(Object... texts) {
        return Arrays.stream(texts).map(Cases::bytes).toList();
    }

    /** Its thread is a virtual one if the JDK has those. */
    static <T> FutureTask<T> inBackground(Callable<T> work) throws ReflectiveOperationException {
        var task = new FutureTask<>(work);
        if (Runtime.version().feature() >= 21) {
            Thread.class.getMethod("startVirtualThread", Runnable.class).invoke(null, task);
        } else {
            var thread = new Thread(task);
            thread.setDaemon(true);
            thread.start();
        }
        return task;
    }

    static void eventually(String what, Callable<Boolean> holds) throws Exception {
        for (long endNs = System.nanoTime() + LONG.toNanos(); !holds.call(); Thread.sleep(10)) {
            check(System.nanoTime() - endNs < 0, what);
        }
    }

    static void check(boolean holds, String what) {
        if (!holds) {
            throw new AssertionError("not true: " + what);
        }
    }

    static void equal(Object got, Object wanted) {
        if (!String.valueOf(got).equals(String.valueOf(wanted))) {
            throw new AssertionError(String.format("got %.500s, wanted %.500s", got, wanted));
        }
    }

    /** A subclass does not count. */
    static <T extends Throwable> T thrown(Class<T> type, Action action) {
        try {
            action.run();
        } catch (Exception caught) {
            Throwable cause = caught instanceof CompletionException ? caught.getCause() : caught;
            if (cause.getClass() != type) {
                throw new AssertionError("wanted " + type, caught);
            }
            return type.cast(cause);
        }
        throw new AssertionError("wanted " + type);
    }

    private static <T extends TholeException> T with(Reason reason, T error) {
        if (error.reason() != reason) {
            throw new AssertionError("got " + error.reason() + ", wanted " + reason, error);
        }
        return error;
    }

    static TholeException fails(Reason reason, Action action) {
        return with(reason, thrown(TholeException.class, action));
    }

    static RefusedException refused(Reason reason, Action action) {
        return with(reason, thrown(RefusedException.class, action));
    }

    static UnknownOutcomeException unknown(Reason reason, Action action) {
        return with(reason, thrown(UnknownOutcomeException.class, action));
    }
}
