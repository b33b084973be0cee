"""thole.py: the client library of thole for Python. It calls libthole through ctypes.

    import thole

    with thole.Client("cluster.ini", session="billing") as log:
        offset = log.append(b"paid")                          # committed on a quorum of disks
        appends = [log.submit(b"line %d" % i) for i in range(1000)]
        log.flush()
        print(appends[-1].result())                           # an offset, or raises
        for record in log.read(linearizable=True):
            print(record.offset, record.data)
        for record in log.tail(10):                           # continues with new records
            ...

Every append is committed at an offset, or raises `Refused` with a reason, or raises `Unknown` after
the time limit; thole.h describes these outcomes. Only one thread at a time may use a client, and
only in the process that opened it. The environment variable THOLE_LIBRARY can name the library;
otherwise it is the system's libthole.so.0.

An exception of a signal handler, such as KeyboardInterrupt, can occur at any time. It reaches the
caller, and the next call continues with the next record, or with the remaining outcomes.
"""
# Such an exception can occur between any two bytecodes of this file, also after a C function has
# returned and before its result is stored. So libthole keeps records and outcomes until a later
# call confirms them, and every step can be repeated. No Python code runs in a C callback or in a
# destructor, because Python would ignore exceptions there.
from __future__ import annotations

import collections
import ctypes
import errno
import itertools
import os
import struct
import time
import weakref
from types import TracebackType
from typing import (TYPE_CHECKING, Any, Callable, Deque, Dict, List, NamedTuple, Optional, Type,
                    Union)

NO_OFFSET = 2**64 - 1
START = 2**64 - 1
END = 2**64 - 2
OUTCOMES = ("committed", "refused", "unknown")
REASONS = ("none", "timed_out", "condition", "fenced", "expired", "full", "gap")
ROLES = ("follower", "candidate", "leader", "learner")
GROUPS_MAX = 64
COMPLETIONS_AT_ONCE = 256
RECORDS_HELD_MAX = 512  # Records that a read fetches at once.
DATA_HELD_MAX = 320 << 10  # Bytes of these records. The last 60,000 are room for a long one.
SESSION_WAIT_S = 30
_forks = 0  # How many fork() calls are between the first process and this one.
# The longest wait in a C function. A signal that arrives just before the function waits does not
# interrupt it, and Python runs the signal's handler only after the function.
WAIT_MS = 100


class Record(NamedTuple):
    offset: int
    term: int
    session: int
    sequence: int
    data: bytes


class Session(NamedTuple):
    id: int
    next: int
    epoch: int
    stopped: str


class Node(NamedTuple):
    id: int
    address: str
    reachable: bool
    role: str
    term: int
    commit_index: int
    durable_index: int
    start_offset: int
    end_offset: int
    durable: bool
    degraded: bool


class Status(NamedTuple):
    leader: Optional[int]
    available: bool
    nodes: List[Node]


# ---- The declarations of thole.h ----

class _Completion(ctypes.Structure):
    _fields_ = [("tag", ctypes.c_uint64), ("sequence", ctypes.c_uint64),
                ("offset", ctypes.c_uint64), ("detail", ctypes.c_uint64),
                ("outcome", ctypes.c_int), ("reason", ctypes.c_int)]


_COMPLETION = struct.Struct("@QQQQii")  # The layout of _Completion, to unpack many at once.


class _Options(ctypes.Structure):
    _fields_ = [("config_path", ctypes.c_char_p), ("addresses", ctypes.c_char_p),
                ("cluster", ctypes.c_uint64), ("session", ctypes.c_char_p),
                ("memory_bytes", ctypes.c_uint64), ("timeout_ns", ctypes.c_uint64),
                ("records_max", ctypes.c_uint32), ("on_completion", ctypes.c_void_p),
                ("context", ctypes.c_void_p)]


class _Error(ctypes.Structure):
    _fields_ = [("code", ctypes.c_int), ("text", ctypes.c_char * 512)]


class _Session(ctypes.Structure):
    _fields_ = [("id", ctypes.c_uint64), ("next", ctypes.c_uint64), ("epoch", ctypes.c_uint32),
                ("stopped", ctypes.c_int)]


class _Record(ctypes.Structure):
    _fields_ = [("offset", ctypes.c_uint64), ("term", ctypes.c_uint64),
                ("session", ctypes.c_uint64), ("sequence", ctypes.c_uint64),
                ("data", ctypes.c_void_p), ("bytes", ctypes.c_uint32)]


