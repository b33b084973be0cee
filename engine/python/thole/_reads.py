"""The iterators of a Client."""
from __future__ import annotations

import weakref
from collections import deque
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from ._arguments import Limit
from ._batches import Batches
from ._reader import Reader
from ._values import Bounds, Record
from ._waiting import Waiting, yield_to_greenlets


class Latest:
    """The read of a client that has returned the last record."""

    reader: weakref.ref[Reader] | None = None


class Queues:
    """next() waits for records and returns them as a queue. It returns the same queue again until
    the caller has removed all of them."""

    def __init__(self, waiting: Waiting, latest: Latest, reader: Reader,
                 timeout: float | None) -> None:
        self.waiting = waiting
        self.reader = reader
        self._latest = latest
        self._reference = weakref.ref(reader)
        self._timeout = Limit(timeout).seconds

    def __iter__(self) -> Queues:
        return self

    def __next__(self) -> deque[Record]:
        reader = self.reader
        while not reader.is_over:
            records = reader.held.records
            if records:
                self._latest.reader = self._reference
                return records
            self._latest.reader = None
            self.wait(reader.has_news)
            reader.raise_error()
        yield_to_greenlets()
        reader.raise_error()
        raise StopIteration

    def wait(self, check: Callable[..., bool]) -> None:
        connection, limit = self.waiting.connection, Limit(self._timeout)
        if not self.waiting.until(lambda: check(connection), limit):
            raise self.reader.timeout_error(connection, limit)


if TYPE_CHECKING:
    class _RecordMap(map[Record]):
        pass
else:
    _RecordMap = map


class Records(_RecordMap):
    """Committed records in order, each once. After an exception of a signal handler, next() returns
    the record that the interrupted call would have returned. The read continues after an Error with
    errno.ETIMEDOUT or errno.EACCES. Every further call repeats any other Error."""

    # This is a map() that calls deque.popleft() on the queues of Queues. Both are C code of the
    # interpreter, so no exception can occur after a record has left the queue and before the caller
    # has it.
    def __init__(self, take: Callable[[deque[Record]], Record], queues: Queues) -> None:
        self._queues = queues
        self._batches = Batches(queues.reader)

    def bounds(self) -> Bounds:
        """Begin the read now if it has not begun, and return where the log started and ended."""
        self._queues.wait(self._queues.reader.has_bounds)
        return self._queues.reader.bounds()

    def batches(self) -> Iterator[list[Record]]:
        """One list for each batch. A record outside of a batch comes alone. Each batch is whole,
        even if the range or next() has divided it. So the lists can exceed the range."""
        return filter(None, map(self._take_batch, self._queues))

    def _take_batch(self, _: object) -> list[Record]:
        with self._queues.waiting.connection.exclusive():
            batch = self._batches.take()
        if not batch:
            self._queues.wait(self._batches.advance)
            self._batches.raise_error()
        return batch

    def close(self) -> None:
        """End the read. Dropping the iterator has the same effect."""
        reader, waiting = self._queues.reader, self._queues.waiting
        reader.is_over = True
        if waiting.connection.is_usable():
            with waiting.connection.exclusive():
                reader.close(waiting.connection)
                self._batches.close(waiting.connection)
                waiting.notify()
