"""What has become of a client's early outcomes, and which flush must report their failure."""
from __future__ import annotations

import ctypes
import weakref

from . import _native
from ._values import REASONS, Unconfirmed


class Confirmations:
    """A failure counts for each flush until it is reported and the session is reopened. It also
    counts for the next flush of each thread or task that had early outcomes at that time."""

    def __init__(self) -> None:
        self.counts = _native.Early(ctypes.sizeof(_native.Early))  # As of the last poll.
        self.failed_offset = 0  # Of the record counts.failed_sequence.
        # These are earlier values of counts.failed.
        self._reported = 0
        self._cleared = 0
        self._own: weakref.WeakKeyDictionary[object, int] = weakref.WeakKeyDictionary()

    @property
    def ended_count(self) -> int:
        return int(self.counts.confirmed + self.counts.failed)

    @property
    def unnoticed_count(self) -> int:
        """The records that are neither confirmed nor reported."""
        return int(self.counts.replicated - self.counts.confirmed) - self._reported

    def note_outcome(self, submitter: object) -> None:
        if submitter is not None:
            self._own.setdefault(submitter, self.counts.failed)

    def note_reopen(self) -> None:
        self._cleared = self._reported

    def report(self, caller: object, is_stopped: bool) -> None:
        """The end of a flush."""
        counts = self.counts
        own = counts.failed if caller is None else self._own.pop(caller, counts.failed)
        count = counts.failed - min(own, self._cleared)
        self._reported = counts.failed
        if not is_stopped:
            self._cleared = counts.failed
        if count > 0:
            raise self._error(count)

    def check_wait(self, failed_before: int) -> None:
        """reopen() must not pass records that the client has given up while that call waited."""
        if self.counts.failed > failed_before:
            raise self._error(self.counts.failed - failed_before)

    def _error(self, count: int) -> Unconfirmed:
        counts = self.counts
        return Unconfirmed(
            "unknown", REASONS[counts.reason], self.failed_offset, counts.failed_sequence,
            f"{count} replicated records may be lost or at other offsets, most recently those from "
            f"offset {self.failed_offset} (sequence number {counts.failed_sequence}) on. Look "
            "for them after the last confirmed record, and continue with reopen()")
