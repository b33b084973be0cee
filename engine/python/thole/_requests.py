"""The requests of libthole, for both kinds of client. Nothing here waits."""
from __future__ import annotations

import ctypes
import errno
import warnings

from . import _native
from ._arguments import Limit, flag_of, name_of
from ._connection import Connection
from ._native import library
from ._values import ROLES, Error, InvalidValue, Node, Status, Unavailable, Unnoticed

SESSION_WAIT_S = 30
# During an exception a close waits this long for outcomes, and a lock's block for the release.
GIVE_UP_S = 0.5


def trim_verb(force: bool, up_to_readers: bool) -> int:
    force, up_to_readers = flag_of("force", force), flag_of("up_to_readers", up_to_readers)
    if force and up_to_readers:
        raise InvalidValue(errno.EINVAL, "`force` passes the readers, and `up_to_readers` stops at "
                           "them: give only one")
    if up_to_readers:
        return _native.TRIM_UP_TO_READERS
    return _native.FORCE_TRIM if force else _native.TRIM


class Request:
    """Call has_ended() until it is true, and then close(), which otherwise cancels the request."""

    def __init__(self, connection: Connection, verb: int, timeout: float | None, name: str = "",
                 value: int = 0) -> None:
        self.has_found = True  # False: there is no position or session of this name.
        self._connection = connection
        self._query = _native.Query(ctypes.sizeof(_native.Query), name_of("name", name), value,
                                    0 if timeout is None else Limit(timeout).whole_ns(), verb)
        self._answer = _native.Answer(ctypes.sizeof(_native.Answer))
        self._part = _native.Part()
        self._addresses: dict[int, str] = {}  # Of the nodes of a status.

    def has_ended(self) -> bool:
        """The first call begins the request. Raises its error. Call it within exclusive()."""
        connection = self._connection
        if not self._part:
            connection.adopt(self, library.thole_request_close, self._part)
            connection.call_checked(library.thole_request_begin, self._query, self._part)
        result = connection.call_part(library.thole_request_wait, self._part, self._answer,
                                      _native.NO_POLL)
        self.has_found = result != -errno.ENOENT
        if self.has_found and result != -errno.EINPROGRESS:
            if result < 0:
                raise connection.error(result,
                                       Unavailable if self._query.verb == _native.LOCK else Error)
            if self._query.verb == _native.GET_STATUS:
                found = self._answer.status
                self._addresses = {node.id: self._address_of(node.id)
                                   for node in found.nodes[:found.node_count]}
        return result != -errno.EINPROGRESS

    def timeout_error(self, limit: Limit) -> Error:
        """For a flush or a lock. Call it before close(), which ends the wait for a leader."""
        if self._query.verb == _native.FLUSH:
            return Error(errno.ETIMEDOUT, self._connection.with_cause(
                f"some records are not known to be stored after {limit.seconds:g} s", limit))
        text = f"lock {self._query.name.decode()!r} was not acquired within {limit.seconds:g} s"
        if self._connection.health().is_cut_off:
            return Unavailable(errno.ETIMEDOUT, self._connection.with_cause(text, limit))
        return Error(errno.ETIMEDOUT, text)

    def _address_of(self, node_id: int) -> str:
        text = ctypes.create_string_buffer(_native.NODE_ADDRESS_BYTES)
        self._connection.call_checked(library.thole_node_address, node_id, text)
        return text.value.decode()

    def close(self) -> None:
        with self._connection.exclusive():
            self._connection.close_part(library.thole_request_close, self._part)

    @property
    def value(self) -> int:
        return int(self._answer.value)

    def position(self) -> int:
        """The stored position. Warns if it is not the requested one."""
        if self.value != self._query.value:
            remedy = ("rewind_position() sets it back" if self.value > self._query.value else
                      "set_position() advances it")
            warnings.warn(f"the position of {self._query.name.decode()!r} has not changed: "
                          f"{remedy}", Unnoticed, stacklevel=3)
        return self.value

    def status(self) -> Status:
        found = self._answer.status
        nodes = [Node(node.id, self._addresses[node.id], node.reachable, ROLES[node.role],
                      node.term, node.commit_index, node.durable_index, node.start_offset,
                      node.end_offset, node.durable, node.degraded)
                 for node in found.nodes[:found.node_count]]
        return Status(found.leader or None, found.available, nodes)
