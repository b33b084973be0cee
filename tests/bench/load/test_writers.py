"""`bench run --writers`: a load from several clients of the library."""
import json
import os
import resource

import harness
from harness import keys, thole
from harness.benchmark import has_records_and_floor
from harness.cluster import Case

SHORT = ["--warmup", "50ms", "--duration", "300ms", "--idle", "block", "--json"]
SMALL = ["--log-size", "32MiB"]


class Writers(Case):
    def setUp(self):
        super().setUp()
        self.made = self.cluster(size="64MiB", groups=1)

    def bench(self, command, *arguments, **more):
        return thole("bench", command, *SHORT, *arguments, cwd=self.made.folder, **more)

    def verified(self, *arguments, enough=harness.has_records, before_run=lambda: None, **more):
        """The result of the first run that has done `enough`. No run may lose a record."""
        for duration in harness.longer_and_longer(300):
            before_run()
            done = self.bench("run", *arguments, *duration, **more)
            if harness.none_was_answered(done):
                continue
            self.assertIn(done.returncode, [0, 1], done.stderr)
            found = json.loads(done.stdout)
            self.assertGreaterEqual(found["verify"]["acked"], found["counts"]["acked"])
            for wrong in ["lost", "duplicated", "out_of_order", "damaged", "foreign", "unread"]:
                self.assertEqual(found["verify"][wrong], 0, found["verify"])
            if enough(found):
                return found

    def counted(self, name):
        done = thole("net", "stat", "-c", self.made.path, "--json")
        return sum(node["counters"][f"replica.{name}"] for node in json.loads(done.stdout)["nodes"])

    def test_each_writer_has_a_session_and_one_record_in_a_request(self):
        self.made.format()
        self.made.start()
        self.made.wait_healthy()
        before = {}

        def note_counters():
            before.update({key: self.counted(key) for key in ["sessions_registered", "requests"]})
        found = self.verified("-c", self.made.path, "--closed", "--writers", "24", "--readers", "1",
                              enough=has_records_and_floor, before_run=note_counters)
        self.assertEqual([found["config"]["writers"], found["config"]["outstanding"]], [24, 24])
        self.assertEqual(self.counted("sessions_registered") - before["sessions_registered"], 24)
        self.assertGreaterEqual(self.counted("requests") - before["requests"],
                                found["verify"]["acked"])
        self.assertEqual(found["readers"]["received"], found["verify"]["acked"])
        self.assertEqual(found["readers"]["out_of_order"], 0)

    def test_an_open_loop_works_with_keys_groups_and_seven_nodes(self):
        path = keys.write(os.path.join(self.made.folder, "all.keys"), keys.UNENCRYPTED)
        found = self.verified("--rate", "1k", "--writers", "5", "--groups", "2", "--nodes", "7",
                              "--no-floor", *SMALL, env=keys.environment(path))
        self.assertEqual(found["config"]["frames"], "authenticated")
        self.assertEqual(found["counts"]["acked"], round(2000 * found["config"]["duration_s"]))

    def test_the_soft_limit_of_descriptors_is_raised_and_the_hard_one_is_named(self):
        def limit(hard):
            return lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (48, hard))
        load = ["--closed", "--writers", "50", "--clients", "120", "--nodes", "1", "--no-floor"]
        self.verified(*load, preexec_fn=limit(256))
        done = self.bench("run", *load, *SMALL, preexec_fn=limit(48))
        self.assertEqual(done.returncode, 3)
        self.assertIn("ulimit -n", done.stderr)

    def test_a_sweep_from_a_workload_has_one_system_and_loads_that_differ(self):
        with open(os.path.join(self.made.folder, "w.ini"), "w", encoding="ascii") as file:
            file.write("writers = 1,4\nrate = max\noutstanding = 8\ndurability = memory\n")
        done = self.bench("sweep", "--workload", "w.ini", "--no-floor", *SMALL, "--out", "out")
        points = json.loads(done.stdout)["points"]
        self.assertEqual([point["writers"] for point in points], [1, 4])
        runs = [point["runs"][0] for point in points]
        self.assertEqual([run["result"]["config"]["net"] for run in runs], ["udp", "udp"])
        done = thole("compare", *(os.path.join(self.made.folder, "out", run["folder"])
                                  for run in runs))
        self.assertIn("4 writers", done.stdout + done.stderr)

    def test_a_refusal_names_the_flag_that_does_not_fit(self):
        for flags, named in [(["--local", "3"], "--local"), (["--net", "ring"], "--net"),
                             (["--net", "af_xdp:none"], "give -c"),
                             (["--target", "exec:sh -c 'echo ready one; cat >&2'"], "--target"),
                             (["--size", "15"], "--size"),
                             (["--closed", "--clients", "7"], "--clients"),
                             (["--outstanding", "7"], "--outstanding"),
                             (["--slow-disk", "1ms"], "--slow-disk"),
                             (["--writers", "2049"], "2048"), (["--writers", "0"], "--writers"),
                             (["--writers", "1025", "--groups", "2"], "1024")]:
            with self.subTest(flags):
                done = self.bench("run", "--writers", "8", *flags)
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertIn(named, done.stderr)


if __name__ == "__main__":
    harness.main()
