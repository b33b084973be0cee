"""A minority does not hold up the others, among real processes and with all features at once: seven
nodes, keys, two groups and a retention by age. The simulator has the times of these events."""
import threading

import harness
from harness import changing
from harness.library import thole as binding

RECORD = b"x" * 60000
LAG_RECORDS = 40
CATCHUP = "1MiB"  # Far less than the writer appends in a second.


class Writer:
    """Appends one record after another."""

    def __init__(self, case, path):
        self.end_offset = 0
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.write, args=[path])
        self.thread.start()
        case.addCleanup(self.stop)

    def write(self, path):
        with binding.Client(path) as client:
            while not self.stopped.wait(0.005):
                self.end_offset = client.append(RECORD) + 1

    def stop(self):
        self.stopped.set()
        self.thread.join()


@harness.part("faults")
class Minority(changing.Light):
    def setUp(self):
        super().setUp()
        self.made = self.serving(7, groups=2, raft={"catchup": CATCHUP},
                                 storage={"size": "32MiB", "segment": "1MiB", "retention": "24MiB",
                                          "retention_age": "7d"})
        self.group = self.made.watched
        self.client = self.enterContext(binding.Client(self.group.path))
        self.writer = Writer(self, self.group.path)
        self.append_more(1)

    def append_more(self, count):
        goal = self.writer.end_offset + count
        self.made.wait(lambda: self.writer.end_offset >= goal, "the writer goes on")

    def term(self):
        return max(one.term or 0 for one in self.client.status(0.1).nodes)

    def lag(self, node):
        """In records. None: the node does not answer."""
        acknowledged = self.writer.end_offset
        ends = {one.id: one.end_offset for one in self.client.status(0.1).nodes}
        return None if ends.get(node.number) is None else acknowledged - ends[node.number]

    def test_a_paused_node_catches_up_and_a_transfer_to_a_dead_one_changes_nothing(self):
        made = self.made
        dead, paused, source, *_ = made.followers()
        term = self.term()
        dead.kill()
        paused.pause()
        self.append_more(LAG_RECORDS)
        paused.resume()
        made.wait(lambda: (lag := self.lag(paused)) is not None and lag <= 2,
                  "the node catches up with a log that grows")

        before = self.writer.end_offset
        done = made.command("leader", "transfer", dead.number, "--timeout", "1s",
                            path=self.group.path)
        self.assert_exit(done, 1, "remains the leader", f"node {dead.number}", "does not answer")
        self.assertGreater(self.writer.end_offset, before)
        self.assertEqual(self.term(), term)

        first = self.writer.end_offset - LAG_RECORDS
        for node in (0, source.number):
            records = self.client.read(first, 2 * LAG_RECORDS, follow=True, node=node)
            self.assertEqual([(record.offset, record.data) for record in records],
                             [(first + k, RECORD) for k in range(2 * LAG_RECORDS)])


if __name__ == "__main__":
    harness.main()
