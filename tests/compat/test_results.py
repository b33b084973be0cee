"""What the benchmark of a release has saved opens in today's `report` and `compare`."""
import json
import pathlib

import harness
import released
from harness import thole

LOAD = ["--closed", "--duration", "200ms", "--warmup", "100ms", "--log-size", "64MiB"]


@released.each_program
class Results(harness.Case):
    def save(self, *arguments, program):
        done = thole("bench", *arguments, "--json", program=program, cwd=self.folder)
        self.assertIn(done.returncode, [0, 1], done.stderr)  # A busy machine makes runs invalid.
        return json.loads(done.stdout)

    def page_of(self, *paths):
        self.assert_exit(thole("report", *paths, cwd=self.folder), 0)
        return pathlib.Path(self.folder, "report.html").read_text("utf-8")

    def test_its_run_is_compared_with_one_of_today(self):
        old = self.save("run", *LOAD, "--clients=64", program=self.release.build().thole)
        pathlib.Path(self.folder, "old.json").write_text(json.dumps(old), "utf-8")
        new = self.save("run", *LOAD, "--clients=64", "--out", "new", program=harness.THOLE)
        medians = [run["latency_ns"]["response"]["p50"] for run in (old, new)]
        page = self.page_of("old.json", "new")
        for median in medians:
            self.assertIn(json.dumps(median), page)
        found = json.loads(thole("compare", "old.json", "new", "--json", cwd=self.folder).stdout)
        self.assertEqual([found[side]["valid_runs"] for side in "ab"], [old["valid"], new["valid"]])
        if old["valid"] and new["valid"]:
            pair, = found["pairs"]
            self.assertEqual([pair["metrics"]["p50"][side]["median"] for side in "ab"], medians)

    def test_its_sweep_and_failover_share_a_page_with_those_of_today(self):
        outages = []
        for name, program in ("old", self.release.build().thole), ("new", harness.THOLE):
            self.save("sweep", *LOAD, "--clients", "1,4", "--out", f"runs/{name}/sweep",
                      program=program)
            failover = self.save("failover", "--repeat", "1", "--log-size", "64MiB",
                                 "--out", f"runs/{name}/failover", program=program)
            outages.append(failover["outage_ns"]["worst"])
        page = self.page_of("runs")
        for outage in outages:
            self.assertIn(str(outage), page)
        done = thole("compare", "runs/old/sweep", "runs/new/sweep", "--json", cwd=self.folder)
        self.assertEqual(len(json.loads(done.stdout)["pairs"]), 2)


if __name__ == "__main__":
    harness.main()
