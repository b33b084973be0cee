"""What `meson install` lays down: completion that knows every option, and a service that starts."""
import configparser
import errno
import glob
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import unittest

import harness
from harness import BUILD, thole
from harness.commands import CommandCase, is_optimized_at_link_time
from harness.help_texts import commands, flags
from harness.installation import install

VERSION = "0.10.0"
SONAME = "libthole.so.0"
DPDK_SONAME = "libthole-dpdk.so.0"
SHELLS = {"bash": "share/bash-completion/completions/thole",
          "zsh": "share/zsh/site-functions/_thole",
          "fish": "share/fish/vendor_completions.d/thole.fish"}
TRY = """
source "$1"
while read -r line; do
    eval "COMP_WORDS=($line)"
    COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
    COMPREPLY=()
    _thole </dev/null
    echo "${COMPREPLY[*]}"
done
"""


def options(command):
    """The long options that a command's --help shows: name -> whether it has a value."""
    return {flag[2:]: value != "" for flag, (_, value) in flags(command).items()}


def offered(script, lines):
    """What bash offers for the last word of each of these lines: line -> words."""
    done = subprocess.run(["bash", "--norc", "-c", TRY, "try", script], text=True,
                          input="".join(shlex.join(line) + "\n" for line in lines),
                          capture_output=True, check=True, timeout=600)
    return {line: set(words.split())
            for line, words in zip(lines, done.stdout.splitlines(), strict=True)}


class Scripts(CommandCase):
    def script(self, shell):
        done = thole("completion", shell)
        self.assert_exit(done, 0)
        path = self.path("thole." + shell)
        with open(path, "w", encoding="utf-8") as out:
            out.write(done.stdout)
        return path


@harness.part("tools")
class Shells(Scripts):
    def test_shells_can_read_their_scripts(self):
        missing = [shell for shell in SHELLS if not shutil.which(shell)]
        for shell in SHELLS:
            if shell not in missing:
                subprocess.run([shell, "-n", self.script(shell)], check=True, timeout=60)
        if missing:
            self.skipTest(f"read by bash alone; not installed: {', '.join(missing)}")


class Completion(Scripts):
    @classmethod
    def setUpClass(cls):
        """The cases run in one process, which asks each command for its help once."""
        commands()

    def test_bash_offers_every_command_and_every_option_of_its_help(self):
        script = self.script("bash")
        names = commands()
        self.assertLessEqual({"start", "bench sweep", "bench failover", "report", "compare"},
                             set(names))
        lines = [("thole", ""), *(("thole", *name.split(), "-") for name in names),
                 *{("thole", name.split()[0], "") for name in names if " " in name}]
        found = offered(script, lines)
        self.assertEqual(found["thole", ""], {name.split()[0] for name in names} | {"--help"})
        for name in names:
            words = ["thole", *name.split()]
            if len(words) > 2:
                self.assertIn(words[2], found[(*words[:2], "")])
            wanted = {"--" + option for option in options(name)}
            self.assertIn("--help", wanted)
            self.assertEqual({word for word in found[(*words, "-")]
                              if word.startswith("--")}, wanted, name)

    def test_bash_offers_no_option_as_a_value(self):
        lines = [("thole", *name.split(), "--" + option, "") for name in commands()
                 for option, has_value in options(name).items() if has_value]
        for line, found in offered(self.script("bash"), lines).items():
            self.assertEqual(found, set(), line)

    def test_zsh_and_fish_know_the_options_of_every_help(self):
        with open(self.script("zsh"), encoding="utf-8") as file:
            zsh = file.read()
        with open(self.script("fish"), encoding="utf-8") as file:
            fish = file.read()
        for name in commands():
            wanted = options(name)
            part = zsh.split(f"    '{name}')\n")[1].split("        ;;\n")[0]
            self.assertEqual(dict(re.findall(r"^ +'--([a-z-]+)(=?)\[", part, re.M)),
                             {option: "=" * value for option, value in wanted.items()}, name)
            lines = re.findall(rf"'__thole_within \"{name}\"' -l ([a-z-]+)(.*?) -d '", fish)
            self.assertEqual({option: " -x" in rest or " -r" in rest for option, rest in lines},
                             wanted, name)

    def test_another_shell_exits_2(self):
        for arguments in [[], ["csh"], ["bash", "zsh"]]:
            done = thole("completion", *arguments)
            self.assert_exit(done, 2)
            self.assertEqual(done.stdout, "")


