"""The base of the tests: a scratch folder, processes that end with the test, and exit codes."""
import functools
import json
import os
import subprocess
import unittest

import harness
from .folders import scratch_folder
from .waiting import PATIENCE_S


class Case(unittest.TestCase):
    @functools.cached_property
    def folder(self):
        """The test's scratch folder, made at its first use."""
        return scratch_folder(self.addCleanup)

    def path(self, *names):
        return os.path.join(self.folder, *names)

    def background(self, *arguments, program=None, **more):
        """Start `thole` in the scratch folder. It does not outlive the test."""
        process = self.enterContext(subprocess.Popen(
            [program or harness.THOLE, *arguments], cwd=self.folder, text=True,
            **{"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE,
               **more}))
        self.addCleanup(process.kill)
        return process

    def finished(self, process):
        """Wait for a process of background(); returns it as thole() would."""
        stdout, stderr = process.communicate(timeout=PATIENCE_S)
        return subprocess.CompletedProcess(process.args, process.returncode, stdout, stderr)

    def assert_exit(self, done, code, *words):
        """The process has ended with this code, and its stderr has these words."""
        self.assertEqual(done.returncode, code,
                         f"stdout: {done.stdout[-2000:]}\nstderr: {done.stderr[-20000:]}")
        for word in words:
            self.assertIn(word, done.stderr)

    def assert_says(self, done, *words):
        """Its stderr has these words, and no message of DPDK."""
        for word in words:
            self.assertIn(word, done.stderr)
        self.assertNotIn("EAL:", done.stderr)

    def object_of(self, done):
        """The one JSON object that stdout must be."""
        return json.loads(done.stdout)
