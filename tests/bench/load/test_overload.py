"""`bench run` against real processes that are overloaded, stall, or have small logs.

test_arithmetic.c has the exact figures. These cases assert bounds that hold on any host.
"""
import datetime
import json
import os
import pty
import re
import shlex
import signal
import subprocess
import sys
import time

import harness
from harness import thole
from harness.cluster import Light
from harness.commands import assert_searches_at_worst_late

QUEUE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "queue_system.py")
PLAIN = ["--warmup", "0s", "--no-floor", "--idle", "block"]


def queue(*words):
    return ["--target", "exec:" + shlex.join([sys.executable, "-S", QUEUE, *words]), "--size", "16",
            "--durability", "memory", "--arrivals", "uniform", *PLAIN]


def assert_all_counted(case, found):
    counts = found["counts"]
    waited = counts["acked"] + counts["unanswered"] + counts["unsent"]
    case.assertEqual(found["latency_ns"]["response"]["count"], waited)
    case.assertEqual(counts["scheduled"], waited + sum(counts["refused"].values()))


class OtherSystem(harness.Case):
    @harness.part("ci")
    def test_an_overload_is_invalid_and_its_rate_is_the_capacity(self):
        before = time.time()
        done = harness.thole("bench", "run", *queue("capacity=100"), "--rate", "300", "--duration",
                             "600ms", "--out", "out", "--json", cwd=self.folder)
        self.assert_exit(done, 1)
        found = self.object_of(done)
        assert_all_counted(self, found)
        self.assertIs(found["backlog_grows"], True)
        self.assertEqual(found["counts"]["scheduled"], 180)
        self.assertLessEqual(found["achieved_per_s"], 100)
        self.assertGreaterEqual(found["latency_ns"]["response"]["max"], 1.2e9)
        self.assertIsNone(found["cluster"])

        date = datetime.datetime.strptime(found["date"], "%Y-%m-%dT%H:%M:%S%z").timestamp()
        with open(self.path("out", "response.hlog"), encoding="ascii") as file:
            text = file.read()
        base = float(re.search(r"BaseTime: (\S+)", text)[1])
        start, length = map(float, text.splitlines()[-1].split(",")[:2])
        self.assertTrue(before - 1 <= date <= base + 0.001)
        self.assertTrue(before + 1.8 <= base + start + length <= time.time())

    def test_a_terminal_gets_a_line_each_second(self):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        process = subprocess.Popen(
            [harness.THOLE, "bench", "run", *queue(), "--rate", "50", "--duration", "1h", "--json"],
            cwd=self.folder, stdout=subprocess.PIPE, stderr=theirs)
        self.addCleanup(process.kill)
        seen = b""
        while seen.count(b"\n") < 2:
            seen += os.read(ours, 4096)
        process.send_signal(signal.SIGINT)
        self.assertIn("valid", json.loads(process.communicate(timeout=harness.PATIENCE_S)[0]))
        self.assertRegex(seen.decode(), r"\A( *\d+ s: +\d+ records/s, p99 \S.*\n){2}")

    @harness.part("commands")
    def test_records_that_are_never_answered_count_with_their_wait(self):
        done = harness.thole("bench", "run", *queue("loses=100"), "--rate", "500",
                             "--outstanding", "8", "--duration", "400ms", "--json", cwd=self.folder)
        found = self.object_of(done)
        assert_all_counted(self, found)
        self.assertEqual((found["counts"]["acked"], found["counts"]["unanswered"]), (198, 2))
        self.assertGreaterEqual(found["latency_ns"]["response"]["max"], 10e9)

    @harness.part("measure")
    def test_a_sweep_settles_below_the_capacity_whatever_its_objective_allows(self):
        done = harness.thole("bench", "sweep", *queue("capacity=400"), "--duration", "1s",
                             "--rate", "1200", "--precision", "50", "--objective", "p50<1min",
                             "--json", cwd=self.folder)
        found = self.object_of(done)
        self.assertIs(found["points"][0]["meets_objective"], False)
        assert_searches_at_worst_late(self, done, found, 400)
        rate = found["searches"][0]["highest_rate_per_s"]
        if all(point["valid"] for point in found["points"] if point["rate_per_s"] < 400):
            self.assertIn(rate, range(266, 401))  # Within the precision.
        elif rate is not None:
            self.assertLessEqual(rate, 400)


class Window(harness.Case):
    def test_an_open_loop_can_fill_the_window_of_every_writer(self):
        for flags, count in [([], 4096), (["--size", "64"], 16384), (["--writers", "2"], 8192),
                             (["--outstanding", "900"], 900)]:
            done = thole("bench", "run", *PLAIN, "--rate", "2M", "--duration", "5ms", "--nodes",
                         "1", "--net", "udp", "--durability", "memory", "--log-size", "32MiB",
                         "--json", *flags, cwd=self.folder)
            self.assertEqual(self.object_of(done)["config"]["outstanding"], count, flags)


