"""Converts the times that callers give to those of libthole."""
from __future__ import annotations

import datetime
import time
from typing import Optional, Union

from . import _native
from ._values import EPOCH

# A datetime without a zone is local time. A timedelta counts back from now. An int is nanoseconds
# since 1970, as from time.time_ns().
Time = Union[datetime.datetime, datetime.date, datetime.timedelta, int]

_MICROSECOND = datetime.timedelta(microseconds=1)
_TIME_NS_MAX = 2**63 - 1
_PLAUSIBLE_NS_MIN = 10**16  # Less is a duration, or a date in a larger unit.
_TAIL_RECORDS = 10
_ALL_RECORDS = 2**64 - 1


def nanoseconds(when: Time) -> int:
    """At least 1, because 0 means no limit to libthole."""
    if isinstance(when, datetime.timedelta):
        count = time.time_ns() - abs(when) // _MICROSECOND * 1000
    elif isinstance(when, datetime.date):
        if not isinstance(when, datetime.datetime):
            when = datetime.datetime.combine(when, datetime.time())
        if not datetime.MINYEAR < when.year < datetime.MAXYEAR:  # astimezone() would overflow.
            return 1 if when.year == datetime.MINYEAR else _TIME_NS_MAX
        count = (when.astimezone(datetime.timezone.utc) - EPOCH) // _MICROSECOND * 1000
    elif not isinstance(when, int):
        raise TypeError("a time is a datetime, a timedelta before now, or nanoseconds as from "
                        f"time.time_ns(), not {type(when).__name__}")
    elif when != 0 and when < _PLAUSIBLE_NS_MIN:
        raise ValueError(f"{when} is too small for nanoseconds since 1970: use time.time_ns(), "
                         "a datetime or a timedelta")
    else:
        count = when
    return max(1, min(count, _TIME_NS_MAX))


def period(since: Optional[Time], until: Optional[Time]) -> _native.Period:
    since_ns = 0 if since is None else nanoseconds(since)
    until_ns = 0 if until is None else nanoseconds(until)
    if since_ns > until_ns > 0:
        raise ValueError("`since` is later than `until`")
    return _native.Period(since_ns, until_ns)


def tail_length(last: Optional[int], since: Optional[Time]) -> int:
    """How many records before the end a tail begins at most."""
    if last is not None:
        return last
    return _TAIL_RECORDS if since is None else _ALL_RECORDS