class Installation(CommandCase):
    """Installed once, in the scratch folder `root`, which stands for the root."""

    @classmethod
    def setUpClass(cls):
        cls.root = harness.scratch_folder(cls.addClassCleanup)
        install(cls.root)
        with open(os.path.join(BUILD, "meson-info", "intro-buildoptions.json"),
                  encoding="utf-8") as file:
            prefix = next(option["value"] for option in json.load(file)
                          if option["name"] == "prefix")
        cls.prefix = cls.root + prefix

    def service(self, name="thole@.service"):
        return os.path.join(self.prefix, "lib", "systemd", "system", name)


@harness.part("tools")
class Service(Installation):
    @unittest.skipUnless(shutil.which("systemd-analyze"), "systemd-analyze is not installed")
    def test_systemd_finds_no_fault_in_the_services(self):
        self.verify("thole@.service")
        self.verify("thole-metrics.service")
        self.verify("thole-archive.service")

    def verify(self, name):
        # The program stands in the scratch folder and not where the service will look for it.
        with open(self.service(name), encoding="utf-8") as file:
            text = file.read()
        begin = f"ExecStart={self.prefix[len(self.root):]}/"
        self.assertIn(begin, text)
        path = self.path(name)
        with open(path, "w", encoding="utf-8") as out:
            out.write(text.replace(begin, f"ExecStart={self.prefix}/"))
        done = subprocess.run(["systemd-analyze", "verify", "--man=no", path], text=True,
                              capture_output=True, check=False, timeout=60)
        self.assertEqual((done.returncode, done.stderr), (0, ""))


class Installed(Installation):
    def test_completions_lie_where_shells_look(self):
        for shell, place in SHELLS.items():
            with open(os.path.join(self.prefix, place), encoding="utf-8") as file:
                self.assertEqual(file.read(), thole("completion", shell).stdout)

    def test_a_manual_page_has_every_option_of_every_command(self):
        for name in commands():
            page = os.path.join(self.prefix, "share", "man", "man1", f"thole-{name.split()[0]}.1")
            with open(page, encoding="utf-8") as file:
                shown = file.read().replace("\\-", "-")
            for option in options(name):
                self.assertIn(f"--{option}", shown, name)

    def test_the_manual_page_of_the_program_lists_the_commands_under_their_tasks(self):
        with open(os.path.join(self.prefix, "share", "man", "man1", "thole.1"),
                  encoding="utf-8") as file:
            shown = file.read().replace("\\-", "-")
        self.assertEqual(re.findall(r"^\\fBthole ([a-z -]+)\\fP$", shown, re.M), commands())
        self.assertEqual(re.findall(r'^\.SS "(.*)"$', shown, re.M),
                         re.findall(r"\n\n(\w.*):\n  (?!thole)", thole("--help").stdout))

    def test_the_manual_page_of_a_sweep_keeps_its_options_under_their_headings(self):
        with open(os.path.join(self.prefix, "share", "man", "man1", "thole-bench.1"),
                  encoding="utf-8") as file:
            self.assertRegex(file.read(), r"\n\.PP\nWhat is measured, .*:\n\.TP\n")

    def test_the_workloads_are_installed_for_users_to_copy(self):
        folder = os.path.join(self.prefix, "share", "thole", "workloads")
        self.assertEqual(sorted(os.listdir(folder)),
                         ["latency.ini", "steady.ini", "throughput.ini"])

    def test_the_alert_rules_and_the_dashboard_are_installed(self):
        folder = os.path.join(self.prefix, "share", "thole", "monitoring")
        self.assertEqual(sorted(os.listdir(folder)), ["alerts.yml", "dashboard.json"])

    def test_the_systems_python_looks_where_its_module_lies(self):
        found = [os.path.dirname(folder[len(self.root):])
                 for folder, _, names in os.walk(self.root) if "py.typed" in names]
        looked = subprocess.run(["/usr/bin/python3", "-c", "import sys; print(*sys.path)"],
                                text=True, capture_output=True, check=True, timeout=60).stdout
        self.assertEqual(len(found), 1)
        self.assertIn(found[0], looked.split())

    def test_the_dissector_of_the_tree_is_installed(self):
        with open(os.path.join(self.prefix, "share", "thole", "thole.lua"),
                  encoding="utf-8") as file:
            installed = file.read()
        with open(os.path.join(harness.REPOSITORY, "net", "thole.lua"), encoding="utf-8") as file:
            self.assertEqual(installed, file.read())

    def test_the_installed_program_runs(self):
        done = subprocess.run([os.path.join(self.prefix, "bin", "thole"), "version"], text=True,
                              capture_output=True, check=True, timeout=60)
        self.assertEqual(done.stdout, thole("version").stdout)

    def test_every_part_tells_the_version_and_the_soname_stays(self):
        def printed(*command, **env):
            return subprocess.run(command, env={**os.environ, **env}, text=True, check=True,
                                  capture_output=True, timeout=60).stdout

        def installed(name):
            found = glob.glob(os.path.join(glob.escape(self.root), "**", name), recursive=True)
            self.assertTrue(found, name)
            return found
        self.assertEqual(thole("version").stdout.splitlines()[0], f"thole {VERSION}")
        self.assertEqual(self.object_of(thole("version", "--json"))["version"], VERSION)
        library = installed(SONAME)[0]
        self.assertEqual(os.readlink(library), f"libthole.so.{VERSION}")
        self.assertEqual(installed(DPDK_SONAME), [library.replace(SONAME, DPDK_SONAME)])
        self.assertIn(f"soname: [{SONAME}]", printed("readelf", "-d", library, LC_ALL="C"))
        self.assertEqual(printed(sys.executable, "-c", "import thole; print(thole.version())",
                                 PYTHONPATH=installed("py.typed")[0].removesuffix("thole/py.typed"),
                                 THOLE_LIBRARY=library), VERSION + "\n")
        self.assertEqual(printed("pkg-config", "--modversion", installed("libthole.pc")[0]),
                         VERSION + "\n")
        for page in installed("thole*.[15]"):
            with open(page, encoding="utf-8") as file:
                self.assertRegex(file.read(), rf'\n\.TH .* "thole {re.escape(VERSION)}" ', page)
        with open(os.path.join(harness.REPOSITORY, "docs", "reference", "changelog.md"),
                  encoding="utf-8") as file:
            self.assertEqual(re.search(r"^## (\d\S*)$", file.read(), re.M)[1], VERSION)

    def test_the_service_does_not_repeat_what_cannot_succeed(self):
        service = configparser.ConfigParser(interpolation=None, strict=False)
        service.optionxform = str
        service.read(self.service(), encoding="utf-8")
        prevented = service["Service"]["RestartPreventExitStatus"].split()
        self.assertEqual(service["Service"]["Restart"], "on-failure")
        config = self.configuration()
        keyless = thole("start", "-c", config, "--node", "1")
        thole("key", "new", "nodes", "node", "-o", pathlib.Path(config).with_name("cluster.keys"))
        unformatted = thole("start", "-c", config, "--node", "1")
        misnamed = thole("start", "-c", config, "--node", "9")
        failures = [keyless, unformatted, misnamed]
        self.assertEqual([done.returncode for done in failures], [2, 3, 2])
        for done in failures:
            self.assertIn(str(done.returncode), prevented)
        self.assertNotIn("5", prevented)


