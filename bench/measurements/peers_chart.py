"""The rows of bench/peers as a bar chart in SVG: latency and rate for each load.

It draws the figures of the table. A p99 appears only if every system under the load has a trusted
one, because a bar beside a gap would read as a comparison.
"""
from collections.abc import Sequence
from typing import NamedTuple

from .peers_table import (Json, describe_load, format_median, format_rate, format_us,
                          notes_on_frames, notes_on_moves)
from .svg import GREY, LIGHT_BLUE, MARGIN, MUTED, ORANGE, TEXT, WIDTH, line, picture, text

NAME_WIDTH, LABEL_WIDTH, LINE_HEIGHT, BAR_HEIGHT = 176, 58, 22, 14  # Pixels.
NAME_LETTERS = 18


class Bar(NamedTuple):
    label: str
    spread: Json | None
    floor: Json | None = None


def is_doubtful(row: Json) -> bool:
    return row["p50_ns"] is not None and row["trusted_ns"]["p50"] is None


def columns_of(rows: Sequence[Json]) -> dict[str, list[Bar]]:
    has_tail = all(row["p99_ns"] and row["trusted_ns"]["p99"] for row in rows)
    columns = {f"{name} latency, µs": [
        Bar(format_median(row[f"{name}_ns"], format_us) + ("*" if is_doubtful(row) else ""),
            row[f"{name}_ns"], row[f"floor_{name}_ns"]) for row in rows]
        for name in (["p50", "p99"] if has_tail else ["p50"])}
    rates = [row["records_per_s"] for row in rows]
    columns["records/s"] = [Bar(format_rate(rate["median"]) if rate else "no valid run", rate)
                            for rate in rates]
    return columns


def draw_column(bars: Sequence[Bar], left: int, width: int, lines: Sequence[int]) -> list[str]:
    """The scale is linear, from 0. The labels stand before the bars."""
    ends = [bar.spread["max"] for bar in bars if bar.spread]
    ends += [bar.floor["median"] for bar in bars if bar.floor]
    scale = (width - LABEL_WIDTH) / (max(ends, default=0) or 1)
    parts = []
    for y, bar in zip(lines, bars):
        top, middle = y - BAR_HEIGHT + 2, y - BAR_HEIGHT / 2 + 2
        parts.append(text(left - 6, y, bar.label, 'text-anchor="end"'))
        if bar.spread:
            parts += [f'<rect x="{left}" y="{top}" width="{bar.spread["median"] * scale:.1f}" '
                      f'height="{BAR_HEIGHT}" fill="{LIGHT_BLUE if y == lines[0] else GREY}"/>',
                      line([(left + bar.spread[end] * scale, middle) for end in ("min", "max")],
                           TEXT, 'stroke-width="1.5" class="range"')]
        if bar.floor:
            x = left + bar.floor["median"] * scale
            parts.append(line([(x, top - 2), (x, top + BAR_HEIGHT + 2)], ORANGE,
                              'stroke-width="2" class="floor"'))
    return parts


def draw_load(rows: Sequence[Json], top: int) -> list[str]:
    """A line of headings, and one for each system."""
    lines = [top + LINE_HEIGHT * (number + 1) for number in range(len(rows))]
    parts = [text(MARGIN, top, describe_load(rows[0]["load"]), 'font-weight="bold"')]
    for y, row in zip(lines, rows):
        name = f"{row['system']} {row['version'] or ''}"
        name = name if len(name) <= NAME_LETTERS else row["system"][:NAME_LETTERS]
        parts.append(text(MARGIN, y, name))
    columns = columns_of(rows)
    width = (WIDTH - 2 * MARGIN - NAME_WIDTH + LABEL_WIDTH) // len(columns)
    for number, (heading, bars) in enumerate(columns.items()):
        left = 2 * MARGIN + NAME_WIDTH + number * width
        parts += [text(left, top, heading, f'fill="{MUTED}"'),
                  *draw_column(bars, left, width - MARGIN, lines)]
    return parts


def as_svg(title: str, rows: Sequence[Json]) -> str:
    parts, y = [], MARGIN + BAR_HEIGHT
    for load in dict.fromkeys(row["load"] for row in rows):
        of_load = [row for row in rows if row["load"] == load]
        parts += draw_load(of_load, y)
        y += LINE_HEIGHT * (len(of_load) + 1) + MARGIN
    nodes = " or ".join(dict.fromkeys(str(row["nodes"]) for row in rows if row["nodes"]))
    notes = ["Bar: median of the valid runs. Line: their range. Orange mark: the floor, a commit's "
             "bare writes and frames.", title, f"Nodes of each system: {nodes or 'unknown'}."]
    if any(map(is_doubtful, rows)):
        notes.append("*: half of the runs or more had pauses of the machine in their p50, an "
                     "election or too short a warm-up.")
    notes += dict.fromkeys(f"NOT DURABLE: {row['system']}" for row in rows
                           if row["durable"] is False)
    return picture(parts, notes + notes_on_frames(rows) + notes_on_moves(rows), y)
