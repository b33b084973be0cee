#!/usr/bin/env python3
"""Print which share of the shipped lines and branches the simulator runs, for each layer.

The command builds the simulator with gcov's counters in build-coverage/, and runs it on all CPUs.
The exit code is 1 if a seed fails, or if the simulator runs less than 85 % of those lines of the
public library that need no kernel.
"""
import argparse
import dataclasses
import fnmatch
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterable, Iterator
from typing import Any

from runner import CPUS, ROOT, builds, parts

BUILD = parts.Build("coverage", "build-coverage", "gcc", options=(
    "-Db_coverage=true", "-Doptimization=1", "-Ddebug=false"))
SIM = "tests/sim"
LIBRARY = "public library"
LIBRARY_PERCENT_MIN = 85

# A file belongs to the first layer that names it.
LAYERS = {
    "raft": ["engine/raft/*"],
    "log": ["engine/log/*"],
    "replica": ["engine/replica/*"],
    "wire": ["engine/wire/*"],
    "seal": ["engine/seal/*"],
    "wal": ["storage/wal/*"],
    "recovery": ["storage/recovery/*"],
    "protocol": ["engine/client/protocol/*"],
    "writer": ["engine/client/writer/*"],
    "reader": ["engine/client/reader/*"],
    "lock": ["engine/client/lock/*"],
    LIBRARY: ["engine/client/thole*", "engine/client/wakeup*"],
}

# The functions of the library that do not count, because the simulator has no model of what they
# get from the kernel. tests/sim/library/process.c models the socket, the sleeps and the rest.
NEEDS_KERNEL = {
    # Loading libthole-dpdk.
    "engine/client/thole_net.c": ["has_static_dpdk", "load_library", "open_with_library"],
    # Polling a DPDK device.
    "engine/client/thole_wait.c": ["poll_device", "wait_for_device"],
    # The working directory, for a key file.
    "engine/client/thole_keys.c": ["make_path_absolute"],
    # The name server.
    "engine/client/thole_hosts.c": ["thole_lookup_run"],
}


@dataclasses.dataclass
class Line:
    function: str
    ran: bool = False
    branches: dict[int, bool] = dataclasses.field(default_factory=dict)


Lines = dict[tuple[str, int], Line]  # By file and number.


def merge(reports: Iterable[dict[str, Any]]) -> Lines:
    """Combine gcov's reports. Several objects may contain a line, and one run of it is enough."""
    lines: Lines = {}
    for report in reports:
        for file in report["files"]:
            path = os.path.join(report["current_working_directory"], file["file"])
            path = os.path.relpath(os.path.realpath(path), os.path.realpath(ROOT))
            for found in file["lines"]:
                line = lines.setdefault((path, found["line_number"]),
                                        Line(found.get("function_name", "")))
                line.ran |= found["count"] > 0
                for number, branch in enumerate(found["branches"]):
                    line.branches[number] = line.branches.get(number, False) or branch["count"] > 0
    return lines


def layer_of(path: str) -> str | None:
    return next((layer for layer, patterns in LAYERS.items()
                 if any(fnmatch.fnmatch(path, pattern) for pattern in patterns)), None)


def without_kernel(lines: Lines) -> Lines:
    """The lines that count. A name in NEEDS_KERNEL that matches no function is an error."""
    listed = {(path, name) for path, names in NEEDS_KERNEL.items() for name in names}
    stale = listed - {(path, line.function) for (path, _), line in lines.items()}
    if stale:
        sys.exit(f"sim_coverage: NEEDS_KERNEL names functions that do not exist: {sorted(stale)}")
    return {key: line for key, line in lines.items() if (key[0], line.function) not in listed}


def of_layer(lines: Lines, layer: str) -> Lines:
    paths = {path for path in {path for path, _ in lines} if layer_of(path) == layer}
    if not paths:
        sys.exit(f"sim_coverage: the build has no file of the layer `{layer}`")
    return {key: line for key, line in lines.items() if key[0] in paths}


def share(flags: list[bool]) -> str:
    return f"{sum(flags):6} of {len(flags):5} {sum(flags) * 1000 // max(len(flags), 1) / 10:5} %"


def row(name: str, lines: Lines) -> str:
    branches = [ran for line in lines.values() for ran in line.branches.values()]
    return f"{name:30}{share([line.ran for line in lines.values()])}  {share(branches)}"


def print_missing(lines: Lines) -> None:
    for (path, number), line in sorted(lines.items()):
        if not line.ran:
            print(f"{path}:{number}: {line.function}")


def judge(lines: Lines) -> int:
    """Print the table, and return the exit code."""
    print(f"{'layer':30}{'lines':>23}  {'branches':>23}")
    for layer in LAYERS:
        print(row(layer, of_layer(lines, layer)))
    counted = without_kernel(of_layer(lines, LIBRARY))
    print(row("  of it, needing no kernel", counted))
    if sum(line.ran for line in counted.values()) * 100 >= LIBRARY_PERCENT_MIN * len(counted):
        return 0
    print(f"sim_coverage: the simulator must run {LIBRARY_PERCENT_MIN} % of the library's lines "
          f"that need no kernel. --missing '{LIBRARY}' lists the others", file=sys.stderr)
    return 1


def read_reports() -> Iterator[dict[str, Any]]:
    """An object that the simulator does not link has no counters, so its lines count as not run."""
    notes = sorted(str(path) for path in pathlib.Path(BUILD.path).rglob("*.gcno"))
    done = subprocess.run(["gcov", "--json-format", "--stdout", "--branch-probabilities", *notes],
                          cwd=BUILD.path, check=True, capture_output=True, text=True)
    return (json.loads(report) for report in done.stdout.splitlines() if report)


def run_seeds(first: int, count: int) -> bool:
    """Returns whether all seeds have passed. The processes add their counters to the same files."""
    for counters in pathlib.Path(BUILD.path).rglob("*.gcda"):
        counters.unlink()
    ends = [first + count * i // CPUS for i in range(CPUS + 1)]
    runs = [subprocess.Popen([os.path.join(BUILD.path, SIM), "--seeds", f"{begin}:{end - begin}"],
                             stdout=subprocess.DEVNULL)
            for begin, end in zip(ends, ends[1:]) if end > begin]
    return all([run.wait() == 0 for run in runs])


def seed_range(text: str) -> tuple[int, int]:
    first, count = text.split(":")
    return int(first), int(count)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=seed_range, default="1:300", metavar="FIRST:COUNT",
                        help="the seeds, which run without flags (default: %(default)s)")
    parser.add_argument("--missing", choices=LAYERS, metavar="LAYER",
                        help="also list the lines of this layer that never ran")
    options = parser.parse_args()
    if subprocess.run(builds.build_command(BUILD, [SIM]), check=False,
                      stdout=sys.stderr).returncode != 0:
        sys.exit("sim_coverage: the build failed. `tests/run.sh --build` installs its packages")
    has_passed = run_seeds(*options.seeds)
    lines = merge(read_reports())
    if options.missing:
        print_missing(of_layer(lines, options.missing))
    return max(judge(lines), 0 if has_passed else 1)


if __name__ == "__main__":
    sys.exit(main())
