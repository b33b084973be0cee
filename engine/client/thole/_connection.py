"""One client of libthole: its calls, the outcomes of its appends, and how threads share it.

An exception of a signal handler can occur between any two bytecodes of this package, also after a C
function has returned and before its result is stored. So libthole keeps records and outcomes until
a later call confirms them, and every step can be repeated. No Python code runs in a C callback or
in a destructor, because Python would ignore exceptions there.

Only one thread at a time may call libthole, so each call holds a mutex. A single thread waits in
libthole. As soon as a second thread has used the client, all wait in pause() without the mutex.
"""
from __future__ import annotations

import ctypes
import errno
import itertools
import os
import re
import select
import threading
from typing import Any, Dict, List, NamedTuple, Optional, Set, Type, Union

from . import _native
from ._native import library
from ._values import (ANY_OFFSET, FORGOTTEN, GROUPS_MAX, NO_OFFSET, OUTCOMES, REASONS, Error,
                      NotCommitted, Refused, Session, TooManyNames, Unknown, name_of)

COMPLETIONS_AT_ONCE = 256
# The longest wait in a C function. A signal that arrives just before the function waits does not
# interrupt it, and Python runs the signal's handler only after the function.
WAIT_MS = 100
# The longest pause(). Another thread may receive the frame for which this one waits.
SHARED_WAIT_MS = 1

ConfigPath = Union[str, bytes, "os.PathLike[str]"]
Key = Union[str, bytes]  # A line of `thole key new`.

_forks = 0  # How many fork() calls are between the first process and this one.


def _count_fork() -> None:
    global _forks
    _forks += 1


os.register_at_fork(after_in_child=_count_fork)


class GroupOfKey(int):
    """A result of group_of_key(). A client that gets it checks the number of groups in its file."""


class Settings(NamedTuple):
    """The arguments of Client()."""

    config: Optional[ConfigPath]
    addresses: Optional[str]
    cluster: int
    session: Optional[str]
    memory_bytes: int
    timeout: float
    records_max: int
    group: int
    key: Optional[Key]
    net: Optional[str]
    group_count: int

    def open(self) -> _native.Handle:
        if not 0 <= self.group < GROUPS_MAX:
            raise Error(errno.EINVAL,
                        f"there is no group {self.group}: groups are 0 to {GROUPS_MAX - 1}")
        net = None if self.net is None else os.fsencode(self.net)
        if net is not None and b"\0" in net:
            raise Error(errno.EINVAL, f"net: {self.net!r} contains a null character")
        if not 0 <= self.group_count <= GROUPS_MAX:
            raise Error(errno.EINVAL, f"group_count is {self.group_count}, not 1 to {GROUPS_MAX}")
        checks_file = isinstance(self.group, GroupOfKey) and self.config is not None
        settings = _native.Settings(
            size=ctypes.sizeof(_native.Settings),
            config_path=None if self.config is None else os.fsencode(self.config),
            addresses=None if self.addresses is None else self.addresses.encode(),
            cluster=self.cluster, session=None if self.session is None else name_of(self.session),
            memory_bytes=self.memory_bytes, timeout_ns=int(self.timeout * 1e9),
            records_max=self.records_max, group=self.group,
            key=None if self.key is None else os.fsencode(self.key), net=net,
            group_count=self.group_count or (_native.GROUPS_OF_FILE if checks_file else 0))
        error = _native.Error()
        handle: _native.Handle = library.thole_client_open(ctypes.byref(settings),
                                                           ctypes.byref(error))
        if not handle:
            raise Error(error.code, error.text.decode(errors="replace"))
        return handle


