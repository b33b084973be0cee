#!/usr/bin/env python3
"""`thole bench failover`: after each kind of fault the outage lasts about one election timeout."""
import harness
from harness import thole
from runs import NodesCase


class Bound(NodesCase):
    def run_with(self, *flags):
        """With the default timeouts, which leave room for the pauses of a crowded machine."""
        process = thole("bench", "failover", "--log-size", "64MiB", "--rate", "1k", "--at", "300ms",
                        "--repeat", "5", "--json", *flags, cwd=self.folder)
        self.assert_exit(process, 0)
        result = self.object_of(process)
        self.assert_correct_logs(result)
        self.assertEqual(len(result["repetitions"]), 5)
        config, median = result["config"], result["outage_ns"]["median"]
        self.assertLessEqual(median, 3 * config["election_max_ns"])
        self.assertTrue(result["bound_met"])
        self.assertGreater(median, config["election_min_ns"] / 2)  # The fault did hit the leader.
        for one in result["repetitions"]:
            self.assertGreater(one["new_term"], one["old_term"])
        self.assert_nothing_is_left()

    def test_the_median_meets_the_bound_when_the_leader_is_killed(self):
        self.run_with("--fault", "kill")

    def test_the_median_meets_the_bound_when_the_leader_is_paused(self):
        self.run_with("--fault", "pause")

    def test_the_median_meets_the_bound_when_the_leader_is_cut_off(self):
        self.run_with("--fault", "cut")

    def test_the_median_meets_the_bound_with_five_nodes_and_fragmented_records(self):
        self.run_with("--fault", "cut", "--nodes", "5", "--size", "4KiB", "--rate", "300")

    def test_a_short_election_timeout_gets_a_tenth_of_it_as_heartbeat(self):
        process = thole("bench", "failover", "--log-size", "16MiB", "--rate", "500", "--at", "50ms",
                        "--election", "50-100 ms", "--repeat", "2", "--json", cwd=self.folder)
        self.assert_exit(process, 0)
        result = self.object_of(process)
        self.assert_correct_logs(result)
        self.assertEqual(result["config"]["heartbeat_ns"], 5000000)


if __name__ == "__main__":
    harness.main()
