"""The page of `thole report` in headless Chromium: what it draws, and that it does so offline."""
import json
import os

import fixtures
import harness
from browser import Browser
from fixtures import INVALID, LOADS, REFUSING, SYSTEMS, result, save, save_repetitions
from harness import Case, thole

# What dygraphs holds of a chart, and for each point whether the canvas has the colour of its series
# there. A dash or a dot may be a few pixels away, and is blended at its edges.
READ_CHART = """(id) => {
    const area = document.querySelector(`#${id} .plot`);
    const {chart, graph} = plots.get(area);
    const canvas = area.querySelector("canvas");
    const context = new OffscreenCanvas(canvas.width, canvas.height)
        .getContext("2d", {willReadFrequently: true});
    context.drawImage(canvas, 0, 0);
    const frame = graph.getArea();
    const left = (x) => frame.x + frame.w * graph.toPercentXCoord(x);
    const painted = (x, y, color) => {
        const wanted = [1, 3, 5].map((at) => parseInt(color.slice(at, at + 2), 16));
        const pixels = context.getImageData(x - 5, y - 5, 11, 11).data;
        return [...Array(121).keys()].some((pixel) => pixels[4 * pixel + 3] > 100 &&
            wanted.every((value, part) => Math.abs(pixels[4 * pixel + part] - value) < 40));
    };
    const series = chart.series.map(({name}, index) => {
        const label = graph.getLabels()[index + 1];
        const color = graph.getPropertiesForSeries(label).color;
        const points = [...Array(graph.numRows()).keys()]
            .map((row) => [graph.getValue(row, 0), graph.getValue(row, index + 1)])
            .filter(([, y]) => y !== null && !Number.isNaN(y));
        return [name, {color, points, dashes: graph.getOption("strokePattern", label),
            painted: points.map(([x, y]) => painted(left(x), graph.toDomYCoord(y), color))}];
    });
    const texts = (selector) => [...area.querySelectorAll(selector)].map((one) => one.textContent);
    return {series: Object.fromEntries(series),
        logarithmic: ["x", "y"].filter((axis) => graph.getOptionForAxis("logscale", axis)),
        x_labels: texts(".dygraph-axis-label-x"), y_labels: texts(".dygraph-axis-label-y"),
        marks: (chart.marks ?? []).map((mark) => [mark.from, mark.to,
            painted(left(mark.from), frame.y + 5 * mark.lane, mark.color)]),
        limits: (chart.limits ?? []).map((limit) => [limit.name, limit.ns,
            painted(frame.x + frame.w - 9, graph.toDomYCoord(limit.ns), "#c01c28")])};
}"""


def value_at(series, x):
    value, = {y for at, y in series["points"] if abs(at / x - 1) < 1e-6}
    return value


class PageCase(Case):
    @classmethod
    def setUpClass(cls):
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.close)

    def open(self, *folders):
        self.assert_exit(thole("report", *folders, cwd=self.folder), 0)
        self.address = self.browser.open(self.path("report.html"))

    def tearDown(self):
        self.browser.evaluate("0")  # Its answer follows all earlier events.
        self.assertEqual(self.browser.errors(), [])
        self.assertEqual(self.browser.requests(), [self.address])
        self.assertNotRegex(self.text("main"), r"NaN|undefined|\bnull\b|\[object")

    def text(self, selector):
        return self.browser.evaluate(f"document.querySelector('{selector}').innerText")

    def rows(self, section):
        return self.browser.evaluate(
            f"[...document.querySelectorAll('#{section} tbody tr')]"
            ".map((row) => [...row.cells].map((cell) => cell.textContent))")

    def chart(self, name):
        """A chart, all of whose series are on the canvas. Where lines cross, one hides another."""
        chart = self.browser.evaluate(f"({READ_CHART})('{name}')")
        self.assertGreaterEqual(min(len(chart["x_labels"]), len(chart["y_labels"])), 1, name)
        for label, series in chart["series"].items():
            self.assertTrue(any(series["painted"]), f"{name}: {label} is not drawn")
        return chart


