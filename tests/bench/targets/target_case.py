"""What the tests of `bench run --target` share: short runs, mocks, and leftover processes."""
import os
import shlex
import sys

import harness
from harness import processes_in, wait_for
from harness.commands import CommandCase

MOCK = os.path.join(os.path.dirname(os.path.abspath(__file__)), "mock.py")
EXAMPLE = os.path.join(harness.REPOSITORY, "bench", "targets", "example.py")
SHORT = ["--duration", "30ms", "--warmup", "0", "--no-floor", "--idle", "block"]
ENDLESS = ["--duration", "10min", "--warmup", "0", "--idle", "block", "--rate", "500"]


def python_target(*words):
    return "exec:" + shlex.join([sys.executable, "-S", *words])


def mock(*words):
    return python_target(MOCK, *words)


class TargetCase(CommandCase):
    def run_target(self, target, *flags, **more):
        """A short closed loop, unless the flags give a rate."""
        load = [] if "--rate" in flags else ["--closed"]
        return harness.thole("bench", "run", "--target", target, *SHORT, *load, *flags,
                             cwd=self.folder, **more)

    def result_of(self, target, *flags, code=0, **more):
        process = self.run_target(target, "--json", *flags, **more)
        self.assert_exit(process, code)
        return self.object_of(process)

    def start(self, target, *flags):
        return self.background("bench", "run", "--target", target, *flags)

    def assert_nothing_is_left(self):
        wait_for(lambda: not processes_in(self.folder), "the end of the processes")
        self.assertEqual(os.listdir(self.folder), [])
