"""What the tests of `bench run --target` share: short runs, mocks, and leftover processes."""
import os
import shlex
import subprocess
import sys

import support

MOCK = os.path.join(os.path.dirname(os.path.abspath(__file__)), "mock.py")
EXAMPLE = os.path.join(support.REPOSITORY, "bench", "targets", "example.py")
SHORT = ["--duration", "30ms", "--warmup", "0", "--no-floor", "--idle", "block"]
ENDLESS = ["--duration", "10min", "--warmup", "0", "--idle", "block", "--rate", "500"]


def python_target(*words):
    return "exec:" + shlex.join([sys.executable, "-S", *words])


def mock(*words):
    return python_target(MOCK, *words)


def processes_in(folder):
    """The running processes whose current folder this is."""
    found = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        try:
            if os.readlink(f"/proc/{name}/cwd") == os.path.realpath(folder):
                found.append(int(name))
        except OSError:
            pass
    return found


class TargetCase(support.Case):
    def run_target(self, target, *flags, **more):
        """A short closed loop, unless the flags give a rate."""
        load = [] if "--rate" in flags else ["--closed"]
        return support.thole("bench", "run", "--target", target, *SHORT, *load, *flags,
                             cwd=self.folder, **more)

    def result_of(self, target, *flags, code=0, **more):
        process = self.run_target(target, "--json", *flags, **more)
        self.assert_exit(process, code)
        return self.object_of(process)

    def start(self, target, *flags):
        process = subprocess.Popen(
            [support.THOLE, "bench", "run", "--target", target, *flags], cwd=self.folder,
            text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(self.end, process)
        return process

    @staticmethod
    def end(process):
        process.kill()
        process.wait()
        process.stdout.close()
        process.stderr.close()

    @staticmethod
    def finished(process):
        stdout, stderr = process.communicate(timeout=support.PATIENCE_S)
        return subprocess.CompletedProcess(process.args, process.returncode, stdout, stderr)

    def wait_until(self, condition):
        support.wait_for(condition, "the condition")

    def assert_nothing_is_left(self):
        self.wait_until(lambda: not processes_in(self.folder))
        self.assertEqual(os.listdir(self.folder), [])