class Cluster(Light):
    def one_node(self, **more):
        made = self.cluster(1, **more)
        made.format()
        made.start()
        made.wait_healthy()
        return made

    def test_a_frozen_node_shows_with_the_whole_length_of_its_stall(self):
        made = self.one_node(size="32MiB")
        process = subprocess.Popen(
            [harness.THOLE, "bench", "run", "-c", made.path, *PLAIN, "--rate", "50", "--duration",
             "1h", "--json"], stdout=subprocess.PIPE)
        self.addCleanup(process.kill)

        def end():
            return made.status()["nodes"][0]["log_end_offset"] or 0
        made.wait(lambda: end() > 0, "the load")
        before = end()
        made[1].pause()
        time.sleep(2)  # The fault itself.
        made[1].resume()
        made.wait(lambda: end() > before + 150, "the records of the stall")
        process.send_signal(signal.SIGINT)
        found = json.loads(process.communicate(timeout=harness.PATIENCE_S)[0])
        assert_all_counted(self, found)
        self.assertGreater(found["latency_ns"]["response"]["max"], 1.5e9)
        self.assertEqual(found["cluster"]["file"], made.path)
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        written = re.search(r"id = (\w+)", text)[1]
        self.assertEqual(int(found["cluster"]["id"], 16), int(written, 16))
        self.assertIn(found["cluster"]["addresses"][0], text)

    @harness.part("ci")
    def test_a_full_log_gives_no_valid_rate(self):
        made = self.one_node(size="8MiB")
        for duration in harness.longer_and_longer(200):
            done = thole("bench", "run", "-c", made.path, *PLAIN, "--closed", "--clients", "2",
                         "--size", "60000", *duration, "--out", os.path.join(made.folder, "out"))
            with open(os.path.join(made.folder, "out", "result.json"), encoding="utf-8") as file:
                found = json.load(file)
            if found["counts"]["refused"]["full"] > 0:
                break
        self.assertEqual(done.returncode, 1)
        assert_all_counted(self, found)
        self.assertIn("full", found["invalid_reasons"][0])
        self.assertAlmostEqual(found["refused_share"],
                               sum(found["counts"]["refused"].values()) / found["counts"]["sent"])
        self.assertIn("% refused", done.stdout.splitlines()[0])

    @harness.part("commands")
    def test_records_beyond_the_memory_of_the_writer_wait_and_none_is_refused(self):
        made = self.one_node(size="128MiB")
        done = thole("bench", "run", "-c", made.path, *PLAIN, "--closed", "--clients", "1200",
                     "--size", "60000", "--duration", "1ms", "--json")
        found = json.loads(done.stdout)
        assert_all_counted(self, found)
        self.assertEqual(sum(found["counts"]["refused"].values()), 0)
        self.assertEqual(found["verify"]["acked"], found["counts"]["acked"])
        self.assertEqual(found["verify"]["lost"], 0)

    @harness.part("commands")
    def test_the_load_continues_in_a_new_session_when_a_full_log_has_room_again(self):
        made = self.one_node(size="8MiB")
        process = subprocess.Popen(
            [harness.THOLE, "bench", "run", "-c", made.path, *PLAIN, "--rate", "200", "--size",
             "60000", "--duration", "1h", "--readers", "1", "--json"], stdout=subprocess.PIPE)
        self.addCleanup(process.kill)

        def node():
            return made.status()["nodes"][0]
        made.wait(lambda: node()["full"], "a full log")
        end = node()["log_end_offset"]
        self.assert_exit(thole("trim", "-c", made.path, "--before", str(end - 1)), 0)
        made.wait(lambda: node()["log_end_offset"] > end + 10, "records of the next session")
        process.send_signal(signal.SIGINT)
        found = json.loads(process.communicate(timeout=harness.PATIENCE_S)[0])
        assert_all_counted(self, found)
        self.assertGreater(found["counts"]["refused"]["full"], 0)
        self.assertGreater(found["verify"]["acked"], end + 10)
        for wrong in ["lost", "duplicated", "out_of_order", "damaged", "foreign"]:
            self.assertEqual(found["verify"][wrong], 0, found["verify"])
        for wrong in ["missed", "duplicated", "out_of_order"]:
            self.assertEqual(found["readers"][wrong], 0, found["readers"])

    def check_wrapping_run(self, path, by):
        for duration in harness.longer_and_longer(500):
            found = json.loads(thole("bench", "run", "-c", path, *PLAIN, "--closed", "--clients",
                                     "16", "--size", "30000", *duration, "--json").stdout)
            verify = found["verify"]
            self.assertEqual((verify["by"], verify["acked"]), (by, found["counts"]["acked"]))
            for wrong in ["lost", "duplicated", "out_of_order", "damaged"]:
                self.assertEqual(verify[wrong], 0, verify)
            self.assertGreaterEqual(verify["records"] + verify["unread"], verify["acked"])
            if verify["acked"] * 30000 > 16 << 20:
                return self.assertIs(verify["beside_load"], True)

    def test_a_log_that_is_too_small_is_read_beside_the_load(self):
        made = self.one_node(size="8MiB", storage="retention = 2MiB\n")
        self.check_wrapping_run(made.path, "log files")
        path = os.path.join(made.folder, "client.ini")
        with open(made.path, encoding="ascii") as config, open(path, "w", encoding="ascii") as out:
            out.writelines(line for line in config if not line.startswith("data"))
        self.check_wrapping_run(path, "reads")

    @harness.part("commands")
    def test_records_that_the_log_loses_before_they_are_read_count_as_unread(self):
        made = self.one_node(size="8MiB", storage="retention = 2MiB\n")
        process = subprocess.Popen(
            [harness.THOLE, "bench", "run", "-c", made.path, *PLAIN, "--rate", "5", "--duration",
             "1h", "--json"], stdout=subprocess.PIPE)
        self.addCleanup(process.kill)
        made.wait(lambda: (made.status()["nodes"][0]["log_end_offset"] or 0) > 2, "the load")
        process.send_signal(signal.SIGSTOP)
        subprocess.run([harness.THOLE, "append", "-c", made.path], check=True,
                       input=(b"x" * 50000 + b"\n") * 300, stdout=subprocess.DEVNULL)
        process.send_signal(signal.SIGINT)
        process.send_signal(signal.SIGCONT)
        verify = json.loads(process.communicate(timeout=harness.PATIENCE_S)[0])["verify"]
        self.assertGreater(verify["unread"], 0)
        self.assertEqual((verify["by"], verify["lost"]), ("log files", 0))


if __name__ == "__main__":
    harness.main()
