"""Markdown from the plain text of comments and help texts."""
import re
import textwrap
from collections.abc import Iterable, Sequence

CODE = re.compile(r"""(
    `[^`]+`
  | \{\S*\}                                             # JSON
  | (?<![\w/.=$"-]) (?:
        [A-Za-z_][\w.]*\([^()]*\)                       # a call
      | --[a-z][a-z0-9-]*                               # an option
      | -E[A-Z0-9]+
      | docs/[\w/-]+\.md
      | (?:errno|settings|range|[A-Z][a-z]+)\.\w+       # a member
      | (?:struct\ |enum\ |\$)?(?:THOLE|thole)_\w+(?:\.h)?
      | [a-z]+(?:_[a-z]+)*_(?:ns|ms|max|bytes)
    ) (?![\w/])
)""", re.VERBOSE)
SPECIAL = re.compile(r"(\*\w+\*)|[\\<*$~]")


def inline(text: str) -> str:
    """One line, with identifiers as code. Of Markdown, only `code` and *stress* keep a meaning."""
    made = []
    for number, part in enumerate(CODE.split(" ".join(text.split()))):
        if number % 2 == 0:
            made.append(SPECIAL.sub(lambda match: match[1] or "\\" + match[0], part))
        elif part.startswith("docs/"):
            made.append(f"[{part}](../{part.removeprefix('docs/')})")
        else:
            made.append(f"`{part.strip('`')}`")
    return "".join(made)


def code(text: str, language: str = "text") -> str:
    return f"```{language}\n{textwrap.dedent(text)}\n```"


def prose(text: str, language: str = "text") -> list[str]:
    """The paragraphs of a comment. An indented one keeps its layout."""
    return [code(block, language) if block.startswith(" ") else inline(block)
            for block in text.split("\n\n") if block]


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |"
             for row in [head, *rows]]
    return "\n".join([lines[0], "|---" * len(head) + "|", *lines[1:]])


def link(label: str, heading: str = "") -> str:
    """A link to a heading of the same page, which by default is the label."""
    anchor = re.sub(r"[^\w -]", "", (heading or label).lower()).replace(" ", "-")
    return f"[{label}](#{anchor})"


def document(title: str, source: str, blocks: list[str]) -> str:
    notice = f"<!-- Do not edit: engine/package/reference.py writes this page from {source}. -->"
    text = "\n\n".join([f"# {title}", notice, *blocks]) + "\n"
    return re.sub(r"\n```\n\n```(?:c|python)\n", "\n\n", text)  # Adjacent code forms one block.
