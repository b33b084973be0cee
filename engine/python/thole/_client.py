"""The client whose calls wait in the calling thread."""
from __future__ import annotations

import collections
import contextlib
import errno
import sys
import threading
from time import monotonic
from types import TracebackType
from collections.abc import Iterable

from . import _native
from ._arguments import (NO_LIMIT, Data, Limit, batch_of, bytes_of, duration_ns, flag_of, number_of,
                         seconds_or_forever, utf8_of)
from ._connection import Connection, Payload
from ._native import library
from ._outcomes import Caller, Cause, Outcome
from ._reader import Reader, period_start, range_of
from ._reads import Latest, Queues, Records
from ._requests import GIVE_UP_S, SESSION_WAIT_S, Request, trim_verb
from ._settings import ConfigPath, GroupOfKey, Key, Settings, hidden
from ._times import Time, nanoseconds, tail_length
from ._values import (END, GROUPS_MAX, Abandoned, Error, Health, InvalidValue, Session,
                      Status, Unknown)
from ._waiting import WAIT_MS, Waiting, yield_to_greenlets


def version() -> str:
    """The version of libthole."""
    return str(library.thole_version().decode())


def group_of_key(key: str | bytes, group_count: int) -> int:
    """The group of a key among `group_count` groups. Text counts as its bytes in UTF-8."""
    group_count = number_of("group_count", group_count, GROUPS_MAX, least=1)
    data = utf8_of("key", key) if isinstance(key, str) else bytes_of(key)
    return GroupOfKey(library.thole_group_of_key(data, len(data), group_count))


class Append(Outcome):
    """An append whose outcome result() waits for. That of a batch describes its first record. A
    failed one fails the next flush, unless the program has looked at its outcome."""

    _waiting: Waiting

    def _wait(self, limit: Limit) -> bool:
        try:
            return self._waiting.until(self.done, limit, is_pure=True)
        except InvalidValue:
            if self._waiting.connection.is_closed():
                raise Abandoned from None
            raise

    def _look(self, failure: Cause) -> Cause:
        self._waiting.connection.notice(self)
        return failure

    def result(self, timeout: float | None = None) -> int | None:
        """Wait for the outcome. Returns the offset, or raises Refused or Unknown. After `timeout`
        seconds it raises Error with errno.ETIMEDOUT, and the append continues."""
        limit = NO_LIMIT if timeout is None else Limit(timeout)
        if not self._is_done and not self._wait(limit):
            raise Error(errno.ETIMEDOUT, self._waiting.connection.with_cause(
                f"the append has no outcome after {timeout} s", limit))
        if self._failure is not None:
            error = self._failure.error()
            self._waiting.connection.notice(self)
            raise error
        return self._offset

    @property
    def outcome(self) -> str | None:
        """One of OUTCOMES; None: not known yet."""
        if not self._is_done:
            return None
        if self._is_early:
            return "replicated"
        return "committed" if self._failure is None else self._look(self._failure).outcome

    @property
    def offset(self) -> int | None:
        """None: the append has not succeeded, or the cluster no longer knows its offset."""
        return self._offset if self.outcome in ("committed", "replicated") else None

    @property
    def reason(self) -> str:
        """One of REASONS. It is "none" unless the append has failed."""
        return "none" if self._failure is None else self._look(self._failure).reason

    @property
    def detail(self) -> int:
        """The `detail` of the exception that result() raises, or 0."""
        return 0 if self._failure is None else self._look(self._failure).detail