class Systems(PageCase):
    """Four systems under three loads in three rounds. The charts begin with 64 outstanding."""

    def setUp(self):
        super().setUp()
        self.open(fixtures.save_peers(self.path("peers")))

    def test_the_summary_has_a_row_for_each_load_and_system(self):
        rows = self.rows("side-by-side")
        self.assertEqual(len(rows), len(LOADS) * len(SYSTEMS))
        spread = "\u22125 +10%"
        self.assertEqual(rows[4], [
            "64 outstanding", "thole", "160 k", "\u22120 +0%", "0 %", "400 µs", spread, "800 µs",
            spread, "1.20 ms", spread, "1.25×", "2.50 µs", "12.0 KiB", "yes", "yes", "yes"])
        self.assertEqual([row[0] for row in rows[5:8]], ["etcd", "libraft", "redis"])

    def test_latency_by_percentile_has_each_system_and_the_floor_dashed(self):
        chart = self.chart("by-percentile")
        self.assertEqual(set(chart["series"]), {*SYSTEMS, "thole, floor"})
        self.assertEqual(chart["logarithmic"], ["x", "y"])
        self.assertEqual(chart["x_labels"], ["p50", "p90", "p99", "p99.9"])
        for system, p50_ns in SYSTEMS.items():
            series = chart["series"][system]
            self.assertEqual((value_at(series, 2), value_at(series, 100)), (2 * p50_ns, 4 * p50_ns))
            self.assertLessEqual(series["points"][-1][0], fixtures.RECORD_COUNT / 10)
            self.assertTrue(all(series["painted"]))
            self.assertFalse(series["dashes"])
        self.assertEqual(value_at(chart["series"]["thole, floor"], 2), 320000)
        self.assertTrue(chart["series"]["thole, floor"]["dashes"])

    def test_latency_over_time_marks_the_pauses(self):
        chart = self.chart("over-time")
        for system, p50_ns in SYSTEMS.items():
            self.assertEqual(len(chart["series"][f"{system}, p50"]["points"]),
                             fixtures.INTERVAL_COUNT)
            self.assertEqual(value_at(chart["series"][f"{system}, p99"], 0.75),
                             4 * p50_ns + 16000000)
        self.assertEqual([(round(begin, 3), round(end, 3), painted)
                          for begin, end, painted in chart["marks"]], [(0.742, 0.758, True)] * 4)

    def test_latency_by_rate_has_a_point_for_each_load(self):
        chart = self.chart("by-rate")
        self.assertEqual(len(chart["series"]), 2 * len(SYSTEMS) + 1)  # Only thole has a floor.
        for system, p50_ns in SYSTEMS.items():
            for outstanding, factor in LOADS.items():
                per_s = outstanding * 1e9 / (p50_ns * factor)
                self.assertEqual([value_at(chart["series"][f"{system}, {name}"], per_s)
                                  for name in ["p50", "p99"]],
                                 [p50_ns * factor, 2 * p50_ns * factor])
            self.assertEqual(chart["series"][f"{system}, p99"]["painted"], [True] * len(LOADS))

    def test_a_system_has_one_colour_in_all_charts(self):
        colors = {(label.split(",")[0], series["color"])
                  for name in ["by-percentile", "by-rate", "over-time"]
                  for label, series in self.chart(name)["series"].items()}
        self.assertEqual(len(colors), len(SYSTEMS))
        self.assertEqual(len({color for _, color in colors}), len(SYSTEMS))

    def test_stages_costs_floor_machine_and_command_line_are_shown(self):
        self.assertEqual(self.rows("stages")[4], ["submitted → committed", "", "360 µs", "720 µs"])
        widths = self.browser.evaluate("[...document.querySelectorAll('#stages .bar')]"
                                       ".map((bar) => bar.getBoundingClientRect().width)")
        self.assertAlmostEqual(widths[2] / widths[4], 0.8 / 0.9, places=2)
        self.assertEqual(self.rows("cost")[0][1:3], ["1.50 µs", "500 ns"])
        floor = self.rows("floor")[0]
        self.assertEqual(floor[4:6] + floor[-3:], ["320 µs", "640 µs", "1", "16.0 ms", "0.8 %"])
        for words in ["Example CPU", "ext4 on nvme0n1", "$ thole bench run --target etcd"]:
            self.assertIn(words, self.text("#setup"))

    def test_a_click_on_a_load_redraws_the_charts(self):
        self.browser.choose_load(3)
        self.assertEqual(value_at(self.chart("by-percentile")["series"]["etcd"], 2),
                         SYSTEMS["etcd"] * LOADS[256])

    def test_the_pointer_shows_the_values_under_it(self):
        x, y = self.browser.evaluate("""(() => {
            const area = document.querySelector("#by-percentile .plot");
            area.scrollIntoView();
            const {left, top} = area.getBoundingClientRect();
            return [left + pixelOf(plots.get(area).graph, {x: 100, y: 1})[0], top + 100];
        })()""")
        self.browser.call("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
        self.assertEqual(self.text("#by-percentile .tooltip").splitlines()[:3],
                         ["p99", "thole: 800 µs", "etcd: 6.00 ms"])


class Knee(PageCase):
    """A search that tried six rates in eight runs. The system serves 45,000 records a second."""

    def setUp(self):
        super().setUp()
        points = []
        for number, rate in enumerate([5e3, 1e4, 2e4, 4e4, 8e4, 8e4, 6e4, 6e4]):
            is_kept = rate < 45e3
            save(self.path("sweep", str(number)), result(
                rate=rate, per_s=min(rate, 45e3), p50_ns=int(rate * (10 if is_kept else 1e4)),
                changes={"name": "a name of about thirty letters",
                         **({} if is_kept else {**INVALID, "overloaded": True})}))
            points.append({"rate_per_s": rate, "meets_objective": is_kept,
                           "runs": [{"folder": str(number)}]})
        self.sweep = {**fixtures.SWEEP, "points": points,
                      "answers": [{"text": "<b>It kept 40k.", "folder": "3"}]}
        self.open_with()

    def open_with(self, **more):
        fixtures.write(self.path("sweep", "sweep.json"), json.dumps({**self.sweep, **more}))
        self.open("sweep")

    def test_the_page_begins_with_the_answer_and_its_curve_and_shows_that_load(self):
        self.assertEqual([line for line in self.text("main").splitlines() if line][:2],
                         ["<b>It kept 40k.", "Latency by rate"])
        self.assertEqual(self.text("nav [aria-current]"), "40 k/s")

    def test_overload_is_a_result_and_no_fault(self):
        self.assertEqual([row[-2] for row in self.rows("side-by-side")],
                         ["yes"] * 4 + ["overloaded"] * 2)
        self.assertNotRegex(self.text("main"), "(?i)invalid|not trusted")
        self.assertIsNone(self.browser.evaluate("document.querySelector('tr.invalid')"))

    def test_the_curve_is_over_the_offered_rate_and_has_the_floor(self):
        series = {name.split()[-1]: one for name, one in self.chart("by-rate")["series"].items()}
        self.assertEqual([x for x, _ in series["p50"]["points"]], [5e3, 1e4, 2e4, 4e4, 6e4, 8e4])
        self.assertEqual(value_at(series["floor"], 4e4), 320000)

    def test_a_rate_counts_once_and_the_widest_summary_fits_1280_pixels(self):
        self.open_with(objective=[{"latency": "p99", "relation": "<", "limit_ns": 1000000}])
        self.assertIn("4 of 6 loads", self.text("#sweep-1"))
        self.assertEqual(self.browser.evaluate(
            "((box) => box.scrollWidth - box.clientWidth)"
            "(document.querySelector('#side-by-side .scroll'))"), 0)


class OtherRuns(PageCase):
    def test_a_real_run_is_drawn_with_the_figures_of_its_result(self):
        for duration in harness.longer_and_longer(300):  # The page needs enough records.
            thole(*fixtures.REAL_RUN, *duration, "--clients", "16", "--out", "run", cwd=self.folder)
            saved = json.loads(fixtures.read(self.path("run", "result.json")))
            self.assertEqual(saved["verify"]["lost"], 0)
            if saved["valid"] and saved["floors_ns"]["commit_p50"] and \
                    saved["latency_ns"]["response"]["p99"]:
                break
        self.open("run")
        series = self.chart("by-percentile")["series"]
        p50_ns = saved["latency_ns"]["response"]["p50"]
        self.assertAlmostEqual(value_at(series["thole"], 2) / p50_ns, 1, delta=0.05)
        self.assertTrue("thole, floor" in series or not saved["floor_valid"])
        self.assertEqual(len(self.chart("over-time")["series"]), 2)
        self.assertEqual(list(self.chart("throughput")["series"]), ["thole"])
        self.assertEqual(len(self.rows("stages")), len(saved["stages_ns"]))
        self.assertIn("--clients 16 --out run", self.text("#setup"))

    def test_a_folder_of_the_released_version_and_a_bare_result_are_drawn(self):
        save(self.path("old"), fixtures.released_result())
        fixtures.write(self.path("bare.json"), json.dumps(result("etcd", p50_ns=900000)))
        self.open("old", "bare.json")
        series = self.chart("by-percentile")["series"]
        self.assertEqual({name: value_at(one, 100) for name, one in series.items()},
                         {"thole": 400000, "thole, floor": 320000, "etcd": 1800000})
        self.assertIn("no intervals", self.text("#over-time"))

    def test_invalid_untrusted_and_not_durable_runs_are_marked(self):
        save(self.path("runs", "a"), result(changes={"durable": False}))
        save(self.path("runs", "b"), result("etcd", p50_ns=900000, changes=INVALID))
        save_repetitions(self.path("runs", "c"), [400000, 410000], target="redis",
                         changes={"latency_trusted": False, "latency_why": "p99 has pauses"})
        save(self.path("runs", "d"), result("redis", changes=INVALID))
        self.open("runs")
        self.assertEqual([row[-3:] for row in self.rows("side-by-side")],
                         [["NOT", "yes", "yes"], ["yes", "INVALID", "–"], ["yes", "2 of 3", "no"]])
        self.assertEqual(set(self.chart("by-percentile")["series"]), {
            "thole, NOT durable", "thole, NOT durable, floor", "etcd (INVALID)", "redis"})
        for reason in ["no record was acknowledged", "p99 has pauses"]:
            self.assertIn(reason, self.text("#runs"))

    def test_the_share_of_refused_records_is_in_the_summary_and_beside_each_run(self):
        for name, changes in [("1", REFUSING), ("2", {**INVALID, "counts.refused.busy": 1}),
                              ("3", {**INVALID, "counts": None})]:
            save(self.path("runs", name), result(changes=changes))
        self.open("runs")
        self.assertEqual(self.rows("side-by-side")[0][4], "2.00 %")
        self.assertEqual([row[-4] for row in self.rows("runs")], ["2.00 %", "0.00500 %", "–"])

    def test_the_nodes_are_shown_apart_from_the_client_with_what_the_result_lacks(self):
        found = result()
        found["nodes"] = [{"id": 1, "address": "10.0.0.1:7001", "version": "0.3.0", "port": "udp",
                           "cpu": "Server CPU", "kernel": "6.9", "pauses": 2},
                          {"id": 2, "address": "10.0.0.2:7001", "version": None}]
        found["lacks"] = ["the machine of node 2: it is too old"]
        save(self.path("run"), found)
        self.open("run")
        self.assertEqual(self.rows("setup")[0][:4],
                         ["1 at 10.0.0.1:7001", "0.3.0", "Server CPU · Linux 6.9", "udp"])
        self.assertIn("client: Example CPU", self.text("#setup"))
        self.assertIn(found["lacks"][0], self.text(".alert"))

    def test_dates_and_clusters_are_shown_and_separate_no_runs(self):
        for number, changes in enumerate([fixtures.origin(0), fixtures.origin(1, "<b>.ini"), {}]):
            save(self.path("runs", str(number)), result(p50_ns=200000 + number, changes=changes))
        self.open("runs")
        self.assertEqual(len(self.rows("side-by-side")), 1)
        self.assertEqual(self.browser.evaluate("document.querySelectorAll('.alert').length"), 0)
        self.assertIn("2026-12-10 to 2026-12-11", self.text("#subtitle"))
        self.assertRegex(self.text("#setup"),
                         "2026-12-11 20:04:01 UTC.*5eed5eed0001.*<b>.ini.*127.0.0.1:7002")
        self.assertRegex(self.rows("runs")[0][2], "2026-12-10 20:04:01 UTC.*5eed5eed0000")

    def test_throughput_over_time_divides_the_counts_by_the_length_of_each_interval(self):
        save(self.path("runs", "new"), result(changes={"config.duration_s": 3}))
        save(self.path("runs", "old"), result("etcd"))
        counts = [(0, 1, 400, 0), (1, 1, 0, 3000), (2, 1, 800, 0), (3, 0.5, 3000, 0),
                  (3.5, 0, 1, 0)]
        fixtures.write(self.path("runs", "new", "intervals.ndjson"), "\n".join(
            json.dumps(dict(zip(["start_s", "length_s", "acked", "refused"], one)))
            for one in counts))
        self.open("runs")
        chart = self.chart("throughput")
        series = chart["series"]
        self.assertEqual((set(series), chart["logarithmic"]),
                         ({"thole", "thole, refused", "etcd"}, []))
        self.assertEqual(series["thole"]["points"],
                         [[0.5, 400], [1.5, 0], [2.5, 800], [3.25, 6000]])
        self.assertEqual(value_at(series["thole, refused"], 1.5), 3000)
        self.assertEqual([y for _, y in series["etcd"]["points"]],
                         [10000] * fixtures.INTERVAL_COUNT)
        self.assertIn("3 s", self.text("#throughput .caption"))

    def test_the_top_of_the_page_warns_of_untrusted_latencies_in_its_figures(self):
        save(self.path("runs", "1"), result())
        save(self.path("runs", "2"), result(changes=INVALID))  # No figure comes from it.
        self.open("runs")
        self.assertEqual(self.text("#trust"), "")
        save(self.path("runs", "3"), result("etcd", changes={
            "latency_trusted": False, "latency_why": "<b>p99 has pauses"}))
        save(self.path("runs", "4"), result("redis", changes=INVALID))
        fixtures.write(self.path("runs", "sweep.json"),
                       json.dumps({**fixtures.SWEEP, "complete": False}))
        self.open("runs")
        self.assertRegex(self.text("main").splitlines()[0],
                         r"NOT TRUSTED.*2 of 3 runs \(etcd; redis\).*<b>p99 has pauses")

    def test_table_and_chart_of_tails_say_that_nodes_moved_to_one_cpu(self):
        save(self.path("runs", "1"), result(changes={"moved_to_one_cpu": True}))
        save(self.path("runs", "2"), result("etcd"))
        self.open("runs")
        for selector in "#side-by-side", "#by-percentile":
            self.assertIn("thole moved to one CPU", self.text(selector))

    def test_a_percentile_that_only_some_repetitions_have_says_so(self):
        save(self.path("runs", "a"), result())
        save(self.path("runs", "b"), result(changes={"latency_ns.response.p99_9": None}))
        self.open("runs")
        self.assertEqual(self.rows("side-by-side")[0][9:11], ["602 µs", "1 of 2 runs"])

    def test_a_run_without_a_record_has_a_page(self):
        nothing = {**dict.fromkeys([*fixtures.PERCENTILES, "max"]), "count": 0}
        fixtures.write(self.path("run", "result.json"), json.dumps(result("etcd", per_s=0, changes={
            **INVALID, "latency_ns.response": nothing, "pauses": None, "env": None})))
        self.open("run")
        self.assertIn("too few records", self.text("#by-percentile"))

    def test_a_run_without_a_result_is_named_before_the_figures(self):
        save(self.path("runs", "1"), result())
        fixtures.write(self.path("runs", "<b>", "result.json.partial"), "")
        self.open("runs")
        self.assertRegex(self.text("p.alert"), "^1 run without a result .*runs/<b>")

    def test_the_text_of_users_stays_text(self):
        odd = "</script><img src=x onerror=alert(1)>&amp;"
        for rate in [1000.0, 2000.0]:
            save(self.path("runs", f"<i>{rate}"), result(rate=rate, changes={
                **INVALID, "name": odd, "env.cpu": odd, "invalid_reasons": [odd],
                "command_line": ["thole", odd, "it's"], "floors_why": odd}))
        save(self.path("runs", "x"), result(rate=2000.0, changes={"name": "__proto__"}))
        self.open("runs")
        for selector in ["#side-by-side", "#by-percentile .legend", "#by-rate .legend", "#floor"]:
            self.assertIn(odd, self.text(selector))
        self.assertIn(f"$ thole '{odd}' 'it'\\''s'", self.text("#setup"))
        self.assertIn(os.path.join("runs", "<i>1000.0"), self.text("#runs"))
        self.assertEqual(self.browser.evaluate("document.images.length"), 0)

    def test_sizes_and_numbers_of_nodes_get_charts_of_their_own(self):
        for size, nodes in [(64, 3), (1024, 3), (1024, 5), (4096, 3)]:
            save(self.path("runs", f"{size}-{nodes}"), result(
                p50_ns=100 * size * nodes,
                changes={"config.size_bytes": size, "config.nodes": nodes}))
        self.open("runs")
        self.browser.choose_load(2)
        self.assertEqual(self.chart("by-size")["series"]["thole, p50"]["points"],
                         [[64, 19200], [1024, 307200], [4096, 1228800]])
        self.assertEqual(self.chart("by-nodes")["series"]["thole, p50"]["points"],
                         [[3, 307200], [5, 512000]])

    def test_three_and_five_nodes_share_the_chart_by_rate(self):
        for rate, nodes in [(1000, 3), (2000, 3), (1000, 5), (2000, 5)]:
            save(self.path("runs", f"{rate}-{nodes}"),
                 result(p50_ns=100 * rate * nodes, rate=rate, changes={"config.nodes": nodes}))
        self.open("runs")
        three, five = (self.chart("by-rate")["series"][f"thole, {nodes} nodes, p50"]
                       for nodes in (3, 5))
        self.assertEqual((three["points"], five["points"]),
                         ([[1000, 300000], [2000, 600000]], [[1000, 500000], [2000, 1000000]]))
        self.assertNotEqual(three["color"], five["color"])

    def test_bursts_have_a_curve_of_their_own(self):
        for rate in 1000, 2000:
            for p50_ns, arrivals in [(100000, "poisson"), (300000, "burst:50")]:
                save(self.path("runs", f"{rate}-{p50_ns}"),
                     result(p50_ns=p50_ns, rate=rate, changes={"config.arrivals": arrivals}))
        self.open("runs")
        self.assertEqual(self.chart("by-rate")["series"]["thole, burst:50, p50"]["points"],
                         [[1000, 300000], [2000, 300000]])

    def test_early_answers_a_stall_and_an_unfair_network_are_named(self):
        save(self.path("runs", "udp"), result(changes={**fixtures.EARLY, "config.net": "udp"}))
        save(self.path("runs", "xdp"), result(changes={
            "config.net": "af_xdp", "config.frames": "encrypted",
            "p99_set_by": {"stall": "disk", "text": "a stall of the disk"}}))
        self.open("runs")
        for words in ["87.5 %", "700 µs", "Early: ", "unfair to af_xdp", "a stall of the disk",
                      "runs stand beside plain ones"]:
            self.assertIn(words, self.text("#summary"))
        for words in ["keys encrypt the frames", "It does not encrypt"]:
            self.assertIn(words, self.text("body"))

    def test_a_failover_shows_its_tail_reader_its_version_and_its_keys(self):
        for name, config in [("old", {}), ("new", {"target_version": "0.8.0 (abc)",
                                                   "frames": "encrypted"})]:
            fixtures.write(self.path("runs", name, "failover.json"),
                           json.dumps(fixtures.failover([776000000], **config)))
        self.open("runs")
        self.assertIn("thole 0.8.0 (abc), keys encrypt", self.text("#failover-1"))
        self.assertIn("thole 0.7.0 (1234567), keys not recorded", self.text("#failover-2"))
        self.assertEqual(self.rows("failover-2")[1][:3],
                         ["tail reader: no records", *["777 ms"] * 2])

    def test_writers_that_each_wait_for_their_answer_are_one_chart(self):
        for writers, outstanding in [(1, 1), (8, 8), (64, 64), (1, 64)]:
            fixtures.save(self.path("runs", f"{writers}-{outstanding}"),
                          fixtures.result(p50_ns=100000 * writers, outstanding=outstanding,
                                          changes={"config.writers": writers}))
        self.open("runs")
        self.browser.choose_load(1)
        self.assertEqual(self.chart("by-writers")["series"]["thole, p50"]["points"],
                         [[1, 100000], [8, 800000], [64, 6400000]])

    def test_a_real_sweep_is_drawn_with_its_objective(self):
        thole("bench", "sweep", "--closed", "--clients", "16,64", "--objective", "p90<=1us",
              "--duration", "500ms", "--warmup", "0s", "--log-size", "32MiB", "--no-floor", "--out",
              "sweep", cwd=self.folder)
        self.open("sweep")
        chart = self.chart("by-rate")
        self.assertEqual(chart["limits"], [["p90 ≤ 1 µs", 1000, True]])
        saved = json.loads(fixtures.read(self.path("sweep", "sweep.json")))
        self.assertEqual(sorted(ns for _, ns in chart["series"]["thole, p90"]["points"]),
                         sorted(point["latency_ns"]["p90"] for point in saved["points"]))
        self.assertEqual([row[-1] for row in self.rows("side-by-side")], ["missed"] * 2)
        self.assertIn("thole", self.text("#sweep-1 h2"))
        self.assertIn("0 of 2 loads met it", self.text("#sweep-1"))

    def test_a_search_of_twenty_rates_names_the_highest_that_met_the_objective(self):
        points = []
        for step in range(1, 21):
            save(self.path("sweep", str(step)), result(
                rate=1e4 * step, per_s=1e4 * step, p50_ns=50000 * step,
                changes={**(INVALID if step == 20 else {}), **fixtures.origin(step),
                         "config.log_size_bytes": step << 26,
                         "config.retention_bytes": step << 25}))
            points.append({"meets_objective": step <= 10, "runs": [{"folder": str(step)}]})
        fixtures.write(self.path("sweep", "sweep.json"), json.dumps({
            "schema": "thole-sweep-1", "command_line": ["thole"], "complete": True,
            "objective": [{"latency": "p99", "relation": "<=", "limit_ns": 1000000}],
            "searches": [{"nodes": 3, "size_bytes": 256, "highest_rate_per_s": 100000,
                          "failed_rate_per_s": 110000, "complete": True}], "points": points}))
        self.open("sweep/")
        self.assertEqual(self.rows("sweep-1"), [["3", "256 B", "100 k/s", "110 k/s", "yes"]])
        self.assertEqual([(row[0], row[-1]) for row in self.rows("side-by-side")],
                         [(f"{10 * step} k/s", "met" if step <= 10 else "missed")
                          for step in range(1, 21)])
        self.assertEqual(self.chart("by-rate")["series"]["thole, p99"]["painted"], [True] * 20)

    def test_a_search_that_the_generator_limited_says_so(self):
        fixtures.write(self.path("sweep.json"), json.dumps({**fixtures.SWEEP, "searches": [
            {"highest_rate_per_s": 5000, "complete": True, "generator_limited": True}]}))
        self.open("sweep.json")
        self.assertIn("generator", self.rows("sweep-1")[0][-1])

    def test_each_sweep_names_its_system(self):
        for folder, target, name in [("a", "thole", None), ("b", "etcd", None),
                                     ("c", "redis", "<b>tuned")]:
            save(self.path("runs", folder, "1"), result(target, changes={"name": name}))
            fixtures.write(self.path("runs", folder, "sweep.json"), json.dumps({
                **fixtures.SWEEP, "name": name,
                "objective": [{"latency": "p99", "relation": "<=", "limit_ns": 1000000}]}))
        self.open("runs")
        self.assertEqual([self.text(f"#sweep-{number} h2") for number in [1, 2, 3]],
                         ["Sweep: thole", "Sweep: etcd", "Sweep: <b>tuned (redis)"])

    def test_a_sweep_without_its_runs_says_how_to_get_the_charts(self):
        fixtures.write(self.path("sweep.json"), json.dumps(fixtures.SWEEP))
        self.open("sweep.json")
        self.assertIn("give thole report the folder", self.text("#sweep-1"))

    def test_a_real_failover_is_drawn_with_its_time_without_commits(self):
        self.assert_exit(thole("bench", "failover", "--repeat", "1", "--at", "300ms", "--rate",
                               "200", "--log-size", "32MiB", "--election", "500ms-900ms", "--out",
                               "run", cwd=self.folder), 0)
        self.open("run")
        saved, = json.loads(fixtures.read(self.path("run", "failover.json")))["repetitions"]
        series, = self.chart("failover-1")["series"].values()
        step_ns = saved["timeline"]["step_ns"]
        self.assertEqual([round(per_s * step_ns / 1e9) for _, per_s in series["points"]],
                         saved["timeline"]["acked"])
        number, unit = self.rows("failover-1")[0][2].split()
        self.assertAlmostEqual(float(number) * {"ms": 1e6, "s": 1e9}[unit] / saved["outage_ns"], 1,
                               delta=0.01)


if __name__ == "__main__":
    harness.main()
