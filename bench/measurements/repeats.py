"""What a checked repeat of an import costs, beside appending and reading its lines once."""
import filecmp
import pathlib
import shutil
import subprocess
import time

from .cluster import Cluster
from .processes import Failed
from .setup import Setup
from .table import Figure, Goal, Table, ratios

LINE_BYTES = 32  # Short lines show the cost of each comparison.
LOG_MIB = 1536  # Its retention keeps all lines.
STEPS = {"append": "`thole append` of the lines", "read": "`thole read` of them",
         "repeat": "their repeat"}


def run_s(cluster: Cluster, words: str, source: pathlib.Path, output: str) -> float:
    with source.open("rb") as stdin, (cluster.folder / output).open("wb") as stdout:
        began = time.monotonic()
        done = subprocess.run([cluster.thole, *words.split(), "-c", cluster.config], stdin=stdin,
                              stdout=stdout, stderr=subprocess.PIPE, text=True, check=False)
        seconds = time.monotonic() - began
    if done.returncode != 0 or done.stderr:
        raise Failed(f"thole {words}: exit code {done.returncode}: {done.stderr}")
    return seconds


def measure_round(setup: Setup, lines: pathlib.Path) -> dict[str, float]:
    cluster = Cluster(setup.build, log_mib=128 if setup.is_quick else LOG_MIB)
    append = "append --session orders --first 1"
    with cluster.serving():
        found = {step: run_s(cluster, "read" if step == "read" else append, lines, step)
                 for step in STEPS}
    for made, expected in (("read", lines), ("repeat", cluster.folder / "append")):
        if not filecmp.cmp(cluster.folder / made, expected, shallow=False):
            raise Failed(f"the {made} has printed something else than {expected.name}")
    shutil.rmtree(cluster.folder)
    return found


def measure(setup: Setup) -> Table:
    count = 200_000 if setup.is_quick else 10_000_000
    lines = pathlib.Path("lines").resolve()
    with lines.open("w", encoding="ascii") as file:
        file.writelines(f"{number:0{LINE_BYTES}}\n" for number in range(count))
    rounds = [measure_round(setup, lines) for _ in range(setup.rounds())]
    table = Table([f"{count:,} lines of {LINE_BYTES} B", "figure"])
    for step, title in STEPS.items():
        table.add(title, Figure([found[step] for found in rounds], "s"))
    table.add("that time, divided by the sum of the other two",
              Figure(ratios([found["repeat"] for found in rounds],
                            [found["append"] + found["read"] for found in rounds]),
                     goal=Goal(high=1)))
    return table