_RECORD = struct.Struct("@QQQQPI0Q")  # The layout of _Record, to unpack many records at once.


class _Read(ctypes.Structure):
    _fields_ = [("from_", ctypes.c_uint64), ("last", ctypes.c_uint64), ("count", ctypes.c_uint64),
                ("follow", ctypes.c_bool), ("linearizable", ctypes.c_bool),
                ("node", ctypes.c_uint8), ("on_record", ctypes.c_void_p),
                ("context", ctypes.c_void_p)]


class _Cursor(ctypes.Structure):
    _fields_ = [("read", _Read), ("records", ctypes.c_void_p), ("data", ctypes.c_void_p),
                ("records_max", ctypes.c_uint32), ("data_bytes", ctypes.c_uint32),
                ("count", ctypes.c_uint32), ("begun", ctypes.c_bool), ("over", ctypes.c_bool),
                ("next", ctypes.c_uint64), ("end", ctypes.c_uint64), ("number", ctypes.c_uint64),
                ("log", ctypes.c_uint32)]


class _Node(ctypes.Structure):
    _fields_ = [("address", ctypes.c_char * 24), ("term", ctypes.c_uint64),
                ("commit_index", ctypes.c_uint64), ("durable_index", ctypes.c_uint64),
                ("start_offset", ctypes.c_uint64), ("end_offset", ctypes.c_uint64),
                ("role", ctypes.c_int), ("id", ctypes.c_uint8), ("reachable", ctypes.c_bool),
                ("durable", ctypes.c_bool), ("degraded", ctypes.c_bool)]


class _Status(ctypes.Structure):
    _fields_ = [("node_count", ctypes.c_uint32), ("leader", ctypes.c_uint8),
                ("available", ctypes.c_bool), ("nodes", _Node * 16)]


STRUCTURES = {"thole_completion": _Completion, "thole_options": _Options, "thole_error": _Error,
              "thole_session": _Session, "thole_record": _Record, "thole_read": _Read,
              "thole_cursor": _Cursor, "thole_node": _Node, "thole_status": _Status}


class _Closed(ctypes.c_void_p):
    """The class of a closed handle. It has no destructor, in which an exception would be lost."""


class _Handle(ctypes.c_void_p):
    """A client of libthole. It is closed with its last reference at the latest."""

    _close: Any

    def close(self) -> None:
        close, client = self._close, self.value
        self.value = None  # Before the call, so that an exception cannot cause a second one.
        self.__class__ = _Closed  # type: ignore[assignment]
        if client is not None:
            close(client)

    __del__ = close


_FUNCTIONS: Dict[str, Any] = {
    "thole_open_group": (_Handle, [ctypes.POINTER(_Options), ctypes.c_uint32,
                                   ctypes.POINTER(_Error)]),
    "thole_group_of_key": (ctypes.c_uint32, [ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint32]),
    "thole_close": (None, [ctypes.c_void_p]),
    "thole_append": (ctypes.c_int, [_Handle, ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64]),
    "thole_append_at": (ctypes.c_int, [_Handle, ctypes.c_char_p, ctypes.c_size_t,
                                       ctypes.c_uint64, ctypes.c_uint64]),
    "thole_poll": (ctypes.c_int, [_Handle, ctypes.c_int]),
    "thole_peek": (ctypes.c_uint32, [_Handle, ctypes.POINTER(_Completion), ctypes.c_uint32,
                                     ctypes.POINTER(ctypes.c_uint64)]),
    "thole_release": (None, [_Handle, ctypes.c_uint64]),
    "thole_pending": (ctypes.c_uint32, [_Handle]),
    "thole_fd": (ctypes.c_int, [_Handle]),
    "thole_timeout_ms": (ctypes.c_int, [_Handle]),
    "thole_connect": (ctypes.c_int, [_Handle, ctypes.c_int]),
    "thole_session": (None, [_Handle, ctypes.POINTER(_Session)]),
    "thole_set_first": (ctypes.c_int, [_Handle, ctypes.c_uint64]),
    "thole_reopen": (ctypes.c_int, [_Handle]),
    "thole_lock": (ctypes.c_int, [_Handle, ctypes.c_char_p, ctypes.c_uint64, ctypes.c_int]),
    "thole_lock_left_ms": (ctypes.c_int, [_Handle]),
    "thole_unlock": (ctypes.c_int, [_Handle]),
    "thole_fetch": (ctypes.c_int, [_Handle, ctypes.POINTER(_Cursor), ctypes.c_uint64,
                                   ctypes.c_int]),
    "thole_set_position": (ctypes.c_int, [_Handle, ctypes.c_char_p, ctypes.c_uint64]),
    "thole_get_position": (ctypes.c_int, [_Handle, ctypes.c_char_p,
                                          ctypes.POINTER(ctypes.c_uint64)]),
    "thole_status": (ctypes.c_int, [_Handle, ctypes.POINTER(_Status), ctypes.c_int]),
    "thole_error_text": (ctypes.c_char_p, [_Handle]),
    "thole_version": (ctypes.c_char_p, []),
}


