"""What the charts share. They have no script, so a README can show them."""
import html
import textwrap
from collections.abc import Iterable

from .peers_table import printable

WIDTH, MARGIN = 840, 16  # Pixels.
NOTE_LETTERS = 130
TEXT, MUTED, GRID, GREY = "#1b2430", "#5f6b7a", "#e3e7ec", "#c3cad3"
BLUE, LIGHT_BLUE, ORANGE = "#0072b2", "#56b4e9", "#d55e00"  # Distinct for colour-blind readers too.


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" {style}>{html.escape(printable(words))}</text>'


def line(points: Iterable[tuple[float, float]], colour: str, style: str = "") -> str:
    listed = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return f'<polyline points="{listed}" fill="none" stroke="{colour}" {style}/>'


def picture(parts: Iterable[str], notes: Iterable[str], notes_top: int) -> str:
    lines = [words for note in notes for words in textwrap.wrap(note, NOTE_LETTERS)]
    height = notes_top + MARGIN * len(lines)
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" '
        f'viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="13" fill="{TEXT}">',
        '<rect width="100%" height="100%" rx="6" fill="#fff"/>', *parts,
        *(text(MARGIN, notes_top + MARGIN * number, words, f'fill="{MUTED}" font-size="11"')
          for number, words in enumerate(lines)), "</svg>\n"])
