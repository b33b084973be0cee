"""`thole archive read`, `thole backup --verify` of an archive, and reads with --archive."""
import os
import pathlib
import re
import shutil
import subprocess
import sys

import harness
from harness import archive, crc32c, library, thole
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
    """Pieces that the test makes. A record's time is its offset, in seconds."""

    def make(self, count, per_day=4, **more):
        """Piece N has the offsets 2N to 2N+2."""
        for number in range(count):
            self.put(2 * number, f"{2027 + number // per_day}-01-01", **more)
        return pieces(self.archive)

    def put(self, first, day="2027-01-01", *, end=None, fork=None, cluster_id=1, log=None,
            folder=None, is_short=False, delay_s=0):
        """From the offset `fork` on, the records are those of another history, and `delay_s`
        later."""
        offsets = range(first, first + 3 if end is None else end)
        records = [((EPOCH_S + offset + delay_s) * SECOND_NS, data(offset) + b"!")
                   if fork is not None and offset >= fork
                   else ((EPOCH_S + offset) * SECOND_NS, data(offset)) for offset in offsets]
        content = "" if is_short else (f".{offsets.stop:020}-{log or cluster_id:016x}-"
                                       f"{crc32c(repr(records).encode()):08x}")
        path = pathlib.Path(self.path(folder) if folder else self.archive, day,
                            f"{first:020}{content}.bak")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(backup_bytes(first, records, cluster_id))
        return path

    def verify(self, code, *says):
        self.assert_exit(thole("backup", "--verify", self.archive + "/"), code, *says)


