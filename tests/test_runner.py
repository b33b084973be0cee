"""The runner of tests/run.sh: its verdicts, its order, and what it chooses."""
import contextlib
import io
import os
import re
import signal
import subprocess
import sys
import textwrap

import harness
from harness.disks.sick import forbidden
from runner import ROOT, Failure, catalog, parts, plan
from runner.job import Job
from runner.load import Processes
from runner.report import Report
from runner.scheduler import Scheduler

PROGRAM = """
import unittest
from harness import cases

class Some(unittest.TestCase):
    def test_passes(self):
        pass

    @cases.part("measure")
    def test_fails(self):
        self.fail("as planned")

class Shared(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        pass

    def test_passes_too(self):
        pass

    def test_skips(self):
        self.skipTest("no device")

cases.main()
"""


def shell(name, script, **more):
    return Job(name, ["sh", "-c", script], **more)


class RunnerCase(harness.Case):
    def run_jobs(self, *jobs, verbose=False):
        """The exit code of a run of these jobs, and the lines that it prints."""
        report = Report(verbose)
        printed = io.TextIOWrapper(io.BytesIO(), write_through=True)
        for job in jobs:
            job.workdir = self.folder
        with contextlib.redirect_stdout(printed):
            Scheduler(jobs, report, self.folder, cpus=2).run()
            code = report.finish()
        return code, printed.buffer.getvalue().decode().splitlines()

    def program(self, *suites, text=PROGRAM):
        """A Python program in these suites, with its cases listed."""
        with open(self.path("test_some.py"), "w", encoding="ascii") as out:
            out.write(text)
        test = catalog.test_of({
            "name": "some", "cmd": [sys.executable, self.path("test_some.py")],
            "env": {"PYTHONPATH": os.path.join(ROOT, "tests")},
            "workdir": self.folder, "suite": [f"thole:{suite}" for suite in suites], "depends": [],
            "timeout": 60, "priority": 0, "is_parallel": True}, {})
        catalog.list_cases([test], self.folder)
        return test


class Verdicts(RunnerCase):
    def test_last_line_counts_each_kind_of_end(self):
        code, lines = self.run_jobs(
            shell("passes", "true"), shell("fails", "echo why; exit 3"), shell("dies", "kill $$"),
            shell("skips", "echo no device; exit 77"), Job("absent", ["./absent"]))
        self.assertEqual((code, lines[-1]), (1, "1 passed, 3 failed, 1 skipped"))
        self.assertIn("SKIP skips: no device", lines)
        self.assertEqual(lines.count("    why"), 2)

    def test_only_a_verbose_run_prints_the_output_of_a_job_that_passes(self) -> None:
        for verbose in (False, True):
            _, lines = self.run_jobs(shell("passes", "echo 5 us"), verbose=verbose)
            self.assertEqual("    5 us" in lines, verbose)

    def test_summary_names_five_tests(self):
        code, lines = self.run_jobs(*(shell(f"job{number}", "true") for number in range(7)))
        self.assertEqual((code, lines[-1]), (0, "7 passed, 0 failed, 0 skipped"))
        self.assertEqual(sum(line.startswith("    job") for line in lines), 5)
        self.assertRegex(lines[-2], r"\d+ min \d+ s, with \d+ s of CPU time")

    def test_job_that_hangs_fails(self):
        code, lines = self.run_jobs(shell("hangs", "exec sleep 1000", timeout_s=0.1))
        self.assertEqual((code, lines[-1]), (1, "0 passed, 1 failed, 0 skipped"))

    def test_report_of_a_sanitizer_fails_a_job_that_exits_with_0(self):
        script = 'eval "$ASAN_OPTIONS"; echo overflow >"$log_path.1"'
        code, lines = self.run_jobs(shell("quiet", script, sanitized=True))
        self.assertEqual(code, 1)
        self.assertIn("    overflow", lines)

    def test_violation_is_printed_although_much_output_follows_it(self):
        _, lines = self.run_jobs(shell("sim", "echo violation: seed 2; seq 500; exit 1"))
        self.assertIn("    violation: seed 2", lines)
        self.assertNotIn("    1", lines)

    def test_tests_of_a_failed_build_do_not_run(self):
        build = shell("build", "false", is_build=True)
        code, lines = self.run_jobs(build, shell("test", "touch ran", needs=[build]))
        self.assertEqual((code, lines[-1]), (1, "0 passed, 1 failed, 1 skipped"))
        self.assertFalse(os.path.exists(self.path("ran")))

    def test_c_case_that_the_catalog_has_missed_fails_its_program(self):
        known = catalog.CMOCKA_CASE.findall("cmocka_unit_test(a), CORE_TEST(b, up), LOG_TEST(c)")
        for names, code in ("a b c", 0), ("a d", 1):
            job = shell("unit", f"printf '[ RUN      ] %s\\n' {names}", c_cases=known)
            self.assertEqual(self.run_jobs(job)[0], code)

    def test_skipped_c_case_is_named_once_with_its_reason(self):
        script = "echo skipped: why; printf '[  SKIPPED ] %s\\n' a '1 test(s), listed below:' a"
        _, lines = self.run_jobs(shell("unit", script))
        self.assertEqual([line for line in lines if "SKIP" in line], ["SKIP unit: a: why"])

    def test_python_cases_pass_fail_and_skip_one_by_one(self):
        chosen = plan.choose([self.program("default")], ["default", "measure"], [], once=True)
        code, lines = self.run_jobs(*map(plan.job_of, chosen))
        self.assertEqual((code, lines[-1]), (1, "2 passed, 1 failed, 1 skipped"))
        self.assertIn("    AssertionError: as planned", lines)


