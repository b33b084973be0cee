"""What the tests of bench/peers share: running it, and finding the processes that it leaves."""
import glob
import json
import os
import shutil
import subprocess

import harness
from harness import processes_in
from harness.commands import LATE

PEERS = os.path.join(harness.REPOSITORY, "bench", "peers")
SMALL_THOLE = "thole:--log-size 16MiB"


class PeersCase(harness.Case):
    def peers_command(self, *arguments):
        return [PEERS, "--thole", harness.THOLE, "--out", "out", "--duration", "100ms", "--warmup",
                "0", *arguments]

    def peers(self, *arguments, env=None):
        return subprocess.run(self.peers_command(*arguments), cwd=self.folder, env=env, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=240,
                              check=False)

    def peers_until(self, figures, *arguments):
        """The first series whose rows all have these figures from every run. A slow host may make
        a run late, or too short for a percentile. Any other fault fails the test at once."""
        for duration in harness.longer_and_longer(300):
            process = self.peers(*duration, *arguments)
            self.assertIn(process.returncode, [0, 1], process.stderr)
            summary = json.loads(self.read("out", "peers.json"))
            self.assert_exit(process, 0 if summary["valid"] else 1)
            for why in (run["why"] for row in summary["rows"] for run in row["runs"]):
                for reason in why.split("; ") if why else []:
                    self.assertRegex(reason, LATE)
            if summary["valid"] and all(row[name] and row[name]["min"] > 0
                                        for row in summary["rows"] for name in figures):
                return process
            shutil.rmtree(self.path("out"))

    def start(self, command):
        return self.background(*command[1:], program=command[0])

    def script(self, name, text):
        """An executable shell script; returns its path."""
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(f"#!/bin/sh\n{text}\n")
        os.chmod(self.path(name), 0o755)
        return self.path(name)

    def read(self, *names):
        with open(self.path(*names), encoding="utf-8") as file:
            return file.read()

    def assert_nothing_is_left(self):
        self.assertEqual(processes_in(self.folder), {})
        self.assertEqual(glob.glob(self.path("thole-*")), [])
