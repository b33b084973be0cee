// Threads.java: many threads append through one client, so that their records share commits. It
// needs JDK 22.
//
//     javac Threads.java
//     java --enable-native-access=ALL-UNNAMED Threads CONFIG THREADS COUNT
//
// It prints OFFSET RECORD for each acknowledged record. A thread ends at a record that is refused
// or unknown, and names it on stderr. The program then exits with 1.
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;

public final class Threads {
    public static void main(String[] arguments) {
        if (arguments.length != 3 || !arguments[1].matches("\\d{1,9}")
                || !arguments[2].matches("\\d{1,9}")) {
            System.err.println("usage: Threads CONFIG THREADS COUNT");
            System.exit(2);
        }
        int threads = Integer.parseInt(arguments[1]);
        int count = Integer.parseInt(arguments[2]);
        try (var log = new SharedLog(arguments[0]);
             var pool = Executors.newVirtualThreadPerTaskExecutor()) { // It ends before the log.
            var writers = new ArrayList<CompletableFuture<Void>>();
            for (int i = 0; i < threads; i++) {
                int thread = i;
                writers.add(CompletableFuture.runAsync(() -> write(log, thread, count), pool));
            }
            writers.forEach(CompletableFuture::join);
        } catch (IOException | CompletionException error) {
            System.err.println("threads: " + error.getMessage());
            System.exit(1);
        }
    }

    private static void write(SharedLog log, int thread, int count) {
        for (int i = 0; i < count; i++) {
            String record = thread + "-" + i;
            try {
                long offset = log.append(record.getBytes(StandardCharsets.UTF_8)).join();
                System.out.println(offset + " " + record);
            } catch (CompletionException error) {
                String outcome = error.getCause().getMessage();
                System.err.println("threads: record " + record + " is " + outcome);
                return;
            }
        }
    }
}

/**
 * The record is in the log once or not at all, so appending it again may duplicate it. After any
 * other exception of an append it is not in the log.
 */
@SuppressWarnings("serial")
final class UnknownOutcomeException extends IOException {
    UnknownOutcomeException(String cause) {
        super("unknown: " + cause);
    }
}

/** A platform thread owns the client. Others reach it through a queue and thole_wake(). */
final class SharedLog implements AutoCloseable {
    private record Job(byte[] data, CompletableFuture<Long> offset) {}

    private final MemorySegment client;
    private final Queue<Job> queue = new ConcurrentLinkedQueue<>();
    private final Queue<Job> sent = new ArrayDeque<>(); // Outcomes come in this order.
    private final CompletableFuture<Void> owner;
    private volatile boolean isClosing;
    private boolean hasFailed;

    SharedLog(String config) throws IOException {
        try (var arena = Arena.ofConfined()) {
            var settings = arena.allocate(Thole.SETTINGS_BYTES, Long.BYTES);
            settings.set(JAVA_LONG, 0, Thole.SETTINGS_BYTES);
            settings.set(ADDRESS, Thole.SETTINGS_CONFIG_PATH, arena.allocateFrom(config));
            var error = arena.allocate(Thole.ERROR_BYTES, Integer.BYTES);
            client = (MemorySegment) Thole.call(Thole.OPEN, settings, error);
            if (client.equals(MemorySegment.NULL)) {
                throw new IOException(error.getString(Thole.ERROR_TEXT));
            }
        }
        owner = CompletableFuture.runAsync(this::serve, Thread.ofPlatform()::start);
    }

    CompletableFuture<Long> append(byte[] data) {
        var job = new Job(data.clone(), new CompletableFuture<>());
        queue.add(job);
        Thole.call(Thole.WAKE, client);
        return job.offset();
    }

    /**
     * Waits for all outcomes. It fails unless all records are committed, also those whose futures
     * were dropped. No thread may be in append(), whose wake needs an open client.
     */
    @Override
    public void close() throws IOException {
        isClosing = true;
        Thole.call(Thole.WAKE, client);
        owner.join();
        int result;
        do { // With THOLE_ACK_EARLY an acknowledged record can be lost until a flush has succeeded.
            result = (int) Thole.call(Thole.FLUSH, client);
        } while (result == -Thole.EINTR);
        String cause = Thole.errorText(client);
        Thole.call(Thole.CLOSE, client);
        if (result != 0) {
            throw new UnknownOutcomeException(cause);
        }
        if (hasFailed) {
            throw new IOException("some records are refused or unknown");
        }
    }

