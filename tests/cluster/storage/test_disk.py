"""Disks that a node cannot use as it would: no io_uring, stalls, no space, errors."""
import json
import resource
import threading
import time

import harness
from harness import cluster, thole
from harness.disks.logfile import LogFile
from harness.library import thole as binding
from harness.records import Records
from harness.disks.sick import Slowable, forbidden

WATCHFUL = cluster.STEADY.replace("disk_stall = 5s", "disk_stall = 2s")
HELD_S = 8  # Well beyond that limit, and less than the 10 s after which a node ends.
TOLERATED_S = 4  # Less than the `disk_stall` of STEADY, which is the highest that a node accepts.


class WithoutRing(Records):
    def forbid(self, made, error="EPERM"):
        for node in made.nodes:
            node.place = forbidden(error)

    def test_a_start_without_io_uring_names_the_cause_and_what_else_there_is(self):
        made = self.cluster(1)
        made.format()
        for error, cause in [("EPERM", "seccomp profile"), ("ENOSYS", "kernel has no io_uring")]:
            done = thole("start", "-c", made.path, "--node", "1", place=forbidden(error))
            self.assert_exit(done, 3, "io_uring", cause, "--io posix")
            self.assertEqual(done.stdout, "")

    def test_tools_for_a_log_need_no_io_uring(self):
        made = self.cluster(1)
        done = thole("format", "-c", made.path, "--node", "1", place=forbidden())
        self.assert_exit(done, 0)
        done = thole("log", "verify", made[1].data, place=forbidden())
        self.assert_exit(done, 0)

    def test_posix_serves_where_io_uring_is_forbidden_and_is_shown_as_degraded(self):
        made = self.cluster()
        self.forbid(made)
        made.format()
        for node in made.nodes:
            node.start("--io", "posix")
            self.assertIn("DEGRADED on request: --io posix", node.said())
        made.wait_healthy()
        lines = [b"record %d" % i for i in range(2000)]
        self.append(made, b"".join(line + b"\n" for line in lines))
        found = made.status()
        self.assertEqual([node["posix_disk"] for node in found["nodes"]], [True, True, True])
        self.assertEqual([node["durability"] for node in found["nodes"]], ["dsync"] * 3)
        self.assertIn("DEGRADED: no io_uring", thole("status", "-c", made.path).stdout)
        done = thole("check", "-c", made.path)
        self.assert_exit(done, 0)
        self.assertIn("degraded on request: nodes 1, 2, 3 without io_uring", done.stdout)
        made[found["leader"]].kill()
        made.wait_other_leader(found["leader"])
        for node in made.nodes:
            if node.process is not None:
                node.kill()
        for node in made.nodes:
            node.start("--io", "posix")
        made.wait_healthy()
        self.read_everywhere(made, lines)
        self.assertEqual([node.stop() for node in made.nodes], [0, 0, 0])
        for node in made.nodes:
            self.assert_exit(thole("log", "verify", node.data), 0)

    @harness.part("commands")
    def test_a_log_goes_from_one_disk_to_the_other_and_results_name_whose_is_degraded(self):
        made = self.cluster()
        made.format()
        made[1].start("--io", "posix")
        made[2].start("--io", "io_uring")
        made[3].start()
        made.wait_healthy()
        self.append(made, b"one\n")
        done = thole("bench", "run", "-c", made.path, "--force", "--json", "--no-floor",
                     "--rate", "100",
                     "--duration", "300ms", "--warmup", "100ms")
        found = json.loads(done.stdout)
        self.assertEqual(found["config"]["posix_disks"], [1])
        self.assertEqual(found["verify"]["lost"], 0)
        done = thole("bench", "run", "-c", made.path, "--force", "--no-floor", "--rate", "100",
                     "--duration", "300ms", "--warmup", "100ms")
        self.assertIn("DEGRADED on request: no io_uring (--io posix), of node 1",
                      done.stdout + done.stderr)
        made[1].stop()
        made[1].start()
        made.wait_healthy()
        self.assertEqual([node["posix_disk"] for node in made.status()["nodes"]], [False] * 3)
        self.append(made, b"two\n")

    def test_there_is_no_other_disk_and_none_of_memory(self):
        made = self.cluster(1)
        done = thole("start", "-c", made.path, "--node", "1", "--io", "fast")
        self.assert_exit(done, 2, "--io", "io_uring", "posix")
        made = self.cluster(1, durability="memory")
        done = thole("start", "-c", made.path, "--node", "1", "--io", "posix")
        self.assert_exit(done, 2, "--io", "memory")

    def test_a_posix_disk_that_fails_while_serving_ends_the_node_with_5(self):
        made = self.cluster()
        made.format()
        for node in made.nodes:
            node.start("--io", "posix")
        old = made.wait_healthy()["leader"]
        victim = made[old % 3 + 1]
        resource.prlimit(victim.process.pid, resource.RLIMIT_FSIZE, (8192, 8192))
        made[old].kill()
        self.assertEqual(victim.wait_end(), 5, victim.said())
        self.assertIn("its disk failed: File too large", victim.said())


