"""The constants, results and exceptions of the interface. This file does not know libthole."""
from __future__ import annotations

import datetime
import errno
from collections.abc import Sequence
from typing import Any, NamedTuple

NO_OFFSET = 2**64 - 1  # The C library's value for an offset that the cluster no longer knows.
START = 2**64 - 1  # Read from the start of the log.
END = 2**64 - 2  # Read from the committed end of the log.
ANY_OFFSET = 2**64 - 1
FORGOTTEN = 1  # A `detail` of the reason `expired`: only this record's outcome has expired.
UNCOMPARED = 2  # A `detail` of Unknown: this repeated record was not compared, so repeat it again.
NODE_ID_MAX = 63
OUTCOMES = ("committed", "refused", "unknown", "replicated")  # The values of Append.outcome.
# Why an append has failed, as in `enum thole_reason` of the C interface.
REASONS = ("none", "timed_out", "condition", "fenced", "expired", "full", "gap", "unsupported",
           "denied", "moved", "unconfirmed", "differs", "withdrawn")
ROLES = ("follower", "candidate", "leader", "learner")  # The values of Node.role.
GROUPS_MAX = 64  # The most Raft groups that a cluster can have.
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)


class _RecordFields(NamedTuple):
    offset: int
    term: int
    session: int
    sequence: int
    data: bytes


class Record(_RecordFields):
    """A committed record. It unpacks into its five fields, without the properties."""

    # The records of one fetch share one __dict__ with these, which saves an allocation for each.
    _first_offset = 0
    _times_ns: Sequence[int] = ()
    _marks = b""

    @property
    def continues(self) -> bool:
        """Whether the next record is in the same batch."""
        return bool(self._marks and self._marks[self.offset - self._first_offset])

    @property
    def time_ns(self) -> int | None:
        """When the leader accepted it, in nanoseconds since 1970. None if it has no time."""
        return self._times_ns[self.offset - self._first_offset] or None if self._times_ns else None

    @property
    def time(self) -> datetime.datetime | None:
        """`time_ns` as a datetime in UTC, rounded down to microseconds."""
        time_ns = self.time_ns
        return None if time_ns is None else EPOCH + datetime.timedelta(microseconds=time_ns // 1000)

    def __setattr__(self, name: str, value: object) -> None:
        raise AttributeError("a record cannot be changed")

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), tuple(self), {"_first_offset": self.offset,
                                         "_times_ns": (self.time_ns or 0,),
                                         "_marks": bytes([self.continues])}


class Bounds(NamedTuple):
    """What a read has found when it began. Each end is the offset after the last record."""

    start: int  # Of the log.
    end: int
    period_start: int  # Of the records from `since` to `until`.
    period_end: int
    may_lack_records: bool  # Trimmed records may have been in the period.


class Session(NamedTuple):
    """The state of a client's session."""

    id: int  # 0: not open yet.
    next: int  # The sequence number of the next append.
    epoch: int  # How often the session was opened.
    stopped: str  # Why it has stopped: one of REASONS.


class Node(NamedTuple):
    """A member of the cluster. Unless it is `reachable`, only `id` and `address` are valid."""

    id: int
    address: str
    reachable: bool
    role: str
    term: int
    commit_index: int
    durable_index: int
    start_offset: int
    end_offset: int
    durable: bool  # It keeps its log on disk, and not only in memory.
    degraded: bool  # Its disk stalls.


class Status(NamedTuple):
    """The result of Client.status()."""

    leader: int | None  # None: no node leads.
    available: bool  # The leader accepts appends.
    nodes: list[Node]


class Health(NamedTuple):
    """The result of Client.health(): what the client has learnt in its calls so far."""

    leader: int | None  # None: the client knows none.
    silent_s: float | None  # The age of the last answer, if any. An idle client asks nothing.
    queued_bytes: int  # Of the records without a final outcome, with their headers.
    retransmissions: int  # Since the client was opened.
    log_end: int | None  # The newest committed end that a read of this client has heard of.
    is_cut_off: bool  # A call has waited for a working leader for about a second or more.


class Error(OSError):
    """A call failed. It has an errno and a text that says what to do."""


class Unavailable(Error):
    """A read or a lock() has timed out, and the client has no working leader. On a quiet log, or
    behind a live holder, the timeout is a plain Error. Both have errno.ETIMEDOUT."""


class InvalidValue(Error, ValueError):
    """An argument is out of range, or the client is closed."""


class InvalidType(Error, TypeError):
    """An argument has a wrong type."""


class WrongLoop(Error, RuntimeError):
    """An AsyncClient belongs to another event loop."""


def closed_error() -> Error:
    return InvalidValue(errno.EBADF, "the client is closed")


class Unnoticed(RuntimeWarning):
    """Something did not go as the program asked, and it has got no exception for that."""


class NotCommitted(Error):
    """An append is not known to be committed. `reason` is one of REASONS. `sequence` is the
    record's number in its session; 0: it got none, or the `timeout` of the call or close() has
    ended the wait before the number was known.

    With the reasons `unconfirmed` and `moved`, earlier records with an early acknowledgement may be
    lost or at other offsets. `detail` is the offset that the first of them had got."""

    def __init__(self, outcome: str, reason: str, detail: int, sequence: int = 0,
                 remedy: str = "") -> None:
        super().__init__(f"{outcome}: {reason}" +
                         (f", {detail}" if 0 < detail < NO_OFFSET else "") +
                         (f"; {remedy}" if remedy else ""))
        self.reason = reason
        self.detail = detail
        self.sequence = sequence
        self._arguments = (outcome, reason, detail, sequence, remedy)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), self._arguments  # A pool of processes pickles exceptions.


class Refused(NotCommitted):
    """The record is not in the log and never will be. With the reason `condition`, `detail` is the
    offset at which the log ended. With `differs`, this repeated record or an earlier one is not
    the stored one, whose offset is `detail`, or NO_OFFSET if it is not known."""


class TooManyNames(Refused):
    """The session's name is new, and the cluster remembers its maximum of names, `detail`. An
    operator must end a session first, with `thole sessions --end NAME`."""


class Unknown(NotCommitted):
    """The record is in the log once or not at all. There was no answer in time or, with the reason
    `expired` and the detail FORGOTTEN, the session no longer knows whether the condition of a
    repeated record held. With the reason `differs`, repeated records are trimmed, and no later
    repeat has matched."""


class Unconfirmed(Unknown):
    """Records that were acknowledged early are not known to be durable at their offsets, from the
    number `sequence` and the offset `detail` on. With the reason `moved` the first of them is at
    another offset."""


class Abandoned(Unknown, InvalidValue):
    """The client was closed before the outcome of the append came."""

    def __init__(self, *_: object) -> None:
        super().__init__("unknown", "none", 0)
        self.errno, self.strerror = errno.EBADF, "unknown: the client is closed"
