"""What the benchmark itself costs a system that it reaches through a driver."""
import shlex

from .built import DRIVER
from .cluster import Cluster
from .setup import RATE, Setup, alternate
from .table import Figure, Goal, Table, numbers, ratios

# Durability, outstanding records, whether the driver is empty, and the goal for the ratio.
ROWS = [("dsync", 256, False, 0.9), ("memory", 4096, True, 2)]


def measure(setup: Setup) -> Table:
    table = Table(["outstanding", "thole directly, thousand records/s", "the driver",
                   "its thousand records/s", "ratio"])
    for durability, outstanding, is_empty, goal in ROWS:
        cluster = Cluster(setup.build, durability=durability,
                          log_mib=64 if setup.is_quick else 256)
        driver = [str(setup.build / DRIVER), *([] if is_empty else [str(cluster.config)])]
        targets = [("--force", "-c", str(cluster.config)),
                   ("--target", f"exec:{shlex.join(driver)}")]
        flags = f"--closed --clients={outstanding} --no-floor"
        with cluster.serving():
            found = alternate(setup.rounds(9), targets,
                              lambda target: setup.bench(0.8, flags, *target))
        direct, driven = (numbers(runs, RATE, 1e3) for runs in found.values())
        table.add(f"{outstanding:,}, {'durable' if durability == 'dsync' else 'in memory'}",
                  Figure(direct), "only answers" if is_empty else "appends to the same nodes",
                  Figure(driven), Figure(ratios(driven, direct), goal=Goal(low=goal)))
    return table
