"""An archive across restores, recoveries and a new format."""
import os
import pathlib
import shutil

import harness
from harness import archive, cluster, thole
from harness.archive import RETENTION, extent, lines, pieces
from harness.records import NEW_ID, renamed


class History(archive.Case):
    def assert_refused(self, made, *says):
        before = pieces(self.archive)
        self.write(made, "--accept-gap", "--then", "touch ran", code=1,
                   says=["another history", *says])
        self.assertEqual((pieces(self.archive), self.position(made)), (before, None))
        self.assertFalse(os.path.exists(self.path("ran")))

    def restore(self, **more):
        new = renamed(self.cluster(1, **{"groups": 1, **more}))
        self.assert_exit(thole("restore", "-c", new.path, self.path("cut.bak")), 0)
        new.start()
        return new

    def assert_service_refused(self, made, *flags):
        self.assertEqual(self.warnings(made), set())
        for _ in range(2):
            self.write(made, "--every", "1h", *flags, code=1, says=["new folder"])
            self.assertEqual(self.warnings(made), {"archive_refused"})

    def test_a_refusal_holds_the_restored_records_that_link_a_new_folder(self):
        made = self.one_node()
        self.fill(made, 2)
        self.assert_exit(thole("backup", "-c", made.path, "--output", self.path("cut.bak")), 0)
        new = self.restore()
        new.wait_healthy()
        self.assert_service_refused(new)
        self.assertEqual([self.position(new, name) for name in ("archive", "refused:archive")],
                         [2000, 0])

    def test_a_cluster_that_was_formatted_anew_is_refused_at_any_length(self):
        made = self.one_node(**RETENTION)
        expected = self.fill(made, 1)
        self.reformat(made)
        self.assert_refused(made, "it is of log")
        archive.shorten_names(self.archive)
        self.assert_refused(made, "ends at 0")
        made.append(expected)
        self.assert_refused(made, "offset 999")
        made.append(lines(6000))
        self.wait_trimmed(made, 1000)
        self.assert_refused(made)

    def test_a_running_archiver_notices_a_cluster_that_was_formatted_anew(self):
        made = self.one_node()
        made.append(["a", "b"])
        process = self.archiver(made)
        self.wait_position(made, 2)
        self.reformat(made)
        made.append(["a", "b", "c"])
        self.assertEqual(self.finished(process).returncode, 1)
        self.assertEqual(self.read(), [b"a", b"b"])

    def test_a_restored_cluster_gets_a_new_folder_and_both_are_read_in_order(self):
        made = self.one_node()
        made.append(["a", "b", "c", "lost"])
        self.write(made)
        self.read("--from", 1, "--before", 3, "--output", "cut.bak")
        new = self.restore()
        new.append(["d", "e"])
        self.assert_refused(new, NEW_ID)
        self.write(new, folder=self.path("new"))
        self.assertEqual(b"".join(self.read(sources=[self.archive, "new"])), b"abcde")
        self.assertEqual(b"".join(new.read("--archive", self.archive)), b"abcde")
        self.read("--from", 3, "--output", "late.bak", sources=["new"])
        self.assertEqual(self.read(sources=[self.archive, "late.bak"], code=1,
                                   says=["another history"]), [])

    def test_the_order_of_restores_needs_no_new_record_and_no_time_of_a_file(self):
        """Each folder begins before the one that it replaces, which has discarded records."""
        made = self.one_node(groups=2)
        made.append(["a", "b", "c"], "--group", 1)
        self.assert_exit(thole("backup", "-c", made.path, "-o", self.path("cut.bak")), 0)
        for turn in range(2):
            made.append(["discarded"], "--group", 1)
            self.write(made, folder=f"whole{turn}")
            self.read("--group", 1, "--from", 1, "--output", "old.bak", "--replace",
                      sources=[f"whole{turn}"])
            made = self.restore(groups=2)
            self.write(made, folder=f"new{turn}")
            for old_s in (0, 2**32):
                os.utime(self.path("old.bak"), (0, old_s))
                for old in ("old.bak", f"whole{turn}"):
                    self.assertEqual(self.read("--group", 1, sources=[old, f"new{turn}"]),
                                     [b"a", b"b", b"c"])
                    self.assertEqual(self.read("--group", 1, sources=[f"new{turn}", old], code=1,
                                               says=["oldest"]), [])

    def test_a_downloaded_folder_that_ends_before_the_restore_comes_first(self):
        made = self.one_node()
        made.append(["a", "b"])
        self.write(made)
        made.append(["c"])
        self.assert_exit(thole("backup", "-c", made.path, "-o", self.path("cut.bak")), 0)
        self.write(self.restore(), folder="new")
        shutil.copytree(self.archive, self.path("fetched"), copy_function=shutil.copy)
        self.assertEqual(self.read(sources=["fetched", "new"]), [b"a", b"b", b"c"])
        self.assertEqual(self.read(sources=["new", "fetched"], code=1, says=["oldest"]), [])

    def test_a_recovery_that_lacks_archived_records_replaces_them_in_a_read(self):
        made = self.one_node()
        made.append(["a", "b"], "--session", "orders")
        self.write(made)
        made.stop()
        shutil.copytree(made[1].data, self.path("survivor"))
        made.start()
        made.append(["lost", "too"])
        self.write(made)
        new = renamed(self.cluster(1, groups=1))
        self.assert_exit(thole("recover", "-c", new.path, "survivor", cwd=self.folder), 0)
        self.assertEqual(self.read(sources=["recovered.bak"]), [b"a", b"b"])
        self.read("--output", "cut.bak", sources=["recovered.bak"])
        self.assertNotIn(b"orders", pathlib.Path(self.path("cut.bak")).read_bytes())
        new.start()
        new.append(["c", "d", "e"])
        self.write(new, code=1, says=["another history"])
        self.write(new, folder="new")
        self.assertEqual(b"".join(self.read(sources=[self.archive, "new"])), b"abcde")

    @harness.part("default")
    def test_a_recovered_cluster_keeps_its_position_and_warns_until_it_has_a_new_folder(self):
        made = self.one_node()
        made.append(["a", "b"], "--session", "orders", "--first", 1)
        self.write(made)
        made.stop()
        new = renamed(self.cluster(1, groups=1))
        self.assert_exit(thole("recover", "-c", new.path, made[1].data, cwd=self.folder), 0)
        new.start()
        self.assert_service_refused(new)
        self.write(new, folder="new")
        self.assertEqual([extent(piece) for piece in pieces(self.path("new"))], [(0, 2)])
        self.assertEqual(self.warnings(new), set())
        self.assertEqual(new.append(["a", "b", "c"], "--session", "orders", "--first", 1),
                         [0, 1, 2])
        self.write(new, folder="new")
        self.assertEqual(self.read(sources=[self.archive, "new"]), [b"a", b"b", b"c"])

    def test_a_cluster_with_fewer_groups_than_the_folder_warns_too(self):
        self.write(self.one_node(groups=2))
        new = renamed(self.cluster(1, groups=1))
        new.format()
        new.start()
        self.assert_service_refused(new)

    def test_the_warning_does_not_pass_for_the_position_of_a_log_with_the_old_id(self):
        made = self.one_node()
        os.mkdir(self.path("moved"))
        made.append(["a"])
        self.write(made, "--then", "mv -t moved")
        archive.shorten_names(self.archive)
        self.reformat(made)
        made.append(["other", "records"])
        self.assert_service_refused(made, "--then", "mv -t moved")

    def test_a_folder_without_pieces_knows_its_log_until_it_is_cleared(self):
        made = self.one_node()
        made.append(["a"])
        self.write(made, "--then", "rm")
        self.reformat(made)
        made.append(["other", "records"])
        self.assert_exit(thole("position", "-c", made.path, "archive", "1"), 0)
        self.assert_service_refused(made, "--then", "rm")
        for day in pathlib.Path(self.archive).glob("[0-9]*"):
            day.rmdir()
        for _ in range(2):
            self.write(made)
        self.assertEqual(self.read(), made.read())

    def test_a_new_folder_that_begins_late_is_loud_and_brings_back_no_discarded_record(self):
        made = self.one_node()
        made.append(["kept"])
        made.append(["discarded"] * 7000)
        self.write(made)
        self.read("--before", 1, "--output", "cut.bak")
        new = self.restore(**RETENTION)
        self.assert_service_refused(new, "--no-hold")
        new.append(lines(5000))
        self.wait_trimmed(new, 1000)
        self.write(new, folder="new", code=1, says=["offset 0 to before"])
        self.write(new, "--accept-gap", folder="new")
        self.assertEqual(self.warnings(new), set())
        self.assertEqual(self.read(sources=[self.archive, "new"], code=1), [])
        for sources in ([self.archive], [self.archive, self.path("new")]):
            for flags in ([], ["--from", 1, "--count", 1]):
                self.assertEqual(new.read(*(f"--archive={one}" for one in sources), *flags, code=1),
                                 [])

    def test_a_new_folder_links_an_old_one_to_a_log_that_has_left_both_behind(self):
        made = self.one_node()
        made.append(["a", "b", "discarded"])
        self.write(made)
        self.read("--from", 1, "--before", 2, "--output", "cut.bak")
        new = self.restore(**RETENTION)
        self.write(new, "--no-hold", folder="new")
        new.append(lines(4000))
        self.wait_trimmed(new, 2)
        self.assertEqual(new.read("--archive", self.archive, "--archive", self.path("new"),
                                  "--count", 2), [b"a", b"b"])

    def test_a_source_without_a_trimmed_record_needs_no_link_to_the_log(self):
        made = self.one_node()
        made.append(["a", "b", "discarded"])
        self.write(made)
        self.read("--from", 2, "--output", "late.bak")
        self.read("--from", 1, "--before", 2, "--output", "cut.bak")
        new = self.restore()
        new.append(["c"])
        late = f"--archive={self.path('late.bak')}"
        self.assertEqual(new.read("--archive", self.archive, late), [b"a", b"b", b"c"])
        self.assertEqual(new.read(late), [b"b", b"c"])
        self.assert_exit(thole("read", "-c", new.path, late, "--from", "0"), 1, "not in the arch")
        self.assertEqual(new.read(late, "--since", "1h", code=1), [])
        self.assertEqual(new.read(late, "--since", "1h", "--accept-trimmed"), [b"b", b"c"])

    def test_a_lost_volume_joins_a_log_that_was_restored_from_a_later_offset(self):
        made = self.one_node()
        made.append(["a", "b", "c"])
        self.write(made)
        self.read("--from", 1, "--output", "cut.bak")
        new = renamed(self.cluster(3, groups=1, raft=cluster.HASTY))
        self.assert_exit(thole("restore", "-c", new.path, self.path("cut.bak")), 0)
        new.start()
        new.wait_healthy()
        new[3].kill()
        shutil.rmtree(new[3].data)
        new[3].format()
        new[3].start()
        self.assert_exit(thole("member", "join", "3", "-c", new.path, "--timeout", "1min"), 0)
        new[3].kill()
        self.assert_exit(thole("log", "verify", new[3].data), 0)
        new[3].start()
        self.assertEqual(new.read("--node", 3, "--linearizable", offsets=True),
                         [(1, b"b"), (2, b"c")])

    def test_a_group_that_is_quiet_in_the_period_of_a_cut_keeps_its_history(self):
        made = self.one_node(groups=2)
        made.group(1).append(["old"])
        made.group(1).append(["last", "batch"], "--atomic")
        for line in ("older", "good", "bad"):
            made.group(0).append([line])
        made.group(1).append(["discarded"])
        self.write(made)
        _, since, until = (one["time"] for one in self.records(made.group(0).read("--json")))
        self.read("--since", since, "--until", until, "--output", "cut.bak")
        self.assertEqual(extent(self.path("cut.bak.1")), (1, 3))
        new = self.restore(groups=2)
        new.append(["new"], "--group", 1)
        self.write(new, folder="new")
        wanted = [b"old", b"last", b"batch", b"new"]
        self.assertEqual(new.read("--group", 1, "--archive", self.archive), wanted)
        self.assertEqual(self.read("--group", 1, sources=[self.archive, "new"]), wanted)
        self.read("--until", since, "--output", "cut.bak", "--replace",
                  sources=[self.archive, "new"])  # Only group 0 ends in the old folder.
        again = renamed(self.cluster(1, groups=2), new="00000000000000c8")
        self.assert_exit(thole("restore", "-c", again.path, self.path("cut.bak")), 0)


if __name__ == "__main__":
    harness.main()