class Order(RunnerCase):
    def test_job_that_computes_keeps_the_priority_of_the_runner(self):
        script = "import os; print(os.sched_getscheduler(0), os.nice(0))"
        job = Job("computes", [sys.executable, "-c", script], computes=True)
        self.run_jobs(job)
        self.assertEqual(job.output(), f"{os.sched_getscheduler(0)} {os.nice(0)}\n")

    def test_load_has_the_children_of_a_job_and_no_other_process(self):
        busy, quiet = shell("busy", "(while :; do :; done) & wait"), shell("quiet", "sleep 1000")
        for job in busy, quiet:
            job.start(self.folder)
            self.addCleanup(job.reap, 0)
            self.addCleanup(job.signal, signal.SIGKILL)
        processes = Processes()
        harness.wait_for(lambda: len(processes.descendants([busy.pid])) == 2, "the loop runs")
        harness.wait_for(
            lambda: [processes.runnable_threads([job.pid]) for job in (busy, quiet)] == [1, 0],
            "the loop counts for its own job only")

    def test_jobs_that_compute_use_every_cpu(self):
        os.mkfifo(self.path("meet"))
        code, _ = self.run_jobs(shell("reads", "cat meet", computes=True),
                                shell("writes", "echo >meet", computes=True))
        self.assertEqual(code, 0)

    def test_job_that_computes_runs_beside_one_that_waits(self):
        os.mkfifo(self.path("meet"))
        code, _ = self.run_jobs(shell("waits", "cat meet"),
                                shell("computes", "echo >meet", computes=True))
        self.assertEqual(code, 0)

    def test_nothing_runs_beside_a_job_that_is_alone(self):
        jobs = [shell(f"job{number}", "sleep 0.1", alone=number % 2 == 0) for number in range(5)]
        self.run_jobs(*jobs)
        for one in filter(lambda job: job.alone, jobs):
            beside = [job.name for job in jobs if job.begin < one.begin + one.wall_s
                      and one.begin < job.begin + job.wall_s]
            self.assertEqual(beside, [one.name])

    def test_process_that_a_job_leaves_behind_ends(self):
        job = shell("leaves", "sleep 1000 & echo $!")
        self.run_jobs(job)
        harness.wait_for(lambda: not harness.is_running(int(job.output())), "it ends")


