"""Early acknowledgements with real nodes: power cuts, flushes, and the Python binding."""
import asyncio
import concurrent.futures
import errno
import re
from unittest import mock

import harness
from harness.early import Holding
from harness.library import thole
from harness.one_node import on_a_loop


class Three(Holding):
    def setUp(self):
        self.leader = self.start(self.cluster())["leader"]

    def kill_all(self):
        for node in self.made.nodes:
            node.kill()


class Crashes(Three):
    @harness.part("faults")
    def test_a_record_outlives_any_one_node_without_its_client(self):
        made = self.made
        for distance in 1, 2, 0:
            victim = made.nodes[(made.wait_healthy()["leader"] - 1 + distance) % 3]
            log = self.early_client()
            with self.held():
                offset = log.append(b"early")
                victim.kill()
            victim.start()
            self.assertIn((offset, b"early"), made.read("--linearizable", offsets=True))
            log.close()

    def test_the_client_restores_a_record_that_all_have_lost_and_a_flush_keeps_it(self):
        log = self.early_client()
        with self.held():
            self.assertEqual(log.append(b"early"), 1)
            self.kill_all()
        self.made.start()
        self.assertEqual(self.made.read("--linearizable"), [b"first"])
        log.flush()
        self.kill_all()
        self.made.start()
        self.assertEqual(self.made.read("--linearizable"), [b"first", b"early"])

    def test_a_changed_offset_reaches_its_thread_although_another_has_flushed(self):
        log = self.early_client()
        other = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        with self.held():
            self.assertEqual(log.append(b"early"), 1)
            self.kill_all()
        self.made.start()
        self.assertEqual(self.made.append([b"intruder"]), [1])
        for _ in range(2):
            error = other.submit(log.flush).exception()
            self.assertEqual((type(error), error.reason, error.sequence, error.detail),
                             (thole.Unconfirmed, "moved", 2, 1))
        log.reopen()
        self.assertEqual(other.submit(log.flush).result(), 0)
        self.assertRaises(thole.Unconfirmed, log.close)
        self.assertEqual(self.made.read(), [b"first", b"intruder", b"early"])


@harness.part("faults")
class GivenUp(Three):
    """The nodes lose the record at offset 1, and stay down for longer than the timeout."""

    def lose_a_record(self):
        log = self.early_client(session="worker", timeout=3)
        with self.held():
            self.assertEqual(log.append(b"early"), 1)
            self.kill_all()
        return log

    def assert_names_it(self, caught):
        self.assertEqual((caught.exception.reason, caught.exception.detail), ("unconfirmed", 1))
        self.assertRegex(str(caught.exception), "offset 1 ")

    def test_the_next_append_and_the_flush_name_the_first_offset(self):
        log = self.lose_a_record()
        for call in lambda: log.append(b"next"), log.flush:
            with self.assertRaises(thole.NotCommitted) as caught:
                call()
            self.assert_names_it(caught)
        self.assertEqual(log.session.stopped, "unconfirmed")
        log.reopen()
        self.made.start()
        self.made.wait_healthy()
        self.assertEqual(log.append(b"early"), 1)
        log.close()

    def test_reopen_after_the_timeout_of_a_call_does_not_pass_it(self):
        log = self.lose_a_record()
        with self.assertRaises(thole.Unknown) as caught:
            log.append(b"next", timeout=0.01)
        self.assertEqual(caught.exception.reason, "timed_out")
        with self.assertRaises(thole.Unconfirmed) as caught:
            log.reopen()
        self.assert_names_it(caught)
        log.reopen()
        self.assertRaises(thole.Unconfirmed, log.close)

    @on_a_loop
    async def test_reopen_of_asyncio_does_not_pass_it(self):
        log = thole.AsyncClient(self.made.path, ack="early", timeout=3)
        await log.append(b"first", expect=0)
        with self.held():
            self.assertEqual(await log.append(b"early"), 1)
            self.kill_all()
        for call in log.reopen, log.close:
            with self.assertRaises(thole.Unconfirmed) as caught:
                await call()
            self.assert_names_it(caught)


