"""batches() returns whole batches, wherever a read begins and ends."""
import errno

import harness
from harness.library import thole
from harness.one_node import OneNode, on_a_loop

LENGTHS = [3, 1, 40, 2000, 2]  # The offsets 0, 3, 4, 44 and 2044 begin a batch.
BATCHES = [[*range(sum(LENGTHS[:at]), sum(LENGTHS[:at + 1]))] for at in range(len(LENGTHS))]
# The arguments of read(), and which of BATCHES it returns.
RANGES = [
    ({}, slice(0, 5)),
    ({"count": 1}, slice(0, 1)),
    ({"start": 1, "count": 1}, slice(0, 1)),
    ({"start": 2, "count": 3}, slice(0, 3)),
    ({"start": 3, "count": 1}, slice(1, 2)),
    ({"start": 4, "count": 40}, slice(2, 3)),
    ({"start": 5, "count": 1, "node": 1}, slice(2, 3)),
    ({"start": 36, "count": 9, "since": "1h"}, slice(2, 4)),
    ({"start": 2043, "stale": True}, slice(3, 5)),
    ({"start": 2046}, slice(0, 0)),
    ({"start": thole.END, "last": 1}, slice(4, 5)),
    ({"start": thole.END, "last": 3, "count": 1, "follow": True}, slice(3, 4)),
]


def offsets_of(batch):
    return [record.offset for record in batch]


class Batches(OneNode):
    def filled(self):
        log = self.client()
        for batch in BATCHES:
            log.append_batch([b"%d" % offset for offset in batch])
        return log

    @on_a_loop
    async def test_both_clients_widen_a_range_to_whole_batches(self):
        log = self.filled()
        async with thole.AsyncClient(self.made.path) as other:
            for arguments, which in RANGES:
                found = [*log.read(**arguments).batches()]
                self.assertEqual([*map(offsets_of, found)], BATCHES[which], arguments)
                self.assertEqual([one async for one in other.read(**arguments).batches()], found)
        self.assertEqual(offsets_of(log.read(1, 3)), [1, 2, 3])

        previous = thole.fingerprint(next(log.read(5)))
        self.assertEqual(offsets_of(next(log.read(6, previous=previous).batches())), BATCHES[2])
        with self.assertRaises(thole.Error) as caught:
            next(log.read(7, previous=previous).batches())
        self.assertEqual(caught.exception.errno, errno.ESTALE)

        tail = log.tail(3)
        self.assertEqual(next(tail).offset, 2043)
        self.assertEqual(next(tail).offset, 2044)
        self.assertEqual(offsets_of(next(tail.batches())), BATCHES[4])
        log.append_batch([b"", b""])
        self.assertEqual(offsets_of(next(tail.batches())), [2046, 2047])

    def test_a_batch_whose_beginning_is_trimmed_fails_the_read(self):
        log = self.filled()
        records = log.read(1)
        next(records)
        for _ in range(40):
            last = log.append_batch([b"x" * 20000] * 3)
        start = log.trim(last)
        self.made.wait(lambda: log.read().bounds().start == start, "the node has trimmed")
        for _ in range(2):
            with self.assertRaises(thole.Error) as caught:
                next(records.batches())
            self.assertEqual(caught.exception.errno, errno.ERANGE)
        for offset in start, start + 1, start + 2:
            self.assertEqual(offsets_of(next(log.read(offset).batches())),
                             [start, start + 1, start + 2])


if __name__ == "__main__":
    harness.main()
