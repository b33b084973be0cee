"""`thole append` and `thole read` by the client library, as far as tests/harness/load.py needs
them. Which library and which binding, the environment says: THOLE_LIBRARY and PYTHONPATH.

An append ends with 1 when a line is refused or unknown: while a majority serves none should be.
"""
import argparse
import base64
import json
import os
import select
import sys

import thole

READ_BYTES = 65536
TIMEOUT_S = 60


class Lines:
    """The lines of stdin, as they come."""

    def __init__(self):
        self.rest = b""
        self.ended = False

    def take(self):
        """Those that have come since; waits for the next ones."""
        data = os.read(0, READ_BYTES)
        self.ended = data == b""
        *lines, self.rest = (self.rest + data).split(b"\n")
        return lines


def find_offset(log, append):
    """Of a record so old that its session keeps its offset no longer: the log has it."""
    for record in log.read(linearizable=True):
        if (record.session, record.sequence) == (log.session.id, append.sequence):
            return record.offset
    raise AssertionError(f"number {append.sequence} is not in the log")


def append_lines(arguments):
    with thole.Client(arguments.config, session=arguments.session, timeout=TIMEOUT_S) as log:
        if arguments.first:
            log.set_first(arguments.first)
        lines = Lines()
        appends = []
        while appends or not lines.ended:
            waits = [log] if lines.ended else [log, 0]
            ready, _, _ = select.select(waits, [], [], log.wait_s())
            if 0 in ready:
                appends += [log.submit(line) for line in lines.take()]
            log.poll(0)
            while appends and appends[0].done():
                append = appends.pop(0)
                append.result()  # Raises unless it is committed.
                offset = append.offset if append.offset is not None else find_offset(log, append)
                print(json.dumps({"offset": offset}), flush=True)


def read_records(arguments):
    """Exits with 1 when the beginning is trimmed."""
    with thole.Client(arguments.config, timeout=TIMEOUT_S) as log:
        for record in log.read(arguments.start, linearizable=arguments.linearizable,
                               node=arguments.node):
            print(json.dumps({"offset": record.offset, "term": record.term,
                              "data_base64": base64.b64encode(record.data).decode()}))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("command", choices=["append", "read"])
    parser.add_argument("-c", dest="config")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--timeout")
    parser.add_argument("--session")
    parser.add_argument("--first", type=int)
    parser.add_argument("--from", dest="start", type=int)
    parser.add_argument("--node", type=int, default=0)
    parser.add_argument("--linearizable", action="store_true")
    arguments = parser.parse_args()
    {"append": append_lines, "read": read_records}[arguments.command](arguments)


if __name__ == "__main__":
    sys.exit(main())