class Ranges(Made):
    @harness.part("ci")
    def test_every_range_of_offsets_or_times_is_exact(self):
        self.make(3, per_day=2)
        for first in range(8):
            for end in range(first, 8):
                wanted = expected(first, end)
                self.assertEqual(self.read("--from", first, "--before", end), wanted)
                self.assertEqual(self.read("--since", at(first), "--until", at(end),
                                           code=int(end == 7)), wanted)
        self.assertEqual(self.read("--from", 1, "--since", at(5), "--count", 1), [data(5)])
        self.assertEqual(self.read("--count", 0), [])
        self.read("--from", 8, code=1, says=["7 to before 8"])
        self.read("--before", 9, code=1, says=["7 to before 9"])

    @harness.part("ci")
    def test_the_oldest_pieces_may_be_deleted_and_other_files_are_ignored(self):
        for piece in self.make(10)[:5]:
            piece.rename(f"{piece}.zst")
        self.assertEqual(self.read(), expected(10, 21))
        for flags in ([], ["--output", "cut.bak"], ["--count", 1]):
            self.assertEqual(self.read("--since", at(10), *flags, code=1,
                                       says=["before offset 10", "--accept-trimmed"]), [])
        self.assertFalse(os.path.exists(self.path("cut.bak")))
        self.assertEqual(self.read("--since", at(3), "--accept-trimmed"), expected(10, 21))
        self.assertEqual(self.read("--since", at(11)), expected(11, 21))
        self.assertEqual(self.read("--until", at(12)), expected(10, 12))
        self.assertEqual(self.read("--from", 3, code=1, says=["3 to before 10"]), [])
        self.verify(0)

    @harness.part("ci")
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

    @harness.part("ci")
    def test_a_pipe_with_the_name_of_a_piece_blocks_no_read(self):
        *_, newest = self.make(3)
        newest.unlink()
        os.mkfifo(newest)
        self.assertEqual(self.read(code=1, says=[newest.name]), expected(0, 5))
        self.assertEqual(self.read("--since", at(1), "--count", 1), [data(1)])
        self.verify(1, newest.name)

    @harness.part("ci")
    def test_only_a_gap_before_the_first_record_of_a_period_can_be_accepted(self):
        self.put(0)
        self.put(6)
        self.assertEqual(self.read("--since", at(4), code=1, says=["3 to before 6"]), [])
        self.assertEqual(self.read("--since", at(4), "--accept-trimmed"), expected(6, 9))
        self.assertEqual(self.read("--since", at(2), "--accept-trimmed", code=1), [data(2)])

    @harness.part("ci")
    def test_the_days_of_quiet_pieces_show_that_a_period_is_whole(self):
        for day in ("2027-01-01", "2027-01-04"):
            piece = self.put(5, day, end=5)
            piece.rename(piece.with_suffix(".quiet.bak"))
        for since, until, code in (2, 4, 0), (1, 4, 1), (2, 5, 1):
            self.read("--since", f"2027-01-0{since}T00:00:00Z",
                      "--until", f"2027-01-0{until}T00:00:00Z", code=code)

    @harness.part("ci")
    def test_a_check_names_every_problem(self):
        all_pieces = self.make(10)
        all_pieces[2].unlink()
        all_pieces[5].write_bytes(b"")
        all_pieces[9].write_bytes(all_pieces[9].read_bytes()[:-1])
        self.verify(1, "5 to before 6", all_pieces[5].name, all_pieces[9].name)

    @harness.part("ci")
    def test_a_piece_of_another_history_is_refused_with_a_joint_and_without(self):
        self.make(2)
        for first, more, printed in ((4, {"fork": 4}, 5), (5, {"cluster_id": 2}, 0),
                                     (5, {"log": 2}, 0)):
            piece = self.put(first, **more)
            self.assertEqual(self.read(code=1, says=["another history", piece.name]),
                             expected(0, printed))
            self.verify(1, piece.name)
            piece.unlink()

    def test_pieces_of_one_name_in_two_days_are_both_read(self):
        self.put(0, end=1, is_short=True)
        self.put(0, "2027-01-02", is_short=True)
        self.put(2, "2027-01-02", is_short=True)
        self.assertEqual(self.read(), expected(0, 5))
        self.assertEqual(self.read("--from", 1), expected(1, 5))
        self.put(2, "2027-01-03", fork=2, is_short=True)
        self.verify(1, "another history")

    def test_a_folder_without_pieces_is_no_empty_archive(self):
        self.read(code=3)
        os.mkdir(self.archive)
        self.read(code=1, says=["no piece"])
        self.verify(1, "no piece")

    def test_single_backups_are_read_from_files_and_from_a_pipe(self):
        first, second, third = self.make(3)
        self.assertEqual(self.read("--from", 1, sources=[first, second, third]), expected(1, 7))
        self.assertEqual(self.read(sources=[second, first], code=1, says=["oldest"]), [])
        self.assertEqual(self.read("--since", at(5), sources=[first, third]), expected(5, 7))
        self.read(sources=[first, third], code=1, says=["3 to before 4"])
        self.assertEqual(self.read("--group", 1, sources=[first], code=2, says=["group 1"]), [])
        done = thole("archive", "read", "-", input=second.read_bytes(), text=False)
        self.assertEqual(done.stdout.splitlines(), expected(2, 5))

    @harness.part("ci")
    def test_a_read_fails_if_the_pieces_end_before_its_period_or_go_on_packed(self):
        *_, newest = self.make(3)
        self.read("--since", "2100-01-01", says=["in the future"])
        self.read("--since", at(7), says=["end before --since"])
        self.assertEqual(self.read("--until", at(8), code=1, says=["--accept-trimmed"]),
                         expected(0, 7))
        self.assertEqual(self.read("--until", at(8), "--accept-trimmed"), expected(0, 7))
        self.verify(0)
        for is_short in (False, True):
            newest.unlink()
            newest = self.put(4, is_short=is_short)
            packed = newest.rename(f"{newest}.zst")
            self.assertEqual(self.read(code=1, says=["offset 5 on", "Unpack"]), expected(0, 5))
            self.verify(1, "Unpack")
            self.put(4, is_short=is_short)
            self.assertEqual(thole("archive", "read", self.archive).stderr, "")
            packed.unlink()

    @harness.part("ci")
    def test_the_days_of_many_pieces_may_have_any_order(self):
        days = harness.rng(self).sample(range(2020, 2030), 10)
        for number in range(1100):
            self.put(number, f"{days[number // 110]}-01-01", end=number + 1)
        self.assertEqual(self.read(), expected(0, 1100))
        for first in range(109, 1100, 110):
            self.assertEqual(self.read("--from", first, "--count", 2),
                             expected(first, min(first + 2, 1100)))

    @harness.part("ci")
    def test_a_piece_that_arrives_after_the_listing_leaves_no_gap(self):
        """The pipe has no room for the second piece, so the read waits within it."""
        self.put(0, end=1)
        self.put(1, end=9).write_bytes(backup_bytes(1, [(1, b"x" * 50000)] * 8))
        self.put(12, "2027-01-03")
        pathlib.Path(self.archive, "2027-01-02").mkdir()
        process = self.background("archive", "read", self.archive)
        process.stdout.readline()
        self.put(9, "2027-01-02")
        self.assertEqual(process.stdout.read().encode().split()[8:], expected(9, 15))
        self.assertEqual(process.wait(), 0)

    def test_a_search_among_many_pieces_opens_few(self):
        harness.need_programs("strace")
        count = 5000
        for per_day, is_short in ((count, False), (700, False), (700, True)):
            self.make(count, per_day, is_short=is_short)
            ids = 2 * is_short  # Only the headers show whether such a folder has two logs.
            self.assertEqual(self.read(), expected(0, 2 * count + 1))
            for offset in harness.rng(self).sample(range(2 * count), 5):
                for flags, most in ((["--from", str(offset)], 2), (["--since", at(offset)], 18)):
                    traced = harness.Place(["strace", "-e", "trace=openat", "-o", self.path("t")])
                    done = thole("archive", "read", self.archive, *flags, "--count", "1",
                                 place=traced, env={**os.environ, "ASAN_OPTIONS": "detect_leaks=0"})
                    self.assertEqual(done.stdout, f"{offset}\n", done.stderr)
                    self.assertLessEqual(pathlib.Path(self.path("t")).read_text().count(".bak"),
                                         most + ids)
            for piece in pieces(self.archive):
                piece.unlink()


