"""How long a writer and a tailing reader wait when their leader fails."""
import pathlib
import shlex
import subprocess

from .peers_table import Json
from .processes import await_line, call_json, running
from .setup import Setup
from .table import Figure, Goal, Table, numbers

# What happens, the flags of `thole bench failover`, the repetitions, and the goals in ms for the
# medians of the writer and the tail. To the other nodes, a leader that is cut off looks like a dead
# machine.
LAB = "lab up "
ROWS = [
    ("its process dies", "--fault kill", 31, (20, 30)),
    ("the same, of five nodes", "--fault kill --nodes 5", 15, (20, 30)),
    ("the same, of three nodes on `af_xdp` with their own addresses", LAB + "--net af_xdp", 31,
     (15, 30)),
    ("a planned restart", "--fault restart", 15, (20, 30)),
    ("its machine dies", "--fault cut", 21, (300, 300)),
    ("the same, with short timers", "--fault cut --election 20ms-30ms", 21, (35, 45)),
    ("its process hangs", "--fault pause", 11, (300, 300)),
]


def run(setup: Setup, flags: str, count: int) -> Json:
    """Flags that begin with LAB create a lab, whose leader is killed."""
    bench = [setup.thole, "bench", "failover", "--json", "--rate=1k", "--at=300ms",
             "--repeat", setup.rounds(count)]
    found: Json
    if not flags.startswith(LAB):
        found = call_json(*bench, "--log-size=64MiB", *flags.split(), good=(0, 1))
        return found
    folder = pathlib.Path("lab").absolute()
    lab = f"{shlex.quote(str(setup.thole))} lab {{}} $THOLE_NODE >/dev/null"
    with running(setup.thole, *flags.split(), "--hold", "--dir", folder, "--size=512MiB",
                 stderr=subprocess.STDOUT) as process:
        await_line(process, "nodes over")
        found = call_json(setup.thole, "lab", "shell", "--dir", folder, "--", *bench,
                          "-c", "cluster.ini", "--fault-command", lab.format("kill"),
                          "--heal-command", lab.format("start"), good=(0, 1))
    return found


def measure(setup: Setup) -> Table:
    table = Table(["the leader", "flags", "faults", "writer, median", "writer, worst",
                   "reader, median", "reader, worst"])
    for title, flags, count, goals_ms in ROWS:
        if not setup.permitted([flags]):
            continue
        found = run(setup, flags, count)
        setup.failures += [f"`{flags}`: {reason}" for reason in found["invalid_reasons"]]
        if not found["repetitions"]:
            continue
        figures = []
        for key, goal_ms in zip(("outage_ns", "tail_outage_ns"), goals_ms):
            waits_ms = numbers(found["repetitions"], key, 1e6)
            figures += [Figure(waits_ms, "ms", Goal(high=goal_ms), "confidence"),
                        Figure([max(waits_ms)], "ms")]
        table.add(title, f"`{flags}`", str(len(found["repetitions"])), *figures)
    return table
