"""`thole archive write`: its pieces, its position, --then, and groups."""
import os
import pathlib
import re
import resource
import shutil
import time

import harness
from harness import archive, manual, thole, wait_for
from harness.archive import RETENTION, UPLOAD, extent, lines, pieces
from harness.records import renamed


class Pieces(archive.Case):
    @harness.part("default")
    def test_each_run_copies_what_is_new_and_stores_the_position(self):
        made = self.one_node()
        self.write(made)
        self.assertEqual((pieces(self.archive), self.position(made)), ([], 0))
        for batch in (["a"], ["b", "c"], [], ["d", "e", "f"], ["g"]):
            made.append(batch, "--atomic")
            self.write(made)
        self.assertEqual([extent(piece) for piece in pieces(self.archive)],
                         [(0, 1), (1, 3), (3, 6), (6, 7)])
        made.append(["h", "i"])
        self.write(made)
        made.append(["j"])
        self.write(made)
        self.assertEqual(self.position(made), 10)
        self.assertEqual(self.records(self.read("--json")), self.records(made.read("--json")))
        self.assert_exit(thole("backup", "--verify", self.archive), 0)

    @harness.part("ci")
    def test_a_piece_ends_at_its_size_and_begins_with_the_batch_before(self):
        made = self.one_node()
        made.append(lines(5))
        for _ in range(3):
            made.append(lines(4), "--atomic")
        self.write(made, "--piece-size", "3 KiB")
        self.assertEqual([extent(piece) for piece in pieces(self.archive)],
                         [(0, 3), (2, 5), (4, 9), (5, 13), (9, 17)])
        self.assertEqual(self.read(), made.read())

    def test_many_small_pieces_do_not_fill_the_log_with_positions(self):
        made = self.one_node(size="16MiB")
        made.append(["a"] * 300)
        first, began = made.status()["nodes"][0]["commit_index"], time.monotonic()
        self.write(made, "--piece-size", "1", "--then", "true")
        allowed = 3 + 10 * (time.monotonic() - began)
        self.assertLessEqual(made.status()["nodes"][0]["commit_index"] - first, allowed)
        self.assertEqual((len(pieces(self.archive)), self.position(made)), (300, 300))

    def test_large_batches_are_archived_whole(self):
        made = self.one_node(size="32MiB")
        for _ in range(3):
            made.append([b"x" * 900000, b"y" * 200000], "--atomic")
            self.write(made)
        self.assertEqual(self.records(self.read("--json")), self.records(made.read("--json")))

    @harness.part("ci")
    def test_a_second_archiver_is_refused_even_if_all_files_were_deleted(self):
        made = self.one_node()
        made.append(["a"])
        self.archiver(made)
        self.wait_position(made, 1)
        for entry in pathlib.Path(self.archive).iterdir():
            shutil.rmtree(entry)
        self.write(made, "--position", "other", code=3, says=["another archiver"])

    def test_the_manuals_rules_delete_old_pieces_beside_an_archiver_also_after_a_restore(self):
        harness.need_programs("systemd-tmpfiles")
        rules = re.findall(r"(?m)^e .*\n", manual.recipe("operating/three-machines.md", "tmpfiles"))
        later, = re.findall("FOLDER=(.*)", manual.recipe("operating/archive.md", "folder.conf"))
        conf = pathlib.Path(self.path("rules.conf"))
        conf.write_text("".join(rules).replace("/var/lib", self.folder), "utf-8")
        made = self.one_node()
        for folder in self.path("thole-archive"), later.replace("/var/lib", self.folder):
            process = self.archiver(made, folder=folder)
            for _ in range(2):
                self.wait_position(made, made.append(["a", "b"])[-1] + 1)
            *old, newest = sorted(pathlib.Path(folder).glob("[0-9]*/*.bak"))
            for piece in old:
                os.utime(piece, (0, 1))
            self.assert_exit(thole("--clean", str(conf), program="systemd-tmpfiles"), 0)
            self.assertEqual(list(pathlib.Path(folder).glob("[0-9]*/*.bak")), [newest])
            self.assertIsNone(process.poll())
            process.kill()
            process.wait()

    def test_an_archiver_ends_when_its_folder_is_replaced(self):
        made = self.one_node()
        process = self.archiver(made)
        self.wait_position(made, 0)
        os.rename(self.archive, self.path("moved"))
        self.assertEqual(self.finished(process).returncode, 1)

    @harness.part("ci")
    def test_a_new_folder_begins_at_the_start_of_the_log_whatever_the_position(self):
        made = self.one_node()
        made.append(lines(2200))
        self.write(made, folder="lost")
        self.assert_exit(thole("trim", "-c", made.path, "--before", "1500"), 0)
        made.append(["later"])
        self.write(made, "--then", "false", code=1)
        self.assertEqual((self.read(), self.position(made)), (made.read(), self.log_start(made)))

    @harness.part("ci")
    def test_a_fifo_blocks_no_archiver(self):
        made = self.one_node()
        made.append(["a"])
        self.write(made)
        os.mkfifo(os.path.join(self.archive, ".progress.0"))
        self.write(made, "--then", "true", code=3, says=[".progress.0"])
        os.unlink(os.path.join(self.archive, ".progress.0"))
        piece, = pieces(self.archive)
        piece.unlink()
        os.mkfifo(piece)
        self.write(made, code=1, says=[piece.name])

    @harness.part("ci")
    def test_short_names_are_continued(self):
        made = self.one_node()
        for turn in range(4):
            made.append(["a", "b"])
            self.write(made, "--then", UPLOAD)
            if turn % 2 == 0:
                archive.shorten_names(self.archive)
        self.assertEqual([extent(piece) for piece in pieces(self.archive)],
                         [(0, 2), (1, 4), (3, 6), (5, 8)])
        self.assertEqual((self.read(), len(self.uploaded())), (made.read(), 4))

    @harness.part("ci")
    def test_the_position_returns_when_the_newest_piece_is_lost(self):
        made = self.one_node()
        expected = self.fill(made, 2)
        newest = pieces(self.archive)[-1]
        newest.write_bytes(newest.read_bytes()[:-1])
        self.write(made, code=1, says=[newest.name, "damaged"])
        newest.unlink()
        self.write(made, "--then", "false", code=1)
        self.assertEqual(self.position(made), 1000)
        self.assertEqual(self.read(), expected)

    @harness.part("ci")
    def test_a_full_disk_leaves_whole_pieces_and_the_archiver_goes_on_after_it(self):
        made = self.one_node()
        expected = self.fill(made, 1)
        process = self.archiver(made, restore_signals=False)  # Python ignores SIGXFSZ.
        resource.prlimit(process.pid, resource.RLIMIT_FSIZE, (100000, resource.RLIM_INFINITY))
        expected += [b"x" * 200000]
        made.append(expected[-1:])
        wait_for(lambda: "cannot write" in self.said(), "a write has failed", self.said)
        self.assertEqual((self.position(made), self.read()), (1000, expected[:1000]))
        resource.prlimit(process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        self.wait_position(made, 1001)
        self.assertEqual(self.read(), expected)

    def test_a_log_that_has_no_room_for_other_positions_is_archived_too(self):
        made = self.one_node()
        thole("append", "-c", made.path, input=b"\n".join(lines(9000)), text=False)
        for offset in range(1, 1000):
            if thole("position", "-c", made.path, "other", str(offset)).returncode != 0:
                break
        self.write(made)
        self.assertEqual((self.read(), self.position(made)), (made.read(), len(made.read())))

    def test_an_archiver_outlasts_an_outage_also_at_its_start(self):
        made = self.one_node()
        made.append(["a"])
        made.stop()
        self.write(made, "--timeout", "200ms", code=4)
        self.archiver(made, "--timeout", "1s")
        wait_for(lambda: "Retrying" in self.said(), "the archiver has failed")
        made.start()
        self.wait_position(made, 1)


class Then(archive.Case):
    def test_the_command_gets_the_path_as_an_argument_in_each_spelling(self):
        made = self.one_node()
        script = pathlib.Path(self.path("my upload"))
        script.write_text('#!/bin/sh\ntest $# = 1 && cp "$1" copies\n', encoding="ascii")
        script.chmod(0o755)
        os.mkdir(self.path("copies"))
        for command in ("cp -t copies\n", 'cp "$1" copies', str(script), "'./my upload'",
                        """sh -c 'cp "$1" copies' sh""", 'sh -c "cp \\"\\$1\\" copies" sh',
                        """: "it's"; cp "${1}" copies""", 'cp "$*" copies',
                        "cp -t copies; # It's not $1.\n", "# First:\n: '#' a#b; cp -t copies"):
            made.append(["a", "b"])
            self.write(made, "--then", command)
        self.assertEqual(self.read(sources=["copies/"]), made.read())
        self.write(made, "--then", " ", code=2)
        made.append(["c"])
        self.write(made, "--then", "# cp -t copies", code=1, says=["--then has failed"])

    @harness.part("ci")
    def test_pieces_go_on_while_the_command_fails_and_the_position_waits(self):
        made = self.one_node()
        down = pathlib.Path(self.path("down"))
        down.touch()
        for turn in range(1, 4):
            process = self.archiver(made, "--then", UPLOAD)
            made.append(["a", "b"])
            wait_for(lambda end=2 * turn: end in [extent(one)[1] for one in pieces(self.archive)],
                     "there is a further piece", self.said)
            wait_for(lambda: "--then has failed" in self.said(), "the archiver reports it")
            self.assertEqual(self.position(made), 0)
            if turn < 3:
                process.kill()
                process.wait()
        down.unlink()
        self.wait_position(made, 6)
        self.assertEqual(self.uploaded(), [str(piece) for piece in pieces(self.archive)])

    def test_pieces_go_on_while_the_command_hangs(self):
        made = self.one_node()
        made.append(["a", "b"])
        self.archiver(made, "--then", "touch began; exec tail -f /dev/null")
        wait_for(lambda: os.path.exists(self.path("began")), "the command runs", self.said)
        made.append(["c"])
        wait_for(lambda: len(pieces(self.archive)) == 2, "there is a second piece", self.said)
        self.assertEqual(self.position(made), 0)

    @harness.part("ci")
    def test_a_piece_that_is_deleted_before_its_command_is_copied_again(self):
        made = self.one_node()
        expected = self.fill(made, 1)
        for _ in range(3):
            expected += [b"a", b"b"]
            made.append(expected[-2:])
            self.write(made, "--then", "false", code=1, says=["--then has failed"])
        pieces(self.archive)[2].unlink()
        self.write(made, "--then", UPLOAD)
        self.assertEqual(self.read(sources=self.uploaded()), expected[999:])

    @harness.part("ci")
    def test_records_that_neither_a_piece_nor_the_log_has_are_a_gap(self):
        made = self.one_node(**RETENTION)
        for _ in range(6):
            made.append(lines(1000))
            self.write(made, "--then", "false", "--no-hold", code=1)
        self.wait_trimmed(made, 0)
        pieces(self.archive)[0].unlink()
        self.write(made, "--then", UPLOAD, code=1)
        self.assertEqual(self.warnings(made), {"archive_gap"})
        self.assertEqual((self.position(made), len(self.uploaded())), (6000, 5))

    @harness.part("ci")
    def test_another_client_that_moves_the_position_cancels_no_command(self):
        made = self.one_node()
        down = pathlib.Path(self.path("down"))
        down.touch()
        for turn, flags in enumerate((["--then", "true"], [])):
            made.append(["a", "b"])
            self.write(made, "--then", UPLOAD, code=1)
            self.write(made, *flags, folder=self.archive if turn else "by hand")
            self.assertEqual(self.position(made), 2 * turn + 2)
        self.archiver(made, "--then", UPLOAD)
        self.wait_position(made, 0)
        self.assert_exit(thole("position", "-c", made.path, "archive", "4"), 0)
        self.wait_position(made, 0)
        down.unlink()
        self.wait_position(made, 4)
        self.assertEqual(self.read(sources=self.uploaded()), made.read())

    @harness.part("ci")
    def test_a_folder_without_a_first_piece_knows_what_the_command_lacks(self):
        made = self.one_node()
        self.write(made, "--then", UPLOAD)
        made.append(["a", "b"])
        self.write(made, folder="by hand")
        self.write(made, "--then", UPLOAD)
        self.assertEqual(self.read(sources=self.uploaded()), made.read())

    @harness.part("ci")
    def test_progress_and_position_replace_each_other_and_a_damaged_progress_is_named(self):
        made = self.one_node()
        made.append(["a"])
        self.write(made, "--then", UPLOAD)
        self.assert_exit(thole("position", "-c", made.path, "archive", "--forget"), 0)
        self.write(made, "--then", UPLOAD)
        progress = pathlib.Path(self.archive, ".progress.0")
        progress.write_bytes(progress.read_bytes()[:-5])
        self.write(made, "--then", UPLOAD, code=1, says=[progress.name])
        progress.unlink()
        self.write(made, "--then", UPLOAD)
        self.assertEqual(len(self.uploaded()), 1)

    @harness.part("ci")
    def test_late_uploads_of_another_folder_replace_no_piece(self):
        made = self.one_node()
        os.mkdir(self.path("bucket"))
        made.append(["a", "b"])
        self.write(made, "--then", "cp -t bucket")
        made.append(["c"])
        self.write(made, "--then", "false", code=1)
        made.append(["d", "e"])
        os.mkdir(self.path("moved"))
        shutil.copy(os.path.join(self.archive, ".progress.0"), self.path("moved"))
        self.write(made, "--then", "cp -t bucket", folder="moved")
        for piece in pieces(self.archive):
            shutil.copy(piece, self.path("bucket"))
        self.assertEqual([extent(piece) for piece in pieces(self.path("bucket"))],
                         [(0, 2), (1, 3), (1, 5)])
        self.assertEqual(self.read(sources=["bucket"]), made.read())

    @harness.part("ci")
    def test_a_command_may_move_the_pieces_away(self):
        made = self.one_node()
        os.mkdir(self.path("moved"))
        expected = self.fill(made, 3, "--then", "mv -n -t moved")
        self.assertEqual(self.read(sources=["moved"]), expected)
        self.reformat(made)
        made.append(["other"])
        self.write(made, "--then", "mv -t moved", code=1, says=["another history"])


class Groups(archive.Case):
    def test_all_groups_are_archived_and_restored_also_one_without_records(self):
        made = self.one_node(groups=3)
        os.mkdir(self.path("copies"))
        made.group(0).append(["zero"])
        made.group(2).append(["two", "more"])
        self.write(made, "--then", "cp -t copies")
        self.assertEqual([self.position(group) for group in made.groups], [1, 0, 2])
        self.assertEqual([self.read("--group", group, sources=["copies"]) for group in range(3)],
                         [[b"zero"], [], [b"two", b"more"]])
        self.read(code=2, says=["--group"])
        self.read("--before", 1, "--output", "cut.bak", code=2, says=["--group"])
        self.read("--until", "+1min", "--accept-trimmed", "--output", "cut.bak")
        self.assertEqual(self.read("--group", 2, sources=["cut.bak"]), [b"two", b"more"])
        new = renamed(self.cluster(1, groups=3))
        self.assert_exit(thole("restore", "-c", new.path, self.path("cut.bak")), 0)
        made.append(["keyed"], "--group-by", "key")
        made.group(1).append(["one"])
        self.write(made)
        self.assertEqual(self.read("--group-by", "key"), made.read("--group-by", "key"))
        self.assert_exit(thole("backup", "--verify", self.archive), 0)
        for piece in pathlib.Path(self.archive).rglob("*.2.bak"):
            piece.unlink()
        self.assert_exit(thole("backup", "--verify", self.archive), 1, "group 2")

    @harness.part("ci")
    def test_each_day_has_a_piece_of_a_quiet_group_so_that_older_days_may_be_deleted(self):
        made = self.one_node(groups=3)
        made.group(0).append(["zero"])
        made.group(1).append(["old"])
        made.group(1).append(["one", "more"], "--atomic")
        self.write(made, "--then", "true")
        for day in ("2020-01-01", "2020-01-02"):
            max(pathlib.Path(self.archive).iterdir()).rename(pathlib.Path(self.archive, day))
            self.write(made, "--then", UPLOAD)
            made_today = {str(piece) for piece in pieces(self.archive) if piece.parent.name > day}
            uploaded = pathlib.Path(self.path("uploaded"))
            self.assertEqual(len(made_today.intersection(uploaded.read_text().splitlines())), 3)
            uploaded.unlink()
        self.assertEqual(self.read("--group", 1), [b"old", b"one", b"more"])
        for day in ("2020-01-01", "2020-01-02"):
            shutil.rmtree(pathlib.Path(self.archive, day))
            self.assert_exit(thole("backup", "--verify", self.archive), 0)
        self.read("--until", "+1min", "--accept-trimmed", "--output", "cut.bak")
        self.assertEqual(extent(self.path("cut.bak.1")), (1, 3))
        self.read("--until", "1h", "--output", "early.bak", code=1, says=["before offset 1"])
        made.group(1).append(["new"])
        self.write(made)
        self.assertEqual(self.read("--group", 1, "--from", 2), [b"more", b"new"])

    @harness.part("ci")
    @harness.unsanitized("the sanitizer must be the first library")
    def test_a_wrong_clock_decides_no_day(self):
        made = self.one_node(groups=2)
        ahead = os.path.join(harness.BUILD, "tests", "cluster", "clock_ahead.so")
        self.assertTrue(os.path.exists(ahead))
        self.write(made, env={**os.environ, "LD_PRELOAD": ahead})
        made.group(0).append(["a"])
        day, = {record["time"][:10] for record in self.records(made.group(0).read("--json"))}
        self.assertLessEqual(max(piece.parent.name for piece in pieces(self.archive)), day)
        pieces(self.archive)[0].parent.rename(pathlib.Path(self.archive, "2999-01-01"))
        self.write(made)
        self.assertEqual(self.read("--group", 0, sources=[os.path.join(self.archive, day)]), [b"a"])

    @harness.part("ci")
    def test_a_new_group_joins_a_folder_whose_pieces_were_moved_away(self):
        os.mkdir(self.path("moved"))
        made = self.cluster(1, groups=2)
        config = pathlib.Path(made.path)
        whole = config.read_text()
        config.write_text(whole.replace("groups = 2", "groups = 1"))
        made.format()
        made[1].start()
        made.group(0).append(["zero"])
        self.write(made, "--then", "mv -t moved")
        made[1].stop()
        config.write_text(whole)
        made.format()
        made.start()
        made.group(1).append(["one"])
        self.write(made, "--then", "mv -t moved")
        self.assertEqual(self.read("--group", 1, sources=["moved"]), [b"one"])

    @harness.unsanitized("the leak detector does not work under strace")
    def test_each_message_of_a_group_is_one_write(self):
        harness.need_programs("strace")
        made = self.one_node(groups=2)
        traced = harness.Place(["strace", "-ff", "-s", "999", "-e", "trace=write", "-o", "trace"])
        self.write(made, "--then", "false", place=traced, code=1)
        writes = [text for trace in pathlib.Path(self.folder).glob("trace.*")
                  for text in re.findall(r'write\(2, "(.*)"', trace.read_text())]
        self.assertEqual([text[:5] + text[-2:] for text in writes], ["group\\n"] * 6)

    def test_a_file_that_lacks_groups_is_refused(self):
        made = self.one_node(groups=2)
        self.write(made.group(0), code=2, says=["2 groups"])

    def test_an_archiver_of_quiet_groups_ends_when_the_cluster_gains_one(self):
        made = self.cluster(1, groups=3)
        config = pathlib.Path(made.path)
        whole = config.read_text()
        config.write_text(whole.replace("groups = 3", "groups = 2"))
        made.format()
        made[1].start()
        process = self.archiver(made)
        wait_for(lambda: len(pieces(self.archive)) == 2, "both groups have a piece", self.said)
        made[1].stop()
        config.write_text(whole)
        made.format()
        made.start()
        self.assertEqual(self.finished(process).returncode, 2)
        made.group(2).append(["two"])
        self.write(made)
        self.assertEqual(self.read("--group", 2), [b"two"])

    @harness.part("ci")
    def test_further_groups_of_another_history_add_no_piece(self):
        made = self.one_node(groups=2)
        self.write(made)
        before = pieces(self.archive)
        same_id = self.one_node(groups=3)
        same_id.group(2).append(["other"])
        self.write(same_id, code=1, says=["another history"])
        self.assertEqual((pieces(self.archive), self.position(same_id.group(2))), (before, None))
        self.write(same_id, "--group", "2", folder="last")
        self.write(made, folder="last", code=2, says=["3 groups", "another history"])

    @harness.part("ci")
    def test_a_group_that_joins_the_archive_late_names_its_trimmed_records(self):
        made = self.one_node(groups=2, **RETENTION)
        self.write(made, "--group", "0")
        made.group(1).append(lines(6000))
        self.wait_trimmed(made.group(1), 0)
        self.write(made, code=1, says=["offset 0 to before"])
        self.assertEqual(self.position(made.group(1)), 6000)

    def test_a_failure_of_one_group_ends_the_archiver_after_the_others_are_copied(self):
        made = self.one_node(groups=2)
        self.write(made)
        made.group(0).append(["zero"])
        pathlib.Path(self.archive, ".progress.1").write_text("damaged", "ascii")
        self.assertEqual(self.finished(self.archiver(made)).returncode, 1)
        self.assertRegex(self.said(), r"group 1: .*\.progress\.1")
        self.assertEqual(self.read("--group", 0), [b"zero"])


if __name__ == "__main__":
    harness.main()
