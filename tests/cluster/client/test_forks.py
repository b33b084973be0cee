"""A C program uses its client on both sides of fork(): see forks.c."""
import os

import harness
from harness import cluster, thole

PROGRAM = os.path.join(harness.BUILD, "tests", "cluster", "forks")


class Forks(cluster.Light):
    def failures(self, *arguments, **more):
        """The outcomes other than committed. The log must have exactly the committed records."""
        made = self.healthy(count=1, **more)[0]
        done = thole(made.path, *arguments, program=PROGRAM)
        self.assert_exit(done, 0)
        lines = [line.split() for line in done.stdout.splitlines()]
        self.assertEqual(lines[-1][0], "last", done.stderr)
        self.stored = [line.decode() for line in made.read("--linearizable")]
        self.assertCountEqual(
            [(int(offset), text) for text, outcome, offset in lines if outcome == "committed"],
            enumerate(self.stored))
        return {text: outcome for text, outcome, _ in lines if outcome != "committed"}

    def test_parent_and_children_append_at_the_same_time(self):
        self.assertEqual(self.failures("workers"), {})
        # Without channels, a child has to notice the fork by other means.
        self.assertEqual(self.failures("workers", keys=None), {})

    def test_a_daemon_goes_on_with_or_without_a_name(self):
        self.assertEqual(self.failures("daemon"), {})
        self.assertEqual(self.failures("daemon", "orders"), {})

    @harness.part("commands")
    def test_no_descendant_of_a_writer_that_has_lost_its_session_appends(self):
        for scenario in "fenced", "ended":
            self.assertEqual(self.failures(scenario, "orders").get("child"), "refused")
            self.assertEqual(self.stored, ["first", "standby", "standby-again"])

    def test_each_child_continues_the_session_until_another_client_takes_it(self):
        self.failures("siblings", "orders")
        self.assertEqual(self.stored, ["first", "child", "sibling", "reopened", "child", "standby",
                                       "standby-again"])

    def test_only_the_parent_sends_a_record_from_before_the_fork(self):
        self.assertEqual(self.failures("pending"), {"inherited": "unknown"})
        self.assertEqual(self.failures("pending", "orders"),
                         {"inherited": "unknown", "child": "stopped"})

    def test_chosen_numbers_stay_with_the_parent(self):
        self.assertEqual(self.failures("numbers", "orders"), {"child": "stopped"})

    def test_the_lock_stays_with_the_parent(self):
        self.assertEqual(self.failures("lock"), {"child": "unlocked"})


if __name__ == "__main__":
    harness.main()
