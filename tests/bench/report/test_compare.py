"""`thole compare`: figures, matching, conditions, and input as people have it."""
import itertools
import json
import os
import random
import shutil

import fixtures
import harness
from fixtures import INVALID, REFUSING, result, save, save_repetitions
from harness import thole
from harness.commands import CommandCase

SEED = 18


class Sides(CommandCase):
    def sides(self, a_p50s_ns, b_p50s_ns, **b_arguments):
        save_repetitions(self.path("a"), a_p50s_ns)
        save_repetitions(self.path("b"), b_p50s_ns, **b_arguments)

    def compare(self, *words, code=0):
        process = thole("compare", "a", "b", *words, cwd=self.folder)
        self.assert_exit(process, code)
        return process

    def pairs(self, *words, code=0):
        found = self.object_of(self.compare("--json", *words, code=code))
        self.assertEqual(found["passed"], code == 0)
        return found["pairs"]

    def outcomes(self, *conditions, code):
        pairs = self.pairs(*[f"--fail-if={condition}" for condition in conditions], code=code)
        return [one["outcome"] for pair in pairs for one in pair["conditions"]]


def p_by_enumeration(a, b):
    """The test from its definition: U of every way to divide the values between the sides."""
    def distance(chosen):
        rest = [value for index, value in enumerate(values) if index not in chosen]
        return abs(sum((values[i] > y) - (values[i] < y) for i in chosen for y in rest))
    values = a + b
    distances = [distance(one) for one in itertools.combinations(range(len(values)), len(a))]
    return sum(one >= distances[0] for one in distances) / len(distances)


class Figures(Sides):
    def test_each_side_has_median_and_range_and_the_change_is_in_percent(self):
        self.sides([190000, 220000, 200000], [240000, 250000, 260000, 300000])
        metrics = self.pairs()[0]["metrics"]
        self.assertEqual(metrics["p50"]["a"],
                         {"median": 200000, "min": 190000, "max": 220000, "count": 3})
        self.assertEqual(metrics["p50"]["b"]["median"], 255000)
        self.assertEqual(metrics["p99"]["change_percent"], 27.5)
        self.assertEqual(metrics["disk_bytes"]["b"]["median"], 12288)
        self.assertEqual(metrics["wire_bytes"]["verdict"], "unmeasured")
        self.assertRegex(self.compare().stdout,
                         r"p50 +200 us -5\.\.\+10% +255 us -6\.\.\+18% +\+27\.5% 0\.057 +WORSE")

    def test_a_difference_counts_only_if_the_ranges_do_not_overlap(self):
        self.sides([200000, 220000], [100000, 200000], per_s=6000.0)
        metrics = self.pairs()[0]["metrics"]
        self.assertEqual(metrics["p50"]["verdict"], "within_spread")
        self.assertEqual(metrics["throughput"]["verdict"], "better")
        self.sides([200000, 220000], [100000, 199000], per_s=4000.0)
        metrics = self.pairs()[0]["metrics"]
        self.assertEqual(metrics["p50"]["verdict"], "better")
        self.assertEqual(metrics["throughput"]["verdict"], "worse")

    def test_a_single_run_gets_no_verdict(self):
        self.sides([200000], [900000, 910000])
        p50 = self.pairs()[0]["metrics"]["p50"]
        self.assertEqual((p50["verdict"], p50["p_value"]), ("no_spread", None))
        self.assertIn("a single run has no spread", self.compare().stdout)

    def test_the_p_value_equals_an_enumeration_also_with_equal_values(self):
        prng = random.Random(SEED)
        for a_count, b_count in [(2, 2), (3, 3), (3, 5), (4, 6), (6, 6)]:
            a = [prng.randrange(200, 206) * 1000 for _ in range(a_count)]
            b = [prng.randrange(202, 208) * 1000 for _ in range(b_count)]
            self.sides(a, b)
            self.assertAlmostEqual(self.pairs()[0]["metrics"]["p50"]["p_value"],
                                   p_by_enumeration(a, b), msg=f"seed {SEED}: {a}, {b}")

    def test_the_approximation_continues_the_exact_test(self):
        p_values = []
        for count in [25, 26]:
            self.sides(range(200000, 200000 + 1000 * count, 1000),
                       range(203500, 203500 + 1000 * count, 1000))
            p_values.append(self.pairs()[0]["metrics"]["p50"]["p_value"])
        self.assertLess(p_values[0], 0.2)
        self.assertAlmostEqual(*p_values, delta=0.01)

    def test_real_runs_are_compared(self):
        for side in "ab":
            self.run_until(lambda result: result["valid"] and result["achieved_per_s"] > 0,
                           *fixtures.REAL_RUN, "--log-size", "16MiB", "--no-floor", "--out", side)
        pair, = self.pairs("--fail-if", "throughput<0.01")
        for side in "ab":
            saved = json.loads(fixtures.read(self.path(side, "result.json")))
            self.assertAlmostEqual(pair["metrics"]["throughput"][side]["median"],
                                   saved["achieved_per_s"], places=3)
            self.assertEqual(pair["metrics"]["max"][side]["median"],
                             saved["latency_ns"]["response"]["max"])
            self.assertAlmostEqual(
                pair["metrics"]["refused_share"][side]["median"],
                sum(saved["counts"]["refused"].values()) / saved["counts"]["scheduled"])


