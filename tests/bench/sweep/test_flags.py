"""The flags of `bench run` and `bench sweep` that are refused before anything starts."""
import os

import harness
from harness import Case, thole


class Refused(Case):
    def assert_refused(self, command, cases):
        for flags, *words in cases:
            with self.subTest(flags=flags):
                process = thole("bench", command, *flags, "--out", "out", cwd=self.folder)
                self.assert_exit(process, 2)
                self.assert_says(process, *words)
                self.assertEqual(process.stdout, "")
                self.assertEqual(os.listdir(self.folder), [])

    def test_a_run_has_its_servers_in_one_place(self):
        self.assert_refused("run", [
            (["--target", "etcd", "-c", "c.ini"], "--target", "-c"),
            (["--processes", "-c", "c.ini"], "--processes", "-c"),
            (["--target", "etcd", "--local", "3"], "--target", "--nodes 3"),
            (["--processes", "--local", "5"], "--processes", "--nodes 5"),
            (["--readers", "1", "--local", "3"], "--readers", "--nodes 3"),
            (["--target", " THOLE ", "-c", "c.ini", "--nodes", "3"], "configuration decides")])

    def test_a_search_overloads_a_running_cluster_only_on_request(self):
        self.assert_refused("sweep", [(["-c", "c.ini", "--rate", "20k"], "--knee", "--rates")])

    def test_another_target_takes_no_flag_that_only_thole_has(self):
        self.assert_refused("run", [
            (["--target", "redis", *flags], flags[0], "--target")
            for flags in [["--log-size", "64MiB"], ["--retention", "1MiB"], ["--net", "udp"],
                          ["--slow-disk", "5ms"], ["--readers", "1"], ["--catch-up"]]])

    def test_a_slow_disk_needs_durable_replicas_in_this_process(self):
        self.assert_refused("run", [
            (["--slow-disk", "5ms", *flags], "--slow-disk")
            for flags in [["--processes"], ["-c", "c.ini"], ["--catch-up"],
                          ["--durability", "memory"]]])

    def test_a_name_is_short_utf8_and_readers_are_few(self):
        self.assert_refused("run", [(["--name", ""], "1 to 80"), (["--name", "x" * 81], "1 to 80"),
                                    (["--name", b"caf\xe9"], "caf\\xe9", "UTF-8"),
                                    (["--readers", "9"], "limit, 8")])

    def test_a_wrong_value_at_the_end_of_a_list_is_found_first(self):
        self.assert_refused("sweep", [
            (["--rates", "1k,fast"], "--rates", "`fast`"), (["--rates", "1k,,2k"], "--rates"),
            (["--rates", "1k,101M"], "100 M"), (["--rates", "1k,1000"], "twice"),
            (["--rates", ""], "--rates"), (["--sizes", "64,2MiB"], "1572840"),
            (["--sizes", "1,024"], "1024"), (["--replicas", "3,8"], "limit, 7"),
            (["--clients", "1,0"], "--clients"),
            (["--clients", "1,65537"], "65536"),
            (["--target", "etcd", "--clients", "1,600", "--sizes", "64,60000"], "512"),
            (["--rates", "1k", "--duration", "soon"], "--duration")])

    def test_a_sweep_past_its_limits_is_refused(self):
        def numbers(count):
            return ",".join(str(number + 1) for number in range(count))
        self.assert_refused("sweep", [
            (["--rates", numbers(65)], "64"), (["--repeat", "101"], "limit, 100"),
            (["--rates", numbers(64), "--sizes", numbers(16)], "1024 runs", "1000"),
            (["--sizes", numbers(33), "--objective", "p50<1s"], "33 searches"),
            (["--repeat", "2", *["-v"] * 252], "flags"), (["--repeat", "2", *["-v"] * 300], "256")])

    def test_a_list_excludes_the_flags_that_it_replaces(self):
        self.assert_refused("sweep", [
            (["--closed"], "closed loop"), (["--knee", "--clients", "1,2"], "closed loop"),
            (["--knee", "--rates", "1k"], "--knee"), (["--up-to", "1"], "a search", "--duration"),
            (["--knee", "--objective", "p50<1s"], "--knee"),
            (["--rates", "1k", "--clients", "1"], "--rates", "--clients"),
            (["--rates", "1k", "--rate", "2k"], "--rates"),
            (["--rates", "1k", "--closed"], "--rates"),
            (["--sizes", "1", "--size", "2"], "--sizes"),
            (["--replicas", "1", "--local", "3"], "--replicas"),
            (["--replicas", "1", "-c", "c.ini"], "--replicas"),
            (["--rates", "1k", "--up-to", "2k"], "search")])

    def test_a_wrong_objective_is_explained(self):
        self.assert_refused("sweep", [
            (["--objective", "p99"], "quotes"), (["--objective", "p99>1ms"], "<="),
            (["--objective", "p95<1ms"], "p99.99"), (["--objective", "p99<500"], "15ms"),
            (["--objective", "p99<0"], "above 0"),
            (["--objective", "p99<1ms", "--precision", "0.5"], "lower limit, 1"),
            (["--objective", "p99.99<1ms", "--up-to", "1k"], "120000 records", "--duration")])


class Out(Case):
    def test_a_folder_that_cannot_be_made_fails_before_the_run(self):
        with open(self.path("file"), "w", encoding="ascii"):
            pass
        for command in [["demo"], ["bench", "run"], ["bench", "sweep", "--repeat", "2"]]:
            process = thole(*command, "--duration", "1h", "--out", "file/out", cwd=self.folder)
            self.assert_exit(process, 3)
            self.assert_says(process, "file/out")


if __name__ == "__main__":
    harness.main()