class Program(CommandCase):
    def test_gcc_optimizes_it_and_the_library_at_link_time(self):
        with open(os.path.join(BUILD, "meson-info", "intro-buildoptions.json"), "rb") as file:
            chosen = {option["name"]: option["value"] for option in json.load(file)}
        compiler = self.object_of(thole("version", "--json"))["compiler"].split()[0]
        if chosen["b_lto"]:
            self.skipTest("the user has asked for link-time optimization")
        as_shipped = (compiler == "gcc" and chosen["optimization"] in ("2", "3")
                      and chosen["b_sanitize"] == "none")
        for program in harness.THOLE, os.path.join(Library.FOLDER, SONAME):
            self.assertEqual(is_optimized_at_link_time(program), as_shipped, program)


class Library(CommandCase):
    """The client library beside the program in the build folder."""

    FOLDER = os.path.join(BUILD, "engine", "client")
    SHARED = os.path.join(FOLDER, "libthole.so")
    STATIC = os.path.join(FOLDER, "libthole.a")

    def run_tool(self, *command):
        return subprocess.run(command, text=True, capture_output=True, check=True,
                              timeout=60).stdout

    def test_nothing_but_what_the_header_declares_can_be_seen(self):
        code = ""
        for name in "thole.h", "thole_callers.h":
            header = os.path.join(harness.REPOSITORY, "engine", "client", name)
            with open(header, encoding="utf-8") as file:
                code += re.sub(r"/\*.*?\*/", "", file.read(), flags=re.S)
        declared = set(re.findall(r"\b(thole_[a-z_]+)\(", code))
        self.assertGreater(len(declared), 20)
        for library, how in [(self.SHARED, ["-D"]), (self.STATIC, ["-g"])]:
            shown = self.run_tool("nm", *how, "--defined-only", "--format=posix", library)
            found = {line.split()[0] for line in shown.splitlines() if len(line.split()) > 2}
            self.assertEqual(found, declared, library)

    def test_neither_dpdk_nor_liburing_is_behind_it(self):
        behind = re.findall(r"^\s*(\S+?)\.so", self.run_tool("ldd", self.SHARED), re.M)
        self.assertLessEqual({os.path.basename(name) for name in behind},
                             {"libisal", "libc", "linux-vdso", "ld-linux-x86-64"})
        wanted = self.run_tool("nm", "-u", "--format=posix", self.STATIC)
        self.assertNotRegex(wanted, r"\b(rte|io_uring)_")

    def test_the_library_for_dpdk_ports_shows_only_its_entry(self):
        shown = self.run_tool("nm", "-D", "--defined-only", "--format=just-symbols",
                              os.path.join(self.FOLDER, DPDK_SONAME))
        self.assertEqual(shown.split(), ["thole_dpdk_library"])

    def test_it_makes_no_threads_handles_no_signals_and_has_no_state_of_its_own(self):
        """A wait that polls blocks signals. test_client_wait.c checks that it restores the mask."""
        wanted = set(self.run_tool("nm", "-u", "--format=posix", self.STATIC).split())
        self.assertIn("recvmmsg", wanted)
        self.assertEqual(wanted & {"pthread_create", "fork", "signal", "sigaction", "atexit",
                                   "setlocale", "putenv"}, set())
        sections = dict(re.findall(r"^(\.\w+) +(\d+)", self.run_tool("size", "-A", self.STATIC),
                                   re.M))
        self.assertEqual(sections[".data"], "0")
        symbols = self.run_tool("nm", "--format=posix", self.STATIC)
        self.assertEqual(re.findall(r"^(\w+)\S* [bB] ", symbols, re.M), [])


