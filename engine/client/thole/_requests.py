"""Requests for which libthole always waits. They hold the connection until they have an answer."""
from __future__ import annotations

import ctypes
import errno
import time
from typing import Optional

from . import _native
from ._connection import Connection
from ._native import library
from ._values import ROLES, Error, Node, Session, Status, name_of

SESSION_WAIT_S = 30


class Limit:
    """The remaining time of a timeout in seconds. None and negative values mean no limit."""

    def __init__(self, timeout: Optional[float]) -> None:
        self._whole_ms = -1 if timeout is None else int(timeout * 1000)
        self._end_s = time.monotonic() + self._whole_ms / 1000

    def left_ms(self) -> int:
        if self._whole_ms <= 0:
            return self._whole_ms
        return max(0, round((self._end_s - time.monotonic()) * 1000))


def connect(connection: Connection, timeout: float) -> Session:
    limit = Limit(timeout)
    with connection.exclusive():
        result = -errno.EINTR
        while result == -errno.EINTR:  # A signal handler has run without an exception.
            result = connection.call_held(library.thole_connect, limit.left_ms())
        connection.check(result)
        return connection.session()


def offset_at(connection: Connection, time_ns: int) -> int:
    offset = ctypes.c_uint64()
    connection.call_checked(library.thole_offset_at, time_ns, ctypes.byref(offset))
    return offset.value


def position(connection: Connection, name: str) -> Optional[int]:
    offset = ctypes.c_uint64()
    try:
        connection.call_checked(library.thole_get_position, name_of(name), ctypes.byref(offset))
    except Error as error:
        if error.errno == errno.ENOENT:
            return None
        raise
    return offset.value


def status(connection: Connection, timeout: float) -> Status:
    found = _native.Status()
    limit = Limit(timeout)
    while connection.call(library.thole_status, ctypes.byref(found), limit.left_ms()) != 0:
        pass  # A signal handler has run without an exception.
    nodes = [Node(node.id, node.address.decode(), node.reachable, ROLES[node.role], node.term,
                  node.commit_index, node.durable_index, node.start_offset, node.end_offset,
                  node.durable, node.degraded) for node in found.nodes[:found.node_count]]
    return Status(found.leader or None, found.available, nodes)
