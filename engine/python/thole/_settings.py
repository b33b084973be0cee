"""The arguments with which a client opens."""
from __future__ import annotations

import ctypes
import errno
import os
from typing import Any, NamedTuple

from . import _native
from ._arguments import UINT64_MAX, duration_ns, name_of, number_of, text_of
from ._values import GROUPS_MAX, Error, InvalidValue

ConfigPath = str | bytes | os.PathLike[str]
Key = str | bytes  # A line of `thole key new`.
ACKS = ("durable", "early")
REPEATS = ("check_recovered", "check", "accept")


class GroupOfKey(int):
    """A result of group_of_key(). A client that gets it checks the number of groups in its file."""


class _Hidden(bytes):
    def __repr__(self) -> str:
        return "<key>"

    __str__ = __repr__


def hidden(key: Any) -> Any:
    """Overwrite the argument with the result at once, because a traceback can show variables."""
    key = key.encode(errors="replace") if isinstance(key, str) else key
    return _Hidden(key) if isinstance(key, (bytes, bytearray)) else key


class Settings(NamedTuple):
    """The arguments of Client()."""

    config: ConfigPath | None
    addresses: str | None
    cluster: int
    session: str | None
    memory_bytes: int
    timeout: float
    records_max: int
    group: int
    key: Key | None
    net: str | None
    group_count: int
    ack: str
    repeats: str
    touch_memory: bool

    def open(self) -> _native.Handle:
        if self.ack not in ACKS:
            raise InvalidValue(errno.EINVAL, f"`ack` is {self.ack!r}: give 'durable' or 'early'")
        if self.repeats not in REPEATS:
            raise InvalidValue(errno.EINVAL, f"`repeats` is {self.repeats!r}: give 'check' or "
                               "'accept'")
        checks_file = isinstance(self.group, GroupOfKey) and self.config is not None
        settings = _native.Settings(
            size=ctypes.sizeof(_native.Settings),
            config_path=None if self.config is None else text_of("config", self.config),
            addresses=None if self.addresses is None else name_of("addresses", self.addresses),
            cluster=number_of("cluster", self.cluster, UINT64_MAX),
            session=None if self.session is None else name_of("session", self.session),
            memory_bytes=number_of("memory_bytes", self.memory_bytes),
            timeout_ns=duration_ns("timeout", self.timeout),
            records_max=number_of("records_max", self.records_max, 2**32 - 1),
            group=number_of("group", self.group, GROUPS_MAX - 1),
            key=None if self.key is None else text_of("key", self.key),
            net=None if self.net is None else text_of("net", self.net),
            ack=ACKS.index(self.ack),
            repeats=REPEATS.index(self.repeats),
            touch_memory=bool(self.touch_memory),
            group_count=(number_of("group_count", self.group_count, GROUPS_MAX) or
                         (_native.GROUPS_OF_FILE if checks_file else 0)))
        error = _native.Error()
        handle: _native.Handle = _native.blocking.thole_client_open(settings, error)
        if not handle:
            raise Error(error.code, error.text.decode(errors="replace"))
        return handle
