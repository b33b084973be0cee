"""How the calls of a Client wait.

A single thread waits in libthole, which has the lowest latency. With several threads, or under
gevent, no call holds the mutex while it waits. One of them watches the socket. The others sleep
until it wakes them, so their records share requests.
"""
from __future__ import annotations

import atexit
import collections
import contextlib
import ctypes
import errno
import math
import os
import select
import sys
import threading
import time
import types
from collections.abc import Callable

from . import _native
from ._arguments import Limit
from ._connection import Connection, opened
from ._native import library
from ._requests import GIVE_UP_S, Request
from ._values import Error

# The longest sleep. A signal that arrives just before a C function waits does not interrupt it, and
# an exception may keep a thread from waking its successor.
WAIT_MS = 100

# submit() polls at most this often, so that a burst shares its requests and its polls.
SEND_INTERVAL_S = 0.005
# Enough to find the leader and to open a session, also with a slow disk or a distant cluster.
SEND_WAIT_S = 0.25
# While earlier appends have no outcome, as in an outage, waits take 1/SEND_WAIT_PARTS of the time.
SEND_WAIT_PARTS = 10
SEND_LOOK_MS = 1  # Another thread may take the frame that such a wait is for.

Check = Callable[[], object]

_libc = ctypes.PyDLL(None)  # os.write() would release the GIL while the mutex is held.


def yield_to_greenlets() -> None:
    """Call it before an error that needs no wait, or a greenlet that retries stops all others."""
    if not isinstance(time.sleep, types.BuiltinFunctionType):
        time.sleep(0)


@atexit.register
def _flush_at_exit() -> None:
    """A program that never closes a client must not end with success after it has lost records.
    The client stays open, because a later exit handler may use it."""
    limit = Limit(GIVE_UP_S if hasattr(sys, "last_value") else None)  # After a traceback.
    for connection in filter(Connection.is_usable, list(opened)):
        is_flushed = False
        try:
            with contextlib.suppress(Error):  # The verdict counts what is still pending.
                is_flushed = not Waiting(connection, False).flush(limit, _native.SKIP_CANCELLED)
        except KeyboardInterrupt:
            limit = Limit(0)
        finally:  # A daemon thread may have appended since the flush began.
            connection.judge_at_exit(is_closing=not is_flushed)


