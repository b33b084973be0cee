"""One client of libthole: its calls, its readers and requests, and the outcomes of its appends.

An exception of a signal handler can occur between any two bytecodes of this package, also after a C
function has returned and before its result is stored. So libthole keeps records and outcomes until
a later call confirms them, and every step can be repeated. No Python code runs in a C callback, and
in a destructor only for a dropped client, because Python would ignore exceptions there.

Only one thread at a time may call libthole, so each call holds a mutex. Only poll() sends and
receives. _waiting.py and _driver.py decide when to call it.
"""
from __future__ import annotations

import bisect
import contextlib
import ctypes
import errno
import functools
import os
import threading
import time
import warnings
import weakref
from collections.abc import Callable, Sequence
from typing import Any

from . import _native
from ._arguments import Limit, number_of, text_of
from ._native import Part, as_size, as_tag, bare_append, bare_set_caller, blocking, library
from ._outcomes import (Caller, Cause, Outcome, Verdict, ends_well, fail_program, find_verdict,
                        with_python_names)
from ._settings import Key, Settings
from ._values import (ANY_OFFSET, FORGOTTEN, NO_OFFSET, OUTCOMES, REASONS, Error, Health,
                      InvalidValue, Session, Unnoticed, closed_error)

COMPLETIONS_AT_ONCE = 256
SNAPSHOT_INTERVAL_S = 0.1  # A snapshot of the health for each wait would slow append().

Payload = bytes | list[bytes]  # A record or a batch.

_forks = 0  # How many fork() calls are between the first process and this one.


def _count_fork() -> None:
    global _forks
    _forks += 1


os.register_at_fork(after_in_child=_count_fork)


opened: weakref.WeakSet[Connection] = weakref.WeakSet()


def _close_all(descriptors: list[int]) -> None:
    while descriptors:
        os.close(descriptors.pop())


def _judge_unclosed(forks: int, caller: Caller, is_closing: bool, handle: _native.Handle) -> None:
    handle.on_drop = None
    verdict = find_verdict(handle, caller, is_closing) if forks == _forks else None
    if verdict is not None and not (verdict.is_lasting() and handle.has_told):
        fail_program(verdict.error)