class Matching(Sides):
    def test_a_side_is_a_file_a_run_or_a_folder_of_runs_also_of_the_released_version(self):
        save(self.path("a", "old"), fixtures.released_result())
        save_repetitions(self.path("b"), [300000])
        os.rename(self.path("b", "0", "result.json"), self.path("any name"))
        for a in ["a", "a/old/", "a/old/result.json"]:
            process = thole("compare", a, "any name", "--json", cwd=self.folder)
            pair, = self.object_of(process)["pairs"]
            self.assertEqual(pair["metrics"]["p50"]["change_percent"], 50)

    def test_systems_and_loads_are_matched_one_by_one(self):
        fixtures.save_peers(self.path("a"))
        fixtures.save_peers(self.path("b"))
        pairs = self.pairs()
        self.assertEqual(len(pairs), 12)
        for pair in pairs:
            self.assertEqual(pair["a"], pair["b"])
            self.assertEqual(pair["metrics"]["p99"]["change_percent"], 0)

    def test_two_systems_or_two_names_are_matched_by_load(self):
        for rate in [900.0, 20000.0]:
            save(self.path("a", str(rate)), result(rate=rate, changes={"name": "before"}))
            save(self.path("b", str(rate)), result("etcd", rate=rate))
        self.assertEqual([(pair["a"]["system"], pair["b"]["system"], pair["b"]["load"])
                          for pair in self.pairs()],
                         [("before", "etcd", "900/s, 256 B, 3 nodes"),
                          ("before", "etcd", "20 k/s, 256 B, 3 nodes")])

    def test_another_load_durability_or_machine_is_named(self):
        self.sides([200000], [200000], outstanding=64,
                   changes={"durable": False, "env.cpu": "Other CPU"})
        notes = self.pairs()[0]["notes"]
        self.assertEqual(notes, [
            "the durability differs: `durable` in A, `NOT durable` in B",
            "the load differs: `1 outstanding` in A, `64 outstanding` in B",
            "the machine's CPU differs: `Example CPU` in A, `Other CPU` in B"])
        for note in notes:
            self.assertIn(note, self.compare().stdout)

    def test_open_loops_with_other_limits_of_records_under_way_get_a_note(self):
        save(self.path("a", "1"), result(rate=2000.0, outstanding=1024))
        save(self.path("a", "2"), result(rate=2000.0, outstanding=2))
        save(self.path("b"), result(rate=2000.0, outstanding=64))
        self.assertEqual(self.pairs()[0]["notes"], [
            "the limit of records in flight differs: `1024` in A, `64` in B",
            "the limit of records in flight differs between the runs of A: `1024` and `2`"])

    def test_a_note_names_the_side_whose_nodes_moved_to_one_cpu(self):
        self.sides([200000], [200000], changes={"moved_to_one_cpu": True})
        self.assertRegex("".join(self.pairs()[0]["notes"]), "B moved to one CPU")

    def test_a_note_names_what_only_one_side_has(self):
        self.sides([200000], [200000], changes={"config.slow_disks": [2]})
        self.assertEqual(self.pairs()[0]["notes"],
                         ["the set of slowed disks differs: `none` in A, `slow disk 2` in B"])

    def test_runs_with_another_delay_or_share_of_a_slow_disk_are_no_repetitions(self):
        save(self.path("a"), result())
        for name, delay_ns, share in [("1", 5000000, 0.5), ("2", 5000000, 0.5),
                                      ("3", 5000000, 1.0), ("4", 5000001, 0.5)]:
            slow = {"delay_ns": delay_ns, "share_percent": share}
            save(self.path("b", name),
                 result(changes={"config.slow_disks": [1], "config.slow_disk": slow}))
        groups = [pair["b"] for pair in self.pairs(code=1) if pair["b"]]
        self.assertEqual({group["system"]: group["valid_runs"] for group in groups}, {
            "thole, slow disk 1 (5 ms before 0.5 % of writes)": 2,
            "thole, slow disk 1 (5 ms before 1 % of writes)": 1,
            "thole, slow disk 1 (5.000001 ms before 0.5 % of writes)": 1})

    def test_dates_and_clusters_are_named_and_separate_no_runs(self):
        for name, changes in [("a/1", fixtures.origin(2)), ("a/2", fixtures.origin(1)), ("a/3", {}),
                              ("b/1", fixtures.origin(3, "\x1b.ini")),
                              ("b/2", fixtures.origin(3, "\x1b.ini"))]:
            save(self.path(name), result(changes=changes))
        found = self.object_of(self.compare("--json"))
        pair, = found["pairs"]
        self.assertEqual((pair["a"]["valid_runs"], pair["notes"]), (3, []))
        self.assertEqual((found["a"]["first_date"], found["a"]["last_date"]),
                         ("2026-12-11T20:04:01Z", "2026-12-12T20:04:01Z"))
        self.assertEqual(found["b"]["clusters"], [fixtures.origin(3, "\x1b.ini")["cluster"]])
        a, b = self.compare().stdout.splitlines()[:2]
        self.assertRegex(a, "2026-12-11T.*2026-12-12T.*2 clusters")
        self.assertRegex(b, r"2026-12-13T.*5eed5eed0003.*\\x1b\.ini")

    def test_a_run_that_is_on_both_sides_gets_a_note(self):
        save_repetitions(self.path("a"), [200000, 900000])
        os.symlink("a/1", self.path("b"))
        self.assertEqual(self.pairs()[0]["notes"],
                         ["A and B have 1 run in common, which can hide a difference"])

    def test_runs_that_are_not_durable_are_no_repetitions_of_durable_ones(self):
        self.sides([200000], [200000])
        save(self.path("b", "memory"), result(p50_ns=9000, changes={"durable": False}))
        paired, single = self.pairs()
        self.assertEqual(paired["metrics"]["p50"]["b"]["min"], 200000)
        self.assertEqual((single["a"], single["b"]["system"]), (None, "thole, NOT durable"))

    def test_invalid_runs_are_left_out_and_named(self):
        self.sides([200000], [200000])
        save(self.path("b", "broken"), result(p50_ns=9000000, changes=INVALID))
        self.assertEqual(self.pairs()[0]["metrics"]["p50"]["b"]["max"], 200000)
        self.assertIn("INVALID: b/broken/result.json: no record was acknowledged",
                      self.compare().stdout)

    def test_a_run_that_failed_is_invalid_and_its_earlier_result_does_not_count(self):
        self.sides([200000], [200000, 200000])
        for name, code in [("b/0", 0), ("b/1", 1)]:
            failed = thole("bench", "run", "--dir", os.devnull, "--out", name, cwd=self.folder)
            self.assert_exit(failed, 3, f"{name}/result.json.partial")
            self.assertIn(f"INVALID: {name}: no result: the run failed",
                          self.compare("--fail-if=p99>+10%", code=code).stdout)
        side = self.object_of(self.compare("--json", code=1))["b"]
        self.assertEqual(side["valid_runs"], 0)
        self.assertEqual([run["path"] for run in side["invalid_runs"]], ["b/0", "b/1"])

    def test_a_run_that_was_killed_is_invalid(self):
        save(self.path("a"), result())
        run = self.background("bench", "run", "--durability", "memory", "--duration", "10min",
                              "--out", "b")
        harness.wait_for(lambda: os.path.exists(self.path("b/result.json.partial")), "the run")
        run.kill()
        run.wait()
        self.assertIn("INVALID: b: no result", self.compare("--fail-if=p99>+10%", code=1).stdout)

    def test_a_link_neither_doubles_a_run_nor_makes_the_search_endless(self):
        self.sides([200000], [200000])
        os.symlink("0", self.path("b", "latest"))
        os.symlink(".", self.path("b", "here"))
        os.symlink("gone", self.path("b", "dangling"))
        self.assertEqual(self.pairs()[0]["b"]["valid_runs"], 1)

    def test_names_and_paths_send_no_control_character_to_a_terminal(self):
        self.sides([200000], [200000], changes={"name": "\x1b[2J", "env.cpu": "\x9b1m"})
        save(self.path("b", os.fsdecode(b"\xff\x1b")),
             result(changes={**INVALID, "name": "\x1b[2J", "invalid_reasons": ["\x07"]}))
        printed = self.compare().stdout
        self.assertTrue(printed.isascii() and printed.replace("\n", "").isprintable(), printed)
        self.assertIn("\\x1b[2J", printed)
        self.pairs()


