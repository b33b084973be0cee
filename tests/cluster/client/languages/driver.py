"""The driver of test_language_table.py for Python. Its first argument is `sync` or `async`."""
import asyncio
import concurrent.futures
import contextlib
import errno
import os
import sys
import threading

import thole

KIND, CONFIG = sys.argv[1:]
LEASE_S = 60
output = threading.Lock()


def describe(error):
    if isinstance(error, KeyboardInterrupt):
        return "interrupted"
    if isinstance(error, thole.Unavailable):
        return f"cut_off {error}"
    is_late = isinstance(error, asyncio.TimeoutError) or error.errno == errno.ETIMEDOUT
    return f"{'timeout' if is_late else 'failed'} {error}"


def answer(name, text):
    with output:
        print(name, text, flush=True)


def health_of(log):
    health = log.health()
    return (health.leader or 0, -1 if health.silent_s is None else int(health.silent_s * 1000),
            health.queued_bytes, health.retransmissions,
            -1 if health.log_end is None else health.log_end)


class Caller:
    """Each verb is a method. It gets the deadline in seconds, and returns the values, if any."""

    blocks = []  # A client has one lock at a time, so the block of a lost one must end first.

    def __init__(self, log):
        self.log, self.sent, self.held, self.offset = log, [], None, 0


class Thread(Caller):
    def __init__(self, log):
        super().__init__(log)
        self.thread = concurrent.futures.ThreadPoolExecutor(1)

    def begin(self, *call):
        self.thread.submit(self.run, *call).add_done_callback(lambda done: done.result())

    def run(self, name, verb, *arguments):
        try:
            answer(name, " ".join(map(str, ["ok", *(getattr(self, verb)(*arguments) or [])])))
        except (thole.Error, KeyboardInterrupt) as error:
            answer(name, describe(error))

    def send(self, _, data):
        self.sent.append(self.log.submit(data.encode()))

    def wait(self, timeout):
        sent, self.sent, failures = self.sent, [], []
        for append in sent:
            try:
                append.result(timeout)
            except thole.Error as error:
                failures.append(error)
        if failures:
            raise failures[0]

    def append(self, timeout, data):
        self.log.append(data.encode(), timeout=timeout)

    def flush(self, timeout):
        self.log.flush(timeout)

    def reopen(self, _):
        self.log.reopen()

    def close(self, _):
        with self.log:
            pass

    def abort(self, _):
        with self.log:
            raise KeyboardInterrupt

    def lock(self, timeout, name):
        with contextlib.suppress(thole.Error):
            self.unlock(None)
        self.held = self.log.lock(name, lease=LEASE_S, timeout=timeout)
        self.blocks.append(self.held)
        return [self.held.token]

    def unlock(self, _):
        if self.blocks:
            self.blocks.pop().__exit__(None, None, None)

    def lock_append(self, timeout, data):
        self.held.append(data.encode(), timeout=timeout)

    def next(self, timeout):
        with contextlib.closing(self.log.read(self.offset, follow=True, timeout=timeout)) as tail:
            record = next(tail)
        self.offset += 1
        return [record.data.decode()]

    def health(self, _):
        return health_of(self.log)


class Task(Caller):
    def __init__(self, log):
        super().__init__(log)
        self.calls = asyncio.Queue()
        self.task = asyncio.create_task(self.run())
        self.task.add_done_callback(lambda done: done.result())

    def begin(self, *call):
        self.calls.put_nowait(call)

    async def run(self):
        while True:
            name, verb, *arguments = await self.calls.get()
            try:
                values = await getattr(self, verb)(*arguments)
                answer(name, " ".join(map(str, ["ok", *(values or [])])))
            except (thole.Error, asyncio.TimeoutError, KeyboardInterrupt) as error:
                answer(name, describe(error))

    async def send(self, _, data):
        self.sent.append(await self.log.submit(data.encode()))

    async def wait(self, timeout):
        sent, self.sent = self.sent, []
        for outcome in await asyncio.wait_for(asyncio.gather(*sent, return_exceptions=True),
                                              timeout):
            if isinstance(outcome, thole.Error):
                raise outcome

    async def append(self, timeout, data):
        await asyncio.wait_for(self.log.append(data.encode()), timeout)

    async def flush(self, timeout):
        await self.log.flush(timeout)

    async def reopen(self, _):
        await self.log.reopen()

    async def close(self, _):
        async with self.log:
            pass

    async def abort(self, _):
        async with self.log:
            raise KeyboardInterrupt

    async def lock(self, timeout, name):
        with contextlib.suppress(thole.Error):
            await self.unlock(None)
        block = self.log.lock(name, lease=LEASE_S, timeout=timeout)
        self.held = await block.__aenter__()
        self.blocks.append(block)
        return [self.held.token]

    async def unlock(self, _):
        if self.blocks:
            await self.blocks.pop().__aexit__(None, None, None)

    async def lock_append(self, timeout, data):
        await asyncio.wait_for(self.held.append(data.encode()), timeout)

    async def next(self, timeout):
        async with contextlib.aclosing(self.log.read(self.offset, follow=True,
                                                     timeout=timeout)) as tail:
            record = await anext(tail)
        self.offset += 1
        return [record.data.decode()]

    async def health(self, _):
        return health_of(self.log)


def dispatch(line, callers, kind, log):
    if not line:
        os._exit(0)
    name, ms, verb, *words = line.split()
    if name not in callers:
        callers[name] = kind(log)
    callers[name].begin(name, verb, int(ms) / 1000 or None, *words)


def run_sync():
    log, callers = thole.Client(CONFIG), {}
    print("ready", flush=True)
    while True:
        dispatch(sys.stdin.readline(), callers, Thread, log)


async def run_async():
    log, callers = await thole.AsyncClient(CONFIG).__aenter__(), {}
    print("ready", flush=True)
    while True:
        dispatch(await asyncio.to_thread(sys.stdin.readline), callers, Task, log)


run_sync() if KIND == "sync" else asyncio.run(run_async())
