"""The outcome of an append, and the warning if the program never learns of a failure."""
from __future__ import annotations

import warnings
from typing import NamedTuple, Optional, Type

from ._values import NotCommitted, Refused, TooManyNames, Unknown, Unnoticed


class Cause(NamedTuple):
    outcome: str
    reason: str
    detail: int
    sequence: int
    remedy: str

    def error(self) -> NotCommitted:
        kind: Type[NotCommitted] = Refused if self.outcome == "refused" else Unknown
        if self.reason == "full" and self.detail > 0:
            kind = TooManyNames
        return kind(*self)


class Tally:
    """The failures between two flushes at which the program has not looked."""

    count = 0
    first: Optional[Cause] = None
    was_raised = False

    def report(self, check: bool) -> int:
        if check and self.count > 0 and self.first is not None:
            self.was_raised = True
            raise self.first.error()
        return self.count


class Failure:
    """Only a failed append has this object, so a committed one runs no destructor."""

    _tally: Optional[Tally] = None  # None: the program has looked.

    def __init__(self, cause: Cause, tally: Tally) -> None:
        self.cause = cause
        self._tally = tally
        if tally.count == 0:
            tally.first = cause
        tally.count += 1

    def look(self) -> Cause:
        tally, self._tally = self._tally, None
        if tally is not None:
            tally.count -= 1
        return self.cause

    def __del__(self) -> None:
        if self._tally is not None and not self._tally.was_raised:
            warnings.warn(f"an append has failed ({self.cause.error()}), and the program never "
                          "looked at its result", Unnoticed)


class Outcome:
    """Where a connection stores the outcome of an append, or of the first record of a batch."""

    sequence = 0
    _offset: Optional[int] = None
    _failure: Optional[Failure] = None
    _is_done = False
    _is_awaited = True  # False: the program knows that it will get no outcome.

    def done(self) -> bool:
        return self._is_done

    def _fail(self, cause: Cause, tally: Tally) -> None:
        if self._failure is None:
            self._failure = Failure(cause, tally)
        if not self._is_awaited:
            self._failure.look()
