"""No flush, close, block or program of Python ends well without its records. The rules that all
languages share are in test_language_table.py."""
import asyncio
import concurrent.futures
import contextlib
import errno
import os
import subprocess
import sys
import threading
import traceback
import warnings
from unittest import mock

import harness
from harness import keys
from harness.library import PYTHON_PATH, thole
from harness.one_node import OneNode, on_a_loop

WRONG = 7  # A condition that does not hold.
FOREVER_S = 3600  # A call that waits for this limit fails its test.


class Closes(OneNode):
    def test_a_close_stores_the_queue_or_raises_or_counts(self):
        logs = [thole.Client(self.made.path) for _ in range(3)]
        for log, expect in zip(logs, [None, WRONG, WRONG]):
            log.fileno()  # The records stay in the queue.
            log.submit(b"x", expect)
        self.assertRaises(thole.Refused, logs[1].close)
        self.assertEqual([logs[2].close(check=False), logs[0].close()], [1, 0])
        self.assertEqual([log.close() for log in logs], [0, 0, 0])
        self.assertEqual(self.made.read(), [b"x"])

    def test_a_close_counts_what_has_no_outcome_at_its_timeout(self):
        log = self.client(timeout=FOREVER_S)
        self.made[1].pause()
        log.submit(b"x", timeout=0)
        self.assertRaises(thole.Refused, log.close, 0.01)

    def test_a_close_neither_awaits_nor_reports_an_append_that_has_raised(self):
        log = self.client(timeout=FOREVER_S)
        self.made[1].pause()
        self.assertRaises(thole.Unknown, log.append, b"x", timeout=0.01)
        self.assertEqual(log.close(), 0)

    def test_the_close_of_another_thread_hides_no_loss(self):
        log = self.client()
        log.submit(b"x", WRONG)
        with concurrent.futures.ThreadPoolExecutor(1) as other:
            self.assertIsInstance(other.submit(log.close).exception(), thole.Refused)
        self.assertRaises(thole.Refused, log.close)

    def test_a_close_during_an_exception_gives_up_and_keeps_both_exception_and_loss(self):
        log = thole.Client(self.made.path, timeout=FOREVER_S)
        self.made[1].pause()
        log.submit(b"x", timeout=0)
        with warnings.catch_warnings(), self.assertRaises(KeyError):
            warnings.simplefilter("error")
            try:
                raise KeyError
            finally:
                log.close()
        self.assertRaises(thole.Refused, log.close)

    def test_a_client_that_lives_within_a_handler_raises_as_usual(self):
        try:
            raise KeyError
        except KeyError:
            log = self.client()
            log.submit(b"x", WRONG)
            self.assertRaises(thole.Refused, log.close)

    @on_a_loop
    async def test_a_cancelled_block_or_close_stays_cancelled(self):
        async def write(in_close):
            async with thole.AsyncClient(self.made.path, timeout=FOREVER_S) as log:
                await log.submit(b"x")
                asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
                if not in_close:
                    await asyncio.Future()
        self.made[1].pause()
        for in_close in False, True:
            with self.assertWarns(thole.Unnoticed):
                done, _ = await asyncio.wait([asyncio.create_task(write(in_close))])
            self.assertTrue(done.pop().cancelled())

    @on_a_loop
    async def test_wait_for_hides_no_loss_although_it_starts_another_task(self):
        async def flush_elsewhere():
            return await log.flush(check=False)
        log = thole.AsyncClient(self.made.path)
        for ending in log.flush, log.close:
            await asyncio.wait_for(log.submit(b"x", WRONG), FOREVER_S)
            self.assertEqual(await asyncio.create_task(flush_elsewhere()), 1)
            with self.assertRaises(thole.Refused):
                await asyncio.wait_for(ending(), FOREVER_S)

    @on_a_loop
    async def test_wait_for_reports_a_loss_once_and_also_after_the_close_of_another_task(self):
        async def close_elsewhere():
            return await log.close(check=False)
        log = thole.AsyncClient(self.made.path)
        await log.submit(b"x", WRONG)
        self.assertEqual(await asyncio.wait_for(log.flush(check=False), FOREVER_S), 1)
        self.assertEqual(await log.flush(check=False), 0)
        await log.submit(b"x", WRONG)
        self.assertEqual(await asyncio.create_task(close_elsewhere()), 1)
        self.assertEqual(await asyncio.wait_for(log.close(check=False), FOREVER_S), 1)

    def test_a_close_within_a_handler_counts_its_losses(self):
        log = thole.Client(self.made.path)
        log.submit(b"x", WRONG)
        try:
            raise KeyError
        except KeyError:
            with self.assertWarns(thole.Unnoticed):
                self.assertEqual(log.close(check=False), 1)


