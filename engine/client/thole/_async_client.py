"""The client for asyncio."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import errno
import os
from types import TracebackType
from typing import AsyncIterator, Callable, Deque, Iterable, NamedTuple, Optional, Tuple, Type

from . import _native, _requests
from ._async_reads import AsyncRecords
from ._connection import Append, ConfigPath, Connection, Key, Settings
from ._driver import Driver, Spares
from ._native import library
from ._requests import SESSION_WAIT_S, Limit
from ._times import Time, nanoseconds, period, tail_length
from ._values import (END, START, Data, Error, NotCommitted, Session, Status, Unknown, batch_of,
                      bytes_of, name_of, node_of)


class AsyncLock(NamedTuple):
    """The lock of an `async with` block."""

    token: int  # It grows with each holder.


class AsyncClient:
    """A Client for asyncio, with the same arguments. No call blocks the event loop.

        async with thole.AsyncClient("cluster.ini", session="billing") as log:
            offset = await log.append(b"paid")
            async for record in log.read():
                print(record.offset, record.data)

    Any tasks of one loop may share it. Their records enter the log in the order of their calls. The
    client opens with `async with`, or with its first call. The methods of Client have the details.
    """

    def __init__(self, config: Optional[ConfigPath] = None, *, addresses: Optional[str] = None,
                 cluster: int = 0, session: Optional[str] = None, memory_bytes: int = 0,
                 timeout: float = 0.0, records_max: int = 0, group: int = 0,
                 key: Optional[Key] = None, net: Optional[str] = None,
                 group_count: int = 0) -> None:
        if config is not None:  # Reads open it later, perhaps in another working folder.
            config = os.path.join(os.getcwd(), os.fsdecode(config))
        self._settings = Settings(
            config, addresses, cluster, session, memory_bytes, timeout, records_max, group, key,
            net, group_count)
        self._loop: Optional[asyncio.AbstractEventLoop] = None
        self._driver: Optional[Driver] = None
        self._for_reads = Spares(self._settings)
        self._for_requests = Spares(self._settings)
        self._appends: Deque[Tuple[Append, asyncio.Future[Optional[int]]]] = collections.deque()
        self._order = asyncio.Lock()  # Calls that wait for the opening or for room stay in order.
        self._step_is_due = False
        self._is_locking = False  # A lock() block has begun.
        self._contends = False  # It does not have the lock yet, and polls the connection itself.
        self._is_closed = False

    async def __aenter__(self) -> AsyncClient:
        await self._opened()
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]], value: Optional[BaseException],
                        traceback: Optional[TracebackType]) -> None:
        await self.close()

    async def close(self) -> None:
        """Close the client at once. Appends without an outcome raise Unknown."""
        if self._is_closed:
            return
        self._check_caller()
        self._is_closed = True
        self._for_reads.close()
        self._for_requests.close()
        if self._driver is not None:
            self._driver.close()
        self._report_outcomes()
        while self._appends:
            _, future = self._appends.popleft()
            if not future.done():
                future.set_exception(Unknown("unknown", "none", 0, 0, "the client was closed"))

    def _check_caller(self) -> None:
        if self._is_closed:
            raise ValueError("the client is closed")
        loop = asyncio.get_running_loop()
        self._loop = self._loop or loop
        if loop is not self._loop:
            raise RuntimeError("the client belongs to another event loop: open one for each loop")

    async def _open(self) -> Driver:
        """The caller holds _order."""
        if self._driver is None and not self._is_closed:
            self._driver = await Driver.open(self._settings)
            self._driver.on_ready = self._step
            if self._is_closed:
                self._driver.close()
        if self._driver is None or self._is_closed:
            raise ValueError("the client is closed")
        return self._driver

    async def _opened(self) -> Driver:
        self._check_caller()
        if self._driver is not None:
            return self._driver
        async with self._order:
            return await self._open()

    async def _read_spares(self) -> Spares:
        self._check_caller()
        return self._for_reads

    # ---- Appends ----

    def _step(self) -> None:
        """Send, receive, and report outcomes. The loop calls this whenever that may be needed."""
        self._step_is_due = False
        driver = self._driver
        if driver is None or driver.is_closed or driver.job_count > 0:
            return
        if not self._contends:
            driver.connection.poll(0)
            self._report_outcomes()
            driver.watch(driver.connection.call(library.thole_timeout_ms))
        driver.notify()

    def _step_soon(self) -> None:
        """One step sends the records of all tasks that run before it."""
        if not self._step_is_due:
            self._step_is_due = True
            asyncio.get_running_loop().call_soon(self._step)

    def _report_outcomes(self) -> None:
        while self._appends and self._appends[0][0].done():
            append, future = self._appends.popleft()
            if not future.cancelled():
                try:
                    future.set_result(append.result())
                except NotCommitted as failure:
                    future.set_exception(failure)

    async def _submit(self, offer: Callable[[Connection], Optional[Append]]
                      ) -> asyncio.Future[Optional[int]]:
        self._check_caller()
        async with self._order:
            driver = await self._open()
            while (append := offer(await driver.idle())) is None:
                await driver.notified()
            future: asyncio.Future[Optional[int]] = asyncio.get_running_loop().create_future()
            self._appends.append((append, future))
            self._step_soon()
            return future

    async def submit(self, data: Data,
                     expect: Optional[int] = None) -> asyncio.Future[Optional[int]]:
        """Queue a record, and return the future of its offset. Waits only if too many appends have
        no outcome. Cancelling the future does not withdraw the record."""
        record = bytes_of(data)
        return await self._submit(lambda connection: connection.offer(record, expect))

    async def append(self, data: Data, expect: Optional[int] = None) -> Optional[int]:
        """Append a record and return its offset. A cancelled append may still be committed."""
        return await (await self.submit(data, expect))

    async def submit_batch(self, records: Iterable[Data],
                           expect: Optional[int] = None) -> asyncio.Future[Optional[int]]:
        """Like submit(), for records that are committed together, or not at all."""
        batch = batch_of(records)
        return await self._submit(lambda connection: connection.offer(batch, expect))

    async def append_batch(self, records: Iterable[Data],
                           expect: Optional[int] = None) -> Optional[int]:
        """Append a batch and return the offset of its first record."""
        return await (await self.submit_batch(records, expect))

    @property
    def pending(self) -> int:
        """The number of appends without an outcome."""
        return len(self._appends)

    async def flush(self) -> None:
        """Wait until every earlier append has an outcome."""
        driver = await self._opened()
        async with self._order:
            last = self._appends[-1][0] if self._appends else None
        while last is not None and self._appends and not last.done():
            await driver.notified()
        await driver.idle()

    # ---- The session ----

    async def connect(self, timeout: float = SESSION_WAIT_S) -> Session:
        """Open the session now, and return it."""
        return await (await self._opened()).start(_requests.connect, timeout)

    async def session(self) -> Session:
        return (await (await self._opened()).idle()).session()

    async def set_key(self, key: Key) -> None:
        """Use this line of `thole key new` from now on."""
        (await (await self._opened()).idle()).set_key(key)
        await self._for_reads.set_key(key)
        await self._for_requests.set_key(key)

    async def set_first(self, sequence: int) -> None:
        """Give the next append this number, to repeat records whose outcome is unknown."""
        (await (await self._opened()).idle()).call_checked(library.thole_set_first, sequence)

    async def reopen(self) -> None:
        """Continue after the session has stopped. If it has not, nothing changes, so each task
        whose append has failed may call this."""
        await self.flush()
        await (await self._opened()).start(_reopen_if_stopped)

    # ---- Locks ----

    @contextlib.asynccontextmanager
    async def lock(self, name: str, *, lease: float = 0.0,
                   wait: Optional[float] = None) -> AsyncIterator[AsyncLock]:
        """Hold a lock during an `async with` block. The loop renews the lease. The lock belongs to
        the client, so tasks that contend need a client each."""
        driver = await self._opened()
        if self._is_locking:
            raise Error(errno.EBUSY, "the client is in a lock() block already: give each contender "
                        "its own client")
        self._is_locking = True
        try:
            await self._acquire(driver, name, lease, Limit(wait))
            try:
                yield AsyncLock(driver.connection.session().epoch)
            except BaseException:
                if not driver.is_closed:
                    await driver.start(_give_up_lock)
                raise
            await driver.start(Connection.call_checked, library.thole_unlock)
        finally:
            self._is_locking = False

    async def _acquire(self, driver: Driver, name: str, lease: float, limit: Limit) -> None:
        await self.flush()
        self._contends = True
        try:
            while (result := (await driver.idle()).contend(name, lease, 0)) != 0:
                if result == -errno.EAGAIN and limit.left_ms() == 0:
                    raise Error(errno.EAGAIN, f"another client holds lock `{name}`")
                await driver.ready(library.thole_timeout_ms)
        except BaseException:
            if driver.connection.uses_lock and not driver.is_closed:
                driver.start(_give_up_lock)  # Later calls wait for it, but a cancellation does not.
            raise
        finally:
            self._contends = False
            self._step_soon()

    async def lease_left(self) -> float:
        """The rest of the lease in seconds; 0: the client holds no lock."""
        return (await (await self._opened()).idle()).lease_left()

    # ---- Reads and requests ----

    def read(self, start: int = START, count: int = 0, *, last: int = 0, follow: bool = False,
             linearizable: bool = False, node: int = 0, since: Optional[Time] = None,
             until: Optional[Time] = None) -> AsyncRecords:
        """Returns an iterator of committed records for `async for`."""
        return AsyncRecords(self._read_spares, _native.Read(
            from_=start, last=last, count=count, follow=follow, linearizable=linearizable,
            node=node_of(node)), period(since, until))

    def tail(self, last: Optional[int] = None, *, count: int = 0, linearizable: bool = False,
             node: int = 0, since: Optional[Time] = None,
             until: Optional[Time] = None) -> AsyncRecords:
        """The last records, and then all new ones. `last` is 10, or unlimited with `since`."""
        return self.read(END, count, last=tail_length(last, since), follow=True,
                         linearizable=linearizable, node=node, since=since, until=until)

    async def offset_at(self, when: Time) -> int:
        """The offset of the first record with at least this time, or else the end of the log."""
        self._check_caller()
        return await self._for_requests.run(_requests.offset_at, nanoseconds(when))

    async def set_position(self, name: str, offset: int) -> None:
        """Store in the cluster that the reader `name` needs the records from `offset` on."""
        self._check_caller()
        await self._for_requests.run(Connection.call_checked, library.thole_set_position,
                                     name_of(name), offset)

    async def position(self, name: str) -> Optional[int]:
        """The stored position of the reader `name`, or None."""
        self._check_caller()
        return await self._for_requests.run(_requests.position, name)

    async def status(self, timeout: float = 1.0) -> Status:
        """The status of every member. Waits at most `timeout` seconds for their answers."""
        self._check_caller()
        return await self._for_requests.run(_requests.status, timeout)


def _give_up_lock(connection: Connection) -> None:
    with contextlib.suppress(Error):  # The caller gets the exception that led here.
        connection.call_checked(library.thole_unlock)


def _reopen_if_stopped(connection: Connection) -> None:
    if connection.uses_lock or connection.session().stopped != "none":
        connection.reopen()
