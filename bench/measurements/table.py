"""The result of a comparison: a table of figures, each with its spread and perhaps a goal.

A value that a run lacks is NaN. Its figure is then missing, because the other runs need not be
typical.
"""
import dataclasses
import math
import statistics
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Literal

from .peers_table import format_number, value_at

INTERVAL_ROUNDS_MIN = 6  # With fewer, even the range holds the median with less than 95 %.
FINE_ROUNDS_MIN = 100  # Their interval deserves a third decimal.


@dataclasses.dataclass(frozen=True)
class Goal:
    low: float = -math.inf
    high: float = math.inf

    def __str__(self) -> str:
        if self.low == -math.inf:
            return f"at most {self.high:,.10g}"
        if self.high == math.inf:
            return f"at least {self.low:,.10g}"
        return f"{self.low:,.10g} to {self.high:,.10g}"


def outside_interval(count: int) -> int:
    """How many sorted values lie on each side of the 95 % confidence interval of their median.
    The sign test assumes no distribution."""
    outside, tail, term = 0, 1 + count, count  # Of the binomial coefficients.
    while 40 * tail <= 2 ** count:
        outside += 1
        term = term * (count - outside) // (outside + 1)
        tail += term
    return outside


@dataclasses.dataclass(frozen=True)
class Figure:
    """The median of `values`. Only a confidence interval stands in square brackets."""
    values: Sequence[float]
    unit: str = ""
    goal: Goal | None = None
    spread: Literal["range", "quartiles", "confidence", "none"] = "range"

    @property
    def median(self) -> float | None:
        is_known = self.values and all(map(math.isfinite, self.values))
        return statistics.median(self.values) if is_known else None

    @property
    def misses_goal(self) -> bool:
        return (self.goal is not None and self.median is not None and
                not self.goal.low <= self.median <= self.goal.high)

    def format(self, value: float) -> str:
        if value >= 999.5 or isinstance(value, int):
            return f"{value:,.0f}"
        is_fine = self.spread == "confidence" and len(self.values) >= FINE_ROUNDS_MIN
        return f"{value:.3f}" if is_fine else format_number(value)

    def without_goal(self) -> str:
        if self.median is None:
            return "MISSING"
        ordered, count = sorted(self.values), len(self.values)
        text = f"{self.format(self.median)} {self.unit}".strip()
        if count == 1 or self.spread == "none":
            return text
        form, outside = " ({}..{})", count // 4 if self.spread == "quartiles" else 0
        if self.spread == "confidence" and count >= INTERVAL_ROUNDS_MIN:
            form, outside = " [{}..{}]", outside_interval(count)
        return text + form.format(self.format(ordered[outside]), self.format(ordered[-1 - outside]))

    def __str__(self) -> str:
        if self.goal is None or self.median is None:
            return self.without_goal()
        return f"{self.without_goal()}; {'MISSED ' if self.misses_goal else ''}goal: {self.goal}"


Row = Sequence[str | Figure]


@dataclasses.dataclass
class Table:
    headings: Sequence[str]
    rows: list[Row] = dataclasses.field(default_factory=list)
    notes: list[str] = dataclasses.field(default_factory=list)
    details: list[str] = dataclasses.field(default_factory=list)  # Notes that the manual omits.
    chart: str = ""  # SVG.
    sentences: list[tuple[str, Sequence[Figure]]] = dataclasses.field(default_factory=list)

    def add(self, *cells: str | Figure) -> None:
        self.rows.append(cells)

    def add_note(self, text: str, *figures: Figure) -> None:
        """A last note, with a figure for each {}. These are judged like those of the rows."""
        self.sentences.append((text, figures))

    def figures(self) -> list[Figure]:
        return [cell for row in [*self.rows, *(figures for _, figures in self.sentences)]
                for cell in row if isinstance(cell, Figure)]

    def all_notes(self, form: Callable[[Figure], str]) -> list[str]:
        return self.notes + [text.format(*map(form, figures)) for text, figures in self.sentences]

    def as_markdown(self) -> str:
        """For the manual, which has no goals."""
        lines = [[cell.without_goal() if isinstance(cell, Figure) else cell for cell in row]
                 for row in [self.headings, *self.rows]]
        head, *body = (f"| {' | '.join(line)} |" for line in lines)
        return "\n".join([head, "|---" * len(self.headings) + "|", *body, "",
                          *self.all_notes(Figure.without_goal)]).rstrip()

    def as_text(self) -> str:
        lines = [[str(cell).replace("`", "").strip("*") for cell in row]
                 for row in [self.headings, *self.rows]]
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        rows = ["   ".join(map(str.ljust, line, widths)).rstrip() for line in lines]
        return "\n".join(f"  {line}" for line in rows + self.all_notes(str) + self.details)


def numbers(results: Iterable[Any], path: str, unit: float = 1) -> list[float]:
    """One value of each JSON object, at a path such as `floors_ns.commit_p50`."""
    found = (value_at(result, *path.split(".")) for result in results)
    return [math.nan if value is None else value / unit for value in found]


def ratios(values: Iterable[float], bases: Iterable[float]) -> list[float]:
    """Round by round, because a host may change its speed between rounds."""
    return [value / base if base else math.nan for value, base in zip(values, bases, strict=True)]


def gain(values: Iterable[float], bases: Iterable[float], goal: Goal | None = None) -> Figure:
    """The ratio that a claim rests on. An interval that includes 1 shows no difference."""
    return Figure(ratios(values, bases), goal=goal, spread="confidence")
