"""An early client in a cluster with released nodes."""
import contextlib

import harness
import released
from harness.early import Holding


@released.each_of(released.since(released.V0_5_0))
class Mixed(Holding):
    def lead(self, number):
        self.made.wait(lambda: harness.thole("leader", "transfer", str(number), "-c",
                                             self.made.path).returncode == 0, "the leader changes")
        self.made.wait_healthy()

    def test_its_followers_allow_early_answers_and_its_leader_answers_as_it_can(self):
        made = self.cluster()
        made[1].program = made[2].program = self.release.build().thole
        self.start(made)
        self.lead(3)
        log = self.early_client()
        with self.held():
            self.assertEqual(log.append(b"early"), 1)
        self.lead(1)
        answers_early = self.release in released.since(released.V0_7_0)
        for offset in range(2, 20):
            with self.held() if answers_early else contextlib.nullcontext():
                append = log.submit(b"durable")
                self.assertEqual((append.result(), append.outcome),
                                 (offset, "replicated" if answers_early else "committed"))
            log.flush()
        log.close()
        self.assertEqual(made.read(program=made[1].program)[:3], [b"first", b"early", b"durable"])


if __name__ == "__main__":
    harness.main()
