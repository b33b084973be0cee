"""A leader raises a stored cluster of a low feature level by itself, also when that is hard: a
member is lost, the files differ, or the log is full.

Only version 0.9.0 can add entries at such a level, so the cases that fill a log need its build.
"""
import os
import pty
import shutil

import harness
import named_keys
import released
from harness import changing, cluster, keys, thole
from stored import LARGE_LINE, Stored, payload

LOW_LEVELS = range(1, released.LEVEL_SERVED)
NEW_NODE = 6  # No kept log knows this id.
LAST_TO_LEAD = {"election": "4s-5s"}


class Low(Stored):
    """With the logs of `release` at `level`."""

    @property
    def storage(self):
        return {**released.STORAGE, "retention": "0"}

    def copy(self, source=None, program=None, **storage):
        """A cluster with the kept logs, or with those in another folder. None is started."""
        source = source or self.folder
        count = sum(os.path.isdir(os.path.join(source, f"n{number}")) for number in range(1, 5))
        made = changing.Cluster(count, storage={**self.storage, **storage}, groups=1,
                                flags=["--idle", "block"], keys=keys.ALL)
        self.addCleanup(made.close)
        named_keys.name_keys(made)
        for node in made.nodes:
            node.program = program
            shutil.copytree(os.path.join(source, f"n{node.number}"), node.data)
        return made

    def start_without_node_3(self, made):
        for node in made.nodes:
            if node.number != 3:
                node.start()
        self.wait_raised(made)

    def replace_node_3(self, made):
        """Follow the usual steps, and let the new node lead."""
        made.forget(made[3])
        new = made.launch(NEW_NODE)
        self.assert_exit(made.member("replace", 3, new.argument, "--wait", changing.WAIT), 0)
        made.enlist(new)
        made.lead(new)

    def assert_records(self, made, records, *flags):
        self.assertTrue(made.read(*flags, offsets=True) == records, "the records differ")


class Untrimmed(Low):
    """With the untrimmed logs of level 1, whose entries have evicted sessions."""
    release = released.V0_9_0
    level = 1
    storage = released.EVICTED_STORAGE

    @classmethod
    def setUpClass(cls):
        cls.folder = cls.release.extract(cls.addClassCleanup, "evicted/")
        cls.told = released.read_told(cls.folder)
        cls.records = [(record["offset"], payload(record)) for record in cls.told["read"]]


def each_level_of(levels):
    """One class for each level, with the logs of the release that brought it."""
    def replace(template):
        for level in levels:
            release = next(one for one in released.RELEASES if one.level >= level)
            released.define(template, release, f"_level{level}", level=level)
    return replace


@each_level_of(LOW_LEVELS)
class Lost(Low):
    def test_the_level_rises_without_a_member_which_is_then_replaced(self):
        made = self.copy()
        self.start_without_node_3(made)
        self.assert_records(made, self.records)
        self.replace_node_3(made)
        self.assert_records(made, self.records, "--node", NEW_NODE)
        self.assert_sessions_go_on(made)
        self.assert_has_all_features(made)
        self.assert_exit(made.command("check", "--wait", changing.WAIT), 0)


