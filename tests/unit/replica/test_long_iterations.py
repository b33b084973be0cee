"""With the most sessions that a cluster allows, no iteration of a replica exceeds a budget of
instructions.

Counting is too slow for all iterations. So CPU times select the longest ones of each phase,
and only their instructions are judged.
"""
import json
import os
import subprocess

import harness

PROGRAM = os.path.join(harness.BUILD, "tests", "unit", "long_iterations")
# About 16 for each session, so an iteration may scan the sessions, but not save or rebuild them.
# With gcc 12, restating them needs up to 215,000, and a record of 60 KB about 70,000.
BUDGET = 300000
# cmocka prints a failure outside a case only if it aborts. The trap flag counts each byte of
# `rep movsb`, so glibc must copy with vectors.
ENVIRONMENT = {**os.environ, "CMOCKA_TEST_ABORT": "1", "GLIBC_TUNABLES": ":".join(
    f"glibc.cpu.x86_rep_{kind}_threshold=99999999" for kind in ("movsb", "stosb"))}


class Iterations(harness.Case):
    def test_no_iteration_is_long_with_the_most_sessions(self):
        phases = json.loads(subprocess.check_output([PROGRAM, "time", "2"], env=ENVIRONMENT))
        numbers = sorted(number for phase in phases.values() for number in phase["numbers"])
        lines = subprocess.check_output([PROGRAM, "count", *map(str, numbers)], env=ENVIRONMENT)
        counts = dict(zip(numbers, map(int, lines.split()), strict=True))
        most = {name: max(map(counts.get, phase["numbers"])) for name, phase in phases.items()}
        for name, count in most.items():
            print(f"{name:24}{count:10,} instructions{phases[name]['longest_ns'] / 1e3:8.1f} us")
            with self.subTest(name):
                self.assertIn(count, range(1, BUDGET))


if __name__ == "__main__":
    harness.main()
