"""The client for asyncio."""
from __future__ import annotations

import asyncio
import contextlib
import errno
import os
import sys
from types import TracebackType
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable
from typing import Any

from . import _native
from ._arguments import (NO_LIMIT, Data, Limit, batch_of, bytes_of, duration_ns, flag_of, number_of,
                         seconds_or_forever, text_of)
from ._async_appends import Entry, OffsetFuture, Submitted, calling_task, numbers
from ._async_lock import AsyncLock, LockWatch
from ._async_reads import AsyncRecords
from ._connection import Connection, Payload
from ._driver import Driver, yields_on_error
from ._outcomes import Caller
from ._reader import Reader, period_start, range_of
from ._requests import GIVE_UP_S, SESSION_WAIT_S, Request, trim_verb
from ._settings import ConfigPath, Key, Settings, hidden
from ._times import Time, nanoseconds, tail_length
from ._values import END, Error, Health, Session, Status, WrongLoop, closed_error


def _callers(connection: Connection, task: object) -> list[Caller]:
    """A flush answers for the task that runs it, and for the one that has called it."""
    tasks = dict.fromkeys([asyncio.current_task(), task])
    return [connection.caller_of(one) for one in tasks if one is not None]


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

    def __init__(self, config: ConfigPath | None = None, *, addresses: str | None = None,
                 cluster: int = 0, session: str | None = None, memory_bytes: int = 0,
                 timeout: float = 0.0, records_max: int = 0, group: int = 0,
                 key: Key | None = None, net: str | None = None,
                 group_count: int = 0, ack: str = "durable",
                 repeats: str = "check", touch_memory: bool = False) -> None:
        key = hidden(key)
        if config is not None:  # It is opened later, perhaps in another working folder.
            config = os.path.join(os.getcwd(), os.fsdecode(text_of("config", config)))
        self._settings = Settings(
            config, addresses, cluster, session, memory_bytes, timeout, records_max, group, key,
            net, group_count, ack, repeats, touch_memory)
        self._driver: Driver | None = None
        self._is_closing = False  # The last flush has begun, and would miss further records.
        self._is_locking = False  # A lock() block has begun.
        self._tenure = 1
        self._handled = sys.exc_info()[1]  # The client may begin and end within a handler.

    async def __aenter__(self) -> AsyncClient:
        try:
            await self._opened()
        except asyncio.CancelledError as error:
            self._close_now(None, error)
            raise
        return self

    async def __aexit__(self, kind: type[BaseException] | None, value: BaseException | None,
                        traceback: TracebackType | None) -> None:
        """The end of the block is a close()."""
        await self._close(None, value, NO_LIMIT, True)

    def close(self, timeout: float | None = None, *,
              check: bool = True) -> Coroutine[Any, Any, int]:
        """Refuse further appends, flush, and close the client, like that of Client. Appends that
        have no outcome by then raise Unknown."""
        cause = sys.exc_info()[1]
        return self._close(calling_task(), None if cause is self._handled else cause,
                           Limit(timeout), flag_of("check", check))

    async def _close(self, task: object, cause: BaseException | None, limit: Limit,
                     check: bool) -> int:
        self._is_closing, self._handled, driver = True, None, self._driver
        try:
            if cause is not None:
                limit = Limit(min(limit.seconds, GIVE_UP_S))
            # A coroutine that is destroyed cannot wait.
            if driver and (driver.connection or self.pending) and type(cause) is not GeneratorExit:
                with contextlib.suppress(Error):  # The verdict counts what is still pending.
                    await self._await_records(limit, _native.SKIP_CANCELLED)
        except BaseException as error:
            cause = error
            raise
        finally:
            connection = self._close_now(task, cause)
        if connection is None:
            return 0
        callers = _callers(connection, task)
        return connection.report(callers, check) if cause is None else callers[0].loss_count()

    def _close_now(self, task: object, cause: BaseException | None) -> Connection | None:
        driver = self._driver if self._driver and self._driver.is_closed else self._get_driver()
        driver.stop()
        if driver.connection is not None:
            driver.connection.close_for(_callers(driver.connection, task), cause)
        return driver.connection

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
        return await self._get_driver().opened()

    @yields_on_error
    async def _ask(self, verb: int, timeout: float | None, name: str = "",
                   value: int = 0) -> Request:
        request = Request(await self._opened(), verb, timeout, name, value)
        await self._complete(request, NO_LIMIT)
        return request

    async def _complete(self, request: Request, limit: Limit) -> Error | None:
        """Returns the error for the time limit, if that has passed."""
        driver = self._get_driver()
        try:
            has_ended = await driver.until(lambda _: request.has_ended(), limit, request.close)
            return None if has_ended else request.timeout_error(limit)
        finally:
            request.close()
            driver.step_soon()

    # ---- Appends ----

    def _queue(self, tenure: int, data: Payload, expect: int | None,
               submitter: object = None) -> Entry:
        driver = self._get_driver()
        if self._is_closing:
            raise closed_error()
        waiter = driver.loop.create_future()
        entry = Entry(tenure, data, expect, waiter if submitter is None else Submitted(), waiter)
        driver.appends.backlog.append(entry)
        driver.step_soon()
        if submitter is not None:
            entry.task = submitter
            if driver.connection is not None:
                driver.appends.offer(driver.connection)
        elif self._settings.ack == "early":  # Otherwise the task gets every failure.
            entry.task = asyncio.current_task()
        return entry

    def _withdraw(self, entry: Entry) -> None:
        entry.waiter.cancel()
        driver = self._driver
        if driver is not None and driver.connection is not None and not driver.is_closed:
            driver.connection.call(_native.library.thole_cancel, entry._tag)
            driver.connection.notice(entry)
            driver.step_soon()

    async def _submit(self, tenure: int, convert: Callable[[Any], Payload], data: object,
                      expect: int | None, task: object) -> OffsetFuture:
        try:  # As yields_on_error(), without a further coroutine for each record.
            entry = self._queue(tenure, convert(data), expect, task or asyncio.current_task())
            await entry.waiter
            return entry.future
        except asyncio.CancelledError:
            self._withdraw(entry)
            raise
        except Error:
            await asyncio.sleep(0)
            raise

    async def _append(self, tenure: int, convert: Callable[[Any], Payload], data: object,
                      expect: int | None) -> int | None:
        try:  # As @yields_on_error. In a burst each further coroutine slows the garbage collector.
            entry = self._queue(tenure, convert(data), expect)
        except Error:
            await asyncio.sleep(0)
            raise
        try:
            return await entry.waiter
        except asyncio.CancelledError:
            self._withdraw(entry)
            raise

    def submit(self, data: Data, expect: int | None = None) -> Coroutine[Any, Any, OffsetFuture]:
        """Queue a record, and return the future of its offset. Waits only if too many appends have
        no outcome. Cancelling the future does not withdraw the record."""
        return self._submit(self._tenure, bytes_of, data, expect, calling_task())

    def append(self, data: Data,
               expect: int | None = None) -> Coroutine[Any, Any, int | None]:
        """Append a record and return its offset. A cancelled append may still be committed."""
        return self._append(self._tenure, bytes_of, data, expect)

    def submit_batch(self, records: Iterable[Data],
                     expect: int | None = None) -> Coroutine[Any, Any, OffsetFuture]:
        """Like submit(), for records that are committed together, or not at all."""
        return self._submit(self._tenure, batch_of, records, expect, calling_task())

    def append_batch(self, records: Iterable[Data],
                     expect: int | None = None) -> Coroutine[Any, Any, int | None]:
        """Append a batch and return the offset of its first record."""
        return self._append(self._tenure, batch_of, records, expect)

    @property
    def pending(self) -> int:
        """The number of appends without an outcome."""
        driver = self._driver
        return 0 if driver is None else len(driver.appends.backlog) + len(driver.appends.accepted)

    @yields_on_error
    async def _await_records(self, limit: Limit, option: int = 0) -> Connection:
        """The wait of a flush."""
        driver, number = self._get_driver(), next(numbers)
        await driver.until(lambda _: not driver.appends.has_backlog_before(number), limit)
        request = Request(connection := await driver.opened(), _native.FLUSH, None, value=option)
        if driver.appends.has_backlog_before(number):
            raise request.timeout_error(limit)
        if error := await self._complete(request, limit):
            raise error
        return connection

    def flush(self, timeout: float | None = None, *,
              check: bool = True) -> Coroutine[Any, Any, int]:
        """Wait until every earlier append has an outcome. Returns or raises like that of Client."""
        return self._flush(calling_task(), Limit(timeout), flag_of("check", check))

    async def _flush(self, task: object, limit: Limit, check: bool) -> int:
        connection = await self._await_records(limit)
        await asyncio.sleep(0)  # After the verdict a cancellation would replace it.
        return connection.report(_callers(connection, task), check)

    # ---- The session ----

    @yields_on_error
    async def connect(self, timeout: float | None = SESSION_WAIT_S) -> Session:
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

    async def set_key(self, key: Key) -> None:
        """Use this line of `thole key new` from now on."""
        key = hidden(key)
        await asyncio.sleep(0)  # In place of yields_on_error(), whose arguments would show the key.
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
        failed_before = 0 if opened is None else opened.count_failed_early()
        connection = await self._await_records(NO_LIMIT)
        connection.check_early(failed_before)
        if connection.uses_lock or connection.session().stopped != "none":
            connection.reopen()

    async def end_session(self, name: str, timeout: float | None = None) -> bool:
        """End a named session. Returns whether there was one."""
        return (await self._ask(_native.END_SESSION, timeout, name)).has_found

    # ---- Locks ----

    @contextlib.asynccontextmanager
    async def lock(self, name: str, *, lease: float = 0.0, wait: float | None = None,
                   cancel: bool = False,
                   timeout: float | None = None) -> AsyncIterator[AsyncLock]:
        """Hold a lock during an `async with` block. The loop renews the lease. The lock belongs to
        the client, so tasks that contend need a client each. The block ends like that of Lock.

        If the lock is lost, the end of the block raises Error with errno.ENOLCK. With `cancel` the
        loss ends the block at once. Otherwise it ends lost() of the lock, or causes a warning."""
        holder = asyncio.current_task() if flag_of("cancel", cancel) else None
        wait_s, lease_ns = seconds_or_forever("wait", wait), duration_ns("lease", lease)
        limit = Limit(timeout)
        if self._is_locking:
            await asyncio.sleep(0)  # The block can only end while this task yields.
            raise Error(errno.EBUSY, "the client is in a lock() block already: give each contender "
                        "its own client")
        self._is_locking = True
        try:
            connection = await self._await_records(limit)
            request = Request(connection, _native.LOCK, wait_s, name, lease_ns)
            lock = await self._acquire(request, limit)
            connection.uses_lock = True
            lock._tenure = self._tenure = connection.call(_native.library.thole_tenure)
            lock._client, lock._watch = self, LockWatch(self._get_driver(), name, holder)
            try:
                yield lock
                await self._await_records(NO_LIMIT)
            except BaseException as error:
                if lock._watch.stop() and isinstance(error, asyncio.CancelledError):
                    connection.call_checked(_native.library.thole_lock_left_ms)  # Says why.
                await self._give_up_lock()
                raise
            lock._watch.stop()
            failure = await self._release(connection)
            connection.report_lock(connection.caller_of(asyncio.current_task()), failure)
        finally:
            self._is_locking = False

    @yields_on_error
    async def _acquire(self, request: Request, limit: Limit) -> AsyncLock:
        error: BaseException | None
        try:
            error = await self._complete(request, limit)
        except asyncio.CancelledError as cancellation:
            error = cancellation
        if error is not None:
            await self._give_up_lock()  # The cluster may have granted it just now.
            raise error
        return AsyncLock(request.value)

    async def _release(self, connection: Connection) -> Error | None:
        if not connection.holds_lock():
            loss = connection.error(-errno.ENOLCK)
            await self._give_up_lock()
            return loss
        try:
            await self._ask(_native.UNLOCK, None)
        except Error as error:
            return error
        return None

    async def _give_up_lock(self) -> None:
        with contextlib.suppress(Error):  # The caller gets the exception that led here.
            await self._ask(_native.UNLOCK, GIVE_UP_S)

    async def lease_left(self) -> float:
        """The rest of the lease in seconds; 0: the client holds no lock."""
        return (await self._opened()).lease_left()

    # ---- Reads and requests ----

    def read(self, start: int | None = None, count: int = 0, *, last: int = 0,
             follow: bool = False, node: int = 0, since: Time | None = None,
             until: Time | None = None, previous: int = 0, stale: bool = False,
             accept_trimmed: bool = False, linearizable: bool | None = None,
             timeout: float | None = None) -> AsyncRecords:
        """Returns an iterator of committed records for `async for`."""
        return AsyncRecords(self._get_driver, Reader(
            range_of(start, count, last, follow=follow, node=node, since=since, until=until,
                     stale=stale, accept_trimmed=accept_trimmed, linearizable=linearizable),
            previous), timeout)

    def tail(self, last: int | None = None, *, count: int = 0, node: int = 0,
             since: Time | None = None, until: Time | None = None, stale: bool = False,
             accept_trimmed: bool = False, linearizable: bool | None = None,
             timeout: float | None = None) -> AsyncRecords:
        """The last records, and then all new ones. `last` is 10, or unlimited with `since`. It
        counts from where the log ends at the first iteration, or at bounds() of the iterator."""
        return self.read(END, count, last=tail_length(last, since), follow=True, node=node,
                         since=since, until=until, stale=stale, accept_trimmed=accept_trimmed,
                         linearizable=linearizable, timeout=timeout)

    async def offset_at(self, when: Time, *, stale: bool = False,
                        accept_trimmed: bool = False) -> int:
        """The offset of the first record with at least this time, or else the end of the log."""
        nanoseconds(when)  # For read() None would be no error.
        read = self.read(since=when, stale=stale, accept_trimmed=accept_trimmed)
        try:
            return period_start(await read.bounds(), accept_trimmed)
        finally:
            await read.aclose()

    async def set_position(self, name: str, offset: int, timeout: float | None = None) -> int:
        """Store in the cluster that the reader `name` needs the records from `offset` on."""
        offset = number_of("offset", offset)
        return (await self._ask(_native.SET_POSITION, timeout, name, offset)).position()

    async def rewind_position(self, name: str, offset: int, timeout: float | None = None) -> int:
        """Like set_position(), to set a position back."""
        offset = number_of("offset", offset)
        return (await self._ask(_native.REWIND_POSITION, timeout, name, offset)).position()

    async def forget_position(self, name: str, timeout: float | None = None) -> bool:
        """Remove the position of the reader `name`. Returns whether there was one."""
        return (await self._ask(_native.FORGET_POSITION, timeout, name)).has_found

    async def position(self, name: str, timeout: float | None = None) -> int | None:
        """The stored position of the reader `name`, or None."""
        request = await self._ask(_native.GET_POSITION, timeout, name)
        return request.value if request.has_found else None

    async def trim(self, before: int, timeout: float | None = None, *,
                   force: bool = False, up_to_readers: bool = False) -> int:
        """Remove the whole segments below the offset `before`. Returns where the log begins."""
        verb = trim_verb(force, up_to_readers)
        return (await self._ask(verb, timeout, value=number_of("before", before))).value

    def health(self) -> Health:
        """The client's own view of the cluster. It is no coroutine, because it never waits."""
        driver, health = self._get_driver(), Health(None, None, 0, 0, None, False)
        if driver.connection is not None:
            health = driver.connection.health()
        return health._replace(queued_bytes=health.queued_bytes + driver.appends.backlog_bytes())

    async def status(self, timeout: float = 1.0) -> Status:
        """The status of every member. Waits at most `timeout` seconds for their answers."""
        seconds = seconds_or_forever("timeout", timeout)
        return (await self._ask(_native.GET_STATUS, seconds)).status()

    async def group_count(self, timeout: float | None = None) -> int:
        """The number of groups that the nodes run. This client has only the records of one."""
        return (await self._ask(_native.GET_GROUP_COUNT, timeout)).value
