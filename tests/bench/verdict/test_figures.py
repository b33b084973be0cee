"""Each figure of a result measures what its name says."""
import datetime
import json
import shlex
import statistics
import sys
import time
from pathlib import Path
from typing import Any

import harness
from harness import thole
from harness.cluster import Case

PLAIN = ["--warmup", "0", "--no-floor", "--idle", "block", "--json"]


def system(setting: str, file: str = "system.py") -> list[str]:
    words = [sys.executable, "-S", str(Path(__file__).parent / file), setting]
    return ["--durability", "memory", "--target", "exec:" + shlex.join(words)]


class Figures(Case):
    def result(self, *flags: str) -> Any:
        return self.object_of(thole("bench", "run", *PLAIN, *flags, cwd=self.folder))

    def test_the_window_of_the_generator_is_not_the_capacity_of_the_system(self) -> None:
        load = ["--rate", "200", "--outstanding", "40", "--duration", "3s"]
        far = self.result(*system("delay=0.4"), *load)
        self.assertEqual((far["valid"], far["generator_limited"]), (False, True))
        slow = self.result(*system("capacity=100", "../load/queue_system.py"), *load)
        self.assertEqual((slow["valid"], slow["generator_limited"]), (False, False))
        highest = self.result(*system("delay=0.4"), *load[2:], "--rate", "max")
        self.assertEqual((highest["valid"], highest["generator_limited"]), (True, True))

    def test_a_search_finds_the_window_although_service_times_vary(self) -> None:
        for target, limited in [(system("varying=0.2"), True),
                                (system("capacity=300", "../load/queue_system.py"), False)]:
            done = thole("bench", "sweep", *PLAIN, *target, "--rate", "100", "--outstanding", "60",
                         "--duration", "1s", "--objective", "p50<1s", cwd=self.folder)
            self.assertIs(self.object_of(done)["searches"][0]["generator_limited"], limited)

    def test_cpu_time_includes_the_children_of_a_server(self) -> None:
        for worker in "lasting", "passing":
            found = self.result(*system(f"worker={worker}"), "--closed", "--clients", "20",
                                "--duration", "100ms")
            self.assertGreater(found["cost_per_record"]["servers_cpu_ns"], 8e6, worker)

    def test_a_larger_record_takes_longer_to_seal(self) -> None:
        for place in [], ["--processes"]:
            small, large = (
                self.result(*place, "--closed", "--size", size, "--nodes", "1", "--durability",
                            "memory", "--log-size", "16MiB", "--duration", "1s")["stages_ns"]
                for size in ("16", "60000"))
            self.assertGreater(small["receive"]["p50"], 0)
            self.assertGreater(large["receive"]["p50"], small["receive"]["p50"])

    def test_the_nodes_say_how_they_run_and_not_the_file_of_the_client(self) -> None:
        made, _ = self.healthy(count=1, storage="retention = 2MiB\n", groups=1)
        text = Path(made.path).read_text("ascii").partition("[net]")[0]
        Path(self.folder, "client.ini").write_text(
            text + "[net]\nspec = af_packet:eth7\n[storage]\ndurability = memory\n", "ascii")
        config = self.result("-c", "client.ini", "--closed", "--duration", "100ms")["config"]
        self.assertEqual((config["net"], config["durability"], config["retention_bytes"]),
                         ("udp", "dsync", 2 << 20))

    def generate(self, path: str, *flags: list[str]) -> None:
        """Run a generator with each list of flags."""
        start = str(int(time.time()) + 8)
        runs = [self.background("bench", "run", "-c", path, *PLAIN, "--start-at", start, *own,
                                "--generator", f"{number}/{len(flags)}", "--duration", "4s",
                                "--out", f"runs/{number}") for number, own in enumerate(flags, 1)]
        for run in runs:
            self.finished(run)

    def test_uniform_generators_take_turns(self) -> None:
        made, _ = self.healthy(count=1, groups=1)
        self.generate(made.path, *[["--rate", "1", "--arrivals", "uniform"]] * 3)
        times = [datetime.datetime.fromisoformat(json.loads(line)["time"]).timestamp()
                 for line in thole("read", "-c", made.path, "--json").stdout.splitlines()]
        gaps = [after - before for before, after in zip(times, times[1:])]
        self.assertEqual(len(times), 12)
        self.assertGreater(statistics.median(gaps), statistics.mean(gaps) / 2)

    def test_generators_for_different_groups_make_one_run(self) -> None:
        made, _ = self.healthy(count=1, groups=2)
        self.generate(made.path, *(["--rate", "20", "--group", group] for group in "01"))
        page = self.object_of(thole("report", "runs", "--json", cwd=self.folder))
        self.assertEqual(page["runs"], 1)


if __name__ == "__main__":
    harness.main()
