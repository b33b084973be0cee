"""The base of the tests that open the logs and backups of an archive."""
import base64
import os
import shutil

import released
from harness import cluster, thole

LARGE_LINE = b"large" * 20000  # Below level 6 a record has at most 60,000 bytes.


def payload(record):
    """The bytes of a record in JSON."""
    if "data" in record:
        return record["data"].encode()
    return base64.b64decode(record["data_base64"], validate=True)


class Stored(cluster.Case):
    """With what `release` stored at feature level `level`."""

    @classmethod
    def setUpClass(cls):
        cls.folder = cls.release.unpack(cls.addClassCleanup, cls.level)
        cls.told = released.read_told(cls.folder)
        cls.records = [(record["offset"], payload(record)) for record in cls.told["read"]]

    def old_cluster(self, **more):
        """A cluster with the kept logs, which have had no keys. Nothing is started yet."""
        storage = released.storage(self.level)
        # Below level 4 the file decides, and the entries of a test must cause no trim.
        retention = storage["retention"] if self.level >= 4 else "512KiB"
        made = self.cluster(len(self.told["log ls"]), size=storage["size"],
                            segment=storage["segment"], storage=f"retention = {retention}\n",
                            **more)
        for node in made.nodes:
            shutil.copytree(os.path.join(self.folder, f"n{node.number}"), node.data)
        return made

    def objects(self, *command, cwd=None):
        done = thole(*command, "--json", cwd=cwd)
        self.assert_exit(done, 0)
        return released.objects(done.stdout)

    def wait_raised(self, made):
        """Until the cluster has the level that it serves. No command asks for that."""
        return made.wait_status(lambda found: (found["level"] or 0) >= released.LEVEL_SERVED,
                                "the leader has raised the level")

    def assert_begins_raised(self, data):
        """A new log needs no raise."""
        self.assertGreaterEqual(self.objects("log", "ls", data)[0]["configuration"]["level"],
                                released.LEVEL_SERVED)

    def assert_has_all_features(self, made):
        """The cluster takes a large record, gives it a time, and stores a position."""
        offset, = made.append([LARGE_LINE])
        record, = self.objects("read", "-c", made.path, "--from", str(offset))
        self.assertTrue(payload(record) == LARGE_LINE, "the large record differs")
        self.assertIsNotNone(record.get("time_ns"))
        self.objects("position", "-c", made.path, "today", str(offset))
        self.assertEqual(thole("position", "-c", made.path, "today").stdout, f"{offset}\n")

    def assert_sessions_go_on(self, made):
        for name, session in self.told["sessions"].items():
            repeat = [session["lines"], "--session", name, "--first", "1"]
            if session["offsets"][-1] < self.records[0][0]:  # No record can confirm its lines.
                repeat.append("--accept-differences")
            self.assertEqual(made.append(*repeat), session["offsets"], name)
        self.assertEqual(made.read(offsets=True), self.records, "nothing was appended")

    def assert_holds(self, now, then, place=""):
        """`now` is `then`, but for keys that were added since."""
        if isinstance(then, dict) and isinstance(now, dict):
            for key, value in then.items():
                self.assertIn(key, now, place)
                self.assert_holds(now[key], value, f"{place}.{key}")
        elif isinstance(then, list) and isinstance(now, list):
            self.assertEqual(len(now), len(then), place)
            for number, value in enumerate(then):
                self.assert_holds(now[number], value, f"{place}[{number}]")
        else:
            self.assertEqual(now, then, place)
