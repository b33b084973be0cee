#!/usr/bin/env python3
"""`thole bench run --processes`: it starts nodes as the flags say, and leaves nothing behind."""
import contextlib
import glob
import os
import shutil
import signal

import harness
from harness import command_line, thole, wait_for
from runs import SMALL_LOG, NodesCase

RUN = ["bench", "run", "--processes", *SMALL_LOG, "--warmup", "0", "--closed"]
SHORT = [*RUN, "--duration", "100ms", "--json"]
ENDLESS = [*RUN, "--duration", "1h", "--no-floor", "--idle", "block"]


class Processes(NodesCase):
    @harness.part("ci")
    def test_a_run_is_durable_verified_and_has_a_floor(self):
        for duration in harness.longer_and_longer():
            process = thole(*SHORT, *duration, cwd=self.folder)
            if not harness.none_was_answered(process):
                result = self.object_of(process)
                self.assert_at_worst_late(process, result)
                if harness.has_records(result):
                    break
        self.assertEqual((result["config"]["nodes"], result["config"]["net"]), (3, "udp"))
        self.assertTrue(result["durable"])
        self.assertGreater(result["verify"]["acked"], 0)
        self.assertEqual(result["verify"]["lost"], 0)
        self.assertIsNone(result["floors_why"])
        self.assert_nothing_is_left()

    def test_the_flags_reach_the_configuration_and_other_files_in_dir_stay(self):
        os.mkdir(self.path("kept"))
        with open(self.path("kept", "cluster.ini"), "w", encoding="ascii") as file:
            file.write("mine")
        for duration in harness.longer_and_longer():
            for folder in glob.glob(self.path("kept", "*/")):  # Of the attempt before.
                shutil.rmtree(folder)
            process = thole(*SHORT, *duration, "--no-floor", "--nodes", "2", "--durability",
                            "memory", "--retention", "5MiB", "--dir", "kept", cwd=self.folder)
            if not harness.none_was_answered(process):
                break
        self.assert_at_worst_late(process, self.object_of(process))
        self.assertFalse(self.object_of(process)["durable"])
        _, inner = sorted(os.listdir(self.path("kept")))
        self.assert_says(process, "is not empty", inner)
        with open(self.path("kept", "cluster.ini"), encoding="ascii") as file:
            self.assertEqual(file.read(), "mine")
        with open(self.path("kept", inner, "cluster.ini"), encoding="ascii") as file:
            text = file.read()
        self.assertEqual(text.count("[node "), 2)
        self.assertIn("size = 16MiB\nretention = 5MiB\ndurability = memory\n", text)

    def test_the_result_says_whether_a_node_has_moved_to_one_cpu(self):
        """With `--idle block` no node moves by itself, so the test moves one."""
        harness.need_io_uring()
        allowed = sorted(os.sched_getaffinity(0))
        if len(allowed) < 2:
            self.skipTest("two CPUs are needed")
        self.addCleanup(os.sched_setaffinity, 0, allowed)
        os.sched_setaffinity(0, allowed[:2])
        for cpus in allowed[:2], allowed[:1]:
            run = self.start(*ENDLESS, "--json")
            self.wait_for_records()
            for thread in os.listdir(f"/proc/{self.nodes()[2]}/task"):
                with contextlib.suppress(OSError):  # A worker of io_uring may refuse, or end.
                    os.sched_setaffinity(int(thread), cpus)
            run.send_signal(signal.SIGINT)
            self.assertIs(self.object_of(self.finished(run))["moved_to_one_cpu"], len(cpus) == 1)

    def test_ctrl_c_stops_the_nodes_and_removes_their_files(self):
        harness.need_io_uring()
        cpu = str(min(os.sched_getaffinity(0)))
        run = self.start(*ENDLESS, "--cpu", cpu)
        self.wait_for_records()
        for pid in self.nodes().values():
            self.assertEqual(command_line(pid)[6:10], ["--idle", "block", "--cpu", cpu])
            self.assertNotEqual(os.getpgid(pid), run.pid)
        os.killpg(run.pid, signal.SIGINT)
        process = self.finished(run)
        self.assert_exit(process, 1)
        self.assertIn("interrupted", process.stdout + process.stderr)
        self.assert_nothing_is_left()

    def test_sigkill_leaves_no_node(self):
        run = self.start(*ENDLESS, "--durability", "memory")
        wait_for(lambda: len(self.nodes()) == 3, "the nodes")
        run.kill()
        wait_for(lambda: not self.nodes(), "the end of the nodes")

    def test_a_node_that_cannot_start_fails_the_run_with_its_message(self):
        process = thole(*SHORT, "--cpu", "1023", "--durability", "memory", cwd=self.folder)
        self.assert_exit(process, 3)
        self.assert_says(process, "exited with code 3", "cannot run on CPU 1023")
        self.assert_nothing_is_left()

    def test_flags_that_such_nodes_cannot_follow_exit_2(self):
        for flags in [["--slow-disk", "5ms"], ["--net", "ring"], ["--cpu", "0,0,0"],
                      ["--floor-net", "udp"], ["--floor-address", "10.0.0.1"],
                      ["--log-size", "1MiB"]]:
            process = thole(*SHORT, *flags, cwd=self.folder)
            self.assert_exit(process, 2)
            self.assert_says(process, flags[0])
            self.assert_nothing_is_left()


if __name__ == "__main__":
    harness.main()
