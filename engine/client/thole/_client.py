"""The client whose calls wait in the calling thread."""
from __future__ import annotations

import collections
import errno
import threading
from types import TracebackType
from typing import Iterable, Optional, Type, Union

from . import _native, _requests
from ._connection import (SHARED_WAIT_MS, WAIT_MS, Append, ConfigPath, Connection, GroupOfKey, Key,
                          Settings)
from ._native import library
from ._reads import Batches, Reader, Records
from ._requests import SESSION_WAIT_S, Limit
from ._times import Time, nanoseconds, period, tail_length
from ._values import (END, GROUPS_MAX, START, Data, Error, Session, Status, batch_of, bytes_of,
                      name_of, node_of)


def version() -> str:
    """The version of libthole."""
    return str(library.thole_version().decode())


def group_of_key(key: Union[str, bytes], group_count: int) -> int:
    """The group of a key among `group_count` groups. Text counts as its bytes in UTF-8."""
    if not 1 <= group_count <= GROUPS_MAX:
        raise ValueError(f"group_count is {group_count}, but must be 1 to {GROUPS_MAX}")
    data = key.encode() if isinstance(key, str) else memoryview(key).tobytes()
    return GroupOfKey(library.thole_group_of_key(data, len(data), group_count))


class Lock:
    """A lock that Client.lock() has acquired. The end of a `with` block releases it."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self.token = client.session.epoch  # It grows with each holder.

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], value: Optional[BaseException],
                 traceback: Optional[TracebackType]) -> None:
        try:
            self._client.unlock()
        except Error:
            if value is None:  # Otherwise the caller gets the exception that ended the block.
                raise


class Client:
    """A client of a cluster. Give either the path of its configuration, or its id as `cluster` and
    its `addresses`, "IP:PORT,IP:PORT,...". `group` chooses one of several Raft groups. `key` is a
    line of `thole key new`, and replaces the key file of THOLE_KEYS or of the configuration.
    `net` chooses the network port in place of THOLE_NET, for example "memif:/run/thole/link".

    With a `group` from group_of_key(), all calls fail if the cluster has another number of groups
    than the file, or than `group_count` if that is given."""

    def __init__(self, config: Optional[ConfigPath] = None, *, addresses: Optional[str] = None,
                 cluster: int = 0, session: Optional[str] = None, memory_bytes: int = 0,
                 timeout: float = 0.0, records_max: int = 0, group: int = 0,
                 key: Optional[Key] = None, net: Optional[str] = None,
                 group_count: int = 0) -> None:
        self._connection = Connection(Settings(
            config, addresses, cluster, session, memory_bytes, timeout, records_max, group, key,
            net, group_count))
        self._reader = Reader(self._connection)
        self._locker: Optional[threading.Thread] = None  # From lock() to unlock().

    def __enter__(self) -> Client:
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], value: Optional[BaseException],
                 traceback: Optional[TracebackType]) -> None:
        self.close()

    def close(self) -> None:
        """Close the client at once. Appends without an outcome stay unknown."""
        self._connection.close()

    def _open_read(self) -> Optional[Batches]:
        """The read that returned the last record, if the caller still has its iterator."""
        latest = self._reader.latest
        return None if latest is None else latest()

    def poll(self, timeout: Optional[float] = None) -> bool:
        """Send and receive, and wait for an event, at most `timeout` seconds. Returns True if there
        was one: an outcome, a record or the end of the current read, or the loss of the lock."""
        connection = self._connection
        limit = Limit(timeout)
        while True:
            with connection.exclusive():
                left_ms = limit.left_ms()
                most_ms = SHARED_WAIT_MS if connection.is_shared() else WAIT_MS
                wait_ms = most_ms if left_ms < 0 else min(left_ms, most_ms)
                read = self._open_read()
                if read is not None and read.waits():
                    result = read.fetch(wait_ms)
                    came = connection.settle() > 0 or result not in (-errno.EAGAIN, -errno.EINTR)
                    waits = True
                else:
                    result = connection.poll(wait_ms)
                    came = result > 0 or read is not None and read.has_records()
                    waits = (connection.call_held(library.thole_pending) > 0 or
                             connection.call_held(library.thole_lock_left_ms) >= 0)
            if came or result == -errno.EINTR:
                return came
            if left_ms == connection.held_wait_ms(wait_ms) or not waits:
                return False
            connection.pause()

    def submit(self, data: Data, expect: Optional[int] = None) -> Append:
        """Queue a record and return its Append. Waits only if too many appends have no outcome.
        With `expect`, the record is refused unless it gets that offset."""
        record = data if isinstance(data, bytes) else bytes_of(data)
        while True:
            append = self._connection.offer(record, expect)
            if append is not None:
                return append
            self._connection.wait()

    def append(self, data: Data, expect: Optional[int] = None) -> Optional[int]:
        """Append a record, wait until it is committed, and return its offset."""
        return self.submit(data, expect).result()

    def submit_batch(self, records: Iterable[Data], expect: Optional[int] = None) -> Append:
        """Like submit(), for records that are committed together at adjacent offsets, or not at
        all. Raises Error with errno.EMSGSIZE if they exceed the limits of a batch."""
        batch = batch_of(records)
        while (append := self._connection.offer(batch, expect)) is None:
            self._connection.wait()
        return append

    def append_batch(self, records: Iterable[Data], expect: Optional[int] = None) -> Optional[int]:
        """Append a batch, wait until it is committed, and return the offset of its first record."""
        return self.submit_batch(records, expect).result()

    @property
    def pending(self) -> int:
        """The number of appends without an outcome."""
        connection = self._connection
        if not connection.is_open():
            return len(connection.appends)
        with connection.exclusive():
            connection.settle()
            return int(connection.call_held(library.thole_pending))

    def flush(self) -> None:
        """Wait until every append has an outcome, except those that other threads begin later."""
        with self._connection.exclusive():
            last = next(reversed(self._connection.appends.values()), None)
        while self.pending > 0 and not (self._connection.is_shared() and last and last.done()):
            self._connection.wait()

    def connect(self, timeout: float = SESSION_WAIT_S) -> Session:
        """Open the session now, and return it. It has used `next` - 1 sequence numbers so far."""
        return _requests.connect(self._connection, timeout)

    @property
    def session(self) -> Session:
        return self._connection.session()

    def set_key(self, key: Key) -> None:
        """Use this line of `thole key new` from now on."""
        self._connection.set_key(key)

    def set_first(self, sequence: int) -> None:
        """Give the next append this number, to repeat records whose outcome is unknown."""
        self._connection.call_checked(library.thole_set_first, sequence)

    def reopen(self) -> None:
        """Continue after the session has stopped."""
        self._connection.reopen()

    def lock(self, name: str, *, lease: float = 0.0, wait: Optional[float] = None) -> Lock:
        """Wait for a lock. From now on the client appends only while it holds one, and otherwise
        raises Error with errno.ENOLCK. Calls that wait, and poll(), renew the `lease` (seconds; 0:
        the default). Locks do not nest, and threads that contend need a client each. thole.h has
        the details.

        Raises Error with errno.EAGAIN if a holder is alive after `wait` seconds. After an exception
        of a signal handler the client still contends: call lock() again, or unlock()."""
        with self._connection.exclusive():
            locker = self._locker
            if locker not in (None, threading.current_thread()):
                raise Error(errno.EBUSY, "another thread has called lock() on this client, and "
                            "not yet unlock(): give each contender its own client")
            self._locker = threading.current_thread()
        limit = Limit(wait)
        try:
            while (result := self._connection.contend(name, lease, WAIT_MS)) != 0:
                if result == -errno.EAGAIN and limit.left_ms() == 0:
                    self.unlock()
                    raise Error(errno.EAGAIN, f"another client holds lock `{name}`")
                self._connection.pause()
        except Error:
            self._locker = locker
            raise
        return Lock(self)

    def lease_left(self) -> float:
        """The rest of the lease in seconds; 0: the client holds no lock."""
        return self._connection.lease_left()

    def unlock(self) -> None:
        """Wait until every append has an outcome, and release the lock. Raises Error with
        errno.ENOLCK if the lock was lost before."""
        self.flush()
        with self._connection.exclusive():
            self._locker = None
            self._connection.call_checked(library.thole_unlock)

    def read(self, start: int = START, count: int = 0, *, last: int = 0, follow: bool = False,
             linearizable: bool = False, node: int = 0, since: Optional[Time] = None,
             until: Optional[Time] = None) -> Records:
        """Returns an iterator of committed records, in order, each once. It starts at `start`, or
        `last` records before that, and ends after `count` records or at the committed end. With
        `follow` it waits there for further records.

        Only records from the time `since` on and before `until` count. A time is a datetime, a
        timedelta before now, or nanoseconds as from time.time_ns().

        Raises Error with errno.ERANGE if the log does not have the offset, and with errno.ESTALE if
        the nodes serve another log than the one that this client has read before: read the new one
        from START."""
        return Records(collections.deque.popleft, Batches(self._reader, _native.Read(
            from_=start, last=last, count=count, follow=follow, linearizable=linearizable,
            node=node_of(node)), period(since, until)))

    def tail(self, last: Optional[int] = None, *, count: int = 0, linearizable: bool = False,
             node: int = 0, since: Optional[Time] = None,
             until: Optional[Time] = None) -> Records:
        """The last records, and then all new ones. `last` is 10, or unlimited with `since`."""
        return self.read(END, count, last=tail_length(last, since), follow=True,
                         linearizable=linearizable, node=node, since=since, until=until)

    def offset_at(self, when: Time) -> int:
        """The offset of the first record with at least this time, or else the end of the log."""
        return _requests.offset_at(self._connection, nanoseconds(when))

    def set_position(self, name: str, offset: int) -> None:
        """Store in the cluster that the reader `name` needs the records from `offset` on. A
        position only rises. thole.h has the details."""
        self._connection.call_checked(library.thole_set_position, name_of(name), offset)

    def position(self, name: str) -> Optional[int]:
        """The stored position of the reader `name`, or None."""
        return _requests.position(self._connection, name)

    def status(self, timeout: float = 1.0) -> Status:
        """The status of every member. Waits at most `timeout` seconds for their answers."""
        return _requests.status(self._connection, timeout)

    def fileno(self) -> int:
        """For select() and event loops: call poll(0) when this descriptor is readable or wait_s()
        has passed."""
        return int(self._connection.call(library.thole_fd))

    def wait_s(self) -> Optional[float]:
        """Seconds after which to call poll() even if nothing arrives; None: never."""
        wait_ms: int = self._connection.call(library.thole_timeout_ms)
        read = self._open_read()
        if read is not None and read.waits():
            wait_ms = WAIT_MS if wait_ms < 0 else min(wait_ms, WAIT_MS)
        return None if wait_ms < 0 else wait_ms / 1000
