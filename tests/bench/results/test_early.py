"""`bench run --ack early`: the result names the setting, and never passes as durable."""
import harness
from harness import thole
from harness.commands import QUICK, CommandCase

DELAY_NS = 50_000_000
RUN = ["bench", "run", "--closed", *QUICK, "--no-floor"]


class Early(CommandCase):
    def test_the_result_has_the_share_and_the_time_until_each_record_is_durable(self):
        """With two replicas each commit needs the slow disk."""
        result = self.run_until(lambda found: found["early"]["share"] > 0, *RUN, "--json", "--ack",
                                "early", "--local", "2", "--slow-disk", f"{DELAY_NS}ns",
                                first_ms=100)
        self.assertEqual((result["config"]["ack"], result["durable"]), ("early", False))
        until_durable = result["early"]["until_durable_ns"]
        self.assertEqual(until_durable["count"], result["counts"]["acked"])
        self.assertGreaterEqual(until_durable["max"], DELAY_NS)
        self.assertEqual(result["verify"]["lost"], 0)

    @harness.part("commands")
    def test_groups_and_writers_add_up_and_a_comparison_names_the_setting(self):
        found = {ack: self.object_of(thole(*RUN, "--duration", "300ms", "--json", "--ack", ack,
                                           "--groups", "2", "--writers", "2", "--out", ack,
                                           cwd=self.folder)) for ack in ("durable", "early")}
        self.assertEqual((found["durable"]["durable"], found["durable"]["early"]), (True, None))
        self.assertEqual(found["early"]["early"]["until_durable_ns"]["count"],
                         found["early"]["counts"]["acked"])
        self.assertIn("early ack", thole("compare", "durable", "early", cwd=self.folder).stdout)

    def test_a_system_that_always_flushes_and_an_unknown_mode_are_refused(self):
        for flags in ["early", "--target", "libraft"], ["early", "--target", "exec:cat"], ["soon"]:
            self.assert_exit(thole("bench", "run", "--ack", *flags, cwd=self.folder), 2, "--ack")


if __name__ == "__main__":
    harness.main()
