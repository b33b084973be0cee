"""example_service.py: accounts that cannot be overdrawn, with standbys, snapshots and trims.

    python3 example_service.py CLUSTER.INI SOCKET

Each line on the Unix socket is a command: `add ACCOUNT AMOUNT`, or `show`. Any number of copies can
run. Only the holder of the lock decides on writes, and the others follow the log.

Invariant: the log has a snapshot at the stored position, and no trim of the service passes it.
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


class Service:
    def __init__(self, log: thole.AsyncClient) -> None:
        self.log = log
        self.balances: dict[str, int] = {}
        self.offset = 0  # Of the next record to apply.
        self.is_holder = False
        self.turn = asyncio.Lock()  # One task at a time uses the balances.

    def apply(self, data: bytes) -> None:
        record = json.loads(data)
        self.balances = record.get("snapshot", self.balances)
        for account, amount in record.get("add", {}).items():
            self.balances[account] = self.balances.get(account, 0) + amount
        self.offset += 1

    async def commit(self, kind: str, amounts: dict[str, int]) -> None:
        data = json.dumps({kind: amounts}).encode()
        await self.log.append(data)  # An unknown outcome ends the lock.
        self.apply(data)

    async def catch_up(self) -> None:
        """Apply every acknowledged record. If some are trimmed, begin at the newest snapshot."""
        while True:
            try:
                async for record in self.log.read(self.offset, linearizable=True):
                    self.apply(record.data)
                return
            except thole.Error as error:
                snapshot = await self.log.position(NAME) if error.errno == errno.ERANGE else None
                if snapshot is None or snapshot <= self.offset:
                    raise
                self.offset = snapshot

    async def contend(self) -> None:
        while True:
            try:
                async with self.log.lock(NAME, lease=LEASE_S) as lock:
                    async with self.turn:
                        await self.catch_up()  # No earlier holder can append any more.
                        self.is_holder = True
                    await lock.lost()
            except thole.Error as error:
                print(error, file=sys.stderr)
            self.is_holder = False
            await asyncio.sleep(PERIOD_S)

    async def maintain(self) -> None:
        while True:
            await asyncio.sleep(PERIOD_S)
            try:
                async with self.turn:
                    if not self.is_holder:
                        await self.catch_up()
                        continue
                    snapshot = self.offset
                    await self.commit("snapshot", self.balances)
                await self.log.set_position(NAME, snapshot)
                await self.log.trim(snapshot)
            except thole.Error as error:
                print(error, file=sys.stderr)

    async def answer(self, command: str) -> str:
        if command == "show":
            await self.catch_up()
            return json.dumps(self.balances, sort_keys=True)
        match = re.fullmatch(r"add +(\S+) +([-+]?\d{1,18})", command)
        if match is None:
            return "error: use `add ACCOUNT AMOUNT` or `show`"
        if not self.is_holder or await self.log.lease_left() == 0:
            return "standby"
        if self.balances.get(match[1], 0) + int(match[2]) < 0:
            return "overdrawn"
        await self.commit("add", {match[1]: int(match[2])})
        return "ok"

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
