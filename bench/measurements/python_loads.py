"""Appends of 64 bytes from the Python package to a running cluster."""
import asyncio
import concurrent.futures
import gc
import time
from collections.abc import Callable

import thole

RECORD = bytes(64)
RECORDS = 50000
TASKS = 250
THREADS, THREAD_RECORDS = 64, 200


def submit(config: str) -> int:
    with thole.Client(config, touch_memory=True) as log:
        return len([append.result() for append in [log.submit(RECORD) for _ in range(RECORDS)]])


def gathered(config: str, at_once: int) -> int:
    async def run() -> None:
        async with thole.AsyncClient(config, touch_memory=True) as log:
            for _ in range(RECORDS // at_once):
                await asyncio.gather(*(log.append(RECORD) for _ in range(at_once)))
    asyncio.run(run())
    return RECORDS


def looping(config: str) -> int:
    async def write(log: thole.AsyncClient) -> None:
        for _ in range(RECORDS // TASKS):
            await log.append(RECORD)

    async def run() -> None:
        async with thole.AsyncClient(config, touch_memory=True) as log:
            await asyncio.gather(*(write(log) for _ in range(TASKS)))
    asyncio.run(run())
    return RECORDS


def bare_burst() -> int:
    """What asyncio itself takes for the same number of tasks."""
    async def run() -> None:
        await asyncio.gather(*(asyncio.sleep(0) for _ in range(RECORDS)))
    asyncio.run(run())
    return RECORDS


def threads(config: str) -> int:
    with thole.Client(config, touch_memory=True) as log, \
            concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        return sum(pool.map(lambda count: len([log.append(RECORD) for _ in range(count)]),
                            [THREAD_RECORDS] * THREADS))


def run_loads(config: str, rounds: int, collects: bool) -> dict[str, dict[str, list[float]]]:
    """Without `collects`, Python's cycle collector is off during the loads."""
    loads: dict[str, Callable[[], int]] = {
        "submit": lambda: submit(config), "loops": lambda: looping(config),
        "tasks": lambda: gathered(config, TASKS), "burst": lambda: gathered(config, RECORDS),
        "bare burst": bare_burst, "threads": lambda: threads(config)}
    rates: dict[str, list[float]] = {name: [] for name in loads}
    cpu_us: dict[str, list[float]] = {name: [] for name in loads}
    if not collects:
        gc.disable()
    for name, load in list(loads.items()) * rounds:
        gc.collect()
        begin_s, begin_cpu_s = time.monotonic(), time.process_time()
        count = load()
        rates[name].append(count / (time.monotonic() - begin_s))
        cpu_us[name].append((time.process_time() - begin_cpu_s) / count * 1e6)
    gc.enable()
    return {"records_per_s": rates, "cpu_us": cpu_us}
