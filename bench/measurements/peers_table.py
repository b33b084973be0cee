"""The summary of bench/peers: one row for each load and system, as JSON, text and Markdown.

Figures come from valid runs only. Every other run is listed with its reason. This module must not
know how runs are started.
"""
import dataclasses
import re
import statistics
from collections.abc import Callable, Sequence
from typing import Any

Json = dict[str, Any]

# The figures of a row, and where the result of a run has them.
FIGURES = {
    "records_per_s": ("achieved_per_s",),
    "p50_ns": ("latency_ns", "response", "p50"),
    "p99_ns": ("latency_ns", "response", "p99"),
    "floor_p50_ns": ("floors_ns", "commit_p50"),
    "floor_p99_ns": ("floors_ns", "commit_p99"),
    "servers_cpu_ns": ("cost_per_record", "servers_cpu_ns"),
    "client_cpu_ns": ("cost_per_record", "client_cpu_ns"),
}
HEADINGS = ["load", "system", "records/s", "p50, us", "p99, us", "floor p50, us", "CPU, us",
            "CPUs", "durable", "valid"]
PERCENTILES = ["p50", "p90", "p99"]  # A run judges its latencies up to p99.
TEXT_COLUMNS = 2  # The others are aligned to the right.


@dataclasses.dataclass(frozen=True)
class Run:
    system: str
    load: str
    round: int
    folder: str  # Below the folder of all runs.
    exit_code: int
    result: Json | None  # None: the run failed before it had one.
    message: str  # Why it failed.

    @property
    def verdict(self) -> str:
        if self.result is not None and not self.result["valid"]:
            return "invalid"
        return "valid" if self.result is not None and self.exit_code == 0 else "failed"

    @property
    def why(self) -> str | None:
        if self.verdict == "valid":
            return None
        return "; ".join(value_at(self.result, "invalid_reasons") or [self.message])


def value_at(value: Any, *keys: str) -> Any:
    """The value below these keys, or None if an object on the way is null."""
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value


def spread_of(values: Sequence[float | None]) -> Json | None:
    """A figure is unknown if a run lacks it: the runs that have it need not be typical."""
    known = [value for value in values if value is not None]
    if not known or len(known) < len(values):
        return None
    return {"median": statistics.median(known), "min": min(known), "max": max(known)}


def servers_cpus(result: Json | None) -> float | None:
    """How many CPUs all servers together kept busy."""
    each_ns = value_at(result, "cost_per_record", "servers_cpu_ns")
    return None if each_ns is None else each_ns * value_at(result, "achieved_per_s") / 1e9


def trusted_ns(result: Json, percentile: str) -> Any:
    """None after an election or too short a warm-up, or if pauses have raised this percentile or a
    lower one."""
    paused = set(value_at(result, "pauses", "included_in") or [])
    if (result.get("elections") or result.get("warmup_too_short") or
            paused & set(PERCENTILES[:PERCENTILES.index(percentile) + 1])):
        return None
    return value_at(result, "latency_ns", "response", percentile)


def trusted_spread(results: Sequence[Json], percentile: str) -> Json | None:
    """Of the runs that trust the percentile, if these are the majority."""
    values = [ns for ns in (trusted_ns(result, percentile) for result in results) if ns is not None]
    return spread_of(values) if 2 * len(values) > len(results) else None


def row_of(runs: Sequence[Run]) -> Json:
    """Summarize the repetitions of one system under one load."""
    results = [run.result for run in runs if run.result is not None]
    valid = [run.result for run in runs if run.result is not None and run.verdict == "valid"]
    config = results[0]["config"] if results else {}
    proofs = [result["durability_proof"] or {} for result in valid]
    return {
        "load": runs[0].load,
        "system": runs[0].system,
        "version": config.get("target_version"),
        "settings": config.get("target_settings"),
        "nodes": config.get("nodes"),
        "frames": config.get("frames"),
        "valid_count": len(valid),
        **{name: spread_of([value_at(result, *keys) for result in valid
                            if keys[0] != "floors_ns" or result.get("floor_valid") is not False])
           for name, keys in FIGURES.items()},
        "servers_cpus": spread_of([servers_cpus(result) for result in valid]),
        "durable": all(result["durable"] for result in valid) if valid else None,
        "durability_proved": all(proof.get("proved") for proof in proofs) if valid else None,
        "durability_why": next(filter(None, (proof.get("why_not") for proof in proofs)), None),
        "latency_trusted": all(result["latency_trusted"] for result in valid) if valid else None,
        "trusted_ns": {name: trusted_spread(valid, name) for name in PERCENTILES},
        "moved_to_one_cpu_count": sum(bool(result.get("moved_to_one_cpu")) for result in valid),
        "runs": [{"round": run.round, "folder": run.folder, "verdict": run.verdict, "why": run.why}
                 for run in runs],
    }


def rows_of(runs: Sequence[Run]) -> list[Json]:
    """The rows, in the order of the first round."""
    groups: dict[tuple[str, str], list[Run]] = {}
    for run in runs:
        groups.setdefault((run.load, run.system), []).append(run)
    return [row_of(group) for group in groups.values()]


def describe_load(name: str) -> str:
    """JSON and folders name a closed loop after its flag, although `--clients` has one client."""
    name = re.sub(r" client(s?)$", r" record\1 in flight", name)
    return re.sub(r" writer(s?)$", r" separate client\1", name)


