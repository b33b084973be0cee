"""What the tests of bench/peers share: running it, and finding the processes that it leaves."""
import glob
import os
import subprocess

import harness
from harness import processes_in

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
