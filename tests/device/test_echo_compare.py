#!/usr/bin/env python3
"""bench/echo_compare.py gets echoes from a node's port and from dpdk-testpmd, and its exit code
follows from its figures.
usage: test_echo_compare.py THOLE
"""
import json
import os
import subprocess
import sys
import unittest

import harness


@harness.part("measure")
class Echo(unittest.TestCase):
    def test_both_servers_echo_and_the_verdict_follows_from_the_figures(self):
        done = subprocess.run(
            [sys.executable, os.path.join(harness.REPOSITORY, "bench", "echo_compare.py"),
             "--thole", harness.THOLE, "--rounds", "1", "--slice", "200", "--json"],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if done.returncode == 3:
            self.skipTest(done.stderr.strip())
        print(done.stdout + done.stderr)
        found = json.loads(done.stdout)
        for name in ["testpmd", "node"]:
            self.assertGreater(found[name]["echoes"], 0)
        self.assertIs(found["passes"], found["ratio_p50"] <= found["ratio_max"])
        self.assertEqual(done.returncode, 0 if found["passes"] else 1)


if __name__ == "__main__":
    harness.main()
