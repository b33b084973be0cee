"""What keys cost: clusters without keys, with keys and with `encrypt` take turns under one load.

Each figure is divided by that of the plain cluster in the same round. Two equal clusters differ by
a tenth and more in one round, so the rounds are short and many. The clusters also exchange their
modes, so each mode uses every log file. The nodes are processes on udp, with an MTU of 1500.

On a host that pauses, each node moves to the common CPU at a random time and stays there
(engine/node/cpu_sharing.h). So the rounds after one start are alike, and only more starts reduce
the noise. Keys cost more once all nodes have moved; docs/performance.md has that figure.
"""
import contextlib
import itertools
import json
import math
import os
import statistics
import subprocess
import time

import harness
from harness import cluster, keys, thole
from harness.library import thole as binding

MODES = {"plain": [], "authenticated": keys.ALL, "encrypted": keys.ALL + ["encrypt"]}
ORDERS = list(itertools.permutations(MODES))
NAMESPACE = harness.import_file("bench", "network_namespace.py")
LOAD = os.path.join(harness.BUILD, "bench", "speed", "library-load")
TURN_COMMITS = 3
TURN_MS = 200


def commit_us(log):
    """The p50 of one turn, for records of 256 bytes, one at a time."""
    def commit():
        begin = time.perf_counter()
        log.append(bytes(256))
        return (time.perf_counter() - begin) * 1e6
    commit()  # The last write of the previous turn may delay this one.
    return statistics.median(commit() for _ in range(TURN_COMMITS))


def writer_mb_per_s(made, environment):
    """One turn of a writer that keeps its client full of records of 1 KiB."""
    found = json.loads(subprocess.check_output(
        [LOAD, made.path, str(TURN_MS), "write", "1", "1024", str(2**40)], env=environment))
    return found["bytes"] / found["ns"] * 1000


def alternate(count, turn):
    return [{mode: turn(mode) for mode in ORDERS[number % len(ORDERS)]} for number in range(count)]


def summarize(name, rounds):
    """Returns for each mode the median of its ratios to the plain cluster."""
    medians = {}
    outside = max(0, int(len(rounds) / 2 - 0.98 * math.sqrt(len(rounds))) - 1)  # By the sign test.
    for mode in MODES:
        low, middle, high = statistics.quantiles([one[mode] for one in rounds], n=4)
        assert low > 0, f"{name}, {mode}: a quarter of the turns has no commit"
        ratios = sorted(one[mode] / one["plain"] if one["plain"] else math.inf for one in rounds)
        medians[mode] = statistics.median(ratios)
        print(f"    {name}, {mode}: {middle:.1f}, quartiles {low:.1f}..{high:.1f}; "
              f"ratio {medians[mode]:.3f}, 95 % interval {ratios[outside]:.3f}.."
              f"{ratios[-1 - outside]:.3f}; {len(rounds)} rounds", flush=True)
    return medians


@harness.part("key_cost")
class Cost(cluster.Case):
    def setUp(self):
        super().setUp()
        self.key_files = {mode: keys.write(self.path(mode), lines)
                          for mode, lines in MODES.items() if lines}

    def environment(self, mode):
        return keys.environment(self.key_files.get(mode))

    @contextlib.contextmanager
    def serving(self, clusters, *flags):
        with contextlib.ExitStack() as stack:
            for mode, made in clusters.items():
                for node in made.nodes:
                    if self.is_durable:  # The log has served another mode.
                        self.assert_exit(
                            thole("key", "forget", "-c", made.path, "--node", str(node.number)), 0)
                    node.start(*flags, env=self.environment(mode))
                    stack.callback(node.kill)
            for mode, made in clusters.items():
                self.assert_exit(
                    thole("check", "-c", made.path, "--wait", "30s", env=self.environment(mode)), 0)
            yield stack

    def latency_rounds(self, clusters, count):
        """With `--idle auto` the nodes of one turn would poll during the next ones."""
        with self.serving(clusters, "--idle", "block") as stack:
            logs = {mode: stack.enter_context(
                binding.Client(made.path, key="\n".join(MODES[mode]) or None))
                for mode, made in clusters.items()}
            return alternate(count, lambda mode: commit_us(logs[mode]))

    def throughput_rounds(self, clusters, count):
        environments = {mode: self.environment(mode) for mode in MODES}
        with self.serving(clusters):
            return alternate(count,
                             lambda mode: writer_mb_per_s(clusters[mode], environments[mode]))

    def measure(self, durability, start_count, latency_count, throughput_count):
        clusters = [self.cluster(durability=durability, size="128MiB", segment="4MiB",
                                 storage="retention = 64MiB\n", extra="scrub = 0\n") for _ in MODES]
        self.is_durable = durability == "dsync"
        for made in clusters if self.is_durable else []:
            made.format()
        shifts = [dict(zip(MODES, clusters[at:] + clusters[:at])) for at in range(len(MODES))]
        shifts *= start_count // len(shifts)
        latency = [one for shift in shifts for one in self.latency_rounds(shift, latency_count)]
        throughput = [one for shift in shifts
                      for one in self.throughput_rounds(shift, throughput_count)]
        return (summarize(f"{durability}, p50 in us", latency),
                summarize(f"{durability}, MB/s", throughput))

    def test_keys_cost_a_durable_cluster_little(self):
        latency, throughput = self.measure("dsync", 12, 600, 18)
        for mode, share in [("authenticated", 0.8), ("encrypted", 0.7)]:
            with self.subTest(mode):
                self.assertGreaterEqual(throughput[mode], share)
        self.assertLessEqual(latency["authenticated"], 1.03)

    def test_keys_leave_a_cluster_in_memory_a_third_of_its_speed(self):
        latency, throughput = self.measure("memory", 3, 300, 4)
        self.assertLessEqual(latency["encrypted"], 3)
        self.assertGreaterEqual(throughput["encrypted"], 1 / 3)

    def test_failover_takes_one_election_timeout(self):
        """A failed pre-vote does not raise the term, so only the outage shows it."""
        shortest_ms, heartbeat_ms = 400, 40
        done = thole("bench", "failover", "--json", "--repeat", "7", "--at", "200ms",
                     "--rate", "1k", "--log-size", "32MiB", "--election", f"{shortest_ms}ms-600ms",
                     "--heartbeat", f"{heartbeat_ms}ms", env=self.environment("encrypted"),
                     cwd=self.folder)
        self.assert_exit(done, 0)
        found = [(one["new_term"] - one["old_term"], one["outage_ns"] // 10**6)
                 for one in json.loads(done.stdout)["repetitions"]]
        print(f"    elections, and outage in ms: {found}", flush=True)
        slow = [ms for terms, ms in found if terms > 1 or ms >= 2 * shortest_ms - heartbeat_ms]
        self.assertLessEqual(len(slow), 1)  # Two followers may split the vote, also without keys.


if __name__ == "__main__":
    if why_not := NAMESPACE.enter():
        print(f"loopback keeps its own MTU: {why_not}", flush=True)
    harness.main()
