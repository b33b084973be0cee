"""The appends of an AsyncClient, in the order of their calls.

An append waits in the backlog until libthole has room. Its task sleeps until the outcome, so a
burst costs no more for each record than a steady load does.
"""
from __future__ import annotations

import asyncio
import collections
import itertools
from typing import TYPE_CHECKING, Any, Deque, Generator, Optional

from ._connection import Connection, Payload
from ._native import library
from ._outcomes import Cause, Failure, Outcome
from ._values import Error

if TYPE_CHECKING:
    OffsetFuture = asyncio.Future[Optional[int]]
else:
    OffsetFuture = asyncio.Future

numbers = itertools.count()  # The order of all calls.


class Submitted(OffsetFuture):
    """The future of submit(). It notes whether the program looks at a failure."""

    failure: Optional[Failure] = None

    def exception(self) -> Optional[BaseException]:
        if self.failure is not None:
            self.failure.look()
        return super().exception()

    def result(self) -> Optional[int]:
        self.exception()
        return super().result()

    def __await__(self) -> Generator[Any, None, Optional[int]]:
        if not self.done():
            yield from super().__await__()
        return self.result()


class Entry(Outcome):
    """The task awaits `caller`, and cancelling that withdraws a record that was not sent. For
    append() it is `future`. For submit() it ends when libthole has the record."""

    def __init__(self, data: Payload, expect: Optional[int], future: OffsetFuture,
                 caller: OffsetFuture) -> None:
        self.data = data
        self.expect = expect
        self.future = future
        self.caller = caller
        self.number = next(numbers)
        self.tag = 0
        self.is_withdrawn = False
        self._is_awaited = future is not caller
        if self._is_awaited:
            self._submitter = asyncio.current_task()

    def is_cancelled(self) -> bool:
        return self.is_withdrawn or self.caller.cancelled()


class AppendQueue:
    def __init__(self) -> None:
        self.backlog: Deque[Entry] = collections.deque()
        self.accepted: Deque[Entry] = collections.deque()
        self.has_cancelled = False

    def has_any_before(self, number: int) -> bool:
        entries = self.accepted or self.backlog
        return bool(entries) and entries[0].number < number

    def offer(self, connection: Connection) -> None:
        """Pass the backlog to libthole, as far as that has room."""
        if self.has_cancelled:
            self._withdraw(connection)
        while self.backlog:
            entry = self.backlog[0]
            try:
                if not entry.is_cancelled():
                    entry.tag = connection.offer(entry, entry.data, entry.expect)
                    if entry.tag == 0:
                        return
                    self.accepted.append(entry)
                    if entry.caller is not entry.future and not entry.caller.done():
                        entry.caller.set_result(None)
            except Error as error:
                _refuse(entry, error)
                _tally(entry, error, connection)
            self.backlog.popleft()

    def _withdraw(self, connection: Connection) -> None:
        """libthole takes back only its newest records, so later ones return to the backlog."""
        self.has_cancelled = False
        unsent_count = connection.call_held(library.thole_unsent)
        count = record_count = entry_count = 0
        for number, entry in enumerate(reversed(self.accepted), 1):
            count += len(entry.data) if isinstance(entry.data, list) else 1
            if count > unsent_count:
                break
            if entry.is_cancelled():
                record_count, entry_count = count, number
        connection.call_checked(library.thole_withdraw, record_count)
        for _ in range(entry_count):
            self.backlog.appendleft(self.accepted.pop())
            del connection.appends[self.backlog[0].tag]

    def report(self) -> None:
        """Pass the outcomes that have arrived to their futures."""
        while self.accepted and self.accepted[0]._is_done:
            entry = self.accepted.popleft()
            future, failure = entry.future, entry._failure
            if future.done():
                continue
            if failure is None:
                future.set_result(entry._offset)
                continue
            future.set_exception(failure.cause.error())
            if isinstance(future, Submitted):
                future.exception()  # The failure warns, so asyncio need not log it.
                future.failure = failure

    def refuse_backlog(self, error: BaseException) -> None:
        while self.backlog:
            _refuse(self.backlog.popleft(), error)

    def abandon(self, connection: Connection) -> None:
        for entry in self.accepted:
            entry._fail(Cause("unknown", "none", 0, 0, "the client was closed"), connection.tallies)
            entry._is_done = True
        connection.appends.clear()
        self.report()


def _tally(entry: Entry, error: Error, connection: Connection) -> None:
    """If submit() had returned before the record came back to the backlog, flush() must know."""
    future = entry.future
    if isinstance(future, Submitted) and future.done():
        entry._fail(Cause("refused", connection.session().stopped, 0, 0, str(error.strerror)),
                    connection.tallies)
        future.failure = entry._failure


def _refuse(entry: Entry, error: BaseException) -> None:
    future = entry.future if entry.caller.done() else entry.caller
    if not future.done() and not entry.is_cancelled():
        future.set_exception(error)
