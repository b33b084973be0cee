"""Every way in and out of a log, each beside its natural limit on the same node."""
import contextlib
import dataclasses
import functools
import itertools
import json
import pathlib
import random
import resource
import shutil
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from .archive import archive_all
from .catch_up import learner
from .cluster import Cluster
from .processes import PATIENCE_S, call, call_json, running
from .setup import Setup, alternate
from .table import Figure, Goal, Table, ratios

MIB = 1 << 20
USUAL_MIB, QUICK_MIB = 160, 64  # Of the log. The records take half of it.
RECORD_OVERHEAD = 24
USUAL, TENFOLD = "200 B", "200 B, ten times as many"
SIZES = {"16 B": 16, USUAL: 200, "4 KiB": 4096, "1 MiB": MIB}
GROUPS, ROUNDS, BULK_BYTES = 4, 3, 1024


class Cost(NamedTuple):
    cpu_s: float
    wall_s: float
    peak_kib: int


class Pair(NamedTuple):
    job: str
    baseline: str
    goal: float | None = None  # With the usual records.
    is_wall: bool = False


PAIRS = [
    Pair("`read`", "a reader in C"),
    Pair("`read --json`", "`read`", 0.5),
    Pair("`archive read`", "`read`"),
    Pair("`archive read --fingerprints`", "`read`", 0.5),
    Pair("`backup`", "a reader in C", 0.55),
    Pair("`archive write`", "a reader in C"),
    Pair("`backup --verify`", "a reader in C"),
    Pair("`append`", "a writer in C"),
    Pair("`append --from-json`", "`append`", 0.4),
    Pair("`append --expect`", "`append`", 0.4, True),
    Pair("`restore`", "`format`", 0.4, True),
    Pair("`recover`", "`format`", 0.25, True),
    Pair("`log resize`", "`format`", None, True),
    Pair("a new member", "`format`", None, True),
    Pair("`log dump`", "`log verify`", 0.15),
    Pair("`log dump --json`", "`log verify`", 0.15),
    Pair("`log ls`", "`log verify`"),
    Pair("`log backup`", "`log verify`"),
    Pair(f"`backup` of {GROUPS} groups", "`backup`"),
]

Jobs = dict[str, Callable[[], Cost]]


def cost(*command: object, source: str = "/dev/null", sink: str = "/dev/null") -> Cost:
    before, begin_s = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
    call("sh", "-c", f'exec time --format=%M --output=peak "$@" <{source} >{sink}', "sh", *command)
    after, wall_s = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic() - begin_s
    return Cost(after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, wall_s,
                int(pathlib.Path("peak").read_text("ascii")))


