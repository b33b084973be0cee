"""The tables of bench/bypass, bench/peers and bench/cost, from the results of these commands."""
import json
import pathlib
import sys
from typing import Any

from .peers_programs import REPOSITORY
from .peers_table import notes_on_moves
from .processes import call_json
from .setup import FLOOR, P50, RATE, Setup
from .table import Figure, Goal, Table, numbers, ratios

P50_GOALS = {"memif": Goal(high=0.5), "3-af_xdp": Goal(high=0.8)}
XDP_GOALS = {"udp-veth": Goal(low=0.7), "xdp-sockets": Goal(low=0.7), "3-udp-veth": Goal(low=0.9),
             "3-udp-veth-durable": Goal(low=0.7)}
CLIENT_ROWS = ["udp-veth", "af_xdp", "vhost", "memif", "udp-veth-durable", "af_xdp-durable",
               "vhost-durable", "3-udp-veth", "3-af_xdp", "3-udp-veth-durable", "3-af_xdp-durable"]
CLIENT_GOALS = {("3-af_xdp", 64): Goal(low=1.25), ("vhost", 64): Goal(low=4),
                ("vhost-durable", 1000): Goal(low=3)}


def result_of(command: str, *words: object) -> Any:
    return call_json(sys.executable, REPOSITORY / "bench" / command, "--json", *words, good=(0, 1))


def measure_bypass(setup: Setup) -> Table:
    table = Table(["row", "a commit, p50", "ratio to `udp`", "records of 1 KiB",
                   "ratio to `udp`", "AF_XDP's rate / this rate"])
    result = result_of("bypass", "--build", setup.build, "--seconds", 0.1, "--rounds",
                       setup.rounds(7), "--clients", 0)
    rows = result["rows"] + result["floor_rows"] + result["cluster_rows"] + result["durable_rows"]
    rates = {row["name"]: row["figures"]["large_per_s"] for row in rows
             if not row["failure"] and not row["left_out"]}
    bases = {row["name"]: rates[row["baseline"]] for row in rows if row["baseline"] in rates}
    for row in rows:
        name, found = row["name"], row["figures"]
        if row["failure"]:
            setup.failures.append(f"{name}: {row['failure']}")
        elif row["left_out"]:
            setup.left_out.append(f"{name}: {row['left_out']}")
        else:
            p50_us = [ns / 1e3 for ns in found.get("commit_p50_ns", [])]
            goal = P50_GOALS.get(name)
            table.add(f"`{name}`" + (f", {row['xdp_mode']}" if row["xdp_mode"] else ""),
                      Figure(p50_us, "us") if p50_us else "",
                      Figure(found.get("commit_p50_ratio", []), goal=goal) if p50_us else "",
                      Figure([per_s * 1024 / 1e6 for per_s in found["large_per_s"]], "MB/s"),
                      Figure(ratios(rates[name], bases[name])) if name in bases else "",
                      Figure(found["xdp_ratio"], goal=XDP_GOALS.get(name))
                      if "xdp_ratio" in found else "")
    return table


def measure_many_clients(setup: Setup) -> Table:
    table = Table(["row", "clients", "thousand records/s", "ratio to `udp`", "p50", "p99",
                   "the program is busy"])
    counts = [8] if setup.is_quick else [64, 1000]
    if not setup.is_root:
        setup.left_out.append("the rows on veth need root")
    result = result_of("bypass", "--build", setup.build, "--seconds", setup.seconds(0.5),
                       "--rounds", setup.rounds(), "--clients", ",".join(map(str, counts)),
                       *(CLIENT_ROWS if setup.is_root else ["udp-polling", "vhost", "memif"]))
    for row in result["rows"] + result["durable_rows"] + result["cluster_rows"]:
        if row["failure"]:
            setup.failures.append(f"{row['name']}: {row['failure']}")
            continue
        for count in counts:
            rates, gains, p50_us, p99_us, busy = (
                [value / unit for value in row["figures"].get(f"clients_{count}_{key}", [])]
                for key, unit in [("per_s", 1e3), ("ratio", 1), ("p50_ns", 1e3), ("p99_ns", 1e3),
                                  ("busy_share", 0.01)])
            table.add(f"`{row['name']}`", f"{count:,}", Figure(rates),
                      Figure(gains, goal=CLIENT_GOALS.get((row["name"], count))),
                      Figure(p50_us, "us"), Figure(p99_us, "us"), Figure(busy, "%"))
    return table


def measure_peers(setup: Setup) -> Table:
    found = result_of("peers", "thole", "libraft", *setup.servers, "--thole", setup.thole,
                      "--clients", "1,256", "--rounds", setup.rounds(), "--out", "runs",
                      "--duration", f"{setup.seconds(3)}s", "--warmup", f"{setup.seconds(1)}s")
    if not found["complete"]:
        setup.failures.append("bench/peers has not made all runs")
    table = Table(["load", "system", "thousand records/s", "thole's rate, divided by it", "p50",
                   "ratio to thole", "floor", "ratio to the floor",
                   "CPU time of all servers for a record"], notes=notes_on_moves(found["rows"]),
                  chart=pathlib.Path("runs", "peers.svg").read_text("utf-8"))
    of_thole: dict[str, list[Any]] = {}  # It has the first row of each load.
    for row in found["rows"]:
        setup.failures += [f"{row['system']}, {row['load']}: {why}" for why in
                           [row["durability_why"], *(run["why"] for run in row["runs"])] if why]
        runs = [json.loads(pathlib.Path("runs", run["folder"], "result.json").read_bytes())
                if run["verdict"] == "valid" else None for run in row["runs"]]
        bases = of_thole.setdefault(row["load"], runs)
        rates, p50_us, floor_us = (numbers(runs, path, 1e3) for path in (RATE, P50, FLOOR))
        table.add(row["load"], f"{row['system']} {row['version'] or ''}".strip(),
                  Figure(rates), Figure(ratios(numbers(bases, RATE, 1e3), rates)),
                  Figure(p50_us, "us"), Figure(ratios(p50_us, numbers(bases, P50, 1e3))),
                  Figure(floor_us, "us"), Figure(ratios(p50_us, floor_us)),
                  Figure(numbers(runs, "cost_per_record.servers_cpu_ns", 1e3), "us"))
    return table


def count_instructions(setup: Setup) -> Table:
    found = result_of("cost", "--build", setup.build, *(["poll"] if setup.is_quick else []))
    if found["over_budget"] is None:
        setup.left_out.append(f"there are no budgets for {found['build']}")
    setup.failures += found["over_budget"] or []
    table = Table(["instructions for", "client", "leader", "each follower"])
    for name, counts in found["instructions"].items():
        table.add(found["titles"][name], *(Figure([round(count)]) for count in counts.values()))
    return table
