"""bench/figures: its verdicts and its page, on saved results. No figure of a machine is judged."""
import collections
import importlib
import itertools
import json
import os
import random
import re
import signal
import statistics
from pathlib import Path
from unittest import mock
from xml.etree import ElementTree

import harness

harness.import_file("bench", "measurements")
table = importlib.import_module("measurements.table")
built = importlib.import_module("measurements.built")
catalog = importlib.import_module("measurements.catalog")
manual = importlib.import_module("measurements.manual")
SCRIPT = os.path.join(harness.REPOSITORY, "bench", "figures")
PAGE = Path(harness.REPOSITORY, "docs", "performance.md")
# Here all tables have one origin, so that one new table cannot change the most common origin.
MANUAL = re.sub(r"(?m)^(From `bench/.*?`)[^<]*", r"\1.\n", PAGE.read_text("utf-8"))
# Stands for thole: a run with a slow disk prints the next saved result.
THOLE = """
case "$*" in
version) echo thole 9.9.9 ;;
*--slow-disk*) head -n 1 "$0.saved" && sed -i 1d "$0.saved" ;;
*) echo '{"valid": true, "achieved_per_s": 1000}' ;;
esac
"""
ORIGIN = """<!-- origin of figures -->
Unless the line below a table says otherwise, it was measured
with thole 0.0 on one
old CPU.
<!-- end of origin of figures -->
"""


def places(names, text=""):
    return "".join(f"<!-- figures: {name} -->\n{text}<!-- end of figures: {name} -->\n"
                   for name in names)


MANUAL += places(["model", "slow-disk", "iterations", "idle"])


def runs(*rates):
    return [{"valid": True, "achieved_per_s": rate} for rate in rates]


def open_loop(p50_us, **more):
    return {"valid": True, "backlog_grows": False, "ended_early": False, "elections": 0,
            "latency_ns": {"response": {"p50": p50_us * 1000, "p99": p50_us * 10000}},
            "floors_ns": {"commit_p50": 300000, "commit_p99": 3000000}, "floor_valid": True,
            "pauses": {"share": 0.1, "longest_ns": 16e6, "included_in": ["p99"]},
            "verify": dict.fromkeys(["lost", "duplicated", "out_of_order", "damaged"], 0),
            "moved_to_one_cpu": False, "early": {"share": 0.9}, "invalid_reasons": [], **more}


