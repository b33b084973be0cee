#!/usr/bin/env python3
"""echo_compare.py: the node's nic code beside dpdk-testpmd, over one AF_XDP veth pair.

Usage: bench/echo_compare.py [--thole PATH] [--rounds 8] [--slice MS] [--size 64] [--json]

It runs the measurement of `bench/figures testpmd` (bench/measurements/testpmd.py).

Prints the median of the slices' p50 and p99 of both and the ratio of the p50s; exits 1 when the
node's is above 1.3 x testpmd's, 3 where it cannot run here, and says why.
"""
import argparse
import json
import os
import statistics
import sys

from measurements import network
from measurements.peers_programs import BUILD, Unavailable
from measurements.processes import Failed
from measurements.setup import two_cpus
from measurements.testpmd import RATIO_MAX, SERVERS, run_slices


def summary(slices):
    p50 = [row["latency_ns"]["p50"] for row in slices]
    p99 = [row["latency_ns"]["p99"] for row in slices]
    return {"p50": statistics.median(p50), "p99": statistics.median(p99), "p50_min": min(p50),
            "p50_max": max(p50), "echoes": sum(row["latency_ns"]["count"] for row in slices),
            "lost": sum(row["lost"] for row in slices)}


def measure(options):
    is_root = os.geteuid() == 0
    network.enter()
    slices = run_slices(options.thole, is_root=is_root, rounds=options.rounds,
                        slice_ms=options.slice, size=options.size)
    pairs = [node["latency_ns"]["p50"] / other["latency_ns"]["p50"]
             for node, other in zip(slices["node"], slices["testpmd"])]
    found = {"schema": "thole-echo-compare-1", "bytes": options.size, "rounds": options.rounds,
             "slice_ms": options.slice, "load_average": os.getloadavg()[0]}
    found.update({name: summary(rows) for name, rows in slices.items()})
    found["ratio_p50"] = found["node"]["p50"] / found["testpmd"]["p50"]
    found["ratio_p99"] = found["node"]["p99"] / found["testpmd"]["p99"]
    found["ratio_p50_by_round"] = {"min": min(pairs), "median": statistics.median(pairs),
                                   "max": max(pairs)}
    found["ratio_max"] = RATIO_MAX
    found["passes"] = found["ratio_p50"] <= RATIO_MAX
    return found


def show(found):
    client_cpu, server_cpu = two_cpus()
    print(f"echo of {found['bytes']} B over one AF_XDP veth pair, server on CPU {server_cpu}, "
          f"client on CPU {client_cpu}, both spinning,\n{found['rounds']} rounds of "
          f"{found['slice_ms']} ms in turn, load average {found['load_average']:.1f}\n")
    print(f"{'':8} {'p50 us':>8} {'min..max of slices':>20} {'p99 us':>8} {'echoes':>9} "
          f"{'lost':>6}")
    for name in SERVERS:
        row = found[name]
        spread = f"{row['p50_min'] / 1e3:.2f}..{row['p50_max'] / 1e3:.2f}"
        print(f"{name:8} {row['p50'] / 1e3:8.2f} {spread:>20} {row['p99'] / 1e3:8.2f} "
              f"{row['echoes']:9} {row['lost']:6}")
    rounds = found["ratio_p50_by_round"]
    print(f"\nnode / testpmd: p50 {found['ratio_p50']:.2f} (by round {rounds['min']:.2f}.."
          f"{rounds['max']:.2f}), p99 {found['ratio_p99']:.2f}; at most {RATIO_MAX} is asked: "
          f"{'yes' if found['passes'] else 'NO'}")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--thole", type=os.path.abspath, default=str(BUILD / "thole"))
    parser.add_argument("--rounds", type=int, default=8)
    parser.add_argument("--slice", type=int, default=300, help="of load, in ms")
    parser.add_argument("--size", type=int, default=64)
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    try:
        found = measure(options)
    except (Failed, Unavailable, OSError) as why:
        print(f"echo_compare: {why}", file=sys.stderr)
        return 1 if isinstance(why, Failed) else 3
    if options.json:
        print(json.dumps(found, indent=2))
    else:
        show(found)
    return 0 if found["passes"] else 1


if __name__ == "__main__":
    sys.exit(main())
