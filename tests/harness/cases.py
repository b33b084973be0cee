"""The main() of every Python test program, and the marks that tests/run.sh schedules a case by.

A program takes the path of `thole`, the options of options.py, and unittest's own arguments.
`--list` prints its cases as JSON, and `--case NAME` runs one of them. The cases of a class with a
setUpClass() share what it makes, so that class is listed and run as one case.
"""
import json
import os
import subprocess
import sys
import unittest

import harness
from .options import NET, PARSER, SEED

SKIPPED = 77


def part(name):
    """Put a case, or the cases of a class, into another part than that of their program."""
    def mark(target):
        target.mark_part = name
        return target
    return mark


def unsanitized(reason, sanitizer=""):
    """Skip a case, or the cases of a class, in the builds with this sanitizer, or with any."""
    active = os.environ.get("THOLE_SANITIZER", "")
    return unittest.skipIf(active and sanitizer in active, reason)


def take_option(name):
    """The value of `--name VALUE` on the command line, which unittest must not see."""
    if name not in sys.argv:
        return None
    at = sys.argv.index(name)
    value = sys.argv[at + 1]
    del sys.argv[at:at + 2]
    return value


def take_flag(name):
    """Whether `--name` is on the command line, which unittest must not see."""
    found = name in sys.argv
    if found:
        sys.argv.remove(name)
    return found


def flatten(suite):
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from flatten(test)
        else:
            yield test


def full_name(test):
    return f"{type(test).__name__}.{test.id().rsplit('.', 1)[1]}"


def case_name(test):
    shares = type(test).setUpClass.__func__ is not unittest.TestCase.setUpClass.__func__
    return type(test).__name__ if shares else full_name(test)


def describe(tests):
    """What `--list` prints."""
    cases = {}
    for test in tests:
        name = case_name(test)
        method = getattr(test, test.id().rsplit(".", 1)[1])
        mark = getattr(method, "mark_part", getattr(test, "mark_part", None))
        case = cases.setdefault(name, {"name": name, "part": mark, "members": []})
        if case["part"] != mark:
            sys.exit(f"{name} has a setUpClass(): mark the class, not {full_name(test)}")
        case["members"].append(full_name(test))
    return list(cases.values())


class Program(unittest.TestProgram):
    """unittest's command line with `--list` and `--case`."""

    def __init__(self):
        self.lists = take_flag("--list")
        self.case = take_option("--case")
        super().__init__(module="__main__", exit=False, verbosity=2)

    def runTests(self):
        tests = list(flatten(self.test))
        if self.lists:
            print(json.dumps(describe(tests)))
            sys.exit(0)
        if self.case is not None:
            tests = [test for test in tests if self.case in (case_name(test), full_name(test))]
        if not tests:
            sys.exit("no case has that name; --list shows them")
        self.test = unittest.TestSuite(tests)
        super().runTests()


def become_root_within():
    """What an ordinary user lacks for nodes on af_packet in hosts of a network, a user namespace
    gives: begin again in one, where there may be one."""
    if os.geteuid() == 0 or NET is None or not NET.startswith("af_packet"):
        return
    within = ["unshare", "--user", "--map-root-user", "--"]
    try:
        possible = subprocess.run([*within, "true"], capture_output=True, check=False)
    except FileNotFoundError:
        return
    if possible.returncode == 0:
        os.execvp(within[0], [*within, *sys.orig_argv])


def main():
    """Run the cases of the calling file. If all skip, exit with 77 and end with their reasons."""
    become_root_within()
    os.environ.pop("THOLE_KEYS", None)  # It would replace the keys of every test's cluster.
    _, sys.argv[1:] = PARSER.parse_known_args()
    if len(sys.argv) > 1 and not sys.argv[1].startswith("-"):
        harness.THOLE = os.path.abspath(sys.argv.pop(1))
    print(f"seed {SEED}", flush=True)
    result = Program().result
    if not result.wasSuccessful():
        sys.exit(1)
    # unittest also lists the skip of a setUpClass() or of a subtest. Neither is a case.
    skipped_cases = [test for test, _ in result.skipped
                     if isinstance(test, unittest.TestCase) and not hasattr(test, "test_case")]
    if result.testsRun > len(skipped_cases):
        sys.exit(0)
    print("skipped: " + "; ".join(dict.fromkeys(why for _, why in result.skipped)), file=sys.stderr)
    sys.exit(SKIPPED)
