"""embed.py: turn the page's own files into the C arrays that page.h declares.

Files with the same ending are joined in the order given. The arrays are lists of bytes, because C11
guarantees string literals only up to 4,095 characters.
"""
import argparse
import pathlib

ARRAYS = {".html": "page_template", ".css": "page_style", ".js": "page_script"}
BYTES_PER_LINE = 20


def array(name: str, text: bytes) -> str:
    """The definition of a terminated array of characters."""
    lines = [", ".join(map(str, text[start:start + BYTES_PER_LINE])) + ","
             for start in range(0, len(text), BYTES_PER_LINE)]
    return "\n    ".join([f"const unsigned char {name}[] = {{", *lines, "0};\n"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="+", type=pathlib.Path)
    parser.add_argument("--output", required=True, type=pathlib.Path)
    arguments = parser.parse_args()
    parts = []
    for ending, name in ARRAYS.items():
        texts = [path.read_bytes() for path in arguments.files if path.suffix == ending]
        parts.append(array(name, b"\n".join(texts)))
    arguments.output.write_text("\n".join(parts), encoding="ascii")


if __name__ == "__main__":
    main()
