"""`thole metrics`: its figures, its server, and the alert rules and the dashboard in Prometheus."""
import http.client
import json
import os
import re
import socket
import subprocess
import urllib.parse

import harness
from harness import REPOSITORY, cluster, metrics, thole
from harness.metrics import MONITORING, Samples

ALERTS = os.path.join(MONITORING, "alerts.yml")
LONG_LINES = ("x" * 59990 + "\n") * 200  # More than a log of 8 MiB holds.
AFTER_A_POLL = {"thole_follower_network_seconds"}  # The manual names it below its tables.


def text_of(*path):
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()


class Metrics(cluster.Light):
    def samples(self, made, *more, code=0):
        done = thole("metrics", "-c", made.path, *more)
        self.assert_exit(done, code)
        return Samples(done.stdout)

    def set_position(self, group, name, offset):
        self.assert_exit(thole("position", "-c", group.path, name, str(offset), text=False), 0)

    def alone(self):
        made = self.cluster(1, durability="memory", raft=cluster.HASTY, groups=1)
        made.start()
        made.wait_healthy()
        return made


class Figures(Metrics):
    @harness.part("ci")
    def test_each_group_has_its_figures_and_they_follow_a_dead_node(self):
        made, _ = self.healthy(groups=2)
        for group in made.groups:
            group.append([b"x"] * (10 + group.number))
        self.set_position(made.group(1), "billing", 4)
        made.wait_healthy()
        found = self.samples(made)
        self.assertEqual(found.by("group", "reader_lag_records", reader="billing"), {"1": 7})
        for group in made.groups:
            self.check_group(found, group)
        self.check_manual(found)

        leaders = {str(group.status()["leader"]) for group in made.groups}
        dead = min({"1", "2", "3"} - leaders)
        made[int(dead)].kill()
        found = self.samples(made, "--group", "1")
        self.assertEqual(found.by("node", "node_up"), {"1": 1, "2": 1, "3": 1, dead: 0})
        self.assertEqual({name for name, labels in found.values if ("node", dead) in labels},
                         {"thole_node_up", "thole_node_info", "thole_node_is_voter"})
        self.assertEqual(found.by("group", "cluster_available"), {"1": 1})
        self.assertEqual(found.by("group", "cluster_healthy"), {"1": 0})
        self.assertEqual(self.samples(made, "--node", dead, code=4).by("node", "node_up"),
                         {dead: 0})
        made.wait(lambda: dead not in self.samples(made).by("peer", "follower_window_bytes"),
                  "the figures of the silent follower end")

    def test_padding_is_what_an_entry_leaves_of_its_last_page(self) -> None:
        made, _ = self.healthy(count=1, groups=1, storage="small_entries = 1k\n")
        totals = [self.samples(made).one("log_padding_bytes_total")]
        for record_bytes in 104, 5000:
            made.append([b"x" * record_bytes])
            after = self.samples(made)
            totals.append(after.one("log_padding_bytes_total"))
        # The second record takes one more page, which has a mark of 16 bytes.
        self.assertEqual((totals[2] - totals[1]) - (totals[1] - totals[0]),
                         4096 - 16 - (5000 - 104))
        self.assertAlmostEqual(after.one("log_padding_ratio"), after.one("log_padding_bytes_total")
                               / after.one("log_write_pages_total") / 4096, 5)

    def check_group(self, found, group):
        status = group.status()
        own = {"group": group.number, "cluster_id": cluster.CLUSTER_ID}
        leader = {**own, "node": status["leader"]}
        self.assertEqual(found.one("cluster_leader", **own), status["leader"])
        self.assertEqual(found.one("cluster_term", **own), status["nodes"][0]["term"])
        self.assertEqual(found.one("cluster_healthy", **own), 1)
        self.assertEqual(found.one("node_is_leader", **leader), 1)
        self.assertEqual(found.by("node", "log_end_offset", **own),
                         dict.fromkeys("123", 10 + group.number))
        self.assertEqual(found.by("node", "node_lag_entries", **own), dict.fromkeys("123", 0))
        self.assertAlmostEqual(found.one("log_fill_ratio", **leader), found.one(
            "log_used_bytes", **leader) / found.one("log_room_bytes", **leader), 5)
        for name in "follower_window_bytes", "follower_round_trip_seconds":
            self.assertEqual(set(found.by("node", name, **own)), {str(status["leader"])})
            values = found.by("peer", name, **leader)
            self.assertEqual(set(values), set("123") - {str(status["leader"])})
            self.assertGreater(min(values.values()), 0)
        self.assertGreater(found.one("loop_busy_seconds_total", **leader), 0)
        for name in ("commit_duration_seconds", "disk_write_duration_seconds",
                     "loop_iteration_duration_seconds"):
            buckets = sorted((float(end), count) for end, count
                             in found.by("le", name + "_bucket", **leader).items())
            counts = [count for _, count in buckets]
            self.assertEqual(counts, sorted(counts))
            self.assertEqual(counts[-1], found.one(name + "_count", **leader))
            mean = found.one(name + "_sum", **leader) / counts[-1]
            self.assertLess(mean, next(end for end, count in buckets if count == counts[-1]))
            self.assertGreaterEqual(mean, max([0] + [end for end, count in buckets if count == 0]))

    def check_manual(self, found):
        """The manual's tables have every metric but the plain counters, and no other."""
        rows = re.findall(r"^\| (`.*?) \|", text_of(REPOSITORY, "docs", "reference", "metrics.md"),
                          re.M)
        listed = {"thole_" + name for name in re.findall(r"`(\w+)`", " ".join(rows))}
        self.assertEqual(listed, {name for name, kind in found.types.items()
                                  if kind != "counter" or name in listed} - AFTER_A_POLL)
        health = text_of(REPOSITORY, "docs", "reference", "findings.md")
        for kind in "failure", "warning":
            table = health.split(f"| {kind} | meaning |")[1].split("\n\n")[0]
            self.assertEqual(set(re.findall(r"^\| `(\w+)`", table, re.M)),
                             set(found.by("finding", "finding", kind=kind)))

    def test_a_drop_counts_once_under_its_reason(self):
        made = self.alone()
        made.append([b"x"], "--expect", "9", code=1)
        found = self.samples(made)
        self.assertGreater(found.one("drops_total", layer="replica", reason="conditions_failed"), 0)
        self.assertEqual(found.one("drops_total", layer="frames", reason="wrong_crc"), 0)
        self.assertEqual(found.by("node", "drops_total", reason="frames_dropped"), {})

    def test_any_name_of_a_reader_is_a_valid_label(self):
        made = self.alone()
        made.watched.append([b"x"])
        for name in ['a"b\\c\nd', "café", b"caf\xe9", b"\xff" * 40]:
            self.set_position(made.watched, name, 1)
        self.assertEqual(set(self.samples(made).by("reader", "reader_offset")),
                         {r'a\"b\\c\nd', "café", r"caf\\xe9", r"\\xff" * 40})

    def test_wrong_flags_are_refused(self):
        made = self.alone()
        for flags in [["--node", "9"], ["--node", "9", "--listen", "127.0.0.1:0"], ["--group", "1"],
                      *[["--listen", address] for address in
                        ["9701", "", "127.0.0.1", "127.0.0.1:65536", "::1:1", "http://a:1"]]]:
            done = thole("metrics", "-c", made.path, *flags)
            self.assert_exit(done, 2)
            self.assertEqual(done.stdout, "")

    @harness.part("commands")
    def test_a_follower_with_a_slow_disk_lags(self):
        made, status = self.healthy(groups=1)
        slow = made[status["leader"] % 3 + 1]
        slow.stop()
        slow.start("--slow-disk", "4s")

        def lags():
            made.watched.append([b"x"] * 5)
            found = self.samples(made)
            return all(found.by("node", name).get(str(slow.number), 0) > 0
                       for name in ["node_up", "node_lag_entries"])
        made.wait(lags, "the slow node lags")


