"""An archiver and the retention: how it avoids a gap, and what follows one."""
import json
import os
import pathlib
import re
import resource
import shutil
import signal
import time

import harness
from harness import archive, changing, keys, metrics, thole, wait_for
from harness.archive import RETENTION, UPLOAD, extent, lines, pieces
from harness.disks.sick import SlowDisk
from harness.library import thole as binding

MARK = "gap:archive"


class Holds(archive.Case, keys.Case):
    def held(self, log):
        readers = json.loads(thole("position", "-c", log.path, "--json").stdout)["readers"]
        return [reader["name"] for reader in readers if reader.get("holds")]

    def follow(self, made, advice):
        """Paste the command of a message into a shell."""
        command = re.findall(r"`(thole position [^`]*)`", advice)[-1]
        path = f"{os.path.dirname(os.path.abspath(harness.THOLE))}:{os.environ['PATH']}"
        self.assert_exit(thole("-c", command, program="sh", cwd=self.folder,
                               env={**os.environ, "PATH": path, "THOLE_CONFIG": made.path}), 0)

    def test_the_first_run_on_an_empty_log_holds_its_records_until_they_are_archived(self):
        made = self.one_node(**RETENTION)
        self.write(made, "--position", "eu")
        made.append(lines(6000))
        self.assertEqual((self.log_start(made), self.warnings(made)), (0, {"archive_holds"}))
        samples = metrics.Samples(thole("metrics", "-c", made.path).stdout)
        self.assertEqual([samples.by("reader", f"reader_{name}")
                          for name in ("holds", "threatened_records")], [{"eu": 1}, {"eu": 0}])
        self.write(made, "--position", "eu")
        self.wait_trimmed(made, 0)
        self.assertEqual((self.read(), self.warnings(made)), (lines(6000), set()))

    def test_the_advised_commands_end_the_hold_of_any_name_in_each_group(self):
        made = self.one_node(groups=2, **RETENTION)
        for name in "-é \x1b[2J;'`>ran`", "n" * 40:
            said = self.write(made, f"--position={name}").stderr
            self.assertEqual([self.held(group) for group in made.groups], [[name]] * 2)
            self.follow(made, *(one for one in said.splitlines() if "--group 0" in one))
            made.group(1).append(lines(3000))
            advice = thole("check", "-c", made.path).stdout
            self.follow(made, advice)
            self.assertEqual([self.held(group) for group in made.groups], [[]] * 2)
            self.assertNotIn("\x1b", said + advice)
            shutil.rmtree(self.archive)
        self.assertFalse(os.path.exists(self.path("ran")))

    def test_a_running_archiver_marks_a_forgotten_position_and_commits_no_further_mark(self):
        made = self.one_node()

        def commits_of(step):
            before = made.status()["nodes"][0]["commit_index"]
            step()
            return made.status()["nodes"][0]["commit_index"] - before
        made.append(["a"])
        alone = commits_of(lambda: made.append(["b"]))
        self.archiver(made)
        made.wait(lambda: self.held(made) and self.position(made) == 2, "it holds")
        self.assert_exit(thole("position", "-c", made.path, "archive", "--forget"), 0)
        made.wait(lambda: self.held(made), "it holds again")
        self.assertEqual(commits_of(lambda: self.wait_position(made, made.append(["c"])[0] + 1)),
                         alone + 1)

    def test_an_archiver_that_cannot_write_a_piece_begins_and_ends_its_hold(self):
        made = self.one_node()
        self.fill(made, 1, "--no-hold")
        made.append(lines(1000))
        without_room = {
            "restore_signals": False,  # Python ignores SIGXFSZ.
            "preexec_fn": lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000))}
        self.write(made, code=3, **without_room)
        self.assertEqual((self.position(made), self.held(made)), (1000, ["archive"]))
        self.write(made, "--no-hold", code=3, **without_room)
        self.assertEqual(self.held(made), [])

    def test_a_hold_without_room_for_its_mark_fails_the_run(self):
        made = self.one_node()
        with binding.Client(made.path) as client:
            for number in range(63):
                client.set_position(f"reader {number}", 0)
        made.append(["a"])
        self.write(made, code=4, says=["hold:archive"])
        self.assertEqual((self.read(), self.position(made)), ([b"a"], 1))

    def test_one_run_frees_a_full_log_that_has_no_room_for_its_small_steps(self):
        made = self.one_node(storage="retention = 2MiB\n")
        self.write(made)
        thole("append", "-c", made.path, "--timeout", "2s", text=False,
              input=b"\n".join(lines(9000)))
        with binding.Client(made.path) as client, self.assertRaisesRegex(binding.Error, "full"):
            for offset in range(900):
                client.set_position("other", offset)
        expected = made.read()
        self.write(made, "--piece-size", "100KiB")
        self.assertEqual(self.read()[:len(expected)], expected)
        self.wait_trimmed(made, 0)
        made.append(["more"])

    def test_a_hold_beyond_twice_the_age_fails_the_check_until_it_ends(self):
        made = self.one_node(storage="retention_age = 1s\n")
        self.write(made)
        made.append(["a"])
        made.wait(lambda: "archive_overdue" in json.dumps(made.status()), "the check fails")
        self.assert_exit(thole("check", "-c", made.path), 1)
        self.write(made)
        self.assertEqual((self.read(), self.warnings(made)), ([b"a"], set()))

    def test_a_readers_key_ends_a_hold_and_a_refusal(self):
        made = self.keyed(count=1, groups=1, **RETENTION)
        reader = keys.environment(keys.write(self.path("reader.keys"), [keys.LINES["reader"]]))
        self.fill(made, 1)
        self.reformat(made)
        self.write(made, "--every", "1h", code=1, env=reader)
        made.append(lines(4000))
        self.assertEqual((self.log_start(made), self.held(made)), (0, ["refused:archive"]))
        self.write(made, "--every", "1h", "--no-hold", code=1, env=reader)
        self.wait_trimmed(made, 0)
        self.write(made, folder="new", code=1, env=reader)
        self.assertEqual((self.held(made), self.warnings(made)), (["archive"], {"archive_gap"}))
        made.append(lines(6000))
        self.write(made, "--no-hold", "--piece-size", "100KiB", folder="new", env=reader)
        self.assertEqual((self.held(made), self.read("--from", 4000, sources=["new"])),
                         ([], lines(6000)))


