"""`bench run --out DIR`: its files agree with each other, and the run states its costs."""
import base64
import collections
import json
import math
import os
import re
import struct
import zlib

import harness
from harness import thole
from harness.commands import CommandCase

SHORT = ["--warmup", "100ms", "--log-size", "16MiB", "--rate", "10k", "--size", "1024"]
TINY = ["--duration", "20ms", "--warmup", "0s", "--log-size", "16MiB", "--durability", "memory",
        "--no-floor"]


def counts_of(data):
    """The ZigZag LEB128 numbers of an encoded histogram, with runs of empty counters expanded."""
    number = shift = 0
    for byte in data:
        number |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            yield from [0] * ((number + 1) // 2) if number & 1 else [number // 2]
            number = shift = 0


def decode(text):
    """A histogram of an interval log, as {highest value of a counter: count}."""
    outer = base64.b64decode(text, validate=True)
    assert struct.unpack(">II", outer[:8]) == (0x1c849314, len(outer) - 8)
    inner = zlib.decompress(outer[8:])
    assert struct.unpack(">IIIIQQd", inner[:40]) == (0x1c849313, len(inner) - 40, 0, 3, 1,
                                                     2**36 - 1, 1.0)
    found = collections.Counter()
    lowest = 0
    for count in counts_of(inner[40:]):
        lowest += 1 << max(0, lowest.bit_length() - 11)
        if count > 0:
            found[lowest - 1] = count
    return found


def percentile(histogram, at):
    rank = math.ceil(histogram.total() * at / 100)
    for value in sorted(histogram):
        rank -= histogram[value]
        if rank <= 0:
            return value
    return None


class Folder(CommandCase):
    def bench(self, *arguments, out="out"):
        process = thole("bench", "run", *arguments, "--out", out, cwd=self.folder)
        self.assertIn(process.returncode, [0, 1], process.stderr)
        return process, json.loads(self.read(out, "result.json"))

    def bench_until(self, records, *arguments, first_ms):
        for duration in harness.longer_and_longer(first_ms):
            process, found = self.bench(*arguments, *duration)
            self.assert_at_worst_late(process, found)
            if found["counts"]["acked"] >= records:
                return process, found

    def read(self, *names):
        with open(self.path(*names), encoding="utf-8") as file:
            return file.read()

    def check_intervals(self, found):
        intervals = [json.loads(line) for line in self.read("out/intervals.ndjson").splitlines()]
        self.assertGreaterEqual(len(intervals), 20)
        for earlier, later in zip(intervals, intervals[1:]):
            self.assertAlmostEqual(earlier["start_s"] + earlier["length_s"], later["start_s"])
        total = {key: sum(interval[key] for interval in intervals)
                 for key in ["acked", "length_s", "pauses", "pause_ns"]}
        self.assertEqual(total["acked"], found["counts"]["acked"])
        duration_s = found["config"]["duration_s"]
        self.assertGreaterEqual(total["length_s"] + 1e-6, duration_s)
        self.assertAlmostEqual(found["counts"]["acked_in_run"] / duration_s,
                               found["achieved_per_s"], 2)
        self.assertEqual(total["pauses"], found["pauses"]["count"])
        self.assertEqual(total["pause_ns"], found["pauses"]["total_ns"])
        self.assertEqual(max(interval["max"] or 0 for interval in intervals),
                         found["latency_ns"]["response"]["max"])
        return intervals

    def check_hlog(self, found, intervals):
        lines = [line.split(",") for line in self.read("out/response.hlog").splitlines()
                 if line[0] not in '#"']
        whole = collections.Counter()
        for (start_s, length_s, max_ms, text), interval in zip(lines, intervals, strict=True):
            histogram = decode(text)
            whole += histogram
            self.assertEqual(histogram.total(), interval["acked"] + interval["unanswered"])
            self.assertAlmostEqual(float(start_s), interval["start_s"], 5)
            self.assertAlmostEqual(float(length_s), interval["length_s"], delta=1e-6)
            self.assertEqual(round(float(max_ms) * 1e6), interval["max"] or 0)
            for at in [50, 90, 99]:
                expected = min(percentile(histogram, at), interval["max"]) if histogram else None
                self.assertEqual(interval[f"p{at}"], expected)
        response = found["latency_ns"]["response"]
        self.assertEqual(min(percentile(whole, 50), response["max"]), response["p50"])

    def check_headline_and_costs(self, report, found):
        headline = re.match(r"(\d+) records/s, (p99 ([\d.]+) us|too few for a p99), durable",
                            report)
        self.assertIsNotNone(headline, report)
        self.assertAlmostEqual(int(headline[1]), found["achieved_per_s"], delta=1)
        self.assertAlmostEqual(float(headline[3] or 0) * 1e3,
                               found["latency_ns"]["response"]["p99"] or 0, delta=51)
        self.assertRegex(report, r"\nCPU per record: all replicas .+, client .+\n"
                                 r"I/O per record: .*wire ")
        cost = found["cost_per_record"]
        self.assertIsNone(cost["leader_cpu_ns"], "the replicas share one thread")
        self.assertIsNone(cost["follower_cpu_ns"])
        self.assertGreater(cost["servers_cpu_ns"], 0)
        # A record travels to the leader, and from there to at least one follower.
        self.assertGreater(cost["wire_bytes"], 2 * 1024)
        self.assertTrue(0 < found["writes"]["padding_share"] < 1)

    @harness.part("measure")
    def test_the_costs_of_a_record_are_those_of_the_load_alone(self):
        _, found = self.bench(*SHORT, "--duration", "300ms")
        cost, acked = found["cost_per_record"], found["counts"]["acked"]
        # With the floor's half second the client would have had more than all of the load's time.
        # No host gives a thread more CPU time than has passed.
        load_s = sum(interval["length_s"] for interval in map(
            json.loads, self.read("out/intervals.ndjson").splitlines()))
        self.assertLess(cost["client_cpu_ns"] * acked, 1.2e9 * load_s)
        self.assertLess(cost["wire_bytes"], 8 * 1024)
        written = found["writes"]["count"] * found["writes"]["mean_pages"] * 4096
        self.assertAlmostEqual(cost["disk_bytes"] * acked / written, 1, delta=0.25)

    @harness.part("ci")
    def test_the_files_and_the_report_of_a_run_agree_with_its_result(self):
        process, found = self.bench_until(100, *SHORT, first_ms=300)
        self.check_headline_and_costs(process.stdout, found)
        self.assertEqual(sorted(os.listdir(self.path("out"))),
                         ["floor.hgrm", "intervals.ndjson", "machine.json", "response.hgrm",
                          "response.hlog", "result.json"])
        self.assertEqual(json.loads(self.read("out/machine.json")), found["env"])
        self.assertEqual(found["config"]["target"], "thole")
        self.assertEqual(found["config"]["target_version"], found["tool"]["version"])
        self.assertIsNone(found["readers"])
        for name, count in [("response", found["counts"]["acked"]),
                            ("floor", found["floors_ns"]["commit_count"])]:
            self.assertRegex(self.read(f"out/{name}.hgrm"), rf"Total count += +{count}\]")
        self.check_hlog(found, self.check_intervals(found))

    def test_an_interval_without_answers_has_no_percentiles(self):
        process, found = self.bench_until(1, *TINY, "--rate", "1k", "--json", first_ms=20)
        self.assertEqual(found, self.object_of(process))
        intervals = self.check_intervals(found)
        self.assertIn((0, None), [(interval["acked"], interval["p50"]) for interval in intervals])

    @harness.part("commands")
    def test_a_second_run_removes_files_of_the_first_and_keeps_those_of_the_user(self):
        os.makedirs(self.path("a/b"))
        for name in ["floor.hgrm", "tail.hgrm", "result.json", "notes.txt"]:
            with open(self.path("a/b", name), "w", encoding="ascii") as out:
                out.write("earlier")
        self.bench(*TINY, out="a/b/")
        self.assertEqual(sorted(os.listdir(self.path("a/b"))),
                         ["intervals.ndjson", "machine.json", "notes.txt", "response.hgrm",
                          "response.hlog", "result.json"])

    @harness.part("commands")
    def test_parents_are_created_and_any_bytes_may_be_in_the_command_line(self):
        _, found = self.bench(*TINY, out=os.fsdecode(b"new/caf\xe9"))
        self.assertEqual(found["command_line"][-2:], ["--out", "new/caf\\xe9"])

    def test_a_folder_that_cannot_be_made_fails_before_the_run(self):
        with open(self.path("file"), "w", encoding="ascii"):
            pass
        for out in ["file", "file/below"]:
            process = thole("bench", "run", "--duration", "1h", "--out", out, cwd=self.folder)
            self.assert_exit(process, 3)
            self.assert_says(process, out, "Not a directory", "--out")
        self.assertEqual(os.listdir(self.folder), ["file"])

    def test_a_failed_write_is_reported_and_loses_no_result(self):
        os.mkdir(self.path("out"))
        with open(self.path("out/result.json"), "w", encoding="ascii") as out:
            out.write("{}")
        os.symlink("/dev/full", self.path("out/.response.hlog.new"))
        process = thole("bench", "run", *TINY, "--out", "out", cwd=self.folder)
        self.assert_exit(process, 3)
        self.assert_says(process, "response.hlog", "No space left")
        self.assertIn("RESULT: ", process.stdout)
        self.assertEqual(set(os.listdir(self.path("out"))), {"result.json", "result.json.partial"})
        self.assertEqual(os.path.getsize(self.path("out/result.json")), len("{}"))


if __name__ == "__main__":
    harness.main()