class Conditions(Sides):
    def test_a_condition_that_is_met_exits_1(self):
        self.sides([200000], [250000], per_s=4500.0)  # p99: 400 us and 500 us. 10 % fewer records.
        met = ["p99>+10%", "p99>=+25%", "p99>10%", "throughput<-5%", "throughput<5k", "p99>499us",
               "p99>+99us", "throughput<-400", "flushes>0.2", "disk_bytes>=12KiB", "p99<+200%"]
        unmet = ["p99>+25%", "p99>+200%", "throughput<-10%", "throughput>+1%", "p99>0.5ms",
                 "p99>+100us", "p99<-1%", "floor_ratio_p50>1.3", "leader_cpu>+0%"]
        self.assertEqual(self.outcomes(*unmet, code=0), ["passed"] * len(unmet))
        self.assertEqual(self.outcomes(*unmet, *met, code=1),
                         ["passed"] * len(unmet) + ["failed"] * len(met))
        self.assertIn("FAILED: p99 went from 400 us to 500 us, +25.0 %",
                      self.compare("--fail-if", "p99>+10%", code=1).stdout)

    def test_a_condition_is_read_as_people_type_it(self):
        self.sides([200000], [250000], per_s=4500.0)  # p99.9 of B: 752 us.
        typed = [" P99.9 > 700 US ", "p99_9>700\u00b5s", "p999>.7ms", "p99,9\u00a0>\u00a0700us",
                 "p99 > + 10 %", "Throughput < \u22125%", "records/s<4.6k/s", "Leader CPU >= 1.5us"]
        self.assertEqual(self.outcomes(*typed, code=1), ["failed"] * len(typed))

    def test_conditions_may_have_commas_between_them(self):
        self.sides([200000], [250000], per_s=4500.0)
        self.assertEqual(self.outcomes("p99>+50%, throughput<4000,p99,9>700us, ", code=1),
                         ["passed", "passed", "failed"])
        for text in [",", "p99>+50%,,p50>1s", "p99>+10,5%", "throughput<4,000"]:
            self.compare("--fail-if", text, code=2)

    def test_a_wrong_condition_exits_2_with_its_cause(self):
        for text, cause in [("p99", "Quote"), ("", "Quote"), ("p98>1ms", "p99.9"),
                            ("p9.9>1ms", "p50"), ("p99>", "500us"), ("p99>500", "500us"),
                            ("p99>1e3%", "not a limit"),
                            ("p99>nan%", "not a limit"), ("p99>1.2.3%", "not a limit"),
                            ("p99>5%x", "not a limit"), ("p99>>5%", "not a limit"),
                            ("throughput>max", "50k"), ("throughput<5%", "-5%"),
                            ("throughput>5%", "'throughput<-5%' fails on a decrease"),
                            ("p99>" + "1" * 200 + "%", "95 characters")]:
            self.assert_says(self.compare("--fail-if", text, code=2), "--fail-if", cause)
        self.assert_says(self.compare(*["--fail-if=p99>1ms"] * 65, code=2), "at most 64")

    def test_a_figure_that_a_run_lacks_fails_the_condition(self):
        self.sides([200000], [200000])
        self.assertEqual(self.outcomes("p99.99>+10%", "wire_bytes>1MiB", code=1), ["unknown"] * 2)
        save(self.path("b", "short"), result(changes={"latency_ns.response.p99": None}))
        self.assertIn("NOT EVALUATED: 1 of 2 valid runs of B have no p99",
                      self.compare("--fail-if", "p99>+10%", code=1).stdout)

    def test_a_side_without_a_valid_run_fails_with_and_without_a_condition(self):
        self.sides([200000], [200000], changes=INVALID)
        self.assertEqual(self.outcomes("p99>+10%", "p99>1s", code=1), ["unknown"] * 2)
        self.assertIn("B has no valid run", self.compare(code=1).stdout)

    def test_a_load_without_a_match_fails_the_condition(self):
        self.sides([200000], [200000], outstanding=64)
        self.assertEqual(self.outcomes("p99>+10%", "p99>1s", code=1), ["unknown", "passed"])
        save(self.path("a", "more"), result(outstanding=64))
        self.assertEqual(self.outcomes("p99>+10%", code=1), ["unknown", "passed"])
        self.assertIn("B has no matching run", self.compare().stdout)

    def test_a_rise_from_zero_exceeds_every_percentage(self):
        save(self.path("a"), result(changes={"cost_per_record.flushes": 0}))
        save(self.path("b"), result())
        self.assertEqual(self.outcomes("flushes>+1000%", code=1), ["failed"])


