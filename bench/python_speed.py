#!/usr/bin/env python3
"""Measure appends of 64 bytes from the Python package to a running cluster.

A round runs each load once. The table has the median and the range of all rounds.
`bench/figures python` runs the same loads on a node of its own.
"""
import argparse
import json
import statistics


def spread(values: list[float], digits: int) -> str:
    return (f"{statistics.median(values):,.{digits}f} "
            f"({min(values):,.{digits}f} to {max(values):,.{digits}f})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("config", help="of a cluster with a retention")
    parser.add_argument("--rounds", type=int, default=5, choices=range(1, 100), metavar="N")
    parser.add_argument("--no-gc", action="store_true", help="without Python's cycle collector")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    try:
        from measurements.python_loads import run_loads
    except ImportError as error:
        parser.exit(1, f"{parser.prog}: {error}. Install the package: see docs/coding/python.md\n")
    found = run_loads(options.config, options.rounds, collects=not options.no_gc)
    rates, cpu_us = found["records_per_s"], found["cpu_us"]
    if options.json:
        print(json.dumps(found))
        return
    for name in rates:
        print(f"{name:12}{spread(rates[name], 0):>32} records/s"
              f"{spread(cpu_us[name], 1):>26} us of CPU each")


if __name__ == "__main__":
    main()
