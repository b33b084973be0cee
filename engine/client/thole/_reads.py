"""Reads: the records that thole_fetch() stores, as batches and as an iterator."""
from __future__ import annotations

import array
import collections
import ctypes
import errno
import io
import itertools
import time
import weakref
from typing import TYPE_CHECKING, Callable, Deque, NamedTuple, Optional

from . import _native
from ._connection import WAIT_MS, Connection
from ._native import library
from ._values import Error, Record

RECORDS_HELD_MAX = 512  # Records that a read fetches at once.
DATA_HELD_MAX = 320 << 10  # Bytes of these records. The last 60,000 are room for a long one.

_RECORD_BYTES = ctypes.sizeof(_native.Record)
_set_attributes = vars(Record)["__dict__"].__set__


class Reader:
    """What the reads of one connection share.

    libthole has one read at a time, and starts it anew when another one has replaced it. So a read
    that waits in one thread keeps its turn for WAIT_MS, in which a reply can arrive."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.latest: Optional[weakref.ref[Batches]] = None  # It has returned the last record.
        self._turn = (0, 0.0)  # The id of a read, and when its turn ends.

    def claim_turn(self, read: Batches) -> bool:
        owner, end_s = self._turn
        if owner != id(read) and self.connection.is_shared():
            if time.monotonic() < end_s:
                return False
            self._turn = (id(read), time.monotonic() + WAIT_MS / 1000)
        return True

    def end_turn(self) -> None:
        self._turn = (0, 0.0)


class _Batch(NamedTuple):
    records: Deque[Record]
    end: int  # The offset behind the last record.


class Batches:
    """The records of a read in batches. next() waits for records and returns them as a queue. It
    returns the same queue again until the caller has removed all of them."""

    def __init__(self, reader: Reader, read: _native.Read, period: _native.Period) -> None:
        self._reader = reader
        self._batch = _Batch(collections.deque(), 0)
        self._over = False
        self._reference = weakref.ref(self)
        self._records = bytearray(RECORDS_HELD_MAX * _RECORD_BYTES)
        self._times_ns = array.array("Q", [0]) * RECORDS_HELD_MAX
        self._data = bytearray(DATA_HELD_MAX)
        cursor = _native.Cursor(
            read=read, records=ctypes.addressof(ctypes.c_char.from_buffer(self._records)),
            records_max=RECORDS_HELD_MAX,
            data=ctypes.addressof(ctypes.c_char.from_buffer(self._data)), data_bytes=DATA_HELD_MAX)
        self._cursor = _native.TimedCursor(cursor, period, self._times_ns.buffer_info()[0])

    def __iter__(self) -> Batches:
        return self

    def __next__(self) -> Deque[Record]:
        self._reader.latest = None
        while not self._over:
            records = self._batch.records
            if records:
                self._reader.latest = self._reference
                return records
            if not self.advance(WAIT_MS):
                self._reader.connection.pause()
        raise StopIteration

    def advance(self, wait_ms: int) -> bool:
        """Wait for records. Returns whether the wait has ended. An Error ends the read."""
        connection = self._reader.connection
        with connection.exclusive():
            result = self.fetch(wait_ms)
            connection.settle()  # thole_fetch() also processes replies to appends.
            if result in (-errno.EAGAIN, -errno.EINTR):
                return False
            try:
                connection.check(result)
            except Error:
                self._over = True
                raise
            return True

    def fetch(self, wait_ms: int) -> int:
        """Wait for records if there are none, within exclusive(). Returns like thole_fetch()."""
        connection = self._reader.connection
        batch = self._batch
        if batch.records:  # Another thread has fetched them.
            return len(batch.records)
        if not self._reader.claim_turn(self):
            return -errno.EAGAIN
        count: int = connection.call_held(library.thole_fetch_period, ctypes.byref(self._cursor),
                                          batch.end, connection.held_wait_ms(wait_ms))
        if count != -errno.EAGAIN:
            self._reader.end_turn()
        if count == 0:
            self._over = True
        elif count > 0:
            records = self._unpack(count)
            # Only this assignment stores the records. If an exception prevents it, libthole returns
            # the same ones again. If a signal handler has read meanwhile, these are outdated.
            if self._batch is batch:
                self._batch = _Batch(records, records[-1].offset + 1)
        return count

    def _unpack(self, count: int) -> Deque[Record]:
        """Works on whole columns, so that no Python code runs for a single record."""
        rows = memoryview(self._records)[:count * _RECORD_BYTES]
        words, step = rows.cast("Q"), _RECORD_BYTES // 8
        sizes = rows.cast("I")[_native.Record.bytes.offset // 4::2 * step].tolist()
        data = io.BytesIO(memoryview(self._data)[:sum(sizes)])
        fields = zip(words[0::step], words[1::step], words[2::step], words[3::step],
                     map(data.read, sizes))
        new: Callable[..., Record] = tuple.__new__  # Record() is a Python function around it.
        records = collections.deque(map(new, itertools.repeat(Record), fields))
        shared = {"_first_offset": words[0], "_times_ns": self._times_ns[:count]}
        collections.deque(map(_set_attributes, records, itertools.repeat(shared)), maxlen=0)
        return records

    def take(self) -> Optional[Record]:
        """The next record, if it has arrived."""
        records = self._batch.records
        return records.popleft() if records and not self._over else None

    def has_records(self) -> bool:
        return not self._over and len(self._batch.records) > 0

    def waits(self) -> bool:
        return not self._over and len(self._batch.records) == 0

    def close(self) -> None:
        self._over = True


if TYPE_CHECKING:
    class _RecordMap(map[Record]):
        pass
else:
    _RecordMap = map


class Records(_RecordMap):
    """Committed records in order, each once. After an exception of a signal handler, next() returns
    the record that the interrupted call would have returned. After an Error there are no more."""

    # This is a map() that calls deque.popleft() on the queues of Batches. Both are C code of the
    # interpreter, so no exception can occur after a record has left the queue and before the caller
    # has it.
    def __init__(self, take: Callable[[Deque[Record]], Record], batches: Batches) -> None:
        self._batches = batches

    def close(self) -> None:
        """End the read. Dropping the iterator has the same effect."""
        self._batches.close()
