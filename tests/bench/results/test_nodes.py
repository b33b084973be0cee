"""What `thole bench run -c FILE` learns from the nodes' own counters, and what it says it lacks."""
import json
import os
import platform
import signal
import subprocess
import time

import harness
from harness import thole
from harness.cluster import Light

LOAD = ["--closed", "--warmup", "0s", "--idle", "block", "--no-floor", "--json"]
AHEAD_S = 5
CLOCK_AHEAD = f"""
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time)
{{
    int result = (int)syscall(SYS_clock_gettime, clock, time);
    time->tv_sec += clock == CLOCK_REALTIME ? {AHEAD_S} : 0;
    return result;
}}
"""


class Nodes(Light):
    def result_of(self, done):
        self.assertIn(done.returncode, [0, 1], done.stderr)
        return json.loads(done.stdout)

    def bench(self, path, *more):
        return self.result_of(thole("bench", "run", "-c", path, "--duration", "1s", *LOAD, *more))

    def test_the_counters_of_the_nodes_agree_with_what_the_client_saw(self):
        made, _ = self.healthy(size="256MiB")
        path = os.path.join(made.folder, "client.ini")  # As on a machine without the logs.
        with open(made.path, encoding="ascii") as config, open(path, "w", encoding="ascii") as out:
            out.writelines(line.replace("[storage]", "[storage]\nsmall_entries = 700")
                           for line in config if not line.startswith("data"))
        # Its commits must not count in the next run.
        done = thole("bench", "run", "-c", path, "--duration", "1s", *LOAD)
        self.assertNotIn("cannot read a log file", done.stderr)
        for duration in harness.longer_and_longer(1000):
            found = self.bench(path, *duration, "--out", os.path.join(self.folder, "run"))
            if found["latency_ns"]["service"]["p50"]:
                break
        acked = found["counts"]["acked"]
        self.assertEqual(found["lacks"], [])
        for node in found["nodes"]:
            self.assertEqual((node["version"], node["kernel"], node["port"], node["idle"]),
                             (found["tool"]["version"], platform.release(), "udp", "block"))
            self.assertEqual((node["settings_reported"], node["settings"]["small_entries"]),
                             (True, "0"), "not that of the client's file")
            self.assertEqual(node["cpus"], found["env"]["cpus"])
            self.assertGreater(min(node["cpu_ns"], node["busy_ns"], node["rx_bytes"]), 0)
            self.assertLessEqual(abs(node["clock_offset_ns"]), node["clock_error_ns"])
        stages = found["stages_ns"]
        for stage in ["receive", "submit", "quorum", "reply"]:
            self.assertIn(stages[stage]["count"] - acked, [0, 1], "one may open the session")
        self.assertLess(stages["quorum"]["p50"], 1.125 * found["latency_ns"]["service"]["p50"])
        cost = found["cost_per_record"]
        self.assertGreaterEqual(cost["disk_bytes"], 2 * 4096, "a page at a quorum")
        self.assertAlmostEqual(cost["servers_cpu_ns"] * acked,
                               sum(node["cpu_ns"] for node in found["nodes"]), delta=1000)
        if cost["flushes"] is not None:  # The nodes share a device, whose flushes count once.
            self.assertEqual(round(cost["flushes"] * acked), found["nodes"][0]["flushes"])

    def test_a_node_counts_the_time_in_which_it_stood_still(self):
        made, status = self.healthy(size="256MiB")
        follower = status["leader"] % 3 + 1
        process = self.background("bench", "run", "-c", made.path, "--duration", "1h", *LOAD)
        made.wait_status(lambda found: found["nodes"][0]["log_end_offset"], "the load runs")
        made[follower].pause()
        time.sleep(0.5)
        made[follower].resume()
        process.send_signal(signal.SIGINT)
        node = self.result_of(self.finished(process))["nodes"][follower - 1]
        self.assertGreater(node["pauses"], 0)
        self.assertGreater(node["pause_ns"], 0.2e9)

    def test_a_silent_node_and_a_clock_that_disagrees_are_named(self):
        harness.need_programs("cc")
        library = os.path.join(self.folder, "ahead.so")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-"], input=CLOCK_AHEAD,
                       text=True, check=True)
        made, _ = self.healthy(size="256MiB")
        made[2].stop()
        made[2].start(env={**os.environ, "LD_PRELOAD": library})
        made.wait_healthy()
        made[3].stop()
        made.wait_other_leader(3)
        found = self.bench(made.path)
        ahead, silent = found["nodes"][1:]
        self.assertAlmostEqual(ahead["clock_offset_ns"], AHEAD_S * 1e9,
                               delta=ahead["clock_error_ns"])
        self.assertIsNone(silent["version"])
        self.assertEqual(len(found["lacks"]), 2, found["lacks"])
        self.assertIn("node 2", found["lacks"][0])
        self.assertIn("node 3", found["lacks"][1])

    def test_a_slow_disk_is_named_if_the_other_follower_lags(self):
        """The leader and the paused follower have fast disks, but they were no quorum."""
        made, status = self.healthy(size="128MiB")
        slow, paused = (node for node in made.nodes if node.number != status["leader"])
        slow.stop()
        slow.start("--slow-disk", "400ms,share=1")
        made.wait_healthy()
        bench = subprocess.Popen(
            [harness.THOLE, "bench", "run", "-c", made.path, "--rate", "500", "--duration", "6s",
             *LOAD[1:]], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.addCleanup(bench.kill)
        for records, step in [(500, paused.pause), (2000, paused.resume)]:
            made.wait_status(lambda now, records=records: any(
                (node["log_end_offset"] or 0) >= records for node in now["nodes"]), "the load")
            step()
        cause = json.loads(bench.communicate()[0])["p99_set_by"]
        self.assertIsNotNone(cause["stall"], cause)


if __name__ == "__main__":
    harness.main()
