"""The client tests of the releases, taken from git, run against today's library and nodes.

They bring their own harness, header, C programs, Python package and crate. So they show what a
released program sees, also where today's tests have changed with the product.
"""
import json
import os
import subprocess
import sys
from pathlib import Path

import harness
import released

LIBRARY = Path(harness.BUILD, released.LIBRARY)
C_PROGRAMS = {"client/kv": "engine/examples/example_kv.c",
              "client/client_ports": "tests/cluster/client/file_copy.c",
              "client/forks": "tests/cluster/client/forks.c"}

# Below tests/cluster, without `test_` and `.py`.
SINCE_0_4_0 = (
    "client/batches", "client/client_ports", "client/group_count", "client/kv", "client/library",
    "client/lock", "client/manual", "client/positions", "client/readers", "client/reads",
    "client/records", "client/sessions", "client/times", "python/cancel", "python/interrupts",
    "python/outcomes", "python/python")
SINCE_0_5_0 = ("client/causes", "client/forks", "client/languages", "client/large")
SINCE_0_7_0 = ("client/bad_days", "client/early")
SINCE_0_8_0 = ("client/fingerprints",)
FILES = {released.V0_4_0: SINCE_0_4_0, released.V0_5_0: SINCE_0_4_0 + SINCE_0_5_0,
         released.V0_6_0: SINCE_0_4_0 + SINCE_0_5_0,
         released.V0_7_0: SINCE_0_4_0 + SINCE_0_5_0 + SINCE_0_7_0,
         released.V0_8_0: SINCE_0_4_0 + SINCE_0_5_0 + SINCE_0_7_0 + SINCE_0_8_0}

EXCEPTED_FILES = {
    "python/pip": "It builds and tests the release's own library.",
    "python/python_speed": "It measures, which needs an idle machine.",
}
CRATE_VERSION = {
    "Rust.test_the_tests_of_the_crate_pass":
        "It wants equal versions of crate and library. `Crate` below runs those tests.",
}
STRUCTURE_SIZES = {
    "FromC.test_the_binding_declares_what_the_header_does":
        "It wants equal versions of binding and header. test_programs.py compares the layouts.",
}
LATER_SETTINGS = {
    "Settings.test_older_and_newer_structs_work_unless_they_ask_for_more":
        "It takes the next 16 bytes of the settings for unknown ones, and 0.9.0 uses them.",
}
# By version and file: the cases that cannot pass, and why.
EXCEPTED_CASES = {
    ("0.4.0", "client/library"): {
        "FromPython.test_wrong_options_are_named":
            "Since 0.5.0 messages name `settings` instead of `options`.",
        **STRUCTURE_SIZES,
    },
    ("0.4.0", "client/times"): {
        "Backups.test_only_a_backup_with_times_has_a_later_format_and_keeps_its_level":
            "An upgrade now leads to level 6, whose backups have format 4.",
    },
    ("0.5.0", "client/languages"): CRATE_VERSION,
    ("0.5.0", "client/library"): STRUCTURE_SIZES,
    ("0.6.0", "client/forks"): {
        "Forks.test_a_second_child_takes_the_session_only_by_reopening_it":
            "Only 0.6.0 fenced that child, which kept a supervisor from restarting its worker.",
    },
    ("0.6.0", "client/languages"): CRATE_VERSION,
    ("0.6.0", "client/library"): STRUCTURE_SIZES,
    ("0.7.0", "client/client_ports"): LATER_SETTINGS,
    ("0.7.0", "client/languages"): CRATE_VERSION,
    ("0.7.0", "client/library"): STRUCTURE_SIZES,
    ("0.8.0", "client/client_ports"): LATER_SETTINGS,
    ("0.8.0", "client/languages"): CRATE_VERSION,
    ("0.8.0", "client/library"): STRUCTURE_SIZES,
}


class Case(harness.Case):
    def setUp(self):
        self.source = Path(self.path("source"))
        self.release.check_out(self.source)

    def call(self, *command, cwd=harness.BUILD, **variables):
        env = {**os.environ, "PYTHONPATH": str(self.source / "tests"), **variables}
        if self.release.level < 6:  # As docs/operating/upgrading.md advises.
            env["THOLE_LARGE"] = "off"
        done = subprocess.run(command, cwd=cwd, env=env, text=True, capture_output=True)
        if done.returncode == harness.cases.SKIPPED:
            self.skipTest(done.stderr.splitlines()[-1])
        self.assert_exit(done, 0)
        return done.stdout


def each_file(template):
    for release in released.since(released.V0_4_0):
        for name in FILES[release]:
            released.define(template, release, "_" + os.path.basename(name), name=name)


@each_file
class Clients(Case):
    def build_folder(self):
        """Today's, or one with today's library and the release's C program."""
        if self.name not in C_PROGRAMS:
            return harness.BUILD
        source = self.source / C_PROGRAMS[self.name]
        os.makedirs(self.path("tests/cluster"))
        os.symlink(Path(harness.BUILD, "engine"), self.path("engine"))
        self.call("cc", source, "-I", self.source / "engine/client", LIBRARY,
                  f"-Wl,-rpath,{LIBRARY.parent}", "-o", self.path("tests/cluster", source.stem))
        return self.folder

    def test_its_cases_pass(self):
        file = self.source / "tests/cluster" / (self.name.replace("/", "/test_") + ".py")
        listed = json.loads(self.call(sys.executable, file, "--list").splitlines()[-1])
        cases = {member for case in listed for member in case["members"]}
        excepted = set(EXCEPTED_CASES.get((self.release.version, self.name), ()))
        self.assertLess(excepted, cases)
        print(f"{len(cases - excepted)} of {len(cases)} cases")
        self.call(sys.executable, file, harness.THOLE, *sorted(cases - excepted),
                  cwd=self.build_folder())


@released.each_of(FILES)
class Files(Case):
    def test_each_one_runs_or_is_excepted(self):
        found = [f"{folder}/{file.stem.removeprefix('test_')}" for folder in ("client", "python")
                 for file in self.source.glob(f"tests/cluster/{folder}/test_*.py")]
        self.assertCountEqual(found, [*FILES[self.release], *EXCEPTED_FILES])


@released.each_of(released.since(released.V0_5_0))
class Crate(Case):
    def test_its_tests_pass_with_its_own_source_and_with_todays(self):
        crate = self.source / "engine/rust"
        variables = {"PATH": "/usr/bin:" + os.environ["PATH"], "THOLE": harness.THOLE,
                     "THOLE_LIBRARY": str(LIBRARY), "LD_LIBRARY_PATH": str(LIBRARY.parent),
                     "CARGO_HOME": self.path("cargo"), "TMPDIR": self.folder}
        if self.release == released.V0_7_0:
            # It expects a timeout for an early record that the client gives up. A worker that
            # reopened after that reason skipped the record.
            test = self.source / "engine/rust/tests/early.rs"
            test.write_text(test.read_text("utf-8").replace(
                "Reason::TimedOut), Some(5)", "Reason::Unsupported), Some(5)"), "utf-8")
        self.call("cargo", "test", "--frozen", cwd=crate, **variables)
        self.call("cp", "-r", Path(harness.REPOSITORY, "engine/rust/src"), crate)
        self.call("cargo", "test", "--frozen", "--test", "clients", cwd=crate, **variables)


if __name__ == "__main__":
    harness.main()
