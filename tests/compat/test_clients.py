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
from harness import keys

LIBRARY = Path(harness.BUILD, released.LIBRARY)
# The file_copy.c of 0.9.0 calls thole_compat.h, so today's is built with the release's header.
C_PROGRAMS = {"client/kv": "engine/examples/example_kv.c",
              "client/client_ports": Path(harness.REPOSITORY, "tests/cluster/client/file_copy.c"),
              "client/forks": "tests/cluster/client/forks.c"}

# Below tests/cluster, without `test_` and `.py`.
FILES = (
    "client/bad_days", "client/batches", "client/causes", "client/client_memory",
    "client/client_ports", "client/early", "client/fingerprints", "client/forks",
    "client/group_count", "client/kv", "client/languages", "client/large", "client/library",
    "client/lock", "client/manual", "client/positions", "client/readers", "client/reads",
    "client/records", "client/sessions", "client/times", "python/cancel", "python/interrupts",
    "python/outcomes", "python/python", "python/submit")

# By file: the classes that get THOLE_KEYS. Their clients have no configuration, or one in another
# folder than the key file that a new cluster gets.
CLASSES_WITH_KEY_VARIABLE = {
    "client/bad_days": ("BadDays", "EarlyBadDays"), "client/causes": ("Causes",),
    "client/group_count": ("GroupCount",), "client/languages": ("Rust", "Tokio"),
    "client/library": ("FromPython",), "python/cancel": ("EachWait", "Outage")}

EXCEPTED_FILES = {
    "client/go_and_java": "It needs the JNI library of the release's own build.",
    "client/repeats": "Its subject is the former default, which only warned.",
    "python/pip": "It builds and tests the release's own library.",
    "python/python_speed": "It measures, which needs an idle machine.",
}
HALF_LINE = "Its last line has no line end."
LARGE_OFF = "It sets THOLE_LARGE, which served programs of 0.4.0 and earlier."
LOW_LEVEL = "It needs a cluster that stays at feature level 1."
NO_LEADER = "It reads without a leader, and without --stale."
OWN_JAR = "It needs the jar of the release's own build."
REPEATS = "It expects the outcome or the message of a repeat that is not compared."
# By file: the cases that cannot pass, and why. The changelog has a step for each new default.
EXCEPTED_CASES = {
    "client/bad_days": {
        f"{kind}.test_{program}_in_java_meets_each_bad_day": OWN_JAR
        for kind, program in [("BadDays", "tail"), ("BadDays", "threads"),
                              ("EarlyBadDays", "threads")]},
    "client/batches": {
        "Batches.test_a_batch_is_appended_once_and_only_at_its_expected_offset": HALF_LINE,
        "Batches.test_a_repeated_condition_whose_outcome_is_forgotten_is_unknown": REPEATS,
        "Batches.test_batches_of_several_writers_stay_whole_while_the_leader_is_killed": HALF_LINE,
        "Batches.test_the_largest_batches_are_appended_and_larger_ones_are_refused": HALF_LINE,
    },
    "client/fingerprints": {"Library.test_records_without_a_time_differ_by_their_bytes": LOW_LEVEL},
    "client/languages": {
        "Examples.test_java_with_keys_groups_an_age_and_seven_nodes": OWN_JAR,
        "Rust.test_the_crate_refuses_the_library_of_the_version_before":
            "It derives that version from today's.",
        "Rust.test_the_tests_of_the_crate_pass":
            "It wants equal versions of crate and library. `Crate` below runs those tests.",
    },
    "client/large": {
        "Large.test_a_large_first_append_below_the_level_names_the_variable_that_helps": LOW_LEVEL,
        "Large.test_a_lower_level_refuses_at_once_and_repeated_attempts_notice_the_upgrade":
            LOW_LEVEL,
        "Large.test_each_refusal_names_its_remedy_and_appends_nothing": LOW_LEVEL,
        "Large.test_the_variable_restores_the_small_limits_only_for_writers": LARGE_OFF,
        "Large.test_the_variable_stops_the_command_before_a_large_line_or_batch": LARGE_OFF,
    },
    "client/library": {
        "FromC.test_the_binding_declares_what_the_header_does":
            "It wants equal versions of binding and header. test_programs.py compares the layouts.",
    },
    "client/positions": {
        "Storing.test_the_command_stores_raises_lists_and_forgets_a_position":
            "It expects success for a position that is not stored.",
        "Trims.test_the_first_level_has_no_trims": LOW_LEVEL,
    },
    "client/readers": {
        "Readers.test_a_leader_keeps_marks_only_from_their_level_on": LOW_LEVEL,
        "Readers.test_a_period_that_a_trim_may_have_shortened_warns": "Such a read fails.",
    },
    "client/reads": {
        "Linearizable.test_without_a_quorum_no_linearizable_read_is_answered": NO_LEADER,
    },
    "client/records": {"Faults.test_no_quorum_exits_4_and_a_chosen_node_still_reads": NO_LEADER},
    "client/sessions": {
        "Kills.test_a_leader_killed_twice_under_a_long_append_costs_no_line": HALF_LINE,
        "Kills.test_an_append_killed_and_repeated_appends_each_line_once": HALF_LINE,
        "Names.test_the_first_level_forgets_names_until_it_is_raised": LOW_LEVEL,
        "Sessions.test_a_forgotten_number_that_was_refused_is_named_at_once": REPEATS,
        "Sessions.test_a_forgotten_offset_that_was_trimmed_is_named": REPEATS,
        "Sessions.test_offsets_that_the_session_no_longer_keeps_are_read_from_the_log": HALF_LINE,
        "Sessions.test_the_same_numbers_again_print_the_same_offsets_and_append_nothing": HALF_LINE,
        "Unnamed.test_a_client_that_closes_makes_room_at_once":
            "It expects the advice to raise the level, which a leader now does by itself.",
    },
    "client/times": {
        "Backups.test_only_a_backup_with_times_has_a_later_format_and_keeps_its_level":
            LOW_LEVEL,
        "Outages.test_tail_waits_for_a_record_of_its_period_that_is_committed_late": NO_LEADER,
        "Periods.test_a_callback_of_the_c_library_gets_the_times_of_a_period":
            "It calls thole_compat.h, which served programs of 0.3.0 and earlier.",
    },
}