def _load() -> ctypes.CDLL:
    library = ctypes.CDLL(os.environ.get("THOLE_LIBRARY", "libthole.so.0"))
    for name, (result, arguments) in _FUNCTIONS.items():
        function = getattr(library, name)
        function.restype = result
        function.argtypes = arguments
    return library


def _count_fork() -> None:
    global _forks
    _forks += 1


os.register_at_fork(after_in_child=_count_fork)
_library = _load()
_Handle._close = _library.thole_close  # This reference stays valid while the interpreter ends.


def version() -> str:
    """The version of libthole."""
    return str(_library.thole_version().decode())


def group_of_key(key: Union[str, bytes], group_count: int) -> int:
    """The group of a key among `group_count` groups. Text counts as its bytes in UTF-8."""
    if not 1 <= group_count <= GROUPS_MAX:
        raise ValueError(f"group_count is {group_count}, but must be 1 to {GROUPS_MAX}")
    data = key.encode() if isinstance(key, str) else memoryview(key).tobytes()
    return int(_library.thole_group_of_key(data, len(data), group_count))


# ---- The interface ----

class Error(OSError):
    """A call failed. It has an errno and a text that says what to do."""


class NotCommitted(Exception):
    """An append is not known to be committed. `reason` is one of REASONS."""

    def __init__(self, outcome: str, reason: str, detail: int) -> None:
        super().__init__(f"{outcome}: {reason}" + (f", {detail}" if detail else ""))
        self.reason = reason
        self.detail = detail


class Refused(NotCommitted):
    """The record is not in the log and never will be. With the reason `condition`, `detail` is the
    offset at which the log ended."""


class TooManyNames(Refused):
    """The session's name is new, and the cluster remembers its maximum of names, `detail`. An
    operator must end a session first, with `thole sessions --end NAME`."""


class Unknown(NotCommitted):
    """There was no answer in time. The record is in the log once or not at all."""


class Append:
    """An append whose outcome result() waits for."""

    outcome: Optional[str] = None  # One of OUTCOMES; None: not known yet.
    reason = "none"
    # None: the record is not committed, or the cluster no longer knows its offset.
    offset: Optional[int] = None
    sequence = 0
    detail = 0

    def __init__(self, client: Client) -> None:
        self._client = client

    def done(self) -> bool:
        return self.outcome is not None

    def result(self) -> Optional[int]:
        """Wait for the outcome. Returns the offset, or raises Refused or Unknown."""
        while self.outcome is None:
            self._client._round()
        if self.outcome == "committed":
            return self.offset
        kind: Type[NotCommitted] = Refused if self.outcome == "refused" else Unknown
        if self.reason == "full" and self.detail > 0:
            kind = TooManyNames
        raise kind(self.outcome, self.reason, self.detail)


class _Batch(NamedTuple):
    records: Deque[Record]
    end: int  # The offset behind the last record.


