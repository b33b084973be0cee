"""Tests of commands that need no running cluster: short loads in one process, and single logs.

A load ends after a time, and a slow host does little in it. So a test that needs work to be done
takes its durations from longer_and_longer(), and accepts a run that is invalid for being late.
"""
import os
import re
import shutil
import struct
import subprocess

from harness import Case, crc32c, free_ports, longer_and_longer, thole
from harness.disks.logfile import PAGE, SUPERBLOCKS

SMALL = ["--duration", "100ms", "--warmup", "0s", "--log-size", "16MiB", "--seed", "7"]
QUICK = [*SMALL, "--no-floor"]  # The floor spins for more than half a second.
# The reasons for an invalid run that a slow host explains.
LATE = re.compile("of the scheduled sends|the sender's own delay|of a closed loop were not answered"
                  "|no record was acknowledged|the backlog grows|before they were verified"
                  "|the leader changed")


def assert_report_at_worst_late(case, report):
    """For the text of a durable run. Returns the exit code that its verdict demands."""
    case.assertRegex(report, r"[1-9]\d* acknowledged.*, 0 lost, 0 doubled, 0 out of order, 0 dam")
    verdict, = re.findall(r"(?m)^RESULT: (.*)", report)
    for reason in verdict.split("; ") if verdict != "VALID" else []:
        case.assertRegex(reason, LATE)
    return int(verdict != "VALID")


def assert_searches_at_worst_late(case, process, sweep, capacity_per_s):
    """Below the system's capacity, only a run that was late may miss the objective."""
    for search in sweep["searches"]:
        runs = [run for point in sweep["points"] for run in point["runs"]
                if point["size_bytes"] == search["size_bytes"]
                and point["rate_per_s"] < capacity_per_s]
        case.assertGreater(sum(run["result"]["counts"]["acked"] for run in runs), 0)
        missed = [run for run in runs if not run["meets_objective"]]
        for run in missed:
            reasons = run["result"]["invalid_reasons"]
            case.assertTrue(reasons, run["missed_why"])
            for reason in reasons:
                case.assertRegex(reason, LATE)
        case.assertTrue(search["highest_rate_per_s"] or missed, search)
    rates = [search["highest_rate_per_s"] for search in sweep["searches"]]
    case.assert_exit(process, int(None in rates))


def is_optimized_at_link_time(program):
    """meson.build has gcc record the language of such code, and clang the sizes of its stacks."""
    said = subprocess.run(["readelf", "--sections", "--string-dump=.GCC.command.line", program],
                          text=True, capture_output=True, check=True).stdout
    return "GNU GIMPLE" in said or ".stack_sizes" in said


class CommandCase(Case):
    expected_reasons = LATE  # For an invalid run.

    def setUp(self):
        super().setUp()
        self.ports = []

    def assert_at_worst_late(self, process, result):
        """A slow host may make a run invalid. It may not make it lose anything."""
        self.assert_exit(process, 0 if result["valid"] else 1)
        self.assertIs(result["valid"], not result["invalid_reasons"])
        for reason in result["invalid_reasons"]:
            self.assertRegex(reason, self.expected_reasons)

    def run_json(self, *arguments, **more):
        """The result of one run of a load."""
        process = thole(*arguments, "--json", cwd=self.folder, **more)
        self.assertIn(process.returncode, [0, 1], process.stderr)
        result = self.object_of(process)
        self.assert_at_worst_late(process, result)
        return result

    def run_until(self, enough, *arguments, first_ms=100, keeps=None, **more):
        """The result of the first run that has done `enough`, and whose logs stay in `keeps`."""
        for duration in longer_and_longer(first_ms):
            result = self.run_json(*arguments, *duration, *(["--dir", keeps] if keeps else []),
                                   **more)
            if enough(result):
                return result
            if keeps:
                shutil.rmtree(keeps)

    def demo_logs(self, entries, **more):
        """The folder of three logs with at least this many entries, of one record each."""
        kept = self.path("kept")
        self.run_until(lambda result: result["counts"]["acked"] >= entries, "demo", *QUICK,
                       "--rate", "max", "--outstanding", "1", keeps=kept, **more)
        return kept

    def configuration(self, nodes=1, size="8MiB", segment="1MiB"):
        """A configuration file, with the ports of `self.ports`; returns its path."""
        self.ports += free_ports(nodes - len(self.ports))
        path = self.path("cluster.ini")
        with open(path, "w", encoding="ascii") as out:
            out.write("[cluster]\nid = 9f3c0a4e5b6d7788\n")
            for node, port in enumerate(self.ports[:nodes], 1):
                out.write(f"[node {node}]\naddress = 127.0.0.1:{port}\ndata = n{node}\n")
            out.write(f"[storage]\nsegment = {segment}\nsize = {size}\n")
        return path

    def formatted(self, size="8MiB"):
        """A fresh log of node 1; returns its folder."""
        process = thole("format", "-c", self.configuration(size=size), "--node", "1")
        self.assert_exit(process, 0)
        return self.path("n1")

    def rewrite_superblocks(self, log, change):
        """Let `change` edit every superblock page, and mend its CRC."""
        with open(log, "r+b") as file:
            for offset in SUPERBLOCKS:
                file.seek(offset)
                page = bytearray(file.read(PAGE))
                change(page)
                page[-4:] = struct.pack("<I", crc32c(page[:-4]))
                file.seek(offset)
                file.write(page)
            os.fsync(file.fileno())