class Choosing(RunnerCase):
    def names(self, test, in_parts, *words, once=False, without=()):
        return [f"{choice.title} {choice.case.name}"
                for choice in plan.choose([test], in_parts, words, once, without)]

    def test_mark_moves_a_case_but_not_one_of_a_variant(self):
        self.assertEqual(self.names(self.program("default"), ["measure"]), ["some Some.test_fails"])
        self.assertEqual(self.names(self.program("faults", parts.VARIANT), ["measure"]), [])

    def test_case_that_moves_to_ci_stays_with_the_sanitizers(self):
        self.assertEqual(parts.suites_after_mark({"default", "asan"}, "ci"), {"ci", "asan"})
        self.assertEqual(parts.suites_after_mark({"default", "asan"}, "faults"), {"faults"})

    def test_every_part_is_either_in_all_or_in_platforms(self):
        self.assertCountEqual(parts.with_included(["all"]) + parts.with_included(["platforms"]),
                              parts.PARTS)

    def test_runs_without_the_earlier_part_add_up_to_all_and_repeat_nothing(self):
        test = self.program("unit", "faults", "tsan")
        steps = [self.names(test, ["default"]), self.names(test, ["ci"], without=["default"]),
                 self.names(test, ["all"], without=["ci"])]
        self.assertEqual(steps, [
            ["some Shared", "some Some.test_passes"],
            ["asan/some Shared", "asan/some Some.test_passes"],
            ["some Some.test_fails", "tsan/some Shared", "tsan/some Some.test_passes"]])
        self.assertEqual(sum(steps, []), self.names(test, ["all"]))

    def test_word_chooses_a_program_a_case_or_a_member_of_a_class(self):
        test = self.program("default")
        self.assertEqual(len(self.names(test, parts.PARTS, "some")), 3)
        self.assertEqual(self.names(test, parts.PARTS, "passes"),
                         ["some Shared.test_passes_too", "some Some.test_passes"])

    def test_word_without_a_part_runs_a_case_in_one_build(self):
        test = self.program("default", "asan")
        self.assertEqual(self.names(test, parts.PARTS, "some.test_passes"),
                         ["some Some.test_passes", "asan/some Some.test_passes"])
        self.assertEqual(self.names(test, parts.PARTS, "some.test_passes", once=True),
                         ["some Some.test_passes"])

    def test_only_a_named_part_or_a_count_of_instructions_needs_the_shipped_build(self):
        for suites, once, build in [
                (["default"], False, parts.DEV), (["ci"], True, parts.DEV),
                (["ci"], False, parts.SHIPPED), (["ci", parts.OPTIMIZED], True, parts.SHIPPED)]:
            choice, = plan.choose([self.program(*suites)], ["ci"], ["passes_too"], once)
            self.assertEqual(list(plan.targets_of(choice)), [build])

    def test_program_is_listed_only_if_it_may_have_a_wanted_case(self):
        test = self.program("default")
        for suite, words, wanted in [
                ("default", [], True), ("measure", [], True), ("faults", [], False),
                ("default", ["voter", "asan/some shared.test_sk"], True),
                ("default", ["test_voter"], False)]:
            self.assertEqual(test.may_be_wanted({suite}, words), wanted, (suite, words))

    def test_misspelt_suite_is_refused_beside_a_valid_one(self):
        with self.assertRaisesRegex(Failure, "some .*assan"):
            self.program("default", "assan")

    def test_misspelt_mark_is_refused_although_its_program_is_not_wanted(self):
        test = self.program("default", text=PROGRAM.replace("measure", "mesure"))
        self.assertFalse(test.may_be_wanted({"measure"}, []))
        with self.assertRaisesRegex(Failure, "some .*mesure"):
            catalog.check_marks(test)

    def test_case_whose_name_or_part_is_not_in_its_file_is_refused(self):
        for old, new in [('"measure"', '"mea" + "sure"'), ("cases.main()", textwrap.dedent("""
                setattr(Some, "test_hid" + "den", Some.test_passes)
                cases.main()"""))]:
            with self.assertRaisesRegex(Failure, "overlook"):
                self.program("default", text=PROGRAM.replace(old, new))


class CommandLine(harness.Case):
    def run_sh(self, *arguments):
        return subprocess.run([os.path.join(ROOT, "tests", "run.sh"), *arguments], text=True,
                              capture_output=True, check=False)

    def test_help_has_every_part(self):
        self.assertEqual(re.findall(r"^  ([a-z_]+)  ", self.run_sh("--help").stdout, re.M),
                         list(parts.PARTS))

    def test_wrong_arguments_exit_with_2(self):
        for arguments in (["lnit"], ["--al"], ["-k"], ["-k", " "], ["--without", "lnit"],
                          ["lint", "--without", "ci"]):
            self.assert_exit(self.run_sh(*arguments), 2)

    def test_denial_of_io_uring_is_named_before_anything_else(self):
        done = forbidden().run(os.path.join(ROOT, "tests", "run.sh"), "lint", "--without", "ci",
                               text=True, capture_output=True)
        self.assertRegex(done.stdout, r"(?s)^io_uring is denied.*--io posix")

    def test_every_part_has_its_packages(self):
        for name in filter(parts.runs_of, parts.PARTS):
            script = f"source tests/packages.sh; declare -p packages_part_{name}"
            subprocess.run(["bash", "-c", script], cwd=ROOT, check=True, capture_output=True)

    def test_the_build_installs_the_libraries_that_the_debian_packages_need(self):
        script = 'uname() { echo x86_64; }; source tests/packages.sh; echo "${packages_build[@]}"'
        installed = subprocess.check_output(["bash", "-c", script], cwd=ROOT, text=True).split()
        with open(os.path.join(ROOT, "engine/package/debian/control"), encoding="ascii") as file:
            needed = re.findall(r"\S+-dev\b", file.read().split("\n\n")[0])
        self.assertIn("libdpdk-dev", needed)
        self.assertEqual(set(needed) - set(installed), set())


if __name__ == "__main__":
    harness.main()
