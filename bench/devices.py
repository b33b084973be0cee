#!/usr/bin/env python3
"""devices.py: what each device costs, measured in one run.

Usage: bench/devices.py [--thole PATH] [--repeats 3] [--duration 2s] [--dir DIR] [--json]

For each device: echoes of 64 B (`thole floor net`, one and 32 under way, server and client spinning
on CPUs 1 and 0), and commits at depth one beside the floor over the same device (`thole bench run
--local 3 --closed`), each repeated in turn, the median and the spread of the repetitions printed. A
pair of vhost and virtio_user has two ends and no segment, and so no cluster: its echo alone. What
needs root is left out without it, and said. Virtual cards stand in namespaces that end with the
commands; nothing is left behind. `bench/figures ports` runs the same measurements.
"""
import argparse
import contextlib
import json
import os
import statistics
import sys
import tempfile

from measurements.peers_programs import BUILD, Unavailable
from measurements.ports import VHOST, commit_flags, echo
from measurements.processes import Failed, call, call_json

DEVICES = [  # As the user writes it, what it needs, root or not.
    ("ring", "nothing; one process", False),
    ("udp", "nothing; loopback here", False),
    ("af_packet", "a user namespace", False),
    ("af_xdp", "root", True),
]


def commit_of(options, net):
    return call_json(options.thole, "bench", "run", *commit_flags(net).split(), "--duration",
                     options.duration, "--json", good=(0, 1))


class Row:
    """One device: what its repetitions found."""

    def __init__(self, name, needs):
        self.name = name
        self.needs = needs
        self.values = {}
        self.copies = None
        self.invalid = 0
        self.floor_valid = True

    def add(self, key, value):
        self.values.setdefault(key, []).append(value)

    def add_echo(self, found):
        port = found["net"]
        self.copies = port["copies_per_payload_byte"]
        for row in port["rows"]:
            if row["depth"] == 1:
                self.add("echo_p50", row["latency_ns"]["p50"])
                self.add("echo_p99", row["latency_ns"]["p99"])
            else:
                self.add("frames_per_s", row["frames_per_s"])

    def add_commit(self, found):
        self.invalid += not found["valid"]
        self.floor_valid &= found["floor_valid"] is not False
        for at in ("p50", "p99"):
            self.add(f"commit_{at}", found["latency_ns"]["response"][at])
            self.add(f"floor_{at}", found["floors_ns"][f"commit_{at}"])

    def known(self, key):
        return [value for value in self.values.get(key, []) if value is not None]

    def cell(self, key, scale, digits):
        """Median, and lowest to highest."""
        found = [value / scale for value in self.known(key)]
        if not found:
            return "-"
        return (f"{statistics.median(found):.{digits}f} "
                f"({min(found):.{digits}f}..{max(found):.{digits}f})")

    def commit_cell(self, at):
        found, floor = self.known(f"commit_{at}"), self.known(f"floor_{at}")
        if not found or not floor:
            return "-"
        if not self.floor_valid:
            return f"{self.cell(f'commit_{at}', 1e3, 0)}; the floor is not valid"
        ratio = statistics.median(found) / statistics.median(floor)
        return (f"{self.cell(f'commit_{at}', 1e3, 0)} / {self.cell(f'floor_{at}', 1e3, 0)} = "
                f"{ratio:.2f}")

    def copies_cell(self):
        if self.copies is None:
            return "-"
        return " + ".join(str(self.copies[part]) for part in ("program", "driver", "kernel"))

    def markdown(self):
        return (f"| `{self.name}` | {self.needs} | {self.cell('echo_p50', 1e3, 2)} | "
                f"{self.cell('frames_per_s', 1e3, 0)} | {self.commit_cell('p50')} | "
                f"{self.commit_cell('p99')} | {self.copies_cell()} |")


HEAD = """\
| device | needs | echo, us | thousand frames/s | commit / floor p50, us | p99, us | copies |
|---|---|---|---|---|---|---|"""


def measure(options):
    rows = []
    left_out = []
    for name, needs, root in DEVICES:
        if root and os.geteuid() != 0:
            left_out.append(f"{name} needs root")
        else:
            rows.append(Row(name, needs))
    pair = Row(VHOST, "two processes, shared memory")
    env = None
    for _ in range(options.repeats):
        for row in rows:
            found = echo(options.thole, row.name, options.duration)
            env = found["env"]
            row.add_echo(found)
            row.add_commit(commit_of(options, row.name))
        pair.add_echo(echo(options.thole, VHOST, options.duration))
    return rows + [pair], env, left_out


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--thole", type=os.path.abspath, default=str(BUILD / "thole"))
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--duration", default="2s", help="of each measurement")
    parser.add_argument("--dir", default=".", help="on whose filesystem the logs lie")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    load = os.getloadavg()[0]
    try:
        with tempfile.TemporaryDirectory(prefix="thole-devices-", dir=options.dir) as folder, \
                contextlib.chdir(folder):
            rows, env, left_out = measure(options)
    except (Failed, Unavailable, OSError) as why:
        print(f"devices: {why}", file=sys.stderr)
        return 3
    if options.json:
        print(json.dumps({"schema": "thole-devices-1", "env": env, "load_average": load, "rows": [
            {"device": row.name, "copies": row.copies, "invalid": row.invalid, **row.values}
            for row in rows], "left_out": left_out}, indent=2))
        return 0
    version = call(options.thole, "version").splitlines()[0]
    print(f"{version}; {env['cpu']}, {env['cpus']} CPUs, kernel {env['kernel']}; load "
          f"average before: {load:.1f}.\nEcho of 64 B, p50, and frames a second with 32 under way; "
          f"commits at depth one, three replicas,\n{options.repeats} repetitions of "
          f"{options.duration} in turn: median (lowest..highest). Copies of a payload byte on its "
          f"way: by\nthole + by the driver + by the kernel.\n\n{HEAD}")
    for row in rows:
        print(row.markdown())
    for row in rows:
        if row.invalid:
            print(f"\n{row.name}: {row.invalid} of {options.repeats} runs were invalid")
    for why in left_out:
        print(f"\nleft out: {why}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
