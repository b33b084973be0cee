"""Latency over the rate in SVG: a panel for each percentile, with the same logarithmic axes."""
import itertools
import math
from collections.abc import Sequence
from typing import NamedTuple

from .svg import BLUE, GRID, MARGIN, MUTED, ORANGE, WIDTH, line, picture, text
from .table import Figure

TOP, BOTTOM, AXIS_WIDTH, INSET = 66, 336, 62, 24  # Pixels.
CENTRED = f'text-anchor="middle" fill="{MUTED}"'

Points = dict[int, str | Figure]  # By rate. A text stands for a gap.


class Look(NamedTuple):
    title: str
    colour: str
    style: str
    shift: int  # In pixels, so that the ranges of one rate do not hide each other.


LOOKS = {"durable": Look("durable", BLUE, 'stroke-width="2"', 0),
         "early": Look("early (not yet durable)", "#009e73", 'stroke-width="2"', -4),
         "floor": Look("floor of a durable commit", ORANGE, 'stroke-dasharray="5 3"', 4)}


class Axis(NamedTuple):
    ticks: Sequence[float]
    begin: float  # The pixel of the first tick.
    end: float

    def place(self, value: float) -> float:
        share = math.log(value / self.ticks[0]) / math.log(self.ticks[-1] / self.ticks[0])
        return self.begin + share * (self.end - self.begin)


def ticks_around(values: Sequence[float]) -> list[float]:
    steps = [digit * 10.0 ** power for power in range(-3, 10) for digit in (1, 3)]
    low = max(step for step in steps if step < min(values, default=1))
    high = min(step for step in steps if step > max(values, default=1))
    return [step for step in steps if low <= step <= high]


def draw_axes(title: str, x: Axis, y: Axis) -> list[str]:
    left, right = x.begin - INSET, x.end + INSET
    parts = [text(left, TOP - 12, title, 'font-weight="bold"'),
             text((left + right) / 2, BOTTOM + 38, "offered records/s", CENTRED)]
    for us in y.ticks:
        parts += [line([(left, y.place(us)), (right, y.place(us))], GRID),
                  text(left - 6, y.place(us) + 4, f"{us:g} µs" if us < 1e3 else f"{us / 1e3:g} ms",
                       f'text-anchor="end" fill="{MUTED}"')]
    return parts + [text(x.place(rate), BOTTOM + 18, f"{rate / 1e3:g}k", CENTRED)
                    for rate in x.ticks]


def draw_series(points: Points, look: Look, x: Axis, y: Axis) -> list[str]:
    parts, centres = [], {}
    for rate, point in points.items():
        if isinstance(point, Figure) and point.median is not None:
            across, down = centres[rate] = x.place(rate) + look.shift, y.place(point.median)
            ends = [(across, y.place(us)) for us in (min(point.values), max(point.values))]
            parts += [line(ends, look.colour, 'opacity="0.6"'),
                      f'<circle cx="{across:.1f}" cy="{down:.1f}" r="3" fill="{look.colour}"/>']
    return parts + [line([centres[one], centres[other]], look.colour, look.style)
                    for one, other in itertools.pairwise(points) if {one, other} <= centres.keys()]


def as_svg(rates: Sequence[int], columns: dict[tuple[str, str], Points],
           notes: Sequence[str]) -> str:
    """`columns` has the latencies in us, by series and percentile."""
    cells = [point for points in columns.values() for point in points.values()]
    y = Axis(ticks_around([us for point in cells if isinstance(point, Figure) and point.median
                           for us in point.values]), BOTTOM, TOP)
    parts, left = [], MARGIN + AXIS_WIDTH
    for look in LOOKS.values():
        parts += [line([(left, 20), (left + 24, 20)], look.colour, look.style),
                  text(left + 30, 24, look.title)]
        left += 60 + 7 * len(look.title)
    width = WIDTH // 2 - MARGIN
    for left, percentile in (MARGIN, "p50"), (MARGIN + width, "p99"):
        x = Axis(rates, left + AXIS_WIDTH + INSET, left + width - MARGIN - INSET)
        parts += draw_axes(f"{percentile} latency", x, y)
        for series, look in reversed(LOOKS.items()):
            parts += draw_series(columns[series, percentile], look, x, y)
    legend = "Dot: median of the runs. Vertical line: their range. Both axes are logarithmic."
    if any(isinstance(point, str) for point in cells):
        legend += " No dot: overload, or no valid floor."
    return picture(parts, [legend, *notes], BOTTOM + 66)
