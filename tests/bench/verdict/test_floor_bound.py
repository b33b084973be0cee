"""The floor is a lower bound: thole's median is at least 0.95 of it, at every load.

It needs a quiet machine. Nodes in processes get the MTU of Ethernet. A ratio near the limit is
measured again, and the median decides. The test prints all ratios.
"""
import itertools
import statistics
import sys

import harness
from harness import thole

RATIO_MIN = 0.95
RATIO_CLEAR = 1.05  # One such run suffices.
ETHERNET = harness.Place(["unshare", "--map-root-user", "--net", "sh", "-c",
                          'ip link set lo mtu 1500 up && exec "$@"', "sh"])


@harness.alone
class Bound(harness.Case):
    def ratio(self, place: str, durability: str, outstanding: int) -> float:
        size = "32MiB" if durability == "memory" else "256MiB" if outstanding > 1 else "64MiB"
        done = thole("bench", "run", place, "--closed", "--clients", str(outstanding),
                     "--durability", durability, "--log-size", size, "--duration", "500ms",
                     "--warmup", "200ms", "--json", cwd=self.folder, place=ETHERNET)
        self.assertTrue(done.stdout, done.stderr)
        found = self.object_of(done)
        ratio: float = found["latency_ns"]["response"]["p50"] / found["floors_ns"]["commit_p50"]
        if ratio < RATIO_MIN:
            self.assertEqual((found["floor_valid"], found["ratio_to_floor"]["p50"]), (False, None))
        return ratio

    def test_no_median_is_below_the_floor(self) -> None:
        harness.need_programs("unshare", "ip")
        for load in itertools.product(["--local=3", "--processes"], ["memory", "dsync"],
                                      [1, 64, 256, 4096]):
            ratios = [self.ratio(*load)]
            if ratios[0] < RATIO_CLEAR:
                ratios += [self.ratio(*load) for _ in range(2)]
            if statistics.median(ratios) < RATIO_MIN:
                ratios += [self.ratio(*load) for _ in range(2)]
            print(*load, *(f"{ratio:.2f}" for ratio in ratios), file=sys.stderr)
            with self.subTest(load):
                self.assertGreaterEqual(statistics.median(ratios), RATIO_MIN, ratios)


if __name__ == "__main__":
    harness.main()
