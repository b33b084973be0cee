"""Names and paths in the output of commands: as text, without control characters, and quoted."""
import json
import os
import pathlib
import re
import subprocess

import harness
from harness import cluster

TEXT = "é日"
NAME = f"-{TEXT}\x1b[2J\x7f\x9b\t\n';`>x`"
CONTROL = re.compile(r"[\x00-\x09\x0b-\x1f\x7f-\x9f]|\n';")


class Names(cluster.Light):
    def setUp(self):
        """The files of the cluster are in the folder NAME."""
        self.made = self.cluster(1, groups=1, raft=cluster.HASTY)
        self.place = self.path(NAME)
        os.symlink(self.made.folder, self.place)
        self.made.path = os.path.join(self.place, "cluster.ini")
        config = pathlib.Path(self.made.path)
        config.write_text(config.read_text("ascii").replace("[cluster]", "[cluster]\nkeys = k"))
        self.advised = []

    def inspect(self, said, what):
        """Returns the arguments of each advised command that has the name, as a shell gets them."""
        self.assertNotRegex(said, CONTROL, what)
        advice = re.findall(r"`((?:thole|fuser|ls|mv) [^`]*)`", said)
        advice += re.findall(r"(?m)(?:^ +|fix: )((?:thole|cd) .*)", said)
        found = []
        for command in (one for one in advice if TEXT in one):
            done = subprocess.run(["sh", "-c", f"printf '%s\\0' {command}"], cwd=self.folder,
                                  capture_output=True, text=True, check=False)
            found.append(done.stdout.split("\0")[:-1])
            self.assertTrue(any(NAME in word for word in found[-1]), command)
            self.assertFalse(os.path.exists(self.path("x")), command)
        return found

    def sweep(self, *lines, **more):
        """Run commands, in which @ is the name and % the folder. Returns the last one's output."""
        for line in lines:
            words = [word.replace("%", f"./{NAME}").replace("@", NAME) for word in line.split()]
            done = harness.thole(*words, cwd=self.folder, **more,
                                 env={**os.environ, "THOLE_CONFIG": f"./{NAME}/cluster.ini"})
            self.assertGreaterEqual(done.returncode, 0, line)
            said = done.stdout + done.stderr
            self.advised = [] if "--json" in line else self.inspect(said, line)
            self.assertNotRegex(said, CONTROL, line)
        return done

    def assert_advice(self, line, **more):
        self.sweep(line, **more)
        self.assertNotEqual(self.advised, [], line)

    def test_every_command_shows_a_missing_file(self):
        names = re.findall(r"(?m)^  ([a-z-]+(?: [a-z-]+)?) +[A-Z]", harness.thole("--help").stdout)
        self.assertIn("log dump", names)
        self.sweep(*(f"{name} --config %/none" for name in names), "@", "log @")
        self.sweep(*(f"{name} %/none" for name in ["log ls", "archive read", "report", "config"]))

    def test_a_new_cluster_shows_its_names_as_text(self):
        os.mkdir(os.path.join(self.place, "new"))
        self.sweep("init -- @", "init --data %/d", "init -c %/no/c.ini")
        self.assert_advice("init -c %/new/c.ini 10.0.0.1")
        self.assert_exit(self.sweep("key add a reader -c %/new/c.ini -o %/a"), 0)

    def test_a_day_with_a_cluster_shows_its_names_as_text(self):
        self.sweep("key new a node -o %/k", "key new b reader -o %/k", "doctor --node 1", "config",
                   "config --json", "check")
        self.assert_advice("start --node 1")
        self.assert_advice("append --timeout 100ms", input="a\n")
        self.assertIn(TEXT, self.sweep("format --node 1").stderr)
        self.made[1].start("--new-log-if", self.place, "--pcap", os.path.join(self.place, "p"))
        self.made.wait_healthy()

        self.assert_exit(self.sweep("append --session @ --first 1", input="a\n"), 0)
        self.sweep("append --session @ --first 1", "append --session @ --first 9", input="b\n")
        self.sweep("position --forget -- @", "position -- @", "position -- @ 0", "position gap:@ 0",
                   "lock gap:@ -- %/none", "lock gap:@ -- true", "status", "status --json",
                   "trim --before 1", "sessions --json", "sessions --end x@", "net stat")
        for line in "position", "sessions", "metrics":
            self.assertIn(TEXT, self.sweep(line).stdout, line)
        readers = json.loads(self.sweep("position --json").stdout)["readers"]
        self.assertIn(NAME, [reader["name"] for reader in readers])

        self.assert_advice("check")
        self.assert_exit(harness.thole(*self.advised[0][1:2], "-c", self.made.path,
                                       *self.advised[0][2:]), 0)
        self.assertEqual(self.sweep("position gap:@").returncode, 1)

        self.sweep("backup -o %/b", "backup -o %/b", "backup --verify %/b", "archive read %/b",
                   "archive write %/a --position a@", "backup --verify %/a", "archive read %/a",
                   "read --archive %/a", "archive read %/a -o %/c", "log ls %/n1", "check")
        self.made.stop()
        self.inspect(self.made[1].said(), "the node")
        self.sweep(*(f"log {name} %/n1 {flag}" for name in ["ls", "dump", "verify", "diff %/n1"]
                     for flag in ["", "--json"]))
        self.sweep("doctor --node 1", "doctor --node 1 --json", "log resize --node 1",
                   "log backup %/n1 -o %/d", "restore %/b --node 1", "key forget --node 1")
        new = pathlib.Path(self.made.path).read_text("ascii").replace(cluster.CLUSTER_ID, "b7")
        pathlib.Path(self.made.path).write_text(new.replace("n1", "m1"), "ascii")
        self.assert_exit(self.sweep("recover %/n1 --node 1 -o %/e"), 0)
        self.sweep("restore %/e --node 1")


if __name__ == "__main__":
    harness.main()
