"""`thole bench sweep` with short runs: its table, JSON, folders, objective, progress and Ctrl-C."""
import glob
import json
import os
import pty
import re
import signal
import statistics
import subprocess

import harness
from harness import PATIENCE_S, Case, thole, wait_for
from harness.commands import LATE

# Without DPDK a run starts sooner.
BRIEF = ["--duration", "50ms", "--warmup", "0", "--no-floor", "--durability", "memory", "--net",
         "udp", "--nodes", "1"]


class SweepCase(Case):
    def sweep(self, *flags):
        return thole("bench", "sweep", *flags, cwd=self.folder)

    def read_json(self, *names):
        with open(self.path(*names), encoding="utf-8") as file:
            return json.load(file)


class Lists(SweepCase):
    def test_lists_multiply_and_repeats_alternate(self):
        process = self.sweep("--clients", " 1, 4,", "--sizes", "1 KiB", "--repeat", "2", "--json",
                             "--name", "mine", "--seed", "5", "--out", "a b/c", *BRIEF)
        self.assert_exit(process, 0)
        found = self.object_of(process)
        self.assertEqual(process.stderr, "for charts: thole report 'a b/c'\n")
        self.assertEqual(found, self.read_json("a b/c/sweep.json"))
        self.assertEqual([[run["folder"] for run in point["runs"]] for point in found["points"]],
                         [["001_size-1024_clients-1", "003_size-1024_clients-1"],
                          ["002_size-1024_clients-4", "004_size-1024_clients-4"]])
        for point, clients in zip(found["points"], [1, 4]):
            self.assertEqual([point["outstanding"], point["size_bytes"]], [clients, 1024])
            results = [self.read_json("a b/c", run["folder"], "result.json")
                       for run in point["runs"]]
            self.assertEqual(results, [run["result"] for run in point["runs"]])
            self.assertEqual({(one["name"], one["config"]["seed"]) for one in results},
                             {("mine", 5)})
            median = statistics.median(one["latency_ns"]["response"]["max"] for one in results)
            self.assertAlmostEqual(point["latency_ns"]["max"], median, delta=1)
        again = self.sweep("--repeat", "1", "--out", "a b/c", *BRIEF)
        self.assert_exit(again, 3)
        self.assert_says(again, "holds a sweep")

    def test_a_folder_that_cannot_be_written_is_refused_with_its_flag(self):
        for flag in ["--out", "--dir"]:
            process = self.sweep("--rates", "1k,2k", flag, "/dev/null")
            self.assert_exit(process, 3)
            self.assert_says(process, flag)

    def test_a_workload_may_have_lists_and_dir_serves_every_run(self):
        with open(self.path("w.ini"), "w", encoding="ascii") as out:
            out.write("replicas = 1, 3\nclosed\nduration = 50ms\nwarmup = 0\nlog-size = 16MiB\n")
        process = self.sweep("--workload", "w.ini", "--no-floor", "--net", "udp", "--dir", "logs")
        self.assertRegex(process.stdout,
                         r"replicas +achieved/s +p50 +p99 +p99.9 +floor +durable +valid\n"
                         r" +1 +\d+ .* yes +(yes\*?|NO)\n +3 +\d+ .* yes +(yes\*?|NO)\n")
        reasons = re.findall(r"^invalid at .*", process.stdout, re.M)
        for reason in reasons:
            self.assertRegex(reason, LATE)
        self.assert_exit(process, 1 if reasons else 0)
        self.assertRegex(process.stderr, r"\A(thole: invalid runs: .*\n)?\Z",
                         "no progress without a terminal")
        self.assertEqual(os.listdir(self.path("logs")), [])

    def test_a_rate_of_a_list_that_is_not_kept_exits_1(self):
        process = self.sweep("--rates", "20M", *BRIEF, "--duration", "5ms", "--out", "out")
        self.assert_exit(process, 1)
        point, = self.read_json("out", "sweep.json")["points"]
        self.assertIs(point["valid"], False)
        self.assertRegex(process.stdout, r"20M .* NO +overloaded\n" if point["overloaded"] else
                         r"20M .* NO +NO\n\ninvalid at rate 20M: ")

    def test_a_run_that_cannot_start_ends_the_sweep_with_its_message_and_code(self):
        process = self.sweep("--repeat", "3", "--cpu", "1000", "--out", "out", *BRIEF)
        self.assert_exit(process, 3)
        self.assert_says(process, "--cpu", "stopped in run 1")
        self.assertEqual(os.listdir(self.path("out")), [])


class Knee(SweepCase):
    """test_bench_answer.c has the answers for systems of a known capacity."""

    @harness.part("ci")
    def test_a_sweep_without_a_list_searches_and_begins_with_its_answer(self):
        process = self.sweep("--rate", "2k", "--up-to", "4k", "--precision", "100", "--out", "out",
                             *BRIEF)
        found = self.read_json("out", "sweep.json")
        (answer,), (search,) = found["answers"], found["searches"]
        self.assertIsNone(found["objective"])
        self.assertEqual(answer["highest_rate_per_s"], search["highest_rate_per_s"])
        self.assert_exit(process, int(answer["highest_rate_per_s"] is None))
        self.assertEqual(process.stdout.splitlines()[0], answer["text"])
        self.assertRegex(answer["text"], "NOT durable.*one process")
        self.assertIn("no floor: --no-floor", process.stdout)

    def test_each_value_of_a_list_has_its_own_knee(self):
        process = self.sweep("--knee", "--sizes", "32,64", "--up-to", "2k", "--json", *BRIEF)
        self.assertEqual([re.findall(r"(\d+) B", answer["text"])
                          for answer in self.object_of(process)["answers"]], [["32"], ["64"]])