class Server(Metrics):
    def test_it_serves_before_during_and_after_each_life_of_a_node(self):
        made = self.cluster(1, durability="memory", raft=cluster.HASTY, groups=1)
        _, url = metrics.serve(self, made.path)
        status, kind, text = metrics.get(url)
        self.assertEqual((status, kind), (200, "text/plain; version=0.0.4; charset=utf-8"))
        self.assertEqual(Samples(text).one("node_up"), 0)
        for _ in range(2):  # Each start begins another log, because it is in memory.
            made.start()
            made.wait(lambda: Samples(metrics.get(url)[2]).one("cluster_healthy"), "it is healthy")
            self.assertNotIn("microhttpd", text_of(f"/proc/{made[1].process.pid}/maps"))
            made[1].kill()
            made.wait(lambda: Samples(metrics.get(url)[2]).one("node_up") == 0, "it is down")

    def test_other_requests_and_silent_clients_disturb_no_scrape(self):
        made = self.alone()
        _, url = metrics.serve(self, made.path)
        at = urllib.parse.urlsplit(url)
        for sent in [b"", b"GET /metr", b"\0\1\2 nonsense\r\n\r\n"]:
            self.enterContext(socket.create_connection((at.hostname, at.port))).sendall(sent)
        self.assertEqual(metrics.get(url + "/more")[0], 404)
        self.assertEqual(metrics.get(url, method="DELETE")[0], 405)
        self.assertEqual(metrics.get(url, method="HEAD")[::2], (200, ""))
        connection = http.client.HTTPConnection(at.netloc)
        self.addCleanup(connection.close)
        for _ in range(2):
            connection.request("GET", "/metrics?any=thing")
            response = connection.getresponse()
            self.assertEqual(Samples(response.read().decode()).one("node_up"), 1)
            self.assertFalse(response.will_close)
        self.assert_exit(thole("metrics", "-c", made.path, "--listen", at.netloc), 3, str(at.port))

    def test_one_thread_of_one_process_serves_all_groups(self):
        made, _ = self.healthy(groups=2)
        server, url = metrics.serve(self, made.path)
        metrics.get(url)
        self.assertEqual(os.listdir(f"/proc/{server.pid}/task"), [str(server.pid)])
        self.assertEqual(text_of(f"/proc/{server.pid}/task/{server.pid}/children"), "")


