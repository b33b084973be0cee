#!/usr/bin/env python3
"""Measure what a program gets from libthole: three durable nodes over udp, with an MTU of 1500.

A round runs each scenario once. The table has the median and the range of all rounds.
`bench/figures library` runs the same scenarios with the settings of the manual.
"""
import argparse
import contextlib
import json
import os
import pathlib
import signal
import statistics
import sys
import tempfile

from measurements import network, network_namespace
from measurements.library import SCENARIOS, run_scenarios
from measurements.peers_programs import Unavailable
from measurements.processes import PATIENCE_S, Failed
from measurements.setup import Setup


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("scenarios", nargs="*", metavar="SCENARIO", help=f"{', '.join(SCENARIOS)} (all)")
    add("--rounds", type=int, default=5, metavar="N", help="repetitions of each scenario (5)")
    add("--seconds", type=float, default=1.5, metavar="N", help="length of each load (1.5)")
    add("--log-mib", type=int, default=1024, metavar="N", help="size of each log (1024)")
    add("--seed", type=int, default=1, metavar="N", help="of the relay's losses (1)")
    add("--build", type=pathlib.Path, default=pathlib.Path(__file__).parent.parent / "build",
        metavar="DIR", help="a build with -Dtests=true (build)")
    add("--dir", default=".", metavar="DIR", help="a folder on the disk to measure (.)")
    add("-j", "--json", action="store_true", help="print one JSON object")
    options = parser.parse_args()
    for name in set(options.scenarios) - set(SCENARIOS):
        parser.error(f"`{name}` is none of {', '.join(SCENARIOS)}")
    if options.rounds < 1 or not 0.1 <= options.seconds <= PATIENCE_S:
        parser.error(f"give --rounds of 1 or more, and --seconds from 0.1 to {PATIENCE_S}")
    return options


def measure(options: argparse.Namespace) -> dict[str, list[float]]:
    setup = Setup(options.build.resolve())
    network.enter()
    with tempfile.TemporaryDirectory(prefix="thole-speed-", dir=options.dir) as folder, \
            contextlib.chdir(folder):
        rows = run_scenarios(setup, options.scenarios or SCENARIOS, rounds=options.rounds,
                             seconds=options.seconds, log_mib=options.log_mib, seed=options.seed)
    if setup.failures:
        raise Failed(setup.failures[0])
    return rows


def main() -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options = parse_arguments()
    os.environ["THOLE_NET"] = "udp"
    try:
        rows = measure(options)
    except (Failed, Unavailable, OSError, KeyboardInterrupt) as error:
        print(f"library_speed: {str(error) or 'interrupted'}", file=sys.stderr)
        return 3 if isinstance(error, OSError) else 1
    if options.json:
        print(json.dumps({"schema": "thole-library-speed-1", "mtu": network_namespace.MTU,
                          "rows": rows}, indent=2))
        return 0
    print(f"3 durable nodes over udp (MTU {network_namespace.MTU}); median (range) of "
          f"{options.rounds} rounds")
    for name, values in rows.items():
        print(f"{name:50}{statistics.median(values):10.2f} ({min(values):.2f}-{max(values):.2f})")
    return 0


if __name__ == "__main__":
    sys.exit(main())