class Evicted(Untrimmed):
    def assert_serves_all(self, made):
        for command, then in (("read", self.told["read"]),
                              ("sessions", [{"sessions": self.told["sessions"][0]["sessions"]}])):
            self.assert_holds(self.objects(command, "-c", made.path), then, command)

    def test_a_new_member_replays_the_entries_to_the_same_sessions(self):
        names = {one["name"] for one in self.told["sessions"][0]["sessions"]}
        self.assertEqual((len(names), "name0" in names, "name1" in names), (256, True, False))
        self.assertEqual(self.records[0][0], 0)
        made = self.copy()
        self.start_without_node_3(made)
        self.assert_serves_all(made)
        self.replace_node_3(made)
        self.assert_serves_all(made)
        self.assertNotIn("snapshot", made[NEW_NODE].said())

    def test_a_member_that_misses_the_raise_and_a_trim_gets_a_snapshot(self):
        made = self.copy()
        self.start_without_node_3(made)
        made.append([b"x" * 600000])
        last, = made.append([b"last"])
        trim, = self.objects("trim", "-c", made.path, "--before", str(last))
        self.assertGreater(trim["log_start_offset"], 0)
        made[3].start()
        made.wait_said(made[3], "snapshot")
        made.lead(made[3])
        self.assert_records(made, [(last, b"last")], "--from", last, "--node", 3)
        self.assert_holds(self.objects("sessions", "-c", made.path)[0]["sessions"],
                          self.told["sessions"][0]["sessions"])

    def test_the_raise_deletes_no_record_by_the_leaders_file_or_by_an_age(self):
        made = self.copy(retention_age="7d")
        made.write(made[1].path, made.nodes, storage={"retention": "256KiB"}, raft=changing.HASTY)
        for node in made.nodes[1:]:
            made.write(node.path, made.nodes, raft=LAST_TO_LEAD)
        made.start()
        self.assertEqual(self.wait_raised(made)["leader"], 1)
        for _ in range(3):  # A leader trims as it appends.
            self.assert_has_all_features(made)
        self.assert_records(made, self.records, "--count", len(self.records))


@harness.part("compat")
class Filled(Low):
    """Version 0.9.0 serves the logs first, and may fill them."""

    def setUp(self):
        self.old = released.V0_9_0.build().thole

    def serve_by_0_9_0(self):
        made = self.copy(program=self.old)
        made.start()
        self.assertEqual(made.wait_healthy()["level"], self.level)
        return made

    def fits(self, made, line_bytes, program=None):
        """Append a line. False if the log is full."""
        done = thole("append", "-c", made.path, "--timeout", "30s", input="x" * line_bytes + "\n",
                     program=program)
        if done.returncode != 0:
            self.assert_exit(done, 1, "full")
        return done.returncode == 0

    def fill(self, made, line_bytes):
        while self.fits(made, line_bytes, self.old):
            pass

    def start_copy(self, old):
        """Stop the cluster of 0.9.0. Returns a cluster of today with its logs."""
        for node in old.nodes:
            node.kill()
        made = self.copy(old.folder)
        made.start()
        return made

    def assert_reported_full(self, made):
        self.assertFalse(self.fits(made, 1))
        done = made.command("check")
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn("full", done.stdout)

    def full_cluster(self):
        """A cluster of today in whose log elections have left no room. Also returns its records."""
        old = self.serve_by_0_9_0()
        self.fill(old, 60000)
        self.fill(old, 1)
        records = old.read(offsets=True)
        while thole("leader", "transfer", "-c", old.path, program=self.old).returncode == 0:
            pass
        made = self.start_copy(old)
        self.assert_reported_full(made)
        self.assertIn(made.status()["level"], (None, self.level))  # None: no entry can commit.
        self.assert_records(made, records)
        return made, records


class FullCases:
    def test_a_full_log_is_read_and_rises_after_a_trim(self):
        made, records = self.full_cluster()
        trim, = self.objects("trim", "-c", made.path, "--force", "--before", str(records[-1][0]))
        self.wait_raised(made)
        self.assert_records(made, [one for one in records if one[0] >= trim["log_start_offset"]])
        self.assert_has_all_features(made)

    def test_a_full_log_rises_after_a_resize(self):
        made, records = self.full_cluster()
        made.settings["storage"]["size"] = "16MiB"
        made.write_all()
        for node in made.nodes:
            self.assertEqual(node.stop(), 0, node.said())
            self.assert_exit(made.command("log", "resize", "--node", node.number), 0)
            node.start()
        self.wait_raised(made)
        self.assert_records(made, records)
        self.assert_has_all_features(made)


@each_level_of(LOW_LEVELS[1:])
class Full(FullCases, Filled):
    pass