@harness.part("ci")
class Overlaps(Made):
    """A bucket gets the pieces of several archivers, in any order."""

    def assert_whole(self, end):
        for first in range(end):
            self.assertEqual(self.read("--from", first), expected(first, end))
            self.assertEqual(self.read("--since", at(first)), expected(first, end))
        self.verify(0)

    def test_pieces_within_another_hide_none_of_its_records(self):
        for is_short in (False, True):
            for first, end in (0, 2), (1, 6), (2, 3), (3, 5), (5, 9), (6, 8):
                self.put(first, f"{2030 - first}-01-01", end=end, is_short=is_short)
            self.assert_whole(9)
            shutil.rmtree(self.archive)

    def test_long_names_continue_and_overlap_short_ones(self):
        for first, end, is_short in (0, 3, True), (2, 6, False), (3, 4, True), (4, 8, True):
            self.put(first, end=end, is_short=is_short)
            self.assertEqual(self.read("--from", 3), expected(3, max(end, first + 3)))
        self.assert_whole(8)

    def test_a_piece_within_another_is_compared_and_its_damage_fails_only_the_check(self):
        self.put(0, end=8)
        self.put(1, end=7)
        inner = self.put(2, fork=4)
        self.verify(1, "another history", inner.name)
        for damaged in (b"", inner.read_bytes()[:100]):
            inner.write_bytes(damaged)
            self.assertEqual(self.read(), expected(0, 8))
            self.verify(1, inner.name)

    def test_a_folder_with_two_histories_gives_no_record(self):
        for old, new in ((False, {"cluster_id": 2}), (False, {"log": 2}), (True, {"cluster_id": 2}),
                         (True, {"cluster_id": 2, "is_short": True})):
            for first, end in (4, 12), (5, 6), (7, 9):
                self.make(3, is_short=old)
                self.put(first, "2027-01-02", end=end, fork=4, **new)
                for flags in ([], ["--from", 5], ["--before", 2], ["--since", at(6)]):
                    self.assertEqual(self.read(*flags, code=1, says=["another history"]), [])
                self.verify(1, "another history")
                shutil.rmtree(self.archive)

    def test_a_log_that_begins_with_the_last_batch_of_another_may_be_the_older_one(self):
        self.put(0, end=5, cluster_id=2)
        self.put(4, end=9, fork=5)
        self.assertEqual(self.read(code=1, says=["another history"]), [])
        self.verify(1, "another history")

    def test_short_names_of_a_cluster_that_was_formatted_anew_give_no_record(self):
        for short, long in ((0, 4), 2), ((0, 2), 3), ((2,), 1), ((2,), 2):
            for first in short:
                self.put(first, fork=0, is_short=True)
            self.put(long, end=9)
            self.assertEqual(self.read("--count", 1, code=1, says=["another history"]), [])
            shutil.rmtree(self.archive)

    def test_a_log_of_one_batch_may_be_a_restore_of_the_longer_one(self):
        self.put(0, end=5)
        self.put(0, end=1, cluster_id=2)
        self.assertEqual(self.read(code=1, says=["another history"]), [])


