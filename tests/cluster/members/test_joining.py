"""How a new node joins a cluster, and what it receives."""
import json
import os
import re
import shutil

import harness
from harness import thole
from harness.changing import WAIT, Light
from harness.records import run

LINE = b"x" * 50000


class Joining(Light):
    def test_a_learner_that_is_added_before_it_runs_gets_the_snapshot_and_can_lead(self):
        made = self.serving()
        once = ["--session", "once", "--first", "1", "--accept-differences"]  # It gets trimmed.
        self.assertEqual(made.append([b"first"], *once), [0])
        self.assert_exit(made.command("position", "billing", 1), 0)
        lines = [b"%d" % i + LINE for i in range(60)]
        made.append(lines)
        self.assert_exit(made.command("trim", "--before", 50, "--force"), 0)

        node = made.create(4)
        self.assert_exit(made.member("add", node.argument), 0, "Format and start it")
        self.assertEqual(made.append([b"last"]), [61])
        done = made.command("check")
        self.assert_exit(done, 1)
        self.assertIn("node 4, a learner, does not answer", done.stdout)
        made.prepare(node, made.followers()[:1]).start()
        made.wait_said(node, "installed the leader's snapshot")
        self.assert_exit(made.member("promote", 4, "--wait", WAIT), 0)
        made.enlist(node)

        node.kill()  # The snapshot is on its disk.
        node.start()
        made.lead(node)
        self.assert_voters(made)
        self.assertEqual(made.member_addresses(), {one.number: one.address for one in made.nodes})
        self.assertEqual(made.append([b"first"], *once), [0])
        self.assertEqual(made.command("position", "billing").stdout, "1\n")
        self.assertEqual(made.read("--linearizable", "--node", 4, "--from", 50),
                         lines[49:] + [b"last"])

    def test_a_node_with_a_file_of_16_nodes_waits_until_it_is_added(self):
        made = self.serving(1)
        made.append([b"first"])
        node = made.launch(2, [made[1], *(made.create(number) for number in range(3, 17))])
        made.wait_said(node, f"it waits for `thole member add {node.argument}`")
        self.assertEqual(made.roles(), {1: "voter"})
        self.assertEqual(made.append([b"second"], path=node.path), [1])
        self.join(made, node)
        self.assertEqual(made.read("--linearizable", "--node", 2), [b"first", b"second"])
        done = made.command("check", "--wait", WAIT, path=node.path)
        self.assert_exit(done, 0)
        self.assertIn("in this file, but not a member", done.stdout + done.stderr)

        made.write(node.path, [*made.created, made.create(17)])
        self.assert_exit(thole("config", "-c", node.path), 2, "16")

    def test_a_learner_that_is_killed_before_its_first_entry_is_durable_catches_up(self):
        made = self.serving(1)
        made.append([b"first"])
        node = made.prepare(made.create(2))
        node.start("--slow-disk", "500ms")
        self.assert_exit(made.member("add", node.argument), 0)
        copy = os.path.join(made.folder, "copy")

        def knows_first_commit():
            shutil.copytree(node.data, copy, dirs_exist_ok=True)
            return re.search(r'"bootstrapped": ?true', thole("log", "ls", "--json", copy).stdout)
        made.wait(knows_first_commit, "its superblock says that the first entry is committed")
        node.kill()
        node.start()
        self.assert_exit(made.member("promote", 2, "--wait", WAIT), 0)
        self.assertEqual(made.read("--linearizable", "--node", 2), [b"first"])

    def test_a_removed_node_is_added_again_with_its_log(self):
        made = self.serving()
        made.append([b"first"])
        node = made.leader()
        self.assert_exit(made.member("remove", node.number), 0)
        made.wait_said(node, "was removed from the cluster")
        made.append([b"second"])
        self.assertEqual(made.read("--linearizable"), [b"first", b"second"])
        self.join(made, node)
        made.lead(node)
        self.assertEqual(made.read("--linearizable", "--node", node.number), [b"first", b"second"])


class LargerLog(Light):
    def fill(self, made):
        """Append until the log is full, and return how many records fitted."""
        done = run("append", "-c", made.path, stdin=(LINE + b"\n") * 400)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(b"full", done.stderr)
        return len(done.stdout.splitlines())

    def enlarge(self, made):
        """Format each node anew with a larger `size`, and admit it under its id."""
        made.settings["storage"]["size"] = "16MiB"
        for old in list(made.nodes):
            self.assertEqual(old.stop(), 0)
            new = made.launch(old.number, address=old.address)
            self.assert_exit(made.member("replace", old.number, new.argument, "--wait", WAIT), 0)
            made.enlist(new)
        self.assert_voters(made)

    def test_a_full_log_takes_more_records_when_all_nodes_are_replaced_by_larger_ones(self):
        made = self.serving()
        count = self.fill(made)
        self.enlarge(made)
        made.wait_healthy()
        more = self.fill(made)
        self.assertGreater(more, count * 0.9)
        for node in made.nodes:
            self.assertTrue(made.read("--linearizable", "--node", node.number)
                            == [LINE] * (count + more))


@harness.part("faults")
class JoiningLong(Light):
    def test_a_node_that_missed_the_exchange_of_all_others_follows_the_new_ones(self):
        made = self.serving()
        away, *others = made.nodes
        away.kill()
        for old in others:
            new = made.launch(old.number + 2)
            self.assert_exit(made.member("replace", old.number, new.argument, "--wait", WAIT), 0)
            made.enlist(new)
            made.forget(old)
        made.append([b"first"])
        away.start()
        made.wait_healthy()
        made.leader().kill()  # The quorum needs that node.
        self.assertEqual(made.append([b"second"]), [1])
        self.assertEqual(made.read("--linearizable"), [b"first", b"second"])

    def test_the_replacement_of_a_learner_stays_a_learner(self):
        made = self.serving(1)
        made.append([b"first"])
        old = made.create(2)
        self.assert_exit(made.member("add", old.argument), 0)  # Without a store id.
        for number, address in (2, old.address), (2, old.address), (3, old.address), (4, None):
            made.forget(old)
            new = made.launch(number, address=address)
            for _ in range(2):  # A repetition changes nothing.
                self.assert_exit(made.member("replace", old.number, new.argument), 0)
                self.assertEqual(made.roles(), {1: "voter", number: "learner"})
            self.assertEqual(made.read("--linearizable", "--node", number), [b"first"])
            old = new

    def test_an_interrupted_replacement_in_place_restores_the_role(self):
        made = self.serving()
        self.assert_exit(made.member("add", made.launch(4).argument), 0)
        before = made.roles()
        for number, is_added in (3, False), (3, True), (4, False), (4, True):
            made.forget(made[number])
            new = made.launch(number, address=made[number].address)
            self.assert_exit(made.member("remove", number), 0)
            if is_added:
                self.assert_exit(made.member("add", new.argument), 0)
            self.assert_exit(made.member("replace", number, new.argument), 0)
            self.assertEqual(made.roles(), before)

    def test_a_node_whose_log_is_too_small_is_not_promoted(self):
        made = self.serving(storage={"size": "16MiB"})
        made.append([LINE] * 150)
        before = made.roles()
        small = made.launch(4, storage={"size": "4MiB"})
        done = made.member("replace", 3, small.argument, "--wait", "1s")
        self.assert_exit(done, 1, "node 4 has not caught up", "The learner was removed again")
        self.assertEqual(made.roles(), before)
        self.assertEqual(made.append([b"last"]), [150])
        found = json.loads(made.command("position", "--json").stdout)
        self.assertEqual(found["log_start_offset"], 0)


if __name__ == "__main__":
    harness.main()
