"""Checks the arguments of callers. ctypes would truncate a number or a text without a word."""
from __future__ import annotations

import errno
import math
import operator
import os
import time
from collections.abc import Iterable
from typing import Any, SupportsBytes

from ._values import InvalidType, InvalidValue

OFFSET_MAX = 2**63 - 1
UINT64_MAX = 2**64 - 1

Data = bytes | bytearray | memoryview | SupportsBytes


def bytes_of(data: Data) -> bytes:
    """The bytes of a record. Unlike bytes(), this refuses numbers and lists."""
    if isinstance(data, bytes):
        return data
    try:
        return bytes(data if hasattr(data, "__bytes__") else memoryview(data))
    except TypeError:
        remedy = "call its encode()" if isinstance(data, str) else "serialize it first"
        raise InvalidType(errno.EINVAL,
                          f"a record is bytes, not {type(data).__name__}: {remedy}") from None
    except ValueError as error:
        raise InvalidValue(errno.EINVAL, f"the record cannot be read: {error}") from error


def batch_of(records: Iterable[Data]) -> list[bytes]:
    if isinstance(records, (str, bytes, bytearray, memoryview)) or not (
            hasattr(records, "__iter__") or hasattr(records, "__getitem__")):
        raise InvalidType(errno.EINVAL,
                          f"a batch is a list of records, not {type(records).__name__}")
    batch: list[Any] = list(records)
    return batch if set(map(type, batch)) == {bytes} else [bytes_of(record) for record in batch]


def wrong_type(what: str, wanted: str, value: object) -> InvalidType:
    return InvalidType(errno.EINVAL, f"`{what}` is {wanted}, not {type(value).__name__}")


def number_of(what: str, value: int, most: int = OFFSET_MAX, least: int = 0) -> int:
    if isinstance(value, bool) or not hasattr(value, "__index__"):
        raise wrong_type(what, "an int", value)
    number = operator.index(value)
    if not least <= number <= most:
        raise InvalidValue(errno.EINVAL,
                           f"there is no {what} {number}: `{what}` must be {least} to {most}")
    return number


def flag_of(what: str, value: object) -> bool:
    if value not in (True, False, None):
        raise wrong_type(what, "True or False", value)
    return bool(value)


def text_of(what: str, value: Any) -> bytes:
    """A path, or another text that may be given as bytes."""
    try:
        text = os.fsencode(value)
    except (TypeError, UnicodeError):
        raise wrong_type(what, "a valid text", value) from None
    if b"\0" in text:
        raise InvalidValue(errno.EINVAL, f"`{what}` contains a null character (NUL)")
    return text


def utf8_of(what: str, value: str) -> bytes:
    if not isinstance(value, str):
        raise wrong_type(what, "a str", value)
    try:
        return value.encode()
    except UnicodeError as error:
        raise InvalidValue(errno.EINVAL, f"`{what}`: {error}") from None


def name_of(what: str, value: str) -> bytes:
    return text_of(what, utf8_of(what, value))


def seconds_of(what: str, value: float) -> float:
    if isinstance(value, bool) or not hasattr(value, "__float__"):
        raise wrong_type(what, "a number of seconds", value)
    if value != value:
        raise InvalidValue(errno.EINVAL, f"`{what}` is not a number")
    return float(max(-1, min(value, UINT64_MAX)))


def duration_ns(what: str, value: float) -> int:
    seconds = seconds_of(what, value)
    if seconds < 0:
        raise InvalidValue(errno.EINVAL, f"`{what}` is negative: {value}")
    count = math.ceil(seconds * 1e9)
    return count if count < 2**62 else UINT64_MAX


def seconds_or_forever(what: str, value: float | None) -> float:
    """For the timeouts where a negative one means no limit too."""
    seconds = -1 if value is None else seconds_of(what, value)
    return math.inf if seconds < 0 else seconds


class Limit:
    """The remaining time of a timeout in seconds. None means no limit."""

    def __init__(self, timeout: float | None) -> None:
        self.seconds = math.inf if timeout is None else seconds_of("timeout", timeout)
        if self.seconds < 0:
            raise InvalidValue(errno.EINVAL, f"`timeout` is negative: {timeout}")
        self._end_s = time.monotonic() + self.seconds

    def left_s(self) -> float:
        return max(0.0, self._end_s - time.monotonic())

    def whole_ns(self) -> int:
        """At least 1, because 0 means the default to libthole."""
        return max(1, duration_ns("timeout", self.seconds))


NO_LIMIT = Limit(None)
