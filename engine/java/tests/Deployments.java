import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.function.Function;
import thole.Client;
import thole.Settings;
import thole.TholeException;

/** {@code Deployments JAR CONFIG} deploys an application three times, as a server does. */
final class Deployments {
    /** Only the class loaders of the deployments find the jar. */
    public static final class Application implements Function<String, Object> {
        @Override
        public Object apply(String config) {
            try (var log = Client.open(Settings.file(Path.of(config)))) {
                return log.append(new byte[0], Duration.ofMinutes(2));
            } catch (TholeException | UnsatisfiedLinkError error) {
                return error;
            }
        }
    }

    @SuppressWarnings("unchecked")
    public static void main(String[] words) throws Exception {
        URL[] path = {Path.of(words[0]).toUri().toURL(), Path.of("").toUri().toURL()};
        var loaders = new ArrayList<ClassLoader>(); // None may be collected.
        for (int i = 0; i < 3; i++) {
            loaders.add(new URLClassLoader(path, ClassLoader.getPlatformClassLoader()));
            var type = loaders.get(i).loadClass("Deployments$Application");
            var application = (Function<String, Object>) type.getConstructor().newInstance();
            System.out.println(application.apply(words[1]));
        }
    }
}
