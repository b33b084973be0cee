"""A node starts from its checkpoint: what it reads, what it restores, and what becomes of damage in
the segments that it has not read."""
import json
import pathlib
import re

import harness
from harness import changing, thole
from harness.library import thole as binding
from harness.disks.logfile import CHECKPOINTS, PAGE, PAYLOAD, WATERMARKS, LogFile, dump, run_json

LINE_BYTES = 60000
ENOUGH = 90  # Lines for a checkpoint.
NO_SCRUB = {"scrub": "0"}


def lines(first, count):
    return [(b"%d " % number).ljust(LINE_BYTES, b"x") for number in range(first, first + count)]


class Checkpoints(changing.Light):
    def filled(self, node_count, raft, line_count=ENOUGH, size="16MiB"):
        made = self.serving(node_count, storage={"size": size, "segment": "1MiB"}, raft=raft)
        made.append(lines(0, line_count))
        return made

    def counted(self, made, node, name):
        found = json.loads(made.command("net", "stat", "--json").stdout)["nodes"]
        return next(one for one in found if one["id"] == node.number)["counters"][f"replica.{name}"]

    def restart(self, made):
        """Kill the only node and start it. Returns how many bytes it has read of its disk."""
        made[1].kill()
        made[1].start()
        made.wait_healthy()
        return self.read_bytes(made[1])

    def read_bytes(self, node) -> int:
        counts = pathlib.Path(f"/proc/{node.process.pid}/io").read_text(encoding="ascii")
        return int(re.search(r"^read_bytes: (\d+)", counts, re.MULTILINE)[1])

    def damage(self, node, offset):
        """Change a byte of this record in the log of a stopped node."""
        entries, _ = dump(node.data, "--headers")
        entry = [entry for entry in entries if entry["record_count"] > 0][offset]
        LogFile(node.data).flip(entry["position"] + PAGE + PAYLOAD)

    @harness.part("faults")
    def test_a_start_after_sigkill_reads_at_most_twice_as_much_with_ten_times_the_records(self):
        made = self.filled(1, NO_SCRUB, 200, "160MiB")
        few_bytes = self.restart(made)
        if few_bytes == 0:
            self.skipTest("the kernel counts no reads of this filesystem")
        made.append(lines(200, 1800))
        many_bytes = self.restart(made)
        print(f"    a start reads {few_bytes / 1e6:.1f} MB, and then {many_bytes / 1e6:.1f} MB")
        self.assertLessEqual(many_bytes, 2 * few_bytes)
        self.assertTrue(made.read("--linearizable") == lines(0, 2000))

    def restart_torn(self, made, is_named: bool) -> int:
        """Tear the last page of a follower, or the one behind. Returns what its start reads."""
        node = made[made.wait_healthy()["leader"] % 2 + 1]
        node.kill()
        log = LogFile(node.data)
        end = run_json("verify", node.data)["end_position"]
        log.write(end - is_named * PAGE + 512, b"U" * 512)
        log.flip_at(*WATERMARKS)
        self.assertEqual(run_json("verify", node.data, code=1)["state"], "suspect")
        node.start()
        made.append([b"later"])
        made.wait_healthy()
        return self.read_bytes(node)

    @harness.part("faults")
    def test_a_start_after_a_torn_write_reads_at_most_twice_as_much_of_ten_times_the_log(self):
        small = self.filled(3, NO_SCRUB, 200, "32MiB")
        large = self.filled(3, NO_SCRUB, 2000, "320MiB")
        for is_named in False, True:
            few_bytes, many_bytes = (self.restart_torn(made, is_named) for made in (small, large))
            if few_bytes == 0:
                self.skipTest("the kernel counts no reads of this filesystem")
            print(f"    a start reads {few_bytes / 1e6:.1f} MB, and {many_bytes / 1e6:.1f} MB")
            self.assertLessEqual(many_bytes, 2 * few_bytes)

    def test_a_start_restores_the_state_from_the_checkpoint_or_without_it(self):
        made = self.serving(1, storage={"size": "16MiB", "segment": "1MiB"})
        named = (lines(0, 2), "--session", "orders", "--first", "1")
        made.append(*named)
        self.assert_exit(made.command("position", "audit", 1), 0)
        made.append(lines(2, ENOUGH))
        for is_damaged in (False, True):
            self.assertEqual(made[1].stop(), 0)
            if is_damaged:
                LogFile(made[1].data).flip_at(*(at + PAGE for at in CHECKPOINTS))
            made[1].start()
            made.wait_healthy()
            self.assertEqual(self.counted(made, made[1], "records_applied") > ENOUGH, is_damaged)
            self.assertEqual(made.append(*named), [0, 1])
            self.assertEqual(made.command("position", "audit").stdout, "1\n")
            self.assertTrue(made.read("--linearizable", "--from", 30, "--count", 1) == lines(30, 1))

    @harness.part("faults")
    def test_segments_that_a_start_has_not_read_can_be_trimmed_and_sent(self):
        made = self.serving(1, storage={"size": "16MiB", "segment": "1MiB"})
        named = (lines(0, 2), "--session", "orders", "--first", "1")
        made.append(*named)
        made.append(lines(2, ENOUGH))
        self.restart(made)
        self.assert_exit(made.command("trim", "--before", 40), 0)
        self.restart(made)
        self.join(made, made.launch(2))
        made.lead(made[2])
        self.assertEqual(made.append(*named, "--accept-differences"), [0, 1])  # Trimmed.
        kept = made.read("--linearizable")
        self.assertLess(len(kept), ENOUGH - 20)
        self.assertTrue(kept == lines(0, ENOUGH + 2)[-len(kept):])

    @harness.part("faults")
    def test_a_small_log_keeps_the_sessions_of_entries_that_it_has_discarded(self):
        made = self.serving(1, storage={"size": "24MiB", "retention": "16MiB"})
        named = ([b"first"], "--session", "early", "--first", "1")
        made.append(*named)
        made.append(lines(1, 170))
        small = made.launch(2, storage={"size": "8MiB", "retention": "2MiB"})
        self.assert_exit(made.member("add", small.argument), 0)
        made.enlist(small)
        made.wait(lambda: made.members()["members"][1]["missing_entries"] == 0, "it catches up")
        self.assertEqual(small.stop(), 0)
        small.start()
        self.assert_exit(made.member("replace", 1, small.argument, "--accept-trim"), 0)
        made.forget(made[1])
        self.assertEqual(made.append(*named, "--accept-differences"), [0])  # Trimmed.

    @harness.part("faults")
    def test_a_cluster_of_one_fails_the_reads_of_damaged_records_and_its_check(self):
        made = self.filled(1, NO_SCRUB)
        made.stop()
        self.damage(made[1], 5)
        made.start()
        made.wait_healthy()
        checked = made.command("check")
        self.assert_exit(checked, 0)
        self.assertIn("scrub = 0", checked.stdout + checked.stderr)
        done = made.command("read")
        self.assert_exit(done, 4, "damaged", "offset 5")
        self.assertTrue(done.stdout.encode().splitlines() == lines(0, 5))
        self.assertTrue(made.status()["nodes"][0]["unrepaired"])
        self.assertNotEqual(made.command("check").returncode, 0)
        self.assertTrue(made.read("--linearizable", "--from", 6) == lines(6, ENOUGH - 6))

    @harness.part("faults")
    def test_old_damage_and_a_torn_end_cost_a_cluster_of_one_no_intact_record(self):
        made = self.filled(1, NO_SCRUB)
        made.stop()
        last = [entry for entry in dump(made[1].data, "--headers")[0] if "index" in entry][-1]
        self.damage(made[1], 5)
        advice = made.command("doctor", "--node", 1).stdout
        self.assertIn("offset 5", advice)
        self.assertNotIn("--discard", advice)
        LogFile(made[1].data).write(last["position"] + last["pages"] * PAGE, b"U" * 512)
        self.assert_exit(made.command("start", "--node", 1), 1, "--discard-suspect")
        for flag in ("--discard-suspect", "--discard-damaged"):
            made[1].start(flag)
            self.assertTrue(made.read("--linearizable", "--from", 6) == lines(6, ENOUGH - 6))
            self.assertEqual(made[1].stop(), 0)

    @harness.part("faults")
    def test_old_damage_does_not_hide_that_the_other_voter_has_left(self):
        made = self.filled(1, NO_SCRUB, 2)
        self.join(made, made.launch(2))
        made.append(lines(2, 8))
        made.lead(made[1])
        self.assert_exit(made.member("remove", 2), 0)
        made.forget(made[2])
        made.append(lines(10, ENOUGH - 10))
        made.stop()
        self.damage(made[1], ENOUGH - 2)
        self.damage(made[1], 5)
        self.assert_exit(made.command("start", "--node", 1), 1, "--discard-damaged")
        made[1].start("--discard-damaged")
        self.assertTrue(made.read("--linearizable", "--from", 6) == lines(6, ENOUGH - 8))

    @harness.part("faults")
    def test_a_voter_that_stops_right_after_a_removal_knows_that_it_is_alone(self):
        # This election timeout makes periodic work rare, so it does not hide a late superblock.
        made = self.filled(1, {**NO_SCRUB, "election": "4s-5s", "disk_stall": "5s"}, 2)
        self.join(made, made.launch(2))
        self.assert_exit(made.member("remove", 2), 0)
        made.append(lines(2, 2))
        self.assertEqual(made[1].stop(), 0)
        made.forget(made[2])
        self.damage(made[1], 3)
        self.assert_exit(made.command("start", "--node", 1), 1, "--discard-damaged")
        made[1].start("--discard-damaged")
        made.wait_status(lambda found: found["available"], "the node has elected itself")
        self.assertTrue(made.read("--linearizable") == lines(0, 3))

    @harness.part("faults")
    def test_the_scrubber_or_a_read_has_unread_damage_repaired(self):
        for raft in ({}, NO_SCRUB):
            with self.subTest(raft=raft):
                made = self.filled(3, raft)
                made.stop()
                self.damage(made[2], 5)
                made.start()
                made.wait_healthy()
                if raft:
                    self.assertEqual(self.counted(made, made[2], "scrub_bytes"), 0)
                    self.assertTrue(made.read("--linearizable", "--node", 2) == lines(0, ENOUGH))
                made.wait(lambda made=made: self.counted(made, made[2], "scrub_pages") == 1,
                          "the scrubber has written the page")
                made.stop()
                self.assert_exit(thole("log", "verify", made[2].data), 0)

    @harness.part("faults")
    def test_thousands_of_sessions_outlive_a_start_from_the_checkpoint(self):
        made = self.serving(1, storage={"size": "128MiB", "segment": "4MiB"})
        for number in range(2500):
            with binding.Client(made.path, session=f"writer-{number}") as client:
                client.append(b"first")
        made.append(lines(0, 600))
        before = made.command("sessions").stdout
        self.assertEqual(self.counted(made, made[1], "checkpoints_too_large"), 0)
        self.restart(made)
        self.assertLess(self.counted(made, made[1], "records_applied"), 600)
        self.assertIn("writer-2499", before)
        self.assertTrue(made.command("sessions").stdout == before)


if __name__ == "__main__":
    harness.main()
