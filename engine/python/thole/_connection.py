"""One client of libthole: its calls, its readers and requests, and the outcomes of its appends.

An exception of a signal handler can occur between any two bytecodes of this package, also after a C
function has returned and before its result is stored. So libthole keeps records and outcomes until
a later call confirms them, and every step can be repeated. No Python code runs in a C callback, and
in a destructor only after a failure, because Python would ignore exceptions there.

Only one thread at a time may call libthole, so each call holds a mutex. Only poll() sends and
receives. _waiting.py and _driver.py decide when to call it.
"""
from __future__ import annotations

import atexit
import ctypes
import errno
import functools
import itertools
import os
import re
import sys
import threading
import warnings
import weakref
from typing import Any, Dict, List, Optional, Set, Tuple, Union

from . import _native
from ._arguments import Limit, number_of, text_of
from ._early import Confirmations
from ._native import Part, as_size, as_tag, bare_append, blocking, library
from ._outcomes import Cause, Outcome, Tallies
from ._settings import Key, Settings
from ._values import (ANY_OFFSET, FORGOTTEN, NO_OFFSET, OUTCOMES, REASONS, UNCOMPARED, Error,
                      InvalidValue, Session, Unknown, Unnoticed, closed_error)

COMPLETIONS_AT_ONCE = 256

Payload = Union[bytes, List[bytes]]  # A record or a batch.

_forks = 0  # How many fork() calls are between the first process and this one.


def _count_fork() -> None:
    global _forks
    _forks += 1


os.register_at_fork(after_in_child=_count_fork)


def _with_python_names(text: str) -> str:
    """Give the remedies in a message of libthole the names of this package."""
    text = re.sub(r"\brange\.(stale|accept_trimmed|linearizable)\b", r"\1=True", text)
    text = text.replace("range.node", "`node`").replace("THOLE_REPEATS_ACCEPT", 'repeats="accept"')
    return re.sub(r"\bthole_(?=\w+\(\))", "", text)


# The clients whose trimmed repeats have succeeded, and which neither a match nor an error has
# followed yet. The set keeps a dropped one open.
_unproven: Set[Connection] = set()


@atexit.register
def _fail_unproven() -> None:
    """A program that never closes such a client must not end with success. Python ignores the
    exceptions of exit handlers, so the C library sets the exit code after Python's own cleanup."""
    for connection in list(_unproven):
        try:
            connection.end_repeats()
        except Unknown as error:
            libc = ctypes.CDLL(None)
            libc["__cxa_atexit"](libc["_exit"], ctypes.c_void_p(1), None)
            print(f"thole: {error}", file=sys.stderr)


def _after_close(appends: Dict[int, Outcome], early: Confirmations, descriptors: List[int],
                 forks: int) -> None:
    while descriptors:
        os.close(descriptors.pop())
    count = len([append for append in appends.values() if append._is_awaited])
    if count > 0 and forks == _forks:
        warnings.warn(f"the client was closed while {count} of its appends had no outcome, so "
                      "they may be lost: call flush() first", Unnoticed)
    if early.unnoticed_count > 0 and forks == _forks:
        warnings.warn(f"the client was closed before {early.unnoticed_count} replicated records "
                      "were known to be durable: call flush() first", Unnoticed)


