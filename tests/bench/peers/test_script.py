"""bench/peers with thole and small programs, and what needs no real etcd or Redis."""
import glob
import dataclasses
import importlib
import json
import os
import signal
from xml.etree import ElementTree

import harness
from harness import processes_in, wait_for
from peers_case import SMALL_THOLE, PeersCase

harness.import_file("bench", "measurements")
peers_table = importlib.import_module("measurements.peers_table")
peers_chart = importlib.import_module("measurements.peers_chart")
EXAMPLE = "exec:" + os.path.join(harness.REPOSITORY, "bench", "targets", "example.py")


def run_with(rate, valid=True, p99=9000, proved=True):
    result = {"valid": valid, "invalid_reasons": [] if valid else ["too <slow>"], "durable": proved,
              "achieved_per_s": rate, "latency_trusted": valid, "config": {"nodes": 3},
              "latency_ns": {"response": {"p50": 1e9 / rate, "p99": p99}}, "floors_ns": None,
              "durability_proof": {"proved": proved, "why_not": None if proved else "no flush"}}
    return peers_table.Run("a|b", "1 client", 1, "folder", 0 if valid else 1, result, "")


class Table(harness.Case):
    def test_failed_and_invalid_runs_are_listed_and_are_in_no_figure(self):
        failed = peers_table.Run("a|b", "1 client", 5, "folder", 3, None, "no disk \x1b[2J")
        rows = peers_table.rows_of([run_with(4000), run_with(1000), run_with(9e6, valid=False),
                                    run_with(2000), failed])
        self.assertEqual(rows[0]["records_per_s"], {"median": 2000, "min": 1000, "max": 4000})
        text = peers_table.as_text("title", rows)
        self.assertRegex(text, r"2.00k \(1.00k-4.00k\) +500 \(250-1000\) .* proved +3 of 5\n")
        self.assertIn("INVALID: a|b, 1 record in flight, round 1: too <slow>", text)
        self.assertIn("FAILED: a|b, 1 record in flight, round 5: no disk ?[2J", text)
        markdown = peers_table.as_markdown("title", rows)
        self.assertIn(r"| 1 record in flight | a\|b | 2.00k (1.00k-4.00k) |", markdown)
        self.assertIn(r"too \<slow\>", markdown)

    def test_a_row_claims_only_what_all_its_runs_have(self):
        rows = peers_table.rows_of([run_with(1000), run_with(2000, p99=None, proved=False)])
        self.assertIsNone(rows[0]["p99_ns"])
        text = peers_table.as_text("title", rows)
        self.assertRegex(text, r" NO +2 of 2\n")
        self.assertIn("NOT DURABLE: a|b: no flush", text)

    def test_table_and_chart_say_that_only_thole_encrypts(self):
        other = run_with(1000)
        own = dataclasses.replace(other, system="thole", result={
            **other.result, "config": {"nodes": 3, "frames": "encrypted"}})
        for form in peers_table.as_text, peers_chart.as_svg:
            self.assertRegex(form("title", peers_table.rows_of([own, other])),
                             "thole are encrypted. Other systems and the floor neither encrypt")


