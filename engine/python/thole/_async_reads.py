"""The iterators of an AsyncClient."""
from __future__ import annotations

import asyncio
from collections.abc import Callable

from ._arguments import Limit
from ._batches import Batches
from ._connection import Connection
from ._driver import Driver, yields_on_error
from ._reader import Reader
from ._values import Bounds, Record


class AsyncRecords:
    """Committed records in order, each once, for `async for`. It never waits within a batch. A
    cancelled wait loses no record. Errors are as for the iterators of a Client."""

    def __init__(self, get_driver: Callable[[], Driver], reader: Reader,
                 timeout: float | None) -> None:
        self._timeout = Limit(timeout).seconds
        self._get_driver = get_driver
        self._driver: Driver | None = None
        self._reader = reader
        self._batches = Batches(reader)
        self._turn = asyncio.Lock()  # Tasks may share the iterator.

    def __aiter__(self) -> AsyncRecords:
        return self

    async def __anext__(self) -> Record:
        reader = self._reader
        if reader.is_over or not reader.held.records:
            await self._fetch()
        return reader.held.records.popleft()

    @yields_on_error
    async def bounds(self) -> Bounds:
        """Begin the read now if it has not begun, and return where the log started and ended."""
        await self._wait(self._reader.has_bounds)
        return self._reader.bounds()

    def batches(self) -> AsyncBatches:
        """One list for each whole batch, like that of a Client."""
        return AsyncBatches(self)

    async def aclose(self) -> None:
        """End the read. Dropping the iterator has the same effect."""
        self._reader.is_over = True
        if self._driver is not None and self._driver.connection is not None:
            self._reader.close(self._driver.connection)
            self._batches.close(self._driver.connection)
            self._driver.step_soon()

    async def _wait(self, check: Callable[[Connection], bool]) -> None:
        driver = self._driver = self._get_driver()
        limit = Limit(self._timeout)
        if not await driver.until(check, limit):
            raise self._reader.timeout_error(await driver.opened(), limit)

    @yields_on_error
    async def _fetch(self) -> None:
        """Wait until records are held."""
        reader = self._reader
        if not reader.is_over and not reader.held.records:
            async with self._turn:
                await self._wait(reader.has_news)
        reader.raise_error()
        if reader.is_over:
            raise StopAsyncIteration

    @yields_on_error
    async def _search(self) -> None:
        """Wait for a step of the search for the first held batch."""
        async with self._turn:
            await self._wait(self._batches.advance)
        self._batches.raise_error()


class AsyncBatches:
    """It is no generator, because a cancelled wait would end that."""

    def __init__(self, records: AsyncRecords) -> None:
        self._records = records

    def __aiter__(self) -> AsyncBatches:
        return self

    async def __anext__(self) -> list[Record]:
        while True:
            await self._records._fetch()
            if batch := self._records._batches.take():
                return batch
            await self._records._search()
