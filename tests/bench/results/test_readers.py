"""`bench run -c FILE` with readers, and what a record costs nodes in processes of their own."""
import json
import os
import signal
import subprocess

import harness
from harness import thole
from harness.cluster import Case

SHORT = ["--warmup", "50ms", "--no-floor", "--idle", "block"]
RECORDS_MIN = 100  # Enough for a median.


class Readers(Case):
    def started(self, durability="dsync", **more):
        made = self.cluster(durability=durability, **more)
        if durability != "memory":
            made.format()
        made.start()
        made.wait_healthy()
        return made

    def bench(self, made, *arguments, records=RECORDS_MIN):
        """The report and the result of a run in which this many records were acknowledged."""
        out = os.path.join(made.folder, "out")
        for duration in harness.longer_and_longer(400):
            done = thole("bench", "run", "-c", made.path, *arguments, *duration, "--out", out)
            if harness.none_was_answered(done):
                continue
            self.assertIn(done.returncode, [0, 1], done.stderr)
            with open(os.path.join(out, "result.json"), encoding="utf-8") as file:
                found = json.load(file)
            self.assert_exact(found)
            if found["counts"]["acked"] >= records:
                return done.stdout, found

    def assert_exact(self, found):
        if found["readers"] is None:
            return
        for wrong in ["missed", "duplicated", "out_of_order"]:
            self.assertEqual(found["readers"][wrong], 0, found["readers"])
        self.assertNotIn("reader", " ".join(found["invalid_reasons"]))

    def check_costs(self, found):
        cost = found["cost_per_record"]
        self.assertGreater(cost["servers_cpu_ns"], 0)
        self.assertGreater(cost["client_cpu_ns"], 0)
        self.assertGreater(cost["wire_bytes"], 2 * found["config"]["size_bytes"])
        if found["counts"]["unanswered"] + found["counts"]["refused"]["not_leader"] == 0:
            self.assertAlmostEqual((cost["leader_cpu_ns"] + 2 * cost["follower_cpu_ns"])
                                   / cost["servers_cpu_ns"], 1, 3)
        return cost

    def test_tail_readers_get_each_record_and_a_late_reader_gets_the_backlog(self):
        made = self.started(size="64MiB")
        _, first = self.bench(made, *SHORT, "--rate", "1k", "--size", "20000", "--readers", "1")
        self.assertIsNone(first["readers"]["catch_up"])
        report, found = self.bench(made, *SHORT, "--rate", "2k", "--readers", "2", "--catch-up")
        readers, catch_up = found["readers"], found["readers"]["catch_up"]
        # The run waits only a while for a catch-up reader that is still behind.
        self.assertIn(readers["compared"], [3] if catch_up["reached_end"] else [2, 3])
        self.assertGreaterEqual(readers["received"], readers["compared"] * found["verify"]["acked"])
        if found["counts"]["unanswered"] == 0:
            self.assertEqual(readers["tail_latency_ns"]["count"], 2 * found["counts"]["acked"])
        # A record arrives after it was due, and before the run gives up its reader.
        self.assertTrue(0 < readers["tail_latency_ns"]["p50"] < harness.PATIENCE_S * 1e9)
        self.assertEqual(catch_up["start_s"], found["config"]["duration_s"] / 2)
        self.assertGreaterEqual(catch_up["backlog"], first["verify"]["acked"])
        if catch_up["reached_end"]:
            self.assertGreaterEqual(catch_up["records"], catch_up["backlog"])
            self.assertAlmostEqual(catch_up["records_per_s"] * catch_up["reached_end_after_ns"]
                                   / 1e9, catch_up["records"], 2)
        else:
            self.assertIsNone(catch_up["reached_end_after_ns"])
            self.assertGreater(catch_up["behind"], 0)
        self.assertIn("tail.hgrm", os.listdir(os.path.join(made.folder, "out")))
        for words in ["arrival at tail -f", "catch-up from", "0 missed", "per record: "]:
            self.assertIn(words, report)
        self.assertGreater(self.check_costs(found)["disk_bytes"], 2 * 64)

    @harness.part("commands")
    def test_a_late_reader_of_a_log_that_wraps_begins_at_its_start(self):
        made = self.started(size="16MiB", storage="retention = 4MiB\n")
        self.bench(made, *SHORT, "--rate", "1k", "--size", "30000", records=300)
        _, found = self.bench(made, *SHORT, "--rate", "1k", "--size", "30000", "--catch-up",
                              records=300)
        self.assertIsNone(found["readers"]["tail_latency_ns"])
        self.assertLess(found["readers"]["catch_up"]["backlog"], (16 << 20) / 30000)

    def test_nodes_in_memory_mode_have_readers_and_costs_too(self):
        made = self.started(durability="memory")
        _, found = self.bench(made, *SHORT, "--rate", "2k", "--readers", "1")
        self.assertEqual(found["readers"]["compared"], 1)
        self.assertLess(self.check_costs(found)["disk_bytes"], 64)

        def last_record():
            return thole("tail", "-c", made.path, "-n", "1", "--json").stdout
        before = last_record()
        process = subprocess.Popen([harness.THOLE, "bench", "run", "-c", made.path, "--no-floor",
                                    "--rate", "1k", "--duration", "1h", "--warmup", "0s",
                                    "--readers", "1", "--catch-up"],
                                   stdout=subprocess.PIPE, text=True)
        self.addCleanup(process.kill)
        harness.wait_for(lambda: harness.thread_names(process.pid).count("thole-reader") == 2,
                         "the readers")
        harness.wait_for(lambda: last_record() not in ("", before), "the load")
        process.send_signal(signal.SIGINT)
        report, _ = process.communicate(timeout=harness.PATIENCE_S)
        self.assertEqual(process.returncode, 1)
        self.assertIn("interrupted", report)


if __name__ == "__main__":
    harness.main()
