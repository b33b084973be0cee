"""The client tests of the newest release, taken from git, run against today's library and nodes.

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
FILES = (
    "client/bad_days", "client/batches", "client/causes", "client/client_memory",
    "client/client_ports", "client/early", "client/fingerprints", "client/forks",
    "client/group_count", "client/kv", "client/languages", "client/large", "client/library",
    "client/lock", "client/manual", "client/positions", "client/readers", "client/reads",
    "client/records", "client/repeats", "client/sessions", "client/times", "python/cancel",
    "python/interrupts", "python/outcomes", "python/python", "python/submit")

EXCEPTED_FILES = {
    "client/go_and_java": "It needs the JNI library of the release's own build.",
    "python/pip": "It builds and tests the release's own library.",
    "python/python_speed": "It measures, which needs an idle machine.",
}
# By file: the cases that cannot pass, and why.
EXCEPTED_CASES = {
    "client/languages": {
        "Rust.test_the_tests_of_the_crate_pass":
            "It wants equal versions of crate and library. `Crate` below runs those tests.",
    },
    "client/library": {
        "FromC.test_the_binding_declares_what_the_header_does":
            "It wants equal versions of binding and header. test_programs.py compares the layouts.",
    },
}


class Case(harness.Case):
    release = released.RELEASES[-1]

    def setUp(self):
        self.source = Path(self.path("source"))
        self.release.check_out(self.source)

    def call(self, *command, cwd=harness.BUILD, **variables):
        env = {**os.environ, "PYTHONPATH": str(self.source / "tests"), **variables}
        done = subprocess.run(command, cwd=cwd, env=env, text=True, capture_output=True)
        if done.returncode == harness.cases.SKIPPED:
            self.skipTest(done.stderr.splitlines()[-1])
        self.assert_exit(done, 0)
        return done.stdout


def each_file(template):
    for name in FILES:
        released.define(template, template.release, "_" + os.path.basename(name), name=name)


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
        excepted = set(EXCEPTED_CASES.get(self.name, ()))
        self.assertLess(excepted, cases)
        print(f"{len(cases - excepted)} of {len(cases)} cases")
        self.call(sys.executable, file, harness.THOLE, *sorted(cases - excepted),
                  cwd=self.build_folder())


class Files(Case):
    def test_each_one_runs_or_is_excepted(self):
        found = [f"{folder}/{file.stem.removeprefix('test_')}" for folder in ("client", "python")
                 for file in self.source.glob(f"tests/cluster/{folder}/test_*.py")]
        self.assertCountEqual(found, [*FILES, *EXCEPTED_FILES])


class Crate(Case):
    def test_its_tests_pass_with_its_own_source_and_with_todays(self):
        crate = self.source / "engine/rust"
        variables = {"PATH": "/usr/bin:" + os.environ["PATH"], "THOLE": harness.THOLE,
                     "THOLE_LIBRARY": str(LIBRARY), "LD_LIBRARY_PATH": str(LIBRARY.parent),
                     "CARGO_HOME": self.path("cargo"), "TMPDIR": self.folder}
        self.call("cargo", "test", "--frozen", cwd=crate, **variables)
        self.call("cp", "-r", Path(harness.REPOSITORY, "engine/rust/src"), crate)
        self.call("cargo", "test", "--frozen", "--test", "clients", cwd=crate, **variables)


if __name__ == "__main__":
    harness.main()
