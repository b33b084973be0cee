"""An archiver and the retention: how it avoids a gap, and what follows one."""
import pathlib
import signal

import harness
from harness import archive, keys, thole, wait_for
from harness.archive import RETENTION, UPLOAD, extent, lines, pieces

MARK = "gap:archive"


class Gaps(archive.Case):
    def test_a_gap_is_named_and_needs_to_be_accepted(self):
        made = self.one_node(**RETENTION)
        expected = self.fill(made, 1) + lines(6000, "later")
        made.append(expected[1000:])
        self.wait_trimmed(made, 4000)
        self.write(made, code=1, says=["offset 1000 to before", "--accept-gap"])
        self.assertEqual(self.position(made), 1000)
        self.write(made, "--accept-gap", says=["offset 1000 to before"])
        self.write(made)
        start = extent(pieces(self.archive)[1])[0]
        gap = f"offset 1000 to before {start}"
        self.assertEqual(self.read(code=1, says=[gap]), expected[:1000])
        self.assertEqual(self.read("--from", start), expected[start:])
        self.assertEqual(self.read("--before", 1000), expected[:1000])
        self.assert_exit(thole("backup", "--verify", self.archive), 1, gap)

    def test_a_new_archive_of_an_empty_log_has_a_gap_if_its_first_records_are_trimmed(self):
        made = self.one_node(**RETENTION)
        process = self.archiver(made)
        self.wait_position(made, 0)
        process.send_signal(signal.SIGSTOP)
        made.append(lines(6000))
        self.wait_trimmed(made, 0)
        process.send_signal(signal.SIGCONT)
        self.assertEqual(self.finished(process).returncode, 1)
        self.assertIn("offset 0 to before", self.said())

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

    def test_the_service_and_the_pod_have_the_same_flags(self):
        pod = pathlib.Path(harness.REPOSITORY, "engine/package/kubernetes/base/archiver.yaml")
        self.assertIn(f"--every, 10s, {', '.join(archive.service_flags())}]", pod.read_text())

    def test_the_service_goes_on_after_a_gap_which_is_loud_and_stops_no_trim(self):
        made = self.keyed(count=1, groups=2, size="16MiB", storage="retention_age = 1h\n")
        log = made.group(1)
        reader = keys.environment(keys.write(self.path("reader.keys"), [keys.LINES["reader"]]))
        self.write(made, "--then", UPLOAD)
        self.leave_gap(made, "--group", "1")
        start = self.log_start(log)
        process = self.archiver(made, *archive.service_flags(), "--then", UPLOAD, env=reader)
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
        for number in range(63):
            self.assert_exit(thole("position", "-c", made.path, f"reader {number}", "0"), 0)
        self.leave_gap(made)
        self.write(made, "--continue-after-gap", code=4, says=[MARK])
        self.assertEqual((self.position(made), extent(pieces(self.archive)[-1])[1]), (0, 2200))
        self.assert_exit(thole("position", "-c", made.path, "reader 0", "--forget"), 0)
        self.write(made, code=4, says=["--accept-gap"])
        self.write(made, "--continue-after-gap", code=1)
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

    def test_an_archiver_with_a_long_interval_does_not_wait_for_the_age(self):
        made = self.one_node(storage="retention_age = 2s\n")
        self.archiver(made, "--every", "1h", "--continue-after-gap")
        self.wait_position(made, 0)
        made.append(["a"])
        self.wait_position(made, 1)


if __name__ == "__main__":
    harness.main()
