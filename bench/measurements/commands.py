"""All rows of bench/bypass and bench/cost, from the results of these commands."""
import sys
from typing import Any

from .peers_programs import REPOSITORY
from .processes import call_json
from .setup import Setup
from .table import Figure, Goal, Table, ratios

P50_GOALS = {"memif": Goal(high=0.5), "3-af_xdp": Goal(high=0.8)}
XDP_GOALS = {"udp-veth": Goal(low=0.7), "xdp-sockets": Goal(low=0.7), "3-udp-veth": Goal(low=0.9),
             "3-udp-veth-durable": Goal(low=0.7)}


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


def count_instructions(setup: Setup) -> Table:
    found = result_of("cost", "--build", setup.build, *(["poll"] if setup.is_quick else []))
    if found["over_budget"] is None:
        setup.left_out.append(f"there are no budgets for {found['build']}")
    setup.failures += found["over_budget"] or []
    table = Table(["instructions for", "client", "leader", "each follower"])
    for name, counts in found["instructions"].items():
        table.add(found["titles"][name], *(Figure([round(count)]) for count in counts.values()))
    return table
