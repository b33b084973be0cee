#!/usr/bin/env python3
"""Run the simulator with seeds that follow from the commit.

    long_run.py NAME COUNT SIM [FLAG]...

So each commit explores other histories, and a second run of one commit repeats the first. Runs of
different names get different seeds. Outside of a git checkout the simulator's bytes choose them.
"""
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

SEED_BYTES = 6  # The simulator multiplies a seed by 64.


def origin(sim):
    """What the seeds follow from: its name and its bytes."""
    root = pathlib.Path(__file__).resolve().parents[2]
    if not (root / ".git").exists() or shutil.which("git") is None:
        return "the simulator's bytes", pathlib.Path(sim).read_bytes()
    commit = subprocess.check_output(["git", "--git-dir", root / ".git", "rev-parse", "HEAD"])
    return f"commit {commit.decode().strip()}", commit


def main():
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    name, count, sim, *flags = sys.argv[1:]
    source, material = origin(sim)
    first = int.from_bytes(hashlib.sha256(name.encode() + material).digest()[:SEED_BYTES], "big")
    command = [os.path.abspath(sim), "--seeds", f"{first}:{count}", *flags]
    print(f"from {source}: {' '.join(command)}", flush=True)
    os.execv(command[0], command)


if __name__ == "__main__":
    main()
