"""The packages for Go and Java: their own tests, and the manual's steps with an installation.

The tests run with Debian's toolchains, and again with newer ones if PATH begins with those.
"""
import glob
import os
import re
import shutil
import zipfile
from pathlib import Path

import harness
from harness.installation import install
from harness.languages import ENGINE, JAR, Language, first_program
from harness.library import thole

JAVA_TESTS = ENGINE / "java/tests"
JAVA_PAGE = """
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import thole.*;
class Page {
    @interface Test {}
    static void assertEquals(Object wanted, Object got) {
        if (!wanted.equals(got)) throw new AssertionError(got);
    }
    %s
    public static void main(String[] words) throws Exception {
        new Page().anOrderComesBack();
        try (var log = Client.open(Settings.file(Path.of(words[0])))) {
            lead(log, List.of("order".getBytes()));
        }
    }
}
"""


class Toolchains(Language):
    def prefer_newer(self, tool):
        found = shutil.which(tool)
        if found is None or os.path.samefile(found, f"/usr/bin/{tool}"):
            self.skipTest(f"PATH has no other `{tool}` than Debian's")
        self.env["PATH"] = os.environ["PATH"]

    def install(self):
        """Returns the prefix. Only its libraries are found from now on."""
        install(self.path("root"), with_java=True)
        described, = glob.glob(self.path("root/**/libthole.pc"), recursive=True)
        prefix = self.path("root") + re.search("(?m)^prefix=(.*)", Path(described).read_text())[1]
        self.shell(f"sed -i 's|^prefix=.*|prefix={prefix}|' '{described}'")
        folder = Path(described).parent
        self.env.update(PKG_CONFIG_PATH=str(folder), LD_LIBRARY_PATH=str(folder.parent))
        os.mkdir(self.path("user"))
        made, _ = self.healthy(count=1)
        for path in made.path, made.keys_path:
            shutil.copy(path, self.path("user"))
        return prefix


class Go(Toolchains):
    def run_tests(self, flags):
        """Returns the names of those that have passed."""
        said = self.shell(f"go version && go test -count=1 -v {flags} ./...", cwd=ENGINE / "go")
        print(said.stdout)
        self.assertIn("--- PASS", said.stdout)
        return re.findall(r"--- PASS: Test(\w+)", said.stdout)

    @harness.part("ci")
    def test_deadlines_the_queue_and_close_keep_their_rules(self):
        names = ["ADeadlineWithdrawsOnlyItsUnsentRecord", "ASentRecordIsUnknownUntilItIsResolved",
                 "AFullQueueHoldsUpSendsUntilTheirDeadlineOrClose", "MisuseReturnsErrors",
                 "ACallerWithoutACPUHoldsUpNoOtherAnswer"]
        self.env["CGO_CFLAGS"] = "-O0"
        self.assertCountEqual(self.run_tests(f"-vet=off -run '{'|'.join(names)}'"), names)

    def test_its_tests_pass_with_the_race_detector(self):
        self.run_tests("-race")

    def test_its_tests_pass_with_a_newer_go(self):
        self.prefer_newer("go")
        self.run_tests("-race -short")

    def test_the_manuals_unit_test_passes_with_a_sandbox(self):
        page = Path(harness.REPOSITORY, "docs/coding/go.md").read_text()
        code, = [one for one in re.findall(r"(?s)```go\n(.*?)```", page) if "testing.T" in one]
        Path(self.path("main_test.go")).write_text(code)
        said = self.shell("go mod init user && go mod edit -replace "
                          'thole.example/thole="$SOURCE/engine/go" && go mod tidy && go test -v')
        self.assertIn("--- PASS", said.stdout)

    def get_from_git(self):
        self.install()
        shutil.copytree(ENGINE / "go", self.path("thole.git/engine/go"))
        self.shell("git init -b main && git add . && "
                   "git -c user.name=a -c user.email=a@b commit -m test", cwd="thole.git")
        page = Path(harness.REPOSITORY, "docs/coding/go.md").read_text()
        # git takes this folder for the manual's host.
        self.env.update(GOPRIVATE="git.example.com", GIT_ALLOW_PROTOCOL="file:https",
                        GIT_CONFIG_COUNT="1", GIT_CONFIG_VALUE_0="https://git.example.com",
                        GIT_CONFIG_KEY_0=f"url.{Path(self.folder).as_uri()}.insteadOf")
        Path(self.path("user/main.go")).write_text(first_program("go"))
        steps = " && ".join(["go mod init user", *re.findall(r"(?m)^    (go .*)", page)])
        self.assertEqual(self.shell(f"{steps} && go run .", cwd="user").stdout, "durable at 0\n")
        self.assertRegex(Path(self.path("user/go.sum")).read_text(), "^git.example.com/thole")
        self.shell("go mod tidy && go mod verify", cwd="user")
        self.assertIn("thole.Resolve(", self.shell("go doc thole", cwd="user").stdout)

    def test_the_manuals_program_gets_the_module_from_a_git_url(self):
        self.get_from_git()

    def test_a_newer_go_gets_the_module_from_a_git_url(self):
        self.prefer_newer("go")
        self.get_from_git()


