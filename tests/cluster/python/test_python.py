"""The Python binding as programs use it: from threads and from asyncio, with wrong arguments, and
through an outage."""
import asyncio
import concurrent.futures
import errno
import itertools
import os
import pickle
import subprocess
import threading

import harness
from harness.library import PYTHON_PATH, thole
from harness.one_node import OneNode, on_a_loop

WRITERS = 8
EACH = 50  # Records of one writer.
SHORT_S = 0.3  # A time limit that is meant to pass.
RECORDS = [[b"%d %d" % (writer, number) for number in range(EACH)] for writer in range(WRITERS)]


def descriptors():
    return len(os.listdir("/proc/self/fd"))


class Writers(OneNode):
    def assert_log_has(self, offsets, records):
        """Each of RECORDS is at the offset that its writer got, and in the writer's order."""
        self.assertEqual([record.offset for record in records], list(range(WRITERS * EACH)))
        self.assertEqual([[records[offset].data for offset in own] for own in offsets], RECORDS)
        self.assertEqual(offsets, [sorted(own) for own in offsets])


class Arguments(OneNode):
    def test_a_record_is_bytes_or_a_buffer(self):
        log = self.client()
        for wrong in [5, True, "text", None, [1, 2], {}, 1.5]:
            with self.assertRaisesRegex(TypeError, type(wrong).__name__):
                log.append(wrong)
        for right in [b"ab", bytearray(b"ab"), memoryview(b"a-b")[::2]]:
            log.append(right)
        self.assertEqual([record.data for record in log.read()], [b"ab"] * 3)

    def test_a_refusal_can_be_pickled(self):
        with self.assertRaises(thole.Refused) as caught:
            self.client().append(b"x", expect=7)
        copy = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((type(copy), copy.reason), (thole.Refused, "condition"))
        self.assertNotIn("reopen", str(copy))

    def test_errors_after_an_outage_name_reopen_and_not_the_outage(self):
        log = self.client(timeout=SHORT_S)
        self.made[1].pause()
        with self.assertRaisesRegex(thole.NotCommitted, r" reopen\(\)"):
            log.append(b"during")
        self.made[1].resume()
        self.made.wait_healthy()
        for call in [lambda: log.append(b"after"), log.connect]:
            with self.assertRaisesRegex(thole.Error, r" reopen\(\)") as caught:
                call()
            self.assertEqual(caught.exception.errno, errno.ESHUTDOWN)
            self.assertNotIn("thole start", str(caught.exception))
        log.reopen()
        self.assertEqual(log.session.stopped, "none")


class Threads(Writers):
    def setUp(self):
        super().setUp()
        self.pool = concurrent.futures.ThreadPoolExecutor(WRITERS + 2)
        self.addCleanup(self.pool.shutdown)

    def test_threads_append_and_follow_with_one_client(self):
        log = self.client(records_max=4)
        tails = [self.pool.submit(list, log.read(0, WRITERS * EACH, follow=True)) for _ in range(2)]
        offsets = list(self.pool.map(lambda own: [log.append(data) for data in own], RECORDS,
                                     timeout=harness.PATIENCE_S))
        for tail in tails:
            self.assert_log_has(offsets, tail.result(harness.PATIENCE_S))

    def test_threads_that_share_an_iterator_get_each_record_once(self):
        log = self.client()
        count = 5 * thole._reader.RECORDS_HELD_MAX
        for _ in range(count):
            log.submit(b"x")
        log.flush()
        shares = self.pool.map(list, [log.read()] * 4, timeout=harness.PATIENCE_S)
        self.assertEqual(sorted(record.offset for record in itertools.chain(*shares)),
                         list(range(count)))

    def test_close_ends_the_wait_of_another_thread(self):
        log = self.client()
        log.append(b"first")
        tail = log.tail()
        next(tail)
        waiting = self.pool.submit(next, tail)
        self.made.wait(waiting.running, "the thread reads")
        log.close()
        self.assertIsInstance(waiting.exception(harness.PATIENCE_S), ValueError)

    def test_two_threads_do_not_hold_the_lock_of_one_client(self):
        log = self.client()
        with log.lock("job"):
            refusal = self.pool.submit(log.lock, "job").exception(harness.PATIENCE_S)
        self.assertEqual(refusal.errno, errno.EBUSY)
        self.pool.submit(log.lock, "job").result(harness.PATIENCE_S)


async def collect(records):
    return [record async for record in records]


