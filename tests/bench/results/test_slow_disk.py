"""`bench run --slow-disk`: a commit does not wait for the one disk that is slow."""
import harness
from harness import thole
from harness.commands import QUICK, CommandCase

DELAY_NS = 100_000_000
RUN = ["bench", "run", "--closed", *QUICK, "--json"]


class SlowDisk(CommandCase):
    def run_with(self, nodes, first_ms):
        result = self.run_until(harness.has_records, *RUN, "--local", str(nodes), "--slow-disk",
                                f"{DELAY_NS}ns", first_ms=first_ms)
        self.assertEqual(result["config"]["slow_disks"], list(range(1, nodes + 1)))
        self.assertEqual(result["config"]["slow_disk"],
                         {"delay_ns": DELAY_NS, "share_percent": 100})
        return result

    @harness.part("commands")
    def test_the_result_has_the_delay_and_the_share_or_null(self):
        for flags, expected in [(["--slow-disk", "5ms,share=0.5"],
                                 {"delay_ns": 5_000_000, "share_percent": 0.5}), ([], None)]:
            process = thole(*RUN, "--duration", "50ms", *flags, cwd=self.folder)
            self.assertEqual(self.object_of(process)["config"]["slow_disk"], expected)

    def test_one_replica_waits_for_its_slow_disk_and_three_take_turns(self):
        one = self.run_with(1, first_ms=50)
        self.assertGreaterEqual(one["latency_ns"]["response"]["max"], DELAY_NS)
        self.run_with(3, first_ms=50)

    @harness.part("measure")
    def test_three_replicas_commit_although_one_disk_is_always_held(self):
        """The delay is far longer than the client waits for a record."""
        result = self.run_until(lambda result: result["counts"]["acked"] >= 20, *RUN,
                                "--slow-disk", "60s", first_ms=800)
        self.assertEqual((result["counts"]["unanswered"], result["verify"]["lost"]), (0, 0))

    def test_a_wrong_form_exits_2_and_shows_the_right_one(self):
        for value in ["slow", "5ms,share=101", "5ms,file=x"]:
            process = thole(*RUN, "--slow-disk", value, cwd=self.folder)
            self.assert_exit(process, 2)
            self.assertIn("5ms,share=0.5", process.stderr)


if __name__ == "__main__":
    harness.main()
