"""Three durable nodes on kernel UDP, AF_XDP and virtio, and libraft, all in the same rounds.

A turn of thole is one round of bench/bypass with one row. A turn of libraft is one run of
`thole bench` for each load.
"""
from typing import Any

from .commands import result_of
from .peers_programs import Unavailable
from .processes import Failed
from .setup import P50, P99, RATE, Setup, alternate
from .table import Figure, Goal, Table, gain, numbers

# Nine rounds are the fewest whose interval leaves out the best and the worst one.
ROUNDS, LENGTH_S = 9, 0.4
CLIENTS, QUICK_CLIENTS = (1, 64, 1000), (1, 8)
ROWS = {"udp": "3-udp-veth-durable", "af_xdp": "3-af_xdp-durable", "virtio": "3-virtio-durable"}
LIBRAFT = "libraft"
# By the port, the number of clients, and the system whose rate is the divisor.
GOALS = {("virtio", 64, "udp"): Goal(low=2), ("virtio", 64, LIBRAFT): Goal(low=2.5)}

Turn = dict[str, Any]  # A row of bench/bypass, or the same figures of libraft.


def run_thole(setup: Setup, port: str, clients: tuple[int, ...]) -> Turn:
    result = result_of("bypass", ROWS[port], "--build", setup.build, "--rounds", 1, "--seconds",
                       setup.seconds(LENGTH_S), "--clients", ",".join(map(str, clients)),
                       "--leader-cpu")
    row: Turn = result["cluster_rows"][0]
    if row["failure"]:
        raise Failed(f"{row['name']}: {row['failure']}")
    return row


def run_libraft(setup: Setup, clients: tuple[int, ...]) -> Turn:
    figures = {}
    for count in clients:
        result = setup.bench(LENGTH_S, f"--target=libraft --closed --writers={count} --size=256 "
                             "--no-floor")
        if why_not := (result["durability_proof"] or {}).get("why_not"):
            setup.failures.append(f"libraft is not durable: {why_not}")
        for key, path in ("per_s", RATE), ("p50_ns", P50), ("p99_ns", P99):
            figures[f"clients_{count}_{key}"] = numbers([result], path)
    return {"figures": figures, "version": result["config"]["target_version"]}


def values(turns: list[Turn], key: str, unit: float = 1) -> list[float]:
    return [turn["figures"][key][0] / unit for turn in turns]


def title_of(system: str, turn: Turn) -> str:
    if system == LIBRAFT:
        return f"libraft {turn['version']}"
    return ", ".join(filter(None, [f"`{system}`", turn["xdp_mode"]]))


def add_rows(table: Table, found: dict[str, list[Turn]], count: int) -> None:
    def of(system: str, key: str, unit: float = 1) -> list[float]:
        return values(found[system], f"clients_{count}_{key}", unit)

    def ratio(system: str, key: str, base: str, goal: Goal | None = None) -> str | Figure:
        return "" if system in (base, LIBRAFT) else gain(of(system, key), of(base, key), goal)

    def only_of_thole(system: str, key: str, unit: float) -> str | Figure:
        return "" if system == LIBRAFT else Figure(of(system, key, unit), spread="none")

    for system, turns in found.items():
        p99 = Figure(of(system, "p99_ns", 1e3), spread="none")
        table.add(f"{count:,}", title_of(system, turns[0]), Figure(of(system, "per_s", 1e3)),
                  *(ratio(system, "per_s", base, GOALS.get((system, count, base)))
                    for base in ("udp", LIBRAFT)),
                  Figure(of(system, "p50_ns", 1e3), spread="none"), ratio(system, "p50_ns", "udp"),
                  "too few records" if p99.median is None else p99,
                  only_of_thole(system, "leader_cpu_ns", 1e3),
                  only_of_thole(system, "busy_share", 0.01))


def describe_switch(turn: Turn) -> str:
    count, share = turn["switch"]["other_count"], turn["switch"]["disk_interrupt_share"]
    others = {0: "that CPU with it", 1: "one CPU"}.get(count, f"{count} CPUs")
    disk = ("The kernel names no interrupt of the disk." if share is None else
            f"The switch's CPU takes {100 * share:.0f} % of the disk's interrupts.")
    return ("The switch reserves 1 GiB, and takes a whole CPU, on which it polls even without "
            f"load. So on `virtio` the nodes and the clients share {others}. {disk}")


def measure(setup: Setup) -> Table:
    if not setup.is_root:
        raise Unavailable("the rows on veth and on the switch need root")
    clients = QUICK_CLIENTS if setup.is_quick else CLIENTS
    found = alternate(setup.rounds(ROUNDS), [*ROWS, LIBRAFT], lambda system: (
        run_libraft(setup, clients) if system == LIBRAFT else run_thole(setup, system, clients)))
    table = Table(["clients", "port or system", "thousand records/s", "ratio to `udp`",
                   "ratio to libraft", "p50, us", "ratio to `udp`", "p99, us", "leader's CPU, us",
                   "thread busy, %"], notes=[setup.describe_rounds(ROUNDS, LENGTH_S)])
    for count in clients:
        add_rows(table, found, count)
    verified = min(share for port in ROWS for count in clients
                   for share in values(found[port], f"clients_{count}_verified_share"))
    table.notes += [
        "libraft runs on loopback, and gets its load from `thole bench`.",
        "`leader's CPU` is the leader's time for one request, without its polling for work.",
        describe_switch(found["virtio"][0]),
        "Each load of thole in the table was read back" +
        (" whole." if verified >= 1 else f", at least in its last {int(100 * verified)} %.")]
    udp, xdp, virtio = (values(found[port], "large_per_s", 1e6 / 1024) for port in ROWS)
    table.add_note("One client with 1,024 records of 1 KiB in flight gets {} on `udp`, {} times "
                   "that on `af_xdp`, and {} times that on `virtio`.", Figure(udp, "MB/s"),
                   gain(xdp, udp), gain(virtio, udp))
    return table
