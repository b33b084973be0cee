"""The rows of bench/peers as a bar chart in SVG: latency and rate for each load.

It draws only trusted percentiles. A tail needs that of every system under the load, because a bar
beside a gap would read as a comparison. The picture has no script, so a README can show it.
"""
import html
import textwrap
from collections.abc import Sequence

from .peers_table import (PERCENTILES, Json, format_rate, format_us, notes_on_moves, printable,
                          value_at)

WIDTH, MARGIN, NAME_WIDTH, LABEL_WIDTH = 840, 16, 140, 62  # Pixels, as the next.
LINE_HEIGHT, BAR_HEIGHT = 22, 14
NAME_LETTERS, NOTE_LETTERS = 18, 120
TEXT, MUTED, FIRST_BAR, OTHER_BAR = "#1b2430", "#5f6b7a", "#0072b2", "#aab3bf"

Bar = tuple[float, str]  # Its value and its label.


def text(x: float, y: int, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y}" {style}>{html.escape(printable(words))}</text>'


def columns_of(rows: Sequence[Json]) -> dict[str, list[Bar]]:
    columns = {}
    for name in PERCENTILES:
        medians = [value_at(row, "trusted_ns", name, "median") for row in rows]
        if (any if name == "p50" else all)(medians):
            columns[f"{name} latency, µs"] = [(ns, format_us(ns)) if ns else (0, "not trusted")
                                              for ns in medians]
    rates = [value_at(row, "records_per_s", "median") for row in rows]
    columns["records/s"] = [(0, "no valid run") if rate is None else (rate, format_rate(rate))
                            for rate in rates]
    return columns


def draw_load(rows: Sequence[Json], top: int) -> list[str]:
    """A line of headings, and one for each system. Each column has a linear scale from 0."""
    lines = [top + LINE_HEIGHT * (number + 1) for number in range(len(rows))]
    parts = [text(MARGIN, top, rows[0]["load"], 'font-weight="bold"')]
    for y, row in zip(lines, rows):
        name = f"{row['system']} {row['version'] or ''}"
        name = name if len(name) <= NAME_LETTERS else row["system"][:NAME_LETTERS]
        parts.append(text(MARGIN, y, name))
    columns = columns_of(rows)
    width = (WIDTH - 2 * MARGIN - NAME_WIDTH) // len(columns)
    for number, (heading, bars) in enumerate(columns.items()):
        left = MARGIN + NAME_WIDTH + number * width
        scale = (width - LABEL_WIDTH) / (max(value for value, _ in bars) or 1)
        parts.append(text(left, top, heading, f'fill="{MUTED}"'))
        for y, (value, label) in zip(lines, bars):
            parts += [f'<rect x="{left}" y="{y - BAR_HEIGHT + 2}" width="{value * scale:.1f}" '
                      f'height="{BAR_HEIGHT}" fill="{FIRST_BAR if y == lines[0] else OTHER_BAR}"/>',
                      text(left + value * scale + 5, y, label)]
    return parts


def as_svg(title: str, rows: Sequence[Json]) -> str:
    parts, y = [], MARGIN + BAR_HEIGHT
    for load in dict.fromkeys(row["load"] for row in rows):
        of_load = [row for row in rows if row["load"] == load]
        parts += draw_load(of_load, y)
        y += LINE_HEIGHT * (len(of_load) + 1) + MARGIN
    nodes = " or ".join(dict.fromkeys(str(row["nodes"]) for row in rows if row["nodes"]))
    notes = [title, f"Nodes of each system: {nodes or 'unknown'}. A client is one record in flight."
             " Bars are medians; untrusted percentiles are left out.",
             *dict.fromkeys(f"NOT DURABLE: {row['system']}" for row in rows
                            if row["durable"] is False), *notes_on_moves(rows)]
    for line in (line for note in notes for line in textwrap.wrap(note, NOTE_LETTERS)):
        parts.append(text(MARGIN, y, line, f'fill="{MUTED}" font-size="11"'))
        y += MARGIN
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y}" '
        f'viewBox="0 0 {WIDTH} {y}" font-family="sans-serif" font-size="13" fill="{TEXT}">',
        '<rect width="100%" height="100%" rx="6" fill="#fff"/>', *parts, "</svg>\n"])
