"""The command line of tests/run.sh."""
import argparse
import functools
import os
import signal
import subprocess
import sys
import tempfile
import textwrap

from . import CPUS, ROOT, Failure, catalog, io_uring, plan
from .parts import MAIN_PARTS, PARTS, runs_of, with_included
from .report import Report
from .scheduler import Scheduler

DPKG_STATUS = "/var/lib/dpkg/status"
DESCRIPTION = """\
Install the Debian packages that the named parts lack, build their tests and run them. Without a
part it runs `default`, which must pass before each commit."""
RESULTS = """\
Each result is printed when it is known. Failures follow once more, then the five slowest tests, the
wall and CPU time, and last `N passed, N failed, N skipped`. The exit code is 1 if anything failed,
2 for a wrong argument, and 3 if packages cannot be installed. docs/internals/testing.md has the
details."""


def parts_table():
    main_parts = ["parts, with the minutes that each took on two cores from a fresh clone:"]
    others = ["", "the parts that they include:"]
    for name, part in PARTS.items():
        text = part.covers + (f"; includes {', '.join(part.includes)}" if part.includes else "")
        (main_parts if name in MAIN_PARTS else others).append(textwrap.fill(
            text, 100, initial_indent=f"  {name}{part.minutes or '':>{16 - len(name)}}  ",
            subsequent_indent=" " * 20))
    return "\n".join(main_parts + others)


def parse(words):
    parser = argparse.ArgumentParser(
        prog="tests/run.sh", description=DESCRIPTION, epilog=f"{parts_table()}\n\n{RESULTS}",
        formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    parser.add_argument("parts", metavar="PART", nargs="*", type=str.lower, help="a part to run")
    parser.add_argument("--all", action="store_true", help="run everything but `platforms`")
    parser.add_argument("--without", metavar="PART", action="append", default=[], type=str.lower,
                        help="leave out what PART runs; may be repeated")
    parser.add_argument("-k", dest="words", metavar="WORD", action="append", default=[],
                        type=str.lower, help="run only the programs and cases whose name contains "
                        "WORD: from the named parts in their builds, or else from any part in the "
                        "development build; may be repeated")
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--list", action="store_true",
                         help="print the chosen cases with their parts, and run none")
    instead.add_argument("--build", action="store_true",
                         help="build what the chosen cases need, and run none")
    parser.add_argument("-v", "--verbose", action="store_true",
                        help="also print the output of cases that pass, such as measured figures")
    arguments = parser.parse_intermixed_args(words)
    arguments.parts += ["all"] if arguments.all else []
    for name in arguments.parts + arguments.without:
        if name not in PARTS:
            parser.error(f"there is no part `{name}`. The parts are: {', '.join(PARTS)}. "
                         f"To choose cases by name, use -k {name}")
    if not all(word.strip() for word in arguments.words):
        parser.error("the word after -k is empty")
    return arguments


def install(parts):
    """Install what every test needs, and what these parts need. Returns whether any was missing."""
    groups = ["build", "test", *(f"part_{name}" for name in parts if runs_of(name))]
    names = " ".join(f'"${{packages_{group}[@]}}"' for group in groups)
    script = f"source tests/packages.sh && packages_install {names}"
    before = installed_when()
    if subprocess.run(["bash", "-c", script], cwd=ROOT, check=False).returncode != 0:
        raise Failure(3, "the tests need the packages that are named above")
    script = "source tests/packages.sh && packages_is_new_compiler gcc"
    if subprocess.run(["bash", "-c", script], cwd=ROOT, check=False).returncode != 0:
        raise Failure(3, "the tests need GCC 16 or later as `gcc`; see docs/internals/testing.md")
    return installed_when() != before


def installed_when():
    return os.path.getmtime(DPKG_STATUS) if os.path.exists(DPKG_STATUS) else None


def choose(arguments, scratch):
    """The cases that the command line asks for, with their packages installed."""
    named = list(dict.fromkeys(arguments.parts))
    parts = named or (list(PARTS) if arguments.words else ["default"])
    where = " without ".join([", ".join(parts) if named or not arguments.words else "any part",
                              *arguments.without])
    remaining = set(with_included(parts)) - set(with_included(arguments.without))
    if not remaining:
        raise Failure(2, f"{where} has no case")
    install([] if arguments.words or arguments.list else remaining)
    read = functools.partial(catalog.read, scratch, parts, arguments.words)
    tests = read()
    cases_of = functools.partial(plan.choose, parts=parts, without=arguments.without,
                                 words=arguments.words, once=not named)
    for word in arguments.words:
        if not cases_of(tests, words=[word]):
            raise Failure(2, f"no name in {where} contains `{word}`; "
                          "`--all platforms --list` prints the names")
    chosen = cases_of(tests)
    if not chosen:
        raise Failure(2, f"{where} has no case")
    if arguments.words and not arguments.list and install({choice.part for choice in chosen}):
        chosen = cases_of(read())  # A new package can add to what Meson builds.
    return chosen


def run(arguments, scratch):
    report = Report(arguments.verbose)
    if not arguments.list:
        io_uring.probe()
    chosen = choose(arguments, scratch)
    if arguments.list:
        for choice in chosen:
            for member in choice.case.members or [""]:
                print(f"{choice.part}: {choice.title} {member}".rstrip())
        return 0
    jobs = [job for job in plan.jobs(chosen) if job.is_build or not arguments.build]
    Scheduler(jobs, report, scratch, CPUS).run()
    return report.finish()


def main():
    arguments = parse(sys.argv[1:])
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if number == signal.SIGINT or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda received, _: sys.exit(128 + received))
    try:
        with tempfile.TemporaryDirectory(prefix="thole-tests-") as scratch:
            os.chmod(scratch, 0o711)  # See Job.start().
            return run(arguments, scratch)
    except Failure as failure:
        print(f"tests/run.sh: {failure}", file=sys.stderr)
        if failure.code == 1:
            print("0 passed, 1 failed, 0 skipped")
        return failure.code
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 128 + signal.SIGPIPE


sys.exit(main())
