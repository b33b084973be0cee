"""The command that runs fresh seeds, with the simulator and with a stand-in that fails."""
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest

import harness

COMMAND = [sys.executable, pathlib.Path(__file__).with_name("fresh_seeds.py")]
# Seed 2 has a violation, seed 3 crashes, and seed 5 never ends. Seed 7 is the last one.
STAND_IN = """#!/bin/sh
case "$*" in *--help) exit 0 ;; esac
seed=${2%:*}
while :; do
    case $seed in
    2) echo "violation: seed 2, 1 ms, event 1: two leaders" >&2; echo "seed 2 hash 0 violation" ;;
    3) kill -SEGV $$ ;;
    5) while :; do :; done ;;
    7) echo "violation: seed 7, 1 ms, event 1: the last" >&2; echo "seed 7 hash 0 violation"
       exec sleep 1000 ;;
    *) echo "seed $seed hash 0" ;;
    esac
    seed=$((seed + 1))
done
"""


class FreshSeeds(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.output = self.folder / "failures"

    def run_simulator(self, *words):
        sim = pathlib.Path(harness.THOLE).parent / "tests" / "sim"
        return subprocess.run([*COMMAND, "--sim", sim, "--output", self.output, *words],
                              capture_output=True, text=True, check=False)

    def test_each_kind_of_failure_is_kept_with_its_replay_and_the_run_goes_on(self):
        sim = self.folder / "stand-in"
        sim.write_text(STAND_IN)
        sim.chmod(0o755)
        with subprocess.Popen([*COMMAND, "1h", "--sim", sim, "--output", self.output, "--jobs", "1",
                               "--first", "1", "--seed-limit", "0.1s", "--", "--rot"],
                              stdout=subprocess.PIPE, text=True) as process:
            next(line for line in process.stdout if "the last" in line)
            process.send_signal(signal.SIGINT)
            report = process.stdout.read()
        self.assertEqual(process.returncode, 1)
        self.assertRegex(report, r"seeds in [\d.]+ CPU-hours: 4 failed, which is [\d.]+ for each")
        kept = self.output.resolve() / "from-1"
        for seed, cause in {2: "two leaders", 3: "SIGSEGV", 5: "not ended"}.items():
            text = (kept / f"seed-{seed}.txt").read_text()
            self.assertIn(cause, text)
            self.assertIn(f"replay: {kept}/sim --seed {seed} --rot\n", text)
        self.assertEqual((kept / "sim").read_text(), STAND_IN)

    def test_clean_run_reports_its_seeds_and_keeps_nothing(self):
        done = self.run_simulator("0.4 s", "--cpu", "--first", "1", "--jobs", "1", "--",
                                  "--focus", "fragments", "--events-max", "1")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertGreater(int(re.search(r"^(\d+) seeds .* 0 failed", done.stdout, re.M)[1]), 0)
        self.assertEqual(list(self.output.iterdir()), [])

    def test_wrong_argument_runs_nothing(self):
        for words in ["10", "0s", "1s -- --rott", "1s --jobs 0", "1s --sim nowhere",
                      "1s -- --harm 13 --rot", "1s -- --goals", "1s -- --help"]:
            with self.subTest(words):
                self.assertEqual(self.run_simulator(*words.split()).returncode, 2)
                self.assertFalse(self.output.exists())


if __name__ == "__main__":
    harness.main()