class _Batches:
    """The records of a read in batches. next() waits for records and returns them as a queue. It
    returns the same queue again until the caller has removed all of them."""

    def __init__(self, client: Client, read: _Read) -> None:
        self._client = client
        self._batch = _Batch(collections.deque(), 0)
        self._over = False
        self._reference = weakref.ref(self)
        self._records = bytearray(RECORDS_HELD_MAX * _RECORD.size)
        self._data = bytearray(DATA_HELD_MAX)
        self._cursor = _Cursor(
            read=read, records=ctypes.addressof(ctypes.c_char.from_buffer(self._records)),
            records_max=RECORDS_HELD_MAX,
            data=ctypes.addressof(ctypes.c_char.from_buffer(self._data)), data_bytes=DATA_HELD_MAX)

    def __iter__(self) -> _Batches:
        return self

    def __next__(self) -> Deque[Record]:
        self._client._reading = None
        while not self._over:
            records = self._batch.records
            if records:
                self._client._reading = self._reference
                return records
            result = self.fetch(WAIT_MS)
            self._client._settle()  # thole_fetch() also processes replies to appends.
            if result < 0 and result not in (-errno.EAGAIN, -errno.EINTR):
                try:
                    self._client._check(result)
                except Error:
                    self._over = True
                    raise
        raise StopIteration

    def fetch(self, wait_ms: int) -> int:
        """Wait for records if there are none. Returns like thole_fetch()."""
        batch = self._batch
        count: int = self._client._call(_library.thole_fetch, ctypes.byref(self._cursor),
                                        batch.end, wait_ms)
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
        records = list(_RECORD.iter_unpack(memoryview(self._records)[:count * _RECORD.size]))
        start: int = self._cursor.data
        data = bytes(memoryview(self._data)[:records[-1][4] - start + records[-1][5]])
        new = tuple.__new__  # Record() is a Python function around it.
        return collections.deque([
            new(Record, (offset, term, session, sequence, data[at - start:at - start + size]))
            for offset, term, session, sequence, at, size in records])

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

    # This is a map() that calls deque.popleft() on the queues of _Batches. Both are C code of the
    # interpreter, so no exception can occur after a record has left the queue and before the caller
    # has it.
    def __init__(self, take: Callable[[Deque[Record]], Record], batches: _Batches) -> None:
        self._batches = batches

    def close(self) -> None:
        """End the read. Dropping the iterator has the same effect."""
        self._batches.close()


class _Limit:
    """The remaining time of a timeout in seconds. None and negative values mean no limit."""

    def __init__(self, timeout: Optional[float]) -> None:
        self._whole_ms = -1 if timeout is None else int(timeout * 1000)
        self._end_s = time.monotonic() + self._whole_ms / 1000

    def left_ms(self) -> int:
        if self._whole_ms <= 0:
            return self._whole_ms
        return max(0, round((self._end_s - time.monotonic()) * 1000))


