"""A connection on an asyncio event loop.

The loop makes only calls that do not wait. Its executor opens the connection, which looks up host
names.
"""
from __future__ import annotations

import asyncio
import errno
import functools
import math
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar, cast

from ._arguments import NO_LIMIT, Limit
from ._async_appends import AppendQueue
from ._connection import Connection
from ._native import library
from ._settings import Settings
from ._values import Error, closed_error

Method = TypeVar("Method", bound=Callable[..., Awaitable[Any]])


def yields_on_error(method: Method) -> Method:
    """A call can fail without a wait. A task that repeats it must still let the others run."""
    @functools.wraps(method)
    async def call(*arguments: Any, **options: Any) -> Any:
        try:
            return await method(*arguments, **options)
        except Error:
            await asyncio.sleep(0)
            raise
    return cast(Method, call)


class Driver:
    def __init__(self, settings: Settings) -> None:
        self.loop = asyncio.get_running_loop()
        self.appends = AppendQueue()
        self.connection: Connection | None = None
        self.is_closed = False
        self._settings = settings
        self._is_opening = False
        self._step_is_due = False
        self._timer: asyncio.TimerHandle | None = None
        self._waiters: dict[asyncio.Future[None], Callable[[], None] | None] = {}

    async def until(self, check: Callable[[Connection], object], limit: Limit = NO_LIMIT,
                    on_cancel: Callable[[], None] | None = None) -> bool:
        """Wait until the connection is open and check() is true. Returns False if the time has
        passed. If the task is cancelled, the connection calls on_cancel() before it sends again."""
        needs_step = True  # The first check may begin something.
        is_late = False
        while True:
            if self.is_closed:
                raise closed_error()
            if self.connection is not None and check(self.connection):
                return True
            if is_late and self.connection is None:
                raise Error(errno.ETIMEDOUT, f"the client has not opened within {limit.seconds} s")
            if is_late:
                return False
            if needs_step:
                needs_step = self.connection is None
                self.step_soon()
            waiter = self.loop.create_future()
            self._waiters[waiter] = on_cancel
            timer = (None if limit.seconds == math.inf else
                     self.loop.call_later(limit.left_s(), self._wake))
            try:
                await waiter
            finally:
                del self._waiters[waiter]
                if timer is not None:
                    timer.cancel()
                    is_late = limit.left_s() == 0

    async def opened(self) -> Connection:
        await self.until(lambda _: True)
        return cast(Connection, self.connection)

    def step_soon(self) -> None:
        """One step sends the records of all tasks that run before it."""
        if not self._step_is_due and not self.is_closed:
            self._step_is_due = True
            self.loop.call_soon(self._step)

    def stop(self) -> None:
        """The caller then closes the connection, if there is one."""
        self.is_closed = True
        self._set_timer(-1)
        self._wake()
        self.appends.refuse_backlog(closed_error())
        if self.connection is not None and self.connection.is_usable():
            self.loop.remove_reader(self.connection.call(library.thole_fd))
            self.appends.abandon(self.connection)

    def _step(self) -> None:
        was_requested, self._step_is_due = self._step_is_due, False
        connection = self.connection
        if self.is_closed:
            return
        if connection is None:
            self._open()
            return
        for waiter, on_cancel in self._waiters.items():
            if on_cancel is not None and waiter.cancelled():
                on_cancel()
        self.appends.offer(connection)
        has_events = connection.poll(0) > 0
        if has_events:
            self.appends.report(connection)
            self.appends.offer(connection)
        self._set_timer(connection.call_held(library.thole_timeout_ms))
        # Most steps of idle tails change nothing. But a lease can end outside of a poll.
        if has_events or was_requested or connection.uses_lock:
            self._wake()

    def _set_timer(self, timeout_ms: int) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = (None if timeout_ms < 0 else
                       self.loop.call_later(timeout_ms / 1000, self._step))

    def _wake(self, error: BaseException | None = None) -> None:
        for waiter in self._waiters:
            if waiter.done():
                continue
            if error is None:
                waiter.set_result(None)
            else:
                waiter.set_exception(error)

    # ---- Opening ----

    def _open(self) -> None:
        if not self._is_opening:
            self._is_opening = True
            opening = self.loop.run_in_executor(None, Connection, self._settings)
            opening.add_done_callback(self._end_open)

    def _end_open(self, opening: asyncio.Future[Connection]) -> None:
        self._is_opening = False
        error = opening.exception()
        if error is not None:
            self.appends.refuse_backlog(error)
            self._wake(error)
        elif self.is_closed:
            opening.result().close()
        else:
            self.connection = opening.result()
            self.loop.add_reader(self.connection.call(library.thole_fd), self._step)
            self._wake()
            self.step_soon()
