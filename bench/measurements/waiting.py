"""Clients that each wait for their own append, on disks that flush, beside another build.

If one flush serves all of them, their p50 is near that of a lone commit. The floor cannot show
that, because it repeats the engine's writes. Both builds get their load from the same program,
bench/speed/many_clients.c, so only the nodes differ. Each turn starts its nodes anew, because a
node that has moved to a common CPU stays there.
"""
import concurrent.futures
import contextlib
import dataclasses
import pathlib
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from .built import MANY_CLIENTS
from .cluster import Cluster
from .flushing_disk import flushing_disk, why_unavailable
from .processes import call, call_json
from .setup import Setup, alternate
from .table import Figure, Goal, Table, gain

LOG_MIB = 64
RECORD_BYTES, IN_FLIGHT = 256, 256
SLOW_FLUSH_MS = 10  # From here on the default timeouts would cause elections.
# By the flush and the number of clients. Those of the rate hold against this version.
P50_GOALS = {(2.0, 4): Goal(high=1.2), (2.0, 16): Goal(high=1.2)}
RATE_GOALS = {(2.0, 64): Goal(low=1.6), (None, 16): Goal(low=1.4)}
GOALS_VERSION = "thole 0.8.0"
UNTOUCHED_GOAL = Goal(low=0.95)


@dataclasses.dataclass(frozen=True)
class Plan:
    flushes_ms: Sequence[float | None] = (2.0, None)  # None: all logs are on the machine's disk.
    clients: Sequence[int] = (1, 4, 16, 64)  # Of each group.
    nodes: int = 3
    groups: int = 1
    rounds: int = 9
    length_s: float = 0.4


class Result(NamedTuple):
    thousand_per_s: float
    p50_us: float
    p99_us: float


def version_of(build: pathlib.Path) -> str:
    return " ".join(call(build / "thole", "version").split()[:2])


@contextlib.contextmanager
def formatted(setup: Setup, plan: Plan, build: pathlib.Path,
              flush_ms: float | None) -> Iterator[Cluster]:
    with contextlib.ExitStack() as stack:
        devices = [] if flush_ms is None else [
            stack.enter_context(flushing_disk(setup.build, LOG_MIB, flush_ms))
            for _ in range(plan.nodes * plan.groups)]
        yield Cluster(build, plan.nodes, log_mib=LOG_MIB, groups=plan.groups, devices=devices,
                      raft=Cluster.raft if (flush_ms or 0) >= SLOW_FLUSH_MS else "")


def run_load(setup: Setup, plan: Plan, cluster: Cluster, clients: int) -> Result:
    """The sum of the groups' rates, and the latencies of the slowest group."""
    def load(group: int) -> Any:
        return call_json(setup.build / MANY_CLIENTS, "--group", group, cluster.config,
                         round(setup.seconds(plan.length_s) * 1000), "wait", clients)
    with concurrent.futures.ThreadPoolExecutor(plan.groups) as pool:
        groups = list(pool.map(load, range(plan.groups)))
    return Result(sum(group["per_s"] for group in groups) / 1e3,
                  *(max(group[key] for group in groups) / 1e3 for key in ("p50_ns", "p99_ns")))


def run_rounds(setup: Setup, plan: Plan, flush_ms: float | None) -> list[list[dict[int, Result]]]:
    """For this build, and then for the other one: each round's results by the number of clients."""
    def turn(number: int) -> dict[int, Result]:
        with clusters[number].serving():
            return {count: run_load(setup, plan, clusters[number], count) for count in plan.clients}
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(formatted(setup, plan, build, flush_ms))
                    for build in (setup.build, setup.other_build) if build is not None]
        found = alternate(setup.rounds(plan.rounds), range(len(clusters)), turn)
    return list(found.values())


def column(rounds: list[dict[int, Result]], clients: int, name: str) -> list[float]:
    return [getattr(found[clients], name) for found in rounds]


def compare_builds(setup: Setup, plan: Plan) -> Table:
    table = Table(["disks", "clients", "thousand records/s", "p50, us", "p50 / a lone commit's",
                   "p99, us"], notes=[setup.describe_rounds(plan.rounds, plan.length_s)])
    other_version = None if setup.other_build is None else version_of(setup.other_build)
    if other_version is not None:
        table.headings = [*table.headings, "other build: thousand records/s", "its p50, us",
                          "its p99, us", "rate / its rate"]
        table.notes.append(f"The other build, from `--against`, is {other_version}.")
    for flush_ms in plan.flushes_ms:
        why_not = why_unavailable() if setup.is_root else "disks with a slow flush need root"
        if flush_ms is not None and why_not is not None:
            setup.left_out.append(why_not)
            continue
        own, *others = run_rounds(setup, plan, flush_ms)
        for count in plan.clients:
            rates, p50, p99 = (column(own, count, name) for name in Result._fields)
            cells: list[str | Figure] = [
                "one for all logs" if flush_ms is None else f"one each, flush of {flush_ms:g} ms",
                f"{count:,}", Figure(rates), Figure(p50, spread="none"),
                gain(p50, column(own, 1, "p50_us"), P50_GOALS.get((flush_ms or 0, count)))
                if count != 1 and 1 in plan.clients else "", Figure(p99, spread="none")]
            for other in others:
                goal = RATE_GOALS.get((flush_ms, count)) if other_version == GOALS_VERSION else None
                cells += [Figure(column(other, count, name), spread="none")
                          for name in Result._fields]
                cells.append(gain(rates, column(other, count, "thousand_per_s"), goal))
            table.add(*cells)
    return table


def compare_memory(setup: Setup, plan: Plan) -> Figure:
    """The rate of a client that takes memory when it needs it, against one that touches it."""
    def turn(is_touched: bool) -> float:
        found = cluster.load(setup.seconds(plan.length_s), "wait", ",".join(map(str, pids)),
                             RECORD_BYTES, IN_FLIGHT, touches_memory=is_touched)
        return float(found["records"] / found["ns"])
    with formatted(setup, plan, setup.build, None) as cluster, cluster.serving() as pids:
        # A turn needs no start, so more rounds are cheap.
        untouched, touched = alternate(setup.rounds(2 * plan.rounds), [False, True], turn).values()
    return gain(untouched, touched, UNTOUCHED_GOAL)


def measure(setup: Setup) -> Table:
    table = compare_builds(setup, Plan())
    table.add_note(f"For one client with {IN_FLIGHT} records in flight, the rate without "
                   "`touch_memory` / the rate with it is {}.", compare_memory(setup, Plan()))
    return table
