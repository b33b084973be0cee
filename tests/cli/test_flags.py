"""No word of a command line is dropped silently."""
import json
import os
from pathlib import Path

import harness
from harness import cluster, help_texts, thole


class Flags(cluster.Light):
    def test_a_repeated_target_warns_and_the_last_one_wins(self):
        made = self.cluster(2)
        self.assert_exit(thole("format", "-c", made.path, "--node", "1", "--node=2"), 0,
                         "--node", "more than once")
        self.assertEqual([os.path.exists(node.data) for node in made.nodes], [False, True])
        for line in ["status -c a --config b", "start --group 0 --group 1", "backup -o a -o b",
                     "read --from 1 --from 2", "append --session a --session b",
                     "trim --before 1 --before 2", "bench sweep --rates 1k --rates 2k"]:
            with self.subTest(line):
                self.assert_exit(thole(*line.split(), "--help"), 0, "more than once")

    def test_a_repeated_setting_is_silent(self):
        for line in ["demo --rate 1k --rate 2k", "check --wait 1s --wait 2s", "status -c a -c a",
                     "start --idle spin --idle block", "status -j -j"]:
            with self.subTest(line):
                self.assertEqual(thole(*line.split(), "--help").stderr, "")

    def test_a_flag_without_effect_warns(self):
        for line in ["sessions -c a --force", "backup --verify a --timeout=1s",
                     "backup --verify a --config=b", "log backup a --replace",
                     "log backup a -o - --replace", "log dump a --headers --hex",
                     "log dump a --json --text", "log dump a --hex --text", "--version --json",
                     "bench run -c a --closed --arrivals=uniform",
                     "bench run -c a --no-floor --floor-net=udp",
                     "start -c a --node 1 --discard-damaged --discard-suspect"]:
            with self.subTest(line):
                words = line.split()
                self.assertIn("no effect", thole(*words, cwd=self.folder).stderr)
                self.assertNotIn("no effect", thole(*words[:-1], cwd=self.folder).stderr)

    def test_every_backup_is_verified_and_every_session_ends_also_after_a_failure(self):
        made, _ = self.healthy(count=1)
        for name in "abc":
            made.append([b"x"], "--session", name)
        self.assert_exit(thole("sessions", "-c", made.path, "--end=c", "--end=no", "--end=a"), 1)
        left = json.loads(thole("sessions", "-c", made.path, "--json").stdout)["sessions"]
        self.assertEqual([session["name"] for session in left], ["b"])
        self.assert_exit(thole("sessions", "-c", made.path, "--end=b", "--end=b"), 0)
        good, bad = Path(self.path("good")), Path(self.path("bad"))
        self.assert_exit(thole("backup", "-c", made.path, "-o", good), 0)
        bad.write_bytes(good.read_bytes()[:-1])
        done = thole("backup", "--verify", bad, "--verify", good, "--json")
        self.assert_exit(done, 1, str(bad))
        self.assertEqual(self.object_of(done)["records"], 3)

    def test_every_command_has_the_short_flag_for_help(self):
        for words in map(str.split, help_texts.commands()):
            done = thole(*words, "-h")
            self.assertEqual((done.returncode, done.stdout), (0, thole(*words, "--help").stdout))
        self.assertEqual(thole("-h", "log", "ls").stdout, thole("log", "ls", "-h").stdout)

    def test_a_flag_before_the_command_is_explained(self):
        self.assert_exit(thole("-c", "cluster.ini", "status"), 2, "comes first")


if __name__ == "__main__":
    harness.main()
