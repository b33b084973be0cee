"""Atomic batches through `thole append --atomic`, and through the library."""
import asyncio
import errno
import threading

import harness
from harness.library import thole
from harness.records import Records, Stream, run

LINES_MAX = 16384
BYTES_MAX = 1572864
HEADER_BYTES = 24


def lines_of(name, count, width=0):
    return [(b"%s %d" % (name, i)).ljust(width) for i in range(count)]


def offsets(out):
    return [int(line) for line in out.split()]


class Batches(Records):
    def atomic(self, made, lines, *more):
        return run("append", "-c", made.path, "--atomic", *more,
                   stdin=b"".join(line + b"\n" for line in lines))

    def test_the_largest_batches_are_appended_and_larger_ones_are_refused(self):
        made, _ = self.healthy(count=1)
        most = lines_of(b"line", LINES_MAX)
        widest = [b"x" * 60000, b"y" * (BYTES_MAX - 60000 - 2 * HEADER_BYTES)]
        for lines, words in [(most + [b"more"], ["line 16385", "16384"]),
                             ([widest[0], widest[1] + b"y"], ["line 2", "1572864"]),
                             ([b"z" * 1000] * 2000, ["line 1537", "1572864"]),
                             ([b"short", b"x" * 1572841], ["line 2", "1572840"])]:
            self.assert_ran(self.atomic(made, lines), 1, *words)
        self.assert_ran(self.atomic(made, []), 0)
        self.assertEqual(made.read(offsets=True), [])
        self.assertEqual(offsets(self.atomic(made, most).stdout), list(range(LINES_MAX)))
        self.assert_ran(self.atomic(made, widest), 0)
        self.assertEqual(made.read(offsets=True), list(enumerate(most + widest)))

    def test_a_batch_is_appended_once_and_only_at_its_expected_offset(self):
        made, _ = self.healthy(count=1)
        order = lines_of(b"order", 40, 500)
        self.assert_ran(self.atomic(made, order, "--expect", "1"), 1, "ended at 0")
        session = ("--session", "orders", "--first", "1", "--expect", "0")
        for _ in range(2):
            self.assertEqual(offsets(self.atomic(made, order, *session).stdout), list(range(40)))
        self.assert_ran(self.atomic(made, order + [b"more"], *session), 1, "--first 41")
        self.assertEqual(made.read(offsets=True), list(enumerate(order)))

    def test_a_command_that_ends_within_its_input_appends_nothing(self):
        made, _ = self.healthy(count=1)
        stream = Stream(self, "append", "-c", made.path, "--atomic")
        stream.feed(lines_of(b"order", 16)).join()
        made.append(b"other")
        stream.close()
        self.assertEqual(made.read("--linearizable", offsets=True), [(0, b"other")])

    def test_python_appends_a_batch_once_and_only_at_its_expected_offset(self):
        made, _ = self.healthy(count=1)
        order = [b"a\0b", b"", *lines_of(b"order", LINES_MAX - 2)]
        for _ in range(2):
            with thole.Client(made.path, session="orders") as log:
                log.set_first(1)
                self.assertEqual(log.append_batch(iter(order), expect=0), 0)
                self.assertEqual(log.pending, 0)

        async def append_more():
            async with thole.AsyncClient(made.path) as log:
                with self.assertRaises(thole.Refused):
                    await log.append_batch([b"too", b"late"], expect=0)
                return await asyncio.gather(log.append_batch([b"x", bytearray(b"y")]),
                                            log.append(b"z"))

        self.assertEqual(asyncio.run(append_more()), [LINES_MAX, LINES_MAX + 2])
        with thole.Client(made.path) as log:
            self.assertEqual([record.data for record in log.read()], order + [b"x", b"y", b"z"])

    def test_a_repeated_condition_whose_outcome_is_forgotten_is_unknown(self):
        made, _ = self.healthy(count=1)

        def work():
            with thole.Client(made.path, session="orders") as log:
                log.set_first(1)
                appends = [log.submit_batch([b"a", b"b"], expect=0),
                           log.submit_batch([b"c", b"d"], expect=99),
                           log.submit(b"e", expect=99)]
                for _ in range(7):  # Two runs each.
                    appends += [log.submit(b"plain"), log.submit(b"late", expect=0)]
                log.flush(check=False)
                self.assertLessEqual({one.detail for one in appends if one.outcome == "unknown"},
                                     {thole.FORGOTTEN})
                return [(append.outcome, append.reason) for append in appends]

        committed, refused = ("committed", "none"), ("refused", "condition")
        unknown = ("unknown", "expired")
        self.assertEqual(work(), [committed, refused, refused] + [committed, refused] * 7)
        self.assertEqual(work(), [committed, unknown, unknown, committed, unknown]
                         + [committed, refused] * 6)  # The log has the first batch.
        first = ("--session", "orders", "--first")
        found = self.atomic(made, [b"a", b"b"], *first, "1", "--expect", "0")
        self.assertEqual((found.returncode, offsets(found.stdout)), (0, [0, 1]))
        self.assert_ran(self.atomic(made, [b"c", b"d"], *first, "3", "--expect", "99"), 1)
        self.assertEqual(len(made.read(offsets=True)), 9)

    def test_python_refuses_wrong_arguments_before_it_sends_anything(self):
        with thole.Client(self.cluster(count=1).path) as log:
            for records, expect, code, word in [
                    ([b""] * (LINES_MAX + 1), None, errno.EMSGSIZE, str(LINES_MAX)),
                    ([bytes(800000)] * 2, None, errno.EMSGSIZE, str(BYTES_MAX)),
                    ([], None, errno.EINVAL, "one"), ([b"a"], -1, errno.EINVAL, "-1")]:
                with self.assertRaisesRegex(thole.Error, word) as caught:
                    log.append_batch(records, expect)
                self.assertEqual(caught.exception.errno, code)
            for records in (b"one record", [b"a", 5], ["text"]):
                self.assertRaises(TypeError, log.append_batch, records)
            self.assertRaises(ValueError, log.set_position, "a\0b", 1)
            self.assertRaises(thole.Error, log.read, node=257)
            self.assertEqual(log.pending, 0)

    @harness.part("faults")
    def test_batches_of_several_writers_stay_whole_while_the_leader_is_killed(self):
        made, status = self.healthy()
        done = {}

        def write(writer):
            for number in range(30):
                name = b"%d.%d" % (writer, number)
                done[name] = self.atomic(made, lines_of(name, 40, 1000))
                if (writer, number) == (0, 10):
                    made[status["leader"]].kill()

        threads = [threading.Thread(target=write, args=(writer,)) for writer in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        log = [data for _, data in made.read("--linearizable", offsets=True)]
        self.assertEqual(len(log), 4 * 30 * 40)
        for name, result in done.items():
            self.assert_ran(result, 0)
            first = offsets(result.stdout)[0]
            self.assertEqual(log[first:first + 40], lines_of(name, 40, 1000))


if __name__ == "__main__":
    harness.main()
