"""Every test that Meson knows, with its cases."""
import dataclasses
import glob
import json
import os
import re

from . import ROOT, Failure, builds
from .job import Job, run_all
from .parts import GCC, suites_after_mark, suites_that_run

CMOCKA_CASE = re.compile(r"\bcmocka_unit_test\w*\(\s*(\w+)")


@dataclasses.dataclass
class Case:
    """What runs as one process: a case of a Python program, or a whole program."""
    name: str  # Empty for a whole program.
    suites: set
    alone: bool
    members: list  # The names of the test functions that it runs, where they are known.


@dataclasses.dataclass
class Test:
    """A test() of a meson.build. Its paths are those of the gcc build."""
    name: str
    command: list
    env: dict
    workdir: str
    suites: set
    timeout_s: int
    priority: int
    targets: list  # What it needs, as ninja names it.
    is_unittest: bool
    cases: list


def prepare(command, scratch):
    job = Job("prepare", builds.exclusive(command))
    run_all([job], scratch)
    if job.code != 0:
        raise Failure(1, f"this failed: {command}\n{job.output()}")


def ninja_name(target):
    return os.path.relpath(os.path.realpath(target["filename"][0]), GCC.path)


def read(scratch):
    prepare(builds.configure_command(GCC), scratch)
    targets = {target["id"]: target for target in builds.introspect(GCC, "targets")}
    # The Python binding loads the library when a test program imports it, also to list its cases.
    libraries = [ninja_name(one) for one in targets.values() if one["type"] == "shared library"]
    prepare(builds.ninja_command(GCC, libraries), scratch)
    tests = [test_of(entry, targets) for entry in builds.introspect(GCC, "tests")]
    list_cases([test for test in tests if test.is_unittest], scratch)
    check_complete(tests)
    return tests


def test_of(entry, targets):
    needed = [targets[name] for name in entry["depends"]]
    command = entry["cmd"]
    suites = {suite.split(":", 1)[1] for suite in entry["suite"] if ":" in suite}
    members = [name for target in needed if command[0] in target["filename"]
               for name in cmocka_cases(target)]
    script = os.path.basename(command[1]) if command[1:] else ""
    return Test(
        name=entry["name"], command=command, env=entry["env"],
        workdir=entry["workdir"] or GCC.path, suites=suites, timeout_s=entry["timeout"],
        priority=entry["priority"],
        targets=[ninja_name(target) for target in needed],
        is_unittest=bool(re.fullmatch(r"test_\w+\.py", script)),
        cases=[Case("", suites, not entry["is_parallel"], members)])


def cmocka_cases(target):
    for group in target["target_sources"]:
        for path in group.get("sources", []):
            with open(path, encoding="utf-8") as source:
                yield from CMOCKA_CASE.findall(source.read())


def list_cases(tests, scratch):
    """Ask each Python program for its cases."""
    jobs = [Job(test.name, [*test.command, "--list"], env=test.env, workdir=test.workdir,
                is_python=True) for test in tests]
    run_all(jobs, scratch)
    for test, job in zip(tests, jobs):
        listed = re.search(r"^\[\{.*", job.output(), re.M)
        if job.code != 0 or not listed:
            raise Failure(1, f"{test.name} cannot list its cases:\n{job.output()}")
        whole = test.cases[0]
        test.cases = [
            Case(case["name"], suites_after_mark(test.suites, case["part"]),
                 whole.alone, case["members"])
            for case in json.loads(listed[0])]


def check_complete(tests):
    """No test may fall out of every part unseen."""
    registered = {os.path.realpath(test.command[1]) for test in tests if test.is_unittest}
    faults = [f"no meson.build registers {os.path.relpath(path, ROOT)}"
              for path in glob.glob(f"{glob.escape(ROOT)}/tests/**/test_*.py", recursive=True)
              if path not in registered]
    known = suites_that_run()
    faults += [f"no part runs {test.name} {case.name}, whose suites are {sorted(case.suites)}"
               for test in tests for case in test.cases if not case.suites & known]
    if faults:
        raise Failure(1, "\n".join(faults))
