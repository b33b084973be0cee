"""The health of a client where real nodes are needed: refused keys, and a holder that renews.

test_client_health.c has the other causes.
"""
import errno

import harness
from harness import keys
from harness.keys import LINES
from harness.library import thole

LEASE_S = 2
TURN_S = 0.1


def error_of(call, *arguments, **more):
    try:
        call(*arguments, **more)
    except thole.Error as error:
        return error
    raise AssertionError("the call has succeeded")


class Health(keys.Case):
    def test_a_refused_key_cuts_a_tail_off_until_it_is_replaced(self):
        made = self.keyed()
        for key, cause in (None, "missing key"), (keys.line("unknown", "admin"), "unknown key"):
            with self.subTest(cause), thole.Client(made.plain_path, key=key) as log:
                tail = log.tail(0, timeout=TURN_S)
                harness.wait_for(lambda: isinstance(error_of(next, tail), thole.Unavailable),
                                 "the tail is cut off")
                for _ in range(15):  # That outlasts a series of refusals, which ends with EACCES.
                    self.assertIn(cause, str(error_of(next, tail)))
                    self.assertTrue(log.health().is_cut_off)
                log.set_key(LINES["reader"])
                harness.wait_for(lambda: error_of(next, tail) and not log.health().is_cut_off,
                                 "the tail is served")
                self.assertNotIsInstance(error_of(next, tail), thole.Unavailable)

    def test_a_standby_that_is_cut_off_reports_no_live_holder(self):
        made = self.keyed()
        with thole.Client(made.path) as holder, thole.Client(made.path) as standby:
            def contend():
                """Python's lock() would stop contending after each attempt."""
                return -standby._connection.call(thole._native.library.thole_lock, b"primary",
                                                 LEASE_S * 10**9, int(TURN_S * 1000))
            holder.lock("primary", lease=LEASE_S)
            harness.wait_for(lambda: (holder.poll(0), contend())[1] == errno.EAGAIN,
                             "it sees the holder")
            for node in made.nodes:
                node.kill()
            harness.wait_for(lambda: contend() and standby.health().is_cut_off, "it is cut off")
            self.assertEqual(contend(), errno.EINPROGRESS)
            error = error_of(standby.lock, "primary", lease=LEASE_S, wait=TURN_S)
            self.assertEqual(error.errno, errno.ETIMEDOUT)
            self.assertIsInstance(error, thole.Unavailable)


if __name__ == "__main__":
    harness.main()