@harness.part("tools")
class WithPrometheus(Metrics):
    def promtool(self, *arguments, **more):
        done = subprocess.run([metrics.program("promtool"), *arguments], text=True,
                              capture_output=True, **more)
        self.assert_exit(done, 0)

    def test_promtool_accepts_the_metrics_and_the_rules(self):
        made, _ = self.healthy(groups=2)
        made.watched.append([b"x"])
        for name in ['a"b\\c\nd', b"caf\xe9"]:
            self.set_position(made.watched, name, 1)
        self.promtool("check", "metrics", input=thole("metrics", "-c", made.path).stdout)
        self.promtool("check", "rules", ALERTS)

    def test_every_query_has_data_and_alerts_fire_for_a_dead_node_and_a_full_log(self):
        made, _ = self.healthy(groups=2)
        with open(self.path("alerts.yml"), "w", encoding="utf-8") as out:
            out.write(re.sub(r"for: \w+", "for: 1s", text_of(ALERTS)))
        servers = [metrics.serve(self, made.path) for _ in range(2)]
        prometheus = metrics.Prometheus(self, [url for _, url in servers], out.name)
        self.set_position(made.group(0), "billing", 0)
        self.set_position(made.group(1), "gap:archive", 0)
        self.check_queries(made, prometheus)

        def wait_firing(name, *wanted):
            def labels():
                return [(alert["labels"].get("group"), alert["labels"].get("node"))
                        for alert in prometheus.firing() if alert["labels"]["alertname"] == name]
            harness.wait_for(lambda: sorted(labels()) == list(wanted), f"{name} fires for {wanted}",
                             lambda: str(prometheus.firing()))
        for name in "TholeNodeDown", "TholeLogFilling", "TholeLogFull", "TholeMetricsMissing":
            wait_firing(name)
        wait_firing("TholeArchiveGap", ("1", None))
        made[3].kill()
        wait_firing("TholeNodeDown", ("0", "3"), ("1", "3"))
        made[3].start()
        wait_firing("TholeNodeDown")
        made.wait_healthy()

        self.assert_exit(thole("append", "-c", made.group(0).path, input=LONG_LINES), 1, "full")
        wait_firing("TholeLogFilling", ("0", None))
        wait_firing("TholeLogFull", ("0", None))
        end = max(node["log_end_offset"] for node in made.group(0).status()["nodes"])
        trim = ["trim", "-c", made.group(0).path, "--before", str(end), "--force"]
        self.assert_exit(thole(*trim), 0)
        wait_firing("TholeLogFull")
        wait_firing("TholeReaderLostRecords", ("0", None))

        made[1].kill()
        made[2].kill()
        wait_firing("TholeUnavailable", ("0", None), ("1", None))
        servers[0][0].kill()
        wait_firing("TholeMetricsMissing", (None, None))
        for rule in prometheus.ask("rules")["groups"][0]["rules"]:
            self.assertEqual(rule["health"], "ok", rule)
            self.assertNotIn("error expanding", json.dumps(rule["alerts"]))

    def check_queries(self, made, prometheus):
        """The dashboard's queries have data, and so has each metric that a rule selects."""
        dashboard = json.loads(text_of(MONITORING, "dashboard.json"))
        queries = [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]]
        queries += [re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"])
                    .expand(r'count by (\2) (\1) unless on (\2) vector(0)')
                    for variable in dashboard["templating"]["list"] if variable["type"] == "query"]
        queries += re.findall(r"(?<=\()thole_\w+(?:\{.*?\})?", text_of(ALERTS))
        variables = {"cluster_id": cluster.CLUSTER_ID, "group": "(0|1)", "__rate_interval": "1m"}
        missing = [re.sub(r"\$(\w+)", lambda name: variables[name[1]], query) for query in queries]

        def all_have_data():
            made.group(0).append([b"x"])
            thole("append", "-c", made.group(0).path, "--expect", "0", input="refused\n")
            missing[:] = [query for query in missing if not prometheus.query(query)]
            return not missing
        harness.wait_for(all_have_data, "every query has data", lambda: "\n".join(missing))


@harness.part("measure")
class Cost(cluster.Light):
    def test_a_scrape_adds_no_entry_to_the_log(self):
        made, before = self.healthy(groups=1)
        _, url = metrics.serve(self, made.path)
        for _ in range(5):
            self.assertIn("thole_commit_duration_seconds_count", metrics.get(url)[2])
        first, last = (max(node["commit_index"] for node in status["nodes"])
                       for status in (before, made.wait_healthy()))
        self.assertLess(last - first, 5)  # A new leader may still add entries of its own.


if __name__ == "__main__":
    harness.main()
