import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import thole.Client;
import thole.LogRecord;
import thole.Range;
import thole.Settings;
import thole.TholeException;

/** The program of test_language_defaults.py for Java. */
final class Defaults {
    private static final Duration PATIENCE = Duration.ofSeconds(1);
    private static final Duration LONG = Duration.ofHours(1);

    private Defaults() {}

    private static void read(Settings settings, List<String> words) throws TholeException {
        Range range = Range.all().node(Integer.parseInt(words.get(0)));
        for (String word : words) {
            range = switch (word) {
                case "stale" -> range.stale();
                case "accept_trimmed" -> range.acceptTrimmed();
                case "linearizable" -> range.linearizable();
                case "follow" -> range.follow();
                case "since" -> range.since(Instant.now().minus(LONG));
                default -> range;
            };
        }
        Duration timeout = words.contains("hasty") ? PATIENCE : LONG;
        try (var log = Client.open(settings); var reader = log.read(range)) {
            for (LogRecord record; (record = reader.next(timeout)) != null;) {
                System.out.println(record.offset());
            }
        }
    }

    private static void write(Settings given, List<String> words) throws TholeException {
        Settings settings = given.session(words.get(0)).first(Long.parseLong(words.get(3)));
        String repeats = words.get(2).toUpperCase(Locale.ROOT);
        if (!repeats.equals("DEFAULT")) {
            settings = settings.repeats(Settings.Repeats.valueOf(repeats));
        }
        boolean isSingle = words.get(1).equals("single");
        try (var log = Client.open(settings)) {
            for (String word : words.subList(4, words.size())) {
                if (isSingle) {
                    log.append(word.getBytes(), LONG);
                } else {
                    log.send(word.getBytes(), LONG);
                }
            }
            if (!isSingle) {
                log.flush(LONG);
            }
        }
    }

    public static void main(String[] arguments) {
        Settings settings = Settings.file(Path.of(arguments[1]));
        List<String> words = List.of(arguments).subList(2, arguments.length);
        try {
            if (arguments[0].equals("read")) {
                read(settings, words);
            } else {
                write(settings, words);
            }
        } catch (TholeException error) {
            System.err.println(error.getMessage());
            System.exit(1);
        }
    }
}
