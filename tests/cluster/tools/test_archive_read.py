"""`thole archive read`, `thole backup --verify` of an archive, and reads with --archive."""
import os
import pathlib
import subprocess

import harness
from harness import archive, thole
from harness.archive import RETENTION, backup_bytes, lines, pieces
from harness.records import renamed

SECOND_NS = 10**9
EPOCH_S = 1800000000


def data(offset):
    return b"%d" % offset


def at(offset):
    return f"@{EPOCH_S + offset}"


def expected(first, end):
    return [data(offset) for offset in range(first, end)]


class Made(archive.Case):
    """Piece N has the offsets 2N to 2N+2. A record's time is its offset, in seconds."""

    def make(self, count, per_day=4):
        for number in range(count):
            self.put(2 * number, f"{2027 + number // per_day}-01-01")
        return pieces(self.archive)

    def put(self, first, day, change=b"", cluster_id=1):
        records = [((EPOCH_S + offset) * SECOND_NS, data(offset) + change)
                   for offset in range(first, first + 3)]
        path = pathlib.Path(self.archive, day, f"{first:020}.bak")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(backup_bytes(first, records, cluster_id))
        return path

    def verify(self, code, *says):
        self.assert_exit(thole("backup", "--verify", self.archive + "/"), code, *says)

    @harness.part("ci")
    def test_every_range_of_offsets_or_times_is_exact(self):
        self.make(3, per_day=2)
        for first in range(8):
            for end in range(first, 8):
                wanted = expected(first, end)
                self.assertEqual(self.read("--from", first, "--before", end), wanted)
                self.assertEqual(self.read("--since", at(first), "--until", at(end)), wanted)
        self.assertEqual(self.read("--from", 1, "--since", at(5), "--count", 1), [data(5)])
        self.assertEqual(self.read("--count", 0), [])
        self.read("--from", 8, code=1, says=["7 to before 8"])
        self.read("--before", 9, code=1, says=["7 to before 9"])

    def test_the_oldest_pieces_may_be_deleted_and_other_files_are_ignored(self):
        for piece in self.make(10)[:5]:
            piece.rename(f"{piece}.zst")
        self.assertEqual(self.read(), expected(10, 21))
        self.assertEqual(self.read("--since", at(3), says=["before offset 10"]), expected(10, 21))
        self.assertEqual(self.read("--from", 3, code=1, says=["3 to before 10"]), [])
        self.verify(0)

    def test_a_missing_or_damaged_piece_fails_only_the_reads_that_need_it(self):
        all_pieces = self.make(10)
        whole = all_pieces[5].read_bytes()
        other = all_pieces[6].read_bytes()
        for damaged in (None, b"", whole[:100], whole.replace(b"11", b"77"), other):
            all_pieces[5].unlink(missing_ok=True)
            if damaged is not None:
                all_pieces[5].write_bytes(damaged)
            name = "11 to before 12" if damaged is None else all_pieces[5].name
            self.assertEqual(self.read(code=1, says=[name]), expected(0, 11))
            self.read("--output", "cut.bak", code=1, says=[name])
            self.assertFalse(os.path.exists(self.path("cut.bak")))
            self.assertEqual(self.read("--before", 11), expected(0, 11))
            self.assertEqual(self.read("--from", 12), expected(12, 21))
            self.assertEqual(self.read("--since", at(13)), expected(13, 21))
            self.verify(1, name)

    def test_a_check_names_every_problem(self):
        all_pieces = self.make(10)
        all_pieces[2].unlink()
        all_pieces[5].write_bytes(b"")
        all_pieces[9].write_bytes(all_pieces[9].read_bytes()[:-1])
        self.verify(1, "5 to before 6", all_pieces[5].name, all_pieces[9].name)

    def test_a_piece_of_another_history_is_refused_with_a_joint_and_without(self):
        self.make(2)
        for first, change, cluster_id in ((4, b"!", 1), (5, b"", 2)):
            piece = self.put(first, "2027-01-01", change, cluster_id)
            self.assertEqual(self.read(code=1, says=["another history", piece.name]),
                             expected(0, 5))
            self.verify(1, piece.name)
            piece.unlink()

    def test_pieces_of_one_name_in_two_days_are_both_read(self):
        self.put(0, "2027-01-01").write_bytes(backup_bytes(0, [(EPOCH_S * SECOND_NS, data(0))]))
        self.put(0, "2027-01-02")
        self.put(2, "2027-01-02")
        self.assertEqual(self.read(), expected(0, 5))
        self.assertEqual(self.read("--from", 1), expected(1, 5))
        self.put(2, "2027-01-03", b"!")
        self.verify(1, "another history")

    def test_a_folder_without_pieces_is_no_empty_archive(self):
        self.read(code=3)
        os.mkdir(self.archive)
        self.read(code=1, says=["no piece"])
        self.verify(1, "no piece")

    def test_single_backups_are_read_from_files_and_from_a_pipe(self):
        first, second, third = self.make(3)
        self.assertEqual(self.read("--from", 1, sources=[first, second, third]), expected(1, 7))
        self.assertEqual(self.read(sources=[second, first], says=[f"{second} is not used"]),
                         expected(0, 3))
        self.assertEqual(self.read("--since", at(5), sources=[first, third]), expected(5, 7))
        self.read(sources=[first, third], code=1, says=["3 to before 4"])
        done = thole("archive", "read", "-", input=second.read_bytes(), text=False)
        self.assertEqual(done.stdout.splitlines(), expected(2, 5))

    def test_a_search_among_many_pieces_opens_few(self):
        harness.need_programs("strace")
        count = 5000
        for per_day in (count, 700):
            self.make(count, per_day)
            self.assertEqual(self.read(), expected(0, 2 * count + 1))
            for offset in harness.rng(self).sample(range(2 * count), 5):
                for flags, most in ((["--from", str(offset)], 2), (["--since", at(offset)], 18)):
                    traced = harness.Place(["strace", "-e", "trace=openat", "-o", self.path("t")])
                    done = thole("archive", "read", self.archive, *flags, "--count", "1",
                                 place=traced, env={**os.environ, "ASAN_OPTIONS": "detect_leaks=0"})
                    self.assertEqual(done.stdout, f"{offset}\n", done.stderr)
                    self.assertLessEqual(pathlib.Path(self.path("t")).read_text().count(".bak"),
                                         most)
            for piece in pieces(self.archive):
                piece.unlink()


