"""example_service.py: accounts that cannot be overdrawn, with standbys, snapshots and trims.

    python3 example_service.py CLUSTER.INI SOCKET

Each line on the Unix socket is a command: `add ACCOUNT AMOUNT`, or `show`. Any number of copies can
run. Only the holder of the lock decides on writes, and the others follow the log.

Invariant: no trim of the service passes its newest snapshot.
"""
from __future__ import annotations

import asyncio
import contextlib
import errno
import json
import re
import sys

import thole

NAME = "accounts"  # Of the lock, and of the position.
LEASE_S = 3
PERIOD_S = 1  # Between snapshots. A real service takes minutes.
SNAPSHOT_EVERY = 50  # Records. Only a snapshot lets a trim make room after a burst.


def parse(data: bytes) -> tuple[str, dict[str, int]]:
    """The kind and the amounts of a record. One that no copy could have written has no kind."""
    with contextlib.suppress(ValueError, AttributeError, RecursionError):
        (kind, amounts), = json.loads(data).items()
        if all(type(amount) is int for amount in amounts.values()):
            return kind, amounts
    return "", {}


def report(error: thole.Error, is_holder: bool) -> None:
    """Print an error that may pass, and raise any other. A standby can wait for a snapshot."""
    if error.errno == errno.ESTALE:
        raise OSError(f"{error.strerror}. Restart the service to use that log")
    if error.errno == errno.ENODATA and is_holder:
        raise error
    print(error, file=sys.stderr)


class Service:
    def __init__(self, log: thole.AsyncClient) -> None:
        self.log = log
        self.balances: dict[str, int] = {}
        self.offset = 0  # Of the next record to apply.
        self.fingerprint = 0  # Of the record before it; 0: not known.
        self.snapshot = 0  # The offset of the newest one.
        self.has_gap = False  # The balances lack trimmed records.
        self.lock: thole.AsyncLock | None = None  # Only while this copy decides.
        self.turn = asyncio.Lock()  # One task at a time uses the balances.

    def apply(self, record: thole.Record) -> None:
        kind, amounts = parse(record.data)
        if kind == "snapshot":
            self.balances, self.snapshot, self.has_gap = amounts, record.offset, False
        elif kind == "add":
            for account, amount in amounts.items():
                self.balances[account] = self.balances.get(account, 0) + amount
        self.offset, self.fingerprint = record.offset + 1, thole.fingerprint(record)

    async def catch_up(self, needs_all: bool = True) -> None:
        """Apply every acknowledged record. If some are trimmed, a later snapshot replaces them."""
        while True:
            try:
                async for record in self.log.read(self.offset, previous=self.fingerprint):
                    self.apply(record)
                break
            except thole.Error as error:
                if error.errno != errno.ERANGE:
                    raise
                self.offset, self.fingerprint, self.has_gap = thole.START, 0, True
        if self.has_gap and needs_all:
            raise thole.Error(errno.ENODATA, "a forced trim or a retention has removed all "
                              "snapshots. If no other copy runs, use `thole restore` with a backup")

    async def commit(self, kind: str, amounts: dict[str, int]) -> bool:
        """Returns False if another writer came first. An unknown outcome ends the lock. The next
        catch_up() applies the record."""
        data = json.dumps({kind: amounts}).encode()
        if self.lock is None:
            raise thole.Error(errno.ENOLCK, "this copy has lost the lock")
        try:
            await self.lock.append(data, expect=self.offset)
        except thole.Refused as error:
            if error.reason != "condition":
                raise
            return False
        return True

    async def write_snapshot(self) -> None:
        is_written = False
        while not is_written:
            is_written = await self.commit("snapshot", self.balances)
            await self.catch_up()

    async def refresh(self) -> None:
        async with self.turn:
            await self.catch_up()
            if self.lock:
                await self.write_snapshot()

    async def trim(self) -> None:
        """Every copy trims, because no copy can hold the lock in a full log."""
        snapshot = self.snapshot
        if self.has_gap:
            return
        try:
            if snapshot > (await self.log.position(NAME) or 0):
                await self.log.set_position(NAME, snapshot)
        finally:
            await self.log.trim(snapshot, up_to_readers=True)

    async def contend(self) -> None:
        while True:
            try:
                async with self.turn:  # No other copy can write while a holder rebuilds its state.
                    await self.catch_up(needs_all=False)
                async with self.log.lock(NAME, lease=LEASE_S) as lock:
                    async with self.turn:
                        await self.catch_up()  # No earlier holder can append any more.
                        self.lock = lock
                    await lock.lost()
            except thole.Error as error:
                report(error, is_holder=True)
            self.lock = None
            await asyncio.sleep(PERIOD_S)

    async def maintain(self) -> None:
        while True:
            await asyncio.sleep(PERIOD_S)
            for step in self.refresh, self.trim:
                try:
                    await step()
                except thole.Error as error:
                    report(error, self.lock is not None)

    async def answer(self, command: str) -> str:
        if command == "show":
            await self.catch_up()
            return json.dumps(self.balances, sort_keys=True)
        match = re.fullmatch(r"add +(\S+) +([-+]?\d{1,18})", command)
        if match is None:
            return "error: use `add ACCOUNT AMOUNT` or `show`"
        if not self.lock or self.has_gap or await self.log.lease_left() == 0:
            return "standby"
        await self.catch_up()
        if self.offset - self.snapshot > SNAPSHOT_EVERY:
            await self.write_snapshot()
        while self.balances.get(match[1], 0) + int(match[2]) >= 0:
            if await self.commit("add", {match[1]: int(match[2])}):
                return "ok"
            await self.catch_up()
        return "overdrawn"

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(ConnectionError):
            async for line in reader:
                try:
                    async with self.turn:
                        reply = await self.answer(line.decode(errors="replace").strip())
                except thole.Error as error:
                    reply = "unknown" if isinstance(error, thole.Unknown) else f"error: {error}"
                writer.write(reply.encode() + b"\n")
                await writer.drain()


async def main(config: str, socket: str) -> None:
    async with thole.AsyncClient(config) as log:
        service = Service(log)
        async with await asyncio.start_unix_server(service.serve, socket):
            await asyncio.gather(service.contend(), service.maintain())


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: example_service.py CLUSTER.INI SOCKET")
    try:
        asyncio.run(main(*sys.argv[1:]))
    except OSError as failure:
        sys.exit(str(failure))
