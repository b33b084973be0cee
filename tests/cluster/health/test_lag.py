"""`check` and `status` warn about a lag that does not shrink, and about no other lag."""
import threading
import time
from typing import Any

import harness
from harness import changing
from harness.library import thole as binding
from harness.disks.sick import SlowDisk

WARNING = "does not shrink"
LOOKS = 5


class Lag(changing.Case):
    def begin(self, **raft: str) -> None:
        """Three voters, of which node 1 leads. The disk of node 3 can be slowed."""
        made = self.made = self.cluster(storage={"size": "256MiB", "segment": "4MiB",
                                                 "retention": "192MiB"},
                                        raft=raft, flags=["--idle", "block"])
        self.disk = SlowDisk(made[3])
        made[3].flags = [*made.flags, *self.disk.flag]
        made.format()
        made.start()
        made.wait_healthy()
        made.wait(lambda: all(made.command("leader", "transfer", 1, path=one.path).returncode == 0
                              for one in made.groups), "node 1 leads")

    def load(self, pause_s: float = 0) -> None:
        """Append small records to the watched group, one at a time, until the case ends."""
        ended = threading.Event()

        def write() -> None:
            with binding.Client(self.made.watched.path, timeout=harness.PATIENCE_S) as client:
                while not ended.wait(pause_s):
                    client.append(b"small")
        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(ended.set)

    def seconds_for_commits(self, count: int) -> float:
        """A disk must be slower than a pipeline of commits, however slow the machine is."""
        with binding.Client(self.made.watched.path, timeout=harness.PATIENCE_S) as client:
            client.append(b"small")
            begin = time.monotonic()
            for _ in range(count):
                client.append(b"small")
        return time.monotonic() - begin

    def wait_warning(self, number: int) -> None:
        def warns() -> bool:
            done = self.made.command("check")
            return WARNING in done.stdout and f"node {number}" in done.stdout and \
                "Its disk or CPU" in done.stdout and done.returncode == 0
        self.made.wait(warns, "check warns")

        def persisting(found: dict[str, Any]) -> list[int]:
            return [node["id"] for node in found["nodes"] if node["lag_persists"]]
        self.made.wait(lambda: persisting(self.made.status()) == [number], "the JSON names it")

    def test_a_voter_with_a_slow_disk_is_a_warning_until_it_keeps_up(self) -> None:
        self.begin()
        self.load()
        self.disk.set(max(0.2, self.seconds_for_commits(100)))
        self.wait_warning(3)
        self.disk.set(0)
        self.made.wait(lambda: WARNING not in self.made.command("check").stdout, "it keeps up")

    def test_a_voter_that_falls_far_behind_is_not_healthy(self) -> None:
        self.begin()
        self.load()
        self.disk.set(8)  # Even the writer of a busy machine must outrun this disk.

        def fails_for_the_lag(found: dict[str, Any]) -> bool:
            """Such a disk also stalls, and the line of `check` has only the first failure."""
            return found["exit"] == 1 and found["nodes"][2]["lag_persists"] and any(
                finding["severity"] == "failure" and finding["text"].startswith("node 3") and
                WARNING in finding["text"] and "Its disk or CPU" in finding["text"]
                for finding in found["findings"])
        self.made.wait(lambda: fails_for_the_lag(self.made.status()), "the lag is a failure")

    def test_a_learner_with_a_slow_disk_is_a_warning(self) -> None:
        self.begin()
        node = self.made.prepare(self.made.create(4))
        disk = SlowDisk(node)
        node.start(*disk.flag)
        self.assert_exit(self.made.member("add", node.argument), 0)
        self.made.enlist(node)
        self.load()
        disk.set(max(0.2, self.seconds_for_commits(100)))
        self.wait_warning(4)

    def test_followers_that_keep_up_are_no_warning(self) -> None:
        self.begin()
        for _ in range(4):
            self.load()
        for _ in range(4 * LOOKS):
            self.assertNotIn(WARNING, self.made.command("check").stdout)

    def test_a_follower_that_gains_only_in_bytes_is_no_warning(self) -> None:
        self.begin(catchup="6MiB")
        self.made[3].stop()
        self.made.watched.append([b"x" * 60000] * 2000)
        self.load(pause_s=0.002)
        self.made[3].start()
        self.made.wait(lambda: self.made.status()["nodes"][2]["commit_index"] > 20, "it fetches")
        for _ in range(LOOKS):
            node = self.made.status()["nodes"][2]
            self.assertEqual((node["lags"], node["lag_persists"]), (True, False))


if __name__ == "__main__":
    harness.main()
