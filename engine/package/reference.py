#!/usr/bin/env python3
"""reference.py: write the generated pages of docs/reference from their sources.

Exits with 1 if a public function has no text, or if --check finds a stale page.
"""
import argparse
import sys
from pathlib import Path

from pages import c_interface, commands, counters, python_interface


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="only name the stale pages")
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[2],
                        help="the source folder (that of this script)")
    parser.add_argument("--program", type=Path, help="a current build of thole (ROOT/build/thole)")
    options = parser.parse_args()
    root = options.root
    program = (options.program or root / "build/thole").absolute()
    if not program.is_file():
        parser.error(f"{program} is missing: build it, or name another one with --program")

    pages = {c_interface.PAGE: c_interface.page(root),
             python_interface.PAGE: python_interface.page(root),
             counters.PAGE: counters.page(root),
             commands.PAGE: commands.page(str(program))}
    stale = [name for name, text in pages.items()
             if not (root / name).exists() or (root / name).read_text("utf-8") != text]
    for name in stale:
        if options.check:
            print(f"{name} is stale: run engine/package/reference.py", file=sys.stderr)
        else:
            (root / name).write_text(pages[name], "utf-8")
            print(f"wrote {name}")
    return 1 if stale and options.check else 0


if __name__ == "__main__":
    sys.exit(main())
