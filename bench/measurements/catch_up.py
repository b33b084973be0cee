"""How fast an empty learner catches up, and what a client notices of it."""
import contextlib
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from .cluster import Cluster
from .processes import PATIENCE_S, Failed, await_line, call, call_json, running
from .setup import P50, RATE, Setup
from .table import Figure, Goal, Table, numbers, ratios

MIB, PAGE = 1 << 20, 4096
RATE_MIB, DEFAULT_MIB = 8, 64
RECORD_BYTES = 60000
RECORDS = 800  # At RATE_MIB a learner needs more than 5 s for them.


class Progress(NamedTuple):
    learner_end: int
    log_end: int
    time_s: float


@contextlib.contextmanager
def learner(cluster: Cluster, node: int, durability: str) -> Iterator[Callable[[int], Progress]]:
    """Add a learner. Yields a function that waits until its log ends at an offset or later."""
    import thole

    def reach(offset: int) -> Progress:
        end_s = time.monotonic() + PATIENCE_S
        while time.monotonic() < end_s:
            ends = {one.id: one.end_offset for one in client.status().nodes
                    if one.end_offset is not None}
            if node in ends and ends[node] >= offset:
                return Progress(ends[node], max(ends.values()), time.monotonic())
            time.sleep(0.01)
        raise Failed(f"the learner has not reached offset {offset} in {PATIENCE_S} s")
    config = cluster.write("learner.ini", [*cluster.nodes, node], cluster.host, durability)
    if durability == "dsync":
        call(cluster.thole, "format", "-c", config, "--node", node)
    with running(cluster.thole, "start", "-c", config, "--node", node,
                 stderr=subprocess.STDOUT) as process, \
            thole.Client(config, touch_memory=True) as client:
        await_line(process, "serving node")
        call(cluster.thole, "member", "add", f"{node}={cluster.address(node)}", "-c",
             cluster.config)
        yield reach
        call(cluster.thole, "member", "remove", node, "-c", cluster.config)
    if durability == "dsync":
        shutil.rmtree(cluster.folder / f"n{node}")


def idle_rates(setup: Setup) -> list[float]:
    cluster, count = Cluster(setup.build, count=1, log_mib=320), 4 * RECORDS
    with cluster.serving():
        cluster.load(PATIENCE_S, "write", 1, RECORD_BYTES, count)
    rates = []
    with cluster.serving():  # After a restart the leader has no entry in memory.
        for number in range(setup.rounds()):
            with learner(cluster, 2 + number, "dsync") as reach:
                first, last = reach(0), reach(count)
            if first.learner_end > count // 2:
                raise Failed("the learner had half of the log before the measurement began")
            rates.append((count - first.learner_end) * RECORD_BYTES / MIB /
                         (last.time_s - first.time_s))
    return rates


def busy_round(setup: Setup, cluster: Cluster, node: int) -> Any:
    """The learner keeps its log in memory, because here it would share the disk of the voters.
    Each record of the client takes one page."""
    status = call_json(setup.thole, "status", "-c", cluster.config, "--json", good=(0, 1))
    start = max(one["log_end_offset"] for one in status["nodes"] if one["id"] in cluster.nodes)
    cluster.load(PATIENCE_S, "write", 1, RECORD_BYTES, RECORDS)
    call(setup.thole, "trim", "-c", cluster.config, "--before", start)
    alone = setup.bench(1, "--closed --no-floor --force", "-c", cluster.config)
    with learner(cluster, node, "memory") as reach:
        first = reach(start + 1)
        beside = setup.bench(1, "--closed --no-floor --force", "-c", cluster.config)
        last = reach(first.learner_end)
    if last.learner_end >= start + RECORDS:
        setup.failures.append("the learner has caught up before the client's run ended")
    gained = ((last.learner_end - first.learner_end) * RECORD_BYTES -
              (last.log_end - first.log_end) * PAGE)
    return {"alone": alone, "beside": beside, "gain": gained / MIB / (last.time_s - first.time_s)}


def measure(setup: Setup) -> Table:
    setup.select_python_package()
    table = Table(["an empty learner", "figure"])
    table.add("its rate in an idle cluster",
              Figure(idle_rates(setup), "MiB/s", Goal(low=1.2 * DEFAULT_MIB)))
    cluster = Cluster(setup.build, log_mib=256, raft=f"{Cluster.raft}catchup = {RATE_MIB}MiB\n")
    with cluster.serving():
        rounds = [busy_round(setup, cluster, 4 + number) for number in range(setup.rounds())]
    table.add(f"how fast its lag shrinks beside a client, with `catchup = {RATE_MIB}MiB`",
              Figure(numbers(rounds, "gain"), "MiB/s", Goal(0.75 * RATE_MIB, 1.1 * RATE_MIB)))
    for name, path, goal in ("rate", RATE, Goal(low=0.8)), ("p50", P50, Goal(high=1.2)):
        shares = ratios(numbers(rounds, f"beside.{path}"), numbers(rounds, f"alone.{path}"))
        table.add(f"that client's {name}, divided by its usual one", Figure(shares, goal=goal))
    return table