class Connection:
    def __init__(self, settings: Settings) -> None:
        self.appends: Dict[int, Outcome] = {}  # Those without an outcome, by tag.
        self.descriptors: List[int] = []  # They are closed with the client.
        self.early = Confirmations()
        self.is_closing = False  # The last flush has begun, and would miss further records.
        self.is_early = settings.ack == "early"
        self.lookup = _native.Lookup()
        self.settled_count = 0
        self.tallies = Tallies()
        self.threads: Set[int] = set()
        self.uses_lock = False
        self._may_repeat = False
        self._tags = itertools.count(1)
        self._completions = (_native.Completion * COMPLETIONS_AT_ONCE)()
        self._parts: Dict[weakref.ref[Any], Tuple[Any, Part]] = {}
        self._dropped: List[weakref.ref[Any]] = []
        self._mutex = threading.RLock()  # A signal handler may call while its thread holds it.
        self._forks = _forks
        self._handle = settings.open()
        self._handle.after_close = functools.partial(_after_close, self.appends, self.early,
                                                     self.descriptors, _forks)

    # ---- Calls ----

    def exclusive(self) -> threading.RLock:
        """The mutex, for a `with` block. Its methods are C code, so no exception leaves it held."""
        if self._forks != _forks:
            raise InvalidValue(errno.EBADF, "this process is a child of the one that opened the "
                               "client: open another client here")
        if len(self.threads) < 2:
            self.threads.add(threading.get_ident())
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
            raise closed_error()
        return function(handle, *arguments)

    def call_checked(self, function: Any, *arguments: Any) -> None:
        """Call a function, and raise its error."""
        with self.exclusive():
            self.check(self.call_held(function, *arguments))

    def check(self, result: int) -> None:
        """Raise the error of a call, within the same exclusive()."""
        if result < 0:
            raise self.error(result)

    def error(self, result: int) -> Error:
        text = self.call_held(library.thole_error_text).decode(errors="replace")
        return Error(-result, _with_python_names(text))

    def with_cause(self, text: str, limit: Limit) -> str:
        """Add why appends have no outcome within the limit. A mere look needs no cause."""
        if limit.seconds == 0:
            return text
        cause = self.call(library.thole_explain_wait, round(limit.seconds * 1e9))
        return f"{text}; the cause: {cause.decode(errors='replace')}"

    def with_read_cause(self, text: str, limit: Limit, reader: Part) -> str:
        """The same for a reader. A tail needs no cause, because its log may be quiet."""
        with self.exclusive():
            if limit.seconds == 0 or not (self._handle and reader):
                return text
            cause = library.thole_reader_explain_wait(reader, round(limit.seconds * 1e9))
        if cause is None:
            return text
        return f"{text}; the cause: {_with_python_names(cause.decode(errors='replace'))}"

    def is_closed(self) -> bool:
        return not self._handle

    def is_usable(self) -> bool:
        return bool(self._handle) and self._forks == _forks

    def close(self) -> None:
        if self._forks != _forks:
            self._mutex = threading.RLock()  # Its holder may be a thread of the parent.
        with self._mutex:
            _unproven.discard(self)
            if self._handle:
                self._handle.close()

    def poll(self, wait_ms: int) -> int:
        """Send, receive and store outcomes, within exclusive(). Returns like thole_poll(), but
        the end of an early outcome is an event too."""
        if self._dropped:
            self._close_dropped()
        result: int = self.call_held((blocking if wait_ms else library).thole_poll, wait_ms)
        if result > 0:
            self.settle()
        if self.is_early and self.has_ended_early(self.early.ended_count + 1):
            return result or 1
        return result

    # ---- Early outcomes, within exclusive() ----

    def count_early(self) -> int:
        """The number of early outcomes so far."""
        self.call_held(library.thole_get_early, self.early.counts)
        if self.early.counts.failed > 0:
            self.early.failed_offset = self.call_held(library.thole_unconfirmed_offset)
        return int(self.early.counts.replicated)

    def has_ended_early(self, count: int) -> bool:
        """Whether this many are confirmed or have failed."""
        self.count_early()
        return self.early.ended_count >= count

    def report_early(self, caller: object) -> None:
        if self.is_early:
            self.early.report(caller, self.session().stopped != "none")

    # ---- Readers and requests, within exclusive() ----

    def adopt(self, owner: object, close: Any, part: Part) -> None:
        """Close the part at the latest when its owner is gone."""
        self._close_dropped()
        self._parts[weakref.ref(owner, self._dropped.append)] = close, part

    def call_part(self, function: Any, part: Part, *arguments: Any) -> int:
        if not self._handle:
            raise closed_error()
        return int(function(part, *arguments)) if part else -errno.EINPROGRESS

    def close_part(self, close: Any, part: Part) -> None:
        address, part.value = part.value, None
        if self._handle:
            close(address)

    def _close_dropped(self) -> None:
        while self._dropped:
            self.close_part(*self._parts.pop(self._dropped.pop()))

    # ---- Appends ----

    def offer(self, append: Outcome, data: Payload, expect: Optional[int]) -> int:
        """Queue a record or a batch. Returns its tag, or 0 if too many appends have no outcome."""
        tag = next(self._tags)
        is_known = self._forks == _forks and threading.get_ident() in self.threads
        with self._mutex if is_known else self.exclusive():  # This saves a call for each record.
            if self.is_closing:
                raise closed_error()
            try:
                self.appends[tag] = append  # Before the call: a signal handler may poll after it.
                # As in call_held(), no call may follow the check of the handle.
                c_size, c_tag = as_size(len(data)), as_tag(tag)
                if isinstance(data, bytes) and expect is None and self._handle:
                    result = bare_append(self._handle, data, c_size, c_tag)
                else:
                    result = self._append_any(data, expect, tag)
                if result == 0:
                    return tag
                if result != -errno.EAGAIN:
                    self.check(result)
                del self.appends[tag]
                return 0
            except BaseException:
                self.appends.pop(tag, None)
                raise

    def _append_any(self, data: Payload, expect: Optional[int], tag: int) -> Any:
        offset = ANY_OFFSET if expect is None else number_of("expect", expect)
        if isinstance(data, bytes):
            return self.call_held(library.thole_append_at, data, len(data), offset, tag)
        array = (_native.Data * len(data))(*(_native.Data(one, len(one)) for one in data))
        return self.call_held(library.thole_append_batch, array, len(data), offset, tag)

    def settle(self) -> None:
        """Store the outcomes that have arrived in their appends, within exclusive()."""
        if self._may_repeat:
            self._note_unproven()
        end = ctypes.c_uint64()
        count = COMPLETIONS_AT_ONCE
        while count == COMPLETIONS_AT_ONCE:
            # A signal handler may fill the array again before the copy. All outcomes before `end`
            # are stored then, and it does no harm to store one twice.
            count = self.call_held(library.thole_peek, self._completions, COMPLETIONS_AT_ONCE, end)
            for tag, sequence, offset, detail, outcome, reason in _native.COMPLETION.iter_unpack(
                    ctypes.string_at(self._completions, count * _native.COMPLETION.size)):
                append = self.appends.get(tag)
                if append is None:  # A later record of a batch, or an interrupted call.
                    continue
                append.sequence = sequence
                if outcome == 0:
                    append._offset = None if offset == NO_OFFSET else offset
                elif outcome == _native.REPLICATED:
                    append._offset, append._is_early = offset, True
                    self.early.note_outcome(append._submitter)
                else:
                    append._fail(Cause(OUTCOMES[outcome], REASONS[reason], detail, sequence,
                                       self._remedy(REASONS[reason], detail)), self.tallies)
                append._is_done = True
                self.appends.pop(tag, None)
            self.call_held(library.thole_release, end)
            self.settled_count += count

    def _remedy(self, reason: str, detail: int) -> str:
        if (reason, detail) == ("expired", FORGOTTEN):
            return "the session has forgotten whether the condition held, read the expected offset"
        if reason in ("denied", "full", "gap", "moved", "unconfirmed", "differs"):
            return str(self.error(-errno.ESHUTDOWN).strerror)
        needs_reopen = not self.uses_lock and self.session().stopped != "none"
        texts = ["the session has stopped, continue with reopen()"] if needs_reopen else []
        if reason == "timed_out":
            texts.append(f"the cause: {self.error(-errno.ETIMEDOUT).strerror}")
        return "; ".join(texts)

    # ---- Calls that never wait ----

    def session(self) -> Session:
        found = _native.Session()
        self.call(library.thole_session, found)
        return Session(found.id, found.next, found.epoch, REASONS[found.stopped])

    def set_key(self, key: Key) -> None:
        self.call_checked(library.thole_set_key, text_of("key", key))

    def set_first(self, sequence: int) -> None:
        """A program may wait for each outcome, and could then never reach the later repeat that
        proves a trimmed one. So libthole presumes those, and end_repeats() checks the proof."""
        self._may_repeat = True
        self.call(library.thole_presume_repeats)
        self.call_checked(library.thole_set_first, number_of("sequence", sequence, 2**62))

    def awaits_repeats(self) -> bool:
        """Whether pending appends can still prove trimmed repeats."""
        return (self._may_repeat and self.call(library.thole_uncompared) > 0 and
                self.call(library.thole_pending) > 0)

    def _note_unproven(self) -> None:
        if self.call_held(library.thole_uncompared) > 0 and self.session().stopped == "none":
            _unproven.add(self)
        else:
            _unproven.discard(self)

    def end_repeats(self) -> None:
        """Raise if trimmed repeats count as committed, and no later repeat has matched."""
        if self._may_repeat and self.is_usable():
            with self.exclusive():
                result = self.call_held(library.thole_end_repeats)
                self._note_unproven()
                if result < 0:
                    raise Unknown("unknown", "differs", UNCOMPARED, 0,
                                  str(self.error(result).strerror))

    def end_repeats_at_exit(self, cause: Optional[BaseException]) -> None:
        """For a block that ends with `cause`: sys.exit(0) would report success too."""
        if isinstance(cause, SystemExit) and not cause.code:
            self.end_repeats()

    def reopen(self) -> None:
        with self.exclusive():
            self.settle()
            self.call_checked(blocking.thole_reopen)
            self.early.note_reopen()
            _unproven.discard(self)

    def holds_lock(self) -> bool:
        return self.uses_lock and bool(self.call(library.thole_lock_left_ms) >= 0)

    def lease_left(self) -> float:
        return max(0, int(self.call(library.thole_lock_left_ms))) / 1000
