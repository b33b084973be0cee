"""Nodes and clients of a release and of today share large records and batches."""
import json
import os
import pathlib

import harness
import named_keys
import released
from harness import cluster, records
from harness.library import thole

MIB = 2**20
SHAPE = {"groups": 2, "size": "128MiB", "storage": "retention_age = 1h\n"}
BATCHES = [b"0"], [b"y" * MIB], [b"2"], [b"x"] * 5000, [b"end"]


def real_files():
    """Programs of this machine, spread over all sizes up to 1 MiB."""
    sizes = sorted((path.stat().st_size, path) for path in pathlib.Path("/usr/bin").iterdir()
                   if path.is_file() and os.access(path, os.R_OK))
    return [path.read_bytes()
            for path in {size // 20000: path for size, path in sizes if size <= MIB}.values()]


@released.each_program
class Together(named_keys.Case, cluster.Light):
    def test_nodes_and_clients_of_both_versions_share_large_batches_whoever_leads(self):
        old = self.release.build().thole
        made = self.cluster(size="32MiB")
        made[1].program = old
        made.format()
        made.start()
        self.assertEqual(made.wait_healthy()["level"], self.release.level)
        sent = [(data.decode(), number < len(batch))
                for batch in BATCHES for number, data in enumerate(batch, 1)]
        lines = [json.dumps({"data": data, "continues": continues}) for data, continues in sent]
        for leader, writer in ("1", harness.THOLE), ("2", old):
            made.wait(lambda: harness.thole("leader", "transfer", leader, "-c",
                                            made.path).returncode == 0, f"node {leader} leads")
            made.append(lines, "--from-json", program=writer)
        for node, reader in ("1", harness.THOLE), ("2", old):
            printed = made.read("--node", node, "--linearizable", "--json", program=reader)
            found = [(one["data"], one.get("continues", False)) for one in map(json.loads, printed)]
            self.assertTrue(found == sent * 2, f"node {node} returns other records")

    def append_through_kills(self, made, group, files):
        """Returns the first offset. Each kill comes while the later files of a round are sent."""
        offsets = []
        with thole.Client(made.path, group=group.number) as log:
            for at in range(0, len(files), 10):
                made.wait_healthy()
                leader = made[made.wait(lambda: group.status()["leader"], "a node leads")]
                appends = [log.submit(data) for data in files[at:at + 10]]
                appends[0].result()
                leader.kill()
                offsets += [append.result() for append in appends]
                leader.start()
        self.assertEqual(offsets, list(range(offsets[0], offsets[0] + len(files))))
        return offsets[0]

    def assert_files(self, made, firsts, files):
        made.wait_healthy()
        for group, first in enumerate(firsts):
            with thole.Client(made.path, group=group) as log:
                for node in made.nodes:
                    found = log.read(first, node=node.number, linearizable=True)
                    self.assertTrue([record.data for record in found] == files)

    def test_files_come_back_after_kills_of_both_versions_and_a_restore(self):
        made = self.cluster(**SHAPE)
        made[1].program = made[2].program = self.release.build().thole
        made.format()
        made.start()
        made.wait_healthy()
        files = real_files()
        print(f"{len(files)} files, the longest of {len(files[-1])} bytes")
        self.assertGreater(len(files[-1]), MIB // 2)
        firsts = [self.append_through_kills(made, group, files) for group in made.groups]
        self.assert_files(made, firsts, files)

        self.assert_exit(harness.thole("backup", "-c", made.path, "--output", self.path("set")), 0)
        new = records.renamed(self.cluster(**SHAPE))
        new.write_group_files(new.path)
        self.assert_exit(harness.thole("restore", "-c", new.path, self.path("set")), 0)
        new.start()
        self.assert_files(new, firsts, files)


if __name__ == "__main__":
    harness.main()
