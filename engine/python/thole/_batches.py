"""The whole batches of a reader, for both kinds of client. Nothing here waits.

A range refers to records, so it can divide its first and its last batch. Plain iteration can divide
any batch. A second reader then fetches that batch. A trim never divides one.
"""
from __future__ import annotations

import errno
import itertools
from collections import deque
from typing import NamedTuple

from ._connection import Connection
from ._reader import Reader
from ._values import Record

# A record does not say whether it begins a batch, so a search goes back until it passes the end of
# another one. Each attempt costs a round trip, and goes this many times further than the last.
_GROWTH = 32


def _first_batch(records: deque[Record]) -> list[Record]:
    batch = []
    for record in records:
        batch.append(record)
        if not record.continues:
            break
    return batch


def _remove(records: deque[Record], count: int) -> list[Record]:
    """It is one step, so that no exception leaves a part of a batch."""
    return [*itertools.starmap(records.popleft, [()] * count)]


class _Search(NamedTuple):
    offset: int  # Of the record whose batch it looks for.
    reach: int  # It begins so many records earlier; 0: the batch begins at `offset`.
    reader: Reader
    failed_start: int  # Of the log, when the attempt before this one began and then met a trim.

    def is_overtaken(self) -> bool:
        """Whether a trim has failed it, but may have removed only earlier batches."""
        error = self.reader.error
        return (error is not None and error.errno == errno.ERANGE and self.reach > 0 and
                self.failed_start < self.reader.bounds().start < self.offset)


class Batches:
    def __init__(self, reader: Reader) -> None:
        self._reader = reader
        self._end = -1  # The offset after the last batch that take() has returned.
        self._search: _Search | None = None
        self._found: list[Record] = []

    def take(self) -> list[Record]:
        """Remove the first held batch. Returns [] if there is none, or if it needs advance()."""
        records, found = self._reader.held.records, self._found
        part = _first_batch(records)
        if part and self._is_found(part[0].offset):
            self._end, self._found = found[-1].offset + 1, []
            _remove(records, len(part))
            return found
        if not part or part[-1].continues or not self._begins_batch(part[0].offset):
            return []
        self._end = part[-1].offset + 1
        return _remove(records, len(part))

    def raise_error(self) -> None:
        if self._search is not None:
            self._search.reader.raise_error()

    def _is_found(self, offset: int) -> bool:
        return bool(self._found) and self._found[0].offset <= offset <= self._found[-1].offset

    def _begins_batch(self, offset: int) -> bool:
        """Whether that is known without a search. The records of a batch share their time."""
        if offset == self._end:
            return True
        bounds = self._reader.bounds()
        return offset in (bounds.start, bounds.end, bounds.period_start)

    # ---- Within exclusive() ----

    def advance(self, connection: Connection) -> bool:
        """Search for the first held batch. Returns False if it must wait for the nodes, and
        otherwise after one step. The caller then tries take() again."""
        records, search = self._reader.held.records, self._search
        if not records or self._reader.is_over or self._is_found(records[0].offset):
            self.close(connection)
        elif search is None or search.offset != records[0].offset:
            self._begin(connection, 0 if self._begins_batch(records[0].offset) else 1)
            return self.advance(connection)
        elif not search.reader.has_news(connection):
            return False
        elif search.is_overtaken():
            self._begin(connection, search.reach, search.reader.bounds().start)
        else:
            self._examine(connection, search)
        return True

    def close(self, connection: Connection) -> None:
        search, self._search = self._search, None
        if search is not None:
            search.reader.close(connection)

    def _begin(self, connection: Connection, reach: int, failed_start: int = -1) -> None:
        self.close(connection)
        part = _first_batch(self._reader.held.records)
        offset, count = part[0].offset, 0 if part[-1].continues else reach + len(part)
        self._search = _Search(offset, reach, self._reader.beside(offset, reach, count),
                               failed_start)

    def _examine(self, connection: Connection, search: _Search) -> None:
        """The batch stays held until it is stored, so that an exception loses nothing."""
        records = search.reader.held.records
        while (batch := _first_batch(records)) and batch[-1].offset < search.offset:
            _remove(records, len(batch))
        if batch and search.reach > 0 and batch[0].offset == search.offset - search.reach:
            self._begin(connection, search.reach * _GROWTH)
        elif batch:
            self._found = batch
            self.close(connection)
