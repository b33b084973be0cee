"""The appends of an AsyncClient, in the order of their calls.

An append waits in the backlog until libthole has room. Its task sleeps until the outcome, so a
burst costs no more for each record than a steady load does.
"""
from __future__ import annotations

import asyncio
import collections
import functools
import itertools
from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Any

from ._connection import Connection, Payload
from ._outcomes import Caller, Cause, Outcome
from ._values import Error

if TYPE_CHECKING:
    OffsetFuture = asyncio.Future[int | None]
else:
    OffsetFuture = asyncio.Future

numbers = itertools.count()  # The order of all calls.


def calling_task() -> object:
    """Ask before the coroutine runs, because wait_for() and gather() run it in another task."""
    try:
        return asyncio.current_task()
    except RuntimeError:  # No loop runs in this thread.
        return None


class Submitted(OffsetFuture):
    """The future of submit(). It notes whether the program looks at a failure."""

    notice: Callable[[], None] | None = None

    def exception(self) -> BaseException | None:
        if self.notice is not None:
            self.notice()
        return super().exception()

    def result(self) -> int | None:
        self.exception()
        return super().result()

    def __await__(self) -> Generator[Any, None, int | None]:
        if not self.done():
            yield from super().__await__()
        return self.result()


class Entry(Outcome):
    """The task awaits `waiter`, and cancelling that withdraws a record that was not sent. For
    append() it is `future`. For submit() it ends when libthole has the record."""

    task: object = None  # Whose loss its failure can be.

    def __init__(self, tenure: int, data: Payload, expect: int | None, future: OffsetFuture,
                 waiter: OffsetFuture) -> None:
        self.tenure = tenure
        self.data = data
        self.expect = expect
        self.future = future
        self.waiter = waiter
        self.number = next(numbers)
        self._tag = 0


class AppendQueue:
    def __init__(self) -> None:
        self.backlog: collections.deque[Entry] = collections.deque()
        self.accepted: collections.deque[Entry] = collections.deque()
        self._task: object = None  # The last one that has appended, to spare a burst its lookups.
        self._caller: Caller | None = None

    def has_backlog_before(self, number: int) -> bool:
        return bool(self.backlog) and self.backlog[0].number < number

    def backlog_bytes(self) -> int:
        return sum(len(entry.data) if isinstance(entry.data, bytes) else sum(map(len, entry.data))
                   for entry in self.backlog)

    def offer(self, connection: Connection) -> None:
        """Pass the backlog to libthole, as far as that has room."""
        while self.backlog:
            entry = self.backlog[0]
            try:
                if not entry.waiter.done():
                    if entry.task is not None:
                        if entry.task is not self._task:
                            self._task, self._caller = entry.task, connection.caller_of(entry.task)
                        entry._caller = self._caller
                    if not connection.offer(entry, entry.tenure, entry.data, entry.expect):
                        return
                    self.accepted.append(entry)
                    if entry.waiter is not entry.future:
                        entry.waiter.set_result(None)
            except Error as error:
                entry.waiter.set_exception(error)
            self.backlog.popleft()

    def report(self, connection: Connection) -> None:
        """Pass the outcomes that have arrived to their futures."""
        while self.accepted and self.accepted[0]._is_done:
            entry = self.accepted.popleft()
            future, failure = entry.future, entry._failure
            if future.done():
                continue
            if failure is None:
                future.set_result(entry._offset)
                continue
            future.set_exception(failure.error())
            if isinstance(future, Submitted):
                future.exception()  # A flush reports the failure, so asyncio need not log it.
                future.notice = functools.partial(connection.notice, entry)
            else:
                connection.notice(entry)

    def refuse_backlog(self, error: BaseException) -> None:
        while self.backlog:
            waiter = self.backlog.popleft().waiter
            if not waiter.done():
                waiter.set_exception(error)

    def abandon(self, connection: Connection) -> None:
        for entry in self.accepted:
            if not entry._is_done:
                entry._failure = Cause("unknown", "none", 0, 0, "the client was closed")
                entry._is_done = True
        connection.appends.clear()
        self.report(connection)
