"""The lock of an `async with` block, and how its task learns of a loss."""
from __future__ import annotations

import asyncio
import contextlib
import warnings
from collections.abc import Coroutine, Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

from ._arguments import Data, batch_of, bytes_of
from ._async_appends import OffsetFuture, calling_task
from ._driver import Driver
from ._values import Error, Unnoticed

if TYPE_CHECKING:
    from ._async_client import AsyncClient


class _LockFields(NamedTuple):
    token: int  # The fencing token, which grows with each holder.


class AsyncLock(_LockFields):
    """The lock of an `async with` block. Its appends raise Error with errno.ENOLCK once this tenure
    has ended, even if the client holds the lock again."""

    _client: AsyncClient
    _tenure: int
    _watch: LockWatch

    def submit(self, data: Data, expect: int | None = None) -> Coroutine[Any, Any, OffsetFuture]:
        """Like AsyncClient.submit()."""
        return self._client._submit(self._tenure, bytes_of, data, expect, calling_task())

    async def append(self, data: Data, expect: int | None = None) -> int | None:
        """Like AsyncClient.append()."""
        return await self._client._append(self._tenure, bytes_of, data, expect)

    def submit_batch(self, records: Iterable[Data],
                     expect: int | None = None) -> Coroutine[Any, Any, OffsetFuture]:
        """Like AsyncClient.submit_batch()."""
        return self._client._submit(self._tenure, batch_of, records, expect, calling_task())

    async def append_batch(self, records: Iterable[Data],
                           expect: int | None = None) -> int | None:
        """Like AsyncClient.append_batch()."""
        return await self._client._append(self._tenure, batch_of, records, expect)

    async def lost(self) -> None:
        """Wait until the client no longer holds the lock."""
        self._watch.listener_count += 1
        try:
            await asyncio.wait([self._watch.task])
        finally:
            self._watch.listener_count -= 1


class LockWatch:
    """Cancels `holder` when the lock is lost. Without one it warns, unless a task awaits lost()."""

    def __init__(self, driver: Driver, name: str, holder: asyncio.Task[Any] | None) -> None:
        self.listener_count = 0
        self._holder = holder
        self._has_cancelled = False
        self.task = driver.loop.create_task(self._run(driver, name))

    async def _run(self, driver: Driver, name: str) -> None:
        with contextlib.suppress(Error):  # A closed client has lost its lock too.
            await driver.until(lambda connection: not connection.holds_lock())
        if self._holder is not None:
            self._has_cancelled = self._holder.cancel()
        elif self.listener_count == 0:
            warnings.warn(f"lock {name!r} is lost, and its block still runs: pass cancel=True to "
                          "lock(), or await lost()", Unnoticed)

    def stop(self) -> bool:
        """Returns whether this watch has cancelled the holder, and nothing else has."""
        self.task.cancel()
        uncancel = getattr(self._holder, "uncancel", lambda: 0)  # Python 3.11 has it.
        return self._has_cancelled and uncancel() == 0