class Lock:
    """One tenure of a lock, from Client.lock(). Its appends raise Error with errno.ENOLCK once that
    tenure has ended, even if the client holds the lock again."""

    token: int  # The fencing token, which grows with each holder.

    def __init__(self, client: Client) -> None:
        self._client = client
        self._tenure = client._tenure
        self.token = client.session.epoch

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, kind: type[BaseException] | None, value: BaseException | None,
                 traceback: TracebackType | None) -> None:
        """The end of the block releases the lock. A normal end then raises like flush(). If the
        release has failed too, it raises that error, with the failed append as its `__cause__`."""
        client, failure = self._client, None
        try:
            if self._tenure != client._tenure:
                raise Error(errno.ENOLCK, "this lock has ended, and the client has a later one")
            client.unlock(None if value is None else GIVE_UP_S)
        except Error as error:
            failure = error
        if value is None:  # Otherwise the caller gets the exception that ended the block.
            client._connection.report_lock(client._get_caller(), failure)

    def submit(self, data: Data, expect: int | None = None, *,
               timeout: float | None = None) -> Append:
        """Like Client.submit()."""
        return self._client._submit(self._tenure, bytes_of(data), expect, Limit(timeout), True)

    def append(self, data: Data, expect: int | None = None, *,
               timeout: float | None = None) -> int | None:
        """Like Client.append()."""
        return self._client._append(self._tenure, bytes_of(data), expect, timeout)

    def submit_batch(self, records: Iterable[Data], expect: int | None = None, *,
                     timeout: float | None = None) -> Append:
        """Like Client.submit_batch()."""
        return self._client._submit(self._tenure, batch_of(records), expect, Limit(timeout), True)

    def append_batch(self, records: Iterable[Data], expect: int | None = None, *,
                     timeout: float | None = None) -> int | None:
        """Like Client.append_batch()."""
        return self._client._append(self._tenure, batch_of(records), expect, timeout)


