"""What keys cost: clusters without keys, with keys and with `encrypt` take turns under one load.

Each figure is divided by that of the plain cluster in the same round, because the host's speed
changes from second to second. The nodes are processes on udp, with an MTU of 1500.
"""
import json
import statistics

import harness
from harness import cluster, keys, thole

MODES = {"plain": None, "authenticated": keys.ALL, "encrypted": keys.ALL + ["encrypt"]}
LATENCY = ["--clients", "1"]
THROUGHPUT = ["--clients", "8192", "--size", "1KiB"]
NAMESPACE = harness.import_file("bench", "network_namespace.py")


@harness.part("measure")
class Cost(cluster.Case):
    def serve(self, durability):
        clusters = {}
        for mode, lines in MODES.items():
            made = clusters[mode] = self.cluster(durability=durability, size="128MiB",
                                                 segment="4MiB", storage="retention = 64MiB\n",
                                                 extra="scrub = 0\n")
            if lines:
                keys.configure(made, lines)
            if durability == "dsync":
                made.format()
            made.start()
        for made in clusters.values():
            made.wait_healthy()
        return clusters

    def run_load(self, made, load, duration):
        """A run is repeated if a pause of the machine has left it too few commits for a p50."""
        def attempt():
            done = thole("bench", "run", "-c", made.path, "--closed", *load, "--json",
                         "--no-floor", "--warmup", "50ms", "--duration", duration)
            self.assertIn(done.returncode, [0, 1], done.stderr)
            found = json.loads(done.stdout)
            return found if found["latency_ns"]["response"]["p50"] is not None else None
        return made.wait(attempt, "a run has a p50")

    def measure(self, clusters, name, load, figure, rounds, duration):
        """Returns for each mode the median of its ratios to the plain cluster."""
        values = {mode: [] for mode in MODES}
        for number in range(rounds):
            for mode in (2 * list(MODES))[number % len(MODES):][:len(MODES)]:
                values[mode].append(figure(self.run_load(clusters[mode], load, duration)))
        medians = {}
        for mode, own in values.items():
            ratios = [value / plain for value, plain in zip(own, values["plain"])]
            low, medians[mode], high = statistics.quantiles(ratios, n=4)
            print(f"    {name}, {mode}: {statistics.median(own):.1f}; ratio {medians[mode]:.3f}, "
                  f"quartiles {low:.3f}..{high:.3f}, {rounds} rounds", flush=True)
        return medians

    def measure_both(self, durability, latency_rounds, throughput_rounds):
        clusters = self.serve(durability)
        return (self.measure(clusters, f"{durability}, p50 in us", LATENCY,
                             lambda found: found["latency_ns"]["response"]["p50"] / 1000,
                             latency_rounds, "150ms"),
                self.measure(clusters, f"{durability}, MB/s", THROUGHPUT,
                             lambda found: found["achieved_per_s"] * 1024 / 1e6,
                             throughput_rounds, "400ms"))

    def test_keys_cost_a_durable_cluster_little(self):
        latency, throughput = self.measure_both("dsync", 45, 12)
        self.assertLessEqual(latency["authenticated"], 1.03)
        self.assertGreaterEqual(throughput["authenticated"], 0.8)
        self.assertGreaterEqual(throughput["encrypted"], 0.7)

    def test_keys_leave_a_cluster_in_memory_a_third_of_its_speed(self):
        latency, throughput = self.measure_both("memory", 12, 6)
        self.assertLessEqual(latency["encrypted"], 3)
        self.assertGreaterEqual(throughput["encrypted"], 1 / 3)


if __name__ == "__main__":
    if why_not := NAMESPACE.enter():
        print(f"loopback keeps its own MTU: {why_not}", flush=True)
    harness.main()