class Refusals(Sides):
    def test_the_share_is_the_sum_of_all_reasons_over_the_scheduled_records(self):
        save(self.path("a"), fixtures.released_result())
        save(self.path("b"), result(changes=REFUSING))
        share = self.pairs()[0]["metrics"]["refused_share"]
        self.assertEqual((share["a"]["median"], share["b"]["median"], share["change_percent"]),
                         (0, 0.02, None))
        printed = self.compare("--fail-if=refused>+10%", code=1).stdout
        self.assertRegex(printed, r"refused_share +0 % +2\.00 % +from 0")
        self.assertNotIn("inf", printed)

    def test_a_percentage_without_a_sign_limits_the_share_itself(self):
        self.sides([200000], [200000], changes=REFUSING)
        met = ["refused_share>1%", "refused>=2%", "refused>0", "refused>+0.01", "refused>+900%"]
        unmet = ["refused_share>2%", "refused>0.03", "refused>+0.02", "refused<1%"]
        self.assertEqual(self.outcomes(*met, *unmet, code=1),
                         ["failed"] * len(met) + ["passed"] * len(unmet))
        self.assert_says(self.compare("--fail-if=refused>5", code=2), "0.5%")
        self.sides([200000], [200000])
        self.assertEqual(self.outcomes("refused>+0%", "refused>0", code=0), ["passed"] * 2)

    def test_a_run_without_usable_counts_has_no_share(self):
        for changes in [{"counts": None}, {"counts.scheduled": 0}, {"counts.refused.busy": "1"},
                        {"counts.refused.busy": -1}]:
            self.sides([200000], [200000], changes=changes)
            self.assertEqual(self.outcomes("refused>1%", code=1), ["unknown"])
        self.sides([200000], [200000], changes={"counts.refused": 5})
        self.assert_says(self.compare(code=2), "`counts.refused` must be an object")

    def test_an_invalid_run_is_named_with_its_share(self):
        self.sides([200000], [200000], changes={**INVALID, **REFUSING})
        self.assertRegex(self.compare(code=1).stdout, "INVALID: b/0.*2.00 % refused")
        run, = self.object_of(self.compare("--json", code=1))["b"]["invalid_runs"]
        self.assertEqual(run["refused_share"], 0.02)