class Chart(harness.Case):
    def runs(self, system, paused, **more):
        """`paused` has, for each run, the percentiles that include pauses."""
        latency = {"response": {"p50": 111000, "p90": 222000, "p99": 333000, "p99_9": 444000}}
        return [peers_table.Run(system, "1 client", 1, "folder", 0, {
            **run_with(1000).result, "latency_ns": latency, "pauses": {"included_in": included},
            **more}, "") for included in paused]

    def text(self, runs):
        chart = peers_chart.as_svg("title", peers_table.rows_of(runs))
        return " ".join(ElementTree.fromstring(chart).itertext())

    def test_a_tail_is_drawn_only_if_most_runs_of_every_system_trust_it(self):
        for paused, more, counts in [([[], [], ["p50"]], {}, [2, 0, 2]),
                                     ([[], ["p99"], ["p99"]], {}, [2, 0, 0]),
                                     ([["p90"]], {}, [2, 0, 0]), ([["p50"]], {}, [2, 1, 0]),
                                     ([[]], {"elections": 1}, [2, 1, 0]),
                                     ([[]], {"valid": False}, [1, 0, 0])]:
            text = self.text(self.runs("thole", [[]]) + self.runs("<&\x1b", paused, **more))
            self.assertEqual([text.count(us) for us in ["111", "111*", "333"]], counts)

    def test_the_chart_has_the_median_range_and_floor_of_the_table(self):
        runs = [run for us, paused in [(200, []), (400, []), (800, ["p50"])] for run in self.runs(
            "thole", [paused], latency_ns={"response": {"p50": us * 1000}},
            floors_ns={"commit_p50": 100000})]
        rows = peers_table.rows_of(runs)
        self.assertIn("400 (200-800)", peers_table.as_text("", rows))
        self.assertRegex(self.text(runs), r"(?s)1 record in flight.* 400 ")
        chart = ElementTree.fromstring(peers_chart.as_svg("", rows))
        left, width = (float(chart.find("{*}rect[@x]").get(key)) for key in ("x", "width"))
        for mark, ends_us in ("range", [200, 800]), ("floor", [100, 100]):
            points = chart.find(f"*[@class='{mark}']").get("points").split()
            self.assertEqual([round((float(point.split(",")[0]) - left) / width * 400)
                              for point in points], ends_us)

    def test_table_and_chart_say_that_nodes_moved_to_one_cpu(self):
        for moved in True, False:
            runs = self.runs("thole", [[]], moved_to_one_cpu=moved)
            for text in self.text(runs), peers_table.as_text("", peers_table.rows_of(runs)):
                self.assertIs("one CPU" in text, moved)


