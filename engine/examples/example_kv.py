"""example_kv.py: a key-value map as a replicated state machine. example_kv.c is the same program.

    python3 example_kv.py CLUSTER.INI STATE [SESSION] < COMMANDS

Each line is a command: `set KEY VALUE`, `incr KEY`, `del KEY` or `get KEY`. A write only appends
its command to the log. The map changes when the program reads the command back, so all copies of
the map apply the same commands in the same order.

Invariant: the map is the result of exactly the records below `offset`. The file STATE holds both
and is replaced atomically, so a restart neither skips nor repeats a record. It also holds the
fingerprint of the last such record, by which the program notices a log with another history.
"""
from __future__ import annotations

import errno
import os
import re
import sys

import thole

COMMAND = re.compile(rb"(set [!-~]{1,63}|incr|del|get) [!-~]{1,63}")
# Of a state file. Those of earlier versions have no fingerprint.
END = re.compile(rb"offset ([0-9]{1,19})\n(?:fingerprint ([0-9a-f]{16})\n)?")
SAVE_EVERY = 1000  # Records.


class Map:
    """The state machine. It depends on nothing but the records."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.offset = 0  # Of the next record to apply.
        self.fingerprint = 0  # Of the record before it; 0: not known.
        self.pairs: dict[bytes, bytes] = {}

    def apply(self, command: bytes) -> None:
        verb, key, *value = command.split()
        if verb == b"set":
            self.pairs[key] = value[0]
        elif verb == b"incr":
            old = self.pairs.get(key, b"")
            is_number = len(old) <= 18 and old.isdigit()
            self.pairs[key] = b"%d" % (int(old) + 1 if is_number else 1)
        elif verb == b"del":
            self.pairs.pop(key, None)

    def save(self) -> None:
        """Write a `set` command for each key, then the offset and the fingerprint. A power cut may
        undo the rename. The previous file is a valid state too."""
        part = self.path + ".part"
        with open(part, "wb") as file:
            file.writelines(b"set %s %s\n" % pair for pair in self.pairs.items())
            file.write(b"offset %d\nfingerprint %016x\n" % (self.offset, self.fingerprint))
            file.flush()
            os.fsync(file.fileno())
        os.replace(part, self.path)

    def load(self) -> None:
        try:
            file = open(self.path, "rb")
        except FileNotFoundError:
            return
        with file:
            line = file.readline()
            while COMMAND.fullmatch(line.rstrip(b"\n")):
                self.apply(line)
                line = file.readline()
            end = END.fullmatch(line + file.read())
        if end is None:
            raise ValueError(f"{self.path} is not a complete state file")
        self.offset, self.fingerprint = int(end[1]), int(end[2] or b"0", 16)


def catch_up(log: thole.Client, state: Map) -> None:
    """Apply every record that was acknowledged to any client before this call."""
    log.flush()  # With ack="early" it raises if one of our own writes may be lost.
    for record in log.read(state.offset, previous=state.fingerprint):
        if COMMAND.fullmatch(record.data):  # Other records belong to other applications.
            state.apply(record.data)
        state.offset, state.fingerprint = record.offset + 1, thole.fingerprint(record)
        if state.offset % SAVE_EVERY == 0:
            state.save()


def append_once(log: thole.Client, command: bytes, number: int) -> str:
    """Append write `number` of the input, unless an earlier run with this session has done so."""
    if number < log.connect().next:
        return "skipped"
    log.append(command)
    return "ok"


def serve(log: thole.Client, state: Map) -> int:
    """Answer the commands of stdin. Returns the exit code."""
    state.load()
    write_count = 0
    for line in sys.stdin.buffer:
        command = line.rstrip(b"\n")
        if not COMMAND.fullmatch(command):
            print(f"kv: `{command.decode(errors='replace')}` is not set KEY VALUE, incr KEY, "
                  "del KEY or get KEY", file=sys.stderr)
            return 2
        verb, key = command.split()[:2]
        if verb == b"get":
            catch_up(log, state)
            print(state.pairs.get(key, b"").decode(), flush=True)
        else:
            write_count += 1
            print(append_once(log, command, write_count), flush=True)
    catch_up(log, state)
    state.save()
    return 0


def main() -> int:
    if len(sys.argv) not in (3, 4):
        print("kv: usage: kv CLUSTER.INI STATE [SESSION] < COMMANDS", file=sys.stderr)
        return 2
    try:
        with thole.Client(sys.argv[1], session=sys.argv[3] if sys.argv[3:] else None) as log:
            return serve(log, Map(sys.argv[2]))
    except (OSError, ValueError) as error:
        print(f"kv: {error}", file=sys.stderr)
        if isinstance(error, thole.Error) and error.errno in (errno.ERANGE, errno.ESTALE):
            print(f"kv: replace {sys.argv[2]} with the state file of a current copy, or remove it "
                  "if the log is not trimmed", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
