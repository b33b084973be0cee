"""A run against an external program: its result, its flags, and the line protocol."""
import glob
import json
import os
import shutil
import signal
import unittest.mock
import zlib

import harness
from harness import processes_in, wait_for
from target_case import ENDLESS, EXAMPLE, SHORT, TargetCase, mock, python_target


class Run(TargetCase):
    @harness.part("ci")
    def test_the_example_gives_a_whole_result(self):
        harness.need_io_uring()
        for duration in harness.longer_and_longer():
            shutil.rmtree(self.path("my data"), ignore_errors=True)
            process = harness.thole(
                "bench", "run", "--target", python_target(EXAMPLE), "--closed", "--clients", "4",
                *duration, "--warmup", "20ms", "--size", "100", "--dir", "my data", "--out", "out",
                cwd=self.folder)
            self.assert_exit(process, 0)
            with open(self.path("out", "result.json"), encoding="utf-8") as file:
                result = json.load(file)
            if result["floors_ns"]["commit_count"] > 0:  # The floor gives up a slow round.
                break
        self.assertIn("example 1.0", process.stdout)
        config, counts = result["config"], result["counts"]
        self.assertEqual((config["target"], config["target_version"], config["nodes"]),
                         ("example", "1.0", 1))
        self.assertTrue(result["durable"])
        self.assertEqual(counts["acked"], result["latency_ns"]["response"]["count"])
        self.assertGreater(result["cost_per_record"]["leader_cpu_ns"], 0)
        self.assertIsNone(result["cost_per_record"]["wire_bytes"])
        # The warm-up and the proof are in the log, and not in the measurement.
        self.assertGreater(result["verify"]["acked"],
                           counts["acked"] + result["durability_proof"]["records"])
        with open(self.path("my data", "log"), "rb") as file:
            log = file.read()
        self.assertEqual(len(log), 100 * result["verify"]["acked"])
        self.assertGreater(len(zlib.compress(log)), len(log))

    def test_an_open_loop_offers_its_rate(self):
        result = self.run_until(harness.has_records, "bench", "run", "--target", mock("no_flush"),
                                *SHORT, "--rate", "1000", "--arrivals", "uniform")
        self.assertAlmostEqual(result["offered_per_s"], 1000, delta=15)
        self.assertGreaterEqual(result["latency_ns"]["response"]["max"],
                                result["latency_ns"]["service"]["max"])
        self.assert_nothing_is_left()

    @harness.part("ci")
    def test_a_wrong_count_makes_the_run_invalid(self):
        for behaviour, key, count in [("loses", "lost", 3), ("doubles", "duplicated", 2)]:
            result = self.result_of(mock(behaviour), "--clients", "4", "--durability", "memory",
                                    code=1)  # However slow the host is, three can be lost.
            self.assertEqual((result["valid"], result["verify"][key]), (False, count))
        self.assertIsNone(self.result_of(mock("uncounted"), "--durability", "memory")["verify"])

    def test_a_closed_loop_is_not_faster_than_the_system(self):
        """The mock needs 2 ms for a record, so most answers come after the load's 30 ms."""
        result = self.result_of(mock("flushes_late"), "--clients", "64", "--durability", "memory")
        self.assertGreaterEqual(result["counts"]["acked"], 64)
        self.assertLess(result["achieved_per_s"], 64 / (63 * 0.002))

    def test_wrong_flags_are_refused_before_anything_starts(self):
        for flags in (["--net", "udp"], ["--log-size", "64MiB", "--nodes", "3"], ["--catch-up"],
                      ["--retention", "1MiB"], ["--readers", "1"], ["--slow-disk", "5ms"],
                      ["-c", "cluster.ini"], ["--floor-net", "udp"]):
            process = self.run_target(" Redis ", *flags)
            self.assert_exit(process, 2)
            self.assert_says(process, flags[0])
        for target, code, words in [("zookeeper", 2, "etcd, redis, libraft"),
                                    ("etcd: ", 2, "nothing follows the colon"),
                                    ("redis: ./missing", 3, "cannot start ./missing"),
                                    ("exec", 2, "needs a command"),
                                    ("EXEC:a | b", 2, "needs a shell"),
                                    ("exec:./missing", 3, "cannot start ./missing")]:
            process = self.run_target(target)
            self.assert_exit(process, code)
            self.assert_says(process, words)
        self.assert_nothing_is_left()

    def test_a_missing_driver_of_libraft_is_explained(self):
        alone = shutil.copy(harness.THOLE, self.path("thole"))
        shutil.copy(f"{harness.THOLE}-bench", self.folder)
        with unittest.mock.patch.object(harness, "THOLE", alone):
            process = self.run_target("libraft", env={**os.environ, "PATH": self.folder})
        self.assert_exit(process, 3)
        self.assert_says(process, "libraft-dev", "ninja -C build thole-libraft")

    def started(self):
        process = self.start(mock("no_flush", "3", "0"), *ENDLESS)
        logs = self.path("*", "log0")
        wait_for(lambda: any(os.path.getsize(log) > 0 for log in glob.glob(logs)), "records")
        return process

    def test_an_interrupt_leaves_no_process_and_no_file(self):
        process = self.started()
        process.send_signal(signal.SIGINT)
        process = self.finished(process)
        self.assert_exit(process, 1)
        self.assertIn("interrupted", process.stdout)
        self.assert_nothing_is_left()

    def test_sigkill_leaves_no_process(self):
        process = self.started()
        self.assertGreaterEqual(len(processes_in(self.folder)), 4)
        process.kill()
        wait_for(lambda: not processes_in(self.folder), "the end of the processes")


