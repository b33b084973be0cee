"""Clusters of the releases and their feature level: only `thole upgrade` raises it, when every node
knows the new level. After that version 0.1.0 (500b0a7) refuses their logs, and says why. What the
levels of 0.2.0 brought works between its nodes and today's.
"""
import json

import harness
import released
from harness import changing, cluster
from harness.records import Stream

thole = harness.thole
NEWEST = 6


class Level(cluster.Case):
    def setUp(self):
        super().setUp()
        self.old = released.V0_1_0.build().thole

    def old_cluster(self):
        made = self.cluster(size="8MiB")
        for node in made.nodes:
            node.program = self.old
        made.format()
        made.start()
        made.wait_healthy()
        return made

    def change(self, made, number, program):
        node = made[number]
        self.assertEqual(node.stop(), 0, node.said())
        node.program = program
        node.start()
        made.wait_healthy()

    def lead(self, made, number):
        made.wait(lambda: thole("leader", "transfer", str(number), "-c",
                                made.path).returncode == 0, f"node {number} leads")
        made.wait_healthy()

    def upgrade(self, made):
        return thole("upgrade", "-c", made.path, "--yes")

    def test_an_old_cluster_is_raised_only_when_all_nodes_know_the_level_and_it_is_asked_for(self):
        made = self.old_cluster()
        self.assertEqual(made.status()["level"], 1)
        self.lead(made, 2)
        self.assert_exit(self.upgrade(made), 1, "node 2 leads", "knows no feature levels")
        self.change(made, 1, harness.THOLE)
        self.lead(made, 1)
        self.assert_exit(self.upgrade(made), 1, "the version on nodes 2, 3", f"level {NEWEST}")
        self.change(made, 2, harness.THOLE)
        self.assert_exit(self.upgrade(made), 1, "the version on node 3")
        self.change(made, 3, harness.THOLE)
        self.assertEqual(made.status()["level"], 1, "nobody has asked for it")
        self.change(made, 2, self.old)  # There is a way back.
        self.change(made, 2, harness.THOLE)
        self.assert_exit(self.upgrade(made), 0)
        self.assertEqual(made.wait_healthy()["level"], NEWEST)
        made.stop()
        for node in made.nodes:
            words = ["format version 7", "reads version 2", "start it with the newer program"]
            self.assert_exit(thole("log", "ls", node.data, program=self.old), 3, *words)
            self.assert_exit(thole("start", "-c", made.path, "--node", str(node.number),
                                   program=self.old), 3, *words)
        made.start()  # And has changed nothing.
        made.wait_healthy()

    def test_status_shows_differing_versions_and_then_that_the_upgrade_is_due(self):
        self.old = released.V0_4_0.build().thole
        made = self.old_cluster()
        today = thole("version").stdout.split()[1]
        for count in 1, 2, 3:
            self.change(made, count, harness.THOLE)
            found, table = made.status(), thole("status", "-c", made.path).stdout
            self.assertEqual([node["version"] for node in found["nodes"]],
                             [today] * count + ["0.4.0"] * (3 - count))
            self.assertEqual([found["upgrade_due"], "thole upgrade" in table, "0.4.0" not in table],
                             [count == 3] * 3, table)
        self.assert_exit(self.upgrade(made), 0)
        self.assertIs(made.wait_healthy()["upgrade_due"], False)
        made[3].kill()
        self.assertIsNone(made.status()["upgrade_due"])

    def test_a_node_of_500b0a7_that_the_upgrade_removes_does_not_count(self):
        made = self.old_cluster()
        self.change(made, 1, harness.THOLE)
        self.lead(made, 1)
        remove = ["upgrade", "-c", made.path, "--yes", "--remove", "3"]
        self.assert_exit(thole(*remove), 1, "the version on node 2 ")
        self.change(made, 2, harness.THOLE)
        self.lead(made, 1)
        self.assert_exit(thole(*remove), 0)
        made.wait_status(lambda found: found["available"] and found["level"] == NEWEST
                         and found["nodes"][2]["role"] == "candidate", "it campaigns in vain")
        self.assertIn("not a member of the cluster: node 3", thole("check", "-c", made.path).stdout)
        self.assertEqual(made[3].stop(), 0, made[3].said())

    def test_a_log_that_is_formatted_today_serves_in_a_cluster_of_500b0a7(self):
        made = self.cluster(size="8MiB")
        made.format()
        for node in made.nodes:
            node.program = self.old
        made.start()
        made.wait_healthy()


