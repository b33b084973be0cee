"""What the archiver costs, whether it keeps up, and how it scales to many pieces."""
import pathlib
import resource
import shutil
import statistics

from .cluster import ENDLESS, Cluster
from .processes import PATIENCE_S, Failed, call, call_json, running
from .setup import RATE, Setup, alternate
from .table import Figure, Goal, Table, numbers, ratios

MIB = 1 << 20
RECORD_BYTES, BULK_BYTES = 256, 1024
LOG_MIB = 512
SEARCHES = 9


def archive_all(cluster: Cluster, folder: str, *flags: object) -> list[object]:
    """The command that begins a new archive at the start of the log."""
    shutil.rmtree(folder, ignore_errors=True)
    call(cluster.thole, "position", "-c", cluster.config, "archive", "--forget")
    return [cluster.thole, "archive", "write", "-c", cluster.config, folder, *flags]


def cpu_s(*command: object) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    call(*command)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def add_cost(table: Table, setup: Setup) -> None:
    cluster, count = Cluster(setup.build, log_mib=LOG_MIB), 50000 if setup.is_quick else 800000

    def turn(name: str) -> float:
        pathlib.Path("log.bak").unlink(missing_ok=True)
        archive = archive_all(cluster, "cost")
        backup = [cluster.thole, "backup", "-c", cluster.config, "--output", "log.bak"]
        return cpu_s(*(archive if name == "archive" else backup)) * 1e9 / count
    with cluster.serving():
        cluster.load(PATIENCE_S, "write", 1, RECORD_BYTES, count)
        found = alternate(setup.rounds(), ["archive", "backup"], turn)
    shutil.rmtree(cluster.folder)
    table.add(f"CPU time for a record of {RECORD_BYTES} B", Figure(found["archive"], "ns"))
    table.add("that time, divided by the one of `thole backup`",
              Figure(ratios(found["archive"], found["backup"]), goal=Goal(high=1.2)))


def add_load(table: Table, setup: Setup) -> None:
    cluster = Cluster(setup.build, log_mib=LOG_MIB)
    missing = []

    def write() -> object:
        return setup.bench(length_s, f"--no-floor --rate={rate} --size={BULK_BYTES}", "--force",
                           "-c", cluster.config, may_overload=True)

    def turn(has_archiver: bool) -> object:
        if not has_archiver:
            return write()
        command = archive_all(cluster, "load")
        call(*command)
        with running(*command, "--every", "500ms"):
            result = write()
        call(*command, "--accept-gap", "--no-hold")  # The next turn may have no archiver.
        missing.append(int(not call(cluster.thole, "backup", "--verify", "load", good=(0, 1))))
        shutil.rmtree("load")
        return result
    with cluster.serving():
        highest = cluster.load(setup.seconds(3), "write", 1, BULK_BYTES, ENDLESS)
        rate = round(highest["bytes"] / BULK_BYTES * 1e9 / highest["ns"] / 2)
        length_s = 10 * (LOG_MIB * 5 // 8) * MIB / BULK_BYTES / rate
        found = alternate(setup.rounds(3), [True, False], turn)
    shutil.rmtree(cluster.folder)
    table.add("a writer at half of its highest rate, for ten times the retention",
              Figure(numbers(found[True], RATE, 1e6 / BULK_BYTES), "MB/s"))
    table.add("that rate, divided by the one without an archiver",
              Figure(ratios(numbers(found[True], RATE), numbers(found[False], RATE)),
                     goal=Goal(low=0.95)))
    table.add("archives with a gap", Figure([sum(missing)], goal=Goal(high=0)))


def opened_pieces(*command: object) -> int:
    call("strace", "--follow-forks", "--trace=openat", "--output=trace", *command)
    return pathlib.Path("trace").read_text("utf-8").count('.bak"')


def peak_kib(*command: object) -> int:
    """A child of this process would inherit its peak."""
    call("time", "--format=%M", "--output=peak", *command)
    return int(pathlib.Path("peak").read_text("utf-8"))


def add_scale(table: Table, setup: Setup) -> None:
    cluster, count = Cluster(setup.build, count=1), 1000 if setup.is_quick else 100000
    read = [cluster.thole, "archive", "read", "many"]
    peaks: dict[str, list[int]] = {"archiver": [], "reader": []}
    with cluster.serving():
        write = archive_all(cluster, "many", "--piece-size", 1)  # One new record in each piece.
        for more in count // 10, count - count // 10:
            call(cluster.thole, "append", "-c", cluster.config,
                 stdin=f"{'x' * RECORD_BYTES}\n" * more)
            peaks["archiver"].append(peak_kib(*write))
            # The kernel's figure for the same small process varies by some percent.
            peaks["reader"].append(statistics.median_low(peak_kib(*read) for _ in range(5)))
        if call_json(cluster.thole, "backup", "--verify", "many", "--json")["pieces"] != count:
            raise Failed(f"the archive does not have {count} pieces")
        opened = {"the archiver's start": [opened_pieces(*write, "--then", "true")]}
    offsets = range(0, count, count // SEARCHES)
    times = [call_json(*read, "--from", offset, "--count", 1, "--json")["time"]
             for offset in offsets]
    for name, flag, values in ("an offset", "--from", offsets), ("a time", "--since", times):
        opened[f"finding {name}"] = [opened_pieces(*read, flag, value, "--count", 1)
                                     for value in values]
    for name, counts in opened.items():
        table.add(f"most pieces of {count:,} that {name} opens",
                  Figure([max(counts)], goal=Goal(high=30)))
    for name, (small, large) in peaks.items():
        table.add(f"the {name}'s memory with {count:,} pieces", Figure([large / 1024], "MiB"))
        table.add("that memory, divided by the one with a tenth of them",
                  Figure([large / small], goal=Goal(high=1.05)))


def measure(setup: Setup) -> Table:
    table = Table(["the archive", "figure"])
    add_cost(table, setup)
    add_load(table, setup)
    add_scale(table, setup)
    return table
