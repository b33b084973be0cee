"""The alert rules in promtool, over series with a sample every 15 seconds."""
import json
import os
import subprocess

import harness
from harness import cluster, metrics, thole

SAMPLES = 80
ALWAYS = [1] * SAMPLES
NODES = range(1, 8)
SILENT = ['alertname="TholeNodeDown",node="3"', 'alertname="TholeNodeOftenSilent",node="3"']


def series(name, values, **labels):
    text = ",".join(f'{key}="{value}"' for key, value in
                    {"cluster_id": "1", "group": "0", **labels}.items())
    return {"series": f"thole_{name}{{{text}}}", "values": " ".join(map(str, values))}


def jump(before, after):
    return [before] * (SAMPLES // 2) + [after] * (SAMPLES // 2)


class Alerts(cluster.Light):
    def assert_fired(self, *cases):
        """A case has its series, and the labels of all alerts that have fired by their end."""
        scraped = {"series": 'up{job="thole"}', "values": f"1x{SAMPLES}"}
        query = 'max by (alertname, node, finding) (max_over_time(ALERTS{alertstate="firing"}[1h]))'
        tests = [{"interval": "15s", "input_series": [scraped, *inputs], "promql_expr_test": [{
            "expr": query, "eval_time": f"{15 * (SAMPLES - 1)}s",
            "exp_samples": [{"labels": f"{{{labels}}}", "value": 1} for labels in fired]}]}
            for inputs, fired in cases]
        with open(self.path("tests.yml"), "w", encoding="ascii") as out:
            json.dump({"rule_files": [os.path.join(metrics.MONITORING, "alerts.yml")],
                       "evaluation_interval": "15s", "tests": tests}, out)
        done = subprocess.run([metrics.program("promtool"), "test", "rules", out.name], text=True,
                              capture_output=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_every_finding_fires_an_alert_although_some_scrapes_miss_it(self):
        found = metrics.Samples(thole("metrics", "-c", self.cluster(1).path).stdout)
        often = ([1] * 9 + [0]) * (SAMPLES // 10)
        inputs = [series("cluster_member_up", [0] * SAMPLES, member=3)]
        fired = [*SILENT, 'alertname="TholeArchiveHolds"']
        for kind, alert in ("failure", "TholeCheckFails"), ("warning", "TholeCheckWarns"):
            names = set(found.by("finding", "finding", kind=kind))
            self.assertTrue(names)
            inputs += [series("finding", often, finding=name, kind=kind) for name in names]
            fired += [f'alertname="{alert}",finding="{name}"'
                      for name in names - {"node_silent", "learner_silent", "lifeline_missing",
                                           "archive_holds"}]
        self.assertEqual(len(inputs) - 1, len(found.by("finding", "finding")))
        self.assert_fired((inputs, fired))

    def test_two_rolling_restarts_of_seven_leaders_fire_none(self):
        def restarts(node, sample):
            return sum(sample >= 4 * turn for turn in (node, node + len(NODES)))

        def is_up(node, sample):
            return restarts(node, sample) == restarts(node, sample + 4)
        samples = range(SAMPLES)
        healthy = [int(all(is_up(node, at) for node in NODES)) for at in samples]
        inputs = [
            series("cluster_voters", [len(NODES)] * SAMPLES), series("cluster_healthy", healthy),
            series("finding", [1 - up for up in healthy], finding="node_silent", kind="failure"),
            series("cluster_term", [sum(restarts(node, at) for node in NODES) for at in samples])]
        for node in NODES:
            starts = [5 + restarts(node, at) if is_up(node, at) else "_" for at in samples]
            inputs += [series("node_starts_total", starts, node=node),
                       series("cluster_member_up", [int(one != "_") for one in starts],
                              member=node)]
        self.assert_fired((inputs, []))

    def test_starts_and_elections_between_two_scrapes_count(self):
        often = ['alertname="TholeLeaderChangesOften"']
        self.assert_fired(
            ([series("node_starts_total", jump(1, 13), node=2)],
             ['alertname="TholeNodeRestartsOften",node="2"']),
            ([series("node_starts_total", jump(40, 1), node=2)], []),  # It was formatted anew.
            ([series("raft_failovers_total", jump(0, 3), node=node) for node in (1, 2)], often),
            ([series("raft_failovers_total", jump(0, 3), node=1, instance=at) for at in "ab"], []),
            ([series("cluster_term", jump(1, 12)), series("cluster_voters", [3] * SAMPLES)], often))

    def test_faults_that_come_and_go_fire(self):
        self.assert_fired(
            ([series("cluster_member_up", [0, 0, 0, 1] * 20, member=3)], SILENT[1:]),
            ([series("cluster_member_up", [up] * SAMPLES, member=3, instance=up) for up in (0, 1)],
             SILENT[1:]),
            ([series("cluster_available", [0, 0, 1] * 27)], ['alertname="TholeUnavailable"']))

    def test_only_an_archiver_that_falls_behind_or_has_a_gap_fires_its_alerts(self):
        def reader(name, offset_at, end_at):
            return [series("reader_offset", map(offset_at, range(SAMPLES)), reader=name),
                    series("reader_lag_records", [end_at(at) - offset_at(at)
                                                  for at in range(SAMPLES)], reader=name)]
        behind = ['alertname="TholeArchiveBehind"']
        self.assert_fired(
            (reader("archive", lambda at: 100 * at, lambda at: 100 * at + 200), []),
            (reader("archive", lambda at: 7, lambda at: 7), []),
            (reader("archive", lambda at: 7, lambda at: 8), behind),
            (reader("archive-s3", lambda at: 50 * at, lambda at: 100 * at), behind),
            (reader("gap:archive", lambda at: 7, lambda at: 7), ['alertname="TholeArchiveGap"']),
            (reader("billing", lambda at: 0, lambda at: 100 * at), []))

    def test_a_hold_fires_within_a_minute_unless_it_is_only_a_burst(self):
        def holds(values):
            return [series("finding", values, finding="archive_holds", kind="warning")]
        self.assert_fired((holds([0] * (SAMPLES - 4) + [1] * 4), ['alertname="TholeArchiveHolds"']),
                          (holds([0, 1] * (SAMPLES // 2)), []))

    def test_a_machine_that_dies_with_its_exporter_is_named(self):
        inputs = [series("node_up", [1] * 8 + ["stale"], node=3, instance="c"),
                  series("node_up", ALWAYS, node=1, instance="a"),
                  series("cluster_member_up", [1] * 8 + [0] * SAMPLES, member=3, instance="a")]
        self.assert_fired((inputs, SILENT))


if __name__ == "__main__":
    harness.main()
