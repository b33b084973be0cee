// Threads.java: many threads append through one client, so that their records share commits. JAR is
// the path of thole.jar.
//
//     javac -cp "$JAR" Threads.java
//     java --enable-native-access=ALL-UNNAMED -cp "$JAR:." Threads CONFIG THREADS COUNT
//
// It prints OFFSET RECORD for each acknowledged record, and waits through any outage. A thread ends
// at a record that is refused or unknown, and names it on stderr. The program then exits with 1.
import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.concurrent.FutureTask;
import thole.Client;
import thole.RefusedException;
import thole.Settings;
import thole.TholeException;
import thole.UnknownOutcomeException;

final class Threads {
    private static final Duration FOREVER = ChronoUnit.FOREVER.getDuration();

    static boolean writeRecords(Client log, int thread, int count) {
        for (int i = 0; i < count; i++) {
            String record = thread + "-" + i;
            try {
                System.out.println(log.append(record.getBytes(UTF_8), FOREVER) + " " + record);
            } catch (UnknownOutcomeException error) { // Another attempt could duplicate it.
                return fail("record " + record + " is unknown: " + error.getMessage());
            } catch (RefusedException error) {
                return fail("record " + record + " is refused: " + error.getMessage());
            }
        }
        return true;
    }

    static boolean run(Path config, int threads, int count) throws Exception {
        try (var log = Client.open(Settings.file(config))) {
            var results = new ArrayList<FutureTask<Boolean>>();
            for (int i = 0; i < threads; i++) {
                int thread = i;
                results.add(new FutureTask<>(() -> writeRecords(log, thread, count)));
                new Thread(results.get(i)).start();
            }
            boolean succeeds = true;
            for (var result : results) {
                succeeds &= result.get();
            }
            return succeeds;
        } catch (TholeException error) {
            return fail(error.getMessage());
        }
    }

    static boolean fail(String message) {
        System.err.println("threads: " + message);
        return false;
    }

    public static void main(String[] words) throws Exception {
        if (words.length != 3 || !words[1].matches("\\d{1,9}") || !words[2].matches("\\d{1,9}")) {
            System.err.println("usage: Threads CONFIG THREADS COUNT");
            System.exit(2);
        }
        int threads = Integer.parseInt(words[1]);
        System.exit(run(Path.of(words[0]), threads, Integer.parseInt(words[2])) ? 0 : 1);
    }
}
