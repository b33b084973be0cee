"""A reader of libthole, for both kinds of client. Nothing here waits."""
from __future__ import annotations

import array
import collections
import ctypes
import errno
import io
import itertools
import warnings
from collections.abc import Callable
from typing import NamedTuple

from . import _native
from ._arguments import UINT64_MAX, Limit, flag_of, number_of
from ._connection import Connection
from ._native import NO_POLL, library
from ._outcomes import with_python_names
from ._times import Time, nanoseconds
from ._values import (END, NODE_ID_MAX, START, Bounds, Error, InvalidType, InvalidValue, Record,
                      Unavailable, Unnoticed)

# What a read fetches at once, until it meets a larger batch.
RECORDS_HELD_MAX = 1024
DATA_HELD_MAX = 128 << 10
_LARGE_RECORDS_MAX = 16384
_LARGE_BYTES_MAX = 1536 << 10

_PASSING_ERRORS = (errno.ETIMEDOUT, errno.EACCES)  # The reader of libthole continues after these.
_ITEM_BYTES = ctypes.sizeof(_native.Item)
_set_attributes = vars(Record)["__dict__"].__set__


def range_of(start: int | None, count: int, last: int, *, follow: bool, node: int,
             since: Time | None, until: Time | None, stale: bool, accept_trimmed: bool,
             linearizable: bool | None) -> _native.Range:
    if start is None:
        start = END if last else START
    elif isinstance(start, int) and start < 0:
        raise InvalidValue(errno.EINVAL, f"there is no offset {start}: count from the end with "
                           f"read(END, last={-start})")
    since_ns = 0 if since is None else nanoseconds(since)
    until_ns = 0 if until is None else nanoseconds(until)
    if since_ns > until_ns > 0:
        raise InvalidValue(errno.EINVAL, "`since` is later than `until`")
    return _native.Range(
        ctypes.sizeof(_native.Range), start if start in (START, END) else number_of("start", start),
        number_of("last", last, UINT64_MAX), number_of("count", count, UINT64_MAX), since_ns,
        until_ns, number_of("node", node, NODE_ID_MAX), flag_of("follow", follow),
        flag_of("linearizable", linearizable), large=True, stale=flag_of("stale", stale),
        accept_trimmed=flag_of("accept_trimmed", accept_trimmed))


def fingerprint(record: Record) -> int:
    """A number of 64 bits, never 0, that stands for the record's time and bytes. It stays the same
    after a restore or a recovery. Save it with your offset, for `previous` of read()."""
    if not isinstance(record, Record):
        raise InvalidType(errno.EINVAL, f"`record` must be a Record, not {type(record).__name__}")
    return int(library.thole_fingerprint(record.time_ns or 0, record.data, len(record.data)))


def period_start(bounds: Bounds, accept_trimmed: bool) -> int:
    """The result of offset_at()."""
    if bounds.may_lack_records and not accept_trimmed:
        raise Error(errno.ERANGE, "a trim may have removed records since that time: the log starts "
                    f"at offset {bounds.start}. accept_trimmed=True returns that offset")
    return bounds.period_start


class _Held(NamedTuple):
    records: collections.deque[Record]
    end: int  # The offset after the last record.


