"""The command line of tests/run.sh."""
import argparse
import os
import signal
import subprocess
import sys
import tempfile
import textwrap

from . import CPUS, ROOT, Failure, catalog, plan
from .parts import PARTS
from .report import Report
from .scheduler import Scheduler

DPKG_STATUS = "/var/lib/dpkg/status"
DESCRIPTION = """\
Install the Debian packages that the named parts lack, build their tests and run them. Without a
part it runs `default`, which must pass before a change is done."""
RESULTS = """\
Each result is printed when it is known. Failures follow once more, then the five slowest tests, and
last `N passed, N failed, N skipped`. The exit code is 1 if anything failed, 2 for a wrong argument,
and 3 if packages cannot be installed. docs/internals/testing.md has the details."""


def parts_table():
    lines = ["parts, with about the minutes that each takes on two cores from a fresh clone:"]
    for name, part in PARTS.items():
        lines.append(textwrap.fill(part.covers, 100, subsequent_indent=" " * 19,
                                   initial_indent=f"  {name:<12}{part.minutes:>3}  "))
    return "\n".join(lines)


def parse(words):
    parser = argparse.ArgumentParser(
        prog="tests/run.sh", description=DESCRIPTION, epilog=f"{parts_table()}\n\n{RESULTS}",
        formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    parser.add_argument("parts", metavar="PART", nargs="*", type=str.lower, help="a part to run")
    parser.add_argument("--all", action="store_true", help="run every part")
    parser.add_argument("-k", dest="words", metavar="WORD", action="append", default=[],
                        type=str.lower, help="run only the programs and cases whose name contains "
                        "WORD, from the named parts or else from any; may be repeated")
    parser.add_argument("--list", action="store_true",
                        help="print the chosen cases with their parts, and run none")
    parser.add_argument("-v", "--verbose", action="store_true",
                        help="also print the output of cases that pass, such as measured figures")
    arguments = parser.parse_intermixed_args(words)
    for name in arguments.parts:
        if name not in PARTS:
            parser.error(f"there is no part `{name}`. The parts are: {', '.join(PARTS)}. "
                         f"To choose cases by name, use -k {name}")
    if not all(word.strip() for word in arguments.words):
        parser.error("the word after -k is empty")
    return arguments


def install(parts):
    """Install what every test needs, and what these parts need. Returns whether any was missing."""
    groups = ["build", "test", *(f"part_{name}" for name in parts)]
    names = " ".join(f'"${{packages_{group}[@]}}"' for group in groups)
    script = f"source tests/packages.sh && packages_install {names}"
    before = installed_when()
    if subprocess.run(["bash", "-c", script], cwd=ROOT, check=False).returncode != 0:
        raise Failure(3, "the tests need the packages that are named above")
    return installed_when() != before


def installed_when():
    return os.path.getmtime(DPKG_STATUS) if os.path.exists(DPKG_STATUS) else None


def choose(arguments, scratch):
    """The cases that the command line asks for, with their packages installed."""
    named = list(PARTS) if arguments.all else list(dict.fromkeys(arguments.parts))
    parts = named or (list(PARTS) if arguments.words else ["default"])
    install([] if arguments.words or arguments.list else parts)
    tests = catalog.read(scratch)
    for word in arguments.words:
        if not plan.choose(tests, parts, [word], once=True):
            raise Failure(2, f"no name in {', '.join(named) or 'any part'} contains `{word}`; "
                          "`--all --list` prints the names")
    chosen = plan.choose(tests, parts, arguments.words, once=not named)
    if arguments.words and not arguments.list and install({choice.part for choice in chosen}):
        # A new package can add to what Meson builds.
        chosen = plan.choose(catalog.read(scratch), parts, arguments.words, once=not named)
    return chosen


def run(arguments, scratch):
    report = Report(arguments.verbose)
    chosen = choose(arguments, scratch)
    if arguments.list:
        for choice in chosen:
            for member in choice.case.members or [""]:
                print(f"{choice.part}: {choice.title} {member}".rstrip())
        return 0
    Scheduler(plan.jobs(chosen), report, scratch, CPUS).run()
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
