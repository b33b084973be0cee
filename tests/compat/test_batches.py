"""The marks of batches, and several readers of one client, between a release and today."""
import errno

import harness
import released
from harness import cluster
from harness.library import thole

BATCH = [letter * 3000 for letter in (b"a", b"b", b"c")]


@released.each_release
class Batches(cluster.Light):
    def test_its_client_reads_marked_records(self):
        old = self.release.build().thole
        made, _ = self.healthy(count=1)
        with thole.Client(made.path) as log:
            log.append_batch(BATCH)
            self.assertTrue(next(log.read()).continues)
        self.assertEqual(made.read(program=old), BATCH)

    def test_its_node_serves_several_readers_of_one_client(self):
        made = self.cluster(1)
        made[1].program = self.release.build().thole
        made.format()
        made.start()
        with thole.Client(made.path) as log:
            for _ in range(30):
                if self.release.level >= 4:
                    log.submit_batch(BATCH)
                else:
                    list(map(log.submit, BATCH))
            log.flush(check=True)
            rows = zip(*[log.read() for _ in range(3)])
            marks = self.release.level >= 5
            self.assertTrue([{(one.data, one.continues) for one in row} for row in rows] ==
                            [{(data, marks and data != BATCH[-1])} for data in BATCH * 30])
            self.assertEqual(log.group_count(), 1)
            if self.release.level >= 5:
                log.set_position("reader", 3)
                self.assertEqual(log.rewind_position("reader", 0), 0)
            else:
                with self.assertRaises(thole.Error) as caught:
                    log.rewind_position("reader", 0)
                self.assertEqual(caught.exception.errno, errno.ENOTSUP)


if __name__ == "__main__":
    harness.main()
