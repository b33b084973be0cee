"""The configured rate of a catch-up reaches the nodes. tests/unit/replication/test_catch_up.c
checks the rates in virtual time."""
import time

import harness
from harness.changing import Case
from harness.library import thole as binding

MIB = 1 << 20
RATE_MIB = 4
RECORD = b"x" * 60000
RECORD_COUNT = 280  # 16 MiB, of which the leader has the last four in memory.


@harness.part("measure")
class CatchUp(Case):
    def test_an_empty_learner_gets_all_records_and_no_faster_than_at_its_rate(self):
        """A slow host only makes it take longer."""
        made = self.serving(1, storage={"size": "32MiB"}, raft={"catchup": f"{RATE_MIB}MiB"})
        offsets = made.append([RECORD] * RECORD_COUNT)
        node = made.launch(2)
        with binding.Client(node.path) as client:
            begin = time.monotonic()
            self.assert_exit(made.member("add", node.argument), 0)
            self.assertEqual(made.append([b"meanwhile"]), [offsets[-1] + 1])
            made.wait(lambda: any(one.id == 2 and one.end_offset == offsets[-1] + 2
                                  for one in client.status().nodes), "the learner has all records")
        self.assertGreater(time.monotonic() - begin,
                           RECORD_COUNT * len(RECORD) / 2 / (RATE_MIB * MIB))


if __name__ == "__main__":
    harness.main()
