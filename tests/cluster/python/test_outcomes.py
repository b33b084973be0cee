"""In Python no failure looks like success: warnings, arguments, timeouts and requests."""
import asyncio
import concurrent.futures
import contextlib
import datetime
import errno
import gc
import os
import subprocess
import sys
import time
import unittest.mock
import warnings

import harness
from harness.library import PYTHON_PATH, thole
from harness.one_node import OneNode, on_a_loop

GEVENT = """
from gevent import monkey, sleep, spawn
monkey.patch_all()
import sys, thole
from contextlib import suppress
with thole.Client(sys.argv[1]) as log:
    tail = spawn(list, log.read(0, 20, follow=True))
    sleep(0.05)  # This never returns if the tail blocks the process.
    offsets = [one.get() for one in [spawn(log.append, b"x") for _ in range(20)]]
    assert sorted(offsets) == [record.offset for record in tail.get()]
    beyond = log.read(99)
    with suppress(thole.Error):
        next(beyond)
for call in beyond.__next__, log.status, lambda: log.append(b"x"):
    other = spawn(int)
    with suppress(thole.Error):
        call()
    assert other.ready(), call
"""


class Outcomes(OneNode):
    @contextlib.contextmanager
    def warns(self, count):
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            yield
            gc.collect()
        self.assertEqual([one.category for one in caught], [thole.Unnoticed] * count)

    def python(self, code, **env):
        return subprocess.run(["/usr/bin/python3" if code is GEVENT else sys.executable, "-c", code,
                               self.made.path],
                              env={**os.environ, "PYTHONPATH": PYTHON_PATH, **env},
                              text=True, capture_output=True, timeout=harness.PATIENCE_S)

    def test_appends_get_their_outcomes_with_tags_beyond_32_bits(self):
        with thole.Client(self.made.path) as log:
            offsets = []
            for bits in (31, 32, 63):
                log._connection._last_tag = 2**bits - 2
                appends = [log.submit(b"x") for _ in range(2)]
                offsets += [append.result(harness.PATIENCE_S) for append in appends]
        self.assertEqual(offsets, list(range(offsets[0], offsets[0] + 6)))

    def test_a_block_that_an_exception_ends_warns_of_its_losses(self):
        with self.warns(0), self.assertRaises(KeyError), thole.Client(self.made.path) as log:
            log.append(b"kept")
            raise KeyError
        with self.warns(1), self.assertRaises(KeyError), thole.Client(self.made.path) as log:
            log.submit(b"lost", expect=7)
            raise KeyError

    def test_only_a_failure_without_a_look_counts(self):
        log = self.client()
        appends = [log.submit(b"x", expect=7) for _ in range(3)]
        self.assertRaises(thole.Refused, appends[0].result)
        self.assertEqual((log.flush(check=False), log.flush(), appends[1].outcome),
                         (2, 0, "refused"))
        self.assertRaises(thole.Refused, log.append, b"x", expect=7)
        self.assertEqual(log.flush(), 0)

    def test_a_flush_raises_the_first_failure_without_a_look(self):
        log = self.client()
        appends = [log.submit(b"x", expect=7) for _ in range(3)]
        self.assertRaises(thole.Refused, appends[0].result)
        with self.assertRaises(thole.Refused) as caught:
            log.flush()
        self.assertEqual(caught.exception.sequence, appends[1].sequence)

    def test_the_flush_of_another_thread_hides_no_failure(self):
        log = self.client()
        with concurrent.futures.ThreadPoolExecutor(1) as other:
            log.submit(b"x", expect=7)
            self.assertEqual([other.submit(log.flush, check=False).result() for _ in range(2)],
                             [1, 0])
        self.assertRaises(thole.Refused, log.flush)
        self.assertEqual(log.flush(), 0)

    @on_a_loop
    async def test_the_flush_of_another_task_hides_no_failure(self):
        async with thole.AsyncClient(self.made.path) as log:
            async def flush_in_another_task():
                return await log.flush(check=False)
            await log.submit(b"x", expect=7)
            self.assertEqual([await asyncio.create_task(flush_in_another_task()),
                              await log.flush(check=False), await log.flush()], [1, 1, 0])

    def test_an_append_whose_client_another_thread_closes_is_unknown(self):
        log = self.client()
        log.connect()
        self.made[1].pause()
        with concurrent.futures.ThreadPoolExecutor(1) as other:
            append = other.submit(log.append, b"x")
            harness.wait_for(lambda: log.pending == 1, "the client has the record")
            self.assertRaises(thole.Unknown, log.close, 0)
        self.assertRaises(thole.Unknown, append.result)
        self.assertRaises(ValueError, append.result)
        self.assertEqual(append.exception().errno, errno.EBADF)

    @on_a_loop
    async def test_a_flush_reports_a_record_that_is_refused_behind_a_withdrawn_one(self):
        async with thole.AsyncClient(self.made.path) as log:
            await log.connect()
            self.made[1].pause()
            await log.submit(b"holds back the others", expect=0)
            withdrawn = asyncio.create_task(log.append(b"withdrawn"))
            await asyncio.sleep(0)
            await log.submit(b"refused", expect=2)
            withdrawn.cancel()
            await asyncio.wait([withdrawn])
            self.made[1].resume()
            with self.assertRaises(thole.Refused) as caught:
                await log.flush()
        self.assertEqual((caught.exception.reason, caught.exception.detail), ("condition", 1))

    @on_a_loop
    async def test_a_call_that_fails_at_once_lets_other_tasks_run(self):
        async def check(*calls):
            for call in 2 * calls:
                other = asyncio.Event()
                asyncio.get_running_loop().call_soon(other.set)
                with self.assertRaises(thole.Error):
                    await call()
                self.assertTrue(other.is_set(), call)
        async with thole.AsyncClient(self.made.path) as log:
            async with log.lock("job"):
                await check(lambda: log.lock("job").__aenter__())
            beyond = log.read(99)
            calls = [beyond.__anext__, beyond.batches().__anext__, log.reopen, log.connect,
                     lambda: log.connect(0), lambda: log.set_first(1), lambda: log.set_key("?"),
                     lambda: log.submit(b"x"), lambda: log.submit_batch([b"x"]),
                     lambda: log.append(b"x"), lambda: log.append_batch([b"x"])]
            await check(*calls)
        await check(*calls, log.tail().__anext__, log.tail().bounds, log.flush, log.session,
                    log.status, log.lease_left, lambda: log.lock("job").__aenter__())

    @harness.part("ci")
    def test_a_writer_beyond_the_numbers_of_its_session_learns_the_missing_ones(self):
        self.client(session="orders").append(b"first")
        log = self.client(session="orders")
        log.set_first(10)
        with self.assertRaisesRegex(thole.Refused, "numbers 2 to 9") as caught:
            log.append(b"tenth")
        self.assertEqual((caught.exception.reason, caught.exception.detail), ("gap", 2))

    @on_a_loop
    async def test_asyncio_flushes_and_counts_alike(self):
        async with thole.AsyncClient(self.made.path) as log:
            with self.assertRaises(thole.Refused):
                await (await log.submit(b"x", expect=7))
            await asyncio.gather(await log.submit(b"x", expect=7), return_exceptions=True)
            await log.submit(b"x", expect=7)
            self.assertEqual(await log.flush(check=False), 1)
            last = await log.submit(b"x")
        self.assertEqual(last.result(), 0)

    def test_every_wrong_argument_is_an_error_of_the_package(self):
        log = self.client()
        numbers = [log.read, log.tail, log.set_first, lambda x: log.append(b"", x),
                   lambda x: log.append_batch([b""], x), lambda x: log.set_position("r", x),
                   lambda x: log.rewind_position("r", x), lambda x: thole.group_of_key("k", x),
                   *(lambda x, key=key: log.read(**{key: x}) for key in ("count", "last", "node")),
                   *(lambda x, key=key: self.client(**{key: x}) for key in (
                       "cluster", "memory_bytes", "records_max", "group", "group_count"))]
        names = [log.position, log.forget_position, log.end_session, log.lock, log.set_key,
                 log.offset_at, log.append_batch, thole.Client, lambda x: self.client(session=x)]
        times = [log.poll, log.flush, log.connect, log.status, lambda x: self.client(timeout=x),
                 lambda x: log.lock("job", lease=x), lambda x: log.lock("job", wait=x),
                 lambda x: log.read(timeout=x), lambda x: log.read(follow=x)]
        for calls, values in [(numbers, [-1, 2**64 + 1, 1.5, "1", True]),
                              (names, [5, "", "a\0b", "x" * 300, "\ud800"]),
                              (times, ["1", float("nan"), [1]])]:
            for number, call in enumerate(calls):
                for value in values:
                    with self.subTest(number=number, value=value):
                        self.assertRaises(thole.Error, call, value)
        for call, *arguments in [[log.append, b""], [log.flush], [log.read], [log.position, "r"]]:
            self.assertRaises(thole.Error, call, *arguments, timeout=-0.1)
        self.assertTrue(log.status(-1).available)
        with memoryview(b"x") as released:
            pass
        self.assertRaises(thole.Error, log.append, released)
        self.assertEqual(log.append(b"x", timeout=float("inf")), 0)

    def test_each_wait_takes_a_timeout(self):
        log = self.client(records_max=2, timeout=3600)
        self.made[1].pause()
        self.assertRaises(thole.Unknown, log.append, b"0", timeout=0.01)
        append, records = log.submit(b"1"), log.read(0, 2, follow=True, timeout=0.01)
        for call, *arguments in [
                [append.result], [log.flush], [log.submit, b""], [log.connect], [log.group_count],
                [log.position, "r"], [log.set_position, "r", 0], [log.end_session, "s"],
                [self.client(timeout=3600).lock, "job"],
                [log.offset_at, "now"], [log.unlock], [lambda timeout: next(records)]]:
            with self.assertRaises(thole.Error) as caught:
                call(*arguments, timeout=0.01)
            self.assertEqual(caught.exception.errno, errno.ETIMEDOUT)
        self.made[1].resume()
        self.assertEqual(append.result(), 1)

        def has_first():
            with contextlib.suppress(thole.Error):
                return next(records).data == b"0"
        self.made.wait(has_first, "the read continues")

    @on_a_loop
    async def test_a_connect_that_does_not_wait_goes_on(self):
        async with thole.AsyncClient(self.made.path, session="s") as log:
            with contextlib.suppress(thole.Error):
                await log.connect(0)
            while (await log.session()).epoch == 0:
                await asyncio.sleep(0.001)

    def test_a_position_moves_both_ways_and_is_forgotten(self):
        log = self.client()
        log.append_batch([b"x"] * 9)
        with self.warns(2):
            self.assertEqual([log.set_position("r", 7), log.set_position("r", 3),
                              log.rewind_position("r", 3), log.rewind_position("r", 5),
                              log.position("r")], [7, 7, 3, 3, 3])
        self.assertEqual([log.forget_position("r"), log.forget_position("r"), log.position("r")],
                         [True, False, None])

    def test_a_session_on_a_later_page_ends(self):
        for number in range(40):
            with thole.Client(self.made.path, session=f"s{number}", memory_bytes=4 << 20) as one:
                one.append(b"x")
        log = self.client()
        self.assertEqual([log.end_session("s39"), log.end_session("s39")], [True, False])
        self.assertEqual([self.client(session=name).connect().next for name in ("s38", "s39")],
                         [2, 1])
        self.assertRaises(thole.Error, log.end_session, "lease:job")

    def test_the_nodes_say_how_many_groups_they_run(self):
        made, _ = self.healthy(count=1, groups=3)
        with thole.Client(made.path, group=2) as log:
            self.assertEqual((log.group_count(), self.client().group_count()), (3, 1))

    def test_a_text_and_a_datetime_agree_around_each_change_of_the_zone(self):
        self.addCleanup(time.tzset)
        for zone in "AAA-1BBB,M3.5.0,M10.5.0/3", "AAA11BBB,M10.5.0,M3.5.0":
            with unittest.mock.patch.dict(os.environ, TZ=zone):
                time.tzset()
                for day in datetime.datetime(2026, 3, 28), datetime.datetime(2026, 10, 24):
                    for when in (day + datetime.timedelta(minutes=30 * n) for n in range(144)):
                        self.assertEqual(thole._times.nanoseconds(str(when)),
                                         thole._times.nanoseconds(when), when)

    def test_a_missing_or_older_library_is_an_import_error(self):
        for path in self.path("missing.so"), "libm.so.6":
            self.assert_exit(self.python("import thole", THOLE_LIBRARY=path), 1, "ImportError",
                             "THOLE_LIBRARY")

    @harness.part("tools")
    def test_greenlets_run_while_others_wait(self):
        self.assert_exit(self.python(GEVENT), 0)


if __name__ == "__main__":
    harness.main()