    private void serve() {
        while (true) {
            try (var arena = Arena.ofConfined()) {
                boolean isLast = isClosing; // Before the queue, so that no job comes in between.
                submitQueue(arena);
                if (isLast && sent.isEmpty()) {
                    return;
                }
                Thole.call(Thole.SERVE, client, -1); // -EINTR only means a wake or a signal.
                handOut(arena.allocate(Thole.COMPLETION_BYTES, Long.BYTES));
            }
        }
    }

    // After a timeout the session stops, and all further appends fail with -ESHUTDOWN. This program
    // gives up then, because after thole_reopen() a record could overtake an unknown one.
    private void submitQueue(Arena arena) {
        for (Job job; (job = queue.peek()) != null; queue.remove()) {
            var data = arena.allocateFrom(JAVA_BYTE, job.data());
            int result = (int) Thole.call(Thole.APPEND, client, data, data.byteSize(), 0L);
            if (result == -Thole.EAGAIN) {
                return; // The next outcome makes room.
            }
            if (result == 0) {
                sent.add(job);
            } else {
                fail(job, Thole.REFUSED);
            }
        }
    }

    private void handOut(MemorySegment done) {
        while ((int) Thole.call(Thole.NEXT, client, done, 1) == 1) {
            int outcome = done.get(JAVA_INT, Thole.COMPLETION_OUTCOME);
            if (outcome == Thole.COMMITTED || outcome == Thole.REPLICATED) {
                sent.remove().offset().complete(done.get(JAVA_LONG, Thole.COMPLETION_OFFSET));
            } else {
                fail(sent.remove(), outcome);
            }
        }
    }

    private void fail(Job job, int outcome) {
        String cause = Thole.errorText(client);
        hasFailed = true;
        job.offset().completeExceptionally(outcome == Thole.REFUSED
            ? new IOException("refused: " + cause) : new UnknownOutcomeException(cause));
    }
}

/** What this program uses of thole.h, on 64-bit Linux. */
@SuppressWarnings("restricted")
final class Thole {
    // The sizes of structs, and the offsets of their members.
    static final long SETTINGS_BYTES = 104, SETTINGS_CONFIG_PATH = 8;
    static final long ERROR_BYTES = 516, ERROR_TEXT = 4;
    static final long COMPLETION_BYTES = 40, COMPLETION_OFFSET = 16, COMPLETION_OUTCOME = 32;
    static final int COMMITTED = 0, REFUSED = 1, REPLICATED = 3, EINTR = 4, EAGAIN = 11;

    static final SymbolLookup LIBRARY = SymbolLookup.libraryLookup("libthole.so.0", Arena.global());
    static final MethodHandle OPEN = bind("thole_client_open", ADDRESS, ADDRESS, ADDRESS);
    static final MethodHandle CLOSE = bind("thole_close", null, ADDRESS);
    static final MethodHandle APPEND =
        bind("thole_append", JAVA_INT, ADDRESS, ADDRESS, JAVA_LONG, JAVA_LONG);
    static final MethodHandle SERVE = bind("thole_serve", JAVA_INT, ADDRESS, JAVA_INT);
    static final MethodHandle FLUSH = bind("thole_flush", JAVA_INT, ADDRESS);
    static final MethodHandle WAKE = bind("thole_wake", null, ADDRESS);
    static final MethodHandle NEXT = bind("thole_next", JAVA_INT, ADDRESS, ADDRESS, JAVA_INT);
    static final MethodHandle TEXT = bind("thole_error_text", ADDRESS, ADDRESS);

    /** This is short to write. A method with invokeExact() for each function would be faster. */
    static Object call(MethodHandle function, Object... arguments) {
        try {
            return function.invokeWithArguments(arguments);
        } catch (Throwable error) {
            throw new AssertionError(error);
        }
    }

    static String errorText(MemorySegment client) {
        return ((MemorySegment) call(TEXT, client)).reinterpret(ERROR_BYTES).getString(0);
    }

    private static MethodHandle bind(String name, MemoryLayout result, MemoryLayout... arguments) {
        var type = result == null ? FunctionDescriptor.ofVoid(arguments)
                                  : FunctionDescriptor.of(result, arguments);
        return Linker.nativeLinker().downcallHandle(LIBRARY.find(name).orElseThrow(), type);
    }
}