def write_lines(size: int, count: int) -> None:
    """Records of JSON, which has many quotes to escape."""
    draw = random.Random(size)
    members = [json.dumps({"user": draw.choice(["ana", "zoë"]), "order": draw.randrange(10 ** 9),
                           "path": f"/orders/{draw.getrandbits(64):x}"}, ensure_ascii=False)
               for _ in range(1000)]
    lines = [",".join(draw.choices(members, k=size // 50 + 1)).encode()[:size]
             .decode(errors="ignore").encode().ljust(size) + b"\n"
             for _ in range(min(count, MIB // size + 3))]
    with open("lines", "wb") as file:
        file.writelines(itertools.islice(itertools.cycle(lines), count))


@dataclasses.dataclass
class Log:
    """One node, and the files that its jobs leave for later ones."""
    cluster: Cluster
    size: int
    count: int

    def command(self, words: str, source: str = "/dev/null", sink: str = "/dev/null") -> Cost:
        return cost(self.cluster.thole, *words.split(), "-c", self.cluster.config, source=source,
                    sink=sink)

    def offline(self, words: str) -> Cost:
        return cost(self.cluster.thole, *words.format(self.cluster.folder / "n1").split())

    def load(self, *words: object) -> Cost:
        return cost(*self.cluster.load_command(PATIENCE_S, *words, touches_memory=False))

    def back_up(self) -> Cost:
        for path in pathlib.Path().glob("log.bak*"):
            path.unlink()
        return self.command("backup --output log.bak")

    def append_at_end(self) -> Cost:
        status = call_json(self.cluster.thole, "status", "-c", self.cluster.config, "--json")
        return self.command(f"append --expect {status['nodes'][0]['log_end_offset']}", "lines")

    def create(self, words: str, factor: int = 1) -> Cost:
        """A command that makes the log of another cluster, or enlarges the last one."""
        other, text = self.cluster.folder / "other.ini", self.cluster.config.read_text("ascii")
        other.write_text(text.replace("id = 1", "id = 2").replace("= n1", "= other").replace(
            f"size = {self.cluster.log_mib}", f"size = {self.cluster.log_mib * factor}"), "ascii")
        if factor == 1:
            shutil.rmtree(other.with_suffix(""), ignore_errors=True)
        return self.offline(f"{words} -c {other} --node 1")

    def resize(self) -> Cost:
        """A format of the same size would take twice as long as the baseline."""
        self.create("restore log.bak")
        found = self.create("log resize", 2)
        return found._replace(wall_s=found.wall_s / 2)

    def catch_up(self, numbers: Iterator[int]) -> Cost:
        with learner(self.cluster, next(numbers), "dsync") as reach:
            begin_s = time.monotonic()
            return Cost(0, reach(self.count).time_s - begin_s, 1)

    def reads(self) -> Jobs:
        return {"a reader in C": lambda: self.load("read", self.count, self.count),
                "`read`": lambda: self.command("read"),
                "`read --json`": lambda: self.command("read --json"),
                "`backup`": self.back_up,
                "`archive write`": lambda: cost(*archive_all(self.cluster, "pieces")),
                "a new member": functools.partial(self.catch_up, itertools.count(2))}

    def stopped(self) -> Jobs:
        names = {"archive read": "pieces", "archive read --fingerprints": "pieces",
                 "backup --verify": "log.bak", "log verify": "{}", "log dump": "{}",
                 "log dump --json": "{}", "log ls": "{}", "log backup": "{} --output copy.bak"}
        return {**{f"`{name}`": functools.partial(self.offline, f"{name} {words}")
                   for name, words in names.items()},
                "`format`": lambda: self.create("format"),
                "`restore`": lambda: self.create("restore log.bak"),
                "`recover`": lambda: self.create("recover {}"),
                "`log resize`": self.resize}

    def appends(self) -> Jobs:
        return {"a writer in C": lambda: self.load("write", 1, self.size, self.count),
                "`append`": lambda: self.command("append", "lines"),
                "`append --from-json`": lambda: self.command("append --from-json", "json"),
                "`append --expect`": self.append_at_end}


def take_turns(setup: Setup, jobs: Jobs) -> dict[str, list[Cost]]:
    return alternate(setup.rounds(ROUNDS), jobs, lambda name: jobs[name]())


@contextlib.contextmanager
def new_log(setup: Setup, size: int, log_mib: int, groups: int = 1) -> Iterator[Log]:
    count = log_mib * MIB // 2 // (size + RECORD_OVERHEAD) // groups
    write_lines(size, count)
    cluster = Cluster(setup.build, count=1, log_mib=log_mib, groups=groups)
    yield Log(cluster, size, count)
    shutil.rmtree(cluster.folder)


def measure_commands(setup: Setup, size: int, log_mib: int) -> dict[str, list[Cost]]:
    with new_log(setup, size, log_mib) as log:
        with log.cluster.serving():
            log.command("append", "lines")
            log.command("read --json", sink="json")
            found = take_turns(setup, log.reads())
            call(log.cluster.thole, "position", "-c", log.cluster.config, "archive", "--forget")
        found |= take_turns(setup, log.stopped())
        with log.cluster.serving():
            found |= take_turns(setup, log.appends())
    with new_log(setup, size, log_mib, GROUPS) as log, log.cluster.serving():
        for group in range(GROUPS):
            log.command(f"append --group {group}", "lines")
        found |= take_turns(setup, {f"`backup` of {GROUPS} groups": log.back_up})
    for name in "copy.bak", "recovered.bak":
        pathlib.Path(name).unlink()
    return found


def add_archiver(table: Table, setup: Setup) -> None:
    cluster, count = Cluster(setup.build, log_mib=512), 20000 if setup.is_quick else 1000000
    write = cluster.load_command(PATIENCE_S, "write", 1, BULK_BYTES, count)
    archiver_s, gaps = [], []

    def turn(has_archiver: bool) -> Cost:
        if not has_archiver:
            return cost(*write)
        command = archive_all(cluster, "pieces")
        call(*command)
        with running(*command, "--every", "500ms"):
            writer = cost(*write)
            before = resource.getrusage(resource.RUSAGE_CHILDREN)
        call(*command, "--accept-gap", "--no-hold")  # The next turn may have no archiver.
        archiver_s.append(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - sum(before[:2]))
        gaps.append(not call(cluster.thole, "backup", "--verify", "pieces", good=(0, 1)))
        return writer
    with cluster.serving():
        found = alternate(setup.rounds(ROUNDS), [True, False], turn)
    shutil.rmtree(cluster.folder)
    table.add_note("Beside a bulk writer of 1 KiB on three nodes, the archiver's figure is {}. The "
                   "writer keeps {} of its rate, and {} archives have a gap.",
                   Figure(ratios((one.cpu_s for one in found[True]), archiver_s), goal=Goal(0.75)),
                   Figure(ratios(*([one.wall_s for one in found[key]] for key in (False, True))),
                          goal=Goal(0.8)),
                   Figure([sum(gaps)], goal=Goal(high=0)))


def measure(setup: Setup) -> Table:
    setup.select_python_package()
    log_mib = QUICK_MIB if setup.is_quick else USUAL_MIB
    sizes = {USUAL: SIZES[USUAL]} if setup.is_quick else {**SIZES, TENFOLD: SIZES[USUAL]}
    columns = {title: measure_commands(setup, size, log_mib * (10 if title == TENFOLD else 1))
               for title, size in sizes.items()}
    table = Table(["job", "baseline", *columns])
    for job, baseline, goal, is_wall in PAIRS:
        table.add(job + (", wall time" if is_wall else ""), baseline, *(
            Figure(ratios(*([one.wall_s if is_wall else one.cpu_s for one in found[name]]
                            for name in (baseline, job))),
                   goal=Goal(goal) if goal and title == USUAL else None)
            for title, found in columns.items()))
    add_archiver(table, setup)
    if TENFOLD in columns:
        growth, job = max((columns[TENFOLD][job][0].peak_kib / costs[0].peak_kib, job)
                          for job, costs in columns[USUAL].items())
        table.add_note(f"With ten times as many records, the memory of {job} grows most, by a "
                       "factor of {}.", Figure([growth], goal=Goal(high=10)))
    return table