class Programs(OneNode):
    def run_program(self, text):
        start = f"import asyncio, gc, sys, thole\npath = {str(self.made.path)!r}\n"
        return subprocess.run([sys.executable, "-c", start + text], text=True, capture_output=True,
                              env={**os.environ, "PYTHONPATH": PYTHON_PATH},
                              timeout=harness.PATIENCE_S)

    def test_a_program_without_a_close_stores_its_records_or_exits_with_1(self):
        programs = ["log = thole.Client(path); log.fileno(); log.submit(b'x', %s)",
                    "thole.Client(path).submit(b'x', %s)",
                    "asyncio.run(thole.AsyncClient(path).submit(b'x', %s))",
                    "with thole.Client(path) as log: log.submit(b'x', %s); sys.exit()"]
        for program in programs:
            self.assert_exit(self.run_program(program % WRONG), 1, "thole.Refused")
        for program in programs[:3]:  # The last one gives a busy machine only half a second.
            done = self.run_program(program % None)
            self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertEqual(self.made.read(), [b"x"] * 3)

    def test_an_exception_that_ends_well_does_not_hide_a_loss(self):
        for program in (
                "def write():\n    with thole.Client(path) as log:\n"
                f"        yield log.submit(b'x', {WRONG})\n"
                "writer = write(); next(writer); writer.close()",
                "async def write():\n    async with thole.AsyncClient(path) as log:\n"
                f"        await log.submit(b'x', {WRONG})\n"
                "        asyncio.get_running_loop().call_soon(sys.exit, 0)\n"
                "        await asyncio.Future()\n"
                "asyncio.run(write())"):
            self.assert_exit(self.run_program(program), 1, "exit with 1")

    def test_a_dropped_client_with_a_loss_fails_the_program(self):
        self.assert_exit(self.run_program(
            f"thole.Client(path).submit(b'x', {WRONG}); gc.collect()"), 1, "exit with 1")

    def test_a_program_that_has_got_the_failure_chooses_its_exit_code(self):
        for ending in "append.result()", "log.flush()", "with log: sys.exit(3)":
            done = self.run_program(f"log = thole.Client(path)\nappend = log.submit(b'x', {WRONG})"
                                    f"\ntry:\n    {ending}\nexcept thole.Refused:\n    sys.exit(3)")
            self.assert_exit(done, 3)

    def test_after_a_traceback_the_exit_does_not_wait_for_the_cluster(self):
        self.made[1].pause()
        self.assert_exit(self.run_program(
            f"log = thole.Client(path, timeout={FOREVER_S}); log.submit(b'x'); raise KeyError"),
            1, "KeyError", "thole.Refused")


class Locks(OneNode):
    def test_a_block_raises_its_loss_once_and_releases_the_lock(self):
        log = self.client()
        with self.assertRaises(thole.Refused), log.lock("job", lease=FOREVER_S) as old:
            old.submit(b"x", WRONG)
        with self.client().lock("job"):
            pass
        with log.lock("job") as new:
            for call, data in [(old.submit, b"x"), (old.append, b"x"), (old.submit_batch, [b"x"]),
                               (old.append_batch, [b"x"])]:
                with self.assertRaises(thole.Error) as caught:
                    call(data)
                self.assertEqual(caught.exception.errno, errno.ENOLCK)
            self.assertEqual([new.append_batch([b"a"]), new.submit_batch([b"b"]).result()], [0, 1])

    @on_a_loop
    async def test_a_block_of_asyncio_does_the_same(self):
        async with thole.AsyncClient(self.made.path) as log:
            with self.assertRaises(thole.Refused):
                async with log.lock("job", lease=FOREVER_S) as old:
                    await old.submit(b"x", WRONG)
            with self.client().lock("job"):
                pass
            async with log.lock("job") as new:
                for call, data in [(old.submit, b"x"), (old.append, b"x"),
                                   (old.submit_batch, [b"x"]), (old.append_batch, [b"x"])]:
                    with self.assertRaises(thole.Error) as caught:
                        await call(data)
                    self.assertEqual(caught.exception.errno, errno.ENOLCK)
                self.assertEqual(await new.append_batch([b"a"]), 0)
                self.assertEqual(await (await new.submit_batch([b"b"])), 1)

    def test_the_block_of_an_old_tenure_does_not_release_the_next_one(self):
        log = self.client()
        with self.assertRaises(thole.Error) as caught, log.lock("job", lease=FOREVER_S):
            log.unlock()
            new = log.lock("job", lease=FOREVER_S)
        self.assertEqual((caught.exception.errno, new.append(b"x")), (errno.ENOLCK, 0))

    @on_a_loop
    async def test_an_append_of_asyncio_belongs_to_the_tenure_of_its_call(self):
        async with thole.AsyncClient(self.made.path) as log:
            async with log.lock("job"):
                calls = [log.append(b"x"), log.append_batch([b"x"])]
            async with log.lock("job"):
                errors = await asyncio.gather(*calls, return_exceptions=True)
        self.assertEqual([getattr(error, "errno", 0) for error in errors], [errno.ENOLCK] * 2)

    def test_the_block_of_a_lost_lock_names_its_loss_as_the_cause(self):
        log = self.client()
        with self.assertRaises(thole.Error) as caught, log.lock("job", lease=FOREVER_S) as lock:
            self.assert_exit(harness.thole("sessions", "-c", self.made.path, "--end=lock:job",
                                           "--end=lease:job", "--force"), 0)
            lock.submit(b"x")
        self.assertEqual(caught.exception.errno, errno.ENOLCK)
        self.assertIsInstance(caught.exception.__cause__, thole.NotCommitted)


