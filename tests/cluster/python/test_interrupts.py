"""Exceptions that come at any time while a program uses the Python binding: of signal handlers, of
other threads, and one at each bytecode of the package. Each reaches the caller, and no record,
append or outcome is lost.
"""
import contextlib
import ctypes
import gc
import os
import signal
import sys
import threading
import time

import harness
from harness.cluster import Light
from harness.library import thole

RECORDS = 30000
LATEST_S = 0.003  # When a signal comes, at the latest.
FEW = 12  # Records where each bytecode is one run.
BYTECODES_MAX = 50000
HANDLED = 200  # Signals whose handler appends.


class Interrupted(Exception):
    pass


def press_ctrl_c(expected, delay_s):
    """Send SIGINT to this process, `delay_s` after the lock `expected` was released."""
    expected.acquire()
    time.sleep(delay_s)
    os.kill(os.getpid(), signal.SIGINT)


class Bytecodes:
    """Raises Interrupted before the bytecode `number` that runs in the binding."""

    def __init__(self, number):
        self.left = number

    def trace(self, frame, event, _):
        if not frame.f_code.co_filename.startswith(thole.__path__[0]):
            return None
        frame.f_trace_opcodes = True
        if event == "opcode":
            self.left -= 1
            if self.left == 0:
                raise Interrupted
        return self.trace

    def __enter__(self):
        sys.settrace(self.trace)

    def __exit__(self, *_):
        sys.settrace(None)


class Interrupts(Light):
    latest_s = LATEST_S

    def setUp(self):
        self.random = harness.rng(self)
        self.raised = 0
        self.made = self.cluster(1, durability="memory", size="64MiB")  # Thousands of commits.
        self.made.start()
        self.made.wait_healthy()
        ignored = []
        before = sys.unraisablehook, signal.signal(signal.SIGALRM, self.handle)
        sys.unraisablehook = lambda what: ignored.append(repr(what.exc_value))
        self.addCleanup(setattr, sys, "unraisablehook", before[0])
        self.addCleanup(signal.signal, signal.SIGALRM, before[1])
        self.addCleanup(lambda: self.assertEqual(ignored, [], "exceptions that nobody got"))

    def client(self, **options):
        client = thole.Client(self.made.path, **options)
        self.addCleanup(client.close)
        return client

    def handle(self, *_):
        self.raised += 1
        raise Interrupted

    def with_signals(self, work):
        """Call `work` again after each exception, until it returns. A signal comes during each
        call, or after it. Returns how many exceptions came."""
        caught = 0
        before = self.raised
        while True:
            try:
                signal.setitimer(signal.ITIMER_REAL, self.random.uniform(1e-6, self.latest_s))
                work()
                signal.setitimer(signal.ITIMER_REAL, 0)
                break
            except Interrupted:
                caught += 1
        self.assertEqual(caught, self.raised - before)
        return caught

    def at_each_bytecode(self, prepare):
        """Interrupt the work that `prepare` returns at its first bytecode in the binding, new work
        at the second one, and so on, until one ends before its bytecode. Each is called again."""
        for number in range(1, BYTECODES_MAX):
            work = prepare()
            try:
                with Bytecodes(number):
                    work()
                self.assertGreater(number, 10)
                return
            except Interrupted:
                work()
        self.fail(f"more than {BYTECODES_MAX} bytecodes")