def format_number(value: float) -> str:
    """Three significant digits, and no exponent."""
    return f"{value:.{2 if value < 9.995 else 1 if value < 99.95 else 0}f}"


def format_rate(per_s: float) -> str:
    if per_s >= 999500:
        return format_number(per_s / 1e6) + "M"
    return format_number(per_s / 1e3) + "k" if per_s >= 999.5 else f"{per_s:.0f}"


def format_us(ns: float) -> str:
    return format_number(ns / 1e3)


def format_median(spread: Json | None, form: Callable[[float], str]) -> str:
    return "-" if spread is None else form(spread["median"])


def format_spread(row: Json, figure: str, form: Callable[[float], str]) -> str:
    spread = row[figure]
    if spread is None or row["valid_count"] == 1:
        return format_median(spread, form)
    return f"{form(spread['median'])} ({form(spread['min'])}-{form(spread['max'])})"


def format_durability(row: Json) -> str:
    if row["durable"] is None:
        return "-"
    return "proved" if row["durability_proved"] else "yes" if row["durable"] else "NO"


def cells_of(row: Json) -> list[str]:
    rate = format_spread(row, "records_per_s", format_rate)
    if row["valid_count"] == 0:
        rate = "INVALID" if any(run["verdict"] == "invalid" for run in row["runs"]) else "FAILED"
    valid = f"{row['valid_count']} of {len(row['runs'])}"
    return [describe_load(row["load"]), row["system"], rate,
            format_spread(row, "p50_ns", format_us), format_spread(row, "p99_ns", format_us),
            format_median(row["floor_p50_ns"], format_us),
            format_median(row["servers_cpu_ns"], format_us),
            format_median(row["servers_cpus"], format_number), format_durability(row),
            valid + ("*" if row["latency_trusted"] is False else " ")]


def notes_on_moves(rows: Sequence[Json]) -> list[str]:
    return [f"{row['system']}, {describe_load(row['load'])}: in {row['moved_to_one_cpu_count']} "
            f"of {row['valid_count']} runs, nodes moved to one CPU to avoid the host's pauses. "
            "That can shorten their tail." for row in rows if row["moved_to_one_cpu_count"]]


def notes_on_frames(rows: Sequence[Json]) -> list[str]:
    """Only thole has keys, so its figures alone include their cost."""
    modes = {row["system"]: row["frames"] for row in rows if row["frames"] is not None}
    notes = [f"The frames of {system} are {mode}." for system, mode in modes.items()]
    if set(modes.values()) - {"plain"}:
        notes[-1] += " Other systems and the floor neither encrypt nor authenticate."
    return notes


def notes_of(rows: Sequence[Json]) -> list[str]:
    """What a reader needs beside the figures: their meaning, the systems, and the bad runs."""
    notes = ["Figures are the median (lowest-highest) of the valid runs. CPU: of all servers, "
             "for one record. CPUs: how many they kept busy."]
    if any(row["latency_trusted"] is False for row in rows):
        notes.append("*: in at least one run, the latencies are not trusted; the page says why.")
    notes += notes_on_frames(rows) + notes_on_moves(rows)
    for row in {row["system"]: row for row in rows if row["nodes"] is not None}.values():
        name = " ".join(filter(None, [row["system"], row["version"]]))
        nodes = f"{row['nodes']} node{'' if row['nodes'] == 1 else 's'}"
        notes.append(f"{name}: " + "; ".join(filter(None, [nodes, row["settings"]])))
    notes += dict.fromkeys(f"NOT DURABLE: {row['system']}: {row['durability_why']}"
                           for row in rows if row["durability_why"] is not None)
    for row in rows:
        notes += [f"{run['verdict'].upper()}: {row['system']}, {describe_load(row['load'])}, round "
                  f"{run['round']}: {run['why']}" for run in row["runs"] if run["why"] is not None]
    return notes


def printable(text: str) -> str:
    """Names and messages come from users and other programs, and must not control a terminal."""
    return "".join(character if character.isprintable() else "?" for character in text)


def as_text(title: str, rows: Sequence[Json]) -> str:
    table = [HEADINGS] + [[printable(cell) for cell in cells_of(row)] for row in rows]
    widths = [max(map(len, column)) for column in zip(*table)]
    lines = [printable(title)]
    for number, cells in enumerate(table):
        if number != 1 and (number == 0 or cells[0] != table[number - 1][0]):
            lines.append("")
        lines.append("  ".join(cell.ljust(width) if column < TEXT_COLUMNS else cell.rjust(width)
                               for column, (cell, width) in enumerate(zip(cells, widths))).rstrip())
    return "\n".join([*lines, "", *map(printable, notes_of(rows))]) + "\n"


def escape_markdown(text: str) -> str:
    return re.sub(r"[\\`*_|<>\[\]&~]", r"\\\g<0>", printable(text).strip())


def as_markdown(title: str, rows: Sequence[Json]) -> str:
    alignment = ["---" if column < TEXT_COLUMNS else "--:" for column in range(len(HEADINGS))]
    table = [HEADINGS, alignment] + [list(map(escape_markdown, cells_of(row))) for row in rows]
    return "\n".join([escape_markdown(title), "", *(f"| {' | '.join(cells)} |" for cells in table),
                      "", *(f"- {escape_markdown(note)}" for note in notes_of(rows))]) + "\n"
