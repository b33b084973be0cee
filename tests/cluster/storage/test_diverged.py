"""One node on an older copy of its disk gives a cluster two histories."""
import itertools
import pathlib
import re
import shutil

import harness
from harness import cluster, thole

WORDS = "the leader lacks entries that"


def highest_term(group):
    return max(one["term"] or 0 for one in group.status()["nodes"])


class Diverged(cluster.Light):
    def append_to_each_group(self, made, line):
        for group in made.groups:
            made.append([line], "--group", group.number, "--timeout", "60s")

    def reach_term(self, made, group, nodes, term):
        """Move the leadership among these nodes until the group has at least this term."""
        successors = itertools.cycle(nodes)

        def has_term():
            if highest_term(group) >= term:
                return True
            thole("leader", "transfer", str(next(successors).number), "-c", group.path)
            return False
        made.wait(has_term, f"group {group.number} has reached term {term}")

    def forked(self, count, groups):
        """The middle node commits with the later ones, forgets that, and commits with the earlier
        ones. Returns the cluster and the later nodes, which are diverged."""
        made = self.cluster(count, groups=groups, storage="retention_age = 7d\n")
        made.format()
        made.start()
        self.append_to_each_group(made, "first")
        made.stop()
        earlier, (middle, *later) = made.nodes[:count // 2], made.nodes[count // 2:]
        shutil.copytree(middle.data, middle.data + ".old")
        for node in [middle, *later]:
            node.start()
        self.append_to_each_group(made, "pay Alice")
        self.append_to_each_group(made, "last")
        terms = [highest_term(group) for group in made.groups]
        for node in [middle, *later]:
            node.kill()
        shutil.rmtree(middle.data)
        shutil.move(middle.data + ".old", middle.data)
        for node in [*earlier, middle]:
            node.start()
        self.append_to_each_group(made, "pay Bob")
        # With a higher term, the later nodes would depose the leader and win the election.
        for group, term in zip(made.groups, terms):
            self.reach_term(made, group, [*earlier, middle], term)
        for node in later:
            node.start()
        made.wait_status(lambda found: found["available"] and WORDS in found["notes"] and
                         [one["diverged"] for one in found["nodes"]] ==
                         [node in later for node in made.nodes], "the later nodes are diverged")
        return made, later

    def save_and_replace(self, made, later):
        group = ["-c", made.path, "--group", str(made.watched.number)]
        done = thole("check", "-c", made.path)
        self.assert_exit(done, 1)
        self.assertIn(WORDS, done.stdout)
        first = later[0]
        self.assertEqual(first.stop(), 0)
        first.start()
        made.wait(lambda: "is diverged" in first.said(), "the node names its state")
        done = thole("read", *group, "--node", str(first.number))
        self.assert_exit(done, 4)
        self.assertEqual(done.stdout, "")
        self.assertIn("diverged", done.stderr)
        done = thole("backup", *group, "--node", str(first.number), "--output", self.path("no.bak"))
        self.assert_exit(done, 1)
        self.assertIn("thole log backup", done.stderr)
        self.assertEqual(thole("read", *group, "--linearizable").stdout, "first\npay Bob\n")
        for node in later:
            self.assertEqual(node.stop(), 0)
            saved = self.path(f"{node.number}.bak")
            self.assert_exit(thole("log", "backup", made.watched.data(node.data), "--output",
                                   saved), 0)
            with open(saved, "rb") as file:
                self.assertIn(b"pay Alice", file.read())
            shutil.rmtree(node.data)
            node.format()
            node.start()
            self.assert_exit(thole("member", "replace", str(node.number),
                                   f"{node.number}={node.address}", "-c", made.path), 0)
        made.wait_healthy()

    def test_the_node_is_reported_and_keeps_its_records_until_it_is_replaced(self):
        self.save_and_replace(*self.forked(3, groups=1))

    def test_recover_continues_the_diverged_history_and_refuses_a_mix(self):
        made, _ = self.forked(3, groups=1)
        for node in made.nodes:
            self.assertEqual(node.stop(), 0)
        new = self.cluster(1, groups=1)
        file = pathlib.Path(new.path)
        file.write_text(re.sub(r"\bid = \w+", "id = 5d1e7b20c4a86f39", file.read_text("ascii")),
                        "ascii")
        recover = ["recover", "-c", new.path, "--node", "1", "--output", self.path("bak")]
        done = thole(*recover, made[1].data, made[3].data)
        self.assert_exit(done, 2)
        self.assertIn("different histories", done.stderr)
        self.assert_exit(thole(*recover, made[3].data), 0)
        new.start()
        new.wait_healthy()
        self.assertEqual(new.read(), [b"first", b"pay Alice", b"last"])

    def test_three_nodes_of_seven_with_groups_are_replaced(self):
        self.save_and_replace(*self.forked(7, groups=2))


if __name__ == "__main__":
    harness.main()
