"""What the tests of bench/peers share: running it, and finding the processes that it leaves."""
import glob
import os
import subprocess

import support

PEERS = os.path.join(support.REPOSITORY, "bench", "peers")
SMALL_THOLE = "thole:--log-size 16MiB"


class PeersCase(support.Case):
    def peers_command(self, *arguments):
        return [PEERS, "--thole", support.THOLE, "--out", "out", "--duration", "100ms", "--warmup",
                "0", *arguments]

    def peers(self, *arguments, env=None):
        return subprocess.run(self.peers_command(*arguments), cwd=self.folder, env=env, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=240,
                              check=False)

    def start(self, command):
        process = subprocess.Popen(command, cwd=self.folder, text=True, stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def finish(self, process):
        output, errors = process.communicate(timeout=support.PATIENCE_S)
        return subprocess.CompletedProcess(process.args, process.returncode, output, errors)

    def script(self, name, text):
        """An executable shell script; returns its path."""
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(f"#!/bin/sh\n{text}\n")
        os.chmod(self.path(name), 0o755)
        return self.path(name)

    def read(self, *names):
        with open(self.path(*names), encoding="utf-8") as file:
            return file.read()

    def processes(self):
        """The processes that work in the test's folder or below it: {pid: name}."""
        found = {}
        for entry in glob.glob("/proc/[0-9]*"):
            try:
                if os.readlink(f"{entry}/cwd").startswith(os.path.realpath(self.folder)):
                    with open(f"{entry}/comm", encoding="utf-8", errors="replace") as file:
                        found[int(os.path.basename(entry))] = file.read().strip()
            except OSError:
                pass  # It has ended, or belongs to another user.
        return found

    def await_true(self, condition, what):
        support.wait_for(condition, what)

    def assert_nothing_is_left(self):
        self.assertEqual(self.processes(), {})
        self.assertEqual(glob.glob(self.path("thole-*")), [])
