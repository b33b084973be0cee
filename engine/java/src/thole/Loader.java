package thole;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;

/** Loads libthole-jni. The JVM binds a library to one class loader, so further ones get a copy. */
@SuppressWarnings("restricted")
final class Loader {
    /** Only the message tells this failure from others, and names the file. */
    private static final Pattern TAKEN =
        Pattern.compile("Native Library (.+) (?:already|is being) loaded in another classloader");

    private static final int SHARED = 0022; // S_IWGRP and S_IWOTH
    private static final int STICKY = 01000;

    private Loader() {}

    static void load() {
        try {
            loadOrCopy(() -> System.loadLibrary("thole-jni"));
        } catch (UnsatisfiedLinkError missing) {
            // Only Debian's own JDK searches Debian's folder for such libraries.
            try (InputStream name = Loader.class.getResourceAsStream("installed-library")) {
                String library =
                    name == null ? null : new String(name.readAllBytes(), StandardCharsets.UTF_8);
                boolean wasFound = missing.getCause() != null;
                if (wasFound || library == null || !Files.exists(Path.of(library))) {
                    throw missing;
                }
                loadOrCopy(() -> System.load(library));
            } catch (IOException unreadable) {
                missing.addSuppressed(unreadable);
                throw missing;
            }
        }
    }

    private static void loadOrCopy(Runnable load) {
        try {
            load.run();
        } catch (UnsatisfiedLinkError failed) {
            var taken = TAKEN.matcher(String.valueOf(failed.getMessage()));
            if (!taken.matches()) {
                throw failed;
            }
            try {
                loadCopy(Path.of(taken.group(1)));
            } catch (IOException | UnsatisfiedLinkError cause) {
                var error = new UnsatisfiedLinkError("another class loader has libthole-jni, and a "
                    + "copy cannot be loaded (" + cause + "). Move thole.jar into the server's "
                    + "shared folder, or set java.io.tmpdir to a private folder without noexec");
                error.initCause(cause);
                throw error;
            }
        }
    }

    /** The copy shares the libthole that is loaded already. */
    private static void loadCopy(Path library) throws IOException {
        Path folder = Files.createTempDirectory("thole").toRealPath(); // Its mode is 0700.
        Path copy = folder.resolve(library.getFileName());
        try {
            Object user = Files.getAttribute(folder, "unix:uid");
            for (Path above = folder; above != null; above = above.getParent()) {
                Object owner = Files.getAttribute(above, "unix:uid");
                int mode = (int) Files.getAttribute(above, "unix:mode");
                boolean isOpen = (mode & SHARED) != 0 && (mode & STICKY) == 0;
                if (isOpen || !(owner.equals(user) || owner.equals(0))) {
                    throw new IOException("another user could replace files below " + above);
                }
            }
            System.load(Files.copy(library, copy).toString());
        } finally {
            Files.deleteIfExists(copy);
            Files.delete(folder);
        }
    }
}
