"""Whether the floor is a lower bound: no system beats it, and its writes cost what fio's do."""
import itertools
import os

from .built import FLOOR_PROBE
from .processes import call_json
from .setup import FLOOR, P50, Setup, alternate
from .table import Figure, Goal, Table, numbers, ratios

FILE_MIB = 64


def compare_systems(setup: Setup, systems: list[tuple[str, str, str]]) -> Table:
    """Each system has a name, a flag and a durability."""
    table = Table(["system", "durability", "outstanding", "p50, divided by the floor"])
    counts = [64] if setup.is_quick else [1, 64, 256, 4096]
    for (name, flag, durability), count in itertools.product(systems, counts):
        flags = f"--closed --clients {count} --durability {durability}"
        if not flag.startswith("--target"):
            flags += f" --log-size {32 if durability == 'memory' else 256 if count > 1 else 64}MiB"
        runs = [setup.bench(0.5, flags, flag) for _ in range(setup.rounds())]
        table.add(name, f"`{durability}`", f"{count:,}",
                  Figure(ratios(numbers(runs, P50), numbers(runs, FLOOR)), goal=Goal(low=0.95)))
    return table


def measure_thole(setup: Setup) -> Table:
    places = {"thole in one process": "--local=3", "thole in three processes": "--processes"}
    return compare_systems(setup, [(name, flag, durability) for name, flag in places.items()
                                   for durability in ("memory", "dsync")])


def measure_peers(setup: Setup) -> Table:
    systems = [(name, f"--target={name}:{path}", durability)
               for name, path in setup.servers.items() for durability in ("memory", "dsync")
               if (name, durability) != ("nats", "dsync")]  # Debian's NATS is never durable.
    return compare_systems(setup, [*systems, ("libraft", "--target=libraft", "dsync")])


def write_for_a_turn(setup: Setup, program: str, depth: int, size: int) -> dict[str, float]:
    """Both programs have the same file, flags, CPU and way of waiting."""
    seconds = setup.seconds(0.8)
    pinned = "taskset", "-c", max(os.sched_getaffinity(0))
    if program == "floor":
        found = call_json(*pinned, setup.build / FLOOR_PROBE, "log", depth, size, seconds)
        return {"writes/s": found["writes"] / seconds, "mean, us": found["mean_ns"] / 1e3}
    found = call_json(
        *pinned, "fio", "--name=floor", "--filename=log", "--ioengine=io_uring", "--direct=1",
        "--sync=dsync", "--rw=write", f"--bs={size}", f"--iodepth={depth}", f"--size={FILE_MIB}m",
        "--time_based", f"--runtime={round(seconds * 1000)}ms", "--overwrite=1",
        "--registerfiles=1", "--scramble_buffers=0", "--output-format=json")["jobs"][0]["write"]
    return {"writes/s": found["iops"], "mean, us": found["lat_ns"]["mean"] / 1e3}


def measure_disk(setup: Setup) -> Table:
    with open("log", "wb") as file:
        file.write(bytes(FILE_MIB << 20))
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    table = Table(["durable writes", "measures", "fio", "the floor", "ratio"])
    # With several writes in flight, the mean follows from the rate.
    for depth, size, keys in (1, 4096, ["writes/s", "mean, us"]), (4, 65536, ["writes/s"]):
        found = alternate(setup.rounds(11), ["fio", "floor"],
                          lambda program: write_for_a_turn(setup, program, depth, size))
        for key in keys:
            theirs, ours = (numbers(turns, key) for turns in found.values())
            table.add(f"{size // 1024} KiB, {depth} in flight", key, Figure(theirs), Figure(ours),
                      Figure(ratios(ours, theirs), goal=Goal(0.9, 1.1)))
    return table
