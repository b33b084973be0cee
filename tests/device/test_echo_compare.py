#!/usr/bin/env python3
"""The echo of `thole floor net` beside dpdk-testpmd's over one AF_XDP veth pair, in turn: the nic
code of a node costs at most 1.3 x as much. bench/echo_compare.py measures, where it can.

Some hosts change the speed of both by a third every few seconds. So the test judges the ratios of
neighbouring slices, and not the ratio of two medians that may come from different speeds.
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
    def test_a_node_echoes_nearly_as_fast_as_testpmd(self):
        done = subprocess.run(
            [sys.executable, os.path.join(harness.REPOSITORY, "bench", "echo_compare.py"),
             "--thole", harness.THOLE, "--rounds", "15", "--slice", "200", "--json"],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if done.returncode == 3:
            self.skipTest(done.stderr.strip())
        print(done.stdout + done.stderr)
        found = json.loads(done.stdout)
        for name in ["testpmd", "node"]:
            self.assertGreater(found[name]["echoes"], 0)
        self.assertIs(found["passes"], found["ratio_p50"] <= found["ratio_max"])
        self.assertEqual(done.returncode, 0 if found["passes"] else 1)
        self.assertLessEqual(found["ratio_p50_by_round"]["median"], 1.3)


if __name__ == "__main__":
    harness.main()