class Figures(harness.Case):
    def setUp(self):
        self.build = Path(harness.scratch_folder(self.addCleanup))
        self.add_program("thole", THOLE)
        self.page = self.build / "page.md"
        self.page.write_text(MANUAL, "utf-8")

    def add_program(self, name, script):
        program = self.build / name
        program.parent.mkdir(parents=True, exist_ok=True)
        program.write_text(f"#!/bin/sh\n{script}\n", "ascii")
        program.chmod(0o755)

    def start(self, *words):
        return self.background("--build", self.build, "--write", "--page", self.page, *words,
                               program=SCRIPT)

    def figures(self, code, *words, saved=()):
        (self.build / "thole.saved").write_text("".join(f"{json.dumps(one)}\n" for one in saved))
        done = self.finished(self.start(*words))
        if "cannot create a network namespace" in done.stdout:
            self.skipTest("this user cannot create a network namespace")
        self.assert_exit(done, code)
        self.assertEqual(os.listdir(self.folder), [])
        return done.stdout + done.stderr

    def only_change(self, name):
        pattern = rf"<!-- (?:end of )?figures: {name} -->"
        old, new = (re.split(pattern, text) for text in (MANUAL, self.page.read_text("utf-8")))
        self.assertEqual(old[::2], new[::2])
        return new[1]

    def test_each_page_has_its_tables_in_order_and_no_goal(self):
        done = self.finished(self.background("--list", program=SCRIPT))
        self.assert_exit(done, 0)
        names = [line.split()[0] for line in done.stdout.splitlines()]
        for path, tables in catalog.TABLES.items():
            page = (PAGE.parent / path).read_text("utf-8")
            self.assertEqual(re.findall(r"<!-- (?:end of )?figures: (.*) -->", page),
                             [name for name in tables for _ in range(2)])
            self.assertLessEqual(set(tables), set(names))
            self.assertNotRegex(page, r"goal|MISSED|seed")

    def test_a_part_writes_only_its_table_with_spread_command_and_machine(self):
        printed = self.figures(0, "Slow_Disk,", saved=runs(900, 500, 800, 1100, 700))
        written = self.only_change("slow-disk")
        self.assertIn("0.80 (0.50..1.10); goal: at least 0.7", printed)
        self.assertIn("| 0.80 (0.50..1.10) |", written)
        for text in printed, self.page.read_text("utf-8"):
            self.assertIn(os.uname().release, text)
        self.assertIn("`bench/figures slow-disk`, with thole 9.9.9", written)

    def test_each_table_keeps_its_version_and_machine_while_others_are_written(self):
        origins = list(itertools.product(["thole 1.0", "thole 2.0"], ["2 CPUs, xfs", "8 (a. b)"]))
        self.page.write_text(ORIGIN + places("abcde"), "utf-8", newline="\r\n")
        draw, expected = random.Random(1), {}
        for _ in range(200):
            name, origin = draw.choice("abcde"), draw.choice(origins)
            expected[name] = origin
            manual.replace(self.page, name, "| 1 |", name, manual.Origin(*origin))
            top, *tables = self.page.read_text("utf-8").split("<!-- figures: ")
            usual, = [one for one in origins if all(word in top for word in one)]
            self.assertIn(usual, statistics.multimode(expected.values()))
            for text in tables:
                named = {word for one in origins for word in one if word in text}
                self.assertEqual(named, set(expected.get(text[0], ())) - set(usual))
        self.assertNotRegex(self.page.read_bytes(), rb"[^\r]\n")

    def test_a_page_names_the_origin_at_its_top_or_else_below_the_table(self):
        unsigned = places("a", "| 1 |\n")  # It relies on the top, which must therefore stay.
        for before, is_at_top in (ORIGIN, True), ("", False), (ORIGIN + unsigned, False):
            self.page.write_text(before + places(["slow-disk"]), "utf-8")
            self.figures(0, "slow-disk", saved=runs(900) * 5)
            top, below = self.page.read_text("utf-8").split("<!-- figures: slow-disk")
            for word in "thole 9.9.9", os.uname().release:
                self.assertEqual((word in top, word in below), (is_at_top, not is_at_top))

    def test_a_damaged_origin_is_refused_before_any_run(self):
        for top in ORIGIN * 2, ORIGIN.replace("thole 0.0", ""), ORIGIN.replace("end of", ""):
            self.page.write_text(top + places(["slow-disk"]), "utf-8")
            self.assertIn("origin of figures", self.figures(3, "slow-disk"))

    def test_a_page_keeps_its_line_ending(self):
        self.figures(0, "slow-disk", saved=runs(900) * 5)
        expected = self.page.read_bytes().replace(b"\n", b"\r\n")
        self.page.write_text(MANUAL, "utf-8", newline="\r\n")
        self.figures(0, "slow-disk", saved=runs(900) * 5)
        self.assertEqual(self.page.read_bytes(), expected)

    def test_a_page_in_another_encoding_is_named_and_kept(self):
        for encoding in "utf-16", "utf-16-le":
            self.page.write_text(MANUAL, encoding)
            self.assertIn("page.md is not UTF-8", self.figures(3, "slow-disk"))
            self.assertEqual(self.page.read_text(encoding), MANUAL)

    def test_a_missed_goal_is_marked_and_fails_the_command(self):
        printed = self.figures(1, "slow-disk", saved=runs(690, 690, 690, 900, 900))
        self.assertIn("MISSED goal: at least 0.7", printed)
        self.assertIn("| 0.69 (0.69..0.90) |", self.only_change("slow-disk"))

    def test_only_a_comparison_that_the_manual_quotes_needs_no_place(self):
        self.page.write_text(ORIGIN, "utf-8")
        self.assertIn("has no table", self.figures(0, "slow-disk", saved=runs(900) * 5))
        self.assertIn("figures: keys", self.figures(3, "keys"))
        self.assertEqual(self.page.read_text("utf-8"), ORIGIN)

    def test_the_model_has_the_worst_seed_and_prints_its_bound(self):
        lines = ["nothing_happens, seed 1", "    the writer's p50  41 us   at most 45",
                 "nothing_happens, seed 2", "    the writer's p50  39 us   at most 45",
                 "    the writer's p99.9  64 us   at most 70"]
        for count, code, words in (4, 1, "MISSING"), (5, 0, "41 us; goal: at most 45"):
            self.add_program(built.SIMULATOR, "\n".join(f'echo "{one}"' for one in lines[:count]))
            self.assertIn(words, self.figures(code, "model", "--quick"))
        self.assertIn("| 41 us |", self.only_change("model"))

    def test_one_bad_run_fails_the_comparison_and_keeps_the_table(self):
        invalid = {**runs(900)[0], "valid": False, "invalid_reasons": ["3 lost"]}
        for last, cause in [([invalid], "3 lost"), (runs(None), "MISSING"), ([], "no result"),
                            ([{}], "valid")]:
            printed = self.figures(1, "slow-disk", saved=runs(900) * 4 + last)
            self.assertIn(cause, printed)
            self.assertEqual(printed.splitlines()[-1], "FAILED: slow-disk")
            self.assertEqual(self.page.read_text("utf-8"), MANUAL)

    def test_a_skipped_comparison_keeps_its_table_and_the_next_one_runs(self):
        printed = self.figures(3, "model", "slow-disk", saved=runs(900) * 5)
        self.assertIn("-Dtests=true", printed)
        self.assertEqual(printed.splitlines()[-2:], ["ok: slow-disk", "SKIPPED: model"])
        self.assertIn("0.90", self.only_change("slow-disk"))

    def curve(self, code, *results, capacity=50000):
        """The results are those of a durable and an early run at each of three rates."""
        self.add_program("thole", THOLE.replace("--slow-disk", "--processes*--ack"))
        return self.figures(code, "curve", "--quick", saved=[*runs(capacity), *results])

    def test_the_curve_passes_the_capacity_and_marks_the_overload(self):
        overload = open_loop(30000, valid=False, backlog_grows=True)
        self.curve(0, open_loop(1000), open_loop(100), open_loop(3000, floor_valid=False),
                   *[overload] * 3)
        written = self.only_change("curve")
        for words in ["| 5,000 | 1,000 | 100 | 300 | 10,000 | 1,000 | 3,000 | 90.0 % |",
                      "| 35,000 | 3,000 | overloaded | not valid |", "| 60,000 | overloaded |",
                      "](curve.svg)", "16 ms", "in 0 and the p99 in 6", "3 of 6"]:
            self.assertIn(words, written)
        chart = ElementTree.parse(self.build / "curve.svg")
        ticks = {int(one.get("y")) - 4 + rounding: one.text for one in chart.findall("{*}text")
                 for rounding in (-1, 0, 1)}
        _, shade = chart.findall("{*}rect")
        self.assertEqual([(ticks.get(round(float(dot.get("cy")))), dot.get("fill") == "#fff",
                           float(dot.get("cx")) > float(shade.get("x")))
                          for dot in chart.findall("{*}circle")],
                         [("300 µs", False, False), ("100 µs", False, False),
                          ("30 ms", True, False), ("30 ms", True, True), ("1 ms", False, False),
                          ("3 ms", False, False), ("30 ms", True, True)])

    def test_the_curve_needs_a_capacity(self):
        self.assertIn("--rate max", self.curve(1, capacity=0))

    def test_a_run_of_the_curve_may_be_late_but_not_broken(self):
        lost = {**open_loop(100)["verify"], "lost": 1}
        for fault in {"verify": lost}, {"ended_early": True}, {"elections": 1}:
            broken = open_loop(100, valid=False, invalid_reasons=["the cause"], **fault)
            self.assertIn("the cause", self.curve(1, broken, *[open_loop(100)] * 5))
            self.assertFalse((self.build / "curve.svg").exists())

    def test_both_tables_of_bypass_compare_a_port_with_udp_on_the_same_nodes_in_one_run(self):
        bypass, setup = catalog.bypass, catalog.Setup(self.build, is_root=True)
        rounds = {"3-udp-veth": [10, 20] * 3, "3-af_xdp": [5, 10, 4, 12, 5, 10]}
        rows = [{"name": name, "failure": None, "xdp_mode": None,
                 "figures": collections.defaultdict(rounds.get(name, [7] * 6).copy)}
                for ports in bypass.ROWS.values() for name in ports.values()]
        result = {"rows": rows, "durable_rows": [], "cluster_rows": []}
        with mock.patch.object(bypass, "result_of", return_value=result) as command:
            for measure in bypass.measure_one_client, bypass.measure_many_clients:
                self.assertRegex(measure(setup).as_markdown(),
                                 r"3, in memory \| `af_xdp` .* 0.50 \[0.40..0.60\]")
        command.assert_called_once()

    def test_the_name_of_a_phase_may_contain_a_dot(self):
        phases = {"records of 60,000 bytes": {"longest_ns": 40000},
                  "1.5 MiB": {"longest_ns": 20000}}
        self.add_program(built.ITERATIONS, f"echo '{json.dumps(phases)}'")
        self.figures(0, "iterations")
        self.assertRegex(self.only_change("iterations"), r"1\.5 MiB \| 20.* \| 0\.50")

    def test_the_switch_is_downloaded_outside_the_private_network(self):
        if os.geteuid() != 0:
            self.skipTest("the rows with a switch need root")
        for name in "apt-get", built.LOAD, built.XDP_SOCKETS, built.DPDK_LIBRARY:
            self.add_program(name, 'readlink /proc/self/ns/net >"$0.net"; exit 1')
        done = self.finished(self.background(
            f"PATH={self.build}:{os.environ['PATH']}", f"XDG_CACHE_HOME={self.build}", SCRIPT,
            "--build", self.build, "bypass-all", "--quick", program="env"))
        self.assertEqual((self.build / "apt-get.net").read_text("ascii").strip(),
                         os.readlink("/proc/self/ns/net"))
        self.assert_exit(done, 3)

    def test_wrong_arguments_and_markers_are_refused_before_any_run(self):
        for words, cause in [(["disk"], "slow-disk"), ([""], "slow-disk"),
                             (["--dir", "missing"], "no folder"), (["--list"], "--list runs"),
                             (["--build", "missing"], "missing is no folder"),
                             (["model", "--quick", "--page", PAGE], "too short")]:
            self.assertIn(cause, self.figures(2, *words))
        for text in MANUAL.replace("end of figures: keys", ""), MANUAL + "<!-- figures: keys -->":
            self.page.write_text(text, "utf-8")
            self.assertIn("figures: keys", self.figures(3, "slow-disk", "keys", saved=runs(9) * 5))
            self.assertEqual(self.page.read_text("utf-8"), text)

    def test_an_interrupt_leaves_no_process_no_file_and_the_old_page(self):
        self.figures(1, "slow-disk")  # It skips the test where no comparison can run.
        (self.build / "thole").write_text("#!/bin/sh\nexec sleep 1000\n", "ascii")
        process = self.start("slow-disk")
        harness.wait_for(lambda: "sleep" in harness.processes_in(self.folder).values(), "a run")
        process.send_signal(signal.SIGTERM)
        self.assert_exit(self.finished(process), 130)
        self.assertEqual((harness.processes_in(self.folder), os.listdir(self.folder)), ({}, []))
        self.assertEqual(self.page.read_text("utf-8"), MANUAL)

    def test_the_spreads_of_a_hundred_rounds(self):
        for spread, ends in [("range", " (1..100)"), ("quartiles", " (26..75)"),
                             ("confidence", "00 [40..61]"), ("none", "")]:
            self.assertEqual(str(table.Figure(range(100, 0, -1), spread=spread)), f"50.5{ends}")

    def test_an_interval_has_the_ranks_of_the_sign_test_and_needs_six_rounds(self):
        for count, ends in (5, "(1..5)"), (6, "[1..6]"), (9, "[2..8]"), (12, "[3..10]"):
            self.assertIn(ends, str(table.Figure(range(1, count + 1), spread="confidence")))

    def test_real_nodes_give_a_table(self):
        self.figures(1, "slow-disk")
        done = self.finished(self.start("idle", "--quick", "--build", harness.BUILD))
        self.assert_exit(done, int("MISSED" in done.stdout))
        self.assertRegex(self.only_change("idle"), r"(?s)\d % .*`bench/figures idle --quick`")


if __name__ == "__main__":
    harness.main()
