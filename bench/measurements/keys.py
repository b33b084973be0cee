"""What keys cost: clusters without keys, with keys and with `encrypt` take turns under one load.

Each figure is divided by that of the plain cluster in the same round. Two equal clusters differ by
a tenth and more in one round, so the rounds are short and many. The clusters also exchange their
modes, so each mode uses every log file.

On a host that pauses, each node moves to the common CPU at a random time and stays there
(engine/node/cpu_sharing.h). So the rounds after one start are alike, and only more starts reduce
the noise.
"""
import contextlib
import os
import pathlib
import secrets
import statistics
import time
from collections.abc import Callable, Iterator, Sequence

from .cluster import ENDLESS, PORT_BASE, Cluster, mb_per_s
from .processes import call
from .setup import Setup, alternate
from .table import Figure, Goal, Table, ratios

KEY = f"all node {secrets.token_hex(32)}\n"
MODES = {"plain": "", "authenticated": KEY, "encrypted": KEY + "encrypt\n"}
TURN_COMMITS = 3
TURN_S = 0.2

Rounds = dict[str, list[float]]


def with_keys(mode: str) -> list[str]:
    """The words before a command that runs in this mode."""
    path = pathlib.Path(f"{mode}.keys")
    if not path.exists():
        path.touch(0o600)
        path.write_text(MODES[mode], "ascii")
    return ["env", f"THOLE_KEYS={os.path.abspath(path)}"] if MODES[mode] else []


@contextlib.contextmanager
def serving(clusters: dict[str, Cluster], flags: str,
            before: Sequence[str] = ()) -> Iterator[contextlib.ExitStack]:
    with contextlib.ExitStack() as stack:
        for mode, cluster in clusters.items():
            for node in cluster.nodes if cluster.durability == "dsync" else []:
                call(cluster.thole, "key", "forget", "-c", cluster.config, "--node", node)
            stack.enter_context(cluster.serving(flags, [*before, *with_keys(mode)]))
        yield stack


def latency_rounds(clusters: dict[str, Cluster], count: int) -> Rounds:
    """With `--idle auto` the nodes of one turn would poll during the next ones."""
    import thole

    def commit_us(mode: str) -> float:
        begin = time.perf_counter()
        logs[mode].append(bytes(256))
        return (time.perf_counter() - begin) * 1e6

    def turn(mode: str) -> float:
        commit_us(mode)  # The last write of the previous turn may delay this one.
        return statistics.median(commit_us(mode) for _ in range(TURN_COMMITS))
    with serving(clusters, "--idle block") as stack:
        logs = {mode: stack.enter_context(thole.Client(cluster.config, key=MODES[mode] or None,
                                                       touch_memory=True))
                for mode, cluster in clusters.items()}
        return alternate(count, MODES, turn)


def throughput_rounds(clusters: dict[str, Cluster], count: int, before_nodes: Sequence[str] = (),
                      before_client: Sequence[str] = ()) -> Rounds:
    with serving(clusters, "", before_nodes):
        return alternate(count, MODES, lambda mode: mb_per_s(clusters[mode].load(
            TURN_S, "write", 1, 1024, ENDLESS, before=[*before_client, *with_keys(mode)])))


def rounds_on_one_cpu(clusters: dict[str, Cluster], count: int) -> Rounds:
    return throughput_rounds(clusters, count, ["taskset", "-c", str(max(os.sched_getaffinity(0)))])


def rounds_without_ipsec_mb(clusters: dict[str, Cluster], count: int) -> Rounds:
    """The loader gives up at an empty file with the library's name."""
    for version in 1, 2:
        pathlib.Path(f"libIPSec_MB.so.{version}").touch()
    before = ["env", f"LD_LIBRARY_PATH={os.getcwd()}"]
    return throughput_rounds(clusters, count, before, before)


LOADS: dict[str, tuple[str, str, Callable[[dict[str, Cluster], int], Rounds]]] = {
    "commit": ("p50 of one client", "us", latency_rounds),
    "writer": ("one writer, records of 1 KiB", "MB/s", throughput_rounds),
    "one CPU": ("one writer, all nodes on one CPU", "MB/s", rounds_on_one_cpu),
    "libsodium": ("one writer, without `libipsec-mb1`", "MB/s", rounds_without_ipsec_mb)}
# The load, the durability, the starts, the rounds after each, and the goals of the modes with keys.
ROWS: list[tuple[str, str, int, int, list[Goal | None]]] = [
    ("commit", "dsync", 12, 600, [Goal(high=1.03), None]),
    ("commit", "memory", 3, 300, [None, Goal(high=3)]),
    ("writer", "dsync", 12, 18, [Goal(low=0.8), Goal(low=0.7)]),
    ("writer", "memory", 3, 4, [None, Goal(low=0.33)]),
    ("one CPU", "dsync", 3, 8, [None, None]),
    ("libsodium", "dsync", 3, 8, [None, None]),
]


def measure(setup: Setup) -> Table:
    setup.select_python_package()
    clusters = {durability: [Cluster(setup.build, durability=durability, port_base=PORT_BASE + step,
                                     log_mib=64 if setup.is_quick else 128,
                                     raft="election = 1s-2s\nheartbeat = 100ms\n")
                             for step in (0, 10, 20)] for durability in ("dsync", "memory")}
    table = Table(["load", "durable", "rounds", "without keys", "with keys", "with `encrypt`"])
    for load, durability, starts, count, goals in ROWS:
        title, unit, run_rounds = LOADS[load]
        series = [run_rounds({mode: clusters[durability][(start + place) % len(MODES)]
                              for place, mode in enumerate(MODES)}, setup.rounds(count))
                  for start in range(setup.rounds(starts))]
        rounds = [one for found in series for one in zip(*found.values())]
        usable = [one for one in rounds if one[0] > 0]  # A pause may cover a whole turn.
        if len(usable) < 0.75 * len(rounds):
            setup.failures.append("a quarter of the turns without keys has no commit")
        plain, *keyed = ([one[place] for one in usable] for place in range(len(MODES)))
        table.add(title, "yes" if durability == "dsync" else "no", f"{len(plain):,}",
                  Figure(plain, unit, spread="quartiles"),
                  *(Figure(ratios(values, plain), goal=goal, spread="confidence")
                    for values, goal in zip(keyed, goals)))
    return table
