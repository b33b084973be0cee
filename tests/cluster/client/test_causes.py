"""An incomplete read never ends like a complete one, and each failure names its cause."""
import asyncio
import concurrent.futures
import errno
import os
import select
import socket
from pathlib import Path
import subprocess

import harness
from harness.library import thole
from harness.one_node import on_a_loop
from harness.records import Records, Stream, run

COUNT = 120  # This many large records fit neither a reader's buffers nor a node's memory.


class LongPath(asyncio.DatagramProtocol):
    """Stands between one client and the node, and delays each frame by 50 ms."""

    def __init__(self, address):
        host, port = address.split(":")
        self.node = socket.gethostbyname(host), int(port)

    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, sender):
        if sender != self.node:
            self.client = sender
        asyncio.get_running_loop().call_later(0.05, self.transport.sendto, data,
                                              self.client if sender == self.node else self.node)


class Causes(Records):
    def setUp(self):
        self.made, _ = self.healthy(count=1, size="32MiB")
        self.node = self.made[1]

    def client(self, **options):
        return self.enterContext(thole.Client(self.made.path, **options))

    def fill(self):
        self.made.append((b"x" * 60000 + b"\n") * COUNT)

    def first_warning(self, tail):
        self.assertTrue(select.select([tail.process.stderr], [], [], harness.PATIENCE_S)[0])
        return tail.process.stderr.readline().decode()

    def test_a_read_continues_after_the_timeout_of_its_client(self):
        self.fill()
        records, offsets, errors = self.client(timeout=1).read(), [], set()
        while True:
            try:
                for record in records:
                    offsets.append(record.offset)
                    if record.offset == 0:
                        self.node.pause()
                break
            except thole.Error as error:
                errors.add(error.errno)
                self.node.resume()
        self.assertEqual((offsets, errors), (list(range(COUNT)), {errno.ETIMEDOUT}))

    @on_a_loop
    async def test_no_error_turns_into_the_end_of_a_read(self):
        async with thole.AsyncClient(self.made.path, timeout=1) as log:
            beyond, unanswered = self.client().read(9), log.read()
            for _ in range(2):
                self.assertRaisesRegex(thole.Error, "offset 9", next, beyond)
                self.assertRaisesRegex(thole.Error, "offset 9", list, beyond.batches())
            self.node.pause()
            for _ in range(2):
                with self.assertRaisesRegex(thole.Error, self.node.address):
                    await anext(unanswered)

    def test_an_append_that_times_out_names_the_silent_address(self):
        used = self.client(timeout=5)
        used.append(b"before")
        command = Stream(self, "append", "-c", self.made.path, "--timeout", "5s")
        command.put(b"before")
        command.wait_lines(1)
        self.node.stop()
        command.put(b"lost")
        for log in used, self.client(timeout=0.1):
            self.assertRaisesRegex(thole.Error, f"reopen.*{self.node.address}", log.append, b"lost")
        self.assertIn(self.node.address, command.end()[1])
        with self.assertRaisesRegex(thole.Unknown, self.node.address):
            thole.Client(self.made.path).append(b"lost", timeout=0.1)

    @on_a_loop
    async def test_the_command_outlasts_its_timeout_while_lines_commit(self):
        """Each line has a condition, and so takes a round trip of its own."""
        path, _ = await asyncio.get_running_loop().create_datagram_endpoint(
            lambda: LongPath(self.node.address), ("127.0.0.1", 0))
        far = Path(self.made.folder, "far.ini")
        far.write_text(Path(self.made.path).read_text().replace(
            self.node.address, "%s:%d" % path.get_extra_info("sockname")))
        done = await asyncio.to_thread(run, "append", "-c", far, "--timeout", "5s", "--expect", "0",
                                       "--from-json", stdin=b'{"data":""}\n' * 60)
        path.close()
        self.assert_ran(done, 0)
        self.assertEqual(len(done.stdout.split()), 60)

    def test_a_second_thread_may_reopen_after_the_first_has_continued(self):
        log = self.client(session="orders")
        log.connect()
        self.client(session="orders").connect()
        self.assertRaises(thole.Refused, log.append, b"fenced")
        log.reopen()
        epoch = log.connect().epoch
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(log.reopen).result()
            append = log.submit(b"next")
            pool.submit(log.reopen).result()
        self.assertEqual((append.result(), log.session.epoch), (0, epoch))

    def test_a_tail_names_a_damaged_record(self):
        self.made.append(b"before\n")
        self.made.append(b"to be damaged\n")
        self.fill()
        with open(os.path.join(self.node.data, "log"), "r+b") as file:
            os.pwrite(file.fileno(), b"?", file.read().index(b"to be damaged"))
            os.fsync(file.fileno())
        tail = Stream(self, "tail", "-c", self.made.path, "-f", "--from", "0")
        self.assertRegex(self.first_warning(tail), "offset 1 .*damaged")

    def test_a_tail_names_the_address_after_a_clean_stop(self):
        self.made.append(b"before\n")
        tails = [Stream(self, "tail", "-c", self.made.path, "-f", *more)
                 for more in ([], ["--node", "1"])]
        for tail in tails:
            tail.wait_lines(1)
        self.node.stop()
        for tail in tails:
            self.assertIn(f"no answer from {self.node.address}", self.first_warning(tail))

    def test_blank_lines_of_json_are_skipped_but_count_in_messages(self):
        text = b'\xef\xbb\xbf\r\n{"data":"a","continues":true}\n \t\r\n{"data":""}\n\n'
        self.assertEqual(self.made.append(text, "--from-json"), [0, 1])
        self.assertEqual(self.made.append(b"\n\n", "--from-json", "--atomic"), [])
        done = run("append", "-c", self.made.path, "--from-json", stdin=text + b"wrong\n")
        self.assert_ran(done, 1, "line 6 is not", "lines 1 to 4 are", "line 6 and those after")

    def test_a_message_names_the_stored_lines_although_many_later_ones_are_decoded(self):
        with subprocess.Popen([harness.THOLE, "append", "-c", self.made.path, "--from-json",
                               "--timeout", "2s"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, bufsize=0, pipesize=1 << 20) as append:
            append.stdin.write(b'{"data":""}\n' * 3)
            self.assertEqual([int(append.stdout.readline()) for _ in range(3)], [0, 1, 2])
            self.node.pause()
            append.stdin.write(b'{"data":""}\n\n' * 70000)
            self.assertIn(b"lines 1 to 3 are in the log", append.communicate()[1])


if __name__ == "__main__":
    harness.main()