class Significance(Sides):
    NOISY_A = [200000, 150000, 300000, 190000, 260000]
    NOISY_B = [250000, 160000, 310000, 180000, 270000]  # The median is 25 % higher.

    def sides(self, a_p50s_ns, b_p50s_ns, **b_arguments):
        for side in "ab":
            shutil.rmtree(self.path(side), ignore_errors=True)
        super().sides(a_p50s_ns, b_p50s_ns, **b_arguments)

    def judged(self, condition, *words, code):
        one, = self.pairs("--fail-if", condition, *words, code=code)[0]["conditions"]
        return one["outcome"], one["within_noise"]

    def failure_counts(self, factor, draw_count):
        """Of draws with ten noisy runs a side: the failures without and with the option."""
        prng = random.Random(SEED)
        counts = [0, 0]
        for _ in range(draw_count):
            for side, median_ns in [("a", 200000), ("b", 200000 * factor)]:
                for number in range(10):
                    made = result(p50_ns=round(median_ns * prng.lognormvariate(0, 0.5)))
                    fixtures.write(self.path(side, str(number), "result.json"), json.dumps(made))
            for index, words in enumerate([[], ["--significant"]]):
                process = thole("compare", "a", "b", "--fail-if=p99>+10%", *words, cwd=self.folder)
                self.assertIn(process.returncode, [0, 1])
                counts[index] += process.returncode
        return counts

    @harness.part("commands")
    def test_equal_noisy_sides_rarely_fail(self):
        plain_count, tested_count = self.failure_counts(1, 60)
        self.assertGreaterEqual(plain_count, 15, f"seed {SEED}")
        self.assertLessEqual(tested_count, 3, f"seed {SEED}")

    def test_a_real_regression_fails_despite_the_noise(self):
        self.assertEqual(self.failure_counts(3, 20), [20, 20], f"seed {SEED}")

    def test_a_condition_that_noise_meets_says_so_and_passes_only_with_the_option(self):
        self.sides(self.NOISY_A, self.NOISY_B)
        for condition in ["p99>+10%", "p99>+50us"]:
            self.assertEqual(self.judged(condition, code=1), ("failed", True))
            self.assertEqual(self.judged(condition, "--significant", code=0), ("passed", True))
        printed = self.compare("--fail-if=p99>+10%", code=1).stdout
        self.assertRegex(printed, "FAILED: p99 .*within the noise")
        self.assertIn("--significant", printed)

    def test_a_significant_difference_fails_only_beyond_the_limit(self):
        self.sides([200000] * 4, [210000] * 4, per_s=4500.0)
        self.assertEqual(self.judged("p99>+10%", "--significant", code=0), ("passed", None))
        for words in [[], ["--significant"]]:
            self.assertEqual(self.judged("throughput<-5%", *words, code=1), ("failed", False))

    def test_too_few_runs_fail_and_every_accepted_number_can_detect_a_regression(self):
        for a_count, b_count, enough in [(1, 1, False), (3, 3, False), (3, 4, False), (7, 2, False),
                                         (1, 45, False), (4, 4, True), (5, 3, True), (2, 8, True),
                                         (2, 49, True)]:
            self.sides(range(200000, 200000 + a_count), range(900000, 900000 + b_count))
            self.assertEqual(self.judged("p99>+10%", "--significant", code=1),
                             ("failed", False) if enough else ("unknown", None))
            self.assertEqual(self.judged("p99>+10%", code=1), ("failed", False if enough else None))
        self.sides([200000] * 3, [200000] * 3)
        self.assertRegex(self.compare("--significant", "--fail-if=p99>+10%", code=1).stdout,
                         "NOT EVALUATED: .*at least 4 valid runs")

    def test_noise_excuses_neither_a_limit_on_b_nor_a_missing_gain(self):
        self.sides(self.NOISY_A, self.NOISY_B)
        for condition, within_noise in [("p50>200us", True), ("p50>100us", False),
                                        ("p50>-10%", True), ("throughput<+20%", False)]:
            self.assertEqual(self.judged(condition, "--significant", code=1),
                             ("failed", within_noise))
        self.sides([200000], [200000])
        self.assertEqual(self.judged("p50>1ms", "--significant", code=0), ("passed", None))
        self.assertEqual(self.judged("p50>100us", "--significant", code=1), ("failed", None))

    def test_invalid_runs_do_not_count_and_significantly_more_of_them_in_b_fail(self):
        for run_count, side, invalid_count, outcome in [
                (4, "b", 1, "unknown"), (10, "b", 4, "passed"), (10, "b", 5, "unknown"),
                (10, "a", 5, "passed")]:
            self.sides([200000] * run_count, [200000] * run_count)
            save_repetitions(self.path(side), [200000] * invalid_count, changes=INVALID)
            self.assertEqual(self.judged("p99>+10%", "--significant", code=outcome != "passed"),
                             (outcome, None))
            self.assertEqual(self.judged("p99>+10%", code=0), ("passed", None))

    def test_the_option_without_a_condition_exits_2(self):
        self.sides([200000], [200000])
        self.assert_says(self.compare("--significant", code=2), "--fail-if")