class Broken(Records):
    def test_a_page_that_cannot_be_read_is_bad_and_no_start_guesses_what_it_was(self):
        made = self.cluster(1)
        made.format()
        made.start()
        made.wait_healthy()
        self.append(made, b"one\ntwo\n")
        self.assertEqual(made[1].stop(), 0)
        broken = forbidden(f"EIO@{LogFile(made[1].data).ring_offset}")
        done = thole("log", "verify", made[1].data, place=broken)
        self.assert_exit(done, 1)
        self.assertIn("the disk cannot read it", done.stdout)
        done = thole("start", "-c", made.path, "--node", "1", "--io", "posix", place=broken)
        self.assert_exit(done, 1, "damaged")
        self.assert_exit(thole("log", "verify", made[1].data), 0)
        made.start()
        made.wait_healthy()
        self.assertEqual(self.read(made, "--linearizable"), [(0, b"one"), (1, b"two")])


class Stalls(Slowable):
    def stalled_leader_goes(self, *more):
        made, old = self.slowable(*more, raft=WATCHFUL)
        self.append(made, b"before\n")
        self.slow[old].set(HELD_S)
        self.append(made, b"while it stalls\n")  # The others' disks commit.
        made.wait_other_leader(old)
        self.append(made, b"another leads\n")
        self.slow[old].set(0)
        made.wait_healthy()
        self.read_everywhere(made, [b"before", b"while it stalls", b"another leads"])
        self.assertIsNone(made[old].process.poll())
        self.assertEqual([node.stop() for node in made.nodes], [0, 0, 0])

    def test_a_leader_whose_disk_stalls_hands_over_and_serves_on(self):
        self.stalled_leader_goes()

    @harness.part("faults")
    def test_a_leader_whose_posix_disk_stalls_hands_over_too(self):
        self.stalled_leader_goes("--io", "posix")

    def test_a_disk_that_stalls_is_told_by_check_until_it_does_no_more(self):
        made, leader = self.slowable(raft=WATCHFUL)
        sick = leader % 3 + 1
        self.slow[sick].set(HELD_S)
        self.append(made, b"one\n")
        made.wait_status(lambda found: f"node {sick} is degraded: its disk stalls"
                         in found["notes"], "the stall is told")
        self.assert_exit(thole("check", "-c", made.path), 1)
        self.slow[sick].set(0)
        made.wait_healthy()


@harness.part("measure")
class Gap(Slowable):
    def status_in_a_stall(self, made, log, sick, records):
        """The status after the appends, or None if the stall had to end before it."""
        end = time.monotonic() + TOLERATED_S
        release = threading.Timer(TOLERATED_S, self.slow[sick].set, [0])
        self.slow[sick].set(60)
        release.start()
        for record in records:
            log.append(record)
        found = made.wait_status(lambda found: all(node["reachable"] for node in found["nodes"]),
                                 "all nodes answer")
        release.cancel()
        release.join()
        self.slow[sick].set(0)
        return found if time.monotonic() < end else None

    def goes_on_while_the_disk_stalls(self, of_leader):
        """The appends return before the disk has written them, and without a new leader."""
        made, _ = self.slowable(size="8MiB")
        records = [b"before"]
        with binding.Client(made.path) as log:
            log.append(b"before")
            for count in 10, 5, 2, 1, 1, 1:  # A stall cannot be longer, so a slow host does less.
                leader = made.wait_healthy()["leader"]
                sick = leader if of_leader else leader % 3 + 1
                records += [b"while it stalls"] * count
                if found := self.status_in_a_stall(made, log, sick, records[-count:]):
                    break
        self.assertIsNotNone(found, "the appends outlasted every stall")
        self.assertEqual(found["leader"], leader)
        self.assertLessEqual(found["nodes"][sick - 1]["durable_index"],
                             found["nodes"][leader - 1]["commit_index"] - count)
        made.wait_healthy()
        self.read_everywhere(made, records)

    def test_commits_go_on_while_the_leaders_disk_stalls(self):
        self.goes_on_while_the_disk_stalls(of_leader=True)

    def test_commits_go_on_while_a_followers_disk_stalls(self):
        self.goes_on_while_the_disk_stalls(of_leader=False)


if __name__ == "__main__":
    harness.main()