class Waiting:
    def __init__(self, connection: Connection, may_block: bool = True) -> None:
        self.connection = connection
        self.may_block = may_block  # In libthole, where a name server can delay a wait.
        self.signal_count = 0  # Waits in libthole that a signal has ended.
        self._sleepers: dict[threading.Lock, Check | None] = {}
        # Sleepers with a result. Each wakes the next, because all at once would fight for the GIL.
        self._due: collections.deque[threading.Lock] = collections.deque()
        self.watched_until_s = 0.0  # Another thread watches the socket at most until then.
        self._bell = -1  # An eventfd that wakes that thread.
        self._has_rung = False
        self.has_loop = False  # The program polls in its own event loop, which must see each event.
        self.send_due_s = -math.inf  # From then on submit() calls send().
        self._send_wait_due_s = 0.0

    def until(self, check: Check, limit: Limit, is_pure: bool = False) -> bool:
        """Poll until check() is true. Returns False if the time has passed. check() runs within
        exclusive(), and if it `is_pure` also in other threads."""
        connection = self.connection
        wait_s = math.inf
        try:
            while True:
                gate = None
                with connection.exclusive():
                    if check():
                        return True
                    if wait_s == 0:
                        return False
                    wait_s = min(limit.left_s(), WAIT_MS / 1000)
                    if wait_s == 0 or (len(connection.threads) == 1 and self.may_block and
                                       isinstance(select.select, types.BuiltinFunctionType)):
                        self.poll(math.ceil(wait_s * 1000))
                        continue
                    if self._due or time.monotonic() < self.watched_until_s:
                        gate = threading.Lock()
                        gate.acquire()
                        self._sleepers[gate] = check if is_pure else None
                        if not self._due:  # Otherwise the last of those sends for all.
                            self._ring()
                    elif self.poll(0) > 0:
                        continue
                    else:
                        self._begin_watch()
                if gate is None:
                    self._watch(wait_s)
                    continue
                gate.acquire(True, wait_s)
                self._sleepers.pop(gate, None)
                self._wake_next()
                if is_pure and check():
                    return True
        except Error:
            yield_to_greenlets()
            raise
        finally:
            if self._sleepers and not self._due:
                self._hand_over()

    def complete(self, request: Request, limit: Limit) -> Error | None:
        """Returns the error for the time limit, if that has passed."""
        with contextlib.closing(request):
            return None if self.until(request.has_ended, limit) else request.timeout_error(limit)

    def flush(self, limit: Limit, option: int = 0) -> Error | None:
        """It only waits."""
        with self.connection.exclusive():
            self.connection.settle()  # An exception may have left outcomes in libthole.
        return self.complete(Request(self.connection, _native.FLUSH, None, value=option), limit)

    def poll(self, wait_ms: int) -> int:
        """Poll once, within exclusive(), and wake the threads that this may concern."""
        result = self.connection.poll(wait_ms)
        self.signal_count += result == -errno.EINTR
        if result > 0 and self._bell >= 0:
            self.notify()
        return result

    def notify(self) -> None:
        """Something has changed. Call it within exclusive()."""
        self._due = collections.deque([gate for gate, check in list(self._sleepers.items())
                                       if check is None or check()])
        self._wake_next()
        self._ring()

    def send_soon(self) -> None:
        """Let the thread that watches the socket, if there is one, send a new record."""
        with self.connection.exclusive():
            self._ring()

    def send(self, limit: Limit) -> None:
        """Send new records for a program that may not call again for a long time.

        After a pause the client needs an answer of the leader first, so the call waits until the
        records have left. Within a stream the next call is near, and one poll is enough."""
        if self.has_loop:
            return
        began_s = time.monotonic()
        descriptor = self._poll_for_unsent()
        follows_pause = began_s >= self.send_due_s + SEND_INTERVAL_S
        may_wait = len(self.connection.appends) == 1 or began_s >= self._send_wait_due_s
        if descriptor is not None and follows_pause and may_wait:
            end_s = began_s + min(SEND_WAIT_S, limit.left_s())
            while descriptor is not None and time.monotonic() < end_s:
                source = select.poll()
                source.register(descriptor, select.POLLIN)
                source.poll(SEND_LOOK_MS)
                descriptor = self._poll_for_unsent()
            self._send_wait_due_s = began_s + SEND_WAIT_PARTS * (time.monotonic() - began_s)
        self.send_due_s = time.monotonic() + SEND_INTERVAL_S

    def _poll_for_unsent(self) -> int | None:
        """Poll once. Returns the client's descriptor if records remain unsent."""
        connection = self.connection
        with connection.exclusive():
            if connection.is_closed():  # By another thread. The Append reports that.
                return None
            self.poll(0)
            if connection.call_held(library.thole_unsent) == 0:
                return None
            return int(connection.call_held(library.thole_fd))

    def _hand_over(self) -> None:
        """This thread stops waiting, so another one must poll for the sleepers."""
        with self.connection.exclusive():
            self._ring()
            if self.watched_until_s == 0:
                self._due.extend(list(self._sleepers)[:1])
                self._wake_next()

    def _wake_next(self) -> None:
        try:
            while self._sleepers.pop(gate := self._due.popleft(), gate) is gate:
                pass
            gate.release()
        except IndexError:
            pass

    def _ring(self) -> None:
        if not self._has_rung and self.watched_until_s != 0 and self.connection.descriptors:
            self._has_rung = True
            _libc.eventfd_write(self._bell, ctypes.c_uint64(1))

    def _begin_watch(self) -> None:
        if self._bell < 0:
            self._bell = _libc.eventfd(0, os.O_CLOEXEC | os.O_NONBLOCK)
            if self._bell < 0:
                raise Error(errno.EMFILE, "no descriptor is left for the threads of the client")
            self.connection.descriptors.append(self._bell)
        if self._has_rung:
            _libc.eventfd_read(self._bell, ctypes.byref(ctypes.c_uint64()))
            self._has_rung = False
        self.watched_until_s = time.monotonic() + 2 * WAIT_MS / 1000

    def _watch(self, wait_s: float) -> None:
        connection = self.connection
        try:
            with connection.exclusive():
                due_ms = connection.call_held(library.thole_timeout_ms)
                sources = select.poll()
                sources.register(connection.call_held(library.thole_fd), select.POLLIN)
                sources.register(self._bell, select.POLLIN)
            sources.poll(wait_s * 1000 if due_ms < 0 else min(due_ms, wait_s * 1000))
        finally:
            self.watched_until_s = 0