class Gaps(archive.Case):
    def test_a_run_goes_on_after_a_gap_and_fails_once(self):
        made = self.one_node(**RETENTION)
        expected = self.fill(made, 1, "--no-hold") + lines(6000, "later")
        made.append(expected[1000:])
        self.wait_trimmed(made, 4000)
        self.write(made, code=1, says=["offset 1000 to before"])
        self.assertEqual((self.position(made), self.warnings(made)), (7000, {"archive_gap"}))
        self.write(made)
        start = extent(pieces(self.archive)[1])[0]
        gap = f"offset 1000 to before {start}"
        self.assertEqual(self.read(code=1, says=[gap]), expected[:1000])
        self.assertEqual(self.read("--from", start), expected[start:])
        self.assertEqual(self.read("--before", 1000), expected[:1000])
        self.assert_exit(thole("backup", "--verify", self.archive), 1, gap)

    def test_a_new_archive_of_an_empty_log_has_a_gap_if_its_first_records_are_trimmed(self):
        made = self.one_node(**RETENTION)
        process = self.archiver(made, "--no-hold")
        self.wait_position(made, 0)
        process.send_signal(signal.SIGSTOP)
        made.append(lines(6000))
        self.wait_trimmed(made, 0)
        process.send_signal(signal.SIGCONT)
        self.wait_position(made, 6000)
        self.assertIn("offset 0 to before", self.said())
        self.assertEqual(self.warnings(made), {"archive_gap"})

    def test_an_age_may_trim_the_joint_of_a_quiet_log(self):
        made = self.one_node(storage="retention_age = 2s\n")
        process = self.archiver(made)
        self.wait_position(made, 0)
        made.append(["a", "b"])
        self.wait_position(made, 2)
        process.kill()
        self.wait_trimmed(made, 1)
        self.write(made)
        self.archiver(made)
        made.append(["c"])
        self.wait_position(made, 3)
        self.assertEqual(self.read(), [b"a", b"b", b"c"])
        self.assertEqual(made.read("--archive", self.archive), [b"a", b"b", b"c"])


