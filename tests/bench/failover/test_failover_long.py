#!/usr/bin/env python3
"""`thole bench failover`: further faults cause an election, and lose no record.
tests/sim/latency/of_failovers.c bounds the outage in virtual time."""
import signal
import time

import harness
from harness import thole, wait_for
from runs import NodesCase


def is_stopped(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as file:
        return file.read().rpartition(")")[2].split()[0] == "T"


class Faults(NodesCase):
    def run_with(self, *flags):
        process = thole("bench", "failover", "--log-size", "32MiB", "--rate", "100", "--at", "50ms",
                        "--election", "500ms-900ms", "--idle", "block", "--repeat", "2", "--json",
                        *flags, cwd=self.folder)
        self.assert_exit(process, 0)
        result = self.object_of(process)
        self.assert_correct_logs(result)
        self.assertEqual(len(result["repetitions"]), 2)
        config, median = result["config"], result["outage_ns"]["median"]
        self.assert_bound(result)
        self.assertGreater(median, config["election_min_ns"] / 2)  # The fault did hit the leader.
        for one in result["repetitions"]:
            self.assertGreater(one["new_term"], one["old_term"])
        self.assert_nothing_is_left()

    def test_a_pause_of_the_client_is_not_taken_for_a_missed_bound(self):
        run = self.start("bench", "failover", "--log-size", "64MiB", "--rate", "100", "--at", "2s",
                         "--election", "500ms-900ms", "--idle", "block", "--repeat", "1", "--json",
                         "--fault", "pause")
        self.wait_for_records()
        nodes = self.nodes().values()
        wait_for(lambda: any(map(is_stopped, nodes)), "the fault")
        run.send_signal(signal.SIGSTOP)
        time.sleep(3)  # The pause: longer than the bound.
        run.send_signal(signal.SIGCONT)
        result = self.object_of(self.finished(run))
        self.assert_correct_logs(result)
        self.assertGreater(result["pauses"]["longest_ns"], 2.9e9)
        self.assertIs(result["times_trusted"], False)
        self.assertLess(result["outage_outside_pauses_ns"]["worst"],
                        result["outage_ns"]["worst"] - 2e9)
        self.assert_bound(result)

    def test_no_record_is_lost_when_the_leader_is_paused(self):
        self.run_with("--fault", "pause")

    def test_no_record_is_lost_with_five_nodes_and_fragmented_records(self):
        self.run_with("--fault", "cut", "--nodes", "5", "--size", "4KiB")

    def test_a_short_election_timeout_gets_a_tenth_of_it_as_heartbeat(self):
        for longest_ms in 900, 2000, 4500:  # On a slow host a narrow range may keep no leader.
            process = thole("bench", "failover", "--log-size", "16MiB", "--rate", "500", "--at",
                            "50ms", "--election", f"140-{longest_ms} ms", "--repeat", "1", "--json",
                            cwd=self.folder)
            if process.returncode != 4:  # A bad record gives 1, also in a run that ends early.
                break
        self.assert_exit(process, 0)
        result = self.object_of(process)
        self.assert_correct_logs(result)
        self.assertEqual(result["config"]["heartbeat_ns"], 14000000)


if __name__ == "__main__":
    harness.main()
