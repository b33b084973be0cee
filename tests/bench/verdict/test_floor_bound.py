"""Every kind of load has a floor, and a ratio to it unless the system beats it.
`bench/figures floor` measures whether the floor is a lower bound."""
import harness
from harness.commands import SMALL, CommandCase

RATIO_MIN = 0.95


def ratio_of(found):
    response_ns, floor_ns = found["latency_ns"]["response"]["p50"], found["floors_ns"]["commit_p50"]
    return response_ns and floor_ns and response_ns / floor_ns


class Bound(CommandCase):
    def check(self, place):
        for durability, outstanding in ("memory", "1"), ("dsync", "4096"):
            found = self.run_until(ratio_of, "bench", "run", place, *SMALL, "--closed", "--clients",
                                   outstanding, "--durability", durability, first_ms=300)
            if ratio_of(found) < RATIO_MIN:  # The medians outside pauses can also refute it.
                self.assertIs(found["floor_valid"], False)
            self.assertIs(found["ratio_to_floor"]["p50"] is not None, found["floor_valid"])

    def test_the_verdict_on_the_floor_follows_from_the_medians_in_one_process(self):
        self.check("--local=3")

    def test_the_verdict_on_the_floor_follows_from_the_medians_between_processes(self):
        self.check("--processes")


if __name__ == "__main__":
    harness.main()