class Cuts(archive.Case):
    def test_a_cut_keeps_offsets_times_and_whole_batches(self):
        made = self.one_node()
        for _ in range(4):
            made.append(["a", "b", "c"], "--atomic")
            self.write(made)
        records = self.records(made.read("--json"))
        for flags, first, end in (
                (["--from", 4, "--before", 11], 3, 9), (["--count", 7], 0, 6),
                (["--since", records[3]["time"], "--until", records[9]["time"]], 3, 9)):
            self.read(*flags, "--output", "cut.bak", "--replace")
            self.assertEqual(self.records(self.read("--json", sources=["cut.bak"])),
                             records[first:end])
        self.read("--before", 3, "--output", "cut.bak", code=3, says=["--replace"])
        self.read("--from", 3, "--before", 5, "--output", "none.bak", code=1)
        new = renamed(self.cluster(1, groups=1))
        self.assert_exit(thole("restore", "-c", new.path, self.archive), 3, "archive read")
        self.assert_exit(thole("restore", "-c", new.path, self.path("cut.bak")), 0)
        new.start()
        self.assertEqual(self.records(new.read("--json", "--linearizable")), records[3:9])


class Consumers(archive.Case):
    def trimmed(self):
        made = self.one_node(**RETENTION)
        all_lines = self.fill(made, 7)
        self.wait_trimmed(made, 3000)
        return made, all_lines

    def tail(self, made, *flags):
        done = thole("tail", "-c", made.path, "--archive", self.archive, *map(str, flags))
        self.assert_exit(done, 0)
        return done.stdout.encode().splitlines()

    def test_a_read_takes_the_trimmed_records_from_the_archive(self):
        made, all_lines = self.trimmed()
        times = [record["time"] for record in self.records(self.read("--json"))]
        all_lines += [b"not archived"]
        made.append(all_lines[-1:])
        self.assert_exit(thole("read", "-c", made.path, "--from", "5"), 1, "--archive")
        for flags, first, end in (
                ([], 0, None), (["--from", 5], 5, None), (["--from", 6999], 6999, None),
                (["--from", 5, "--count", 10], 5, 15), (["--from", 5, "--count", 6990], 5, 6995),
                (["--count", 0], 0, 0), (["--since", times[1000]], 1000, None),
                (["--since", times[6000]], 6000, None), (["--until", times[6000]], 0, 6000),
                (["--since", times[1000], "--until", times[2000]], 1000, 2000)):
            with self.subTest(flags):
                self.assertEqual(made.read("--archive", self.archive, *flags), all_lines[first:end])
        for flags, first, end in (
                ([], -10, None), (["-n", 0], 0, 0), (["-n", 6500], -6500, None),
                (["-n", 9000], 0, None), (["--from", 5], 5, None),
                (["--from", 5, "-n", 3], -3, None), (["--until", times[2000]], 1990, 2000)):
            with self.subTest(flags):
                self.assertEqual(self.tail(made, *flags), all_lines[first:end])

    def test_a_slow_consumer_returns_to_the_archive_whenever_the_retention_passes_it(self):
        made, all_lines = self.trimmed()
        process = self.background("tail", "-c", made.path, "-f", "--from", "5", "--archive",
                                  self.archive, stderr=subprocess.STDOUT)
        first = 5
        for turn in range(3):
            for line in all_lines[first:]:
                self.assertEqual(process.stdout.readline().encode(), line + b"\n")
            first = len(all_lines)
            if turn < 2:  # The pipe is full meanwhile.
                all_lines += self.fill(made, 8, label=f"turn {turn}")
                self.wait_trimmed(made, first + 4000)

    def test_records_that_are_in_neither_place_fail_the_read(self):
        made, all_lines = self.trimmed()
        made.append(lines(6000))
        self.wait_trimmed(made, 8000)
        done = thole("read", "-c", made.path, "--archive", self.archive, text=False)
        self.assert_exit(done, 1, b"offset 7000 to before")
        self.assertEqual(done.stdout.splitlines(), all_lines)
        pieces(self.archive)[0].unlink()
        self.assertEqual(made.read("--archive", self.archive, "--from", 5, code=1), [])
        made.read("--archive", self.path("mistyped"), "--from", 12999, code=3)

    def test_an_archive_of_another_history_gives_no_record(self):
        made, _ = self.trimmed()
        self.reformat(made)
        made.append(lines(6000))
        self.wait_trimmed(made, 1000)
        self.assertEqual(made.read("--archive", self.archive, code=1), [])
        other = renamed(self.cluster(1, groups=1, **RETENTION))
        other.format()
        other.start()
        other.append(lines(13000))
        self.wait_trimmed(other, 7000)
        self.assertEqual(other.read("--archive", self.archive, "--count", 1, code=1), [])


if __name__ == "__main__":
    harness.main()
