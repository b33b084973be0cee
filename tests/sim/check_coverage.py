#!/usr/bin/env python3
"""The simulator runs enough of the public library, and sim_coverage.py notices if it does not."""
import pathlib
import re
import subprocess
import sys

COMMAND = pathlib.Path(__file__).resolve().parents[1] / "sim_coverage.py"


def measure(*flags):
    """The exit code, and the library's share of lines."""
    done = subprocess.run([sys.executable, COMMAND, *flags], check=False, stdout=subprocess.PIPE,
                          text=True)
    print(done.stdout, flush=True)
    found = re.search(r"needing no kernel +(\d+) of +(\d+)", done.stdout)
    assert found, "the command prints no figure for the library"
    return done.returncode, int(found[1]) / int(found[2])


def main():
    code, share = measure()
    assert code == 0 and share >= 0.85, f"exit code {code} with a share of {share:.3f}"
    # One seed never reaches that share, unless the counters of the last run have remained.
    code, share = measure("--seeds", "1:1")
    assert code == 1 and share < 0.85, f"one seed gives the exit code {code} and {share:.3f}"


if __name__ == "__main__":
    main()