class Asyncio(Writers):
    def open(self, **options):
        return thole.AsyncClient(self.made.path, **options)

    @on_a_loop
    async def test_tasks_append_and_follow_with_one_client_and_no_thread(self):
        async def write(own):
            return [await log.append(data) for data in own]
        before = descriptors()
        async with self.open(records_max=4) as log:
            tails = asyncio.gather(*[collect(log.read(0, WRITERS * EACH, follow=True))
                                     for _ in range(2)])
            offsets = await asyncio.gather(*map(write, RECORDS))
            for records in await tails:
                self.assert_log_has(offsets, records)
            self.assertNotIn("thole_0", [thread.name for thread in threading.enumerate()])
        self.assertEqual(descriptors(), before)

    @on_a_loop
    async def test_records_enter_the_log_in_the_order_of_the_calls(self):
        log = self.open(records_max=16)  # The first call opens it.
        offsets = await asyncio.gather(*[log.append(b"%d" % number) for number in range(1500)])
        self.assertEqual(offsets, list(range(1500)))
        future = await log.submit(b"last")
        await log.flush()
        self.assertEqual((future.result(), log.pending), (1500, 0))
        self.assertEqual([record.offset for record in await collect(log.read())], [*offsets, 1500])
        await log.close()

    @on_a_loop
    async def test_the_loop_runs_while_every_kind_of_call_waits(self):
        async with self.open() as log:
            await log.append(b"first")
            self.made[1].pause()
            calls = asyncio.gather(log.append(b"second"), anext(log.read()), log.position("nil"),
                                   log.status(harness.PATIENCE_S), log.connect())
            await asyncio.sleep(0.05)
            self.assertFalse(calls.done())
            self.made[1].resume()  # Only a loop that runs gets here.
            offset, record, position, status, session = await calls
        self.assertEqual((offset, record.data, position), (1, b"first", None))
        self.assertEqual((len(status.nodes), session.stopped), (1, "none"))

    @on_a_loop
    async def test_a_cancelled_wait_loses_no_record(self):
        async with self.open() as log:
            tail = log.read(0, follow=True)
            for offset in range(3):
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(anext(tail), 0.01)
                (await log.submit(b"x")).cancel()
                self.assertEqual((await anext(tail)).offset, offset)

    @on_a_loop
    async def test_reads_that_end_early_keep_no_socket(self):
        async with self.open() as log:
            await log.append(b"x")
            await collect(log.read())
            before = descriptors()
            for _ in range(10):
                async for _ in log.tail():
                    break
            self.assertEqual(descriptors(), before)
            tail = log.tail(0)
            waiting = asyncio.ensure_future(collect(tail))
            await asyncio.sleep(0.01)
            await tail.aclose()
            self.assertEqual(await waiting, [])

    @on_a_loop
    async def test_errors_are_those_of_the_client(self):
        with self.assertRaisesRegex(thole.Error, "missing.ini"):
            await thole.AsyncClient("missing.ini").append(b"x")
        async with self.open() as log:
            with self.assertRaises(TypeError):
                await log.append(5)
            with self.assertRaises(thole.Refused):
                await log.append(b"x", expect=7)
            records = log.read(7)
            for _ in range(2):
                with self.assertRaises(thole.Error) as caught:
                    await anext(records)
                self.assertEqual(caught.exception.errno, errno.ERANGE)
            with self.assertRaisesRegex(RuntimeError, "another event loop"):
                await asyncio.to_thread(asyncio.run, log.append(b"x"))

    @on_a_loop
    async def test_close_ends_every_wait(self):
        async with self.open() as log:
            await log.append(b"x")
            tail = log.tail()
            await anext(tail)
            self.made[1].pause()
            calls = asyncio.gather(log.append(b"y"), anext(tail), log.flush(),
                                   return_exceptions=True)
            await asyncio.sleep(0.01)
            await log.close(0)
        for error, kind in zip(await calls, [thole.Unknown, ValueError, ValueError]):
            self.assertIsInstance(error, kind)

    @on_a_loop
    async def test_time_limits_pass_and_every_task_may_reopen(self):
        async def write():
            while True:
                try:
                    return await log.append(b"x")
                except (thole.NotCommitted, thole.Error):
                    self.made[1].resume()
                    await log.reopen()
        async with self.open(timeout=SHORT_S) as log:
            self.made[1].pause()
            with self.assertRaises(thole.Error) as caught:
                await anext(log.read())
            self.assertEqual(caught.exception.errno, errno.ETIMEDOUT)
            self.assertEqual(len(set(await asyncio.gather(write(), write(), write()))), 3)

    @on_a_loop
    async def test_sessions_and_positions(self):
        for _ in range(2):
            async with self.open(session="once") as log:
                await log.set_first(1)
                self.assertEqual(await log.append(b"x"), 0)
                self.assertEqual((await log.session()).next, 2)
                await log.set_position("reader", 1)
                self.assertEqual(await log.position("reader"), 1)

    @harness.part("commands")
    @on_a_loop
    async def test_a_lock_has_one_holder_and_the_loop_renews_it(self):
        async def hold(log, **options):
            async with log.lock("job", lease=lease, **options) as held:
                await log.append(b"x")
                return held.token
        lease = 4
        async with self.open() as first, self.open() as second, self.open() as third:
            async with first.lock("job", lease=lease) as held:
                for log, code in (first, errno.EBUSY), (second, errno.EAGAIN):
                    with self.assertRaises(thole.Error) as caught:
                        await hold(log, wait=0)  # Only a renewal shows that the holder is alive.
                    self.assertEqual(caught.exception.errno, code)
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(hold(third), 0.05)
                self.assertGreater(await first.lease_left(), 0)
            self.assertGreater(await hold(second), held.token)
            self.assertEqual([await log.lease_left() for log in (first, second, third)], [0] * 3)


class Types(harness.Case):
    @harness.part("tools")
    def test_mypy_checks_a_program_against_the_installed_package(self):
        harness.need_programs("mypy")
        with open(self.path("program.py"), "w", encoding="ascii") as out:
            out.write("import thole\n"
                      "async def main() -> None:\n"
                      "    async for record in thole.AsyncClient('c.ini').read():\n"
                      "        thole.Client('c.ini').append(record.data)\n"
                      "        thole.Client('c.ini').append(record.offset)\n")
        done = subprocess.run(["mypy", "--strict", "program.py"], cwd=self.folder, text=True,
                              env={**os.environ, "PYTHONPATH": PYTHON_PATH}, capture_output=True)
        self.assertEqual([line.split(" ")[0] for line in done.stdout.splitlines()],
                         ["program.py:5:", "Found"], done.stdout)


if __name__ == "__main__":
    harness.main()
