"""A client's number of groups is checked against the cluster's, also while the cluster grows."""
import errno
import itertools
import pathlib
import subprocess

import harness
from harness import cluster, library, metrics, thole


def find_key(holds):
    """A key whose groups among two and among four are as wanted."""
    return next(key for key in map(str, itertools.count())
                if holds(library.thole.group_of_key(key, 2), library.thole.group_of_key(key, 4)))


class GroupCount(cluster.Light):
    def setUp(self):
        self.moving = find_key(lambda old, new: old != new)
        self.staying = find_key(lambda old, new: old == new)
        self.made = made = self.cluster(groups=4, raft=cluster.HASTY)
        self.files = {}
        for count in 1, 2, 4:
            self.files[count] = f"{made.path}.of{count}"
            text = pathlib.Path(made.path).read_text().replace("groups = 4", f"groups = {count}")
            pathlib.Path(self.files[count]).write_text(text)

    def start(self, count):
        self.made.path = self.files[count]
        self.made.format()
        self.made.start()
        self.assert_exit(thole("check", "--wait", "30s", "-c", self.made.path), 0)

    def assert_refused(self, count, right):
        by_key = [["append"], ["read"], ["tail"], ["position"], ["trim", "--before", "0"],
                  ["sessions"], ["leader", "transfer"], ["status"]]
        commands = [[*words, "--group-by", self.moving] for words in by_key]
        commands += [["append", "--group-by", self.staying], ["member", "remove", "3"]]
        if count > 1:
            commands += [["backup", "--output", self.path("saved")], ["upgrade", "--yes"],
                         ["leader", "show"], ["leader", "spread"], ["member", "list"]]
        commands = [[*words, "-c", self.files[count]] for words in commands]
        commands += [["lock", "-c", self.files[count], "--group-by", self.moving,
                      "x", "--", "true"]]
        for words in commands:
            with self.subTest(words):
                done = thole(*words, input="lost\n")
                self.assert_exit(done, 2, f"groups = {right}")
                self.assertEqual(done.stdout, "")

    def test_a_file_with_too_few_or_too_many_groups_is_refused(self):
        self.start(2)
        self.assert_refused(1, 2)
        self.assert_refused(4, 2)
        for count in 1, 4:
            self.made.append([b"by number"], "--group", 0, path=self.files[count])
        self.assertEqual(self.made.read(path=self.files[1]), [b"by number"] * 2)

    def test_the_file_of_one_group_never_passes_for_that_of_all(self):
        self.start(2)
        single = pathlib.Path(self.made.folder, "single.ini")
        text = thole("config", "-c", self.files[2], "--group", "1").stdout
        for edited in text, text.replace("[cluster]\n", "[cluster]\ngroups = 2\n"):
            single.write_text(edited)
            done = thole("append", "-c", str(single), "--group-by", "x", input="lost\n")
            self.assert_exit(done, 2, "the nodes' file")

    def test_watching_all_groups_ends_when_stdout_is_full(self):
        self.start(2)
        with open("/dev/full", "w", encoding="ascii") as full:
            watcher = self.background("status", "-c", self.files[2], "--watch", stdout=full)
        self.assertEqual(watcher.wait(harness.PATIENCE_S), 3)

    def test_the_library_refuses_every_request_with_a_wrong_number(self):
        self.start(2)
        calls = [lambda log: log.lock("x"), lambda log: list(log.read()),
                 lambda log: list(log.read(node=1)), lambda log: log.set_position("x", 0),
                 lambda log: log.status(harness.PATIENCE_S)]
        for call, settings in itertools.product(calls, [
                {"group": library.thole.group_of_key("x", 1)}, {"group_count": 3}]):
            with library.thole.Client(self.files[1], **settings) as log:
                with self.assertRaisesRegex(library.thole.Error, "= 2") as raised:
                    call(log)
                self.assertEqual(raised.exception.errno, errno.EACCES)
        with library.thole.Client(self.files[1], group_count=3) as log:
            self.assertRaisesRegex(library.thole.Refused, "group_count = 2", log.append, b"x")

    def test_a_holder_whose_key_moves_names_the_number_of_groups(self):
        self.start(2)
        holders = [self.background("lock", "-c", self.files[2], "--group-by", self.moving,
                                   "--lease", "12s", name, "--", "sh", "-c",
                                   f"{trap} echo held; exec sleep 600")
                   for name, trap in [("ends", ""), ("stays", "trap '' TERM;")]]
        self.assertEqual([holder.stdout.readline() for holder in holders], ["held\n"] * 2)
        self.made.path = self.files[4]
        self.made.format()
        for node in self.made.nodes:
            node.stop()
            node.start()
        for holder in holders:
            self.assert_exit(self.finished(holder), 1, "groups = 4")

    def append_to(self, writer):
        writer.stdin.write("x\n")
        writer.stdin.flush()
        return writer.stdout.readline() != ""

    def test_running_clients_work_during_growth_and_stop_if_their_key_moves(self):
        self.start(2)
        made, old = self.made, self.files[2]
        _, url = metrics.serve(self, old)
        moving, *others = [
            self.background("append", "-c", old, "--timeout", "30s", *choice, stdin=subprocess.PIPE)
            for choice in (["--group-by", self.moving], ["--group-by", self.staying],
                           ["--group", "1"])]
        log = self.enterContext(
            library.thole.Client(old, group=library.thole.group_of_key(self.moving, 2)))
        made.path = self.files[4]
        made.format()
        for group in "01":  # The writers' leader does not restart.
            self.assert_exit(thole("leader", "transfer", "3", "-c", old, "--group", group), 0)
        for node in made.nodes[:2]:
            self.assertTrue(all(map(self.append_to, [moving, *others])))
            log.append(b"x")
            node.stop()
            node.start()
            for group in "01":
                self.assert_exit(thole("check", "--wait", "30s", "-c", old, "--group", group), 0)
        made.append([b"x"], "--timeout", "30s", "--group-by", self.moving)

        self.assertTrue(all(map(self.append_to, others)))
        self.assertFalse(self.append_to(moving))
        self.assert_exit(self.finished(moving), 2, "groups = 4")
        with self.assertRaises(library.thole.NotCommitted):
            log.append(b"x")
        made[3].stop()
        made[3].start()
        self.assert_exit(thole("check", "--wait", "30s", "-c", made.path), 0)
        self.assert_refused(2, 4)
        stored = [made.read("--group", group, "--linearizable") for group in range(4)]
        self.assertEqual(sum(stored, []), [b"x"] * (2 * 4 + 3))
        made.wait(lambda: metrics.Samples(metrics.get(url)[2]).by("group", "cluster_healthy") ==
                  dict.fromkeys("0123", 1), "the exporter has all groups")


if __name__ == "__main__":
    harness.main()
