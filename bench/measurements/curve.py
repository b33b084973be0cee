"""p50 and p99 over the offered rate, with durable and with early answers, and the floor.

The higher rates are shares of the capacity, so that the curve has its knee on any machine.
Every run counts, also one that fell behind its schedule. Leaving it out would flatter the median.
"""
import itertools
import math
import statistics

from . import curve_chart
from .peers_table import Json
from .processes import Failed
from .setup import P50, P99, RATE, Setup, alternate, has_floor
from .table import Figure, Table, numbers

# The two floors of a run take 0.5 s, and a p99 needs 1,000 records.
LOW_RATE, QUICK_LOW_RATE = 3000, 5000
SHARES, QUICK_SHARES = [0.2, 0.5, 0.7, 0.8, 0.9, 1.0, 1.2], [0.7, 1.2]  # Of the capacity.
CONDITIONS = "One writer, three processes on one disk, kernel UDP, MTU 1500, records of 256 B."
ACKS = ["durable", "early"]
ROUNDS, CAPACITY_ROUNDS, LENGTH_S = 5, 3, 1

Runs = dict[tuple[int, str], list[Json]]  # By rate and kind of answer.


def keeps_up(runs: list[Json]) -> bool:
    """Otherwise the median latency would depend on the length of the runs."""
    return 2 * sum(bool(run["backlog_grows"]) for run in runs) < len(runs)


def point_of(runs: Runs, rate: int, series: str, percentile: str) -> str | Figure:
    """A figure in us, or why there is none."""
    results = runs[rate, "durable" if series == "floor" else series]
    if not keeps_up(results):
        return "" if series == "floor" else "overloaded"
    if series != "floor":
        return Figure(numbers(results, {"p50": P50, "p99": P99}[percentile], 1e3), spread="none")
    floors_us = numbers(filter(has_floor, results), f"floors_ns.commit_{percentile}", 1e3)
    is_known = floors_us and all(map(math.isfinite, floors_us))
    return Figure(floors_us, spread="none") if is_known else "not valid"


def curve_of(runs: Runs, rates: list[int], series: str) -> curve_chart.Points:
    """Unlike the table, the chart has the latency of an overload, so that the rise is visible."""
    if series == "floor":
        floors = {rate: point_of(runs, rate, series, "p50") for rate in rates}
        return {rate: curve_chart.Point(us) for rate, us in floors.items()
                if isinstance(us, Figure)}
    return {rate: curve_chart.Point(Figure(numbers(runs[rate, series], P50, 1e3)),
                                    not keeps_up(runs[rate, series])) for rate in rates}


def notes_of(results: list[Json]) -> list[str]:
    pauses = [result["pauses"] for result in results]
    raised = {name: sum(name in one["included_in"] for one in pauses) for name in ("p50", "p99")}
    notes = [f"Pauses took {100 * statistics.mean(one['share'] for one in pauses):.1f} % of the "
             f"time, and up to {max(one['longest_ns'] for one in pauses) / 1e6:.0f} ms each. Of "
             f"{len(results)} runs, the p50 includes them in {raised['p50']} and the p99 in "
             f"{raised['p99']}."]
    if invalid := sum(not result["valid"] for result in results):
        notes.append(f"Invalid runs, such as with overload or a late writer, count like the "
                     f"others: {invalid} of {len(results)}.")
    if moved := sum(bool(result["moved_to_one_cpu"]) for result in results):
        notes.append(f"Nodes moved to one CPU in {moved} of the runs, to avoid the pauses.")
    return notes


def table_of(runs: Runs) -> Table:
    rates = sorted({rate for rate, _ in runs})
    columns = {(series, percentile): {rate: point_of(runs, rate, series, percentile)
                                      for rate in rates}
               for percentile in ("p50", "p99") for series in [*ACKS, "floor"]}
    table = Table(["records/s", *(f"{series} {name}, us" for series, name in columns),
                   "answered early"], notes=notes_of(sum(runs.values(), [])))
    for rate in rates:
        table.add(f"{rate:,}", *(points[rate] for points in columns.values()),
                  Figure(numbers(runs[rate, "early"], "early.share", 0.01), "%", spread="none"))
    table.details = [f"{rate:,}, {ack}: {why}" for (rate, ack), results in runs.items()
                     for result in results for why in result["invalid_reasons"]]
    curves = {series: curve_of(runs, rates, series) for series in curve_chart.LOOKS}
    table.chart = curve_chart.as_svg(rates, curves, [CONDITIONS, *table.notes])
    return table


def measure_capacity(setup: Setup) -> float:
    results = [setup.bench(LENGTH_S, "--processes --rate max --ack durable --no-floor")
               for _ in range(setup.rounds(CAPACITY_ROUNDS))]
    capacity = Figure(numbers(results, RATE)).median
    if not capacity:
        raise Failed("the runs with `--rate max` have measured no capacity")
    return capacity


def rates_for(capacity: float, is_quick: bool) -> list[int]:
    """Two digits are enough, because the capacity differs more from run to run."""
    rates = [math.ceil(float(f"{share * capacity:.2g}"))
             for share in (QUICK_SHARES if is_quick else SHARES)]
    return sorted({QUICK_LOW_RATE if is_quick else LOW_RATE, *rates})


def measure(setup: Setup) -> Table:
    def turn(load: tuple[int, str]) -> Json:
        rate, ack = load
        flags = f"--processes --rate {rate} --ack {ack}" + (" --no-floor" if ack == "early" else "")
        result = setup.bench(LENGTH_S, flags, may_overload=True)
        if result["ended_early"] or (result["elections"] and not result["valid"]):
            setup.failures.append(f"`{flags}`: " + "; ".join(result["invalid_reasons"]))
        return result
    capacity = measure_capacity(setup)
    loads = itertools.product(rates_for(capacity, setup.is_quick), ACKS)
    table = table_of(alternate(setup.rounds(ROUNDS), loads, turn))
    table.notes[:0] = [setup.describe_rounds(ROUNDS, LENGTH_S),
                       f"The higher rates are shares of the {capacity:,.0f} records/s that "
                       "`--rate max` reached before the rounds."]
    return table
