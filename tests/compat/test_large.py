"""Released programs meet large batches, and a cluster of 0.4.0 comes to take large files."""
import errno
import json
import os
import pathlib
import random
import subprocess
import sys

import harness
import released
from harness import cluster, history, keys, load, records
from harness.library import thole
from harness.options import SEED

MIB = 2**20
SHAPE = {"groups": 2, "size": "128MiB", "storage": "retention_age = 1h\n"}
BATCHES = [b"0"], [b"y" * MIB], [b"2"], [b"x"] * 5000, [b"end"]
READER = """
import sys, thole
try:
    for record in thole.Client(sys.argv[1]).read(int(sys.argv[2])):
        print(record.offset)
except thole.Error as error:
    sys.exit(f"{error.errno} {error}")
"""


@released.each_of(release for release in released.RELEASES if release.level < 6)
class Readers(cluster.Light):
    def filled(self):
        """The offsets 1 and 3 begin a large record and a large batch."""
        made, _ = self.healthy(count=1)
        with thole.Client(made.path) as log:
            for batch in BATCHES:
                log.append_batch(batch)
        return made

    def test_its_library_stops_before_the_batch_and_check_names_the_cause(self):
        old = self.release.build().thole
        made = self.filled()
        for first in 0, 2:
            done = harness.thole("read", "-c", made.path, "--from", str(first), program=old)
            self.assertEqual((done.returncode, done.stdout), (4, f"{first}\n"))
            (finding,) = [one for one in made.status()["findings"]
                          if one["name"] == "reader_outdated"]
            self.assertIn(f"offset {first + 1},", finding["text"])
            done = harness.thole("check", "-c", made.path)
            self.assertIn("upgrade it to 0.5.0", done.stdout + done.stderr)

    def test_its_binding_gets_an_error_with_the_offset_from_the_new_library(self):
        made = self.filled()
        library = os.path.join(os.path.dirname(harness.THOLE), released.LIBRARY)
        env = {"PYTHONPATH": self.release.unpack(self.addCleanup), "THOLE_LIBRARY": library}
        for first in 0, 2:
            done = subprocess.run([sys.executable, "-c", READER, made.path, str(first)], env=env,
                                  capture_output=True, text=True, timeout=harness.PATIENCE_S)
            self.assertEqual(done.stdout, f"{first}\n")
            self.assertRegex(done.stderr, rf"^{errno.EMSGSIZE} .*offset {first + 1}\b")
            self.assertIn("THOLE_LARGE=off", done.stderr)

    def test_its_nodes_let_the_new_library_refuse_a_long_record_at_once(self):
        made = self.cluster(1)
        made[1].program = self.release.build().thole
        made.format()
        made.start()
        with thole.Client(made.path) as log:
            log.append(b"before")
            with self.assertRaises(thole.Error) as caught:
                log.submit(bytes(60001))
            self.assertEqual((caught.exception.errno, log.append(b"after")), (errno.EMSGSIZE, 1))


@released.each_of(released.since(released.V0_5_0))
class Together(cluster.Light):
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
        self.assertNotIn("reader_outdated", [one["name"] for one in made.status()["findings"]])


def real_files():
    """Programs of this machine, spread over all sizes up to 1 MiB."""
    sizes = sorted((path.stat().st_size, path) for path in pathlib.Path("/usr/bin").iterdir()
                   if path.is_file() and os.access(path, os.R_OK))
    return [path.read_bytes()
            for path in {size // 20000: path for size, path in sizes if size <= MIB}.values()]


class Upgrade(cluster.Light):
    def upgrade_under_load(self, made, old):
        clients = load.Load(made, random.Random(SEED), {"old": made.place, "new": made.place},
                            {"old": old}, made.groups)
        self.addCleanup(clients.stop)
        for node in made.nodes:
            clients.wait_progress()
            done = harness.thole("append", "-c", made.watched.path, input="x" * MIB)
            self.assert_exit(done, 1, "thole upgrade")
            self.assertEqual(node.stop(), 0)
            node.program = None
            node.start()
            made.wait_healthy()
        self.assert_exit(harness.thole("upgrade", "-c", made.path, "--yes"), 0)
        clients.wait_progress()
        clients.stop()
        clients.check_alive()
        for group in made.groups:
            start, payloads, _ = load.read_all(group, 1)
            self.assertEqual((start, history.check(clients.history(group), 0, payloads)), (0, []))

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

    def test_files_come_back_after_an_upgrade_kills_and_a_restore(self):
        old = released.V0_4_0.build().thole
        made = self.cluster(**SHAPE)
        keys.configure(made, keys.ALL)
        for node in made.nodes:
            node.program = old
        made.format()
        made.start()
        made.wait_healthy()
        self.upgrade_under_load(made, old)
        files = real_files()
        print(f"{len(files)} files, the longest of {len(files[-1])} bytes")
        self.assertGreater(len(files[-1]), MIB // 2)
        firsts = [self.append_through_kills(made, group, files) for group in made.groups]
        self.assert_files(made, firsts, files)

        self.assert_exit(harness.thole("backup", "-c", made.path, "--output", self.path("set")), 0)
        new = records.renamed(self.cluster(**SHAPE))
        new.write_group_files(new.path)
        keys.configure(new, keys.ALL)
        self.assert_exit(harness.thole("restore", "-c", new.path, self.path("set")), 0)
        new.start()
        self.assert_files(new, firsts, files)


if __name__ == "__main__":
    harness.main()
