"""What tests/run.sh prints: a line for each result, and the summary."""
import collections
import os
import re
import shlex
import time

SKIPPED = 77
OUTPUT_LINES_MAX = 100
SLOWEST_COUNT = 5


def skips_within(output):
    """The cases that skipped themselves in a program that passed: cmocka's and unittest's."""
    # cmocka names a case when it skips and again in its summary, below a line with their number.
    cmocka = {}
    for why, name in re.findall(r"^(?:skipped(: .*)\n)?\[  SKIPPED \] (\w+)$", output, re.M):
        cmocka.setdefault(name, name + why)
    unittest = [f"{name}: {why}" for name, why in
                re.findall(r"^ *(\S+).*? \.\.\. skipped (.*)$", output, re.M)]
    skipped = sum(map(int, re.findall(r"^OK \(.*\bskipped=(\d+)", output, re.M)))
    return [*cmocka.values(), *unittest] + ["a case without a name"] * (skipped - len(unittest))


def unknown_cases(job):
    """The cases that cmocka has run, but that -k cannot name."""
    ran = [] if job.c_cases is None else re.findall(r"^\[ RUN +\] (\w+)$", job.output(), re.M)
    return [name for name in ran if name not in job.c_cases]


def times(job):
    return f"{job.wall_s:.1f} s, CPU {job.cpu_s:.1f} s"


def why_failed(job, reports):
    if job.timed_out:
        return f"it had not ended after {job.timeout_s:g} s"
    if reports:
        return "a sanitizer reported a fault"
    if job.code == 0:
        return f"CMOCKA_CASE of tests/runner/catalog.py misses {', '.join(unknown_cases(job))}"
    return f"exit code {job.code}" if job.code > 0 else f"signal {-job.code}"


def command_line(job):
    settings = [f"{name}={shlex.quote(value)}" for name, value in job.env.items()]
    return " ".join([f"cd {shlex.quote(job.workdir)} &&", *settings, shlex.join(job.command)])


def excerpt_of(output):
    """The end of a failed job's output. The simulator continues after a violation, so those from
    before that end come first."""
    lines = output.splitlines()
    violations = [line for line in lines[:-OUTPUT_LINES_MAX]
                  if line.startswith(("violation: ", "  replay: "))]
    return violations[:OUTPUT_LINES_MAX] + lines[-OUTPUT_LINES_MAX:]


class Report:
    def __init__(self, verbose: bool = False) -> None:
        self.verbose = verbose
        self.begin = time.monotonic()
        self.cpu_before_s = sum(os.times()[:4])  # A shell that executes the runner leaves its own.
        self.counts = collections.Counter()
        self.failures = []
        self.tests = []
        self.unbuilt = collections.Counter()

    def say(self, verdict, text):
        self.counts[verdict] += 1
        print(f"{verdict} {text}", flush=True)

    def started(self, job):
        if job.is_build:
            print(f"The {job.name} begins.", flush=True)

    def ended(self, job):
        output = job.output()
        reports = job.sanitizer_reports()
        if not job.is_build:
            self.tests.append(job)
        if job.timed_out or reports or job.code not in (0, SKIPPED) or unknown_cases(job):
            lines = excerpt_of(output)
            lines += reports.splitlines()[:OUTPUT_LINES_MAX]
            lines += [] if job.is_build else [f"to repeat it: {command_line(job)}"]
            text = "\n    ".join([f"{job.name} ({times(job)}): {why_failed(job, reports)}", *lines])
            self.failures.append(text)
            self.say("FAIL", text)
        elif job.code == SKIPPED:
            why = (output.strip().splitlines() or ["no reason is given"])[-1]
            self.say("SKIP", f"{job.name}: {why.removeprefix('skipped: ')}")
        elif "THOLE_CASE" in job.env and "[ RUN " not in output:
            self.say("SKIP", f"{job.name}: the program does not run this case with these arguments")
        else:
            lines = output.splitlines() if self.verbose else []
            self.say("PASS", "\n    ".join([f"{job.name} ({times(job)})", *lines]))
            for case in skips_within(output):
                self.say("SKIP", f"{job.name}: {case}")

    def not_built(self, job):
        self.counts["SKIP"] += 1
        self.unbuilt[next(need.name for need in job.needs if need.code not in (None, 0))] += 1

    def finish(self):
        """Print the summary; returns the exit code of the run."""
        if self.failures:
            print("What failed, once more:")
            for text in self.failures:
                print(f"FAIL {text}")
        for build, count in self.unbuilt.items():
            print(f"SKIP {count} tests, because the {build} failed")
        if self.tests:
            print("The slowest:")
        for job in sorted(self.tests, key=lambda job: -job.wall_s)[:SLOWEST_COUNT]:
            print(f"    {job.name} ({times(job)})")
        minutes, seconds = divmod(round(time.monotonic() - self.begin), 60)
        cpu_s = sum(os.times()[:4]) - self.cpu_before_s
        print(f"in {minutes} min {seconds} s, with {cpu_s:.0f} s of CPU time")
        print(f"{self.counts['PASS']} passed, {self.counts['FAIL']} failed, "
              f"{self.counts['SKIP']} skipped")
        return 1 if self.counts["FAIL"] else 0