class Client:
    """A client of a cluster. Give either the path of its configuration, or its id as `cluster` and
    its `addresses`, "IP:PORT,IP:PORT,...". `group` chooses one of several Raft groups. `key` is a
    line of a key file, and replaces the file of THOLE_KEYS or of `keys`, or else cluster.keys.
    `net` chooses the network port in place of THOLE_NET, for example "memif:/run/thole/link".

    With a `group` from group_of_key(), all calls fail if the cluster has another number of groups
    than the file, or than `group_count` if that is given.

    With `ack="early"` an append may return once every voter has the record in memory. flush() and
    close() then wait until it is durable, or raise Unconfirmed.

    The client compares the records that set_first() repeats with the log. At a difference the
    session stops before it appends anything, with the reason `differs`. Trimmed repeats count as
    stored if a later repeat matches. Otherwise a later append, flush(), close() or the end of a
    `with` block raises; without any of these the program exits with 1. With `repeats="accept"` the
    client compares nothing. "check" and "check_recovered" name the default.

    A client takes memory when it needs it. With `touch_memory=True` it takes all of `memory_bytes`
    when it opens, which spares the first appends their page faults.

    `session`, `memory_bytes`, `records_max` and `timeout` are as in `struct thole_settings`, and 0
    selects the default. Every `timeout` is in seconds. If a call gets none, only the client's
    limits its wait."""

    def __init__(self, config: ConfigPath | None = None, *, addresses: str | None = None,
                 cluster: int = 0, session: str | None = None, memory_bytes: int = 0,
                 timeout: float = 0.0, records_max: int = 0, group: int = 0,
                 key: Key | None = None, net: str | None = None,
                 group_count: int = 0, ack: str = "durable",
                 repeats: str = "check", touch_memory: bool = False) -> None:
        key = hidden(key)
        self._connection = Connection(Settings(
            config, addresses, cluster, session, memory_bytes, timeout, records_max, group, key,
            net, group_count, ack, repeats, touch_memory))
        self._waiting = Waiting(self._connection)
        self._latest = Latest()
        self._local = threading.local()  # Under gevent each greenlet has its own.
        self._tenure = 1
        self._handled = sys.exc_info()[1]  # The client may begin and end within a handler.
        self._locker: threading.Thread | None = None  # From lock() to unlock().
        self._reopener: threading.Thread | None = None
        self._held_lock = False  # When the program last heard of it.

    def __enter__(self) -> Client:
        return self

    def __exit__(self, kind: type[BaseException] | None, value: BaseException | None,
                 traceback: TracebackType | None) -> None:
        """The end of the block is a close()."""
        self._close(value, NO_LIMIT, True)

    def close(self, timeout: float | None = None, *, check: bool = True) -> int:
        """Refuse further appends, flush, and close the client. Returns or raises like flush().
        Appends that have no outcome after `timeout` seconds count as failed.

        During an exception, as in `finally` or `except`, it waits at most half a second, and warns
        instead of raising. After sys.exit(0) a loss then changes the exit code to 1."""
        cause = sys.exc_info()[1]
        return self._close(None if cause is self._handled else cause, Limit(timeout),
                           flag_of("check", check))

    def _close(self, cause: BaseException | None, limit: Limit, check: bool) -> int:
        connection = self._connection
        if connection.is_inherited():
            connection.close()
            return 0
        callers, self._handled = [self._get_caller()], None
        try:
            connection.is_closing = True
            if cause is not None:
                self._waiting.may_block, limit = False, Limit(min(limit.seconds, GIVE_UP_S))
            with contextlib.suppress(Error):  # The verdict counts what is still pending.
                self._waiting.flush(limit, _native.SKIP_CANCELLED)
        except BaseException as error:
            cause = error
            raise
        finally:
            with connection.exclusive():
                self._waiting.notify()
                connection.close_for(callers, cause)
        return connection.report(callers, check) if cause is None else callers[0].loss_count()

    def _get_caller(self) -> Caller:
        caller = self._local.caller = self._connection.caller_of(threading.current_thread())
        return caller

    def _open_read(self) -> Reader | None:
        """The read that returned the last record, if the caller still has its iterator."""
        reader = None if self._latest.reader is None else self._latest.reader()
        return None if reader is None or reader.is_over else reader

    def poll(self, timeout: float | None = None) -> bool:
        """Send and receive, and wait for an event, at most `timeout` seconds. Returns True if there
        was one: an outcome, a record or the end of the current read, or the loss of the lock."""
        connection, waiting, read = self._connection, self._waiting, self._open_read()
        limit = Limit(seconds_or_forever("timeout", timeout))
        settled_count, signal_count = connection.settled_count, waiting.signal_count

        def has_event() -> bool:
            return (connection.settled_count != settled_count or
                    (self._held_lock and not connection.holds_lock()) or
                    (read is not None and read.has_news(connection)))

        def is_over() -> bool:
            return has_event() or waiting.signal_count != signal_count or not (
                read or self._held_lock or connection.call_held(library.thole_pending))
        with connection.exclusive():
            waiting.poll(0)
        waiting.until(is_over, limit)
        with connection.exclusive():
            came = has_event()
            self._held_lock = connection.holds_lock()
            return came

    # ---- Appends ----

    def _submit(self, tenure: int, data: Payload, expect: int | None, limit: Limit,
                sends: bool) -> Append:
        # A constructor would be slow. An attribute that is added later would cost a dictionary.
        append = Append()
        append._waiting = self._waiting
        append._offset = append._failure = None
        append._is_done = False
        append.sequence = 0
        try:
            append._caller = self._local.caller
        except AttributeError:
            append._caller = self._get_caller()
        try:
            if not self._connection.offer(append, tenure, data, expect):
                self._wait_for_room(append, tenure, data, expect, limit)
        except Error:
            yield_to_greenlets()
            raise
        if sends:  # Otherwise the caller's wait sends it.
            if self._waiting.watched_until_s:
                self._waiting.send_soon()
            elif monotonic() >= self._waiting.send_due_s:
                self._waiting.send(limit)
        return append

    def _wait_for_room(self, append: Append, tenure: int, data: Payload, expect: int | None,
                       limit: Limit) -> None:
        if not self._waiting.until(lambda: self._connection.offer(append, tenure, data, expect),
                                   limit):
            raise Error(errno.ETIMEDOUT, self._connection.with_cause(
                f"nothing was appended: the client had no room within {limit.seconds:g} s", limit))

    def _append(self, tenure: int, data: Payload, expect: int | None,
                timeout: float | None) -> int | None:
        limit = NO_LIMIT if timeout is None else Limit(timeout)
        append = self._submit(tenure, data, expect, limit, False)
        if not append._wait(limit):
            error = Unknown("unknown", "timed_out", 0, 0,
                            self._connection.with_cause("the append continues", limit))
            self._connection.notice(append)
            raise error
        return append.result()

    def submit(self, data: Data, expect: int | None = None, *,
               timeout: float | None = None) -> Append:
        """Send a record and return its Append, without waiting for the outcome. With `expect`, the
        record is refused unless it gets that offset.

        Records that follow within 5 ms stay queued until a later call, so end a burst with poll(0)
        or flush(). The call waits if too many appends have no outcome. After a pause it also waits
        up to 0.25 s, or `timeout`, until the client has a leader and a session."""
        return self._submit(self._tenure, data if isinstance(data, bytes) else bytes_of(data),
                            expect, NO_LIMIT if timeout is None else Limit(timeout), True)

    def append(self, data: Data, expect: int | None = None, *,
               timeout: float | None = None) -> int | None:
        """Append a record, wait for its outcome, and return its offset."""
        return self._append(self._tenure, bytes_of(data), expect, timeout)

    def submit_batch(self, records: Iterable[Data], expect: int | None = None, *,
                     timeout: float | None = None) -> Append:
        """Like submit(), for records that are committed together at adjacent offsets, or not at
        all. Raises Error with errno.EMSGSIZE if they exceed the limits of a batch."""
        return self._submit(self._tenure, batch_of(records), expect, Limit(timeout), True)

    def append_batch(self, records: Iterable[Data], expect: int | None = None, *,
                     timeout: float | None = None) -> int | None:
        """Append a batch, wait for its outcome, and return the offset of its first record."""
        return self._append(self._tenure, batch_of(records), expect, timeout)

    @property
    def pending(self) -> int:
        """The number of appends without an outcome."""
        connection = self._connection
        with connection.exclusive():
            if not connection.is_usable():
                return len(connection.appends)
            connection.settle()
            return int(connection.call_held(library.thole_pending))

    def flush(self, timeout: float | None = None, *, check: bool = True) -> int:
        """Wait until every earlier append has an outcome. Raises the first failure since the last
        flush, unless the program has looked at that outcome. With `check=False` it returns the
        number of these failures instead. The flush of another thread does not hide the failures of
        this thread's records.

        With `ack="early"` it also waits until the records are durable, and raises Unconfirmed
        whatever `check` is. Trimmed repeats without a later match always raise Unknown."""
        check, limit = flag_of("check", check), Limit(timeout)
        if error := self._waiting.flush(limit):
            raise error
        yield_to_greenlets()
        return self._connection.report([self._get_caller()], check)

    # ---- The session ----

    def _ask(self, verb: int, timeout: float | None, name: str = "", value: int = 0) -> Request:
        request = Request(self._connection, verb, timeout, name, value)
        self._waiting.complete(request, NO_LIMIT)
        return request

    def connect(self, timeout: float | None = SESSION_WAIT_S) -> Session:
        """Open the session now, and return it. It has used `next` - 1 sequence numbers so far.
        With the timeout 0 the client goes on opening it during later calls."""
        seconds = seconds_or_forever("timeout", timeout)
        if seconds == 0:
            self._connection.call_checked(library.thole_connect, 0)
        else:
            self._ask(_native.CONNECT, seconds)
        return self.session

    @property
    def session(self) -> Session:
        """The client's view of its session."""
        return self._connection.session()

    def set_key(self, key: Key) -> None:
        """Use this line of `thole key new` from now on."""
        key = hidden(key)
        self._connection.set_key(key)

    def set_first(self, sequence: int) -> None:
        """Give the next append this number, to repeat records: see `repeats` of Client."""
        self._connection.set_first(sequence)

    def reopen(self) -> None:
        """Continue after the session has stopped. Each thread whose append has failed may call
        this: nothing changes if another one has continued already.

        It first waits until early records are durable, and raises Unconfirmed if they fail during
        that wait. A second call then continues."""
        connection = self._connection
        failed_before = connection.count_failed_early()
        if connection.is_early:
            self._waiting.flush(NO_LIMIT)
        with connection.exclusive():
            connection.check_early(failed_before)
            is_in_use = (self._reopener not in (None, threading.current_thread()) or
                         (len(connection.threads) > 1 and self.pending > 0))
            if not is_in_use or connection.uses_lock or self.session.stopped != "none":
                connection.reopen()
                self._reopener = threading.current_thread()

    def end_session(self, name: str, timeout: float | None = None) -> bool:
        """End a named session: its writer stops, and its numbers begin at 1 again. Returns whether
        there was one."""
        return self._ask(_native.END_SESSION, timeout, name).has_found

    # ---- Locks ----

    def lock(self, name: str, *, lease: float = 0.0, wait: float | None = None,
             timeout: float | None = None) -> Lock:
        """Wait for a lock. From now on the client appends only while it holds one, and otherwise
        raises Error with errno.ENOLCK. Calls that wait, and poll(), renew the `lease` (seconds; 0:
        the default). Locks do not nest, and threads that contend need a client each. thole.h has
        the details.

        Raises Error with errno.EAGAIN if a holder is alive after `wait` seconds, and with
        errno.ETIMEDOUT after `timeout` seconds. That is an Unavailable if the client has no working
        leader. After any exception the client no longer contends."""
        limit = Limit(timeout)
        request = Request(self._connection, _native.LOCK, seconds_or_forever("wait", wait), name,
                          duration_ns("lease", lease))
        with self._connection.exclusive():
            locker = self._locker
            if locker not in (None, threading.current_thread()):
                raise Error(errno.EBUSY, "another thread has called lock() on this client, and "
                            "not yet unlock(): give each contender its own client")
            self._locker = threading.current_thread()
        try:
            if error := self._waiting.complete(request, limit):
                with contextlib.suppress(Error):  # The cluster may have granted it just now.
                    self._ask(_native.UNLOCK, GIVE_UP_S)
                raise error
        except BaseException:
            self._locker = locker
            raise
        self._connection.uses_lock = self._held_lock = True
        self._tenure = self._connection.call(library.thole_tenure)
        return Lock(self)

    def lease_left(self) -> float:
        """The rest of the lease in seconds; 0: the client holds no lock."""
        return self._connection.lease_left()

    def unlock(self, timeout: float | None = None) -> None:
        """Wait until every append has an outcome, and release the lock. Raises Error with
        errno.ENOLCK if the lock was lost before."""
        try:
            self._ask(_native.UNLOCK, timeout)
        finally:
            self._locker, self._held_lock = None, False

    # ---- Reads ----

    def read(self, start: int | None = None, count: int = 0, *, last: int = 0,
             follow: bool = False, node: int = 0, since: Time | None = None,
             until: Time | None = None, timeout: float | None = None, previous: int = 0,
             stale: bool = False, accept_trimmed: bool = False,
             linearizable: bool | None = None) -> Records:
        """Returns an iterator of committed records, in order, each once. It starts at `start`, or
        `last` records before that. The default is START, or END with `last`. It ends after `count`
        records or at the committed end. With `follow` it waits there for further records. The read
        begins with the first next() or bounds() of the iterator. `timeout` limits each wait. Its
        error is an Unavailable if the client has no working leader.

        The read has every record that was acknowledged before it began; `linearizable` only names
        that default. With `stale` it has what one node has, and needs no leader.

        Only records from the time `since` on and before `until` count. A time is a datetime, a
        timedelta before now, nanoseconds as from time.time_ns(), or a text such as "yesterday".
        If a trim has removed a part of that period, the read raises Error with errno.ERANGE. With
        `accept_trimmed` it returns what remains.

        Raises Error with errno.ERANGE if the log does not have the offset, and with errno.ESTALE if
        the nodes serve another log than the one that this client has read before: read the new one
        from START.

        `previous` is the fingerprint() of the record before `start`, or 0. The read then also
        raises errno.ESTALE if the log has another record there, or ends before `start`. If just
        that record is trimmed, the read continues with a warning."""
        reader = Reader(range_of(start, count, last, follow=follow, node=node, since=since,
                                 until=until, stale=stale, accept_trimmed=accept_trimmed,
                                 linearizable=linearizable), previous)
        return Records(collections.deque.popleft,
                       Queues(self._waiting, self._latest, reader, timeout))

    def tail(self, last: int | None = None, *, count: int = 0, node: int = 0,
             since: Time | None = None, until: Time | None = None,
             timeout: float | None = None, stale: bool = False, accept_trimmed: bool = False,
             linearizable: bool | None = None) -> Records:
        """The last records, and then all new ones. `last` is 10, or unlimited with `since`. It
        counts from where the log ends at the first next(). So call bounds() of the iterator before
        you cause a record that it must return."""
        return self.read(END, count, last=tail_length(last, since), follow=True, node=node,
                         since=since, until=until, timeout=timeout, stale=stale,
                         accept_trimmed=accept_trimmed, linearizable=linearizable)

    def offset_at(self, when: Time, timeout: float | None = None, *, stale: bool = False,
                  accept_trimmed: bool = False) -> int:
        """The offset of the first record with at least this time, or else the end of the log. It
        fails like a read() since that time."""
        nanoseconds(when)  # For read() None would be no error.
        read = self.read(since=when, timeout=timeout, stale=stale, accept_trimmed=accept_trimmed)
        with contextlib.closing(read):
            return period_start(read.bounds(), accept_trimmed)

    # ---- Positions and status ----

    def set_position(self, name: str, offset: int, timeout: float | None = None) -> int:
        """Store in the cluster that the reader `name` needs the records from `offset` on. A higher
        position stays, with a warning. Returns the stored one."""
        offset = number_of("offset", offset)
        return self._ask(_native.SET_POSITION, timeout, name, offset).position()

    def rewind_position(self, name: str, offset: int, timeout: float | None = None) -> int:
        """Like set_position(), to set a position back. A lower one stays."""
        offset = number_of("offset", offset)
        return self._ask(_native.REWIND_POSITION, timeout, name, offset).position()

    def forget_position(self, name: str, timeout: float | None = None) -> bool:
        """Remove the position of the reader `name`. Returns whether there was one."""
        return self._ask(_native.FORGET_POSITION, timeout, name).has_found

    def position(self, name: str, timeout: float | None = None) -> int | None:
        """The stored position of the reader `name`, or None."""
        request = self._ask(_native.GET_POSITION, timeout, name)
        return request.value if request.has_found else None

    def trim(self, before: int, timeout: float | None = None, *, force: bool = False,
             up_to_readers: bool = False) -> int:
        """Remove the whole segments below the offset `before` from all nodes, for good. Returns the
        offset at which the log then begins. With keys it needs the role admin.

        Raises Error with errno.EBUSY if a reader has stored a lower position. With `up_to_readers`
        the trim stops at that position instead, and with `force` it passes it."""
        verb = trim_verb(force, up_to_readers)
        return self._ask(verb, timeout, value=number_of("before", before)).value

    def health(self) -> Health:
        """The client's own view of the cluster. It neither waits nor sends."""
        return self._connection.health()

    def status(self, timeout: float = 1.0) -> Status:
        """The status of every member. Waits at most `timeout` seconds for their answers."""
        return self._ask(_native.GET_STATUS, seconds_or_forever("timeout", timeout)).status()

    def group_count(self, timeout: float | None = None) -> int:
        """The number of groups that the nodes run. This client has only the records of one."""
        return self._ask(_native.GET_GROUP_COUNT, timeout).value

    def fileno(self) -> int:
        """For select() and event loops: call poll(0) when this descriptor is readable or wait_s()
        has passed. From this call on, submit() leaves the sending to that loop."""
        self._waiting.has_loop = True
        return int(self._connection.call(library.thole_fd))

    def wait_s(self) -> float | None:
        """Seconds after which to call poll() even if nothing arrives; None: never."""
        wait_ms: int = self._connection.call(library.thole_timeout_ms)
        read = self._open_read()
        if read is not None and not read.held.records:
            wait_ms = WAIT_MS if wait_ms < 0 else min(wait_ms, WAIT_MS)
        return None if wait_ms < 0 else wait_ms / 1000
