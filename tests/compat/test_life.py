"""A cluster of 0.9.0 with keys, groups and an age is upgraded, grows, loses a disk, and is restored
from a backup. Clients of both versions append and read meanwhile.

The commands come from the manual. Only the ids and addresses of nodes are replaced.
"""
import json
import os
import pathlib
import random
import re
import shlex
import shutil

import harness
import named_keys
import released
from harness import cluster, history, load, records, thole
from harness.cluster import Cluster, Group, Node
from harness.options import SEED

AGE_S = 3600  # No record may expire during the test.
STORAGE = f"retention_age = {AGE_S}s\n"
SMALL, LARGE = "64MiB", "128MiB"


def section(page: str, heading: str) -> str:
    text = pathlib.Path(harness.REPOSITORY, "docs", "operating", page).read_text(encoding="utf-8")
    return text.split(f"# {heading}\n")[1].split("\n#")[0]


def recipe(page: str, heading: str) -> list[str]:
    """The lines of a section that are commands."""
    lines = re.findall(r"(?m)^(?: {4})?((?:thole|kill) .*)$", section(page, heading))
    assert lines, f"'{heading}' in {page} has no commands"
    return lines


class Life(named_keys.Case, cluster.Light):
    def follow(self, lines: list[str], node: Node) -> None:
        """Type commands on the machine of a node."""
        for line in lines:
            line = re.sub(r"--node \d", f"--node {node.number}", line)
            line = re.sub(r"\d \d=[\d.:]+", f"{node.number} {node.number}={node.address}", line)
            words = shlex.split(line, comments=True)
            if words == ["kill", "$PID;", "wait", "$PID"]:
                self.assertEqual(node.stop(), 0, node.said())
            elif words == ["thole", "start", "--node", str(node.number), "&"]:
                node.start(waits=False)
            else:
                done = thole(*words[1:], cwd=node.cluster.folder)
                self.assertEqual(done.returncode, 0, f"{line}\n{done.stdout}{done.stderr}")

    def facts(self, made: Cluster, name: str) -> set[int]:
        """The values that the nodes report in all groups."""
        answers = [thole("net", "stat", "-c", group.path, "--json") for group in made.groups]
        return {node["facts"][name] for done in answers for node in self.object_of(done)["nodes"]}

    def records(self, group: Group, node: Node) -> list[dict[str, object]]:
        """All records with their offsets and times. A restore does not keep their terms."""
        lines = group.read("--json", "--linearizable", f"--node={node.number}")
        return [{**json.loads(line), "term": None} for line in lines]

    def upgrade(self, made: Cluster, clients: load.Load) -> None:
        for node in made.nodes:
            node.program = None
            self.follow(recipe("cluster.md", "Restart nodes"), node)
            clients.wait_progress()

    def grow(self, made: Cluster, clients: load.Load) -> None:
        before = max(self.facts(made, "log.room_bytes"))
        file = pathlib.Path(made.path)
        file.write_text(file.read_text("ascii").replace(SMALL, LARGE), "ascii")
        for node in made.nodes:
            self.follow(recipe("disks.md", "Grow a log"), node)
            clients.wait_progress()
        self.assertGreater(min(self.facts(made, "log.room_bytes")), 1.9 * before)

    def lose_disk(self, made: Cluster, clients: load.Load) -> None:
        """The leader of group 1 crashes, and returns without that group's disk."""
        node = made[made.wait_healthy()["leader"]]
        node.kill()
        shutil.rmtree(made.group(1).data(node.data))
        node.start()
        clients.wait_progress()
        self.assert_exit(thole("check", "-c", made.path, "--group", "0", "--wait", "30s"), 0)
        self.assertIn('"group_stopped"', thole("status", "-c", made.path, "--json").stdout)
        self.follow(recipe("groups.md", "A failed disk"), node)
        other = made[node.number % 3 + 1]
        other.kill()  # The quorum needs the new disk.
        clients.wait_progress()
        other.start()
        made.wait_healthy()

    def restore(self, made: Cluster, command: str) -> Cluster:
        new: Cluster = records.renamed(self.cluster(groups=2, size=LARGE, storage=STORAGE))
        new.write_group_files(new.path)
        shutil.copy(new.path, os.path.join(new.folder, "new.ini"))
        for file in pathlib.Path(made.folder).glob("*.bak.*"):
            shutil.copy(file, new.folder)
        self.follow([command], new[1])
        new.start()
        new.wait_healthy()
        return new

    def test_no_record_is_lost_from_an_upgrade_to_a_restore(self) -> None:
        old = released.V0_9_0.build().thole
        made = self.cluster(groups=2, size=SMALL, storage=STORAGE)
        for node in made.nodes:
            node.program = old
        made.format()
        made.start()
        made.wait_healthy()
        clients = load.Load(made, random.Random(SEED), {"old": made.place, "new": made.place},
                            {"old": old}, made.groups)
        self.addCleanup(clients.stop)
        for step in (self.upgrade, self.grow, self.lose_disk):
            clients.wait_progress()
            step(made, clients)
            self.assertEqual(self.facts(made, "log.age_in_force"), {AGE_S * 10**9})
        back_up, verify, restore = recipe("backup.md", "Backup and restore")
        counts = [len(self.records(group, made[2])) for group in made.groups]
        self.follow([back_up, verify], made[2])
        clients.wait_progress()
        clients.stop()
        clients.check_alive()
        print(clients.summary())

        new = self.restore(made, restore)
        self.assertEqual(self.facts(new, "level"), self.facts(made, "level"))
        for group, copy, count in zip(made.groups, new.groups, counts):
            kept, *others = [self.records(group, node) for node in made.nodes]
            self.assertTrue(others == [kept, kept], "the replicas differ")
            start, payloads, _ = load.read_all(group, 1)
            self.assertEqual((start, history.check(clients.history(group), 0, payloads)), (0, []))
            end, = copy.append([b"last"])
            self.assertGreaterEqual(end, count)
            for node in new.nodes:
                self.assertTrue(self.records(copy, node)[:-1] == kept[:end], "the copy differs")


if __name__ == "__main__":
    harness.main()
