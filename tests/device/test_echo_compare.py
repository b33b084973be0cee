#!/usr/bin/env python3
"""The echo of `thole floor net` beside dpdk-testpmd's over one AF_XDP veth pair, in turn: the nic
code of a node costs at most 1.3 x as much. bench/echo_compare.py measures; 77 where it cannot.

Some hosts change the speed of both by a third every few seconds. So the test judges the ratios of
neighbouring slices, and not the ratio of two medians that may come from different speeds.
"""
import json
import os
import subprocess
import sys

REPOSITORY = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def main():
    done = subprocess.run(
        [sys.executable, os.path.join(REPOSITORY, "bench", "echo_compare.py"), "--thole",
         sys.argv[1], "--rounds", "15", "--slice", "200", "--json"],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
        check=False)
    if done.returncode == 3:
        print(f"skipped: {done.stderr.strip()}", file=sys.stderr)
        return 77
    print(done.stdout + done.stderr)
    found = json.loads(done.stdout)
    for name in ["testpmd", "node"]:
        assert found[name]["echoes"] > 0, found
    assert found["passes"] is (found["ratio_p50"] <= found["ratio_max"]), found
    assert done.returncode == (0 if found["passes"] else 1), found
    assert found["ratio_p50_by_round"]["median"] <= 1.3, found
    return 0


if __name__ == "__main__":
    sys.exit(main())
