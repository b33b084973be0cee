"""thole beside other systems: the table and the chart of one run of bench/peers."""
import json
import math
import pathlib
from typing import Any

from .commands import result_of
from .peers_table import Json, describe_load, notes_on_moves
from .setup import FLOOR, P50, P99, RATE, Setup, has_floor
from .table import Figure, Table, gain, numbers

ROUNDS = 9  # The fewest whose interval leaves out the best and the worst one.
LENGTH_S, WARM_UP_S = 3, 0.5  # A p99 needs 1,000 records, and etcd may commit only 400 a second.


def results_of(row: Json) -> list[Any]:
    return [json.loads(pathlib.Path("runs", run["folder"], "result.json").read_bytes())
            if run["verdict"] == "valid" else None for run in row["runs"]]


def cells_of(runs: list[Any], of_thole: list[Any]) -> list[str | Figure]:
    def against_thole(path: str) -> str | Figure:
        return "" if runs is of_thole else gain(numbers(of_thole, path), numbers(runs, path))
    p99_us, floor_us = numbers(runs, P99, 1e3), numbers(filter(has_floor, runs), FLOOR, 1e3)
    return [Figure(numbers(runs, RATE, 1e3)), against_thole(RATE),
            Figure(numbers(runs, P50, 1e3)), against_thole(P50),
            "too few records" if any(map(math.isnan, p99_us)) else Figure(p99_us, spread="none"),
            Figure(floor_us, spread="none") if floor_us else "not valid",
            Figure(numbers(runs, "cost_per_record.servers_cpu_ns", 1e3), spread="none")]


def measure(setup: Setup) -> Table:
    found = result_of("peers", "thole", "libraft", *setup.servers, "--thole", setup.thole,
                      "--clients", "1,256", "--rounds", setup.rounds(ROUNDS), "--out", "runs",
                      "--duration", f"{setup.seconds(LENGTH_S)}s",
                      "--warmup", f"{setup.seconds(WARM_UP_S)}s")
    if not found["complete"]:
        setup.failures.append("bench/peers has not made all runs")
    table = Table(["records in flight", "system", "thousand records/s", "thole's rate / this",
                   "p50, us", "thole's p50 / this", "p99, us", "floor, us", "CPU, us"],
                  notes=[setup.describe_rounds(ROUNDS, LENGTH_S)],
                  chart=pathlib.Path("runs", "peers.svg").read_text("utf-8"))
    of_thole: dict[str, list[Any]] = {}  # It has the first row of each load.
    for row in found["rows"]:
        load, runs = describe_load(row["load"]), results_of(row)
        setup.failures += [f"{row['system']}, {load}: {why}" for why in
                           [row["durability_why"], *(run["why"] for run in row["runs"])] if why]
        table.add(load.split()[0], f"{row['system']} {row['version'] or ''}".strip(),
                  *cells_of(runs, of_thole.setdefault(load, runs)))
    for load, runs in of_thole.items():
        if floored := list(filter(has_floor, runs)):
            ratio = gain(numbers(floored, P50), numbers(floored, FLOOR))
            table.notes.append(f"With {load}, thole's p50 is {ratio} times its floor.")
    table.notes += notes_on_moves(found["rows"])
    return table
