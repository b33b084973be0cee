"""The client for asyncio."""
from __future__ import annotations

import asyncio
import contextlib
import errno
import os
from types import TracebackType
from typing import AsyncIterator, Iterable, Optional, Type

from . import _native
from ._arguments import (Data, batch_of, bytes_of, duration_ns, flag_of, number_of,
                         seconds_or_forever, text_of)
from ._async_appends import Entry, OffsetFuture, Submitted, numbers
from ._async_lock import AsyncLock, LockWatch
from ._async_reads import AsyncRecords
from ._connection import Connection, Payload
from ._driver import Driver, yields_on_error
from ._reader import Reader, period_start, range_of
from ._requests import GIVE_UP_S, SESSION_WAIT_S, Request, trim_verb
from ._settings import ConfigPath, Key, Settings
from ._times import Time, nanoseconds, tail_length
from ._values import END, START, Error, Session, Status, WrongLoop, closed_error


class AsyncClient:
    """A Client for asyncio, with the same arguments. No call blocks the event loop.

        async with thole.AsyncClient("cluster.ini", session="billing") as log:
            offset = await log.append(b"paid")
            async for record in log.read():
                print(record.offset, record.data)

    Any tasks of one loop may share it. Their records enter the log in the order of their calls. The
    client opens with `async with`, or with its first call. The methods of Client have the details.

    A cancelled call sends nothing more, except an append whose record was sent already.
    """

    def __init__(self, config: Optional[ConfigPath] = None, *, addresses: Optional[str] = None,
                 cluster: int = 0, session: Optional[str] = None, memory_bytes: int = 0,
                 timeout: float = 0.0, records_max: int = 0, group: int = 0,
                 key: Optional[Key] = None, net: Optional[str] = None,
                 group_count: int = 0, ack: str = "durable",
                 repeats: str = "check", touch_memory: bool = False) -> None:
        if config is not None:  # It is opened later, perhaps in another working folder.
            config = os.path.join(os.getcwd(), os.fsdecode(text_of("config", config)))
        self._settings = Settings(
            config, addresses, cluster, session, memory_bytes, timeout, records_max, group, key,
            net, group_count, ack, repeats, touch_memory)
        self._driver: Optional[Driver] = None
        self._is_closing = False  # The last flush has begun, and would miss further records.
        self._is_locking = False  # A lock() block has begun.

    async def __aenter__(self) -> AsyncClient:
        try:
            await self._opened()
        except asyncio.CancelledError:
            self._close_now()
            raise
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]], value: Optional[BaseException],
                        traceback: Optional[TracebackType]) -> None:
        """A block that ends normally waits for the outcomes of its appends."""
        try:
            if value is None and self.pending > 0:
                await self._flushed()
            if value is None:
                await self.close()
            elif isinstance(value, Exception) and self._must_flush():
                with contextlib.suppress(asyncio.TimeoutError, Error):
                    await asyncio.wait_for(self._confirmed(), GIVE_UP_S)
            elif self._driver is not None and self._driver.connection is not None:
                self._driver.connection.end_repeats_at_exit(value)
        finally:
            self._close_now()

    async def close(self) -> None:
        """Close the client at once: it sends nothing more. Pending appends raise Unknown.
        With `ack="early"` it refuses further appends, and flushes first."""
        try:
            if self._must_flush():
                self._is_closing = True
                await self.flush()
            if self._driver is not None and self._driver.connection is not None:
                self._driver.connection.end_repeats()
        finally:
            self._close_now()

    def _must_flush(self) -> bool:
        driver = self._driver
        return (driver is not None and not driver.is_closed and self._settings.ack == "early" and
                (driver.connection is not None or self.pending > 0))

    def _close_now(self) -> None:
        if self._driver is None or not self._driver.is_closed:
            self._get_driver().close()

    def _get_driver(self) -> Driver:
        driver = self._driver = self._driver or Driver(self._settings)
        if driver.is_closed:
            raise closed_error()
        if asyncio.get_running_loop() is not driver.loop:
            raise WrongLoop(errno.EINVAL,
                            "the client belongs to another event loop: open one for each loop")
        return driver

    @yields_on_error
    async def _opened(self) -> Connection:
        return await self._get_driver().until(lambda _: True)

    @yields_on_error
    async def _ask(self, verb: int, timeout: Optional[float], name: str = "",
                   value: int = 0) -> Request:
        driver = self._get_driver()
        request = Request(await self._opened(), verb, timeout, name, value)
        try:
            await driver.until(lambda _: request.has_ended(), request.close)
            return request
        finally:
            request.close()
            driver.step_soon()

    # ---- Appends ----

    def _queue(self, data: Payload, expect: Optional[int],
               future: Optional[OffsetFuture] = None) -> Entry:
        driver = self._get_driver()
        if self._is_closing:
            raise closed_error()
        caller = driver.loop.create_future()
        entry = Entry(data, expect, future or caller, caller)
        if self._settings.ack == "early":
            entry._submitter = asyncio.current_task()
        driver.appends.backlog.append(entry)
        driver.step_soon()
        if future is not None and driver.connection is not None:
            driver.appends.offer(driver.connection)
        return entry

    def _withdraw(self, entry: Entry) -> None:
        entry.is_withdrawn, entry._is_awaited = True, False
        if self._driver is not None:
            self._driver.appends.has_cancelled = True
            self._driver.step_soon()

    async def _wait(self, entry: Entry) -> OffsetFuture:
        try:
            await entry.caller
            return entry.future
        except asyncio.CancelledError:
            self._withdraw(entry)
            raise

    async def submit(self, data: Data, expect: Optional[int] = None) -> OffsetFuture:
        """Queue a record, and return the future of its offset. Waits only if too many appends have
        no outcome. Cancelling the future does not withdraw the record."""
        try:  # As yields_on_error(), without a further coroutine for each record.
            return await self._wait(self._queue(bytes_of(data), expect, Submitted()))
        except Error:
            await asyncio.sleep(0)
            raise

    async def append(self, data: Data, expect: Optional[int] = None) -> Optional[int]:
        """Append a record and return its offset. A cancelled append may still be committed."""
        try:
            entry = self._queue(bytes_of(data), expect)
        except Error:
            await asyncio.sleep(0)
            raise
        try:  # As _wait(). In a burst each further coroutine slows the garbage collector.
            return await entry.caller
        except asyncio.CancelledError:
            self._withdraw(entry)
            raise

    @yields_on_error
    async def submit_batch(self, records: Iterable[Data],
                           expect: Optional[int] = None) -> OffsetFuture:
        """Like submit(), for records that are committed together, or not at all."""
        return await self._wait(self._queue(batch_of(records), expect, Submitted()))

    @yields_on_error
    async def append_batch(self, records: Iterable[Data],
                           expect: Optional[int] = None) -> Optional[int]:
        """Append a batch and return the offset of its first record."""
        return (await self._wait(self._queue(batch_of(records), expect))).result()

    @property
    def pending(self) -> int:
        """The number of appends without an outcome."""
        driver = self._driver
        return 0 if driver is None else len(driver.appends.backlog) + len(driver.appends.accepted)

    @yields_on_error
    async def _flushed(self) -> Connection:
        driver, number = self._get_driver(), next(numbers)
        connection = await driver.until(lambda _: not driver.appends.has_any_before(number))
        return await self._confirmed() if connection.is_early else connection

    async def _confirmed(self) -> Connection:
        count = (await self._opened()).count_early()
        return await self._get_driver().until(lambda opened: opened.has_ended_early(count))

    @yields_on_error
    async def flush(self, *, check: bool = False) -> int:
        """Wait until every earlier append has an outcome. Returns or raises like that of Client."""
        check = flag_of("check", check)
        connection = await self._flushed()
        await self._get_driver().until(lambda _: not connection.awaits_repeats())
        connection.report_early(asyncio.current_task())
        connection.end_repeats()
        return connection.tallies.report(asyncio.current_task(), check)

    # ---- The session ----

    @yields_on_error
    async def connect(self, timeout: Optional[float] = SESSION_WAIT_S) -> Session:
        """Open the session now, and return it."""
        seconds = seconds_or_forever("timeout", timeout)
        if seconds == 0:
            connection = await self._opened()
            self._get_driver().appends.offer(connection)  # The call sends, so withdraw first.
            self._get_driver().step_soon()
            connection.call_checked(_native.library.thole_connect, 0)
        else:
            await self._ask(_native.CONNECT, seconds)
        return await self.session()

    async def session(self) -> Session:
        """The client's view of its session."""
        connection = await self._opened()
        self._get_driver().appends.offer(connection)  # `next` counts the earlier appends.
        return connection.session()

    @yields_on_error
    async def set_key(self, key: Key) -> None:
        """Use this line of `thole key new` from now on."""
        (await self._opened()).set_key(key)
        self._get_driver().step_soon()

    @yields_on_error
    async def set_first(self, sequence: int) -> None:
        """Give the next append this number, to repeat records: see `repeats` of Client."""
        (await self._opened()).set_first(sequence)

    @yields_on_error
    async def reopen(self) -> None:
        """Continue after the session has stopped. If it has not, nothing changes, so each task
        whose append has failed may call this."""
        opened = self._get_driver().connection
        failed_before = 0 if opened is None else opened.early.counts.failed
        connection = await self._flushed()
        connection.early.check_wait(failed_before)
        if connection.uses_lock or connection.session().stopped != "none":
            connection.reopen()

    async def end_session(self, name: str, timeout: Optional[float] = None) -> bool:
        """End a named session. Returns whether there was one."""
        return (await self._ask(_native.END_SESSION, timeout, name)).has_found

    # ---- Locks ----

    @contextlib.asynccontextmanager
    async def lock(self, name: str, *, lease: float = 0.0, wait: Optional[float] = None,
                   cancel: bool = False) -> AsyncIterator[AsyncLock]:
        """Hold a lock during an `async with` block. The loop renews the lease. The lock belongs to
        the client, so tasks that contend need a client each.

        If the lock is lost, the end of the block raises Error with errno.ENOLCK. With `cancel` the
        loss ends the block at once. Otherwise it ends lost() of the lock, or causes a warning."""
        holder = asyncio.current_task() if flag_of("cancel", cancel) else None
        wait_s, lease_ns = seconds_or_forever("wait", wait), duration_ns("lease", lease)
        if self._is_locking:
            await asyncio.sleep(0)  # The block can only end while this task yields.
            raise Error(errno.EBUSY, "the client is in a lock() block already: give each contender "
                        "its own client")
        self._is_locking = True
        try:
            connection = await self._flushed()
            try:
                lock = AsyncLock((await self._ask(_native.LOCK, wait_s, name, lease_ns)).value)
            except asyncio.CancelledError:
                await self._give_up_lock()  # The cluster may have granted it just now.
                raise
            connection.uses_lock = True
            lock._watch = LockWatch(self._get_driver(), name, holder)
            try:
                yield lock
                await self._flushed()
            except BaseException as error:
                if lock._watch.stop() and isinstance(error, asyncio.CancelledError):
                    connection.call_checked(_native.library.thole_lock_left_ms)  # Says why.
                await self._give_up_lock()
                raise
            lock._watch.stop()
            if not connection.holds_lock():
                loss = connection.error(-errno.ENOLCK)
                await self._give_up_lock()
                raise loss
            await self._ask(_native.UNLOCK, None)
        finally:
            self._is_locking = False

    async def _give_up_lock(self) -> None:
        with contextlib.suppress(Error):  # The caller gets the exception that led here.
            await self._ask(_native.UNLOCK, GIVE_UP_S)

    async def lease_left(self) -> float:
        """The rest of the lease in seconds; 0: the client holds no lock."""
        return (await self._opened()).lease_left()

    # ---- Reads and requests ----

    def read(self, start: int = START, count: int = 0, *, last: int = 0, follow: bool = False,
             node: int = 0, since: Optional[Time] = None, until: Optional[Time] = None,
             previous: int = 0, stale: bool = False, accept_trimmed: bool = False,
             linearizable: Optional[bool] = None) -> AsyncRecords:
        """Returns an iterator of committed records for `async for`."""
        return AsyncRecords(self._get_driver, Reader(
            range_of(start, count, last, follow=follow, node=node, since=since, until=until,
                     stale=stale, accept_trimmed=accept_trimmed, linearizable=linearizable),
            previous))

    def tail(self, last: Optional[int] = None, *, count: int = 0, node: int = 0,
             since: Optional[Time] = None, until: Optional[Time] = None, stale: bool = False,
             accept_trimmed: bool = False, linearizable: Optional[bool] = None) -> AsyncRecords:
        """The last records, and then all new ones. `last` is 10, or unlimited with `since`. It
        counts from where the log ends at the first iteration, or at bounds() of the iterator."""
        return self.read(END, count, last=tail_length(last, since), follow=True, node=node,
                         since=since, until=until, stale=stale, accept_trimmed=accept_trimmed,
                         linearizable=linearizable)

    async def offset_at(self, when: Time, *, stale: bool = False,
                        accept_trimmed: bool = False) -> int:
        """The offset of the first record with at least this time, or else the end of the log."""
        nanoseconds(when)  # For read() None would be no error.
        read = self.read(since=when, stale=stale, accept_trimmed=accept_trimmed)
        try:
            return period_start(await read.bounds(), accept_trimmed)
        finally:
            await read.aclose()

    async def set_position(self, name: str, offset: int, timeout: Optional[float] = None) -> int:
        """Store in the cluster that the reader `name` needs the records from `offset` on."""
        offset = number_of("offset", offset)
        return (await self._ask(_native.SET_POSITION, timeout, name, offset)).position()

    async def rewind_position(self, name: str, offset: int, timeout: Optional[float] = None) -> int:
        """Like set_position(), to set a position back."""
        offset = number_of("offset", offset)
        return (await self._ask(_native.REWIND_POSITION, timeout, name, offset)).position()

    async def forget_position(self, name: str, timeout: Optional[float] = None) -> bool:
        """Remove the position of the reader `name`. Returns whether there was one."""
        return (await self._ask(_native.FORGET_POSITION, timeout, name)).has_found

    async def position(self, name: str, timeout: Optional[float] = None) -> Optional[int]:
        """The stored position of the reader `name`, or None."""
        request = await self._ask(_native.GET_POSITION, timeout, name)
        return request.value if request.has_found else None

    async def trim(self, before: int, timeout: Optional[float] = None, *,
                   force: bool = False, up_to_readers: bool = False) -> int:
        """Remove the whole segments below the offset `before`. Returns where the log begins."""
        verb = trim_verb(force, up_to_readers)
        return (await self._ask(verb, timeout, value=number_of("before", before))).value

    async def status(self, timeout: float = 1.0) -> Status:
        """The status of every member. Waits at most `timeout` seconds for their answers."""
        seconds = seconds_or_forever("timeout", timeout)
        return (await self._ask(_native.GET_STATUS, seconds)).status()

    async def group_count(self, timeout: Optional[float] = None) -> int:
        """The number of groups that the nodes run. This client has only the records of one."""
        return (await self._ask(_native.GET_GROUP_COUNT, timeout)).value