class Reads(Interrupts):
    def fill(self, log, count):
        for number in range(count):
            log.submit(b"%d" % number)
        log.flush()

    def test_a_read_goes_on_after_each_signal(self):
        log = self.client()
        self.fill(log, RECORDS)
        records = log.read(0)
        found = []

        def work():
            for record in records:
                found.append((record.offset, record.data))
        caught = self.with_signals(work)
        self.assertGreater(caught, 3)
        self.assertEqual(found, [(number, b"%d" % number) for number in range(RECORDS)])

    def test_a_new_read_begins_within_the_handling_of_an_exception(self):
        log = self.client()
        self.fill(log, RECORDS)
        found = []

        def read():
            for record in log.read(len(found)):
                found.append(record.offset)

        def read_on():
            try:
                signal.setitimer(signal.ITIMER_REAL, self.random.uniform(1e-6, LATEST_S))
                read()
            except Interrupted:
                read()
        while len(found) < RECORDS:
            read_on()
            signal.setitimer(signal.ITIMER_REAL, 0)
        self.assertEqual(found, list(range(RECORDS)))

    def test_a_read_goes_on_after_an_exception_at_each_bytecode(self):
        log = self.client()
        self.fill(log, FEW)

        def prepare():
            records = log.read(0)
            found = []

            def work():
                for record in records:
                    found.append(record.offset)
                self.assertEqual(found, list(range(FEW)))
            return work
        self.at_each_bytecode(prepare)

    def test_ctrl_c_ends_the_wait_of_a_tail_and_the_tail_goes_on(self):
        # A job in the background of a shell begins with SIGINT ignored.
        before = signal.signal(signal.SIGINT, signal.default_int_handler)
        self.addCleanup(signal.signal, signal.SIGINT, before)
        log = self.client()
        writer = self.client()
        self.fill(writer, 3)
        tail = log.tail(2)
        self.assertEqual([next(tail).offset, next(tail).offset], [1, 2])
        for offset in range(3, 6):
            expected = threading.Lock()  # Unlike an Event, a signal cannot leave it half set.
            expected.acquire()
            sender = threading.Thread(target=press_ctrl_c,
                                      args=(expected, self.random.uniform(0, 0.2)))
            sender.start()
            with self.assertRaises(KeyboardInterrupt):
                expected.release()
                next(tail)
            sender.join()
            writer.append(b"more")
            self.assertEqual(next(tail).offset, offset)

    def test_reads_take_turns(self):
        log = self.client()
        self.fill(log, 3 * thole._reader.RECORDS_HELD_MAX)
        whole = log.read()
        tail = log.tail(1)
        found = []
        for record in whole:
            found.append(record.offset)
            if record.offset % 1000 == 0:
                self.assertEqual([one.offset for one in log.read(record.offset, 2)],
                                 [record.offset, record.offset + 1])
                self.assertEqual(log.append(b"later"), next(tail).offset)
        self.assertEqual(found, list(range(3 * thole._reader.RECORDS_HELD_MAX)))

    def test_a_read_that_is_closed_half_way_gives_no_more(self):
        log = self.client()
        self.fill(log, 100)
        with contextlib.closing(log.read()) as records:
            self.assertEqual(next(records).offset, 0)
        self.assertEqual(list(records), [])
        for record in log.read():
            break
        self.assertEqual(record.offset, 0)
        self.assertEqual(len(list(log.read())), 100)

    def test_poll_waits_for_the_records_of_a_tail(self):
        log = self.client()
        writer = self.client()
        self.fill(writer, 1)
        tail = log.tail()
        self.assertEqual(next(tail).offset, 0)
        self.assertFalse(log.poll(0.05))
        for _ in range(3):
            writer.submit(b"x")
        writer.flush()
        found = []
        while len(found) < 3:
            self.assertTrue(log.poll(harness.PATIENCE_S))
            found.append(next(tail).offset)
        self.assertEqual(found, [1, 2, 3])

    def test_a_thread_reads_on_after_exceptions_of_another_thread(self):
        log = self.client()
        writer = self.client()
        parts = 10
        records = log.read(0, follow=True)  # It cannot end before the last exception.
        found = []
        tries = []

        def read():
            while len(found) < RECORDS:
                try:
                    tries.append(len(found))
                    for record in records:
                        found.append(record.offset)
                        if record.offset == RECORDS - 1:
                            return
                except Interrupted:
                    pass
        reader = threading.Thread(target=read, daemon=True)
        reader.start()
        for part in range(1, parts + 1):
            self.made.wait(lambda: len(tries) == part, "the thread reads")
            self.fill(writer, RECORDS // parts)
            if part < parts:
                ctypes.pythonapi.PyThreadState_SetAsyncExc(
                    ctypes.c_ulong(reader.ident), ctypes.py_object(Interrupted))
        reader.join(harness.PATIENCE_S)
        self.assertEqual(found, list(range(RECORDS)))


class Appends(Interrupts):
    def test_flush_goes_on_after_each_signal_and_every_outcome_comes(self):
        log = self.client()
        offset = 0
        caught = 0
        while caught < 20:
            appends = [log.submit(b"x" * 100) for _ in range(self.random.randrange(1, 3000))]
            caught += self.with_signals(log.flush)
            self.assertEqual(log.pending, 0)
            self.assertEqual([append.result() for append in appends],
                             list(range(offset, offset + len(appends))))
            offset += len(appends)

    @harness.part("commands")
    def test_flush_goes_on_after_an_exception_at_each_bytecode(self):
        log = self.client()
        offsets = iter(range(0, BYTECODES_MAX * FEW, FEW))

        def prepare():
            appends = [log.submit(b"%d" % number) for number in range(FEW)]
            first = next(offsets)

            def work():
                log.flush()
                self.assertEqual([append.offset for append in appends],
                                 list(range(first, first + FEW)))
                self.assertEqual(log.pending, 0)
            return work
        self.at_each_bytecode(prepare)

    @harness.part("commands")
    def test_no_signal_makes_a_flush_pass_a_loss(self):
        def flush():
            try:
                log.flush()
            except thole.Refused:
                reported[0] += 1  # No signal comes before this line, because it calls nothing.
        log, reported, caught = self.client(), [0], 0
        self.latest_s = 0.0003
        while caught < 300:
            before = reported[0]
            log.submit(b"x", expect=7)
            caught += self.with_signals(flush)
            self.assertEqual(reported[0], before + 1)

    @harness.part("commands")
    def test_a_signal_handler_may_append_at_each_call_of_an_append(self):
        def profile(frame, event, _):
            if event in ("c_return", "return") and frame.f_code.co_name == "offer" and left[0] > 0:
                left[0] -= 1
                appends.append(log.submit(b"handler"))
        log, appends = self.client(), []
        for count in range(1, 8):
            left = [count]
            sys.setprofile(profile)
            try:
                appends.append(log.submit(b"main"))
            finally:
                sys.setprofile(None)
        self.assertGreater(len(appends), 20)
        appends.sort(key=lambda append: append._tag)  # libthole finds an append by rising tags.
        self.assertEqual([append.result() for append in appends], list(range(len(appends))))

    def submit_up_to(self, log, end):
        """The session says what the log has, or will have: the rest is appended."""
        while log.session.next <= end:
            log.submit(b"%d" % log.session.next)
        log.flush()

    def test_the_session_says_whether_an_interrupted_submit_counts(self):
        log = self.client(session="counted", records_max=64)
        log.connect()
        caught = self.with_signals(lambda: self.submit_up_to(log, 20000))
        self.assertGreater(caught, 3)
        self.assertEqual([int(record.data) for record in log.read()], list(range(1, 20001)))

    @harness.part("commands")
    def test_submit_is_interrupted_at_each_bytecode(self):
        log = self.client(session="counted", records_max=2)
        ends = iter(range(3, BYTECODES_MAX, 3))
        log.connect()

        def prepare():
            end = next(ends)
            return lambda: self.submit_up_to(log, end)
        self.at_each_bytecode(prepare)
        records = [int(record.data) for record in log.read()]
        self.assertEqual(records, list(range(1, len(records) + 1)))

    def test_a_signal_handler_may_append(self):
        log = self.client()
        handled = []

        def handle(*_):
            """A periodic timer would leave a slow host no time for anything else."""
            handled.append(log.submit(b"handler"))
            if len(handled) < HANDLED:
                signal.setitimer(signal.ITIMER_REAL, 0.0007)
        signal.signal(signal.SIGALRM, handle)
        signal.setitimer(signal.ITIMER_REAL, 0.001)
        appends = [log.submit(b"main") for _ in range(5000)]
        log.flush()
        found = [record.data for record in log.read()]
        self.made.wait(lambda: len(handled) == HANDLED, "the last signal is handled")
        log.flush()
        self.assertEqual(found.count(b"main"), len(appends))
        offsets = [append.result() for append in appends + handled]
        self.assertEqual(sorted(offsets), list(range(len(appends) + len(handled))))

    @harness.part("commands")
    def test_a_signal_handler_may_append_at_each_bytecode_of_flush(self):
        log = self.client()
        handled = []

        def trace(frame, *_):
            if frame.f_code is not thole.Client.flush.__code__:
                return None
            frame.f_trace_opcodes = True
            handled.append(log.submit(b"handler"))
            return trace
        sys.settrace(trace)
        try:
            log.flush()
        finally:
            sys.settrace(None)
        self.assertGreater(len(handled), 10)
        self.assertEqual([append.result() for append in handled], list(range(len(handled))))


class Clients(Interrupts):
    @staticmethod
    def descriptors():
        return len(os.listdir("/proc/self/fd"))

    @harness.part("commands")
    def test_a_client_whose_opening_is_interrupted_is_closed(self):
        before = self.descriptors()
        opened = []
        self.at_each_bytecode(lambda: lambda: opened.append(thole.Client(self.made.path)))
        for client in opened:
            client.close()
        gc.collect()
        self.assertEqual(self.descriptors(), before)

    def test_an_exception_leaves_a_with_block_and_closes_the_client(self):
        before = self.descriptors()
        with self.assertRaises(Interrupted):
            with thole.Client(self.made.path) as log:
                signal.setitimer(signal.ITIMER_REAL, 0.05)
                next(log.tail())
        self.assertEqual(self.descriptors(), before)
        with self.assertRaisesRegex(ValueError, "closed"):
            log.poll()

    def test_a_child_of_fork_leaves_the_client_to_its_parent(self):
        log = self.client(session="parent")
        self.assertEqual(log.append(b"0"), 0)
        appends = [log.submit(b"%d" % number) for number in range(1, 100)]
        child = os.fork()
        if child == 0:
            code = 1
            try:
                log.append(b"child")
            except ValueError as refused:
                log.close()
                with thole.Client(self.made.path) as own:
                    own.append(b"own")
                code = 0 if "open another client here" in str(refused) else 2
            finally:
                os._exit(code)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        log.flush()
        self.assertEqual({append.outcome for append in appends}, {"committed"})
        records = [record.data for record in log.read()]
        self.assertEqual([data for data in records if data != b"own"],
                         [b"%d" % number for number in range(100)])
        self.assertEqual(len(records), 101)


if __name__ == "__main__":
    harness.main()
