"""thole beside other systems. Each table is one run of bench/peers."""
import json
import math
import pathlib
from collections.abc import Sequence
from typing import Any, NamedTuple

from .commands import result_of
from .peers_table import Json, describe_load, notes_on_frames, notes_on_moves, servers_cpus
from .setup import FLOOR, P50, P99, RATE, Setup, has_floor
from .table import Figure, Goal, Table, gain, numbers

SERVERS_CPU = "cost_per_record.servers_cpu_ns"
WARM_UP_S = 0.5
SMALL_LOGS = "thole:--log-size 256MiB"  # Formatting the default size would take most of the time.
RATE_GOALS = {("16 writers", "libraft"): Goal(low=1.8), ("64 writers", "libraft"): Goal(low=1.5),
              ("1000 writers", "libraft"): Goal(low=1.2)}
CPU_GOALS = {"200/s": Goal(high=0.25), "1000/s": Goal(high=0.6)}
P99_GOALS = {("1000/s", "libraft"): Goal(high=1.2)}
EARLY_P50_GOALS = {("1 client", "redis"): Goal(high=1)}


class Plan(NamedTuple):
    systems: Sequence[str]  # Besides the comparison's servers. thole is the first.
    flags: str
    rounds: int
    length_s: float


class Row(NamedTuple):
    """One system under one load. An invalid run is None."""
    summary: Json
    runs: list[Any]
    of_thole: list[Any]

    @property
    def key(self) -> tuple[str, str]:
        return self.summary["load"], self.summary["system"]

    @property
    def is_thole(self) -> bool:
        return self.runs is self.of_thole

    @property
    def amount(self) -> str:
        """The number in the load's name."""
        return f"{int(self.summary['load'].removesuffix('/s').split()[0]):,}"

    @property
    def system(self) -> str:
        return f"{self.summary['system']} {self.summary['version'] or ''}".strip()

    def figure(self, path: str) -> Figure:
        return Figure(numbers(self.runs, path, 1e3))

    def median(self, path: str) -> Figure:
        return Figure(numbers(self.runs, path, 1e3), spread="none")

    def p99(self) -> str | Figure:
        return self.median(P99) if self.has_p99(self.runs) else "too few records"

    def against_thole(self, path: str, goal: Goal | None = None) -> str | Figure:
        if self.is_thole or (path == P99 and not self.has_p99(self.runs + self.of_thole)):
            return ""
        return gain(numbers(self.of_thole, path), numbers(self.runs, path), goal)

    @staticmethod
    def has_p99(runs: list[Any]) -> bool:
        return not any(map(math.isnan, numbers(runs, P99)))


def is_only_late(run: Json) -> bool:
    """A busy host delays the sender of an open loop. The latencies include that delay."""
    return run["verdict"] == "invalid" and all(reason.startswith("the sender's own delay")
                                               for reason in run["why"].split("; "))


def results_of(row: Json) -> list[Any]:
    return [json.loads(pathlib.Path("runs", run["folder"], "result.json").read_bytes())
            if run["verdict"] == "valid" or is_only_late(run) else None for run in row["runs"]]


def run(setup: Setup, plan: Plan, headings: Sequence[str]) -> tuple[Table, list[Row]]:
    """Return a table that has only its notes, and the rows for it."""
    found = result_of("peers", *plan.systems, *setup.servers, "--thole", setup.thole,
                      "--rounds", setup.rounds(plan.rounds), "--out", "runs",
                      "--duration", f"{setup.seconds(plan.length_s)}s",
                      "--warmup", f"{setup.seconds(WARM_UP_S)}s", *plan.flags.split())
    if not found["complete"]:
        setup.failures.append("bench/peers has not made all runs")
    rows = []
    of_thole: dict[str, list[Any]] = {}  # It has the first row of each load.
    for row in found["rows"]:
        reasons = [run["why"] for run in row["runs"] if not is_only_late(run)]
        reasons += [] if "--ack early" in plan.flags else [row["durability_why"]]
        setup.failures += [f"{row['system']}, {describe_load(row['load'])}: {why}"
                           for why in reasons if why]
        runs = results_of(row)
        rows.append(Row(row, runs, of_thole.setdefault(row["load"], runs)))
    notes = [setup.describe_rounds(plan.rounds, plan.length_s), *notes_on_frames(found["rows"]),
             *notes_on_moves(found["rows"])]
    late = [is_only_late(run) for row in found["rows"] for run in row["runs"]]
    if any(late):
        notes.append(f"Runs that a late sender made invalid count like the others: {sum(late)} of "
                     f"{len(late)}.")
    return Table(headings, notes=notes), rows


