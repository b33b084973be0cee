"""What a comparison gets: the programs, the length of its measurement, and runs of `thole bench`.

Its working directory is an empty folder, and it has a network namespace of its own.
"""
import dataclasses
import os
import pathlib
import sys
from collections.abc import Callable, Iterable, Sequence
from typing import TypeVar

from .built import LIBRARY
from .peers_programs import REPOSITORY, Unavailable
from .peers_table import Json
from .processes import call_json

P50, P99, RATE = "latency_ns.response.p50", "latency_ns.response.p99", "achieved_per_s"
FLOOR = "floors_ns.commit_p50"
QUICK_S = 0.3

Key = TypeVar("Key")
Value = TypeVar("Value")


@dataclasses.dataclass
class Setup:
    build: pathlib.Path
    is_quick: bool = False
    is_root: bool = os.geteuid() == 0  # Before a user namespace makes every user look like root.
    other_build: pathlib.Path | None = None  # For a comparison of two builds.
    servers: dict[str, str] = dataclasses.field(default_factory=dict)  # Of other systems.
    failures: list[str] = dataclasses.field(default_factory=list)
    left_out: list[str] = dataclasses.field(default_factory=list)

    @property
    def thole(self) -> pathlib.Path:
        return self.build / "thole"

    def rounds(self, count: int = 5) -> int:
        return 1 if self.is_quick else count

    def seconds(self, length_s: float) -> float:
        return min(length_s, QUICK_S) if self.is_quick else length_s

    def describe_rounds(self, count: int, length_s: float) -> str:
        rounds = "is one round" if self.is_quick else f"are {count} rounds"
        return f"There {rounds}, with {self.seconds(length_s):g} s for each load."

    def permitted(self, rows: Iterable[str]) -> list[str]:
        """Leave out the rows on AF_XDP unless the user is root."""
        names = list(rows)
        refused = [name for name in names if "af_xdp" in name and not self.is_root]
        self.left_out += [f"{name} needs root" for name in refused]
        return [name for name in names if name not in refused]

    def bench(self, length_s: float, flags: str, *more: object, before: Sequence[object] = (),
              may_overload: bool = False) -> Json:
        """The result of `thole bench run`. An invalid run fails the comparison, which goes on."""
        result: Json = call_json(*before, self.thole, "bench", "run", "--json", "--warmup=200ms",
                                 f"--duration={round(self.seconds(length_s) * 1000)}ms",
                                 *flags.split(), *more, good=(0, 1))
        if not result["valid"] and not (may_overload and is_unharmed(result)):
            self.failures.append(f"a run with `{flags}` is invalid: " +
                                 "; ".join(result["invalid_reasons"]))
        return result

    def select_python_package(self) -> None:
        """Let `import thole` find the package of this tree and the library of this build."""
        os.environ["THOLE_LIBRARY"] = str(self.build / LIBRARY)
        sys.path.insert(0, str(REPOSITORY / "engine/python"))


def is_unharmed(result: Json) -> bool:
    """The logs that other processes keep in memory cannot be verified."""
    if result["verify"] is None:
        return not (result["durable"] or result["ended_early"] or result["elections"])
    return not any(result["verify"][fate]
                   for fate in ("lost", "duplicated", "out_of_order", "damaged"))


def has_floor(result: Json | None) -> bool:
    return bool(result and result["floors_ns"] and result["floor_valid"] is not False)


def alternate(rounds: int, keys: Iterable[Key],
              turn: Callable[[Key], Value]) -> dict[Key, list[Value]]:
    """Each key has one turn in a round. The order reverses and rotates, to favour no key."""
    order = list(keys)
    found: dict[Key, list[Value]] = {key: [] for key in order}
    for number in range(rounds):
        shift = number // 2 % len(order)
        for key in (order[shift:] + order[:shift])[::-1 if number % 2 else 1]:
            found[key].append(turn(key))
    return found


def two_cpus() -> list[int]:
    cpus = sorted(os.sched_getaffinity(0))
    if len(cpus) < 2:
        raise Unavailable("two CPUs are needed")
    return cpus[:2]
