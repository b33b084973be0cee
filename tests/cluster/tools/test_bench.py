"""`thole bench run -c FILE`: a result over real processes, its floor and its verification.

A busy machine may make a run invalid. Even then nothing acknowledged may be lost, and what could
not be measured is null and says why. Only the cases of `measure` need a machine that keeps up.
"""
import json
import os
import signal
import time

import harness
from harness import thole
from harness.benchmark import has_records_and_floor
from harness.cluster import Light

SHORT = ["--duration", "300ms", "--warmup", "0s", "--idle", "block"]
ENDLESS = ["--rate", "50", "--duration", "120s", "--warmup", "0s", "--idle", "block"]


class Roomy(Light):
    def cluster(self, *arguments, size="32MiB", **more):
        """With room for a page a record."""
        return super().cluster(*arguments, size=size, **more)


class Bench(Roomy):
    def object_of(self, done):
        self.assertIn(done.returncode, [0, 1], done.stderr)
        found = json.loads(done.stdout)
        self.assertIs(found["valid"], done.returncode == 0, found["invalid_reasons"])
        return found

    def bench(self, path, *arguments, first_ms=300, enough=harness.has_records):
        """The first run that has done enough. Each takes twice as long as the one before."""
        for duration in harness.longer_and_longer(first_ms):
            done = thole("bench", "run", "-c", path, *arguments, *duration, "--json")
            if not harness.none_was_answered(done) and enough(self.object_of(done)):
                return self.object_of(done)

    def assert_nothing_lost(self, found):
        self.assertIsNotNone(found["verify"], found["invalid_reasons"])
        for wrong in ["lost", "duplicated", "out_of_order", "damaged"]:
            self.assertEqual(found["verify"][wrong], 0, found["verify"])

    def assert_only_its_records(self, found):
        """A record that the client has given up may be in the log, too."""
        verify = found["verify"]
        self.assertIn(verify["records"] - verify["acked"], range(found["counts"]["unanswered"] + 1))

    def folders(self, made):
        return [sorted(os.listdir(node.data)) for node in made.nodes]

    @harness.part("default")
    def test_a_closed_loop_is_a_whole_result_beside_its_floor(self):
        harness.need_io_uring()
        made, status = self.healthy()
        found = self.bench(made.path, "--closed", "--clients", "1", "--warmup", "0s")
        self.assertIs(found["durable"], True)
        self.assertEqual(found["config"]["net"], "udp")
        self.assertGreaterEqual(found["config"]["mtu"], 1500)
        self.assertEqual(found["config"]["nodes"], 3)
        self.assertEqual(found["config"]["idle"], "auto")
        self.assertEqual(found["config"]["client"], "own process, udp")
        self.assertEqual(found["config"]["load"], "closed")
        self.assertEqual(found["config"]["leader"], status["leader"])
        self.assertEqual(found["config"]["log_size_bytes"], 32 << 20)
        self.assertIsNone(found["offered_per_s"])
        counts = found["counts"]
        self.assertGreater(counts["acked"], 0)
        self.assertEqual(counts["sent"], counts["acked"] + counts["unanswered"])
        self.assertEqual(found["latency_ns"]["response"]["count"], counts["acked"])
        self.assertIsNone(found["floors_why"])
        self.assertIn("commit_count", found["floors_ns"])
        self.assertEqual(set(found["ratio_to_floor"]), {"p50", "p99"})
        self.assert_nothing_lost(found)
        self.assertEqual(found["verify"]["by"], "log files")
        self.assertEqual(found["verify"]["foreign"], 0)
        self.assertGreaterEqual(found["verify"]["acked"], counts["acked"])
        self.assert_only_its_records(found)
        self.assertEqual([node["id"] for node in found["nodes"]], [1, 2, 3])
        self.assertGreater(found["writes"]["count"], 0)
        self.assertEqual(self.folders(made), [["log"]] * 3, "the floor leaves no file")

    @harness.part("measure")
    def test_a_closed_loop_after_a_warm_up_has_rounds_of_its_floor(self):
        made, _ = self.healthy()
        found = self.bench(made.path, "--closed", "--warmup", "200ms",
                           enough=lambda found: found["floors_ns"]["commit_count"])
        self.assert_nothing_lost(found)
        self.assertGreater(found["verify"]["acked"], found["counts"]["acked"])
        self.assertEqual(found["verify"]["records"], found["verify"]["acked"])

    def test_runs_one_after_the_other_begin_where_the_log_ends(self):
        made, _ = self.healthy()
        acked = [0]
        while sum(acked[:-1]) * 8192 <= 1 << 20:  # Until more than a segment lay below a run.
            found = self.bench(made.path, "--rate", "1k", "--size", "8KiB", "--no-floor", *SHORT)
            acked.append(found["verify"]["acked"])
            self.assert_nothing_lost(found)
            self.assertEqual(found["verify"]["foreign"], 0)
            self.assert_only_its_records(found)
            self.assertEqual(found["floors_why"], "not asked for")
            self.assertIsNone(found["floors_ns"])
            self.assertIsNone(found["ratio_to_floor"]["p50"])

    def running(self, made, *arguments):
        process = self.background("bench", "run", "-c", made.path, "--json", *arguments)
        self.wait_progress(made)
        return process

    def wait_progress(self, made):
        """Until more than ten further records are committed."""
        def end(found):
            return max(node["log_end_offset"] or 0 for node in found["nodes"])
        before = end(made.status())
        made.wait_status(lambda found: end(found) > before + 10, "the load goes on")

    def interrupted(self, process):
        process.send_signal(signal.SIGINT)
        return self.finished(process)

    def finished(self, process):
        return self.object_of(super().finished(process))

    def assert_refused(self, made, *command):
        before = [group.read() for group in map(made.group, range(2))]
        self.assert_exit(thole("bench", *command, "-c", made.path), 1, "group 1", "--force")
        self.assertEqual([group.read() for group in map(made.group, range(2))], before)

    @harness.part("ci")
    def test_a_log_is_measured_again_and_again_until_it_has_another_record(self):
        made, _ = self.healthy(groups=2)
        load = ["--no-floor", "--rate", "100", *SHORT]
        self.bench(made.path, *load, "--size", "1")
        self.bench(made.path, *load, "--writers", "70", "--force")
        killed = self.running(made, *ENDLESS, "--no-floor")
        self.bench(made.path, *load)
        self.wait_progress(made)
        killed.kill()
        killed.communicate()
        for _ in range(2):
            self.bench(made.path, *load)
        listed = thole("sessions", "-c", made.path, "--group", "0", "--json")
        self.assertLess(json.loads(listed.stdout)["names"], 70)
        made.group(1).append([""])
        self.assert_refused(made, "run", *load, "--group", "0")
        self.bench(made.path, *load, "--force")
        self.assert_refused(made, "sweep", "--rates", "100", "--no-floor", *SHORT)
        self.assert_refused(made, "failover", "--fault-command", "true", "--heal-command", "true")

    @harness.part("ci")
    def test_a_quiet_log_whose_records_have_aged_is_still_in_use(self):
        made, _ = self.healthy(count=1, groups=2, storage="retention_age = 1s\n")
        made.group(1).append(["aged"])
        harness.wait_for(lambda: not made.group(1).read(), "the record is trimmed")
        self.assert_refused(made, "run", "--no-floor", "--rate", "100", *SHORT)

    def test_records_of_another_client_are_told_apart(self):
        made, _ = self.healthy()
        process = self.running(made, *ENDLESS)
        done = thole("append", "-c", made.path, input="a\nb\nc\n")
        self.assert_exit(done, 0)
        self.wait_progress(made)
        found = self.interrupted(process)
        self.assert_nothing_lost(found)
        self.assertEqual(found["verify"]["foreign"], 3)
        self.assert_exit(thole("bench", "run", "-c", made.path, *SHORT), 1, "--force")

    def test_a_leader_that_dies_in_the_middle_loses_nothing(self):
        made, status = self.healthy()
        process = self.running(made, *ENDLESS)
        made[status["leader"]].kill()
        made.wait_other_leader(status["leader"])
        self.wait_progress(made)
        found = self.interrupted(process)
        self.assert_nothing_lost(found)
        self.assertGreater(found["counts"]["acked"], 0)
        self.assertEqual(sum(found["counts"]["refused"].values()), 0, "the writer repeats them")

    def test_without_the_files_records_are_read_back_and_there_is_no_floor(self):
        made, _ = self.healthy()
        path = os.path.join(made.folder, "client.ini")
        with open(made.path, encoding="ascii") as config, open(path, "w", encoding="ascii") as out:
            out.writelines(line for line in config if not line.startswith("data"))
        for size in ["256", "20000"]:  # In one frame, and in parts.
            found = self.bench(path, "--rate", "200", "--size", size, *SHORT)
            self.assert_nothing_lost(found)
            self.assertEqual(found["verify"]["by"], "reads")
            self.assert_only_its_records(found)
            self.assertIn("no folder here", found["floors_why"])
            self.assertIsNone(found["floors_ns"])
            self.assertIsNone(found["ratio_to_floor"]["p50"])

    @harness.part("ci")
    def test_memory_mode_is_not_durable_and_has_nothing_to_verify(self):
        made = self.cluster(durability="memory")
        made.start()
        made.wait_healthy()
        found = self.bench(made.path, "--closed", *SHORT, enough=has_records_and_floor)
        self.assertIs(found["durable"], False)
        self.assertEqual(found["config"]["durability"], "memory")
        self.assertIsNone(found["verify"])
        self.assertIsNone(found["floors_ns"]["disk_p50"])
        self.assertGreater(found["floors_ns"]["commit_count"], 0)

    def test_a_cluster_that_nobody_leads_exits_4(self):
        made = self.cluster()
        done = thole("bench", "run", "-c", made.path, *SHORT)
        self.assert_exit(done, 4, "no node takes appends")
        self.assertEqual(done.stdout, "")

    def test_a_cluster_that_dies_under_the_load_exits_4(self):
        made, _ = self.healthy()
        process = self.running(made, *ENDLESS)
        for node in made.nodes:
            node.kill()
        out, error = process.communicate(timeout=harness.PATIENCE_S)
        self.assertEqual(process.returncode, 4, error)
        self.assertIn("no node takes appends", error)
        found = json.loads(out)
        self.assertEqual((found["valid"], found["ended_early"]), (False, True))
        self.assertGreater(found["counts"]["acked"], 0)

    def pause_often(self, process):
        """As if its machine stood still."""
        for _ in range(5):
            process.send_signal(signal.SIGSTOP)
            time.sleep(0.06)
            process.send_signal(signal.SIGCONT)
            time.sleep(0.1)

    def assert_paused(self, found):
        self.assert_nothing_lost(found)
        self.assertGreater(found["pauses"]["count"], 0)
        self.assertGreater(found["pauses"]["longest_ns"], 50e6)
        self.assertIs(found["pauses"]["replicas_watched"], False)
        self.assertIs(found["latency_trusted"], False)

    def test_pauses_of_the_client_are_counted(self):
        made, _ = self.healthy()
        process = self.running(made, "--rate", "100", "--duration", "60s", "--warmup", "0s",
                               "--no-floor")
        self.pause_often(process)
        self.wait_progress(made)
        self.assert_paused(self.interrupted(process))

    def test_an_interrupt_leaves_neither_files_nor_processes(self):
        harness.need_io_uring()
        made, _ = self.healthy()
        process = self.running(made, *ENDLESS)
        with open(f"/proc/{process.pid}/task/{process.pid}/children", encoding="ascii") as file:
            children = [int(pid) for pid in file.read().split()]
        self.assertEqual(len(children), 3, "one process of the floor for each node")
        found = self.interrupted(process)
        self.assertIn("interrupted", found["invalid_reasons"])
        self.assert_nothing_lost(found)
        self.assertFalse(any(os.path.exists(f"/proc/{pid}") for pid in children))
        self.assertEqual(self.folders(made), [["log"]] * 3)

    def test_the_floor_dies_with_a_run_that_is_killed(self):
        made, _ = self.healthy()
        process = self.running(made, *ENDLESS)
        with open(f"/proc/{process.pid}/task/{process.pid}/children", encoding="ascii") as file:
            children = [int(pid) for pid in file.read().split()]
        process.kill()
        process.communicate()
        made.wait(lambda: not any(map(harness.is_running, children)), "the floor has ended")
        self.assertEqual(self.folders(made), [["log"]] * 3)

    @harness.part("ci")
    def test_the_report_for_people_ends_with_the_verdict(self):
        made, _ = self.healthy()
        done = thole("bench", "run", "-c", made.path, "--closed", *SHORT)
        self.assertIn(done.returncode, [0, 1], done.stderr)
        last = done.stdout.rstrip().splitlines()[-1]
        self.assertTrue(last.startswith("RESULT: VALID" if done.returncode == 0
                                        else ("RESULT: INVALID: ", "RESULT: OVERLOADED: ")), last)
        self.assertIn("processes of their own", done.stdout)


if __name__ == "__main__":
    harness.main()
