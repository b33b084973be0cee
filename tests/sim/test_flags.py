"""The simulator's flags, and the seeds of its long runs."""
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import harness


def sim(*words):
    program = pathlib.Path(harness.THOLE).parent / "tests" / "sim"
    return subprocess.run([program, *words], capture_output=True, text=True, check=False)


class Flags(unittest.TestCase):
    def weights(self, seed, *flags):
        done = sim("--seed", str(seed), "--events-max", "1", *flags)
        self.assertEqual(done.returncode, 0, done.stderr[-2000:])
        return set(re.findall(r"(\S+) (\d+)", re.search(r"weights:(.*)", done.stderr)[1]))

    def test_two_flags_both_take_effect(self):
        counters = json.loads(sim("--seeds", "1:10", "--rot", "--age", "--json").stdout)
        self.assertGreater(counters["rot_serving"], 0)
        self.assertGreater(counters["times_found"], 0)

    def test_flag_adds_its_fault_to_those_that_the_seed_draws(self):
        for seed in range(1, 4):
            drawn, forced = self.weights(seed), self.weights(seed, "--rot", "--age")
            self.assertLessEqual(drawn, forced)
            self.assertEqual(set(dict(forced)), {*dict(drawn), "rot", "age"})

    def test_all_faults_combine(self):
        flags = re.findall(r"^  (--\S+) +\d+ %", sim("--help").stdout, re.M)
        self.assertEqual({f"--{name}" for name, _ in self.weights(1, *flags)}, set(flags))
        done = sim("--seeds", "1:2", *flags)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_named_worlds_replace_those_that_the_seed_draws(self):
        def worlds(seed, *flags):
            done = sim("--seed", str(seed), "--events-max", "1", *flags)
            return "".join(re.findall(r"worlds:(.*)", done.stderr)).split()
        self.assertTrue(any(worlds(seed) for seed in range(1, 4)))
        self.assertEqual(worlds(1, "--focus", "none"), [])
        self.assertEqual(worlds(1, "--focus", "fragments", "--focus", "rollbacks"),
                         ["fragments", "rollbacks"])

    def test_world_that_misses_its_state_fails(self):
        done = sim("--seeds", "1:2", "--goals", "--focus", "fragments", "--events-max", "1")
        self.assertEqual(done.returncode, 1)
        self.assertIn("fragments_stranded", done.stderr)

    def test_flag_that_would_have_no_effect_is_refused(self):
        for words in ["--harm 13 --rot", "--rot --latency all", "--harm 13 --latency all",
                      "--latency all --covered", "--rott", "--seeds 2:1", "--events-max -1",
                      "--focus nowhere", "--harm 13 --focus none", "--latency all --goals",
                      "--goals --focus none", "--goals --hash", "--focus none --focus fragments",
                      "--focus fragments --focus none"]:
            with self.subTest(words):
                self.assertEqual(sim("--seeds", "1:1", *words.split()).returncode, 2)

    def test_too_few_seeds_do_not_cover_all_states(self):
        self.assertEqual(sim("--seeds", "1:1", "--covered").returncode, 1)


@unittest.skipUnless(shutil.which("git"), "needs git")
class LongRuns(unittest.TestCase):
    def test_first_seed_changes_with_commit_and_name_and_with_nothing_else(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / "tests" / "sim").mkdir(parents=True)
        script = shutil.copy(pathlib.Path(__file__).with_name("long_run.py"), root / "tests/sim")
        git = ["git", "-C", root, "-c", "user.name=a", "-c", "user.email=a@example.org"]
        commit = [*git, "commit", "-q", "--allow-empty", "--no-gpg-sign", "-m", "next"]

        def arguments(name):
            command = [sys.executable, script, name, "7", shutil.which("echo"), "--rot"]
            return subprocess.check_output(command, text=True).splitlines()[-1]
        self.assertRegex(arguments("one"), r"^--seeds \d+:7 --rot$")
        subprocess.run([*git, "init", "-q"], check=True)
        subprocess.run(commit, check=True)
        first = arguments("one")
        self.assertEqual(arguments("one"), first)
        self.assertNotEqual(arguments("other"), first)
        subprocess.run(commit, check=True)
        self.assertNotEqual(arguments("one"), first)


if __name__ == "__main__":
    harness.main()
