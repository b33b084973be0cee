"""Converts the times that callers give to those of libthole."""
from __future__ import annotations

import ctypes
import datetime
import errno
import time

from . import _native
from ._arguments import name_of
from ._values import InvalidType, InvalidValue

# A datetime without a zone is local time. A timedelta counts back from now. An int is nanoseconds
# since 1970, as from time.time_ns(). A text means the same as for `thole read --since`.
Time = datetime.datetime | datetime.date | datetime.timedelta | int | str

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
        if not datetime.MINYEAR < when.year < datetime.MAXYEAR:  # timestamp() would overflow.
            return 1 if when.year == datetime.MINYEAR else _TIME_NS_MAX
        count = round(when.replace(microsecond=0).timestamp()) * 10**9 + when.microsecond * 1000
    elif isinstance(when, str):
        parsed, error = ctypes.c_uint64(), _native.Error()
        if _native.library.thole_parse_time(name_of("time", when), parsed, error) != 0:
            raise InvalidValue(error.code, error.text.decode(errors="replace"))
        count = parsed.value
    elif isinstance(when, bool) or not isinstance(when, int):
        raise InvalidType(errno.EINVAL, "a time is a datetime, a timedelta before now, a text, or "
                          f"nanoseconds as from time.time_ns(), not {type(when).__name__}")
    elif when != 0 and when < _PLAUSIBLE_NS_MIN:
        raise InvalidValue(errno.EINVAL, f"{when} is too small for nanoseconds since 1970: use "
                           "time.time_ns(), a datetime or a timedelta")
    else:
        count = when
    return max(1, min(count, _TIME_NS_MAX))


def tail_length(last: int | None, since: Time | None) -> int:
    """How many records before the end a tail begins at most."""
    if last is not None:
        return last
    return _TAIL_RECORDS if since is None else _ALL_RECORDS
