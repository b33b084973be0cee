"""Reads on an asyncio event loop."""
from __future__ import annotations

import asyncio
import weakref
from typing import Awaitable, Callable, NamedTuple, Optional

from . import _native
from ._driver import Driver, Spares
from ._native import library
from ._reads import Batches, Reader
from ._values import Record


class _Begun(NamedTuple):
    driver: Driver
    batches: Batches
    give_back: Callable[[], object]  # Also called when the caller drops the iterator.


def _give_back(loop: asyncio.AbstractEventLoop, spares: Spares, driver: Driver) -> None:
    """The garbage collector may call this in any thread, and between any two statements."""
    if not loop.is_closed():
        loop.call_soon_threadsafe(spares.give_back, driver)


class AsyncRecords:
    """Committed records in order, each once, for `async for`. A cancelled wait loses no record.
    After an Error there are no more."""

    def __init__(self, spares: Callable[[], Awaitable[Spares]], read: _native.Read,
                 period: _native.Period) -> None:
        self._spares = spares
        self._read = read
        self._period = period
        self._begun: Optional[_Begun] = None
        self._is_closed = False
        self._turn = asyncio.Lock()  # Tasks may share the iterator.

    def __aiter__(self) -> AsyncRecords:
        return self

    async def __anext__(self) -> Record:
        while not self._is_closed:
            record = self._begun.batches.take() if self._begun else None
            if record is not None:
                return record
            async with self._turn:
                await self._fetch()
        raise StopAsyncIteration

    async def aclose(self) -> None:
        """End the read. Dropping the iterator has the same effect."""
        self._is_closed = True
        if self._begun is not None:
            self._begun.batches.close()
            self._begun.driver.notify()
        async with self._turn:
            self._end()

    def _end(self) -> None:
        self._is_closed = True
        if self._begun is not None:
            self._begun.give_back()
            self._begun = None

    async def _begin(self) -> _Begun:
        spares = await self._spares()
        driver = await spares.borrow()
        give_back = weakref.finalize(self, _give_back, asyncio.get_running_loop(), spares, driver)
        batches = Batches(Reader(driver.connection), self._read, self._period)
        return _Begun(driver, batches, give_back)

    async def _fetch(self) -> None:
        """Wait until there are records, or the read has ended."""
        await asyncio.sleep(0)  # Other tasks run between batches, however fast these arrive.
        if self._is_closed:
            return
        self._begun = self._begun or await self._begin()
        driver, batches, _ = self._begun
        try:
            while not self._is_closed:
                await driver.idle()
                if not batches.waits() or batches.advance(0):
                    break
                await driver.ready(library.thole_fetch_timeout_ms)
        finally:
            if not batches.waits() and not batches.has_records():
                self._end()