class Script(PeersCase):
    @harness.part("commands")
    def test_systems_alternate_and_the_table_has_the_figures_of_their_runs(self):
        process = self.peers_until([], SMALL_THOLE, f"one file={EXAMPLE}", "--clients", " 4, ",
                                   "--rounds", "2", "--seed", "5", "--", "--no-floor")
        paths = sorted(glob.glob(self.path("out", "*", "result.json")))
        results = [json.loads(self.read(path)) for path in paths]
        self.assertEqual([(result["name"], result["config"]["seed"]) for result in results],
                         [("thole", 5), ("one file", 5), ("one file", 6), ("thole", 6)])
        summary = json.loads(self.read("out", "peers.json"))
        self.assertEqual([row["system"] for row in summary["rows"]], ["thole", "one file"])
        for row in summary["rows"]:
            self.assertEqual(row["load"], "4 clients")
            rates = [one["achieved_per_s"] for one in results if one["name"] == row["system"]]
            self.assertEqual(row["records_per_s"],
                             {"median": sum(rates) / 2, "min": min(rates), "max": max(rates)})
            self.assertGreater(row["servers_cpu_ns"]["min"], 0)
        mtu = results[0]["config"]["mtu"]
        self.assertIn(f"MTU {mtu}, ", process.stdout)
        self.assert_says(process, "network namespace")
        if "with an MTU of 1500" in process.stderr:
            self.assertEqual(mtu, 1500)
        self.assertRegex(process.stdout, r"4 records in flight +one file .* proved +2 of 2")
        page = os.path.realpath(self.path("out", "report.html"))
        self.assertEqual(process.stdout, self.read("out", "peers.txt") + f"page: {page}\n")
        self.assertIn("one file", self.read(page))
        self.assertIn("one file", self.read("out", "peers.svg"))
        self.assertIn("| 4 records in flight | thole |", self.read("out", "peers.md"))
        self.assert_says(process, "[4/4] round 2, 4 records in flight, thole: ")
        self.assert_nothing_is_left()

    @harness.part("commands")
    def test_separate_clients_and_an_open_loop_get_rows_with_the_cpus_of_the_servers(self):
        process = self.peers_until(["servers_cpus"], SMALL_THOLE, "--writers", "3", "--rates",
                                   "200", "--ack", "Early", "--rounds", "1", "--", "--no-floor")
        self.assertRegex(process.stdout, r"(?s)before any flush.*3 separate clients .* NO .*200/s")
        for row, writers in zip(json.loads(self.read("out", "peers.json"))["rows"], [3, 1]):
            result = json.loads(self.read("out", row["runs"][0]["folder"], "result.json"))
            self.assertEqual([result["config"][key] for key in ("writers", "ack")],
                             [writers, "early"])
            self.assertAlmostEqual(row["servers_cpus"]["median"], row["servers_cpu_ns"]["median"] *
                                   result["achieved_per_s"] / 1e9)

    @harness.part("commands")
    def test_default_loads_that_a_command_line_cannot_have_are_left_out(self):
        for arguments in [EXAMPLE], ["thole", "--size", "1"], ["thole", "--", "--writers", "1"]:
            process = self.peers("--out", os.devnull, *arguments)  # It ends before the first run.
            self.assert_exit(process, 3, "are left out")
        self.assertNotIn("left out", self.peers("--out", os.devnull, "thole").stderr)

    def test_a_system_that_fails_does_not_stop_the_others(self):
        broken = self.script("broken", "echo 'the disk is on fire' >&2; exit 7")
        process = self.peers(f"ETCD:{broken}", EXAMPLE, "--clients", "1", "--rounds", "1", "--json",
                             "--", "--no-floor")
        self.assert_exit(process, 1)
        failed, good = self.object_of(process)["rows"]
        self.assertIsNone(failed["records_per_s"])
        self.assertIn("exited with code 7: the disk is on fire", failed["runs"][0]["why"])
        self.assertEqual((good["system"], good["valid_count"]), ("example.py", 1))
        self.assertRegex(self.read("out", "peers.txt"),
                         r"1 record in flight +etcd +FAILED .* 0 of 1")

    @harness.part("commands")
    def test_wrong_input_is_refused_before_anything_runs(self):
        for arguments, code, message in [
                (["zookeeper"], 2, "is none of thole, libraft, etcd, redis"),
                (["thole,Thole"], 2, "two systems are called thole"),
                (["thole", "--rates", "1k,fast"], 2, "`fast` is not a rate"),
                (["thole", "--rounds", "0"], 2, "--rounds"),
                (["redis:/no/such/file"], 3, "/no/such/file is not an executable file")]:
            with self.subTest(arguments):
                process = self.peers(*arguments)
                self.assert_exit(process, code)
                self.assert_says(process, message)
                self.assertEqual(os.listdir(self.folder), [])

    def test_the_help_ends_with_examples(self):
        process = self.peers("--help")
        self.assert_exit(process, 0)
        self.assertRegex(process.stdout,
                         r"\nExamples:\n  bench/peers thole etcd\n(  bench/peers .+\n)*\Z")

    def test_a_folder_with_files_is_not_used(self):
        os.makedirs(self.path("out", "old"))
        process = self.peers("thole")
        self.assert_exit(process, 2)
        self.assertEqual(os.listdir(self.path("out")), ["old"])

    def test_no_process_and_no_temporary_file_outlives_the_script(self):
        for number in [signal.SIGTERM, signal.SIGKILL]:
            with self.subTest(number.name):
                process = self.start(self.peers_command(EXAMPLE, "--duration", "10min", "--out",
                                                        number.name))
                wait_for(lambda: glob.glob(self.path("thole-*", "log")), "the run")
                process.send_signal(number)
                self.assert_exit(self.finished(process), 1 if number == signal.SIGTERM else -number)
                wait_for(lambda: not processes_in(self.folder), "the end of the processes")
                self.assert_nothing_is_left()


class Clients(PeersCase):
    def test_a_missing_server_is_exit_code_3_with_the_command_that_gets_it(self):
        for system in ["etcd", "redis"]:
            process = harness.thole("bench", "run", "--target", system, cwd=self.folder,
                                    env={**os.environ, "PATH": self.folder})
            self.assert_exit(process, 3)
            self.assert_says(process, f"bench/peers --prepare {system}",
                             f"`sudo apt-get install {system}-server`")
        self.assert_nothing_is_left()

    def test_an_etcd_that_must_flush_refuses_memory_mode(self):
        old = self.script("etcd", "echo 'flag provided but not defined: -unsafe-no-fsync' >&2\n"
                                  "seq 1000 >&2; exit 2")
        process = harness.thole("bench", "run", "--target", f"etcd:{old}", "--durability", "memory",
                                cwd=self.folder)
        self.assert_exit(process, 3)
        self.assert_says(process, "this etcd always flushes")


if __name__ == "__main__":
    harness.main()
