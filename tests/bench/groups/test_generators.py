"""Several generators against one cluster, and their sum in `thole report`."""
import json
import os
import re
import time

import harness
from harness import cluster, thole
from harness.benchmark import began_late, later_and_later

LOAD = ["--rate", "1000", "--duration", "1s", "--warmup", "100ms", "--no-floor"]
LOG_SIZE = "32MiB"  # On a fast disk, each record of the load takes a page.


class Generators(cluster.Light):
    def generate(self, made, *delays_s):
        """The results of generators that begin this long after a common time."""
        for start_s in later_and_later(5):
            ended = list(map(self.finished, [
                self.background("bench", "run", "-c", made.path, *LOAD, "--json", "--out",
                                f"runs/{number}", "--generator", f"{number}/{len(delays_s)}",
                                "--start-at", str(start_s + delay_s))
                for number, delay_s in enumerate(delays_s, 1)]))
            if not began_late(done.stderr for done in ended):
                return list(map(self.object_of, ended))

    def reported(self, *paths):
        """The one run of the page, and the rest of its data."""
        done = thole("report", *paths, "-o", "-", cwd=self.folder)
        self.assert_exit(done, 0)
        [group] = json.loads(re.search(r"<script[^>]*>(.*?)</script>", done.stdout, re.S)[1]
                             )["groups"]
        [run] = group["runs"]
        return run["content"], group

    def rewrite(self, path, change):
        with open(self.path(path), encoding="ascii") as file:
            content = json.load(file)
        change(content)
        with open(self.path(path), "w", encoding="ascii") as file:
            json.dump(content, file)

    @harness.part("commands")
    def test_a_report_adds_the_rates_and_merges_the_histograms(self):
        results = self.generate(self.healthy(size=LOG_SIZE)[0], 0, 0)
        self.assertEqual(len({result["config"]["seed"] for result in results}), 2)
        run, group = self.reported("runs")
        self.assertEqual((run["offered_per_s"], run["counts"]["scheduled"]), (2000, 2000))
        self.assertAlmostEqual(run["achieved_per_s"],
                               sum(result["achieved_per_s"] for result in results))
        whole, *parts = (one["latency_ns"]["response"] for one in [run, *results])
        self.assertEqual(whole["max"], max(part["max"] for part in parts))
        self.assertTrue(min(part["p50"] for part in parts) <= whole["p50"]
                        <= max(part["p50"] for part in parts))
        self.assertEqual(group["response"]["count"], 2000)
        self.assertEqual(sum(one["acked"] for one in group["intervals"]), run["counts"]["acked"])
        self.assertEqual(run["verify"]["acked"], sum(one["verify"]["acked"] for one in results))
        self.assertIn("2 generators", group["load"]["name"])
        self.assertIsNone(results[0]["cost_per_record"]["wire_bytes"])
        self.assertGreater(run["cost_per_record"]["wire_bytes"], 3 * 256)
        self.assertNotIn("clocks", " ".join(run["invalid_reasons"]))

        lack = "the floor: a server does not answer"
        self.rewrite("runs/2/result.json", lambda result: result["lacks"].append(lack))
        self.assertEqual(self.reported("runs")[0]["lacks"], [lack])

        alone, _ = self.reported("runs/1")
        self.assertIn("the result of generator 2 is missing", alone["invalid_reasons"])
        self.rewrite("runs/2/generator.json", lambda saved: saved.update(response=[[5, 99999, 1]]))
        self.assert_exit(thole("report", "runs", cwd=self.folder), 2, "generator.json", "response")
        os.remove(self.path("runs/2/generator.json"))
        self.assert_exit(thole("report", "runs", cwd=self.folder), 2, "whole folder")

    @harness.part("commands")
    def test_a_report_says_that_the_clocks_of_the_generators_disagree(self):
        first, _ = self.generate(self.healthy(size=LOG_SIZE)[0], 0, 1)
        # A generator whose clock is a second behind writes the same result, with this start.
        self.rewrite("runs/2/result.json", lambda result: result["generator"].update(
            start_ms=first["generator"]["start_ms"], late_ns=first["generator"]["late_ns"]))
        run, _ = self.reported("runs")
        self.assertFalse(run["valid"])
        self.assertIn("clocks disagree", " ".join(run["invalid_reasons"]))

    @harness.part("commands")
    def test_a_start_that_leaves_no_time_for_the_warm_up_fails(self):
        done = thole("bench", "run", "--durability", "memory", "--warmup", "10m", "--start-at",
                     time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 300)))
        self.assert_exit(done, 1, "too early")

    def test_wrong_flags_of_a_generator_are_refused(self):
        path = self.cluster().path
        for flags, word in [(["--generator", "3/2"], "I/N"), (["--generator", "1/2"], "--start-at"),
                            (["--start-at", "soon"], "14:05:00"),
                            (["--start-at", " 2020-01-01t00:00:00+02:00 "], "ago"),
                            (["--net", "af_xdp:eth9"], "--address"),
                            (["--address", "10.0.0.9"], "--net")]:
            self.assert_exit(thole("bench", "run", "-c", path, *flags), 2, word)


if __name__ == "__main__":
    harness.main()
