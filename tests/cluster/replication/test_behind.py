"""A follower that was away for long: behind the log start, and far behind its end."""
import threading

import harness
from harness import thole
from harness.cluster import Light
from harness.records import Stream, record_of, run


class Behind(Light):
    def one_away(self, **more):
        """Three nodes, and the number of a follower of theirs that was killed."""
        made = self.cluster(**more)
        made.format()
        made.start()
        leader = made.wait_healthy()["leader"]
        away = leader % 3 + 1
        made[away].kill()
        return made, away

    def append(self, made, lines):
        done = run("append", "-c", made.path, stdin=b"\n".join(lines))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(len(done.stdout.splitlines()), len(lines))


class LogStart(Behind):
    def test_a_follower_whose_entries_are_trimmed_gets_a_snapshot_and_can_lead(self):
        made, away = self.one_away(size="16MiB", storage="retention = 4MiB\n")
        once = ["append", "-c", made.path, "--session", "once", "--first", "1",
                "--accept-differences"]  # It gets trimmed.
        self.assertEqual(run(*once, stdin=b"first\n").stdout, b"0\n")
        lines = [b"%d" % i + b"x" * 50000 for i in range(400)]
        self.append(made, lines)
        leader = made.status()["leader"]
        made[leader].kill()  # So the quorum needs the follower.
        made[away].start()
        made.wait(lambda: "installed the leader's snapshot" in made[away].said(), "it says so")
        self.append(made, [b"last"])
        made[leader].start()
        made[away].kill()
        made[away].start()
        made.wait_healthy()
        made.wait(lambda: thole("leader", "transfer", str(away), "-c", made.path).returncode == 0,
                  "the follower leads")
        self.assertEqual(run(*once, stdin=b"first\n").stdout, b"0\n")
        done = run("read", "-c", made.path, "--node", str(away), "--from", "351")
        self.assertEqual(done.stdout.splitlines(), lines[350:] + [b"last"], done.stderr)
        made.stop()
        self.assert_exit(thole("log", "verify", made[away].data), 0)


class CatchUp(Behind):
    @harness.part("faults")
    def test_what_a_follower_lacks_is_kept_beyond_the_retention_while_there_is_room(self):
        made, away = self.one_away(size="32MiB", storage="retention = 4MiB\n")
        self.append(made, [b"%d" % i + b"x" * 50000 for i in range(400)])
        found = made.status()
        self.assertEqual(found["nodes"][found["leader"] - 1]["log_start_offset"], 0)
        made[away].start()
        made.wait_status(lambda found: found["healthy"] and all(
            node["log_start_offset"] > 0 for node in found["nodes"]), "all are in step and trim")

    @harness.part("faults")
    def test_a_follower_away_for_100000_records_catches_up_under_load(self):
        made, away = self.one_away(size="256MiB", extra="catchup = 16MiB\n")
        rng = harness.rng(self)
        padding = rng.randbytes(4096).hex().encode()
        lines = [b"%d " % i + padding[:rng.randrange(400)] for i in range(100000)]
        self.append(made, lines)
        before = made.status()
        self.assertGreaterEqual(before["nodes"][before["leader"] - 1]["log_end_offset"], 100000)
        load = Stream(self, "append", "-c", made.path)
        more = []
        caught_up = threading.Event()

        def write():
            while not caught_up.is_set() and len(more) < 1000000:
                more.append(b"more %d" % len(more))
                if not load.put(more[-1]):
                    return

        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(caught_up.set)
        made.wait(lambda: len(load.lines) >= 100, "lines are acknowledged")
        made[away].start()
        acked = len(load.lines)
        made.wait(lambda: (made.status()["nodes"][away - 1]["log_end_offset"] or 0) >= 100000,
                  "the follower has what it missed")
        self.assertGreater(len(load.lines), acked)  # Commits went on meanwhile.
        caught_up.set()
        writer.join()
        self.assertEqual(load.end(), (0, ""))
        total = 100000 + len(more)
        self.assertEqual([int(line) for line in load.lines], list(range(100000, total)))
        made.wait_status(
            lambda found: found["healthy"]
            and found["nodes"][away - 1]["log_end_offset"] == total, "it has everything")
        for node in made.nodes:
            done = run("read", "-c", made.path, "--node", str(node.number), "--json")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual([record_of(line) for line in done.stdout.splitlines()],
                             list(enumerate(lines + more)), f"node {node.number}")


if __name__ == "__main__":
    harness.main()
