"""Replace the tables of a Markdown page. Each stands between two comments that name it."""
import contextlib
import os
import pathlib
import platform
import re
import shutil

from .processes import Failed, call


def read(page: pathlib.Path) -> str:
    """The text with its own line endings."""
    content = page.read_bytes()
    with contextlib.suppress(UnicodeDecodeError):
        if b"\0" not in content:  # UTF-16 without a byte order mark may decode as UTF-8.
            return content.decode("utf-8")
    raise Failed(f"{page} is not UTF-8 text; convert it with iconv")


def split(page: pathlib.Path, name: str) -> tuple[str, str]:
    """The text before and after a table, with the markers."""
    text = read(page)
    begin, end = f"<!-- figures: {name} -->", f"<!-- end of figures: {name} -->"
    before, _, rest = text.partition(begin)
    old, found, after = rest.partition(end)
    if not found or text.count(begin) + text.count(end) != 2 or "<!--" in old:
        raise Failed(f"{page} needs `{begin}` and then `{end}`, each once, and no comment between")
    return before + begin, end + after


def replace(page: pathlib.Path, name: str, text: str) -> None:
    """An interrupt or a full disk leaves the old page."""
    before, after = split(page, name)
    ending = re.search(r"\r\n?|\n", read(page))
    table = f"\n{text}\n".replace("\n", ending[0] if ending else "\n")
    new = page.with_name(f".{page.name}.{os.getpid()}")
    try:
        new.write_text(before + table + after, "utf-8", newline="")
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