def measure(setup: Setup) -> Table:
    # Nine rounds are the fewest whose interval leaves out the best and the worst one. A p99 needs
    # 1,000 records, and etcd may commit only 400 a second.
    table, rows = run(setup, Plan(["thole", "libraft"], "--clients 1,256", 9, 3),
                      ["records in flight", "system", "thousand records/s", "thole's rate / this",
                       "p50, us", "thole's p50 / this", "p99, us", "floor, us", "CPU, us"])
    table.chart = pathlib.Path("runs", "peers.svg").read_text("utf-8")
    for row in rows:
        floored = list(filter(has_floor, row.runs))
        table.add(row.amount, row.system, row.figure(RATE), row.against_thole(RATE),
                  row.figure(P50), row.against_thole(P50), row.p99(),
                  Figure(numbers(floored, FLOOR, 1e3), spread="none") if floored else "not valid",
                  row.median(SERVERS_CPU))
        if row.is_thole and floored:
            ratio = gain(numbers(floored, P50), numbers(floored, FLOOR))
            table.notes.append(f"With {describe_load(row.summary['load'])}, thole's p50 is {ratio} "
                               "times its floor.")
    return table


def measure_clients(setup: Setup) -> Table:
    plan = Plan([SMALL_LOGS, "libraft"], "--writers 16,64,1000 -- --no-floor", 6, 1)
    table, rows = run(setup, plan, ["clients", "system", "thousand records/s",
                                    "thole's rate / this", "p50, us", "p99, us", "CPU, us",
                                    "client's CPU, us"])
    for row in rows:
        table.add(row.amount, row.system, row.figure(RATE),
                  row.against_thole(RATE, RATE_GOALS.get(row.key)), row.median(P50), row.p99(),
                  row.median(SERVERS_CPU), row.median("cost_per_record.client_cpu_ns"))
    return table


def measure_light_load(setup: Setup) -> Table:
    table, rows = run(setup, Plan(["thole", "libraft"], "--rates 200,1000 -- --no-floor", 6, 1.5),
                      ["records/s", "system", "CPUs", "p50, us", "thole's p50 / this", "p99, us",
                       "thole's p99 / this"])
    for row in rows:
        cpus = [math.nan if one is None else one for one in map(servers_cpus, row.runs)]
        table.add(row.amount, row.system,
                  Figure(cpus, goal=CPU_GOALS.get(row.summary["load"]) if row.is_thole else None),
                  row.figure(P50), row.against_thole(P50), row.p99(),
                  row.against_thole(P99, P99_GOALS.get(row.key)))
    return table


def measure_early(setup: Setup) -> Table:
    plan = Plan([SMALL_LOGS], "--ack early --clients 1 --writers 64 -- --no-floor", 6, 1)
    table, rows = run(setup, plan, ["load", "system", "thousand records/s", "thole's rate / this",
                                    "p50, us", "thole's p50 / this", "p99, us", "CPU, us"])
    for row in rows:
        table.add(describe_load(row.summary["load"]), row.system, row.figure(RATE),
                  row.against_thole(RATE), row.figure(P50),
                  row.against_thole(P50, EARLY_P50_GOALS.get(row.key)), row.p99(),
                  row.median(SERVERS_CPU))
    return table