class ThirdLevel(changing.Case):
    """Nodes and commands of version 0.2.0 and of today."""

    def setUp(self):
        super().setUp()
        self.old = released.V0_2_0.build().thole
        self.made = self.cluster(storage={"segment": "256KiB"})

    def ask(self, program, *arguments):
        """What a command prints with --json."""
        done = thole(*map(str, arguments), "-c", self.made.path, "--json", program=program)
        self.assert_exit(done, 0)
        return json.loads(done.stdout)

    def begin(self, programs):
        """The first two nodes begin at level 1; a node of 0.2.0 raises the level of all three."""
        made = self.made
        made[3].program = self.old  # Its format names no level.
        made.format()  # The other logs by today's program, whichever serves.
        for node, program in zip(made.nodes, programs):
            node.program = program
            if node.number == 3:
                made.wait_status(lambda found: found["available"], "two nodes have begun")
            node.start()
        self.assertEqual(made.wait_healthy()["level"], 1)
        made.lead(made[programs.index(self.old) + 1])
        self.assertEqual(self.ask(harness.THOLE, "upgrade", "--yes")["level"], 3)
        made.wait_healthy()

    def use_the_level(self, leader, other):
        """Nodes 1 and 2 run `leader`. Node 3, its successor and the commands run `other`."""
        made = self.made
        self.begin([leader, leader, other])
        made.lead(made[1])
        made.append(["early"], "--session", "early", program=other)
        made.append(["ended"], "--session", "ended", program=other)
        self.assert_exit(thole("sessions", "-c", made.path, "--end", "ended", program=other), 0)
        end = made.append(["x" * 60000] * 20, program=other)[-1]
        self.ask(other, "position", "reader", end)
        self.assertGreater(self.ask(other, "trim", "--before", end)["log_start_offset"], 1)
        successor = made.create(4)
        successor.program = other
        made.prepare(successor).start()  # It needs a snapshot.
        self.ask(other, "member", "replace", 3, successor.argument, "--wait", changing.WAIT)
        made.forget(made[3])
        made.enlist(successor)
        made.lead(successor)
        for program in (leader, other):
            self.assertEqual([(one["name"], one["offset"])
                              for one in self.ask(program, "position")["readers"]],
                             [("reader", end)])
            self.assertEqual([one["name"] for one in self.ask(program, "sessions")["sessions"]],
                             ["early"])
        self.assertEqual(made.append(["early"], "--session", "early", "--first", "1",
                                     "--accept-differences"), [0])
        self.assert_voters(made)
        self.assertEqual(made.read("--linearizable", "--node", 4),
                         made.read("--linearizable", "--node", 1))
        made.stop()
        for node in made.nodes:
            for program in (leader, other):
                self.assert_exit(thole("log", "verify", node.data, program=program), 0)

    def test_a_node_of_today_joins_a_trimmed_cluster_under_a_leader_of_0_2_0(self):
        self.use_the_level(self.old, harness.THOLE)

    def test_a_node_of_0_2_0_joins_a_trimmed_cluster_under_a_leader_of_today(self):
        self.use_the_level(harness.THOLE, self.old)

    def test_a_cluster_stays_at_level_3_until_no_node_runs_0_2_0_which_then_refuses_it(self):
        made = self.made
        self.begin([harness.THOLE, harness.THOLE, self.old])
        made.lead(made[1])
        upgrade = ["upgrade", "-c", made.path, "--yes"]
        self.assert_exit(thole(*upgrade), 1, "stays at feature level 3", "the version on node 3")
        self.assertEqual(made[3].stop(), 0, made[3].said())
        made[3].program = harness.THOLE
        made[3].start()
        self.assertEqual(made.wait_healthy()["level"], 3)
        self.assertEqual(self.ask(self.old, "upgrade", "--yes")["level"], NEWEST)
        self.assertEqual(made.append(["line"], program=self.old), [0])
        self.ask(self.old, "position", "reader", 1)
        self.assertEqual(self.ask(self.old, "sessions")["level"], NEWEST)
        made.wait_healthy()
        self.assertEqual(self.ask(self.old, "status")["level"], NEWEST)
        late = made.create(4)
        late.program = self.old
        made.prepare(late).start()
        made.wait(lambda: f"does not know feature level {NEWEST}" in thole(
            "member", "replace", "3", late.argument, "-c", made.path).stderr, "it cannot join")
        self.assertEqual(late.stop(), 0, late.said())
        self.assert_voters(made)
        made.stop()
        words = ["format version 7", "start it with the newer program"]
        for node in made.nodes:
            self.assert_exit(thole("log", "ls", node.data, program=self.old), 3, *words)
            self.assert_exit(thole("start", "-c", made.path, "--node", str(node.number),
                                   program=self.old), 3, *words)


class FourthLevel(changing.Light):
    """Nodes of version 0.3.0 and of today."""

    def follow(self, made, number):
        """A reader that waits at this node gets the next records."""
        reader = Stream(self, "tail", "-c", made.path, "--follow", "--from", "0",
                        "--node", str(number))
        for _ in range(3):
            reader.wait_lines(made.append(["line"])[0] + 1)
        reader.close()

    def test_a_cluster_stays_at_level_4_until_no_node_runs_0_3_0_which_then_refuses_it(self):
        old = released.V0_3_0.build().thole
        made = self.cluster()
        for node in made.nodes:
            node.program = old
        made.format()
        made.start()
        self.assertEqual(made.wait_healthy()["level"], 4)
        for node in made.nodes:
            made.lead(made[3])
            self.follow(made, node.number % 3 + 1)
            self.assertEqual(node.stop(), 0, node.said())
            node.program = None
            node.start()
            self.assertEqual(made.wait_healthy()["level"], 4)
            self.follow(made, node.number)
            if node.number < 3:
                made.lead(node)
                self.assert_exit(made.command("upgrade", "--yes"), 1, "stays at feature level 4")
        self.assert_exit(made.command("upgrade", "--yes"), 0)
        self.assertEqual(made.wait_healthy()["level"], NEWEST)
        self.follow(made, made.followers()[0].number)
        self.assertEqual(made.append(["line"], program=old), [21])
        made.stop()
        for node in made.nodes:
            self.assert_exit(thole("log", "ls", node.data, program=old), 3, "format version 7",
                             "start it with the newer program")


if __name__ == "__main__":
    harness.main()
