"""Python's submit() sends without a further call, and a burst still shares its requests."""
import select
import time
from unittest import mock

import harness
from harness.library import thole
from harness.one_node import OneNode

PAUSE_S = 0.2  # Longer than IDENTITY_WINDOW_NS, after which a client must hear the leader again.


class Submit(OneNode):
    def set_constant(self, name: str, seconds: float) -> None:
        self.enterContext(mock.patch.object(thole._waiting, name, seconds, create=True))

    def await_records(self, *records: bytes) -> None:
        harness.wait_for(lambda: self.made.read() == list(records), "the log has the records")

    def test_the_first_record_and_those_after_pauses_leave_without_a_further_call(self) -> None:
        self.set_constant("SEND_WAIT_S", harness.PATIENCE_S)
        log = self.client(session="service")
        log.submit(b"first")
        self.await_records(b"first")
        time.sleep(PAUSE_S)
        log.submit_batch([b"second", b"third"])
        self.await_records(b"first", b"second", b"third")

    def test_a_burst_shares_its_polls_and_requests(self) -> None:
        self.set_constant("SEND_INTERVAL_S", 10 * harness.PATIENCE_S)
        log = self.client()
        log.connect()
        with mock.patch.object(log._connection, "poll", wraps=log._connection.poll) as poll:
            log.submit(b"first")
            poll_count = poll.call_count
            for _ in range(1000):
                log.submit(b"more")
            self.assertEqual(poll.call_count, poll_count)
        self.assertEqual(log.flush(check=True), 0)
        self.assertLess(log.status(harness.PATIENCE_S).nodes[0].commit_index, 100)

    def test_in_an_outage_not_every_record_waits(self) -> None:
        self.set_constant("SEND_WAIT_PARTS", 10**6)
        self.set_constant("SEND_INTERVAL_S", 0)
        log = self.client()
        self.made[1].pause()
        appends = [log.submit(b"waits")]
        with mock.patch.object(select, "poll") as wait:
            appends += [log.submit(b"does not wait") for _ in range(3)]
        wait.assert_not_called()
        self.made[1].resume()
        self.assertEqual([append.result() for append in appends], [0, 1, 2, 3])

    def test_with_the_timeout_zero_it_never_waits(self) -> None:
        log = self.client()
        with mock.patch.object(select, "poll") as wait:
            log.submit(b"x", timeout=0)
        wait.assert_not_called()

    def test_it_takes_no_event_from_an_event_loop(self) -> None:
        self.set_constant("SEND_INTERVAL_S", 0)
        log = self.client()
        log.fileno()
        with mock.patch.object(log._connection, "poll") as poll:
            log.submit(b"x")
        poll.assert_not_called()


if __name__ == "__main__":
    harness.main()
