"""Readers of the library: several at once, whole batches, bounds, and copies of a log."""
import asyncio
import contextlib
import ctypes
import errno

import harness
from harness.library import thole
from harness.records import Records, renamed, run

native = thole._native


def batches_of(records):
    return [[record.data for record in batch] for batch in records.batches()]


class Readers(Records):
    def client(self, made):
        return self.enterContext(thole.Client(made.path))

    def filled(self, **more):
        made, _ = self.healthy(count=1, **more)
        log, random = self.client(made), harness.rng(self)
        batches = [[b"a\n\0", b"", b"\xff"], [b"\1" * 60000, b"\xfe" * 5072], [b""] * 1024]
        batches += [[random.randbytes(random.randrange(900)) for _ in range(random.randint(1, 40))]
                    for _ in range(100)]
        for batch in batches:
            log.submit_batch(batch)
        log.flush(check=True)
        return made, log, batches

    def test_readers_of_one_client_advance_together_and_never_wait_within_a_batch(self):
        made, _, batches = self.filled()
        unfinished = set()

        async def read(records):
            found = []
            async for record in records:
                self.assertLessEqual(unfinished, {records})
                (unfinished.add if record.continues else unfinished.discard)(records)
                found.append(record.data)
            return found

        async def main():
            async with thole.AsyncClient(made.path) as log:
                return await asyncio.gather(*[read(log.read()) for _ in range(12)])
        self.assertTrue(asyncio.run(main()) == [sum(batches, [])] * 12)

    def test_an_outage_divides_no_batch(self):
        made, log, _ = self.filled()
        records = log.read(timeout=2)
        last = next(records)
        made[1].kill()
        with contextlib.suppress(thole.Error):
            for last in records:
                pass
        self.assertFalse(last.continues)

    def test_json_copies_bytes_and_batches(self):
        made, _, batches = self.filled()
        copy, _ = self.healthy(count=1)
        copy.append(made.read("--json"), "--from-json")
        self.assertTrue(batches_of(self.client(copy).read()) == batches)

    def test_wrong_json_appends_no_part_of_its_batch(self):
        made, _ = self.healthy(count=1)
        good = b'{"data":"a"}\n{"data":"b","continues":true}\n'
        wrong = [b"", b"text", b"{}", b'{"data":1}', b'{"data_base64":"a"}', b"x" * 10**7,
                 b'{"data_base64":"a!=="}', b'{"data":"","continues":1}',
                 b'{"data":"%s"}' % (b"x" * 1572841), b'{"data":"","continues":true}\n' * 16384]
        for rest in wrong:
            self.assert_ran(run("append", "-c", made.path, "--from-json", stdin=good + rest), 1,
                            "line")
        made.append(b'{"data":"c"}\n{"data":"d"}\n', "--from-json", "--atomic")
        self.assertEqual(batches_of(self.client(made).read()),
                         [[b"a"]] * len(wrong) + [[b"c", b"d"]])

    def test_backups_keep_batches(self):
        made, _, batches = self.filled()
        self.assert_ran(run("backup", "-c", made.path, "-o", self.path("online")), 0)
        made.stop()
        self.assert_ran(run("log", "backup", made[1].data, "-o", self.path("offline")), 0)
        for name in "online", "offline":
            copy = renamed(self.cluster(1))
            self.assert_ran(run("restore", "-c", copy.path, self.path(name)), 0)
            copy.start()
            self.assertTrue(batches_of(self.client(copy).read(linearizable=True)) == batches)

    def test_a_period_that_a_trim_has_shortened_fails(self):
        made, log, _ = self.filled()
        for _ in range(40):
            end = log.append(b"x" * 60000) + 1
        self.assertEqual(log.read(since="1h").bounds(), (0, end, 0, end, False))
        self.assert_ran(run("trim", "-c", made.path, "--before", str(end - 1)), 0)
        rest = len(made.read("--json"))
        for words, code, count in (
                ("read --since 1h", 1, rest), ("tail --since 1h", 1, rest),
                ("tail --since 1h -f", 1, 0), ("read --since 1h --accept-trimmed", 0, rest),
                ("tail --since 1h -n 1", 0, 1), ("read --since now", 0, 0),
                ("read --until now", 0, rest)):
            done = run(*words.split(), "-c", made.path, "--json")
            self.assertEqual((done.returncode, len(done.stdout.splitlines())), (code, count), words)
            self.assertEqual(b"--accept-trimmed" in done.stderr, code == 1, words)

    def test_a_trim_before_the_first_record_keeps_the_count_and_fails_a_tail(self):
        made, log, _ = self.filled()
        tail = log.tail(0)
        tail.bounds()
        for _ in range(40):
            last = log.append(b"x" * 60000)
        log.append(b"x")
        counted = [log.read(count=2), log.read(count=2, follow=True)]
        self.assertEqual([records.bounds().start for records in counted], [0, 0])
        self.assert_ran(run("trim", "-c", made.path, "--before", str(last)), 0)
        start = log.read().bounds().start
        self.assertGreater(start, tail.bounds().end)
        for records in counted:
            self.assertEqual([record.offset for record in records], [start, start + 1])
        with self.assertRaises(thole.Error) as caught:
            next(tail)
        self.assertEqual(caught.exception.errno, errno.ERANGE)

    def test_structs_may_be_shorter_or_longer_than_those_of_the_library(self):
        _, log, batches = self.filled()
        call, reader = log._connection.call, native.Part()
        words = (ctypes.c_uint64 * 16)()
        for size, last, result in [(0, 0, -errno.EINVAL), (128, 1, -errno.E2BIG), (128, 0, 0),
                                   (16, 1, 0)]:
            words[0], words[15] = size, last
            self.assertEqual(call(native.library.thole_reader_open,
                                  native.Range.from_buffer(words), reader), result)
        bounds = native.Bounds(24, period_start=77)
        self.assertEqual(native.blocking.thole_reader_bounds(reader, bounds, -1), 0)
        self.assertEqual((bounds.end, bounds.period_start), (sum(map(len, batches)), 77))


if __name__ == "__main__":
    harness.main()
