"""Drivers that ask for raw batches and answer ranges, and what the generator does meanwhile."""
import os
from pathlib import Path

import harness
from target_case import EXAMPLE, SHORT, TargetCase, python_target

MEMORY = ["--durability", "memory"]


def batcher(behaviour):
    return python_target(str(Path(__file__).resolve().with_name("batch_system.py")), behaviour)


class Batches(TargetCase):
    def test_batches_carry_the_same_bytes_as_lines(self):
        for size in 0, 1001, 60000:
            logs = []
            for target in batcher("good"), python_target(EXAMPLE):
                folder = f"{size}-{len(logs)}"
                result = self.result_of(target, *MEMORY, "--clients", "100", "--size", str(size),
                                        "--seed", "7", "--dir", folder)
                log = Path(self.folder, folder, "log").read_bytes()
                self.assertGreaterEqual(result["counts"]["acked"], 100)
                self.assertEqual(len(log), size * result["counts"]["acked"])
                logs.append(log[:100 * size])
            self.assertEqual(logs[0], logs[1])

    def test_ranges_may_divide_a_batch_and_come_in_any_order(self):
        counts = self.result_of(batcher("halves"), *MEMORY, "--clients", "200")["counts"]
        self.assertEqual([counts["acked"], counts["refused"]["busy"]], [counts["sent"] // 2] * 2)

    def test_a_wrong_range_ends_the_run_with_its_cause(self):
        for behaviour, words in [("beyond", "record 100, which was not sent"),
                                 ("overlap", "record 1 twice"), ("none", "no valid COUNT")]:
            self.assert_exit(self.run_target(batcher(behaviour), *MEMORY, "--clients", "100"), 1,
                             words)

    def test_the_generator_sleeps_while_another_system_works(self):
        harness.need_programs("strace")
        process = harness.thole(
            "-o", "calls", "-e", "trace=sched_yield,ppoll", harness.THOLE, "bench", "run",
            "--target", batcher("slow"), "--closed", *SHORT, *MEMORY, "--idle", "auto",
            "--duration", "200ms", "--json", program="strace", cwd=self.folder)
        self.assert_exit(process, 0)
        calls = Path(self.folder, "calls").read_text("ascii")
        self.assertGreater(calls.count("ppoll"), 0)
        self.assertLess(calls.count("sched_yield"), 30)  # Only just before the load's end.

    def test_a_sweep_stops_at_a_system_that_fills_up(self):
        process = harness.thole("bench", "sweep", "--knee", "--rate", "10k", "--target",
                                batcher("full"), *SHORT, *MEMORY, "--duration", "1s",
                                cwd=self.folder)
        self.assert_exit(process, 1, "stopped in run 1", "refused every record")

    def test_the_empty_driver_answers_every_record(self):
        driver = os.path.join(harness.BUILD, "bench", "speed", "library-driver")
        result = self.result_of(f"exec:'{driver}'", *MEMORY, "--clients", "4096", "--size", "777")
        self.assertGreaterEqual(result["verify"]["acked"], 4096)
        self.assertEqual(result["verify"]["records"], result["verify"]["acked"])


if __name__ == "__main__":
    harness.main()