class Service(archive.Case, keys.Case):
    def leave_gap(self, made, *flags):
        """In a log without a retention."""
        made.append(lines(2200), *flags)
        self.assert_exit(thole("trim", "-c", made.path, "--force", "--before", "2200", *flags), 0)

    def test_the_service_goes_on_after_a_gap_which_is_loud_and_stops_no_trim(self):
        made = self.keyed(count=1, groups=2, size="16MiB", storage="retention_age = 1h\n")
        log = made.group(1)
        reader = keys.environment(keys.write(self.path("reader.keys"), [keys.LINES["reader"]]))
        self.write(made, "--then", UPLOAD)
        self.leave_gap(made, "--group", "1")
        start = self.log_start(log)
        process = self.archiver(made, "--then", UPLOAD, env=reader)
        self.wait_position(log, 2200)
        log.append(lines(2200))
        self.wait_position(log, 4400)
        self.assertEqual((self.position(log, MARK), self.warnings(made)), (4400, {"archive_gap"}))
        self.assertEqual(max(extent(piece)[1] for piece in self.uploaded()), 4400)
        self.assertEqual(self.read("--group", 1, "--from", start), log.read())
        self.read("--group", 1, code=1, says=[f"offset 0 to before {start}"])
        self.assert_exit(thole("trim", "-c", log.path, "--before", "4400"), 0)
        self.assertGreater(self.log_start(log), 2200)
        self.assert_exit(thole("position", "-c", log.path, MARK, "--forget"), 0)
        log.append(["accepted"])
        self.wait_position(log, 4401)
        self.assertEqual((self.warnings(made), process.poll()), (set(), None))

    def test_the_warning_outlasts_later_runs_until_one_accepts_the_gap(self):
        made = self.one_node()
        self.write(made)
        self.leave_gap(made)
        self.write(made, "--continue-after-gap", code=1, says=["offset 0 to before"])
        made.append(lines(1100))
        self.assert_exit(thole("position", "-c", made.path, "archive", "3300"), 0)
        self.assert_exit(thole("trim", "-c", made.path, "--before", "2201"), 0)
        self.write(made)
        self.assertEqual((self.position(made, MARK), self.warnings(made)), (3300, {"archive_gap"}))
        self.write(made, "--accept-gap")
        self.assertEqual(self.warnings(made), set())

    def test_the_position_passes_no_gap_that_cannot_be_marked(self):
        made = self.one_node()
        self.write(made)
        for number in range(62):
            self.assert_exit(thole("position", "-c", made.path, f"reader {number}", "0"), 0)
        self.leave_gap(made)
        self.write(made, code=4, says=[MARK])
        self.assertEqual((self.position(made), extent(pieces(self.archive)[-1])[1]), (0, 2200))
        self.assert_exit(thole("position", "-c", made.path, "reader 0", "--forget"), 0)
        self.write(made, code=1)
        self.assertEqual((self.position(made), self.position(made, MARK)), (2200, 2200))


class Bursts(archive.Case):
    def test_an_archiver_with_a_long_interval_follows_the_bytes_of_the_log(self):
        made = self.one_node(**RETENTION)
        made.append(["small"] * 5000)
        self.archiver(made, "--every", "1h")
        self.wait_position(made, 5000)
        for turn in range(3):
            end = made.append([b"x" * 50000] * 18)[-1] + 1
            wait_for(lambda end=end: self.position(made) >= end - 6,
                     "at most an eighth of the retention waits", self.said)
            if turn == 1:
                made[1].kill()
                made[1].start()
        self.assertEqual(len(self.read("--before", end - 6)), end - 6)

    def test_entries_that_are_in_flight_when_a_round_begins_count_as_growth(self):
        made = self.cluster(1, groups=1, **RETENTION)
        made.format()
        disk = SlowDisk(made[1])
        made[1].start(*disk.flag)
        made.wait_healthy()
        made.append(["small"])
        archiver = self.archiver(made, "--every", "1h")
        self.wait_position(made, 1)
        archiver.send_signal(signal.SIGSTOP)
        with binding.Client(made.path) as log:
            for _ in range(12):  # The window grows.
                log.submit(b"x" * 50000)
            log.flush()
            disk.set(60)
            for _ in range(4):
                log.submit(b"x" * 50000)
            log.poll(0.1)
            archiver.send_signal(signal.SIGCONT)
            end_s = time.monotonic() + 2  # The node stops serving if its disk stalls for long.
            wait_for(lambda: len(pieces(self.archive)) > 1 or time.monotonic() > end_s,
                     "a round has begun")
            for _ in range(2):
                log.submit(b"x" * 50000)
            disk.set(0)
        wait_for(lambda: self.position(made) >= 17, "another round follows", self.said)

    def test_an_archiver_with_a_long_interval_does_not_wait_for_the_age(self):
        made = self.one_node(storage="retention_age = 2s\n")
        self.archiver(made, "--every", "1h")
        self.wait_position(made, 0)
        made.append(["a"])
        self.wait_position(made, 1)

    def test_an_archiver_with_a_long_interval_notices_a_new_retention(self):
        made = self.one_node(size="16MiB")
        self.archiver(made, "--every", "1h")
        self.wait_position(made, 0)
        made.stop()
        config = pathlib.Path(made.path)
        config.write_text(config.read_text().replace("[storage]", "[storage]\nretention = 2MiB"))
        made.start()
        made.append(lines(20000))
        self.assertEqual(self.read("--count", 4000), lines(4000))

    def test_an_archiver_with_a_long_interval_frees_the_small_log_of_a_follower(self):
        made = changing.Cluster(storage={"size": "256MiB", "retention": "128MiB"}, groups=1)
        self.addCleanup(made.close)
        made.write(made[3].path, made.nodes, storage={"size": "8MiB", "retention": "2MiB"})
        made.format()
        made.start()
        made.wait_healthy()
        self.assert_exit(thole("leader", "transfer", "1", "-c", made.path), 0)
        self.archiver(made, "--every", "1h")
        self.wait_position(made, 0)
        made.append(lines(10000))
        self.assertEqual(self.read("--count", 2000), lines(2000))


if __name__ == "__main__":
    harness.main()