class Objective(SweepCase):
    def test_an_objective_marks_the_rows_of_a_list(self):
        process = self.sweep("--clients", "2", "--objective", " MAX <= 60 s", "--objective",
                             "max ≤ 50000000 µs", *BRIEF)
        self.assert_exit(process, 0)
        self.assertIn("objective: max <= 50s\n", process.stdout)
        self.assertRegex(process.stdout, r" met\n")

    def test_too_few_samples_are_announced_and_do_not_meet_it(self):
        process = self.sweep("--rates", "1k", "--objective", "p99.9<60s", "--json", *BRIEF)
        self.assert_exit(process, 1)
        self.assert_says(process, "10000 records", "--duration above 10s", "no point meets")
        self.assertIs(self.object_of(process)["points"][0]["meets_objective"], False)

    def test_a_search_that_finds_no_rate_says_so_and_exits_1(self):
        process = self.sweep("--objective", "p50<1ns", "--up-to", "2k", *BRIEF)
        self.assert_exit(process, 1)
        self.assertEqual(len(re.findall(r"^ +2k .* missed: ", process.stdout, re.M)), 2)
        self.assertRegex(process.stdout, r"\A.*no rate.*p50 < 1ns")
        self.assert_says(process, "no rate meets p50 < 1ns")


class Running(SweepCase):
    def start(self, *flags, stderr=subprocess.PIPE):
        return self.background("bench", "sweep", *flags, stderr=stderr,
                               env={**os.environ, "TERM": "xterm"})

    def child_of(self, process):
        def children():
            with open(f"/proc/{process.pid}/task/{process.pid}/children", encoding="ascii") as file:
                return file.read().split()
        return int(wait_for(children, "a run")[0])

    def test_a_terminal_shows_the_run_and_the_remaining_time(self):
        terminal, end = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, end)
        process = self.start("--clients", "1,2", "--json", *BRIEF, stderr=end)
        out, _ = process.communicate(timeout=PATIENCE_S)
        self.assertEqual(len(json.loads(out)["points"]), 2)
        os.write(end, b"end")
        shown = b""
        while not shown.endswith(b"end"):
            shown += os.read(terminal, 4096)
        self.assertRegex(shown, rb"(?s)run 1 of 2, about 0:\d\d:\d\d left: clients 1\r.*"
                                rb"run 2 of 2, about 0:\d\d:\d\d left: clients 2\r\x1b\[Kend$")

    def test_an_interrupt_keeps_the_finished_runs_and_nothing_else(self):
        harness.need_io_uring()
        process = self.start("--clients", "1", "--repeat", "100", "--duration", "300ms", "--warmup",
                             "0", "--no-floor", "--log-size", "16MiB", "--net", "udp", "--nodes",
                             "1", "--out", "out")
        wait_for(lambda: os.path.exists(self.path("out", "002_clients-1")), "the second run")
        wait_for(lambda: len(os.listdir(self.folder)) > 1, "the logs of a run")
        process.send_signal(signal.SIGINT)
        out, error = process.communicate(timeout=PATIENCE_S)
        self.assertEqual(process.returncode, 1)
        self.assertIn("interrupted", error)
        found = self.read_json("out", "sweep.json")
        folders = [run["folder"] for run in found["points"][0]["runs"]]
        self.assertIs(found["complete"], False)
        valid = [run for run in found["points"][0]["runs"] if run["result"]["valid"]]
        self.assertRegex(out, rf"\n +1 .* {len(valid)}/{len(folders)}\*?\n")
        self.assertEqual(sorted(os.listdir(self.path("out"))), [*folders, "sweep.json"])
        self.assertEqual(os.listdir(self.folder), ["out"])

    def test_a_killed_run_ends_the_sweep_and_leaves_no_logs(self):
        process = self.start("--repeat", "2", "--rate", "10", "--duration", "10min", "--net", "udp",
                             "--log-size", "16MiB")
        wait_for(lambda: glob.glob(self.path("*", "n1")), "the logs of a run")
        os.kill(self.child_of(process), signal.SIGKILL)
        self.assertIn("killed by signal 9", process.communicate(timeout=PATIENCE_S)[1])
        self.assertEqual(process.returncode, 5)
        self.assertEqual(os.listdir(self.folder), [])

    def test_a_killed_sweep_leaves_no_process(self):
        process = self.start("--repeat", "2", *BRIEF, "--rate", "10", "--duration", "10min")
        child = self.child_of(process)
        process.kill()
        wait_for(lambda: not harness.is_running(child), "the end of the run")


if __name__ == "__main__":
    harness.main()
