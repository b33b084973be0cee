#!/usr/bin/env python3
"""A seed of the simulator always gives the same hash.

    repeats.py COUNT SIM          each seed alone, and among the others
    repeats.py COUNT SIM OTHER    in two builds of the simulator
"""
import os
import subprocess
import sys

FIRST = 900


def hashes(sim, first, count):
    done = subprocess.run([sim, "--seeds", f"{first}:{count}", "--hash"], check=True, text=True,
                          stdout=subprocess.PIPE)
    return [line for line in done.stdout.splitlines() if line.startswith("seed ")]


def main():
    count, sim, *other = int(sys.argv[1]), *sys.argv[2:]
    together = hashes(sim, FIRST, count)
    if other:
        assert not os.path.samefile(sim, other[0])
        again = hashes(other[0], FIRST, count)
    else:
        again = [line for seed in range(FIRST, FIRST + count) for line in hashes(sim, seed, 1)]
    if len(together) != count or together != again:
        for one, another in zip(together, again):
            print(one, "|", another)
        print("the same seed gave two hashes")
        return 1
    print(f"{count} seeds gave the same hashes twice")
    return 0


if __name__ == "__main__":
    sys.exit(main())
