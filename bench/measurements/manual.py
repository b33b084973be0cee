"""Replace the tables of a Markdown page. Each stands between two comments that name it.

The page names the most common origin of its tables once. The line below a table has its command,
and only those parts of its origin that differ.
"""
import contextlib
import os
import pathlib
import platform
import re
import shutil
import statistics
from typing import NamedTuple

from .processes import Failed, call

USUAL = ("<!-- origin of figures -->\n"
         "Unless the line below a table says otherwise, it was measured with {}\non {}.\n"
         "<!-- end of origin of figures -->")
VERSION, MACHINE = r"(?P<version>thole\s+\S+?)", r"(?P<machine>[^<]+?)"
USUAL_PATTERN = re.compile(r"\s+".join(USUAL.replace(".", r"\.").split()).format(VERSION, MACHINE))
FOOTER = re.compile(rf"From `(?P<command>[^`]+)`(?:,\s+with\s+{VERSION})?(?:\s+on\s+{MACHINE})?\."
                    r"(?=\s*<!-- end of figures: )")
FILLED_TABLE = re.compile(r"<!-- figures: \S+ -->(?!\s*<!--)")


class Origin(NamedTuple):
    version: str
    machine: str


UNKNOWN = Origin("", "")


def read(page: pathlib.Path) -> str:
    """The text with its own line endings."""
    content = page.read_bytes()
    with contextlib.suppress(UnicodeDecodeError):
        if b"\0" not in content:  # UTF-16 without a byte order mark may decode as UTF-8.
            return content.decode("utf-8")
    raise Failed(f"{page} is not UTF-8 text; convert it with iconv")


def mentions(page: pathlib.Path, name: str) -> bool:
    return f"figures: {name} -->" in read(page)


def split(page: pathlib.Path, name: str) -> tuple[str, str]:
    """The text before and after a table, with the markers."""
    text = read(page)
    begin, end = f"<!-- figures: {name} -->", f"<!-- end of figures: {name} -->"
    before, _, rest = text.partition(begin)
    old, found, after = rest.partition(end)
    if not found or text.count(begin) + text.count(end) != 2 or "<!--" in old:
        raise Failed(f"{page} needs `{begin}` and then `{end}`, each once, and no comment between")
    if text.count("origin of figures -->") != (2 if USUAL_PATTERN.search(text) else 0):
        raise Failed(f"{page} needs the origin of its figures once, in this form:\n" +
                     USUAL.format("thole VERSION", "MACHINE"))
    return before + begin, end + after


def origin_of(found: re.Match[str], usual: Origin = UNKNOWN) -> Origin:
    parts = found["version"] or usual.version, found["machine"] or usual.machine
    return Origin(*(" ".join(part.split()) for part in parts))


def footer(command: str, origin: Origin, usual: Origin = UNKNOWN) -> str:
    version = f", with {origin.version}" if origin.version != usual.version else ""
    machine = f"\non {origin.machine}" if origin.machine != usual.machine else ""
    return f"From `{command}`{version}{machine}."


def name_origin_once(text: str, ending: str) -> str:
    """Every table keeps its origin. A page without a place for the usual one stays as it is."""
    top = USUAL_PATTERN.search(text)
    if top is None:
        return text
    old = origin_of(top)
    origins = [origin_of(found, old) for found in FOOTER.finditer(text)]
    # A table without a footer has no place to keep the old origin.
    new = statistics.mode(origins) if len(origins) == len(FILLED_TABLE.findall(text)) else old
    return FOOTER.sub(
        lambda found: footer(found["command"], origin_of(found, old), new).replace("\n", ending),
        text.replace(top[0], USUAL.format(*new).replace("\n", ending)))


def replace(page: pathlib.Path, name: str, table: str, command: str, origin: Origin) -> None:
    """An interrupt or a full disk leaves the old page."""
    before, after = split(page, name)
    first_ending = re.search(r"\r\n?|\n", read(page))
    ending = first_ending[0] if first_ending else "\n"
    between = f"\n{table}\n\n{footer(command, origin)}\n".replace("\n", ending)
    new = page.with_name(f".{page.name}.{os.getpid()}")
    try:
        new.write_text(name_origin_once(before + between + after, ending), "utf-8", newline="")
        shutil.copymode(page, new)
        new.replace(page)
    finally:
        new.unlink(missing_ok=True)


def describe_machine(folder: pathlib.Path) -> str:
    cpus = pathlib.Path("/proc/cpuinfo").read_text("utf-8")
    models = re.findall(r"(?m)^model name\s*: (.*)", cpus)
    filesystem = call("findmnt", "--noheadings", "--output", "FSTYPE", "--target", folder).split()
    return (f"{len(os.sched_getaffinity(0))} CPUs ({models[0] if models else platform.machine()}), "
            f"Linux {platform.release()}, {filesystem[-1]}")
