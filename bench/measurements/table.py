"""The result of a comparison: a table of figures, each with its spread and perhaps a goal.

A value that a run lacks is NaN. Its figure is then missing, because the other runs need not be
typical.
"""
import dataclasses
import math
import statistics
from collections.abc import Iterable, Sequence
from typing import Any, Literal

from .peers_table import format_number, value_at


@dataclasses.dataclass(frozen=True)
class Goal:
    low: float = -math.inf
    high: float = math.inf

    def __str__(self) -> str:
        if self.low == -math.inf:
            return f"at most {self.high:,g}"
        if self.high == math.inf:
            return f"at least {self.low:,g}"
        return f"{self.low:,g} to {self.high:,g}"


@dataclasses.dataclass(frozen=True)
class Figure:
    """The median of `values`. `confidence` is the interval that holds it with 95 %."""
    values: Sequence[float]
    unit: str = ""
    goal: Goal | None = None
    spread: Literal["range", "quartiles", "confidence"] = "range"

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
        return f"{value:.3f}" if self.spread == "confidence" else format_number(value)

    def __str__(self) -> str:
        if self.median is None:
            return "MISSING"
        ordered, count = sorted(self.values), len(self.values)
        by_sign_test = max(0, int(count / 2 - 0.98 * math.sqrt(count)) - 1)
        outside = {"range": 0, "quartiles": count // 4, "confidence": by_sign_test}[self.spread]
        text = f"{self.format(self.median)} {self.unit}".strip()
        if count > 1:
            text += f" ({self.format(ordered[outside])}..{self.format(ordered[-1 - outside])})"
        if self.goal is not None:
            text += f"; {'MISSED goal' if self.misses_goal else 'goal'}: {self.goal}"
        return text


Row = Sequence[str | Figure]


@dataclasses.dataclass
class Table:
    headings: Sequence[str]
    rows: list[Row] = dataclasses.field(default_factory=list)
    notes: list[str] = dataclasses.field(default_factory=list)
    chart: str = ""  # SVG.

    def add(self, *cells: str | Figure) -> None:
        self.rows.append(cells)

    def figures(self) -> list[Figure]:
        return [cell for row in self.rows for cell in row if isinstance(cell, Figure)]

    def as_markdown(self) -> str:
        head, *body = (f"| {' | '.join(map(str, row))} |" for row in [self.headings, *self.rows])
        return "\n".join([head, "|---" * len(self.headings) + "|", *body,
                          *(f"\n{note}" for note in self.notes)])

    def as_text(self) -> str:
        lines = [[str(cell).replace("`", "") for cell in row]
                 for row in [self.headings, *self.rows]]
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        rows = ["   ".join(map(str.ljust, line, widths)).rstrip() for line in lines]
        return "\n".join(f"  {line}" for line in rows + self.notes)


def numbers(results: Iterable[Any], path: str, unit: float = 1) -> list[float]:
    """One value of each JSON object, at a path such as `floors_ns.commit_p50`."""
    found = (value_at(result, *path.split(".")) for result in results)
    return [math.nan if value is None else value / unit for value in found]


def ratios(values: Iterable[float], bases: Iterable[float]) -> list[float]:
    """Round by round, because a host may change its speed between rounds."""
    return [value / base if base else math.nan for value, base in zip(values, bases, strict=True)]
