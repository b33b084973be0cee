"""Sweeps of many runs: a whole search, and the other places where servers run."""
import json
import os
import shlex
import signal
import subprocess
import sys

import harness
from harness import thole
from harness.commands import CommandCase, assert_searches_at_worst_late

BRIEF = ["--duration", "200ms", "--warmup", "0", "--no-floor"]
LIMITED = shlex.join([sys.executable, os.path.join(os.path.dirname(os.path.abspath(__file__)),
                                                   "limited_system.py")])


class Sweeps(CommandCase):
    def sweep(self, *flags):
        process = thole("bench", "sweep", *flags, "--json", cwd=self.folder)
        self.assertIn(process.returncode, [0, 1], process.stderr)
        found = self.object_of(process)
        reasons = [reason for point in found["points"] for run in point["runs"]
                   for reason in run["result"]["invalid_reasons"]]
        for reason in reasons:
            self.assertRegex(reason, self.expected_reasons)
        self.assert_exit(process, 1 if reasons else 0)
        return found

    def test_a_search_stops_at_a_full_log(self):
        process = thole("bench", "sweep", "--knee", "--rate", "2k", "--size", "32KiB", "--nodes",
                        "1", "--log-size", "16MiB", "--retention", "0", "--duration", "1s",
                        "--warmup", "0", "--no-floor", "--json", cwd=self.folder)
        self.assert_exit(process, 1, "stopped in run 1", "the log is full", "retention")
        self.assertEqual(self.object_of(process)["answers"][0]["limited_by"], "incomplete")

    def test_searches_alternate_and_find_the_rate_above_which_records_are_refused(self):
        process = thole("bench", "sweep", "--target", f"exec:{LIMITED} 300", "--objective",
                        "p50<1min", "--rate", "1k", "--sizes", "8,16", "--precision", "10",
                        "--arrivals", "uniform", "--durability", "memory", *BRIEF, "--json",
                        cwd=self.folder)
        found = self.object_of(process)
        assert_searches_at_worst_late(self, process, found, 1490)
        self.assertEqual([point["size_bytes"] for point in found["points"][:4]], [8, 16, 8, 16])
        self.assertEqual([search["size_bytes"] for search in found["searches"]], [8, 16])
        for search in found["searches"]:
            passed, failed = search["highest_rate_per_s"], search["failed_rate_per_s"]
            self.assertTrue(search["complete"])
            if passed is not None:  # Otherwise the runs were late, as checked above.
                self.assertLessEqual(passed, 1510)
                self.assertLess(passed, failed)
                self.assertLessEqual(failed, 1.1 * passed)
        for point in found["points"]:
            if point["valid"] and point["latency_ns"]["p50"] and \
                    abs(point["rate_per_s"] - 1500) > 10:
                self.assertIs(point["meets_objective"], point["rate_per_s"] < 1500)

    def test_a_search_stops_at_up_to_and_says_so(self):
        process = thole("bench", "sweep", "--target", f"exec:{LIMITED} 9999", "--objective",
                        "p50<50s", "--rate", "1k", "--up-to", "1.5k", "--durability", "memory",
                        *BRIEF, "--out", "out", cwd=self.folder)
        with open(self.path("out", "sweep.json"), encoding="utf-8") as file:
            found = json.load(file)
        assert_searches_at_worst_late(self, process, found, 9999 / 0.2)
        if all(point["valid"] for point in found["points"]):
            self.assertEqual(found["searches"][0]["highest_rate_per_s"], 1500)
        self.assertLessEqual(max(point["rate_per_s"] for point in found["points"]), 1500)
        self.assertIs("at least 1.5k records/s" in process.stdout,
                      found["searches"][0]["highest_rate_per_s"] == 1500)

    def test_nodes_may_be_processes_in_the_folder_of_dir(self):
        found = self.sweep("--processes", "--replicas", "1,3", "--closed", "--log-size", "32MiB",
                           "--dir", "logs", *BRIEF)
        self.assertEqual([point["nodes"] for point in found["points"]], [1, 3])
        self.assertEqual(os.listdir(self.path("logs")), [])

    def test_a_running_cluster_serves_every_run(self):
        config = self.configuration(size="64MiB")
        self.assert_exit(thole("format", "-c", config, "--node", "1"), 0)
        node = subprocess.Popen([harness.THOLE, "start", "-c", config, "--node", "1"],
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(node.wait)
        self.addCleanup(node.send_signal, signal.SIGTERM)
        found = self.sweep("-c", config, "--clients", "1,2", *BRIEF)
        self.assertEqual([point["runs"][0]["result"]["config"]["leader"]
                          for point in found["points"]], [1, 1])

    def test_arguments_for_dpdk_reach_each_run(self):
        process = thole("bench", "sweep", "--repeat", "2", "--durability", "memory", *BRIEF, "--",
                        "--no-such-eal-flag", cwd=self.folder)
        self.assert_exit(process, 2)
        self.assert_says(process, "stopped in run 1")

    def test_a_run_without_arguments_is_the_canonical_one(self):
        process = thole("bench", "run", cwd=self.folder)
        self.assertIn(process.returncode, [0, 1], process.stderr)
        self.assertRegex(process.stdout.splitlines()[0], r"records/s.*p99")
        self.assertRegex(process.stdout,
                         r"3 replicas over ring \(frames of \d+ bytes\), encrypted, 256 bytes")
        self.assertEqual(os.listdir(self.folder), [])


if __name__ == "__main__":
    harness.main()
