#!/usr/bin/env python3
"""Measure appends of 64 bytes from the Python package to a running cluster.

A round runs each load once. The table has the median and the range of all rounds.
"""
import argparse
import asyncio
import concurrent.futures
import gc
import json
import statistics
import time

import thole

RECORD = bytes(64)
RECORDS = 50000
TASKS = 250
THREADS, THREAD_RECORDS = 64, 200


def submit(config: str) -> int:
    with thole.Client(config) as log:
        return len([append.result() for append in [log.submit(RECORD) for _ in range(RECORDS)]])


def gathered(config: str, at_once: int) -> int:
    async def run() -> None:
        async with thole.AsyncClient(config) as log:
            for _ in range(RECORDS // at_once):
                await asyncio.gather(*(log.append(RECORD) for _ in range(at_once)))
    asyncio.run(run())
    return RECORDS


def looping(config: str) -> int:
    async def write(log: thole.AsyncClient) -> None:
        for _ in range(RECORDS // TASKS):
            await log.append(RECORD)

    async def run() -> None:
        async with thole.AsyncClient(config) as log:
            await asyncio.gather(*(write(log) for _ in range(TASKS)))
    asyncio.run(run())
    return RECORDS


def bare_burst() -> int:
    """What asyncio itself takes for so many tasks."""
    async def run() -> None:
        await asyncio.gather(*(asyncio.sleep(0) for _ in range(RECORDS)))
    asyncio.run(run())
    return RECORDS


def threads(config: str) -> int:
    with thole.Client(config) as log, concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        return sum(pool.map(lambda count: len([log.append(RECORD) for _ in range(count)]),
                            [THREAD_RECORDS] * THREADS))


def spread(values: list[float], digits: int) -> str:
    return (f"{statistics.median(values):,.{digits}f} "
            f"({min(values):,.{digits}f} to {max(values):,.{digits}f})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("config", help="of a cluster with a retention")
    parser.add_argument("--rounds", type=int, default=5, choices=range(1, 100), metavar="N")
    parser.add_argument("--no-gc", action="store_true", help="without Python's cycle collector")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    config = options.config
    loads = {"submit": lambda: submit(config), "loops": lambda: looping(config),
             "tasks": lambda: gathered(config, TASKS), "burst": lambda: gathered(config, RECORDS),
             "bare burst": bare_burst, "threads": lambda: threads(config)}
    rates: dict[str, list[float]] = {name: [] for name in loads}
    cpu_us: dict[str, list[float]] = {name: [] for name in loads}
    if options.no_gc:
        gc.disable()
    for name, load in list(loads.items()) * options.rounds:
        gc.collect()
        begin_s, begin_cpu_s = time.monotonic(), time.process_time()
        count = load()
        rates[name].append(count / (time.monotonic() - begin_s))
        cpu_us[name].append((time.process_time() - begin_cpu_s) / count * 1e6)
    if options.json:
        print(json.dumps({"records_per_s": rates, "cpu_us": cpu_us}))
        return
    for name in loads:
        print(f"{name:12}{spread(rates[name], 0):>32} records/s"
              f"{spread(cpu_us[name], 1):>26} us of CPU each")


if __name__ == "__main__":
    main()