def replace(file, old, new):
    file.write_text(file.read_text("utf-8").replace(old, new), "utf-8")


class Case(harness.Case):
    release = released.RELEASES[-1]

    def setUp(self):
        self.source = Path(self.path("source"))
        self.release.check_out(self.source)

    def key_file(self):
        return keys.write(self.path("all.keys"), keys.ALL)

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
        # The advice for lost early records no longer needs to name a kind of read.
        replace(file, '.* linearizable"', '.* (linearizable|last confirmed record)"')
        # To continue behind trimmed records would corrupt a derived state.
        replace(file, 'SKIP = "Continue from there"', 'SKIP = "from an archive"')
        # The configuration for clients without a key lies beside the default key file.
        replace(self.source / "tests/harness/keys.py", "out.write(text)",
                r'out.write(text.replace("[cluster]", "[cluster]\nkeys = none"))')
        listed = json.loads(self.call(sys.executable, file, "--list").splitlines()[-1])
        cases = {member for case in listed for member in case["members"]}
        excepted = set(EXCEPTED_CASES.get(self.name, ()))
        self.assertLess(excepted, cases)
        print(f"{len(cases - excepted)} of {len(cases)} cases")
        with_variable = {case for case in cases
                         if case.split(".")[0] in CLASSES_WITH_KEY_VARIABLE.get(self.name, ())}
        folder = self.build_folder()
        for chosen, key_file in (cases - with_variable, ""), (with_variable, self.key_file()):
            if chosen - excepted:
                self.call(sys.executable, file, harness.THOLE, *sorted(chosen - excepted),
                          cwd=folder, THOLE_KEYS=key_file)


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
                     "CARGO_HOME": self.path("cargo"), "TMPDIR": self.folder,
                     "THOLE_KEYS": self.key_file()}  # One client has no configuration.
        replace(self.source / "engine/rust/tests/early.rs", "linearizable", "last confirmed")
        unchecked = ["--", "--skip", "a_checked_repeat_stops_at_other_bytes"]  # The former default.
        self.call("cargo", "test", "--frozen", *unchecked, cwd=crate, **variables)
        self.call("cp", "-r", Path(harness.REPOSITORY, "engine/rust/src"), crate)
        self.call("cargo", "test", "--frozen", "--test", "clients", *unchecked,
                  "--skip", "only_flush_reports_withdrawn_records",  # A close reports them too.
                  cwd=crate, **variables)


class Jar(Case):
    def test_its_tests_pass_with_todays_jni_library(self):
        """An application bundles its jar, while the machine's packages are upgraded."""
        java = self.source / "engine/java"
        self.call("javac", "-J-XX:TieredStopAtLevel=1", "-d", self.folder,
                  *java.glob("*/**/[A-Z]*.java"))
        # Its other cases expect former defaults.
        cases = ["aLockHasOneHolder", "batchesAndConditions", "readersByOffsetAndTime"]
        said = self.call("java", "-Xcheck:jni", "--enable-native-access=ALL-UNNAMED",
                         f"-Djava.library.path={harness.BUILD}/engine/java", "-cp", self.folder,
                         "Cases", "Calls", *cases, THOLE=harness.THOLE,
                         PYTHONPATH=str(Path(harness.REPOSITORY, "tests")))
        self.assertEqual(said.splitlines(), [f"passed: {case}" for case in cases])


if __name__ == "__main__":
    harness.main()