class Protocol(TargetCase):
    def memory_result(self, behaviour, *flags):
        return self.result_of(mock(behaviour), "--durability", "memory", *flags)

    def test_untidy_lines_mean_the_same(self):
        config = self.memory_result("untidy")["config"]
        self.assertEqual((config["target"], config["target_version"], config["target_settings"]),
                         ("mock", "1.2 beta", "?[31m?"))

    def test_answers_may_come_in_any_order(self):
        self.assertGreaterEqual(self.memory_result("reversed", "--clients", "4")["counts"]["acked"],
                                4)

    def test_refused_records_are_counted(self):
        counts = self.memory_result("refuses", "--clients", "4")["counts"]
        self.assertEqual(counts["refused"]["busy"], (counts["sent"] + 3) // 4)
        self.assertEqual(counts["acked"], counts["sent"] - counts["refused"]["busy"])

    def test_full_pipes_in_both_directions_are_no_deadlock(self):
        counts = self.memory_result("chatty", "--clients", "16", "--size", "60000")["counts"]
        self.assertGreaterEqual(counts["acked"], 16)

    def test_records_may_be_empty(self):
        result = self.result_of(python_target(EXAMPLE), "--size", "0", "--durability", "memory")
        self.assertGreater(result["counts"]["acked"], 0)

    def test_a_broken_protocol_ends_the_run_with_its_cause(self):
        for behaviour, words in [
                ("banner", ["line 1 ", "`Welcome to mock`", "`ready NAME VERSION`", "stderr"]),
                ("garbage", ["line 9 from mock", "`okay ?[2J5`", "`ok SEQUENCE`"]),
                ("long", ["`xxx", "more than 1024 bytes"]),
                ("nul", ["NUL"]),
                ("twice", ["record 4 twice"]),
                ("unsent", ["record 99999999, which was not sent"]),
                ("error", ["mock reports: the disk is full"]),
                ("foreign_server", ["`server ", "neither the program nor"]),
                ("server_twice", ["names a server twice"])]:
            with self.subTest(behaviour):
                process = self.run_target(mock(behaviour), "--duration", "50s")
                self.assert_exit(process, 1)
                self.assert_says(process, *words)
                was_loaded = behaviour not in ("banner", "foreign_server", "server_twice")
                self.assertEqual("RESULT: INVALID" in process.stdout, was_loaded)
        self.assert_nothing_is_left()

    def test_another_number_of_servers_than_asked_for_is_refused(self):
        process = self.run_target(mock("good"), "--nodes", "3")
        self.assert_exit(process, 1)
        self.assert_says(process, "--nodes is 3")

    def test_a_server_that_dies_ends_the_run_with_its_last_words(self):
        for target, duration, words in [
                (mock("dies"), "50s", ["exited with code 7", "out of cheese"]),
                (mock("dies_traced"), "10ms", ["exited with code 7", "out of cheese"]),
                (mock("follower_dies", "3", "3"), "10ms",
                 ["a follower", "exited with code 9", "on fire"])]:
            with self.subTest(target):
                process = self.run_target(target, "--duration", duration)
                self.assert_exit(process, 4)
                self.assert_says(process, *words)
        self.assert_nothing_is_left()


if __name__ == "__main__":
    harness.main()
