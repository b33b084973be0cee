#!/usr/bin/env python3
"""`thole bench failover`: short runs. test_failover_long.py has further faults."""
import json
import os
import resource
import signal
import statistics
import subprocess

import harness
from harness import thole
from runs import SMALL_LOG, NodesCase

# An election needs durable writes, which take long on a busy host. At this rate the log holds 20 s.
RUN = ["bench", "failover", *SMALL_LOG, "--rate", "100", "--at", "50ms", "--election", "500-900 ms",
       "--idle", "block"]


class Failover(NodesCase):
    @harness.part("ci")
    def test_a_killed_leader_is_replaced_and_returns_for_the_next_repetition(self):
        process = thole(*RUN, "--repeat", "2", "--json", "--out", "out/kill", cwd=self.folder)
        self.assert_exit(process, 0)
        result = self.object_of(process)
        self.assert_correct_logs(result)
        self.assertEqual(result["config"]["heartbeat_ns"], 15000000)
        outages = [one["outage_ns"] for one in result["repetitions"]]
        self.assertEqual(len(outages), 2)
        median = int(statistics.median(outages))
        self.assertEqual(result["outage_ns"],
                         {"best": min(outages), "median": median, "worst": max(outages)})
        self.assert_bound(result)
        with open(self.path("out", "kill", "failover.json"), encoding="ascii") as file:
            kept = json.load(file)
        for one in kept["repetitions"]:
            self.assertGreater(one["new_term"], one["old_term"])
            self.assert_timeline_shows_the_outage(one.pop("timeline"), one)
        self.assertEqual(kept, result)
        self.assertEqual((os.listdir(self.folder), self.nodes()), (["out"], {}))

    def assert_timeline_shows_the_outage(self, timeline, repetition):
        start = repetition["outage_start_ns"] - timeline["start_ns"]
        first = start // timeline["step_ns"]
        last = (start + repetition["outage_ns"]) // timeline["step_ns"]
        self.assertLessEqual(timeline["start_ns"], 0)
        self.assertGreaterEqual(first, 0)
        self.assertEqual(sum(timeline["acked"][first + 1:last]), 0)
        self.assertGreater(timeline["acked"][last], 0)

    def test_a_cut_drops_datagrams_and_causes_an_election(self):
        process = thole(*RUN, "--repeat", "1", "--fault", "Cut", "--json", cwd=self.folder)
        self.assert_exit(process, 0)
        result = self.object_of(process)
        self.assert_correct_logs(result)
        one, = result["repetitions"]
        self.assertGreater(one["datagrams_dropped"], 0)
        self.assertGreater(one["new_term"], one["old_term"])
        self.assertGreater(one["tail_outage_ns"], 0)

    @harness.part("ci")
    def test_a_restart_lets_the_leader_hand_over_and_measures_the_tail(self):
        process = thole(*RUN, "--repeat", "3", "--fault", "restart", "--json", cwd=self.folder)
        self.assert_exit(process, 0)
        result = self.object_of(process)
        self.assert_correct_logs(result)
        self.assertEqual(result["config"]["fault"], "restart")
        self.assertTrue(all(one["new_term"] > one["old_term"] for one in result["repetitions"]))
        best, median, worst = sorted(one["tail_outage_ns"] for one in result["repetitions"])
        self.assertGreater(best, 0)
        self.assertEqual(result["tail_outage_ns"], {"best": best, "median": median, "worst": worst})

    @harness.part("ci")
    def test_a_record_that_the_client_never_sent_makes_the_run_invalid(self):
        harness.need_io_uring()
        run = self.start(*RUN, "--repeat", "1000", "--fault", "pause")
        path = self.wait_for_records()
        # The run may stop the nodes before this command gets its answer.
        append = subprocess.Popen([harness.THOLE, "append", "-c", path, "--timeout", "10min"],
                                  stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL)
        self.addCleanup(append.wait)
        self.addCleanup(append.kill)
        with append.stdin:
            append.stdin.write(b"foreign\n")
        process = self.finished(run)
        self.assert_exit(process, 1)
        self.assertRegex(process.stdout, r"0 lost, 0 duplicated, .* [1-3] damaged\n")
        self.assertIn("RESULT: INVALID: the logs differ", process.stdout)
        self.assert_nothing_is_left()

    def test_ctrl_c_reports_the_completed_repetitions_and_leaves_nothing(self):
        harness.need_io_uring()
        run = self.start(*RUN, "--repeat", "1000", "--fault", "pause")
        self.assertTrue(any(line.endswith(" correct\n") for line in run.stdout))
        os.killpg(run.pid, signal.SIGINT)
        process = self.finished(run)
        self.assert_exit(process, 1)
        self.assert_says(process, "interrupted")
        self.assertRegex(process.stdout, r"(?s)median +\d+\.\d ms.*worst.*BOUND: .*RESULT: INVALID")
        self.assert_nothing_is_left()

    def test_a_wrong_value_exits_2_and_names_its_flag(self):
        for flag, value in [("--fault", "flood"), ("--at", "5"), ("--at", "2h"), ("--at", "1h"),
                            ("--repeat", "0"), ("--repeat", "1001"), ("--nodes", "2"),
                            ("--election", "20ms"), ("--election", "20ms-10ms"),
                            ("--election", "20ms-20ms"), ("--election", "1s-6s"),
                            ("--heartbeat", "6ms"), ("--heartbeat", "0"), ("--rate", "max"),
                            ("--rate", "1"), ("--size", "7"), ("--size", "60001"),
                            ("--log-size", "1KiB"), ("--idle", "never"), ("--seed", "x")]:
            process = thole(*RUN, "--election", "50-100 ms", flag, value, cwd=self.folder)
            self.assert_exit(process, 2)
            self.assert_says(process, flag)
        self.assert_nothing_is_left()

    def test_a_folder_that_cannot_be_written_is_refused_before_the_run(self):
        for flag in ["--out", "--dir"]:
            process = thole(*RUN, flag, "/dev/null", cwd=self.folder)
            self.assert_exit(process, 3)
            self.assert_says(process, flag)
            self.assertEqual(process.stdout, "")

    def test_a_lack_of_descriptors_is_named(self):
        process = thole(*RUN, cwd=self.folder,
                        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (12, 12)))
        self.assert_exit(process, 3)
        self.assert_says(process, "ulimit -n")

    def test_a_loopback_that_is_down_is_named(self):
        harness.need_programs("unshare")
        place = harness.Place(["unshare", "--map-root-user", "--net"])
        if place.run("true", capture_output=True).returncode != 0:
            self.skipTest("this user may not create a network namespace")
        process = thole(*RUN, place=place, cwd=self.folder)
        self.assert_exit(process, 3)
        self.assert_says(process, "lo is up")


if __name__ == "__main__":
    harness.main()
