"""The outcome of an append, and the warning if the program never learns of a failure."""
from __future__ import annotations

import itertools
import warnings
import weakref
from typing import Dict, List, NamedTuple, Optional, Sequence, Tuple, Type

from ._values import NotCommitted, Refused, TooManyNames, Unknown, Unnoticed

_numbers = itertools.count()  # The order of all failures.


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

    def __init__(self) -> None:
        self.kept: Dict[int, Cause] = {}  # By number: the program may still look at these.
        self.first_dropped: List[Tuple[int, Cause]] = []  # At most one.
        self.count = 0
        self.was_raised = False


class Tallies:
    """A failure counts for the next flush, and for the next one of the thread or task that has
    submitted the record. Otherwise the flush of one could hide the failure of another."""

    def __init__(self) -> None:
        self._shared = Tally()
        self._own: weakref.WeakKeyDictionary[object, Tally] = weakref.WeakKeyDictionary()

    def of(self, caller: object) -> List[Tally]:
        return [self._shared] + ([] if caller is None else [self._own.setdefault(caller, Tally())])

    def report(self, caller: object, check: bool) -> int:
        """The result of flush()."""
        tallies, self._shared = self.of(caller), Tally()
        if caller is not None:
            self._own.pop(caller, None)
        failures = [failure for tally in tallies
                    for failure in [*tally.kept.copy().items(), *tally.first_dropped]]
        if check and failures:
            for tally in tallies:
                tally.was_raised = True
            raise min(failures)[1].error()
        return max(tally.count for tally in tallies)


class Failure:
    """Only a failed append has this object, so a committed one runs no destructor."""

    _tallies: Sequence[Tally] = ()  # Empty: the program has looked.

    def __init__(self, cause: Cause, tallies: Sequence[Tally]) -> None:
        self.cause = cause
        self._number = next(_numbers)
        self._tallies = tallies
        for tally in tallies:
            tally.kept[self._number] = cause
            tally.count += 1

    def look(self) -> Cause:
        tallies, self._tallies = self._tallies, ()
        for tally in tallies:
            tally.kept.pop(self._number, None)
            tally.count -= 1
        return self.cause

    def __del__(self) -> None:
        for tally in self._tallies:
            tally.first_dropped = [min([(self._number, self.cause), *tally.first_dropped])]
            tally.kept.pop(self._number, None)
        if self._tallies and not any(tally.was_raised for tally in self._tallies):
            warnings.warn(f"an append has failed ({self.cause.error()}), and the program never "
                          "looked at its result", Unnoticed)


class Outcome:
    """Where a connection stores the outcome of an append, or of the first record of a batch."""

    sequence: int = 0  # The record's number in its session; 0: it has none, or no outcome yet.
    _offset: Optional[int] = None
    _failure: Optional[Failure] = None
    _submitter: object = None  # A thread or a task.
    _is_done = False
    _is_early = False
    _is_awaited = True  # False: the program knows that it will get no outcome.

    def done(self) -> bool:
        """Whether the append has its outcome. It does not wait."""
        return self._is_done

    def _fail(self, cause: Cause, tallies: Tallies) -> None:
        if self._failure is None:
            self._failure = Failure(cause, tallies.of(self._submitter))
        if not self._is_awaited:
            self._failure.look()