class Append:
    """An append whose outcome result() waits for. That of a batch describes its first record."""

    outcome: Optional[str] = None  # One of OUTCOMES; None: not known yet.
    reason = "none"
    # None: the record is not committed, or the cluster no longer knows its offset.
    offset: Optional[int] = None
    sequence = 0
    detail = 0
    _remedy = ""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def done(self) -> bool:
        return self.outcome is not None

    def result(self) -> Optional[int]:
        """Wait for the outcome. Returns the offset, or raises Refused or Unknown."""
        while self.outcome is None:
            if self._connection.poll(WAIT_MS) == 0 and not self.done():
                self._connection.pause()
        if self.outcome == "committed":
            return self.offset
        kind: Type[NotCommitted] = Refused if self.outcome == "refused" else Unknown
        if self.reason == "full" and self.detail > 0:
            kind = TooManyNames
        raise kind(self.outcome, self.reason, self.detail, self.sequence, self._remedy)


class Connection:
    def __init__(self, settings: Settings) -> None:
        self.appends: Dict[int, Append] = {}  # Those without an outcome, by tag.
        self.uses_lock = False
        self._tags = itertools.count(1)
        self._completions = (_native.Completion * COMPLETIONS_AT_ONCE)()
        self._mutex = threading.RLock()  # A signal handler may call while its thread holds it.
        self._threads: Set[int] = set()
        self._forks = _forks
        self._handle = settings.open()

    # ---- Calls ----

    def exclusive(self) -> threading.RLock:
        """The mutex, for a `with` block. Its methods are C code, so no exception leaves it held."""
        if self._forks != _forks:
            raise ValueError("this process is a child of the one that opened the client: open "
                             "another client here")
        self._threads.add(threading.get_ident())
        return self._mutex

    def call(self, function: Any, *arguments: Any) -> Any:
        """Call a function of libthole with this client."""
        with self.exclusive():
            return self.call_held(function, *arguments)

    def call_held(self, function: Any, *arguments: Any) -> Any:
        """The same within exclusive()."""
        # No signal handler can close the client between here and the call, because Python runs
        # handlers only after calls, at backward jumps and at the start of functions.
        handle = self._handle
        if not handle:
            raise ValueError("the client is closed")
        return function(handle, *arguments)

    def call_checked(self, function: Any, *arguments: Any) -> None:
        """Call a function until no signal interrupts it, and raise its error."""
        with self.exclusive():
            result = -errno.EINTR
            while result == -errno.EINTR:  # A signal handler has run without an exception.
                result = self.call_held(function, *arguments)
            self.check(result)

    def check(self, result: int) -> None:
        """Raise the error of a call, within the same exclusive()."""
        if result < 0:
            text = self.call_held(library.thole_error_text).decode(errors="replace")
            raise Error(-result, re.sub(r"\bthole_(?=\w+\(\))", "", text))  # The names in Python.

    def set_key(self, key: Key) -> None:
        self.call_checked(library.thole_set_key, os.fsencode(key))

    def is_open(self) -> bool:
        return bool(self._handle)

    def close(self) -> None:
        if self._forks != _forks:
            self._mutex = threading.RLock()  # Its holder may be a thread of the parent.
        self._threads.add(threading.get_ident())
        with self._mutex:
            if self._handle:
                self._handle.close()

    # ---- Waiting ----

    def is_shared(self) -> bool:
        return len(self._threads) > 1

    def held_wait_ms(self, wait_ms: int) -> int:
        """The part of a wait that may take place in libthole. pause() does the rest."""
        return 0 if len(self._threads) > 1 else wait_ms

    def pause(self) -> None:
        """Wait for frames, if threads share the client. Call it outside exclusive()."""
        if self.is_shared():
            if self.call(library.thole_lookup_is_due):
                self.call(library.thole_look_up_hosts)
            socket = select.poll()
            socket.register(self.call(library.thole_fd), select.POLLIN)
            socket.poll(0 if self.call(library.thole_timeout_ms) == 0 else SHARED_WAIT_MS)

    def poll(self, wait_ms: int) -> int:
        """Send, receive and store outcomes. Returns like thole_poll()."""
        with self.exclusive():
            result: int = self.call_held(library.thole_poll, self.held_wait_ms(wait_ms))
            if result > 0:
                self.settle()
            return result

    def wait(self) -> None:
        """Wait for an outcome, or for a short time."""
        if self.poll(WAIT_MS) == 0:
            self.pause()

    # ---- Appends ----

    def offer(self, data: Union[bytes, List[bytes]], expect: Optional[int]) -> Optional[Append]:
        """Queue a record or a batch. Returns None if too many appends have no outcome."""
        append = Append(self)
        tag = next(self._tags)
        with self.exclusive():
            self.appends[tag] = append  # Before the call: a signal handler may poll after it.
            try:
                size = len(data)  # As in call_held(), no call may follow the check of the handle.
                if isinstance(data, list):
                    result = self._append_batch(data, expect, tag)
                elif expect is None and self._handle:  # The common case saves a function call.
                    result = library.thole_append(self._handle, data, size, tag)
                else:  # This also refuses a closed client.
                    result = self.call_held(library.thole_append_at, data, size, expect, tag)
                if result == 0:
                    return append
                if result != -errno.EAGAIN:
                    self.check(result)
            except BaseException:
                self.appends.pop(tag, None)
                raise
            del self.appends[tag]
            return None

    def _append_batch(self, records: List[bytes], expect: Optional[int], tag: int) -> int:
        if expect is not None and not 0 <= expect < ANY_OFFSET:
            raise Error(errno.EINVAL, f"no record can get the offset {expect}")
        array = (_native.Data * len(records))(*(_native.Data(one, len(one)) for one in records))
        return int(self.call_held(library.thole_append_batch, array, len(records),
                                  ANY_OFFSET if expect is None else expect, tag))

    def settle(self) -> int:
        """Store the outcomes that have arrived in their appends, within exclusive(). Returns how
        many there were."""
        settled = 0
        end = ctypes.c_uint64()
        while True:
            # A signal handler may fill the array again before the copy. All outcomes before `end`
            # are stored then, and it does no harm to store one twice.
            count = self.call_held(library.thole_peek, self._completions, COMPLETIONS_AT_ONCE,
                                   ctypes.byref(end))
            if count == 0:
                return settled
            for tag, sequence, offset, detail, outcome, reason in _native.COMPLETION.iter_unpack(
                    ctypes.string_at(self._completions, count * _native.COMPLETION.size)):
                append = self.appends.get(tag)
                if append is None:  # A later record of a batch, or an interrupted call.
                    continue
                append.sequence = sequence
                if outcome != 0:
                    append.reason = REASONS[reason]
                    append.detail = detail
                    append._remedy = self._remedy(append)
                elif offset != NO_OFFSET:
                    append.offset = offset
                append.outcome = OUTCOMES[outcome]  # Last, because done() then returns true.
                self.appends.pop(tag, None)
            self.call_held(library.thole_release, end)
            settled += count

    def _remedy(self, append: Append) -> str:
        if (append.reason, append.detail) == ("expired", FORGOTTEN):
            return "the session has forgotten whether the condition held, read the expected offset"
        needs_reopen = not self.uses_lock and self.session().stopped != "none"
        return "the session has stopped, continue with reopen()" if needs_reopen else ""

    def session(self) -> Session:
        found = _native.Session()
        self.call(library.thole_session, ctypes.byref(found))
        return Session(found.id, found.next, found.epoch, REASONS[found.stopped])

    def reopen(self) -> None:
        with self.exclusive():
            self.settle()
            self.call_checked(library.thole_reopen)

    # ---- Locks ----

    def contend(self, name: str, lease: float, wait_ms: int) -> int:
        """Wait for a lock. Returns 0 if the client holds it, -EAGAIN if another holder is alive,
        and otherwise -EINPROGRESS or -EINTR."""
        with self.exclusive():
            result: int = self.call_held(library.thole_lock, name_of(name), int(lease * 1e9),
                                         self.held_wait_ms(wait_ms))
            if result not in (-errno.EINPROGRESS, -errno.EINTR, -errno.EAGAIN):
                self.check(result)
            self.uses_lock = True
            return result

    def lease_left(self) -> float:
        return max(0, int(self.call(library.thole_lock_left_ms))) / 1000
