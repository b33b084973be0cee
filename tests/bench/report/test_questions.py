"""`thole compare` on capacity, sweeps, failovers, and the set-up of the sides."""
import json

import fixtures
import harness
from fixtures import result, save, write
from harness import thole
from harness.commands import CommandCase

MS = 1000000


class Questions(CommandCase):
    def runs(self, a, b):
        save(self.path("a"), a)
        save(self.path("b"), b)

    def summaries(self, name, a, b):
        write(self.path("a", name), json.dumps(a))
        write(self.path("b", name), json.dumps(b))

    def compare(self, *words, code=0):
        """Returns the text and the object."""
        text, found = (thole("compare", "a", "b", *words, *more, cwd=self.folder)
                       for more in [[], ["--json"]])
        self.assert_exit(text, code)
        self.assert_exit(found, code)
        return text.stdout, self.object_of(found)

    @harness.part("ci")
    def test_a_change_of_throughput_judges_only_a_capacity(self):
        gate = "--fail-if=throughput<-5%"
        for load, can_judge in [({"rate": 5000}, False), ({}, True),
                                ({"changes": {"generator_limited": True}}, False)]:
            self.runs(result(**load), result(**load))
            text, found = self.compare(gate)
            condition, = found["pairs"][0]["conditions"]
            self.assertEqual((condition["outcome"], condition["can_judge"]), ("passed", can_judge))
            self.assertEqual("CANNOT JUDGE" in text.splitlines()[-1], not can_judge)
            self.runs(result(**load), result(per_s=2500.0, **load))
            self.compare(gate, code=1)

    def test_sweeps_are_compared_curve_by_curve_by_their_highest_rates(self):
        self.summaries("sweep.json", fixtures.sweep({3: 8000, 5: 6000}),
                       fixtures.sweep({5: 6000, 3: 4000}))
        text, found = self.compare("--fail-if=highest_rate<-5%", code=1)
        self.assertRegex(text, r"highest_rate +8.00 k/s +4.00 k/s +-50.0%")
        self.assertEqual([pair["conditions"][0]["outcome"] for pair in found["sweeps"]["pairs"]],
                         ["failed", "passed"])
        self.runs(result(), result())  # A gate on their runs stays as it is.
        self.compare("--fail-if=p99>+10%")

    def test_a_sweep_that_did_not_find_its_limit_passes_no_gate_in_silence(self):
        gate = "--fail-if=highest_rate<-5%"
        self.summaries("sweep.json", *[fixtures.sweep({3: 8000}, "range")] * 2)
        self.assertIn("CANNOT JUDGE", self.compare(gate)[0])
        for b in [fixtures.sweep({3: None}), {**fixtures.sweep({3: 8000}), "complete": False}]:
            self.summaries("sweep.json", fixtures.sweep({3: 8000}), b)
            self.compare(gate, code=1)

    def test_a_search_of_a_version_without_answers_has_its_highest_rate(self):
        old = fixtures.sweep({3: 8000})
        old["searches"] = [{key: answer[key] for key in ["highest_rate_per_s", "failed_rate_per_s"]}
                           for answer in old.pop("answers")]
        self.summaries("sweep.json", old, fixtures.sweep({3: 4000}))
        self.assertIn("FAILED: highest_rate", self.compare("--fail-if=knee<-5%", code=1)[0])

    def test_each_repetition_of_a_failover_is_one_value(self):
        slow = fixtures.failover([n * MS for n in [200, 210, 220, 230]], election_max_ns=400 * MS)
        self.summaries("failover.json", fixtures.failover([n * MS for n in range(8, 13)]), slow)
        text, found = self.compare("--significant", "--fail-if=tail_outage>+50%", code=1)
        self.assertEqual(found["failovers"]["pairs"][0]["metrics"]["outage"]["a"],
                         {"median": 10 * MS, "min": 8 * MS, "max": 12 * MS, "count": 5})
        self.assertIn("`longest election = 300ms` in A, `longest election = 400ms` in B", text)
        self.compare("--fail-if=outage>1s")
        found = self.compare("--fail-if=outage>1s,p99>+10%", code=1)[1]
        self.assertEqual([one["fail_if"] for one in found["conditions_without_pairs"]],
                         ["p99>+10%"])
        self.summaries("failover.json", slow, {**slow, "valid": False, "verify": {"lost": 1}})
        self.assertEqual(self.compare(code=1)[1]["runs_with_bad_records"], 1)

    def test_only_the_settings_that_differ_are_named(self):
        def nodes(*values):
            return result(changes={"nodes": [
                {"idle": idle, "settings": {"heartbeat": "15ms", "small_entries": value}}
                for idle, value in values]})
        self.runs(nodes(("auto", "0"), ("auto", "0")), nodes(("block", "0"), ("block", "100")))
        self.assertEqual(self.compare()[1]["pairs"][0]["notes"], [
            "the nodes' configuration differs: `small_entries = 0` in A, "
            "`small_entries = 0 / 100` in B",
            "the nodes' idle mode differs: `auto` in A, `block` in B"])

    def test_an_idle_mode_that_a_result_lacks_is_no_difference(self):
        self.summaries("failover.json", *(fixtures.failover([8 * MS], idle=idle)
                                          for idle in [None, "auto"]))
        self.assertEqual(self.compare()[1]["failovers"]["pairs"][0]["notes"], [])

    def test_a_write_cache_that_is_declared_protected_is_named(self):
        self.runs(*(result(changes={"nodes": [{"durable_by": means}]})
                    for means in ["flush", "protected"]))
        self.assertIn("`durable_by = flush` in A, `durable_by = protected` in B", self.compare()[0])

    @harness.part("ci")
    def test_loopback_against_a_nic_is_unfair(self):
        xdp = result(changes={"config.net": "af_xdp", "config.mtu": 1500})
        for mtu in 65535, 1500:
            self.runs(result(changes={"config.net": "udp", "config.mtu": mtu}), xdp)
            self.assertEqual("unfair" in self.compare()[0], mtu > 1500)

    def test_keys_on_one_side_only_are_named(self):
        encrypted = result(changes={"config.frames": "encrypted"})
        for changes, words in [({}, "plain ones"), ({"config.frames": "plain"}, "plain ones"),
                               ({"config.target": "etcd"}, "does not encrypt those of etcd")]:
            self.runs(result(changes=changes), encrypted)
            self.assertIn(words, self.compare()[0])
        self.runs(encrypted, encrypted)
        self.assertNotIn("THOLE_KEYS", self.compare()[0])

    def test_early_answers_have_their_share_and_their_time_until_durable(self):
        self.runs(result(), result(changes=fixtures.EARLY))
        self.assertRegex(self.compare()[0], r"early_share +- +87.5 %.*\n +durable_p50 +- +700 us")


if __name__ == "__main__":
    harness.main()
