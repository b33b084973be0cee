"""embed.py: print files as C arrays, for the program to include. Usage: embed.py FILE...

The page's files with the same ending are joined in the order given; any other file is a workload.
The arrays are lists of bytes, because C11 guarantees string literals only up to 4,095 characters.
"""
import pathlib
import sys

ARRAYS = {".html": "page_template", ".css": "page_style", ".js": "page_script"}
BYTES_PER_LINE = 20


def array(name: str, text: bytes) -> str:
    """The definition of a terminated array of characters."""
    lines = [", ".join(map(str, text[start:start + BYTES_PER_LINE])) + ","
             for start in range(0, len(text), BYTES_PER_LINE)]
    return "\n    ".join([f"const unsigned char {name}[] = {{", *lines, "0};\n"])


def main() -> None:
    texts: dict[str, list[bytes]] = {}
    for path in map(pathlib.Path, sys.argv[1:]):
        name = ARRAYS.get(path.suffix, f"workload_{path.stem}")
        texts.setdefault(name, []).append(path.read_bytes())
    for name, parts in texts.items():
        print(array(name, b"\n".join(parts)))


if __name__ == "__main__":
    main()
