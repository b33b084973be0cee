"""The median latency over the offered rate in SVG, with the overload marked."""
import itertools
import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .svg import BLUE, GRID, MARGIN, MUTED, ORANGE, WIDTH, line, picture, text
from .table import Figure

LEFT, RIGHT, TOP, BOTTOM = MARGIN + 62, WIDTH - MARGIN, 66, 366  # Pixels.
INSET = 14  # Between the dots and the sides of the plot.
RATE_STEPS_MAX = 10
CENTRED = f'text-anchor="middle" fill="{MUTED}"'


class Point(NamedTuple):
    us: Figure
    is_overloaded: bool = False


Points = Mapping[int, Point]  # By rate. A rate without a point is a gap.


class Look(NamedTuple):
    title: str
    colour: str
    style: str
    shift: int  # In pixels, so that the ranges of one rate do not hide each other.


LOOKS = {"durable": Look("durable", BLUE, 'stroke-width="2"', 0),
         "early": Look("early (not yet durable)", "#009e73", 'stroke-width="2"', -4),
         "floor": Look("floor of a durable commit", ORANGE, 'stroke-dasharray="5 3"', 4)}


class Axes(NamedTuple):
    """The rate is linear, which leaves room for the knee. The latency is logarithmic."""
    rate_max: int
    ticks_us: Sequence[float]

    def across(self, rate: float) -> float:
        return LEFT + INSET + rate / self.rate_max * (RIGHT - LEFT - 2 * INSET)

    def down(self, us: float) -> float:
        low, high = self.ticks_us[0], self.ticks_us[-1]
        return BOTTOM + math.log(us / low) / math.log(high / low) * (TOP - BOTTOM)


def ticks_around(values: Sequence[float]) -> list[float]:
    steps = [digit * 10.0 ** power for power in range(-3, 10) for digit in (1, 3)]
    low = max(step for step in steps if step < min(values, default=1))
    high = min(step for step in steps if step > max(values, default=1))
    return [step for step in steps if low <= step <= high]


def draw_axes(axes: Axes) -> list[str]:
    parts = [text(LEFT, TOP - 12, "p50 latency", 'font-weight="bold"'),
             text((LEFT + RIGHT) / 2, BOTTOM + 38, "offered records/s", CENTRED)]
    for us in axes.ticks_us:
        down = axes.down(us)
        parts += [line([(LEFT, down), (RIGHT, down)], GRID),
                  text(LEFT - 6, down + 4, f"{us:g} µs" if us < 1e3 else f"{us / 1e3:g} ms",
                       f'text-anchor="end" fill="{MUTED}"')]
    steps = (digit * 10 ** power for power in itertools.count() for digit in (1, 2, 5))
    step = next(step for step in steps if step * RATE_STEPS_MAX >= axes.rate_max)
    return parts + [text(axes.across(rate), BOTTOM + 18, f"{rate:,}", CENTRED)
                    for rate in range(0, axes.rate_max + 1, step)]


def draw_overload(rates: Sequence[int], curves: Mapping[str, Points], axes: Axes) -> list[str]:
    """Shade the rates above the highest one that a curve has kept."""
    kept = max((rate for points in curves.values() for rate, point in points.items()
                if not point.is_overloaded), default=0)
    above = [rate for rate in rates if rate > kept]
    if not above:
        return []
    left = axes.across((kept + above[0]) / 2)
    return [f'<rect x="{left:.0f}" y="{TOP}" width="{RIGHT - left:.0f}" height="{BOTTOM - TOP}" '
            f'fill="{MUTED}" opacity="0.12"/>',
            text(RIGHT, TOP - 12, "overloaded: the backlog grows",
                 f'text-anchor="end" fill="{MUTED}"')]


def draw_series(rates: Sequence[int], points: Points, look: Look, axes: Axes) -> list[str]:
    dots, ranges, centres = [], [], {}
    for rate, (us, is_overloaded) in points.items():
        if us.median is not None:
            across, down = centres[rate] = axes.across(rate) + look.shift, axes.down(us.median)
            ends = [(across, axes.down(end)) for end in (min(us.values), max(us.values))]
            ranges.append(line(ends, look.colour, 'opacity="0.4"'))
            dots.append(f'<circle cx="{across:.1f}" cy="{down:.1f}" r="3" stroke="{look.colour}" '
                        f'fill="{"#fff" if is_overloaded else look.colour}"/>')
    links = [line([centres[one], centres[other]], look.colour, look.style)
             for one, other in itertools.pairwise(rates) if {one, other} <= centres.keys()]
    return ranges + links + dots


def as_svg(rates: Sequence[int], curves: Mapping[str, Points], notes: Sequence[str]) -> str:
    """`rates` ascend. `curves` has the keys of LOOKS."""
    axes = Axes(rates[-1], ticks_around([us for points in curves.values()
                                         for point in points.values() if point.us.median
                                         for us in point.us.values]))
    parts, left = draw_overload(rates, curves, axes) + draw_axes(axes), LEFT
    for look in LOOKS.values():
        parts += [line([(left, 20), (left + 24, 20)], look.colour, look.style),
                  text(left + 30, 24, look.title)]
        left += 60 + 7 * len(look.title)
    for series, look in reversed(LOOKS.items()):
        parts += draw_series(rates, curves[series], look, axes)
    legend = ("Dot: median of the runs. Vertical line: their range. Hollow dot: overload, whose "
              "latency rises with the length of the run.")
    return picture(parts, [legend, *notes], BOTTOM + 66)
