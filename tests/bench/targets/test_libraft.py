"""libraft under the benchmark's load, with thole-libraft as its servers."""
import glob
import os
import signal

import harness
from harness import processes_in, wait_for
from target_case import ENDLESS, TargetCase


class Libraft(TargetCase):
    def test_three_servers_are_durable_and_hold_what_they_acknowledged(self):
        result = self.result_of("LibRaft", "--clients", "16", "--duration", "300ms")
        config, cost = result["config"], result["cost_per_record"]
        self.assertEqual((config["target"], config["nodes"]), ("libraft", 3))
        self.assertRegex(config["target_version"], r"^0\.15\.")
        self.assertTrue(result["durable"], result["durability_proof"])
        self.assertEqual(result["verify"]["records"], result["verify"]["acked"])
        self.assertGreater(cost["follower_cpu_ns"], 0)
        # A payload goes to the leader, and from there to two followers.
        self.assertGreater(cost["wire_bytes"], 2.9 * 256)
        self.assertLess(cost["wire_bytes"], 3.5 * 256)
        self.assert_nothing_is_left()

    def test_other_sizes_and_numbers_of_servers_work(self):
        for nodes, size in [(1, 0), (5, 13), (2, 60000)]:
            with self.subTest(nodes=nodes, size=size):
                result = self.result_of("libraft", "--nodes", str(nodes), "--size", str(size),
                                        "--clients", "32")
                self.assertTrue(result["durable"], result["durability_proof"])
                self.assertEqual(len(result["durability_proof"]["flushes"]), nodes)

    def test_each_writer_has_a_connection(self):
        result = self.result_of("libraft", "--writers", "5", "--clients", "12")
        self.assertEqual(result["verify"]["records"], result["verify"]["acked"])
        process = self.loaded("--writers", "300")
        self.assertGreater(len(os.listdir(f"/proc/{self.servers(process)[0]}/fd")), 300)

    def test_a_long_log_is_cut_by_snapshots(self):
        process = self.start("libraft", "--closed", "--clients", "32", "--size", "60000",
                             "--duration", "100s", "--no-floor", "--idle", "block", "--json")
        first = self.path("*", "n1", "0000000000000001-*")
        wait_for(lambda: glob.glob(self.path("*", "n1", "snapshot-*.meta"))
                 and not glob.glob(first), "a snapshot")
        self.assertIsNone(process.poll())
        process.send_signal(signal.SIGINT)
        self.assertEqual(self.object_of(self.finished(process))["invalid_reasons"][0],
                         "interrupted")

    def test_memory_mode_is_refused(self):
        process = self.run_target("libraft", "--durability", "memory")
        self.assert_exit(process, 2)
        self.assert_says(process, "always flushes")

    def servers(self, process):
        """In the order of their start, so the leader is first."""
        with open(f"/proc/{process.pid}/task/{process.pid}/children", encoding="ascii") as file:
            return [int(pid) for pid in file.read().split()]

    def loaded(self, *flags):
        process = self.start("libraft", *ENDLESS, "--no-floor", *flags)
        # The watcher's thread starts with the load.
        wait_for(lambda: len(os.listdir(f"/proc/{process.pid}/task")) > 1, "the threads of the run")
        return process

    def test_a_killed_follower_ends_the_run(self):
        process = self.loaded()
        os.kill(self.servers(process)[-1], signal.SIGKILL)
        process = self.finished(process)
        self.assert_exit(process, 4)
        self.assert_says(process, "libraft server 3", "signal 9")
        self.assert_nothing_is_left()

    def test_sigkill_leaves_no_server(self):
        process = self.loaded()
        self.assertEqual(len(processes_in(self.folder)), 4)
        process.kill()
        wait_for(lambda: not processes_in(self.folder), "the end of the processes")


if __name__ == "__main__":
    harness.main()
