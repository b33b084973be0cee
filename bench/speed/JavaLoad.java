// JavaLoad.java: the loads of `bench/figures` on the Java package.
//
//     java JavaLoad CLUSTER.INI MILLISECONDS BYTES pipeline|callers|virtual|stages|read|tail COUNT
//
// COUNT records are in flight: from one thread, from one platform thread each, from one virtual
// thread each (JDK 21), or from one chain of futures each. `read` reads the last COUNT records, and
// `tail` appends each record when its tail has the last one. The same load runs twice before, so
// that the JVM has compiled it. It prints one JSON object.
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import thole.Client;
import thole.Range;
import thole.RefusedException;
import thole.Settings;

final class JavaLoad {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int WARM_UPS = 2;

    static long pipeline(Client log, byte[] record, int count, long endNs) throws Exception {
        List<CompletableFuture<Long>> window = new ArrayList<>(Collections.nCopies(count, null));
        long records = 0;
        for (boolean isOver = false; !isOver;) {
            isOver = System.nanoTime() - endNs > 0;
            records += renew(log, isOver ? null : record, window);
        }
        return records;
    }

    /** Awaits each append of the window, and replaces it unless the record is null. */
    static long renew(Client log, byte[] record, List<CompletableFuture<Long>> window)
        throws Exception {
        long records = 0;
        for (int i = 0; i < window.size(); i++) {
            if (window.get(i) != null) {
                window.get(i).join();
                records++;
            }
            window.set(i, record == null ? null : log.send(record, TIMEOUT));
        }
        return records;
    }

    /** It uses reflection, so that JDK 17 compiles this file. */
    static ExecutorService virtualThreads() throws ReflectiveOperationException {
        var factory = Executors.class.getMethod("newVirtualThreadPerTaskExecutor");
        return (ExecutorService) factory.invoke(null);
    }

    static long callers(Client log, byte[] record, int count, long endNs, boolean areVirtual)
        throws Exception {
        Callable<Long> caller = () -> {
            long own = 0;
            for (; System.nanoTime() - endNs < 0; own++) {
                log.append(record, TIMEOUT);
            }
            return own;
        };
        var threads = areVirtual ? virtualThreads() : Executors.newFixedThreadPool(count);
        try {
            long records = 0;
            for (var own : threads.invokeAll(Collections.nCopies(count, caller))) {
                records += own.get();
            }
            return records;
        } finally {
            threads.shutdown();
        }
    }

    static long stages(Client log, byte[] record, int count, long endNs) {
        var chains = new ArrayList<CompletableFuture<Long>>();
        for (int i = 0; i < count; i++) {
            chains.add(new CompletableFuture<>());
            extend(log, record, endNs, 0, chains.get(i));
        }
        return chains.stream().mapToLong(CompletableFuture::join).sum();
    }

    static void extend(
        Client log, byte[] record, long endNs, long records, CompletableFuture<Long> chain) {
        try {
            log.send(record, TIMEOUT).whenComplete((offset, error) -> {
                if (error != null) {
                    chain.completeExceptionally(error);
                } else if (System.nanoTime() - endNs > 0) {
                    chain.complete(records + 1);
                } else {
                    extend(log, record, endNs, records + 1, chain);
                }
            });
        } catch (RefusedException error) {
            chain.completeExceptionally(error);
        }
    }

    static long read(Client log, int count, long endNs) throws Exception {
        long records = 0;
        while (System.nanoTime() - endNs < 0) {
            try (var reader = log.read(Range.last(count))) {
                while (reader.next(TIMEOUT) != null) {
                    records++;
                }
            }
        }
        return records;
    }

    static long tail(Client log, byte[] record, long endNs) throws Exception {
        long records = 0;
        try (var reader = log.read(Range.last(0).follow())) {
            reader.bounds(TIMEOUT);
            for (; System.nanoTime() - endNs < 0; records++) {
                log.append(record, TIMEOUT);
                reader.next(TIMEOUT);
            }
        }
        return records;
    }

    static long cpuNs() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos();
    }

    public static void main(String[] words) throws Exception {
        var loads = List.of("pipeline", "callers", "virtual", "stages", "read", "tail");
        if (words.length != 5 || !loads.contains(words[3])) {
            System.err.println("usage: JavaLoad CLUSTER.INI MILLISECONDS BYTES "
                + String.join("|", loads) + " COUNT");
            System.exit(2);
        }
        long lengthNs = Long.parseLong(words[1]) * 1_000_000;
        var record = new byte[Integer.parseInt(words[2])];
        int count = Integer.parseInt(words[4]);
        try (var log = Client.open(Settings.file(Path.of(words[0])))) {
            for (int round = 0; round <= WARM_UPS; round++) {
                long beginCpuNs = cpuNs();
                long beginNs = System.nanoTime();
                long records = switch (words[3]) {
                    case "pipeline" -> pipeline(log, record, count, beginNs + lengthNs);
                    case "callers" -> callers(log, record, count, beginNs + lengthNs, false);
                    case "virtual" -> callers(log, record, count, beginNs + lengthNs, true);
                    case "read" -> read(log, count, beginNs + lengthNs);
                    case "tail" -> tail(log, record, beginNs + lengthNs);
                    default -> stages(log, record, count, beginNs + lengthNs);
                };
                long ns = System.nanoTime() - beginNs;
                long usedNs = cpuNs() - beginCpuNs;
                if (round == WARM_UPS) {
                    System.out.println("{\"records\": " + records + ", \"ns\": " + ns
                        + ", \"client_cpu_ns\": " + usedNs + "}");
                }
            }
        }
    }
}