@harness.part("tools")
class Source(CommandCase):
    """The source tree for a program that wants the client library alone."""

    def meson(self, folder, *arguments):
        done = subprocess.run(["meson", "setup", folder, *arguments], cwd=self.folder, text=True,
                              capture_output=True, check=False, timeout=120)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def introspect(self, folder, what):
        with open(self.path(folder, "meson-info", f"intro-{what}.json"), encoding="utf-8") as file:
            return json.load(file)

    def repository(self):
        """A git repository of this tree, as it is now."""
        path = self.path("thole.git")
        names = ["engine", "net", "storage", "meson.build", "meson_options.txt"]
        git = ["git", "--git-dir", path, "--work-tree", harness.REPOSITORY, "-c", "user.name=test",
               "-c", "user.email=test@localhost"]
        for command in [["init", "--quiet"], ["add", *names], ["commit", "--quiet", "-m", "test"]]:
            subprocess.run([*git, *command], cwd=harness.REPOSITORY, check=True, timeout=60)
        return path

    def test_client_only_needs_the_libraries_of_a_client(self):
        self.meson("build", harness.REPOSITORY, "-Dclient_only=true", "-Djava=disabled")
        self.assertEqual({found["name"] for found in self.introspect("build", "dependencies")},
                         {"libisal"})
        installed = {os.path.basename(path)
                     for path in self.introspect("build", "installed").values()}
        self.assertEqual(installed, {f"libthole.so.{VERSION}", SONAME, "libthole.so",
                                     "libthole.a", "libthole.pc", "thole.h", "thole",
                                     "thole_callers.h",
                                     "thole-config.cmake", "thole-config-version.cmake",
                                     "example.c", "example_kv.c", "example_kv.py",
                                     "example_service.py", "sequencer.go",
                                     "threads.cpp", "threads.go", "Threads.java"})

    def test_a_client_needs_libsodium_unless_its_user_turns_keys_off(self):
        pathlib.Path(self.path("sodium.h")).write_text("#error missing\n")
        pathlib.Path(self.path("hide.ini")).write_text(
            f"[built-in options]\nc_args = ['-I{self.folder}']\n")
        common = [harness.REPOSITORY, "-Dclient_only=true", "--native-file=hide.ini"]
        with self.assertRaisesRegex(AssertionError, "libsodium-dev.*-Dlibsodium=disabled"):
            self.meson("refused", *common)
        self.meson("build", *common, "-Dlibsodium=disabled")

    def test_a_client_without_libsodium_refuses_keys(self):
        self.meson("build", harness.REPOSITORY, "-Dclient_only=true", "-Dlibsodium=disabled",
                   "-Djava=disabled", "--buildtype=plain")
        subprocess.run(["ninja", "-C", self.path("build")], check=True, capture_output=True,
                       timeout=200)
        program = ("import thole\n"
                   "log = thole.Client(addresses='127.0.0.1:1', cluster=1)\n"
                   f"log.set_key('a writer {'5a' * 32}')\n")
        done = subprocess.run(
            [sys.executable, "-B", "-c", program], text=True, capture_output=True, check=False,
            timeout=60, env={"PYTHONPATH": os.path.join(harness.REPOSITORY, "engine", "python"),
                             "THOLE_LIBRARY": self.path("build", "engine", "client", SONAME)})
        self.assertRegex(done.stderr, f"Errno {errno.ENOTSUP}.*without libsodium")

    def test_the_static_library_has_its_code_if_gcc_optimizes_at_link_time(self):
        with open(self.path("gcc.ini"), "w", encoding="ascii") as out:
            out.write("[binaries]\nc = 'gcc'\n")
        self.meson("build", harness.REPOSITORY, "--native-file=gcc.ini", "-Dclient_only=true",
                   "-Db_lto=true", "--buildtype=plain")
        library = os.path.relpath(Library.STATIC, BUILD)
        subprocess.run(["ninja", "-C", self.path("build"), library], check=True,
                       capture_output=True, timeout=200)
        names = subprocess.run(["nm", "-g", self.path("build", library)], text=True,
                               capture_output=True, check=True, timeout=60).stdout
        self.assertIn(" T thole_client_open\n", names)

    def test_a_warning_does_not_stop_the_build_of_a_user(self) -> None:
        self.meson("build", harness.REPOSITORY, "--buildtype=release")
        with open(self.path("build", "compile_commands.json"), encoding="utf-8") as file:
            self.assertFalse("-Werror" in file.read())

    def test_unless_tests_are_asked_for_only_the_program_is_linked(self):
        self.meson("build", harness.REPOSITORY)
        self.assertEqual([target["name"] for target in self.introspect("build", "targets")
                          if target["type"] == "executable" and target["build_by_default"]],
                         ["thole-bench", "thole"])
        done = subprocess.run(["meson", "test", "--no-rebuild", "-C", self.path("build")],
                              text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 1, "a build without tests must not pass them")
        self.assertIn("-Dtests=true", done.stdout)

    def test_an_old_standard_is_refused_with_the_remedy(self):
        with self.assertRaisesRegex(AssertionError, "thole is C23.* set -Dc_std=c2x"):
            self.meson("build", harness.REPOSITORY, "-Dclient_only=true", "-Dc_std=c11")

    def test_an_old_compiler_is_refused_with_the_remedy(self):
        harness.need_programs("gcc-12")
        pathlib.Path(self.path("old.ini")).write_text("[binaries]\nc = 'gcc-12'\n")
        with self.assertRaisesRegex(AssertionError, "needs GCC 16 .* has gcc 12.* in CC"):
            self.meson("build", harness.REPOSITORY, "-Dclient_only=true", "--native-file=old.ini")

    def test_a_program_has_it_as_a_subproject_from_a_git_url(self):
        os.makedirs(self.path("subprojects"))
        for name, text in {
                "subprojects/thole.wrap":
                    f"[wrap-git]\nurl = file://{self.repository()}\nrevision = head\n"
                    "[provide]\ndependency_names = libthole\n",
                "meson.build":
                    "project('user', 'c', default_options: 'c_std=c11')\n"
                    "foreach name, is_static : {'shared': false, 'static': true}\n"
                    "  executable(name, 'user.c',\n"
                    "    dependencies: dependency('libthole', static: is_static))\n"
                    "endforeach\n",
                "user.c":
                    "#include <thole.h>\n#include <stdio.h>\n"
                    "int main(void) { return puts(thole_version()) < 0; }\n"}.items():
            with open(self.path(name), "w", encoding="ascii") as out:
                out.write(text)
        self.meson("build", "--wrap-mode=forcefallback")
        self.assertEqual(*["no_bulk_aes.c" in pathlib.Path(folder, "build.ninja").read_text()
                           for folder in (self.path("build"), BUILD)])
        subprocess.run(["ninja", "-C", self.path("build"), "shared", "static"], check=True,
                       capture_output=True, timeout=200)
        for name, is_linked in [("shared", True), ("static", False)]:
            program = self.path("build", name)
            version = subprocess.run([program], text=True, capture_output=True, check=True,
                                     timeout=60).stdout
            self.assertEqual(version.split(), thole("version").stdout.split()[1:2])
            behind = subprocess.run(["ldd", program], text=True, capture_output=True, check=True,
                                    timeout=60).stdout
            self.assertEqual("libthole.so.0" in behind, is_linked, behind)


if __name__ == "__main__":
    harness.main()
