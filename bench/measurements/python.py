"""The rate and the CPU time of the Python package, on one node in memory."""
import platform

from .cluster import Cluster
from .setup import Setup
from .table import Figure, Goal, Table, ratios

TITLES = {
    "submit": "`submit()`",
    "loops": "250 tasks that each append in a loop",
    "tasks": "`gather()` of 250 appends at a time",
    "burst": "`gather()` of 50,000 appends",
    "bare burst": "`gather()` of 50,000 tasks that do nothing",
    "threads": "64 threads that each append in a loop",
}


def measure(setup: Setup) -> Table:
    setup.select_python_package()
    from .python_loads import run_loads
    cluster = Cluster(setup.build, count=1, durability="memory", log_mib=64)
    with cluster.serving("--idle block"):
        found = run_loads(str(cluster.config), setup.rounds(), collects=True)
        # The collector visits all tasks repeatedly, whatever they do, which would hide a convoy.
        bare_us = run_loads(str(cluster.config), setup.rounds(3), collects=False)["cpu_us"]
    table = Table([f"load, in Python {platform.python_version()}", "thousand records/s",
                   "us of the client's CPU for a record"])
    for name, title in TITLES.items():
        rate = Figure([per_s / 1e3 for per_s in found["records_per_s"][name]])
        table.add(title, "" if name == "bare burst" else rate, Figure(found["cpu_us"][name]))
    table.add("50,000 appends against 250 at a time, without the garbage collector", "",
              Figure(ratios(bare_us["burst"], bare_us["tasks"]), "times", Goal(high=1.5)))
    return table