class Connection:
    def __init__(self, settings: Settings) -> None:
        self.appends: dict[int, Outcome] = {}  # Those without an outcome, by tag.
        self.descriptors: list[int] = []  # They are closed with the client.
        self.is_closing = False  # The last flush has begun, and would miss further records.
        self.is_early = settings.ack == "early"
        self.settled_count = 0
        self.threads: set[int] = set()
        self.uses_lock = False
        self._callers: weakref.WeakKeyDictionary[object, Caller] = weakref.WeakKeyDictionary()
        self._caller: Caller | None = None  # libthole has this one and `_tenure`, unless 0.
        self._tenure = 0
        self._last_tag = 0
        self._completions = (_native.Completion * COMPLETIONS_AT_ONCE)()
        self._early = _native.Early(ctypes.sizeof(_native.Early))  # As of the last poll.
        self._health = _native.Health(ctypes.sizeof(_native.Health))
        self._health_s = 0.0  # When it was taken.
        self._is_blocked = False  # A thread waits in libthole, and holds the mutex.
        self._lookup = _native.Lookup()
        self._resolver: threading.Thread | None = None
        self._parts: dict[weakref.ref[Any], tuple[Any, Part]] = {}
        self._dropped: list[weakref.ref[Any]] = []
        self._mutex = threading.RLock()  # A signal handler may call while its thread holds it.
        self._forks = _forks
        self._handle = settings.open()
        self._look_up_hosts()  # From now on thole_reopen() does not block.
        self._handle.after_close = functools.partial(_close_all, self.descriptors)
        self._handle.on_drop = functools.partial(_judge_unclosed, _forks, Caller(), True)
        opened.add(self)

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

    def error(self, result: int, timeout_kind: type[Error] = Error) -> Error:
        kind: type[Error] = timeout_kind if result == -errno.ETIMEDOUT else Error
        return kind(-result, with_python_names(self.call_held(library.thole_error_text)))

    def with_cause(self, text: str, limit: Limit) -> str:
        """Add why appends have no outcome within the limit. A mere look needs no cause."""
        if limit.seconds == 0:
            return text
        cause = self.call(library.thole_explain_wait, round(limit.seconds * 1e9))
        return f"{text}; the cause: {with_python_names(cause)}"

    def is_closed(self) -> bool:
        return not self._handle

    def is_usable(self) -> bool:
        return bool(self._handle) and self._forks == _forks

    def is_inherited(self) -> bool:
        return self._forks != _forks

    def close(self) -> None:
        """It asks for no verdict."""
        if self._forks != _forks:
            self._mutex = threading.RLock()  # Its holder may be a thread of the parent.
        with self._mutex:
            if self._handle:
                self._handle.close()

    def poll(self, wait_ms: int) -> int:
        """Send, receive and store outcomes, within exclusive(). Returns like thole_poll(), but
        the end of an early outcome is an event too, because it makes room."""
        if self._dropped:
            self._close_dropped()
        if self._resolver is not None or wait_ms == 0:
            self._look_up_hosts()
        if wait_ms and time.monotonic() > self._health_s + SNAPSHOT_INTERVAL_S:
            self.health()
        try:
            self._is_blocked = wait_ms > 0
            result: int = self.call_held((blocking if wait_ms else library).thole_poll, wait_ms)
        finally:
            self._is_blocked = False
        if result > 0:
            self.settle()
        if self.is_early:
            early = self._early
            ended_count = early.confirmed + early.failed
            self.call_held(library.thole_get_early, early)
            return result or int(early.confirmed + early.failed > ended_count)
        return result

    def _look_up_hosts(self) -> None:
        """Only a poll that waits does this by itself. A name server may be slow, so a thread asks
        it, and a later poll takes the answer."""
        if self._resolver is None:
            if self.call_held(library.thole_lookup_begin, self._lookup):
                self._resolver = threading.Thread(target=blocking.thole_lookup_run, daemon=True,
                                                  args=(self._lookup,), name="thole-lookup")
                with contextlib.suppress(RuntimeError):  # Without a thread the next lookup follows.
                    self._resolver.start()
        elif not self._resolver.is_alive():
            self.call_held(library.thole_lookup_end, self._lookup)
            self._resolver, self._lookup = None, _native.Lookup()

    # ---- Verdicts ----

    def caller_of(self, owner: object) -> Caller:
        """`owner` is a thread or a task."""
        caller = self._callers.get(owner)
        if caller is None:
            with self.exclusive():
                caller = self._callers.setdefault(owner, Caller())
        return caller

    def notice(self, append: Outcome) -> None:
        """The program gets the failure of this append, or has given up its outcome."""
        failure = append._failure
        try:
            if failure and failure.reason in ("moved", "unconfirmed", "differs"):
                self._handle.has_told = True
            if self._forks == _forks:
                with self.exclusive():
                    if self._handle:
                        library.thole_notice(self._handle, append._tag)
        except BaseException:  # The program gets this exception instead.
            if failure and append._caller:
                append._caller.verdict = Verdict(failure.error())
            raise

    def _judge(self, callers: Sequence[Caller], is_closing: bool = False) -> None:
        """Move their verdicts to the callers. The first one also answers for the others."""
        for caller in callers:
            verdict = find_verdict(self._handle, caller, is_closing)
            if verdict is not None:
                caller.verdict = verdict
                self.call_held(library.thole_release_losses, caller.number, verdict.mark)
            callers[0].verdict = callers[0].verdict or caller.verdict

    def report(self, callers: Sequence[Caller], check: bool) -> int:
        """The end of a flush or a close. No function may run between this one and the program: an
        exception of a signal handler would replace the verdict there."""
        with self.exclusive():
            self._judge(callers)
        verdict = callers[0].verdict
        if verdict is None:
            return 0
        is_lasting = verdict.is_lasting()
        self._handle.has_told |= is_lasting
        callers[0].verdict = callers[-1].verdict = None
        if check or is_lasting:
            raise verdict.error
        return verdict.loss_count

    def report_lock(self, caller: Caller, failure: Error | None) -> None:
        """The end of a lock's block, whose release has waited for all outcomes."""
        try:
            self.report([caller], True)
        except Error as loss:
            if failure is None:
                raise
            raise failure from loss
        if failure is not None:
            raise failure

    def close_for(self, callers: Sequence[Caller], cause: BaseException | None) -> None:
        """Every caller keeps its verdict for its own close(). `cause` is the exception that is
        under way. No verdict may replace it."""
        with self.exclusive():
            self._judge(callers, True)
            for other in set(self._callers.values()).difference(callers):
                self._judge([other], True)
            self.close()
        verdict = callers[0].verdict
        if verdict is None or cause is None or (verdict.is_lasting() and self._handle.has_told):
            return
        if ends_well(cause):
            fail_program(verdict.error)
        elif verdict.kind != _native.LOSS_REPEATS:  # The next run repeats those again.
            with contextlib.suppress(Unnoticed):  # A filter can make it an exception.
                warnings.warn(f"the client was closed during an exception, and records may be lost "
                              f"({verdict.error})", Unnoticed)

    def judge_at_exit(self, is_closing: bool) -> None:
        with self.exclusive():
            _judge_unclosed(_forks, self.caller_of(threading.main_thread()), is_closing,
                            self._handle)

    def count_failed_early(self) -> int:
        return int(self._early.failed)

    def check_early(self, failed_before: int) -> None:
        """reopen() must not pass records that the client has given up while that call waited."""
        if self.count_failed_early() > failed_before:
            verdict = find_verdict(self._handle, Caller(), False)
            if verdict is not None:
                raise verdict.error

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

    def offer(self, append: Outcome, tenure: int, data: Payload, expect: int | None) -> bool:
        """Queue a record or a batch. Returns False if too many appends have no outcome."""
        with self._mutex if self._forks == _forks else self.exclusive():  # It saves a call.
            if self.is_closing:
                raise closed_error()
            tag = append._tag = self._last_tag = self._last_tag + 1
            try:
                self.appends[tag] = append  # Before the call: a signal handler may poll after it.
                caller = append._caller
                if caller is not self._caller or tenure != self._tenure:
                    c_caller, c_tenure = as_tag(caller.number if caller else 0), as_tag(tenure)
                    if self._handle:
                        self._caller, self._tenure = caller, tenure
                        bare_set_caller(self._handle, c_caller, c_tenure)
                other = None
                if expect is None and isinstance(data, bytes):
                    c_size, c_tag = as_size(len(data)), as_tag(tag)
                else:
                    other = self._prepare(data, expect, tag)
                # As in call_held(), no call may follow these checks.
                if not self._handle:
                    raise closed_error()
                if tag != self._last_tag:  # A signal handler has appended, and tags must rise.
                    del self.appends[tag]
                    return self.offer(append, tenure, data, expect)
                result = other() if other else bare_append(self._handle, data, c_size, c_tag)
                if result == 0:
                    return True
                if result != -errno.EAGAIN:
                    self.check(result)
                del self.appends[tag]
                return False
            except BaseException:
                self._tenure = 0
                self.appends.pop(tag, None)
                raise

    def _prepare(self, data: Payload, expect: int | None, tag: int) -> Callable[[], Any]:
        offset = ANY_OFFSET if expect is None else number_of("expect", expect)
        if isinstance(data, bytes):
            return functools.partial(library.thole_append_at, self._handle, data, len(data), offset,
                                     tag)
        return functools.partial(library.thole_append_batch, self._handle, _native.batch(data),
                                 len(data), offset, tag)

    def settle(self) -> None:
        """Store the outcomes that have arrived in their appends, within exclusive()."""
        end = ctypes.c_uint64()
        size, unpack = _native.COMPLETION.size, _native.COMPLETION.unpack_from
        count = COMPLETIONS_AT_ONCE
        while count == COMPLETIONS_AT_ONCE:
            # A signal handler may fill the array again before the copy. All outcomes before `end`
            # are stored then, and it does no harm to store one twice.
            count = self.call_held(library.thole_peek, self._completions, COMPLETIONS_AT_ONCE, end)
            copy, at = ctypes.string_at(self._completions, count * size), 0
            while at < count:
                tag, sequence, offset, detail, outcome, reason = unpack(copy, at * size)
                append = self.appends.get(tag)
                if append is None:  # The later records of a batch, or an interrupted call.
                    at = bisect.bisect(memoryview(copy).cast("Q")[::size // 8], tag, at)
                    continue
                at += 1
                append.sequence = sequence
                if outcome == 0:
                    append._offset = None if offset == NO_OFFSET else offset
                elif outcome == _native.REPLICATED:
                    append._offset, append._is_early = offset, True
                else:
                    append._failure = Cause(OUTCOMES[outcome], REASONS[reason], detail, sequence,
                                            self._remedy(REASONS[reason], detail))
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

    def health(self) -> Health:
        mutex, found = self.exclusive(), self._health  # No further thread waits in libthole.
        if not self._is_blocked:
            with mutex:
                self.call_held(library.thole_get_health, found)
                self._health_s = time.monotonic()
        silent_s = found.silent_ns / 1e9 + time.monotonic() - self._health_s
        return Health(found.leader or None, None if found.silent_ns == _native.NEVER else silent_s,
                      found.queued_bytes, found.retransmissions,
                      None if found.log_end == NO_OFFSET else found.log_end, found.is_cut_off)

    def set_key(self, key: Key) -> None:
        self.call_checked(library.thole_set_key, text_of("key", key))

    def set_first(self, sequence: int) -> None:
        """A program may wait for each outcome, and could then never reach the later repeat that
        proves a trimmed one. So libthole presumes those, and a flush checks the proof."""
        self.call(library.thole_presume_repeats)
        self.call_checked(library.thole_set_first, number_of("sequence", sequence, 2**62))

    def reopen(self) -> None:
        with self.exclusive():
            self.settle()
            self.call_checked(library.thole_reopen)
            self._handle.has_told = False

    def holds_lock(self) -> bool:
        return self.uses_lock and bool(self.call(library.thole_lock_left_ms) >= 0)

    def lease_left(self) -> float:
        return max(0, int(self.call(library.thole_lock_left_ms))) / 1000
