"""The comparisons that need only runs of `thole bench run` on nodes of its own."""
import concurrent.futures
import os
import statistics
from typing import Any

from .setup import FLOOR, P50, P99, RATE, Setup, alternate, two_cpus
from .table import Figure, Goal, Table, numbers, ratios

SHORT = "--closed --durability memory --log-size 64MiB"
MAX = "--rate max --warmup 300ms --no-floor --log-size 256MiB"
DURABLE = "--closed --log-size 64MiB"


def in_us(runs: list[Any], path: str) -> Figure:
    return Figure(numbers(runs, path, 1e3), "us")


def measure_one_process(setup: Setup) -> Table:
    def turn(name: str) -> Any:
        flags = name.replace("DURABLE", DURABLE).replace("SHORT", SHORT).replace("MAX", MAX)
        return setup.bench(0.5 if "SHORT" in name else 1, flags)
    table = Table(["command", "durable", "measures", "figure", "floor"])
    latencies = setup.permitted(["DURABLE", "SHORT", "SHORT --net udp", "SHORT --net af_xdp"])
    rates = [f"MAX --size {size}{more}" for more in ("", " --durability memory")
             for size in ("64", "1KiB")]
    for series in latencies, rates:
        for name, runs in alternate(setup.rounds(), series, turn).items():
            labels = f"`{name}`", "yes" if runs[0]["durable"] else "no"
            if series is rates:
                table.add(*labels, "thousand records/s", Figure(numbers(runs, RATE, 1e3)), "")
            else:
                table.add(*labels, "p50", in_us(runs, P50), in_us(runs, FLOOR))
            if name == "DURABLE" and not setup.is_quick:  # A p99 needs 1,000 records.
                table.add(*labels, "p99", in_us(runs, P99), "")
    return table


def measure_writers(setup: Setup) -> Table:
    def turn(writers: str) -> Any:
        before = os.times()
        result = setup.bench(0.5, f"{flags} {writers}")
        after = os.times()
        kernel_s = after.children_system - before.children_system
        all_s = kernel_s + after.children_user - before.children_user
        return {**result, "kernel_percent": 100 * kernel_s / all_s}
    flags = "--processes --closed --clients 64 --durability memory --log-size 32MiB --writers"
    table = Table(["writers", "thousand records/s", "p50", "floor",
                   "CPU time for a record: all nodes", "the writers",
                   "the kernel's share of the command's CPU time"])
    for count, runs in alternate(setup.rounds(), ["1", "8", "64", "64 --idle block"], turn).items():
        table.add(f"`{count}`", Figure(numbers(runs, RATE, 1e3)), in_us(runs, P50),
                  in_us(runs, FLOOR), in_us(runs, "cost_per_record.servers_cpu_ns"),
                  in_us(runs, "cost_per_record.client_cpu_ns"),
                  Figure(numbers(runs, "kernel_percent"), "%"))
    return table


def measure_readers(setup: Setup) -> Table:
    flags = "--processes --rate 20k"
    tails = [setup.bench(1, f"{flags} --readers 1") for _ in range(setup.rounds())]
    late = [setup.bench(2, f"{flags} --catch-up --no-floor") for _ in range(setup.rounds())]
    return Table(["a reader of three processes, at 20,000 records/s", "figure"], [
        ["p50 from a record's due time to its reader", in_us(tails, "readers.tail_latency_ns.p50")],
        ["the floor of a commit", in_us(tails, FLOOR)],
        ["a late reader's backlog, in records", Figure(numbers(late, "readers.catch_up.backlog"))],
        ["its thousand records/s", Figure(numbers(late, "readers.catch_up.records_per_s", 1e3))]])


def measure_groups(setup: Setup) -> Table:
    """Separate processes show what a second busy CPU costs on this machine."""
    first, second = two_cpus()
    load = "--rate max --durability memory --no-floor --warmup 100ms --log-size 32MiB --cpu"

    def turn(processes: tuple[str, ...]) -> dict[str, float]:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            runs = list(pool.map(lambda flags: setup.bench(0.4, f"{load} {flags}"), processes))
        return {"rate": sum(numbers(runs, RATE)),
                "cpu": sum(statistics.fmean(numbers(runs, f"cost_per_record.{side}_cpu_ns"))
                           for side in ("servers", "client"))}

    def ratio(runs: list[Any], bases: list[Any], key: str, goal: Goal | None = None) -> Figure:
        return Figure(ratios(numbers(runs, key), numbers(bases, key)), goal=goal)
    kinds: list[tuple[str, ...]] = [(f"{first},{second} --groups 2",), (f"{first}", f"{second}"),
                                    (f"{first}",)]
    both, apart, one = alternate(setup.rounds(21), kinds, turn).values()  # Rounds vary by a fifth.
    return Table(["two groups in memory on two CPUs", "figure"], [
        ["their rate, divided by that of two separate processes",
         ratio(both, apart, "rate", Goal(low=0.9))],
        ["their CPU time for a record, divided by that of one group",
         ratio(both, one, "cpu", Goal(high=1.1))],
        ["that ratio for two separate processes", ratio(apart, one, "cpu")]])


def measure_slow_disk(setup: Setup) -> Table:
    load = f"{DURABLE} --no-floor"
    usual, slowed = (numbers(runs, RATE) for runs in alternate(
        setup.rounds(), [load, f"{load} --slow-disk 100ms"],
        lambda flags: setup.bench(1.5, flags)).values())
    return Table(["one client of three replicas", "usual", "one disk in turn takes 100 ms",
                  "ratio"],
                 [["records/s", Figure(usual), Figure(slowed),
                   Figure(ratios(slowed, usual), goal=Goal(low=0.7))]])
