"""Every test that Meson knows, with its cases.

The cases of a C program are read from its source. A Python program must be started to list its
cases. That takes seconds for all programs, so its source first shows whether it can have a wanted
case. Nothing is built for either.
"""
import dataclasses
import functools
import glob
import json
import os
import re

from . import ROOT, Failure, builds
from .job import Job, read_text, run_all
from .parts import DEV, PARTS, TRAITS, suites_after_mark, suites_of

# A macro that wraps a case has a name like CORE_TEST. report.py fails a case that is not found.
CMOCKA_CASE = re.compile(r"(?:cmocka_unit_test\w*|_TEST)\(\s*(\w+)")
IMPORT = re.compile(r"^(?:import|from) (\w+)", re.M)
MARK = re.compile(r'^ *@[\w.]*\bpart\("([^"]*)"\)', re.M)
# A program may compose a name from numbers and from words of its source: Logs_0_4_0_level5.
WORD_OF_NAME = re.compile(r"[a-z]+")


@dataclasses.dataclass
class Case:
    """What runs as one process: a case of a Python program, or a whole program."""
    name: str  # Empty for a whole program.
    suites: set
    alone: bool
    members: list  # The names of the test functions that it runs, where they are known.


@dataclasses.dataclass
class Test:
    """A test() of a meson.build. Its paths are those of the development build."""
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

    @functools.cached_property
    def source(self):
        """The name and text of a Python program, and the modules that it imports from beside it."""
        text = read_text(self.command[1])
        beside = [os.path.join(os.path.dirname(self.command[1]), f"{name}.py")
                  for name in IMPORT.findall(text)]
        return "\n".join([self.name, text, *map(read_text, filter(os.path.exists, beside))]).lower()

    def may_have_name(self, word):
        without_build = word.rpartition("/")[2]
        return all(word in self.source for word in WORD_OF_NAME.findall(without_build))

    def may_have_suite(self, suite):
        return suite in self.suites or f'"{suite}"' in self.source

    def may_be_wanted(self, suites, words):
        return not self.is_unittest or (any(map(self.may_have_suite, suites)) and
                                        any(map(self.may_have_name, words or [""])))


def ninja_name(target):
    return os.path.relpath(os.path.realpath(target["filename"][0]), DEV.path)


def read(scratch, parts, words):
    """The tests that may have a case of these parts with one of these words in its name."""
    job = Job("configure", builds.build_command(DEV, []))
    run_all([job], scratch)
    if job.code != 0:
        raise Failure(1, f"Meson cannot configure {DEV.folder}/:\n{job.output()}")
    targets = {target["id"]: target for target in builds.introspect(DEV, "targets")}
    tests = [test_of(entry, targets) for entry in builds.introspect(DEV, "tests")]
    for test in tests:
        check_marks(test)
    suites = suites_of(parts)
    wanted = [test for test in tests if test.may_be_wanted(suites, words)]
    list_cases([test for test in wanted if test.is_unittest], scratch)
    check_complete(tests)
    return wanted


def check_suites(name: str, suites: set) -> None:
    """Beside a valid suite, a misspelt one would silently keep the test out of a part."""
    known = suites_of(PARTS) | TRAITS
    if suites - known:
        raise Failure(1, f"{name} names an unknown suite: {', '.join(sorted(suites - known))}. "
                         f"The suites are {', '.join(sorted(known))}")


def check_marks(test: Test) -> None:
    """A run of the intended part would not even list a program whose only mark is misspelt."""
    if test.is_unittest:
        check_suites(test.name, set(MARK.findall(test.source)))


def test_of(entry, targets):
    needed = [targets[name] for name in entry["depends"]]
    command = entry["cmd"]
    suites = {suite.split(":", 1)[1] for suite in entry["suite"] if ":" in suite}
    check_suites(entry["name"], suites)
    members = [name for target in needed if command[0] in target["filename"]
               for name in cmocka_cases(target)]
    script = os.path.basename(command[1]) if command[1:] else ""
    return Test(
        name=entry["name"], command=command, env=entry["env"],
        workdir=entry["workdir"] or DEV.path, suites=suites, timeout_s=entry["timeout"],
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
        for case in test.cases:
            if not (all(map(test.may_have_suite, case.suites)) and
                    all(test.may_have_name(name.lower()) for name in case.members)):
                raise Failure(1, f"the runner would overlook {test.name} {case.name}: write its "
                                 "name, and its part in double quotes, in the program's own file")


def check_complete(tests):
    """No test may fall out of every part unseen."""
    registered = {os.path.realpath(test.command[1]) for test in tests if test.is_unittest}
    faults = [f"no meson.build registers {os.path.relpath(path, ROOT)}"
              for path in glob.glob(f"{glob.escape(ROOT)}/tests/**/test_*.py", recursive=True)
              if path not in registered]
    known = suites_of(PARTS)
    faults += [f"no part runs {test.name} {case.name}, whose suites are {sorted(case.suites)}"
               for test in tests for case in test.cases if not case.suites & known]
    if faults:
        raise Failure(1, "\n".join(faults))
