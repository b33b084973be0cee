"""`thole backup --verify`, backups in pipes, and the time limit of a backup."""
import json
import os
import pathlib

import harness
from harness import cluster, thole
from harness.records import renamed


class Checks(cluster.Light):
    def back_up(self, made, name):
        self.assert_exit(thole("backup", "-c", made.path, "--output", self.path(name)), 0)
        return pathlib.Path(self.path(name))

    def with_records(self, groups=1):
        made, _ = self.healthy(count=1, groups=groups)
        made.watched.append([b"one", b"two"])
        return made

    def test_a_whole_backup_passes_and_a_changed_or_short_one_fails(self):
        made = self.with_records()
        file = self.back_up(made, "b")
        made.stop()
        done = thole("backup", "--verify", file, "--json")
        self.assert_exit(done, 0)
        self.assertEqual(self.object_of(done)["records"], 2)
        self.assert_exit(thole("log", "verify", file), 3, "thole backup --verify")
        whole = file.read_bytes()
        for damaged in (whole.replace(b"two", b"twp"), whole[:-1], whole + b"\n", b""):
            file.write_bytes(damaged)
            self.assert_exit(thole("backup", "--verify", file), 1)
        self.assert_exit(thole("backup", "--verify", self.path("none")), 3)

    def test_a_set_passes_only_with_all_files_of_one_run(self):
        made = self.with_records(groups=3)
        name = self.back_up(made, "b")
        other = self.back_up(made, "other")
        done = thole("backup", "--verify", name, "--json")
        self.assert_exit(done, 0)
        self.assertEqual([json.loads(line)["records"] for line in done.stdout.splitlines()],
                         [0, 0, 2])
        os.replace(f"{other}.2", f"{name}.2")
        self.assert_exit(thole("backup", "--verify", name), 1, "b.2")
        self.assert_exit(thole("backup", "--verify", other), 3, "other.2")
        os.remove(f"{name}.0")
        self.assert_exit(thole("backup", "--verify", name), 3, "b.0")

    def test_a_pipe_can_be_checked_and_a_restore_asks_for_a_file(self):
        whole = self.back_up(self.with_records(), "b").read_bytes()
        self.assert_exit(thole("backup", "--verify", "-", input=whole, text=False), 0)
        new = renamed(self.cluster(1))
        done = thole("restore", "-c", new.path, "/dev/stdin", input=whole, text=False)
        self.assert_exit(done, 3, b"pipe")

    def test_a_backup_with_a_longer_timeout_outlasts_one_with_the_default(self):
        made = self.with_records()
        made.stop()
        patient = self.background("backup", "-c", made.path, "-o", "b", "--timeout", "2min")
        for _ in range(2):
            self.assert_exit(thole("backup", "-c", made.path, "-o", self.path("c")), 4)
        made.start()
        self.assert_exit(self.finished(patient), 0, "2 records")


if __name__ == "__main__":
    harness.main()
