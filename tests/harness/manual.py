"""The recipes of the manual, for tests that run them word for word."""
import re
import textwrap
from pathlib import Path

import harness


def recipes(page):
    """The indented blocks of a page in docs/."""
    text = Path(harness.REPOSITORY, "docs", page).read_text("utf-8")
    return [textwrap.dedent(block) for block in re.findall(r"(?m)^\n((?:    .*\n)+)", text)]


def recipe(page, words):
    """The only block of a page, indented or of `sh`, that has these words."""
    text = Path(harness.REPOSITORY, "docs", page).read_text("utf-8")
    blocks = recipes(page) + re.findall(r"(?ms)^```sh\n(.*?)^```", text)
    found, = [block for block in blocks if words in block]
    return found