@harness.part("ci")
class Links(Made):
    """The old log has the offsets 0 to 9, and a restore has discarded those from 4 on."""

    def setUp(self):
        self.put(0, end=10, fork=4, folder="old")

    def assert_no_record(self, *sources):
        for flags in ([], ["--from", 4, "--count", 1], ["--before", 2], ["--until", at(5)],
                      ["--since", at(4)], ["--before", 5, "--output", "cut.bak"]):
            self.assertEqual(self.read(*flags, sources=sources, code=1,
                                       says=["another history", sources[0]]), [])
        self.assertFalse(os.path.exists(self.path("cut.bak")))

    def test_sources_whose_link_is_not_proven_give_no_record(self):
        for first in (6, 10, 12):
            for more in ({"cluster_id": 2}, {"log": 2}):
                self.put(first, folder="new", **more)
                self.assert_no_record("old", "new")
                for flags in (["--from", first + 1], ["--since", at(first + 1)]):
                    self.assertEqual(self.read(*flags, sources=["old", "new"]),
                                     expected(first + 1, first + 3))
                shutil.rmtree(self.path("new"))

    def test_sources_that_share_no_record_must_both_name_their_log(self):
        new = self.put(10, folder="new")
        self.assertEqual(len(self.read(sources=["old", "new"])), 13)
        new.rename(self.path("new.bak"))
        self.assert_no_record("old", "new.bak")
        self.put(10, folder="new", is_short=True)
        self.assert_no_record("old", "new")
        self.put(3, folder="shared", is_short=True, end=12)
        self.assertEqual(self.read(sources=["old", "shared"]), expected(0, 12))

    def test_the_times_show_which_of_two_histories_is_the_newer(self):
        self.put(0, end=6, fork=4, delay_s=100, cluster_id=2, folder="new")
        wanted = expected(0, 4) + [b"4!", b"5!"]
        for first in (0, 2, 7):  # The oldest pieces expire.
            shutil.rmtree(self.path("old"))
            self.put(first, end=10, folder="old")
            self.assert_no_record("new", "old")
            self.assertEqual(self.read("--from", 8, sources=["new", "old"], code=1), [])
            self.assertEqual(self.read(sources=["old", "new"]), wanted)

    def test_a_source_that_is_not_used_must_be_older_than_the_records_that_it_lacks(self):
        old, = pieces(self.path("old"))
        other = self.put(0, end=4, cluster_id=2, folder="other")
        for old_s, other_s, is_older in (20, 30, False), (-9, -5, False), (20, 3, True):
            os.utime(old, (0, EPOCH_S + old_s))
            os.utime(other, (0, EPOCH_S + other_s))
            if is_older:
                self.assertEqual(len(self.read(sources=["other", "old"])), 10)
                self.assert_no_record("old", "other")
            else:
                self.assert_no_record("other", "old")
                self.assertEqual(self.read(sources=["old", "other"]), expected(0, 4))

    def test_only_the_times_of_files_order_the_logs_of_an_older_restore(self):
        new = self.put(0, end=4, cluster_id=2, folder="new")
        old = self.put(2, end=10, fork=4, folder="late")
        os.utime(old, (0, EPOCH_S + 20))
        os.utime(new, (0, EPOCH_S + 30))
        self.assert_no_record("new", "late")
        self.assertEqual(self.read(sources=["late", "new"]), expected(0, 4))

    def test_every_link_is_proven_before_the_first_record(self):
        self.put(2, end=9, fork=5, cluster_id=2, folder="second")
        self.put(7, cluster_id=3, folder="third")
        self.assertEqual(self.read("--count", 1, sources=["old", "second", "third"], code=1,
                                   says=["second has another history"]), [])
        self.put(4, end=8, cluster_id=3, folder="third")
        self.assertEqual(self.read(sources=["old", "second", "third"]), expected(0, 10))

    def test_a_common_record_after_a_gap_proves_the_link(self):
        for first in (0, 3):
            self.put(first, end=first + 1, folder="gaps")
        self.put(2, end=6, cluster_id=2, folder="new")
        self.assertEqual(self.read("--before", 1, sources=["gaps", "new"]), expected(0, 1))
        self.read(sources=["gaps", "new"], code=1, says=["1 to before 2"])

    def test_a_log_that_was_empty_at_the_end_of_the_old_one_may_have_replaced_its_records(self):
        self.put(10, end=10, cluster_id=2, folder="new")
        self.put(10, cluster_id=2, folder="new")
        self.assert_no_record("old", "new")
        self.assertEqual(self.read("--from", 10, sources=["old", "new"]), expected(10, 13))

    def test_a_source_that_the_range_does_not_need_may_lack_the_group(self):
        os.mkdir(self.path("empty"))
        self.assertEqual(self.read("--before", 2, sources=["empty", "old"]), expected(0, 2))