class Input(Sides):
    def test_a_byte_order_mark_and_crlf_change_nothing(self):
        self.sides([200000], [250000])
        clean = self.compare().stdout
        path = self.path("b", "0", "result.json")
        fixtures.write(path, "\ufeff" + fixtures.read(path).replace("\n", "\r\n") + "\r\n\r\n")
        self.assertEqual(self.compare().stdout, clean)

    def test_broken_or_foreign_json_is_refused_with_file_and_line(self):
        self.sides([200000], [200000])
        good = json.dumps(result(), indent=2)

        def line_of(text):
            return good[:good.index(text)].count("\n") + 1

        for text, line, cause in [
                (good[:good.index('"valid"')], line_of('"valid"'), "not valid JSON"),
                ("", 1, "not valid JSON"), ("[1]", 1, "not a JSON object"), ("{}", 1, "`schema`"),
                ("[" * 100000, 1, "not valid JSON"), (good.encode("utf-16"), 1, "UTF-16"),
                (good + "\n\0\0", good.count("\n") + 2, "zero byte"),
                (good.replace("result-1", "result-9"), 2, "thole-result-9"),
                (good.replace('"p99": 400000', '"p99": "fast"'), line_of('"p99": 400000'),
                 "`latency_ns.response.p99` must be a number"),
                (good.replace(": 5000.0", ": -1"), line_of(": 5000.0"), "achieved_per_s"),
                (good.replace('"nodes"', '"knots"'), line_of('"config"'),
                 "`config.nodes` is missing")]:
            fixtures.write(self.path("b", "0", "result.json"), text)
            process = self.compare(code=2)
            self.assert_says(process, f"b/0/result.json:{line}: ", cause)
            self.assertEqual(process.stdout, "")

    def test_a_side_without_results_and_a_file_past_the_limit_exit_2(self):
        save(self.path("a"), result())
        self.assert_says(self.compare(code=2), "b: No such file")
        os.mkdir(self.path("b"))
        self.assert_says(self.compare(code=2), "no result.json in or below b", "--out")
        with open(self.path("b", "result.json"), "wb") as file:
            file.truncate(1 << 30)
        self.assert_says(self.compare(code=2), "64 MiB")
        for words in [[], ["a"], ["a", "a", "a"]]:
            self.assert_exit(thole("compare", *words, cwd=self.folder), 2)


if __name__ == "__main__":
    harness.main()
