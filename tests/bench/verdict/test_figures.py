"""Each figure of a result measures what its name says."""
import datetime
import json
import re
import shlex
import sys
from pathlib import Path
from typing import Any

import harness
from harness import keys, thole
from harness.benchmark import began_late, later_and_later
from harness.cluster import Case

PLAIN = ["--warmup", "0", "--no-floor", "--idle", "block", "--json"]


def system(setting: str) -> list[str]:
    words = [sys.executable, "-S", str(Path(__file__).parent / "system.py"), setting]
    return ["--durability", "memory", "--target", "exec:" + shlex.join(words)]


class Figures(Case):
    def result(self, *flags: str) -> Any:
        return self.object_of(thole("bench", "run", *PLAIN, *flags, cwd=self.folder))

    def test_a_run_that_its_window_holds_back_names_that_limit(self) -> None:
        """test_bench_arithmetic.c distinguishes such a run from a system with a queue."""
        found = self.result(*system("delay=0.4"), "--rate", "400", "--outstanding", "40",
                            "--duration", "1s")
        reasons = "; ".join(found["invalid_reasons"])
        self.assertIn("paused" if found["starved"] else "--outstanding", reasons)
        self.assertIs(found["generator_limited"], "not in the system" in reasons)

    def test_cpu_time_includes_the_children_of_a_server(self) -> None:
        for worker in "lasting", "passing":
            found = self.result(*system(f"worker={worker}"), "--closed", "--clients", "20",
                                "--duration", "100ms")
            self.assertGreater(found["cost_per_record"]["servers_cpu_ns"], 8e6, worker)

    def test_own_clusters_encrypt_unless_the_variable_says_otherwise(self) -> None:
        path = keys.write(self.path("own.keys"), keys.UNENCRYPTED)
        for place in [], ["--processes"]:
            for value, frames in (None, "encrypted"), (path, "authenticated"), ("none", "plain"):
                done = thole("bench", "run", "--warmup", "0", "--idle", "block", "--closed", *place,
                             "--nodes", "2", "--durability", "memory", "--log-size", "16MiB",
                             "--duration", "100ms", "--dir", "kept", "--out", "out",
                             cwd=self.folder, env=keys.environment(value))
                self.assertRegex(done.stdout, f"(?s), {frames}, .*floor.*not encrypt", done.stderr)
                found = json.loads(Path(self.folder, "out", "result.json").read_bytes())
                self.assertEqual((found["config"]["frames"], found["floor_frames"]),
                                 (frames, "plain"))
                self.assertEqual(list(Path(self.folder).rglob("*.keys")), [Path(path)])

    def test_the_time_to_seal_a_record_is_measured(self) -> None:
        for place in [], ["--processes"]:
            for duration in harness.longer_and_longer(300):
                stage = self.result(*place, "--closed", "--nodes", "1", "--durability", "memory",
                                    "--log-size", "16MiB", *duration)["stages_ns"]["receive"]
                if stage["p50"] is not None:
                    break
            self.assertGreater(stage["p50"], 0)

    def test_the_nodes_say_how_they_run_and_not_the_file_of_the_client(self) -> None:
        made, _ = self.healthy(count=1, storage="retention = 2MiB\n", groups=1)
        text = Path(made.path).read_text("ascii").partition("[net]")[0]
        path = Path(made.folder, "client.ini")
        path.write_text(
            text + "[net]\nspec = af_packet:eth7\n[storage]\ndurability = memory\n", "ascii")
        config = self.result("-c", str(path), "--closed", "--duration", "100ms")["config"]
        self.assertEqual((config["net"], config["durability"], config["retention_bytes"]),
                         ("udp", "dsync", 2 << 20))

    def generate(self, path: str, *flags: list[str]) -> None:
        """Run a generator with each list of flags."""
        for start in map(str, later_and_later(5)):
            runs = [self.background("bench", "run", "-c", path, *PLAIN, "--start-at", start, *own,
                                    "--generator", f"{number}/{len(flags)}", "--duration", "4s",
                                    "--out", f"runs/{number}")
                    for number, own in enumerate(flags, 1)]
            if not began_late([self.finished(run).stderr for run in runs]):
                return

    def test_uniform_generators_take_turns(self) -> None:
        made, _ = self.healthy(count=1, groups=1)
        self.generate(made.path, *[["--rate", "1", "--arrivals", "uniform"]] * 3)
        times = [datetime.datetime.fromisoformat(json.loads(line)["time"]).timestamp()
                 for line in thole("read", "-c", made.path, "--json").stdout.splitlines()]
        begin = min(float(re.findall(r"BaseTime: (\S+)", log.read_text("ascii"))[0])
                    for log in Path(self.folder).glob("runs/*/response.hlog"))
        times = [moment for moment in times if moment > begin - 1]  # Of the last attempt.
        self.assertEqual(len(times), 12)
        for turn, moment in enumerate(times):  # A slow host only makes a record later.
            self.assertGreater(moment, begin + (turn - 1) / 3)

    def test_generators_for_different_groups_make_one_run(self) -> None:
        made, _ = self.healthy(count=1, groups=2)
        self.generate(made.path, *(["--rate", "20", "--group", group] for group in "01"))
        page = self.object_of(thole("report", "runs", "--json", cwd=self.folder))
        self.assertEqual(page["runs"], 1)


if __name__ == "__main__":
    harness.main()
