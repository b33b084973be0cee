"""`thole recover` after two of three nodes are lost for good (rule P2)."""
import json
import os
import shutil
import subprocess
from pathlib import Path

import harness
from harness import cluster, thole
from harness.cluster import Cluster, Light, Node
from harness.disks.logfile import PAYLOAD, LogFile, dump
from harness.records import NEW_ID, renamed


def log_bytes(node: Node) -> bytes:
    return Path(node.data, "log").read_bytes()


class Recover(Light):
    def served(self, count: int) -> Cluster:
        """A running cluster whose nodes all have the records a, b and c, each in its own entry."""
        made = self.cluster(count)
        made.format()
        made.start()
        for line in "abc":
            made.append([line])
        index = max(node["commit_index"] for node in made.wait_healthy()["nodes"])
        made.wait_status(lambda found: all((node.get("durable_index") or 0) >= index
                                           for node in found["nodes"]), "all disks have them")
        return made

    def recover(self, new: Cluster, data: str, *more: str) -> "subprocess.CompletedProcess[str]":
        return thole("recover", "-c", new.path, data, *more, cwd=new.folder)

    def test_recovery_from_a_lost_quorum_is_explicit_and_creates_another_cluster(self) -> None:
        old = self.served(3)
        old[1].kill()
        self.assertEqual(old.append([b"lost"]), [3])
        old[2].kill()
        old[3].kill()
        shutil.rmtree(old[2].data)
        old[2].format()
        old[1].start()
        old[2].start()
        old.append([b"never"], "--timeout", "1s", code=4)  # An empty disk is no voter.
        old[1].kill()
        old[2].kill()

        new = self.cluster()
        shutil.copy(old.path, new.path)
        renamed(new)
        for node in new.nodes:
            node.address = old[node.number].address
        before = log_bytes(old[1])
        done = self.recover(new, old[1].data, "--node", "1")
        self.assert_exit(done, 0)
        self.assertIn("Records from offset 3 on may be lost", done.stdout)
        self.assertTrue(log_bytes(old[1]) == before)
        printed = [line.split() for line in done.stdout.splitlines() if line.startswith("  thole")]
        self.assertEqual(len(printed), 2)
        for command in printed:
            self.assert_exit(thole(*command[1:], cwd=new.folder), 0)

        old[3].start()  # It returns at its address, with the lost record.
        new[1].start()
        new[2].start()
        self.assertEqual(new.append([b"d"]), [3])
        old.append([b"never"], "--timeout", "300ms", code=4)
        old[3].kill()
        new[3].start()
        for node in new.nodes:
            self.assertEqual(new.read("--linearizable", "--node", node.number),
                             [b"a", b"b", b"c", b"d"])

    def test_last_records_are_kept_and_reported_as_uncertain(self) -> None:
        old = self.served(1)
        old[1].kill()
        new = renamed(self.cluster(1))
        done = self.recover(new, old[1].data, "--json")
        self.assert_exit(done, 0, "from offset 2 on are not known to be committed")
        summary = json.loads(done.stdout)
        wanted = {"cluster": NEW_ID, "source_cluster": cluster.CLUSTER_ID, "end_offset": 3,
                  "records_uncommitted": 1, "whole": True, "file": "recovered.bak"}
        self.assertEqual({key: summary[key] for key in wanted}, wanted)
        self.assert_exit(self.recover(new, old[1].data), 3, "--restore-id")
        self.assert_exit(self.recover(new, old[1].data, "--restore-id", summary["restore_id"]), 0,
                         "already restored")
        new.start()
        self.assertEqual(new.read("--linearizable", "--node", 1), [b"a", b"b", b"c"])

    def test_a_damaged_log_is_recovered_only_on_request(self) -> None:
        old = self.served(1)
        old.stop()
        entries = [entry for entry in dump(old[1].data)[0] if entry["record_count"] > 0]
        LogFile(old[1].data).flip(entries[1]["position"] + PAYLOAD)
        new = renamed(self.cluster(1))
        self.assert_exit(self.recover(new, old[1].data), 1, "from offset 1 on", "--accept-damage")
        self.assertCountEqual(os.listdir(new.folder), ["cluster.ini", "cluster.keys"])
        done = self.recover(new, old[1].data, "--accept-damage", "--json")
        self.assert_exit(done, 0, "from offset 1 on may be lost", "is damaged")
        self.assertFalse(json.loads(done.stdout)["whole"])
        new.start()
        self.assertEqual(new.read("--linearizable", "--node", 1), [b"a"])

    def test_mistakes_are_refused_and_change_nothing(self) -> None:
        old = self.served(1)
        data = old[1].data
        new = self.cluster(1)
        self.assert_exit(self.recover(new, data), 3, "stop the node")
        old.stop()
        before = log_bytes(old[1])
        self.assert_exit(self.recover(new, data), 2, "the `id` of the old cluster")
        renamed(new)
        self.assert_exit(self.recover(renamed(old), data), 2, "is the surviving log")
        onto_log = ["--output", f"{data}/../n1/log", "--replace"]
        self.assert_exit(self.recover(new, data, *onto_log), 2, "is the log itself")
        self.assert_exit(thole("log", "backup", data, *onto_log), 2, "is the log itself")
        self.assert_exit(self.recover(new, data, "--output", "-"), 2, "name a file")
        self.assert_exit(self.recover(new, data, "--node", "2"), 2)
        self.assert_exit(self.recover(new, "nowhere"), 3, "nowhere")
        self.assert_exit(thole("recover", "-c", new.path), 2, "DATA is missing")
        unused = self.cluster(1)
        unused.format()
        self.assert_exit(self.recover(new, unused[1].data), 1, "has no entries")
        self.assertCountEqual(os.listdir(new.folder), ["cluster.ini", "cluster.keys"])
        self.assertTrue(log_bytes(old[1]) == before)


if __name__ == "__main__":
    harness.main()