class ObviousPrograms(OneNode):
    def test_last_alone_counts_from_the_end(self):
        log = self.client()
        log.append_batch([b"x"] * 5)
        self.assertEqual([record.offset for record in log.read(last=2)], [3, 4])
        for saved in 0, thole.START:
            self.assertEqual([record.offset for record in log.read(saved, 1, last=2)], [0])

    def test_a_batch_takes_no_line_of_python_for_each_record(self):
        log, records, lines = self.client(), [b"%d" % i * (i % 3) for i in range(5000)], []
        log.append(b"connected")

        def trace(frame, *_):
            lines.append(frame.f_code.co_name)
            return trace
        sys.settrace(trace)
        self.addCleanup(sys.settrace, None)
        batches = [log.submit_batch(records), log.submit_batch(records)]
        log.flush()
        sys.settrace(None)
        self.assertLess(sum(map(lines.count, ["settle", "bytes_of", "batch", "<genexpr>"])), 2000)
        self.assertEqual([batch.result() for batch in batches], [1, 5001])
        self.assertEqual([record.data for record in log.read(1)], records * 2)

    def test_health_does_not_wait_for_a_thread_that_waits_in_libthole(self):
        def poll(*arguments):
            waits.set()
            return real(*arguments) if has_health.wait(harness.PATIENCE_S) else 0
        real, log = thole._native.blocking.thole_poll, self.client()
        waits, has_health = threading.Event(), threading.Event()
        with (mock.patch.object(thole._native.blocking, "thole_poll", poll),
              concurrent.futures.ThreadPoolExecutor(1) as other):
            append = other.submit(log.append, b"x")
            self.assertTrue(waits.wait(harness.PATIENCE_S))
            self.assertEqual((log.health().queued_bytes, append.done()), (32, False))
            has_health.set()
        self.assertEqual((append.result(), log.health().queued_bytes), (0, 0))

    def test_submit_and_poll_do_not_wait_for_a_name_server(self):
        def look_up(_):
            asked.set()
            answered.wait(harness.PATIENCE_S)
            ended.set()
        asked, answered, ended = (threading.Event() for _ in range(3))
        log = self.enterContext(thole.Client(
            addresses="localhost:" + self.made[1].address.split(":")[1], timeout=FOREVER_S,
            cluster=int(harness.cluster.CLUSTER_ID, 16), key=keys.LINES["admin"]))
        self.made[1].pause()
        with mock.patch.object(thole._native.blocking, "thole_lookup_run", look_up):
            log.submit(b"x")
            harness.wait_for(lambda: log.poll(0) or asked.is_set(), "the client looks its name up")
            log.submit(b"y")
            self.assertFalse(ended.is_set())
        answered.set()
        self.made[1].resume()
        self.assertEqual(log.flush(), 0)

    @on_a_loop
    async def test_no_print_or_traceback_shows_the_key(self):
        def assert_hidden(shown):
            self.assertNotIn(max(keys.LINES["admin"].split(), key=len), shown)

        @contextlib.contextmanager
        def failing():
            try:
                yield
                self.fail("no error")
            except thole.Error as error:
                assert_hidden("".join(traceback.TracebackException.from_exception(
                    error, capture_locals=True).format()))
        log = self.client(key=keys.LINES["admin"])
        async with thole.AsyncClient(self.made.path, key=keys.LINES["admin"]) as other:
            assert_hidden(f"{log} {vars(log)} {other} {vars(other)} {other._settings.key}")
            for suffix in "\0", "!", "\ud800":
                with failing():
                    thole.Client(self.made.path, key=keys.LINES["admin"].strip() + suffix)
                with failing():
                    log.set_key(keys.LINES["admin"].strip() + suffix)
                with failing():
                    await other.set_key(keys.LINES["admin"].strip() + suffix)
        with failing():
            await thole.AsyncClient("missing.ini", key=keys.LINES["admin"]).connect()


if __name__ == "__main__":
    harness.main()