class _Room:
    """The memory into which libthole copies records."""

    def __init__(self, count: int, data_bytes: int) -> None:
        self.items = bytearray(count * _ITEM_BYTES)
        self.data = bytearray(data_bytes)
        self.buffer = _native.Buffer(ctypes.addressof(ctypes.c_char.from_buffer(self.items)),
                                     ctypes.addressof(ctypes.c_char.from_buffer(self.data)),
                                     _ITEM_BYTES, count, data_bytes)

    def was_too_small(self, result: int) -> bool:
        """Whether more room may help after this result of thole_reader_copy()."""
        last_mark = (result - 1) * _ITEM_BYTES + _native.Item.continues.offset
        return len(self.data) < _LARGE_BYTES_MAX and (
            result == -errno.EMSGSIZE or (result > 0 and self.items[last_mark] != 0))

    def unpack(self, count: int) -> collections.deque[Record]:
        """Works on whole columns, so that no Python code runs for a single record."""
        rows = memoryview(self.items)[:count * _ITEM_BYTES]
        words, step = rows.cast("Q"), _ITEM_BYTES // 8
        sizes = rows.cast("I")[_native.Item.bytes.offset // 4::2 * step].tolist()
        data = io.BytesIO(memoryview(self.data)[:sum(sizes)])
        fields = zip(words[0::step], words[1::step], words[2::step], words[3::step],
                     map(data.read, sizes))
        new: Callable[..., Record] = tuple.__new__  # Record() is a Python function around it.
        records = collections.deque(map(new, itertools.repeat(Record), fields))
        shared = {"_first_offset": words[0], "_times_ns": array.array("Q", bytes(words[4::step])),
                  "_marks": bytes(rows[_native.Item.continues.offset::_ITEM_BYTES])}
        collections.deque(map(_set_attributes, records, itertools.repeat(shared)), maxlen=0)
        return records


class Reader:
    """It holds whole batches, and gets further ones when the caller has removed all records."""

    def __init__(self, wanted: _native.Range, previous: int) -> None:
        self.held = _Held(collections.deque(), 0)
        self.is_over = False
        self._wanted = wanted
        self._previous = number_of("previous", previous, UINT64_MAX)
        self._is_named = previous == 0  # Whether libthole knows `_previous`.
        self._part = _native.Part()
        self._bounds = _native.Bounds(ctypes.sizeof(_native.Bounds))
        self._has_bounds = False
        self._room = _Room(RECORDS_HELD_MAX, DATA_HELD_MAX)
        self.error: OSError | None = None

    def beside(self, offset: int, last: int, count: int) -> Reader:
        """A reader of other records from the same source. It waits for a node that lags."""
        wanted = _native.Range.from_buffer_copy(self._wanted)
        wanted.from_, wanted.last, wanted.count, wanted.follow = offset, last, count, True
        wanted.since_ns = wanted.until_ns = 0
        if wanted.node != 0:  # Its log may start later than that of the leader.
            wanted.linearizable, wanted.stale = False, True
        return Reader(wanted, 0)

    # ---- Within exclusive() ----

    def has_bounds(self, connection: Connection) -> bool:
        """Whether bounds() has a result. The first call begins the read."""
        if not self._part and not self.is_over:
            connection.adopt(self, library.thole_reader_close, self._part)
            self._note(connection,
                       connection.call_held(library.thole_reader_open, self._wanted, self._part))
        if not self._is_named and not self.has_stopped():
            self._name_previous(connection)
        if not self.has_stopped():
            result = connection.call_part(library.thole_reader_bounds, self._part, self._bounds,
                                          NO_POLL)
            had_bounds, self._has_bounds = self._has_bounds, result == 0
            self._note(connection, result)
            if (self._has_bounds and not had_bounds
                    and connection.call_part(library.thole_reader_meets_untimed, self._part) == 1):
                warnings.warn("the period may be wrong: records from before feature level 4 have "
                              "no time, and count as older than any", Unnoticed)
            if (self._has_bounds and not had_bounds and self._previous != 0
                    and self._bounds.start == self._wanted.from_):
                warnings.warn("the log may have another history: the record that `previous` names "
                              "is trimmed", Unnoticed)
        return self._has_bounds or self.has_stopped()

    def _name_previous(self, connection: Connection) -> None:
        result = connection.call_part(library.thole_reader_expect, self._part, self._previous)
        if result == -errno.EBUSY:  # A signal handler has let the client poll since the opening.
            connection.close_part(library.thole_reader_close, self._part)
            self.has_bounds(connection)
        else:
            self._note(connection, result)
            self._is_named = True

    def has_news(self, connection: Connection) -> bool:
        """Fetch records if none are held. Returns whether there are some, an error or the end."""
        held = self.held
        if held.end == 0:  # Until the first record a trim may change the bounds.
            self.has_bounds(connection)
        if held.records or self.has_stopped():
            return True
        room = self._room
        count = connection.call_part(library.thole_reader_copy, self._part, held.end, room.buffer,
                                     NO_POLL)
        if room.was_too_small(count):
            self._room = _Room(_LARGE_RECORDS_MAX, _LARGE_BYTES_MAX)
            return self.has_news(connection)
        if count == 0:
            self.close(connection)
        elif count > 0:
            records = room.unpack(count)
            # Only this assignment stores the records. If an exception prevents it, libthole returns
            # the same ones again. If a signal handler has read meanwhile, these are outdated.
            if self.held is held:
                self.held = _Held(records, records[-1].offset + 1)
        self._note(connection, count)
        return count != -errno.EINPROGRESS

    def close(self, connection: Connection) -> None:
        self.is_over = True
        connection.close_part(library.thole_reader_close, self._part)

    def _note(self, connection: Connection, result: int) -> None:
        if result < 0 and result != -errno.EINPROGRESS:
            self.error = connection.error(result, Unavailable)
            if -result not in _PASSING_ERRORS:
                self.close(connection)

    # ---- Results ----

    def has_stopped(self) -> bool:
        """Whether the read is over, or waits for raise_error()."""
        return self.is_over or self.error is not None

    def raise_error(self) -> None:
        """Raise an error that may pass once, and one that has ended the read at every call."""
        error = self.error
        if error is not None:
            self.error = None if error.errno in _PASSING_ERRORS else error
            raise error.with_traceback(None)

    def timeout_error(self, connection: Connection, limit: Limit) -> Error:
        text = f"nothing was read within {limit.seconds:g} s; the read continues with the next call"
        with connection.exclusive():
            is_cut_off = connection.health().is_cut_off
            cause = None  # A mere look needs none, and a tail of a quiet log has none.
            if (is_cut_off or limit.seconds > 0) and not connection.is_closed() and self._part:
                cause = library.thole_reader_explain_wait(self._part, round(limit.seconds * 1e9))
        if cause is None:
            return Error(errno.ETIMEDOUT, text)
        return (Unavailable if is_cut_off else Error)(
            errno.ETIMEDOUT, f"{text}; the cause: {with_python_names(cause)}")

    def bounds(self) -> Bounds:
        if not self._has_bounds:
            self.raise_error()
            raise InvalidValue(errno.EBADF, "the read is closed")
        return Bounds(*[getattr(self._bounds, name) for name in Bounds._fields])
