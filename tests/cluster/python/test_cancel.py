"""Cancels each call of AsyncClient at each of its waits, and looks for later effects."""
import asyncio
import errno
import itertools
import socket
import types

import harness
from harness import keys
from harness.library import thole
from harness.one_node import OneNode, on_a_loop

WAITS_IN_OUTAGE = 5  # A call then waits without end, always at the same place.
QUIET_S = 0.12  # Longer than the pause before a request is repeated.
KIND_AT = 6  # In a frame.
OPEN, END, POSITION = 38, 48, 55


class Relay(asyncio.DatagramProtocol):
    """Stands between one client and the node. It notes the client's frames, and can drop them."""

    def __init__(self, address):
        host, port = address.split(":")
        self.node = socket.gethostbyname(host), int(port)
        self.is_down = False
        self.frames = []

    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, sender):
        if sender != self.node:
            self.client = sender
            self.frames.append(data)
        if not self.is_down:
            self.transport.sendto(data, self.client if sender == self.node else self.node)

    def take(self):
        """The frames that the client has sent since the last call."""
        with self.transport.get_extra_info("socket").dup() as source:
            try:
                while True:
                    self.datagram_received(*source.recvfrom(65536))
            except BlockingIOError:
                frames, self.frames = self.frames, []
                return frames


@types.coroutine
def cancelled_at(coroutine, number, on_cancel):
    """Run a coroutine, and cancel the task when it waits for the `number`th time."""
    resume, value = coroutine.send, None
    for count in itertools.count(1):
        try:
            awaited = resume(value)
        except StopIteration:
            return
        if count == number:
            asyncio.current_task().cancel()
            on_cancel()
        try:
            resume, value = coroutine.send, (yield awaited)
        except asyncio.CancelledError as error:
            resume, value = coroutine.throw, error


async def hold(log):
    async with log.lock("job", lease=3600):
        await asyncio.sleep(0)


async def submit(log):
    await log.submit(b"payload")


CALLS = {
    "append": lambda log: log.append(b"payload"),
    "append_batch": lambda log: log.append_batch([b"payload"] * 2),
    "batches": lambda log: anext(log.read().batches()),
    "connect": lambda log: log.connect(),
    "end_session": lambda log: log.end_session("other"),
    "enter": lambda log: log.__aenter__(),
    "flush": lambda log: log.flush(),
    "forget_position": lambda log: log.forget_position("reader"),
    "group_count": lambda log: log.group_count(),
    "lock": hold,
    "offset_at": lambda log: log.offset_at("now"),
    "position": lambda log: log.position("reader"),
    "read": lambda log: anext(log.read()),
    "reopen": lambda log: log.reopen(),
    "rewind_position": lambda log: log.rewind_position("reader", 0),
    "set_position": lambda log: log.set_position("reader", 1),
    "status": lambda log: log.status(),
    "submit": submit,
}


class Relayed(OneNode):
    async def open(self, **options):
        transport, relay = await asyncio.get_running_loop().create_datagram_endpoint(
            lambda: Relay(self.made[1].address), ("127.0.0.1", 0))
        return relay, thole.AsyncClient(
            addresses="%s:%d" % transport.get_extra_info("sockname"), memory_bytes=4 << 20,
            cluster=int(harness.cluster.CLUSTER_ID, 16), key=keys.LINES["admin"], **options)


class EachWait(Relayed):
    key_lines = keys.UNENCRYPTED  # The test looks for a record in the frames.

    async def attempt(self, name, number, is_down, is_warm):
        """Returns whether the call has waited so often."""
        self.other.set_position("reader", 1)
        self.other.reopen()
        self.other.connect()
        relay, log = await self.open()
        if is_warm:
            await log.append(b"warm")
        relay.is_down = is_down
        before = []

        async def call():
            await cancelled_at(CALLS[name](log), number, lambda: before.append(relay.take()))
        task = asyncio.create_task(call())
        await asyncio.wait([task], timeout=QUIET_S if is_down else None)
        if not task.done() and not before:  # It sleeps until the outage ends.
            before.append(relay.take())
            task.cancel()
        await asyncio.wait([task])
        was_cancelled = task.cancelled() or task.result()
        self.assertEqual(bool(was_cancelled), bool(before))
        del task
        relay.is_down = False
        if before:
            await asyncio.sleep(QUIET_S)
            await self.check(name, before[0], relay.take())
        await log.close()
        relay.take()
        await asyncio.sleep(0.002)
        self.assertEqual(relay.take(), [])
        relay.transport.close()
        return was_cancelled

    async def check(self, name, before, after):
        if name == "lock":  # It must send what frees the lock. A holder would keep it for an hour.
            async with thole.AsyncClient(self.made.path) as other:
                await hold(other)
        else:
            self.assertEqual({frame[KIND_AT] for frame in after} & {OPEN, END, POSITION}, set())
        if not any(b"payload" in frame for frame in before):
            self.assertFalse(any(b"payload" in frame for frame in after))


def define(name):
    async def test(self):
        self.other = self.client(session="other")
        self.other.append(b"first")
        cancelled_count = 0
        for is_down, is_warm in itertools.product([False, True], repeat=2):
            for number in range(1, WAITS_IN_OUTAGE + 1) if is_down else itertools.count(1):
                if not await self.attempt(name, number, is_down, is_warm):
                    break
                cancelled_count += 1
        self.assertGreaterEqual(cancelled_count, 2)
    setattr(EachWait, f"test_{name}_has_no_later_effect", on_a_loop(test))


for call_name in CALLS:
    define(call_name)


class Outage(Relayed):
    @on_a_loop
    async def test_unsent_appends_between_cancelled_ones_keep_their_order(self):
        random = harness.rng(self)
        relay, log = await self.open(records_max=100)
        relay.is_down = True
        async with log:
            calls = [[b"%d" % number * random.randrange(1, 99)] * random.choice([1, 1, 3])
                     for number in range(200)]
            tasks = [asyncio.create_task(log.append_batch(one) if one[1:] else log.append(*one))
                     for one in calls]
            for task in random.sample(tasks, 100):
                await asyncio.sleep(0)
                task.cancel()
            await asyncio.sleep(0)
            relay.is_down = False
        self.assertEqual([[one.data for one in batch] for batch in self.client().read().batches()],
                         [one for one, task in zip(calls, tasks) if not task.cancelled()])
        relay.transport.close()

    async def lose_lock(self, wait, **options):
        relay, log = await self.open()
        with self.assertRaises(thole.Error) as caught:
            async with log, log.lock("job", lease=2, **options) as lock:
                relay.is_down = True
                await wait(lock)
        self.assertEqual(caught.exception.errno, errno.ENOLCK)
        relay.transport.close()

    @on_a_loop
    async def test_the_loss_of_a_lock_cancels_its_block(self):
        await self.lose_lock(lambda _: asyncio.Future(), cancel=True)

    @on_a_loop
    async def test_a_task_can_await_the_loss(self):
        await self.lose_lock(lambda lock: lock.lost())

    @on_a_loop
    async def test_a_loss_without_a_listener_warns(self):
        with self.assertWarns(thole.Unnoticed):
            await self.lose_lock(lambda _: asyncio.sleep(3))


if __name__ == "__main__":
    harness.main()
