"""`thole report` without a browser: the file that it writes, its data, and its refusals."""
import html.parser
import json
import os

import fixtures
import harness
from fixtures import INVALID, result, save, save_repetitions
from harness import thole
from harness.commands import CommandCase

LIBRARY = "/usr/share/javascript/dygraphs/dygraph.min.js"


class Page(html.parser.HTMLParser):
    """The tags of a page, and the texts of its scripts."""

    def __init__(self, text):
        super().__init__()
        self.tags = []
        self.scripts = []
        self.feed(text)
        self.data = json.loads(self.scripts[0])

    def handle_starttag(self, tag, attrs):
        self.tags.append((tag, dict(attrs)))

    def handle_data(self, data):
        if self.cdata_elem == "script":
            self.scripts.append(data)


class Report(CommandCase):
    def report(self, *words, code=0):
        process = thole("report", *words, cwd=self.folder)
        self.assert_exit(process, code)
        return process

    def page(self, *words):
        return Page(self.report(*words, "-o", "-").stdout)

    def test_the_page_goes_to_the_named_place_and_its_path_is_printed(self):
        save(self.path("run"), result())
        for words, path in [([], "report.html"), (["-o", "a b.html"], "a b.html"),
                            (["-o", "run"], "run/report.html"),
                            (["-o", "new/"], "new/report.html")]:
            process = self.report("run", *words)
            self.assertEqual((process.stdout, process.stderr), (path + "\n", ""))
            self.assertEqual(fixtures.read(self.path(path)), self.report("run", "-o", "-").stdout)
        self.assertEqual(self.object_of(self.report("run", "--json")),
                         {"path": "report.html", "runs": 1, "invalid_runs": 0,
                          "unfinished_runs": 0})

    def test_a_run_without_a_result_is_counted_and_named(self):
        save(self.path("runs", "1"), result())
        fixtures.write(self.path("runs", "2", "result.json.partial"), "")
        self.assertIn("runs/2: no result", self.report("runs").stderr)
        self.assertEqual(self.object_of(self.report("runs", "--json"))["unfinished_runs"], 1)
        self.assertEqual(self.page("runs").data["unfinished"], ["runs/2"])

    def test_the_page_carries_the_library_with_its_licence_and_refers_to_nothing(self):
        save(self.path("run"), result())
        text = self.report("run", "-o", "-").stdout
        self.assertIn(fixtures.read(LIBRARY).split("\n//# sourceMappingURL")[0], text)
        self.assertIn("Permission is hereby granted, free of charge", text)
        self.assertNotIn("sourceMappingURL", text)
        links = [value for _, attributes in Page(text).tags for name, value in attributes.items()
                 if name in ("src", "href")]
        self.assertEqual(links, ["data:,"])

    def test_without_the_library_it_exits_3_and_names_the_package(self):
        save(self.path("run"), result())
        for place in ["nowhere", "run", "run/result.json"]:
            self.assert_says(self.report("run", "--dygraphs", place, code=3), place,
                             "apt-get install libjs-dygraphs")
        self.assertEqual(os.listdir(self.folder), ["run"])

    def test_the_library_may_be_elsewhere(self):
        save(self.path("run"), result())
        fixtures.write(self.path("lib", "dygraph.min.js"), 'var Dygraph = "</SCRIPT><!--";')
        fixtures.write(self.path("lib", "LICENSE.txt"), "By <A & B>")
        for place in ["lib", "lib/dygraph.min.js"]:
            text = self.report("run", "--dygraphs", place, "-o", "-").stdout
            self.assertEqual(Page(text).scripts[1].strip(), 'var Dygraph = "<\\/SCRIPT><\\!--";')
            self.assertIn("By &lt;A &amp; B>", text)

    def test_repetitions_are_grouped_by_load_and_the_median_one_is_shown(self):
        groups = self.page(fixtures.save_peers(self.path("peers")), "peers/etcd-1").data["groups"]
        self.assertEqual([(group["load"]["loop"], group["system"]) for group in groups],
                         [(f"{count} outstanding", system) for count in fixtures.LOADS
                          for system in fixtures.SYSTEMS])
        self.assertEqual({(len(group["runs"]), group["shown"]) for group in groups}, {(3, 1)})
        self.assertEqual(groups[0]["metrics"]["p50"],
                         {"median": 200000, "min": 190000, "max": 220000, "count": 3})
        self.assertIn([0.99, 400000], groups[0]["response"]["points"])

    def test_an_invalid_run_counts_only_where_there_is_no_valid_one(self):
        save_repetitions(self.path("runs", "bad"), [900000, 800000], changes=INVALID)
        self.assertEqual(self.page("runs").data["groups"][0]["metrics"]["p50"]["median"], 850000)
        save(self.path("runs", "good"), result())
        group, = self.page("runs").data["groups"]
        self.assertEqual((group["metrics"]["p50"]["max"], group["shown"]), (200000, 2))
        self.assert_says(self.report("runs"), "invalid runs: 2 of 3")

    def test_a_result_under_another_name_takes_no_file_of_its_neighbour(self):
        save(self.path("run"), result())
        fixtures.write(self.path("run", "other.json"), json.dumps(result(p50_ns=1000)))
        self.assertIsNone(self.page("run/other.json").data["groups"][0]["response"])

    def test_a_named_file_is_read_by_its_schema(self):
        fixtures.write(self.path("saved.json"), json.dumps(fixtures.SWEEP))
        sweep, = self.page("saved.json").data["sweeps"]
        self.assertEqual(sweep["content"], fixtures.SWEEP)

    def test_names_and_paths_add_no_element_to_the_page(self):
        name = "</script><img src=x><!-- {{script}} \u2028 \U0001f4c8"
        save(self.path("plain"), result())
        save(self.path("odd", os.fsdecode(b"<b>\xff")), result(changes={"name": name}))
        page = self.page("odd")
        self.assertEqual(page.tags, self.page("plain").tags)
        run, = page.data["groups"][0]["runs"]
        self.assertEqual((run["content"]["name"], run["path"]), (name, "odd/<b>\\xff/result.json"))

    def test_a_byte_order_mark_crlf_and_blank_lines_change_nothing(self):
        save(self.path("run"), result())
        clean = self.page("run").data
        for name in os.listdir(self.path("run")):
            path = self.path("run", name)
            fixtures.write(path, "\ufeff" + fixtures.read(path).replace("\n", " \r\n\r\n"))
        self.assertEqual(self.page("run").data, clean)

    def test_a_broken_file_is_named_with_its_line_and_the_old_page_stays(self):
        fixtures.write(self.path("report.html"), "old")
        for name, text, cause in [
                ("result.json", '{\n"schema": "fio"}', "not a result"),
                ("response.hgrm", "1.0 0.0 1\n2.0 nan 2\n", "not a row"),
                ("floor.hgrm", "1.0 0.0 1\n2.0 0.5 2\n", "truncated"),
                ("intervals.ndjson", '{"start_s": 0, "length_s": 1}\n{"start_s": 1,', "JSON"),
                ("intervals.ndjson", '\n{"start_s": "0", "length_s": 1}', "`start_s` must be"),
                ("machine.json", "{\n]", "JSON"),
                ("sweep.json", '{\n"schema": "other"}', "not a result of `thole bench sweep`"),
                ("failover.json", '{"schema": "thole-failover-1",\n"config": {}}', "config.fault")]:
            save(self.path("run"), result())
            fixtures.write(self.path("run", name), text)
            self.assert_says(self.report("run", code=2), f"run/{name}:2: ", cause)
            os.remove(self.path("run", name))
        self.assertEqual(fixtures.read(self.path("report.html")), "old")

    def test_an_empty_histogram_file_is_truncated_but_one_without_samples_is_not(self):
        save(self.path("run"), result())
        head = "       Value     Percentile TotalCount 1/(1-Percentile)\n"
        for text in ["", head]:
            fixtures.write(self.path("run", "response.hgrm"), text)
            self.assert_says(self.report("run", code=2), "run/response.hgrm:1: ", "truncated")
        fixtures.write(self.path("run", "response.hgrm"), head + "\n#[Mean    = 0.000]\n")
        self.assertEqual(self.page("run").data["groups"][0]["response"]["points"], [])

    def test_wrong_usage_exits_2_and_a_page_that_cannot_be_written_3(self):
        save(self.path("run"), result())
        for words in [[], [""], ["run", "missing"], ["run", "--json", "-o", "-"],
                      ["run", "-o", "run/result.json"]]:
            self.report(*words, code=2)
        for path in ["missing/page.html", "/dev/full"]:
            self.assert_says(self.report("run", "-o", path, code=3), f"cannot write {path}")
        self.assert_says(self.report("run", "-o", "missing/new/", code=3), "cannot create")

    def test_a_file_that_is_no_text_is_not_overwritten(self):
        save(self.path("run"), result())
        with open(self.path("disk.img"), "wb") as out:
            out.write(bytes(8192))
        self.report("run", "-o", self.path("disk.img"), code=2)
        self.assertEqual(os.path.getsize(self.path("disk.img")), 8192)

    @harness.part("commands")
    def test_the_log_of_a_node_is_not_overwritten(self):
        save(self.path("run"), result())
        data = self.formatted()
        self.report("run", "-o", os.path.join(data, "log"), code=2)
        self.assert_exit(thole("log", "verify", data), 0)

    @harness.part("commands")
    def test_more_results_than_the_limit_are_refused(self):
        text = json.dumps(fixtures.released_result())
        for number in range(2001):
            fixtures.write(self.path("many", f"{number}.json"), text)
        names = [os.path.join("many", name) for name in os.listdir(self.path("many"))]
        self.assert_says(self.report(*names, code=2), "more than 2000 results")


if __name__ == "__main__":
    harness.main()