class Java(Toolchains):
    def run_tests(self, name):
        """-Xcheck:jni prints its warnings among the results."""
        self.shell(f"javac -J-XX:TieredStopAtLevel=1 -cp '{JAR}' -sourcepath '{JAVA_TESTS}' -d . "
                   f"'{JAVA_TESTS}/{name}.java'")
        said = self.shell("java -version && java -Xcheck:jni --enable-native-access=ALL-UNNAMED "
                          f"-cp '{JAR}:.' Cases {name}")
        print(said.stderr, said.stdout)
        cases = re.findall(r"public void (\w+)", (JAVA_TESTS / f"{name}.java").read_text())
        self.assertEqual(said.stdout.splitlines(),
                         [f"passed: {case}" for case in sorted(cases)])

    def test_its_calls_pass_with_the_checks_of_jni(self):
        self.run_tests("Calls")

    def test_its_outages_pass_with_the_checks_of_jni(self):
        self.run_tests("Outages")

    def test_its_callers_pass_with_the_checks_of_jni(self):
        self.run_tests("Callers")

    def test_its_tests_pass_with_the_virtual_threads_of_a_newer_jdk(self):
        self.prefer_newer("java")
        self.run_tests("Calls")
        self.run_tests("Outages")
        self.run_tests("Callers")
        self.test_further_class_loaders_load_a_private_copy()

    def deploy(self, config, temporary, prefix=""):
        """Returns what each of three class loaders says."""
        return self.shell(f"{prefix} java -Xcheck:jni --enable-native-access=ALL-UNNAMED "
                          f"'-Djava.io.tmpdir={self.path(temporary)}' Deployments '{JAR}' "
                          f"'{config}'").stdout.splitlines()

    def assert_only_the_first_loads(self, said):
        self.assertRegex(said[0], r"^\d+$")
        self.assertEqual([bool(re.match("java.lang.UnsatisfiedLinkError: .*shared folder", line))
                          for line in said[1:]], [True, True], said)

    def test_further_class_loaders_load_a_private_copy(self):
        self.shell(f"javac -cp '{JAR}' -d . '{JAVA_TESTS}/Deployments.java' && "
                   "mkdir -m 1777 sticky && mkdir -m 777 open && mkdir -m 700 open/own")
        config = self.healthy(count=1)[0].path
        self.assertEqual(self.deploy(config, "sticky"), ["0", "1", "2"])
        self.assert_only_the_first_loads(self.deploy(config, "open/own"))
        self.assertEqual(os.listdir(self.path("sticky")) + os.listdir(self.path("open/own")), [])

    def test_a_folder_that_takes_no_copy_names_the_remedy(self):
        apart = " ".join(harness.OWN_MOUNTS)
        if self.shell(f"{apart} mount -t tmpfs none tmp || echo no").stdout:
            self.skipTest("cannot mount a tmpfs here")
        self.shell(f"javac -cp '{JAR}' -d . '{JAVA_TESTS}/Deployments.java'")
        config = self.healthy(count=1)[0].path
        for option in "ro", "noexec":
            mount = f"""{apart} sh -c 'mount -t tmpfs -o {option} none tmp && exec "$@"' sh"""
            self.assert_only_the_first_loads(self.deploy(config, "tmp", mount))

    def test_the_manuals_lock_and_unit_test_run(self):
        page = Path(harness.REPOSITORY, "docs/coding/java.md").read_text()
        methods = "".join(re.findall("(?s)```java\n((?:static|@Test).*?)```", page))
        Path(self.path("Page.java")).write_text(JAVA_PAGE % methods)
        made, _ = self.healthy(count=1)
        self.shell(f"java -cp '{JAR}' Page.java '{made.path}'")
        with thole.Client(made.path) as log:
            self.assertEqual([record.data for record in log.read(0)], [b"order"])

    def test_the_manuals_program_runs_with_the_installed_jar(self):
        jar = Path(self.install(), "share/java/thole.jar")
        Path(self.path("user/Hello.java")).write_text(first_program("java"))
        library, = glob.glob(self.path("root/**/libthole-jni.so"), recursive=True)
        with zipfile.ZipFile(jar) as content:
            self.assertEqual(self.path("root") + content.read("thole/installed-library").decode(),
                             library)
            self.assertIn(f"<version>{thole.version()}<",
                          content.read("META-INF/maven/thole/thole/pom.xml").decode())
        said = self.shell(f"java '-Djava.library.path={Path(library).parent}' -p '{jar}' "
                          "--add-modules thole --enable-native-access=thole Hello.java", cwd="user")
        self.assertEqual(said.stdout, "durable at 0\n")


if __name__ == "__main__":
    harness.main()
