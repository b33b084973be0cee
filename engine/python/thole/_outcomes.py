"""The outcome of an append, and the verdict of a flush. libthole keeps the losses behind that."""
from __future__ import annotations

import ctypes
import errno
import itertools
import re
import sys
from typing import NamedTuple

from . import _native
from ._native import library
from ._values import OUTCOMES, REASONS, NotCommitted, Refused, TooManyNames, Unconfirmed, Unknown

_numbers = itertools.count(1)


def with_python_names(message: bytes) -> str:
    """Give the remedies in a message of libthole the names of this package."""
    text = message.decode(errors="replace")
    text = re.sub(r"\brange\.(stale|accept_trimmed|linearizable)\b", r"\1=True", text)
    text = text.replace("range.node", "`node`").replace("THOLE_REPEATS_ACCEPT", 'repeats="accept"')
    return re.sub(r"\bthole_(?=\w+\(\))", "", text)


class Cause(NamedTuple):
    outcome: str
    reason: str
    detail: int
    sequence: int
    remedy: str

    def error(self) -> NotCommitted:
        kind: type[NotCommitted] = Refused if self.outcome == "refused" else Unknown
        if self.reason == "full" and self.detail > 0:
            kind = TooManyNames
        return kind(*self)


class Verdict(NamedTuple):
    """Why a flush or a close fails."""

    error: NotCommitted
    loss_count: int = 1
    kind: int = _native.LOSS_APPEND
    mark: int = 0

    def is_lasting(self) -> bool:
        """Whether it is about appends that have succeeded. It then lasts until reopen()."""
        return self.kind in (_native.LOSS_EARLY, _native.LOSS_REPEATS)


class Caller:
    """A thread, greenlet or task."""

    def __init__(self) -> None:
        self.number = next(_numbers)
        # libthole has released it, but the program has not got it yet.
        self.verdict: Verdict | None = None

    def loss_count(self) -> int:
        return 0 if self.verdict is None else self.verdict.loss_count


def find_verdict(handle: _native.Handle, caller: Caller, is_closing: bool) -> Verdict | None:
    """It changes no loss."""
    loss = _native.Loss(ctypes.sizeof(_native.Loss), caller.number)
    if not handle or library.thole_get_losses(handle, loss, is_closing) != -errno.EIO:
        return None
    text = with_python_names(library.thole_error_text(handle) if handle else b"")
    if loss.kind == _native.LOSS_APPEND and loss.count > 1:
        rest = ", some of which may be in the log" if loss.has_unknown else ""
        text += f" (the first of {loss.count} failed appends{rest})"
    cause = Cause(OUTCOMES[loss.outcome], REASONS[loss.reason], loss.detail, loss.sequence, text)
    return Verdict(Unconfirmed(*cause) if loss.kind == _native.LOSS_EARLY else cause.error(),
                   loss.count, loss.kind, loss.mark)


def ends_well(cause: BaseException | None) -> bool:
    """Whether the program can exit with 0 after this exception, without having caught it.
    asyncio.run() answers sys.exit() by cancelling its tasks."""
    while cause is not None and not isinstance(cause, (SystemExit, GeneratorExit, Exception)):
        cause = cause.__context__
    return isinstance(cause, GeneratorExit) or (isinstance(cause, SystemExit) and not cause.code)


def fail_program(error: NotCommitted) -> None:
    """For a loss that no call can raise. Python ignores the exceptions of exit handlers and
    destructors, so the C library sets the exit code after Python's own cleanup."""
    libc = ctypes.CDLL(None)
    libc["__cxa_atexit"](libc["_exit"], ctypes.c_void_p(1), None)
    print(f"thole.{type(error).__name__}: {error}. The program will exit with 1, because no "
          "flush() or close() has reported that", file=sys.stderr)


class Outcome:
    """Where a connection stores the outcome of an append, or of the first record of a batch."""

    sequence: int = 0  # The record's number in its session; 0: it has none, or no outcome yet.
    _tag = 0
    _offset: int | None = None
    _failure: Cause | None = None
    _caller: Caller | None = None  # None: its failure is never a loss.
    _is_done = False
    _is_early = False

    def done(self) -> bool:
        """Whether the append has its outcome. It does not wait."""
        return self._is_done
