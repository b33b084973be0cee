"""`bench run` and `bench sweep` over several groups: each group's figures, and their sum."""
import json
import os
import unittest

import harness
from harness import thole
from harness.benchmark import has_records_and_floor
from harness.commands import QUICK, SMALL, CommandCase
from harness.processes import of_each_thread, stat_fields

RUN = ["bench", "run", "--closed", "--clients", "4"]
MEMORY = ["--durability", "memory"]


def all_have_records(result):
    return all(harness.has_records(group) for group in result["groups"])


class Groups(CommandCase):
    def assert_is_sum(self, result, count):
        groups = result["groups"]
        self.assertEqual((result["config"]["groups"], len(groups)), (count, count))
        self.assertEqual(len({group["cluster"]["id"] for group in groups}), count)
        self.assertEqual(len({group["config"]["seed"] for group in groups}), count)
        self.assertEqual(result["counts"]["acked"], sum(one["counts"]["acked"] for one in groups))
        self.assertAlmostEqual(result["achieved_per_s"],
                               sum(group["achieved_per_s"] for group in groups), delta=0.1)
        whole, *parts = (one["latency_ns"]["response"] for one in [result, *groups])
        self.assertEqual(whole["count"], sum(part["count"] for part in parts))
        self.assertEqual(whole["max"], max(part["max"] for part in parts))

    def test_two_groups_in_this_process_are_verified_added_and_saved(self):
        result = self.run_until(all_have_records, *RUN, *QUICK, "--groups", "2", "--out", "run")
        self.assert_is_sum(result, 2)
        self.assertEqual(result["verify"]["lost"], 0)
        self.assertEqual(result["verify"]["acked"], result["counts"]["acked"])
        self.assertIsNone(result["groups"][0]["cost_per_record"]["servers_cpu_ns"])
        self.assertGreater(result["cost_per_record"]["servers_cpu_ns"], 0)
        with open(self.path("run", "intervals.ndjson"), encoding="ascii") as file:
            self.assertEqual(sum(json.loads(line)["acked"] for line in file),
                             result["counts"]["acked"])
        self.assertEqual(os.listdir(self.folder), ["run"])

    @harness.part("commands")
    def test_one_group_prints_what_a_run_without_groups_prints(self):
        plain = self.run_json(*RUN, *QUICK, *MEMORY)
        one = self.run_json(*RUN, *QUICK, *MEMORY, "--groups", "1")
        self.assertEqual((list(one), list(one["config"])), (list(plain), list(plain["config"])))
        self.assertNotIn("groups", one)

    @harness.part("commands")
    def test_the_report_has_a_row_for_each_group_and_one_for_all(self):
        done = thole(*RUN, *QUICK, *MEMORY, "--groups", "3", "--net", "udp", cwd=self.folder)
        rows = done.stdout.split("\ngroup ")[1].split("\n\n")[0].splitlines()[1:]
        self.assertEqual([row.split()[0] for row in rows], ["0", "1", "2", "all"])
        rates = [int(row.split()[1]) for row in rows]
        self.assertAlmostEqual(rates[3], sum(rates[:3]), delta=2)

    @harness.part("commands")
    def test_the_floors_of_the_groups_are_merged(self):
        result = self.run_until(lambda found: all(map(has_records_and_floor, found["groups"])),
                                *RUN, *SMALL, *MEMORY, "--groups", "2")
        self.assertEqual(result["floors_ns"]["commit_count"],
                         sum(group["floors_ns"]["commit_count"] for group in result["groups"]))
        self.assertGreater(result["floors_ns"]["commit_count"], 0)

    @harness.part("commands")
    def test_a_sweep_has_a_row_for_each_number_of_groups(self):
        done = thole("bench", "sweep", "--groups", "1,2", "--closed", *QUICK, *MEMORY, "--json",
                     "--out", "runs", cwd=self.folder)
        points = self.object_of(done)["points"]
        self.assertEqual([point["groups"] for point in points], [1, 2])
        self.assert_is_sum(points[1]["runs"][0]["result"], 2)
        page = thole("report", "runs", "-o", "-", cwd=self.folder)
        self.assert_exit(page, 0)
        self.assertIn("3 nodes, 2 groups", page.stdout)

    @harness.part("commands")
    def test_nodes_in_processes_run_the_groups_on_the_given_cpus(self):
        cpus = [min(os.sched_getaffinity(0)), max(os.sched_getaffinity(0))]
        result = self.run_until(all_have_records, *RUN, *SMALL, "--processes", "--groups", "2",
                                "--cpu", f"{cpus[0]},{cpus[1]}", "--readers", "1", first_ms=400)
        self.assert_is_sum(result, 2)
        self.assertEqual([group["config"]["client_cpu"] for group in result["groups"]], cpus)
        self.assertEqual(result["verify"]["acked"], result["counts"]["acked"])
        self.assertEqual(result["readers"]["received"], result["counts"]["acked"])
        self.assertIsNone(result["floors_why"])

    def test_flags_that_do_not_fit_the_groups_are_refused(self):
        for flags, word in [(["--groups", "65"], "64"), (["--groups", "9"], "--net udp"),
                            (["--groups", "2", "--cpu", "0"], "0-1"),
                            (["--groups", "2", "--net", "af_packet"], "-c"),
                            (["--groups", "2", "--target", "etcd"], "--groups"),
                            (["--group", "1"], "--groups N")]:
            self.assert_exit(thole(*RUN, *MEMORY, *flags, cwd=self.folder), 2, word)
        path = self.configuration()
        for flag, value in [("--groups", "2"), ("--group", "1")]:
            self.assert_exit(thole(*RUN, "-c", path, flag, value), 2, "has 1 group;")

    @harness.part("measure")
    def test_two_groups_have_a_cpu_each_to_keep_up_with_two_processes(self):
        cpus = sorted(os.sched_getaffinity(0))[:2]
        if len(cpus) < 2:
            raise unittest.SkipTest("two groups need two CPUs")
        run = self.background(*RUN, *QUICK, *MEMORY, "--duration", "10min", "--groups", "2",
                              "--cpu", f"{cpus[0]},{cpus[1]}")

        def is_each_cpu_in_use():
            self.assertIsNone(run.poll())
            allowed = of_each_thread(run.pid, lambda folder: stat_fields(folder)[0] == "R" and
                                     os.sched_getaffinity(int(os.path.basename(folder))))
            return all({cpu} in allowed for cpu in cpus)
        harness.wait_for(is_each_cpu_in_use, "a pinned thread runs on each CPU")


if __name__ == "__main__":
    harness.main()