class Lock:
    """A lock that Client.lock() has acquired. The end of a `with` block releases it."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self.token = client.session.epoch  # It grows with each holder.

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], value: Optional[BaseException],
                 traceback: Optional[TracebackType]) -> None:
        try:
            self._client.unlock()
        except Error:
            if value is None:  # Otherwise the caller gets the exception that ended the block.
                raise


class Client:
    """A client of a cluster. Give either the path of its configuration, or its id as `cluster` and
    its `addresses`, "IP:PORT,IP:PORT,...". `group` chooses one of several Raft groups."""

    def __init__(self, config: Union[str, bytes, os.PathLike[str], None] = None, *,
                 addresses: Optional[str] = None, cluster: int = 0, session: Optional[str] = None,
                 memory_bytes: int = 0, timeout: float = 0.0, records_max: int = 0,
                 group: int = 0) -> None:
        if not 0 <= group < GROUPS_MAX:
            raise Error(errno.EINVAL,
                        f"there is no group {group}: groups are 0 to {GROUPS_MAX - 1}")
        options = _Options(
            config_path=None if config is None else os.fsencode(config),
            addresses=None if addresses is None else addresses.encode(), cluster=cluster,
            session=None if session is None else session.encode(), memory_bytes=memory_bytes,
            timeout_ns=int(timeout * 1e9), records_max=records_max)
        error = _Error()
        self._appends: Dict[int, Append] = {}  # Those without an outcome, by tag.
        self._tags = itertools.count(1)
        self._reading: Optional[weakref.ref[_Batches]] = None
        self._forks = _forks
        self._handle: _Handle = _library.thole_open_group(ctypes.byref(options), group,
                                                          ctypes.byref(error))
        if not self._handle:
            raise Error(error.code, error.text.decode())

    def __enter__(self) -> Client:
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], value: Optional[BaseException],
                 traceback: Optional[TracebackType]) -> None:
        self.close()

    def close(self) -> None:
        """Close the client at once. Appends without an outcome stay unknown."""
        if self._handle:
            self._handle.close()

    def _call(self, function: Any, *arguments: Any) -> Any:
        """Call a function of libthole with this client."""
        if self._forks != _forks:
            raise ValueError("this process is a child of the one that opened the client: open "
                             "another client here")
        # No signal handler can close the client between here and the call, because Python runs
        # handlers only after calls, at backward jumps and at the start of functions.
        handle = self._handle
        if not handle:
            raise ValueError("the client is closed")
        return function(handle, *arguments)

    def _check(self, result: int) -> int:
        if result < 0:
            raise Error(-result, self._call(_library.thole_error_text).decode())
        return result

    def _settle(self) -> int:
        """Store the outcomes that have arrived in their appends. Returns how many there were."""
        settled = 0
        found = (_Completion * COMPLETIONS_AT_ONCE)()
        end = ctypes.c_uint64()
        while True:
            count = self._call(_library.thole_peek, found, COMPLETIONS_AT_ONCE, ctypes.byref(end))
            if count == 0:
                return settled
            for tag, sequence, offset, detail, outcome, reason in _COMPLETION.iter_unpack(
                    ctypes.string_at(found, count * _COMPLETION.size)):
                append = self._appends.get(tag)
                if append is None:  # An exception has ended submit() or _settle().
                    continue
                append.sequence = sequence
                if outcome != 0:
                    append.reason = REASONS[reason]
                    append.detail = detail
                elif offset != NO_OFFSET:
                    append.offset = offset
                append.outcome = OUTCOMES[outcome]  # Last, because done() then returns true.
                self._appends.pop(tag, None)
            self._call(_library.thole_release, end)
            settled += count

    def _round(self, wait_ms: int = WAIT_MS) -> int:
        """Send, receive and store outcomes. Returns like thole_poll()."""
        result: int = self._call(_library.thole_poll, wait_ms)
        if result > 0:
            self._settle()
        return result

    def _open_read(self) -> Optional[_Batches]:
        """The read that returned the last record, if the caller still has its iterator."""
        return None if self._reading is None else self._reading()

    def poll(self, timeout: Optional[float] = None) -> bool:
        """Send and receive, and wait for an event, at most `timeout` seconds. Returns True if there
        was one: an outcome, a record or the end of the current read, or the loss of the lock."""
        limit = _Limit(timeout)
        while True:
            left_ms = limit.left_ms()
            wait_ms = WAIT_MS if left_ms < 0 else min(left_ms, WAIT_MS)
            read = self._open_read()
            if read is not None and read.waits():
                result = read.fetch(wait_ms)
                came = self._settle() > 0 or result not in (-errno.EAGAIN, -errno.EINTR)
                waits = True
            else:
                result = self._round(wait_ms)
                came = result > 0 or read is not None and read.has_records()
                waits = (self._call(_library.thole_pending) > 0 or
                         self._call(_library.thole_lock_left_ms) >= 0)
            if came or result == -errno.EINTR:
                return came
            if left_ms == wait_ms or not waits:
                return False

    def submit(self, data: Union[bytes, bytearray, memoryview],
               expect: Optional[int] = None) -> Append:
        """Queue a record and return its Append. Waits only if too many appends have no outcome.
        With `expect`, the record is refused unless it gets that offset."""
        data = bytes(data)
        append = Append(self)
        tag = next(self._tags)
        self._appends[tag] = append  # Before the call, because a signal handler may poll after it.
        try:
            while True:
                if expect is None:
                    result = self._call(_library.thole_append, data, len(data), tag)
                else:
                    result = self._call(_library.thole_append_at, data, len(data), expect, tag)
                if result == 0:
                    return append
                if result != -errno.EAGAIN:
                    self._check(result)
                self._round()
        except BaseException:
            self._appends.pop(tag, None)
            raise

    def append(self, data: Union[bytes, bytearray, memoryview],
               expect: Optional[int] = None) -> Optional[int]:
        """Append a record, wait until it is committed, and return its offset."""
        return self.submit(data, expect).result()

    @property
    def pending(self) -> int:
        """The number of appends without an outcome."""
        if not self._handle:
            return len(self._appends)
        self._settle()
        return int(self._call(_library.thole_pending))

    def flush(self) -> None:
        """Wait until every append has an outcome."""
        while self.pending > 0:
            self._round()

    def connect(self, timeout: float = SESSION_WAIT_S) -> Session:
        """Open the session now, and return it. It has used `next` - 1 sequence numbers so far."""
        limit = _Limit(timeout)
        result = -errno.EINTR
        while result == -errno.EINTR:  # A signal handler has run without an exception.
            result = self._call(_library.thole_connect, limit.left_ms())
        self._check(result)
        return self.session

    @property
    def session(self) -> Session:
        found = _Session()
        self._call(_library.thole_session, ctypes.byref(found))
        return Session(found.id, found.next, found.epoch, REASONS[found.stopped])

    def set_first(self, sequence: int) -> None:
        """Give the next append this number, to repeat records whose outcome is unknown."""
        self._check(self._call(_library.thole_set_first, sequence))

    def reopen(self) -> None:
        """Continue after the session has stopped."""
        self._settle()
        self._check(self._call(_library.thole_reopen))

    def lock(self, name: str, *, lease: float = 0.0, wait: Optional[float] = None) -> Lock:
        """Wait for a lock. From now on the client appends only while it holds one, and otherwise
        raises Error with errno.ENOLCK. Calls that wait, and poll(), renew the `lease` (seconds; 0:
        the default). Locks do not nest. thole.h has the details.

        Raises Error with errno.EAGAIN if a holder is alive after `wait` seconds. After an exception
        of a signal handler the client still contends: call lock() again, or unlock()."""
        limit = _Limit(wait)
        result = -errno.EINPROGRESS
        while result in (-errno.EINPROGRESS, -errno.EINTR, -errno.EAGAIN):
            result = self._call(_library.thole_lock, name.encode(), int(lease * 1e9), WAIT_MS)
            if result == -errno.EAGAIN and limit.left_ms() == 0:
                self.unlock()
                raise Error(errno.EAGAIN, f"another client holds lock `{name}`")
        self._check(result)
        return Lock(self)

    def lease_left(self) -> float:
        """The rest of the lease in seconds; 0: the client holds no lock."""
        return max(0, int(self._call(_library.thole_lock_left_ms))) / 1000

    def unlock(self) -> None:
        """Wait until every append has an outcome, and release the lock. Raises Error with
        errno.ENOLCK if the lock was lost before."""
        self.flush()
        result = -errno.EINTR
        while result == -errno.EINTR:  # A signal handler has run without an exception.
            result = self._call(_library.thole_unlock)
        self._check(result)

    def read(self, start: int = START, count: int = 0, *, last: int = 0, follow: bool = False,
             linearizable: bool = False, node: int = 0) -> Records:
        """Returns an iterator of committed records, in order, each once. It starts at `start`, or
        `last` records before that, and ends after `count` records or at the committed end. With
        `follow` it waits there for further records.

        Raises Error with errno.ERANGE if the log does not have the offset, and with errno.ESTALE if
        the nodes serve another log than the one that this client has read before: read the new one
        from START."""
        return Records(collections.deque.popleft, _Batches(self, _Read(
            from_=start, last=last, count=count, follow=follow, linearizable=linearizable,
            node=node)))

    def tail(self, last: int = 10, **more: Any) -> Records:
        """The last records, and then all new ones."""
        return self.read(END, last=last, follow=True, **more)

    def set_position(self, name: str, offset: int) -> None:
        """Store in the cluster that the reader `name` needs the records from `offset` on. A
        position only rises. thole.h has the details."""
        result = -errno.EINTR
        while result == -errno.EINTR:  # A signal handler has run without an exception.
            result = self._call(_library.thole_set_position, name.encode(), offset)
        self._check(result)

    def position(self, name: str) -> Optional[int]:
        """The stored position of the reader `name`, or None."""
        offset = ctypes.c_uint64()
        result = -errno.EINTR
        while result == -errno.EINTR:
            result = self._call(_library.thole_get_position, name.encode(), ctypes.byref(offset))
        if result == -errno.ENOENT:
            return None
        self._check(result)
        return offset.value

    def status(self, timeout: float = 1.0) -> Status:
        """The status of every member. Waits at most `timeout` seconds for their answers."""
        found = _Status()
        limit = _Limit(timeout)
        while self._call(_library.thole_status, ctypes.byref(found), limit.left_ms()) != 0:
            pass  # A signal handler has run without an exception.
        nodes = [Node(node.id, node.address.decode(), node.reachable, ROLES[node.role], node.term,
                      node.commit_index, node.durable_index, node.start_offset, node.end_offset,
                      node.durable, node.degraded) for node in found.nodes[:found.node_count]]
        return Status(found.leader or None, found.available, nodes)

    def fileno(self) -> int:
        """For select() and event loops: call poll(0) when this descriptor is readable or wait_s()
        has passed."""
        return int(self._call(_library.thole_fd))

    def wait_s(self) -> Optional[float]:
        """Seconds after which to call poll() even if nothing arrives; None: never."""
        wait_ms: int = self._call(_library.thole_timeout_ms)
        read = self._open_read()
        if read is not None and read.waits():
            wait_ms = WAIT_MS if wait_ms < 0 else min(wait_ms, WAIT_MS)
        return None if wait_ms < 0 else wait_ms / 1000
