#!/usr/bin/env python3
"""Each write that the disk's floor counts reaches the disk. `bench/figures fio` compares its speed.
usage: test_floor_disk.py THOLE FLOOR_PROBE
"""
import json
import os
import resource
import subprocess
import sys

import harness


def written_bytes(who):
    return resource.getrusage(who).ru_oublock * 512


@harness.part("measure")
class Floor(harness.Case):
    def compare(self, depth, size):
        """The file is so small that a page cache would merge the writes."""
        with open(self.path("floor"), "wb") as file:
            file.write(bytes(1 << 20))
            os.fsync(file.fileno())
        if written_bytes(resource.RUSAGE_SELF) == 0:
            self.skipTest("the kernel counts no writes of this filesystem")
        before = written_bytes(resource.RUSAGE_CHILDREN)
        found = json.loads(
            subprocess.check_output([PROBE, file.name, str(depth), str(size), "0.3"]))
        self.assertGreater(found["writes"], 0)
        self.assertGreaterEqual(written_bytes(resource.RUSAGE_CHILDREN) - before,
                                found["writes"] * size)

    def test_one_page_at_a_time_reaches_the_disk(self):
        self.compare(depth=1, size=4096)

    def test_four_large_writes_in_flight_reach_the_disk(self):
        self.compare(depth=4, size=65536)


if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[2].startswith("-"):
        sys.exit("usage: test_floor_disk.py THOLE FLOOR_PROBE")
    PROBE = os.path.abspath(sys.argv.pop(2))
    harness.main()