@harness.part("ci")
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

    @harness.part("ci")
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

    @harness.unsanitized("Python loads the plain library")
    def test_the_state_machine_of_the_manual_rebuilds_from_a_pipe(self):
        made = self.one_node()
        made.append([b"text", b"\xff"])
        self.write(made)
        made.append([b"later"])
        page = pathlib.Path(harness.REPOSITORY, "docs", "operating", "archive.md").read_text()
        (command, program), = re.findall(r"(?s)```python\n# thole (.*?) \|.*?\n(.*?)```", page)
        piped = thole(*command.replace("read archive", "read .").split(), cwd=self.archive).stdout
        program = ("import base64, json, sys, thole\n"
                   f"apply, log = print, thole.Client(sys.argv[1])\n{program}")
        for wanted in ("b'text'\nb'\\xff'\nb'later'\n", None):
            done = thole("-c", program, made.path, program=sys.executable, input=piped,
                         env={**os.environ, "PYTHONPATH": library.PYTHON_PATH})
            self.assertEqual(done.stdout if done.returncode == 0 else None, wanted, done.stderr)
            if wanted:
                self.reformat(made)
                made.append([b"text", b"\xff", b"later"])

    @harness.part("ci")
    def test_records_that_are_in_neither_place_fail_the_read(self):
        made, all_lines = self.trimmed()
        self.write(made, "--no-hold")
        made.append(lines(6000))
        self.wait_trimmed(made, 8000)
        done = thole("read", "-c", made.path, "--archive", self.archive, text=False)
        self.assert_exit(done, 1, b"offset 7000 to before")
        self.assertEqual(done.stdout.splitlines(), all_lines)
        pieces(self.archive)[0].unlink()
        self.assertEqual(made.read("--archive", self.archive, "--from", 5, code=1), [])
        since = ("--archive", self.archive, "--since", "1h", "--count", 1)
        self.assertEqual(made.read(*since, code=1), [])
        self.assertEqual(made.read(*since, "--accept-trimmed"), [all_lines[999]])
        made.read("--archive", self.path("mistyped"), "--from", 12999, code=3)

    @harness.part("ci")
    def test_an_archive_of_another_history_gives_no_record(self):
        made, _ = self.trimmed()
        self.read("--before", 10, "--output", "named.bak")
        self.assertEqual(len(made.read("--archive", self.path("named.bak"), "--count", 10)), 10)
        self.reformat(made)
        made.append(lines(6000))
        self.wait_trimmed(made, 1000)
        for source in (self.archive, self.path("named.bak")):
            self.assertEqual(made.read("--archive", source, code=1), [])
        other = renamed(self.cluster(1, groups=1, **RETENTION))
        other.format()
        other.start()
        other.append(lines(13000))
        self.wait_trimmed(other, 7000)
        self.assertEqual(other.read("--archive", self.archive, "--count", 1, code=1), [])


if __name__ == "__main__":
    harness.main()
