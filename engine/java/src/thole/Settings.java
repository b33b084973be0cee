package thole;

import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;

/**
 * Describes a client. Settings are immutable: each method returns a changed copy.
 *
 * <pre>{@code Settings.file(Path.of("cluster.ini")).session("orders")}</pre>
 */
public final class Settings {
    /** When an append returns its offset. */
    public enum Ack {
        /** When a majority of the voters have the record on disk. This is the default. */
        DURABLE,
        /**
         * Also when every voter has the record in memory. The record is lost if a majority of them
         * fail before their writes end. A flush and a close wait until it is durable.
         */
        EARLY
    }

    /** Whether the client compares repeated records with the log. See {@link Settings#first}. */
    public enum Repeats {
        /** A difference stops the session with {@link Reason#DIFFERS}. This is the default. */
        CHECK,
        /** Another name of {@link #CHECK}. */
        CHECK_RECOVERED,
        /** It compares nothing, and the log keeps the stored record. */
        ACCEPT
    }

    /** Only change() writes it, before a final field publishes it. */
    private static final class Fields implements Cloneable {
        String config = "";
        String addresses = "";
        String session = "";
        String key = "";
        String net = "";
        long cluster;
        long first;
        long memoryBytes;
        long queueBytes = 32 << 20;
        long group;
        long groupCount;
        Ack ack = Ack.DURABLE;
        Repeats repeats = Repeats.CHECK;

        Fields copy() {
            try {
                return (Fields) clone();
            } catch (CloneNotSupportedException impossible) {
                throw new AssertionError(impossible);
            }
        }
    }

    private static final Settings DEFAULTS = new Settings(new Fields());

    private final Fields fields;

    private Settings(Fields fields) {
        this.fields = fields;
    }

    /**
     * {@return settings for the cluster of a configuration file}
     *
     * @param config the path of the file
     */
    public static Settings file(Path config) {
        return DEFAULTS.change(it -> it.config = Values.text(config.toString(), "config"));
    }

    /**
     * {@return settings for a cluster without a configuration file}
     *
     * @param cluster the id of the cluster, as an unsigned number
     * @param addresses those of the nodes 1, 2 and so on as HOST:PORT, or else as NODE=HOST:PORT
     */
    public static Settings addresses(long cluster, String... addresses) {
        return DEFAULTS.change(it -> {
            it.cluster = cluster;
            it.addresses = Values.text(String.join(",", List.of(addresses)), "addresses");
        });
    }

    /**
     * {@return a copy with a named session} A later client with this name continues its sequence
     * numbers, and fences this client.
     *
     * @param name 1 to 40 bytes in UTF-8
     */
    public Settings session(String name) {
        return change(it -> it.session = Values.text(name, "name"));
    }

    /**
     * {@return a copy whose first append has this sequence number} With it a restarted program
     * repeats its records: those that the log has get their old offsets, and the others are
     * appended. Until {@link Client#reopen} the client withdraws no record, because the next one
     * would take its number.
     *
     * <p>A trimmed repeat succeeds if the log still has a later record of the session. Unless the
     * repeat of such a record matches, a later append, a flush or the close fails.
     *
     * @param sequence 1 or more
     */
    public Settings first(long sequence) {
        if (sequence < 1) {
            throw new IllegalArgumentException("sequence numbers start at 1");
        }
        return change(it -> it.first = sequence);
    }

    /**
     * {@return a copy with this check of repeated records}
     *
     * @param repeats whether to compare them
     */
    public Settings repeats(Repeats repeats) {
        return change(it -> it.repeats = Objects.requireNonNull(repeats, "repeats"));
    }

    /**
     * {@return a copy with this kind of acknowledgement}
     *
     * @param ack when an append returns
     */
    public Settings ack(Ack ack) {
        return change(it -> it.ack = Objects.requireNonNull(ack, "ack"));
    }

    /**
     * {@return a copy with a key} Without one the client reads the file that the variable
     * THOLE_KEYS or the configuration names, or else cluster.keys beside the configuration.
     *
     * @param key the text of a key file
     */
    public Settings key(String key) {
        return change(it -> it.key = Values.text(key, "key"));
    }

    /**
     * {@return a copy for one group of a cluster with several}
     *
     * @param group from 0, which is the default
     */
    public Settings group(int group) {
        return change(it -> it.group = Values.notNegative(group, "group"));
    }

    /**
     * {@return a copy that checks the number of groups} If the cluster has another number, now or
     * later, calls fail with {@link Reason#DENIED}.
     *
     * @param count what the program has passed to {@link Client#groupOfKey}
     */
    public Settings groupCount(int count) {
        return change(it -> it.groupCount = Values.notNegative(count, "count"));
    }

    /**
     * {@return a copy with this network port} The default is the variable THOLE_NET, else "udp".
     *
     * @param port as in thole.h
     */
    public Settings net(String port) {
        return change(it -> it.net = Values.text(port, "port"));
    }

    /**
     * {@return a copy with this limit on the appends without an outcome} Each record counts with
     * about 256 bytes more than its length. Further appends wait for room.
     *
     * @param bytes the limit, which is 32 MiB by default
     */
    public Settings queueBytes(long bytes) {
        return change(it -> it.queueBytes = Values.notNegative(bytes, "bytes"));
    }

    /**
     * {@return a copy with this limit on the memory of libthole, which the queue feeds}
     *
     * @param bytes the limit, which is 16 MiB by default
     */
    public Settings memoryBytes(long bytes) {
        return change(it -> it.memoryBytes = Values.notNegative(bytes, "bytes"));
    }

    private Settings change(Consumer<Fields> change) {
        Fields copy = fields.copy();
        change.accept(copy);
        return new Settings(copy);
    }

    long firstSequence() {
        return fields.first;
    }

    long queueLimit() {
        return fields.queueBytes;
    }

    /** Returns the handle of a client of libthole. */
    long open() throws TholeException {
        Fields it = fields;
        long repeats = switch (it.repeats) {
            case CHECK_RECOVERED -> 0;
            case CHECK -> 1;
            case ACCEPT -> 2;
        };
        long ack = it.ack == Ack.EARLY ? 1 : 0;
        long[] numbers = {it.cluster, it.memoryBytes, it.group, it.groupCount, ack, repeats};
        byte[] texts = Values.encode(it.config, it.addresses, it.session, it.key, it.net);
        byte[] why = new byte[Native.ERROR_BYTES];
        long client = Native.open(texts, numbers, why);
        if (client < 0) {
            boolean isKnown = client == -Native.EINVAL || client == -Native.ENOTSUP;
            Reason reason = isKnown ? Reason.ofErrno(-client) : Reason.OTHER;
            throw new Failure(reason, Values.message(why)).toException();
        }
        return client;
    }
}
