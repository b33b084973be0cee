"""Connections on an asyncio event loop.

The loop makes only calls that do not wait. A call that libthole cannot make without waiting is a
job, which runs in a thread of its connection. The loop leaves a connection alone while it has jobs,
because the job holds its mutex.
"""
from __future__ import annotations

import asyncio
import contextlib
import concurrent.futures
from typing import Any, Callable, List, Optional, Set, TypeVar

from ._connection import Connection, Key, Settings
from ._native import library

SPARES_IDLE_MAX = 4
SPARE_MEMORY_BYTES = 2 << 20  # A spare needs no room for appends.

Result = TypeVar("Result")


class Driver:
    """One connection on the running loop. `on_ready` is called when the connection may have work:
    after the time or a frame that watch() waits for, and after its last job."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.on_ready: Callable[[], None] = self.notify
        self.is_closed = False
        self.job_count = 0
        self._loop = asyncio.get_running_loop()
        self._fd: int = connection.call(library.thole_fd)
        self._is_watched = False
        self._timer: Optional[asyncio.TimerHandle] = None
        self._waiters: List[asyncio.Future[None]] = []
        self._thread = concurrent.futures.ThreadPoolExecutor(1, "thole")  # It starts with a job.

    @classmethod
    async def open(cls, settings: Settings) -> Driver:
        """Opening reads a file and looks up host names, so it runs in the loop's executor."""
        return cls(await asyncio.get_running_loop().run_in_executor(None, Connection, settings))

    def close(self) -> None:
        """Close the connection, after its jobs."""
        self.is_closed = True
        self.unwatch()
        self.notify()
        if self.job_count == 0:
            self.connection.close()
        else:
            self._thread.submit(self.connection.close)
        self._thread.shutdown(wait=False)

    # ---- Events ----

    def watch(self, timeout_ms: int) -> None:
        """Wait for frames, and for this time; -1: without limit."""
        if not self._is_watched:
            self._loop.add_reader(self._fd, self.on_ready)
            self._is_watched = True
        if self._timer is not None:
            self._timer.cancel()
        self._timer = (None if timeout_ms < 0 else
                       self._loop.call_later(timeout_ms / 1000, self._on_timeout))

    def unwatch(self) -> None:
        if self._is_watched:
            self._loop.remove_reader(self._fd)
            self._is_watched = False
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _on_timeout(self) -> None:
        if self.connection.call(library.thole_lookup_is_due):
            self.start(Connection.call, library.thole_look_up_hosts)
        else:
            self.on_ready()

    def notify(self) -> None:
        """End every notified()."""
        waiters, self._waiters = self._waiters, []
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(None)

    async def notified(self) -> None:
        waiter = self._loop.create_future()
        self._waiters.append(waiter)
        await waiter

    async def idle(self) -> Connection:
        """Wait for the jobs. The caller may use the connection until it awaits something else."""
        while self.job_count > 0 and not self.is_closed:
            await self.notified()
        if self.is_closed:
            raise ValueError("the client is closed")
        return self.connection

    async def ready(self, timeout_function: Any) -> None:
        """Wait for a frame, or for the time that this function of libthole returns."""
        self.watch(self.connection.call(timeout_function))
        try:
            await self.notified()
        finally:
            self.unwatch()

    # ---- Jobs ----

    def start(self, job: Callable[..., Result], *arguments: Any) -> asyncio.Future[Result]:
        """Call job(connection, *arguments) in the thread. Cancelling the result leaves the job."""
        if self.is_closed:
            raise ValueError("the client is closed")
        self.unwatch()
        running = self._loop.run_in_executor(self._thread, job, self.connection, *arguments)
        self.job_count += 1
        running.add_done_callback(self._end_job)
        return asyncio.shield(running)

    def _end_job(self, _: object) -> None:
        self.job_count -= 1
        if self.job_count == 0:
            self.on_ready()


class Spares:
    """Connections without a session. libthole has one read or request at a time, so each borrows a
    connection, and delays neither appends nor other reads."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings._replace(session=None, memory_bytes=SPARE_MEMORY_BYTES,
                                           records_max=1)
        self._all: Set[Driver] = set()
        self._idle: List[Driver] = []
        self._jobs = asyncio.Semaphore(SPARES_IDLE_MAX)
        self._is_closed = False

    async def borrow(self) -> Driver:
        # The connection that has read last knows to which log the caller's offsets belong.
        usable = [driver for driver in self._idle if driver.job_count == 0]
        if usable:
            self._idle.remove(usable[-1])
            return usable[-1]
        settings = self._settings
        driver = await Driver.open(settings)
        self._all.add(driver)
        if self._is_closed:
            self.close()
        elif self._settings is not settings:
            await self._renew_key(driver)
        return driver

    async def set_key(self, key: Key) -> None:
        self._settings = self._settings._replace(key=key)
        for driver in list(self._all):
            await self._renew_key(driver)

    async def _renew_key(self, driver: Driver) -> None:
        with contextlib.suppress(ValueError):  # The connection has been closed meanwhile.
            connection = await driver.idle()
            if self._settings.key is not None:
                connection.set_key(self._settings.key)

    def give_back(self, driver: Driver) -> None:
        if driver.is_closed:
            return
        self._idle.append(driver)
        if len(self._idle) > SPARES_IDLE_MAX:
            oldest = self._idle.pop(0)
            self._all.remove(oldest)
            oldest.close()

    async def run(self, job: Callable[..., Result], *arguments: Any) -> Result:
        async with self._jobs:
            driver = await self.borrow()
            try:
                return await driver.start(job, *arguments)
            finally:
                self.give_back(driver)

    def close(self) -> None:
        self._is_closed = True
        self._idle.clear()
        while self._all:
            self._all.pop().close()
