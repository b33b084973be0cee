"""p50 and p99 over the offered rate, with durable and with early answers, and the floor.

Every run counts, also one that fell behind its schedule. Leaving it out would flatter the median.
"""
import itertools
import math
import statistics

from . import curve_chart
from .peers_table import Json
from .setup import P50, P99, Setup, alternate, has_floor
from .table import Figure, Table, numbers

# The two floors of a run take 0.5 s, and a p99 needs 1,000 records.
RATES, QUICK_RATES = [3000, 10000, 30000, 100000, 250000, 600000], [5000, 30000]
CONDITIONS = "One writer, three processes on one disk, kernel UDP, MTU 1500, records of 256 B."
ACKS = ["durable", "early"]
ROUNDS, LENGTH_S = 9, 1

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
    table.chart = curve_chart.as_svg(rates, columns, [CONDITIONS, *table.notes])
    return table


def measure(setup: Setup) -> Table:
    def turn(load: tuple[int, str]) -> Json:
        rate, ack = load
        flags = f"--processes --rate {rate} --ack {ack}" + (" --no-floor" if ack == "early" else "")
        result = setup.bench(LENGTH_S, flags, may_overload=True)
        if result["ended_early"] or (result["elections"] and not result["valid"]):
            setup.failures.append(f"`{flags}`: " + "; ".join(result["invalid_reasons"]))
        return result
    loads = itertools.product(QUICK_RATES if setup.is_quick else RATES, ACKS)
    table = table_of(alternate(setup.rounds(ROUNDS), loads, turn))
    table.notes.insert(0, setup.describe_rounds(ROUNDS, LENGTH_S))
    return table