class Python(Three):
    def test_the_outcome_is_replicated_and_flush_and_reads_wait_for_the_disks(self):
        log = self.early_client(records_max=2)
        with self.held():
            append = log.submit(b"early")
            self.assertEqual((append.result(), append.outcome, append.offset), (1, "replicated", 1))
            for call in lambda: log.flush(0.01), lambda: next(log.read(timeout=0.01)):
                with self.assertRaises(thole.Error) as caught:
                    call()
                self.assertEqual(caught.exception.errno, errno.ETIMEDOUT)
        self.assertEqual([log.append(b"more") for _ in range(8)], list(range(2, 10)))
        self.assertEqual(len(list(log.read())), 10)
        log.append(b"before a lock")
        with log.lock("job"):
            append = log.submit(b"locked")
        self.assertEqual(append.outcome, "committed")
        metrics = harness.thole("metrics", "-c", self.made.path).stdout
        self.assertGreater(sum(map(int, re.findall(r"early_replies_total.*} (\d+)", metrics))), 0)
        self.assertRaises(ValueError, thole.Client, self.made.path, ack="soon")

    @harness.part("faults")
    def test_an_exception_that_ends_the_block_leaves_a_warning(self):
        log = self.early_client()
        with self.held(), self.assertWarns(thole.Unnoticed), self.assertRaises(KeyError), log:
            log.append(b"early")
            raise KeyError

    @harness.part("faults")
    def test_close_refuses_the_appends_that_it_would_not_wait_for(self):
        log = self.early_client()
        other = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        flush = log._waiting.flush

        def flush_and_append(*arguments):
            flush(*arguments)
            self.assertRaisesRegex(thole.Error, "closed", other.submit(log.append, b"late").result)
        with mock.patch.object(log._waiting, "flush", flush_and_append), log:
            log.append(b"early")
        self.assertEqual(self.made.read("--linearizable"), [b"first", b"early"])

    @harness.part("faults")
    @on_a_loop
    async def test_asyncio_close_flushes_earlier_appends_and_refuses_later_ones(self):
        for offset, is_open in enumerate([True, False]):
            log = thole.AsyncClient(self.made.path, ack="early")
            if is_open:
                await log.connect()
            *results, late = await asyncio.gather(log.append(b"early"), log.close(),
                                                  log.append(b"late"), return_exceptions=True)
            self.assertEqual(results, [offset, 0])
            self.assertIn("the client is closed", str(late))

    @on_a_loop
    async def test_asyncio_flushes_and_raises_at_the_end_of_its_block(self):
        with self.assertRaises(thole.Unconfirmed):
            async with thole.AsyncClient(self.made.path, ack="early", records_max=1) as log:
                await asyncio.gather(*(log.append(b"first") for _ in range(3)))
                await log.flush()
                with self.held():
                    self.assertEqual(await log.append(b"early"), 3)
                    flush = asyncio.create_task(log.flush())
                    self.assertEqual((await asyncio.wait([flush], timeout=0.01))[1], {flush})
                await flush
                with self.held():
                    self.assertEqual(await log.append(b"moved"), 4)
                    self.kill_all()
                self.made.start()
                self.assertEqual(self.made.append([b"intruder"]), [4])


@harness.part("faults")
class Together(Holding):
    def test_seven_nodes_with_keys_groups_and_an_age_keep_a_record_through_three_crashes(self):
        made = self.cluster(7, groups=2, size="16MiB", storage="retention_age = 1h\n")
        leader = self.start(made)["leader"]
        log = self.early_client(group=1)
        with self.held():
            self.assertEqual(log.append(b"early"), 1)
            for distance in range(3):
                made.nodes[(leader - 1 + distance) % 7].kill()
        self.assertEqual(made.read("--group", "1", "--linearizable"), [b"first", b"early"])
        append = log.submit(b"without three voters")
        log.close()
        self.assertEqual(append.outcome, "committed")


if __name__ == "__main__":
    harness.main()
