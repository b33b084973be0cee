"""From parts and words to jobs: which cases run in which build, and what is built for them."""
import dataclasses
import os
import re

from . import builds
from .catalog import Case, Test
from .job import Job
from .parts import AGAINST_GCC, BUILDS, COMPUTES, EVERY_CPU, GCC, PARTS, Build, runs_of

# A time limit only ends a test that hangs, so it leaves room for a slow and busy host.
TIMEOUT_FACTOR = 5
BUILD_TIMEOUT_S = 3 * 3600


@dataclasses.dataclass
class Choice:
    part: str
    build: Build
    test: Test
    case: Case

    @property
    def title(self):
        return title_of(self.test, self.build)


def title_of(test, build):
    return test.name if build == GCC else f"{build.name}/{test.name}"


def matching(title, case, words):
    """The case if a word names it, or else those of its members that a word names."""
    def is_named(name):
        return any(word in f"{title} {name}".lower() for word in words)
    if not words or is_named(case.name):
        return [case]
    return [dataclasses.replace(case, name=member, members=[member])
            for member in case.members if is_named(member)]


def choose(tests, parts, words, once):
    """The cases of these parts. With `once`, a case runs only in the first build that has it."""
    chosen = {}
    for part in parts:
        for build, suites in runs_of(part).items():
            cases = [(test, found) for test in tests for case in test.cases
                     if case.suites & set(suites)
                     for found in matching(title_of(test, build), case, words)]
            for test, case in cases:
                key = (test.name, case.name, None if once else build)
                chosen.setdefault(key, Choice(part, build, test, case))
    return list(chosen.values())


def job_of(choice):
    test, case, build = choice.test, choice.case, choice.build

    def moved(text):
        """All builds have the same tests, each below its own folder."""
        return re.sub(re.escape(GCC.path) + r"(?=[/:]|$)", lambda _: build.path, text)
    command = [moved(word) for word in test.command]
    env = {name: moved(value) for name, value in test.env.items()}
    if AGAINST_GCC in test.suites:
        command.append(os.path.join(GCC.path, test.command[-1]))
    if case.name and test.is_unittest:
        command += ["--case", case.name]
    elif case.name:
        env["THOLE_CASE"] = case.name  # See tests/support/case_filter.c.
    if build.sanitizer:
        env["THOLE_SANITIZER"] = build.sanitizer
        env["THOLE_PLAIN_BUILD"] = GCC.path  # Python cannot load a library with sanitizers.
    return Job(
        f"{choice.title} {case.name}".rstrip(), command, env=env, workdir=moved(test.workdir),
        is_python=test.is_unittest, timeout_s=test.timeout_s * TIMEOUT_FACTOR,
        priority=test.priority, alone=case.alone or PARTS[choice.part].alone,
        computes=bool(test.suites & {COMPUTES, EVERY_CPU}), every_cpu=EVERY_CPU in test.suites,
        sanitized=bool(build.sanitizer))


def builds_of(choice):
    return [choice.build, GCC] if AGAINST_GCC in choice.test.suites else [choice.build]


def jobs(chosen):
    """One job for each build that is needed, then one for each case."""
    targets = {}
    for choice in chosen:
        for build in builds_of(choice):
            targets.setdefault(build, set()).update(choice.test.targets)
    first = min(targets, key=BUILDS.index, default=None)  # Every test waits for it.
    built = {
        build: Job(f"build with {build.name}", builds.build_command(build, targets[build]),
                   timeout_s=BUILD_TIMEOUT_S, computes=True, every_cpu=True, is_build=True,
                   urgent=build == first)
        for build in BUILDS if build in targets}
    cases = []
    for choice in chosen:
        cases.append(job_of(choice))
        cases[-1].needs = [built[build] for build in builds_of(choice)]
    return [*built.values(), *sorted(cases, key=lambda job: -job.priority)]
