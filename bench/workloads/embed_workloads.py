#!/usr/bin/env python3
"""embed_workloads.py: print a C file with the shipped workloads, for the program to include.

Usage: embed_workloads.py FILE...
"""
import json
import pathlib
import sys


def main() -> None:
    print('#include "bench/workloads/workload.h"\n')
    print("const struct workload_shipped workloads_shipped[] = {")
    for path in map(pathlib.Path, sys.argv[1:]):
        # For ASCII text a string of JSON is a string of C.
        print(f"    {{{json.dumps(path.stem)}, {json.dumps(path.read_text(encoding='ascii'))}}},")
    print("    {0},\n};")


if __name__ == "__main__":
    main()