class FullUntrimmed(FullCases, Filled, Untrimmed):
    STEP_BYTES = 20000

    def test_a_nearly_full_log_rises_or_is_reported_as_full(self):
        """The raise needs room to restate 256 sessions, which appends at level 1 leave unused."""
        def room_bytes(made):
            node = made.status()["nodes"][0]
            return node["log_room_bytes"] - node["log_used_bytes"]

        old = self.serve_by_0_9_0()
        while room_bytes(old) > 10 * self.STEP_BYTES:
            self.assertTrue(self.fits(old, 60000, self.old))
        outcomes = set()
        while self.fits(old, self.STEP_BYTES, self.old):
            made = self.start_copy(old)
            takes_appends = self.fits(made, 1)
            outcomes.add(takes_appends)
            if takes_appends:
                self.wait_raised(made)
            else:
                self.assert_reported_full(made)
            made.close()
            old.start()
        self.assertEqual(outcomes, {True, False}, "the steps must cross the limit")


class Command(Filled, Untrimmed):
    def test_todays_command_raises_a_leader_of_0_9_0_once_it_is_confirmed(self):
        def on_a_terminal(answer):
            parent, child = pty.openpty()
            self.addCleanup(os.close, parent)
            self.addCleanup(os.close, child)
            os.write(parent, answer)
            return thole("upgrade", "-c", made.path, stdin=child)

        made = self.serve_by_0_9_0()
        self.assertIs(made.status()["upgrade_due"], True)
        self.assertIs(self.objects("leader", "show", "-c", made.path)[0]["available"], True)
        self.assert_exit(made.command("upgrade"), 2, "--yes")
        self.assert_exit(on_a_terminal(b"n\n"), 1)
        self.assertEqual(made.status()["level"], 1)
        self.assert_exit(on_a_terminal(b"y\n"), 0)
        self.wait_raised(made)
        self.assertIs(made.wait_healthy()["upgrade_due"], False)

    def test_a_leader_of_0_9_0_stores_a_large_record_of_today_only_after_the_raise(self):
        made = self.serve_by_0_9_0()
        offset, = made.append([b"small"])
        done = thole("append", "-c", made.path, "--timeout", "3s", input=LARGE_LINE.decode() + "\n")
        self.assert_exit(done, 4, "level 1", "0.9.0")
        self.assert_exit(made.command("upgrade", "--yes"), 0)
        self.assertEqual(made.append([LARGE_LINE]), [offset + 1])
        self.assert_records(made, [*self.records, (offset, b"small"), (offset + 1, LARGE_LINE)])


class LostUnderOldLeader(Filled):
    release = released.V0_4_0
    level = 5

    def test_todays_commands_name_the_lost_member_and_remove_it(self):
        made = self.copy(program=self.old)
        for node in made.nodes:
            if node.number != 3:
                node.start()
        made.wait_status(lambda found: found["available"] and found["level"] == self.level,
                         "version 0.9.0 serves")
        done = made.command("upgrade", "--yes", "--json")
        self.assert_exit(done, 4)
        self.assertEqual([self.object_of(done)[key] for key in ("silent", "level")],
                         [[3], self.level])
        self.assert_exit(made.member("remove", 3), 0)
        self.assertNotIn(3, made.roles())


@harness.part("compat")
class Groups(named_keys.Case, cluster.Light):
    def test_groups_differ_in_their_levels_only_until_this_version_leads(self):
        def levels_differ():
            return '"group_levels_differ"' in thole("status", "-c", made.path, "--json").stdout

        kept = released.V0_3_0.extract(self.addCleanup, "keyed/")
        storage = released.KEYED_STORAGE
        made = self.cluster(1, size=storage["size"], segment=storage["segment"], groups=2,
                            storage=f"retention_age = {storage['retention_age']}\n")
        shutil.copy(os.path.join(kept, "cluster.keys"), made.keys_path)
        shutil.copytree(os.path.join(kept, "n1"), made[1].data)
        made[1].program = released.V0_9_0.build().thole
        made.start()
        made.wait_healthy()
        self.assert_exit(thole("upgrade", "-c", made.path, "--yes", "--group", "0"), 0)
        made.wait(levels_differ, "status names the levels")
        made.stop()
        made[1].program = None
        made.start()
        made.wait_status(lambda found: found["healthy"] and found["level"] == released.LEVEL_SERVED,
                         "both groups have risen")
        self.assertFalse(levels_differ())


if __name__ == "__main__":
    harness.main()
