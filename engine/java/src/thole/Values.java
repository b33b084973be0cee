package thole;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;

/** Checks the arguments of callers, and converts values for libthole. */
final class Values {
    /** About 146 years, so that a sum with System.nanoTime() cannot wrap twice. */
    static final long ENDLESS_NS = Long.MAX_VALUE / 2;

    private static final Instant LATEST = Instant.EPOCH.plusNanos(Long.MAX_VALUE);

    private Values() {}

    static long notNegative(long value, String name) {
        if (value < 0) {
            throw new IllegalArgumentException(name + " is negative: " + value);
        }
        return value;
    }

    static String text(String text, String name) {
        if (Objects.requireNonNull(text, name).isEmpty() || text.indexOf(0) >= 0) {
            throw new IllegalArgumentException(name + " is empty, or contains a zero character");
        }
        return text;
    }

    /** Returns a name for a message, without its control characters. */
    static String shown(String name) {
        return "`" + name.replaceAll("\\p{Cc}", "?") + "`";
    }

    /** Each text ends with a zero byte. */
    static byte[] encode(String... texts) {
        return (String.join("\0", texts) + '\0').getBytes(StandardCharsets.UTF_8);
    }

    /** It gives the remedies in a message of libthole the names of this package. */
    static String message(byte[] text) {
        return new String(text, StandardCharsets.UTF_8).replace("\0", "")
            .replace("thole_reopen()", "reopen()").replace("thole_flush()", "flush()")
            .replace("thole_lock()", "lock()").replace("thole_unlock()", "unlock()")
            .replace("thole_set_first()", "Settings.first()")
            .replace("settings.memory_bytes", "Settings.memoryBytes()")
            .replace("settings.session", "Settings.session()")
            .replace("range.stale", "Range.stale()").replace("range.node", "Range.node()")
            .replace("range.accept_trimmed", "Range.acceptTrimmed()")
            .replace("range.linearizable", "Range.linearizable()")
            .replace("THOLE_REPEATS_ACCEPT", "Repeats.ACCEPT");
    }

    static long nanos(Duration timeout) {
        if (Objects.requireNonNull(timeout, "timeout").isNegative()) {
            return 0;
        }
        return timeout.getSeconds() >= ENDLESS_NS / 1_000_000_000 ? ENDLESS_NS : timeout.toNanos();
    }

    static long nanos(Instant time) {
        if (time.isBefore(Instant.EPOCH)) {
            return 0;
        }
        return Duration.between(Instant.EPOCH, time.isAfter(LATEST) ? LATEST : time).toNanos();
    }
}
