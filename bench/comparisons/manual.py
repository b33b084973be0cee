"""Replace the tables of a Markdown page. Each stands between two comments that name it."""
import os
import pathlib
import platform
import re
import shutil

from .processes import Failed, call


def split(page: pathlib.Path, name: str) -> tuple[str, str]:
    """The text before and after a table, with the markers."""
    text = page.read_text("utf-8")
    begin, end = f"<!-- figures: {name} -->", f"<!-- end of figures: {name} -->"
    before, _, rest = text.partition(begin)
    old, found, after = rest.partition(end)
    if not found or text.count(begin) + text.count(end) != 2 or "<!--" in old:
        raise Failed(f"{page} needs `{begin}` and then `{end}`, each once, and no comment between")
    return before + begin, end + after


def replace(page: pathlib.Path, name: str, text: str) -> None:
    """An interrupt or a full disk leaves the old page."""
    before, after = split(page, name)
    new = page.with_name(f".{page.name}.{os.getpid()}")
    try:
        new.write_text(f"{before}\n{text}\n{after}", "utf-8")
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
