"""`thole lock` and the lock of the library. Tests that wait for whole leases need `--long`."""
import errno
import json
import signal
import subprocess
import time
import unittest
from pathlib import Path

import harness
from harness import is_running
from harness.cluster import Light
from harness.library import thole

FOREVER_S = 3600  # No test outlasts this lease.
LEASE_S = 6  # For holders that must renew in time, also on a loaded machine.
SHORT_S = 1  # For holders that may lose the lock at any time.
SLEEPER = "sleep 600 & echo $! >&2; wait"


class Locks(Light):
    def serve(self, count: int = 1) -> None:
        self.made = self.cluster(count)
        self.made.format()
        self.made.start()

    def client(self, **options: str) -> thole.Client:
        return self.enterContext(thole.Client(self.made.path, **options))

    def records(self) -> list[str]:
        return [record.data.decode() for record in self.client().read(linearizable=True)]

    def epoch(self, name: str) -> int:
        done = harness.thole("sessions", "-c", self.made.path, "--json")
        self.assert_exit(done, 0)
        return {one["name"]: one["epoch"] for one in json.loads(done.stdout)["sessions"]}[name]

    def start(self, script: str, *flags: str, lease: int = FOREVER_S) -> "subprocess.Popen[str]":
        process = self.enterContext(subprocess.Popen(
            [harness.THOLE, "lock", "x", "--lease", f"{lease}s", *flags, "--", "sh", "-c", script],
            cwd=self.made.folder, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def finish(self, process: "subprocess.Popen[str]", code: int, *words: str) -> str:
        out, error = process.communicate(timeout=120)
        self.assert_exit(subprocess.CompletedProcess([], process.returncode, out, error), code,
                         *words)
        return out

    def assert_error(self, code: int, call, *arguments: object, **options: object) -> None:
        with self.assertRaises(thole.Error) as caught:
            call(*arguments, **options)
        self.assertEqual(caught.exception.errno, code, caught.exception)


class Library(Locks):
    def test_a_client_appends_only_while_it_holds_the_lock(self) -> None:
        self.serve()
        log = self.client()
        self.assert_error(errno.EINVAL, log.lock, "x" * 35)
        self.assert_error(errno.EINVAL, log.lock, "x", lease=0.01)
        self.assert_error(errno.EINVAL, self.client(session="s").lock, "x")
        log.submit(b"0")
        self.assert_error(errno.EBUSY, log.lock, "x")
        log.flush()
        for _ in range(2):
            with log.lock("x" * 34, lease=FOREVER_S) as lock:
                self.assertGreater(log.lease_left(), 0)
                self.assert_error(errno.EBUSY, log.lock, "y")
                with self.client().lock("y", lease=FOREVER_S):
                    log.submit(b"%d" % lock.token)
            self.assertEqual(log.lease_left(), 0)
            self.assert_error(errno.ENOLCK, log.append, b"late")
            self.assert_error(errno.EINVAL, log.reopen)
            self.assert_error(errno.EINVAL, log.connect)
        self.assertEqual(self.records(), ["0", "1", "3"])

    def test_the_cluster_fences_a_holder_whose_clock_says_that_it_holds_the_lock(self) -> None:
        self.serve()
        first, second = self.client(), self.client()
        first.lock("x", lease=FOREVER_S)
        first.append(b"early")
        self.client(session="lock:x").connect()  # Like a contender whose clock runs much faster.
        second.lock("x", lease=SHORT_S)
        self.assertGreater(first.lease_left(), 0)
        with self.assertRaisesRegex(thole.Refused, "fenced"):
            first.append(b"late")
        self.assert_error(errno.ENOLCK, first.unlock)
        self.assertEqual(self.epoch("lock:x"), second.session.epoch)
        self.made.wait(lambda: second.lease_left() == 0, "the lease ends without renewals")
        time.sleep(0.001)  # lease_left() rounds down to whole milliseconds.
        self.assert_error(errno.ENOLCK, second.append, b"late")
        self.assertEqual(self.records(), ["early"])

    def test_a_contender_waits_for_the_lease_of_the_holder_and_not_for_its_own(self) -> None:
        self.serve()
        holder, contender = self.client(), self.client()
        holder.lock("x", lease=24 * FOREVER_S)
        with self.assertRaises(subprocess.TimeoutExpired):
            self.start("true", "--lease", "100ms").wait(0.6)
        self.assertEqual(holder.append(b"still held"), 0)
        self.client().lock("y", lease=SHORT_S)  # It does not renew.
        self.assertEqual(contender.lock("y", lease=FOREVER_S).token, 3)

    @harness.part("commands")
    def test_attempts_with_a_short_timeout_find_the_next_leader(self) -> None:
        self.serve(3)
        leader = self.made.wait_healthy()["leader"]
        log = self.client(timeout=0.04)  # Less than the time after which a request is repeated.

        def locks() -> bool:
            try:
                with log.lock("x", lease=SHORT_S):
                    return True
            except thole.Error:
                return False

        self.made.wait(locks, "the client gets the lock")
        self.made[leader].kill()
        self.made.wait(locks, "the client gets the lock from another leader")

    @harness.part("commands")
    def test_a_holder_that_publishes_no_lease_has_that_of_the_contender(self) -> None:
        self.serve()
        self.client(session="lock:x").connect()  # As version 0.2.0 acquires the lock.
        self.assertEqual(self.client().lock("x", lease=SHORT_S).token, 3)


class Command(Locks):
    def test_contenders_count_without_a_gap_while_the_leader_is_killed(self) -> None:
        self.serve(3)
        holder = self.start("echo 0; read _; echo 1", "--append")
        self.assertEqual(holder.stdout.readline(), "0\n")
        script = f"mkdir held && '{harness.THOLE}' read --linearizable | wc -l && rmdir held"
        contenders = [self.start(script, "--append") for _ in range(20 if harness.LONG else 4)]
        self.made[self.made.wait_healthy()["leader"]].kill()
        for process in [holder, *contenders]:
            self.finish(process, 0)
        self.assertEqual(self.records(), [str(number) for number in range(len(contenders) + 2)])

    def test_exit_codes_signals_and_lines_of_the_command_are_passed_on(self) -> None:
        self.serve()
        self.assertEqual(self.finish(self.start("echo $THOLE_LOCK_TOKEN; exit 7"), 7), "1\n")
        for program, code in [("./missing", 127), ("./cluster.ini", 126)]:
            self.assert_exit(harness.thole("lock", "x", "--", program, cwd=self.made.folder), code)
        self.finish(self.start("printf 'a\\nhalf'; kill -9 $$", "--append"), 137)
        self.finish(self.start("echo; (sleep 0.2; printf b) & sleep 600 >&2 &", "--append"), 0)
        self.finish(self.start("printf 'c\\n%1572841s\\nd\\n' x", "--append"), 1,
                    "line 2 is longer", "the first 1 lines are in the log")
        holder = self.start(f"trap 'echo e; exit 9' TERM; {SLEEPER}", "--append")
        holder.stderr.readline()
        holder.terminate()
        self.finish(holder, 9)
        self.assertEqual(self.records(), ["a", "", "b", "c", "e"])
        self.assertEqual(self.epoch("lock:x"), 14)  # Each of the seven has released the lock.
        holder = self.start(SLEEPER)
        grandchild = int(holder.stderr.readline())
        holder.kill()
        self.made.wait(lambda: not is_running(grandchild), "the watchdog ends the command")

    def test_a_living_holder_keeps_the_lock_and_its_renewals_are_no_records(self) -> None:
        self.serve()
        holder = self.start("echo; cat", lease=LEASE_S)
        holder.stdout.readline()
        contender = self.start("echo ran", "--wait", "0s", lease=LEASE_S)
        self.assert_error(errno.EAGAIN, self.client().lock, "x", lease=LEASE_S, wait=0)
        self.assertEqual(self.finish(contender, 4, "another client holds lock `x`"), "")
        self.finish(holder, 0)
        self.assertGreater(self.epoch("lease:x"), 2)
        self.assertEqual(self.client().append(b"first"), 0)

    @harness.part("commands")
    def test_the_sessions_of_a_held_lock_are_ended_only_by_force(self) -> None:
        self.serve()
        self.client().lock("x", lease=FOREVER_S)
        end = ["sessions", "-c", self.made.path, "--end"]
        for name in "lock:x", "lease:x":
            self.assert_exit(harness.thole(*end, name), 1, "--force")
        self.assert_exit(harness.thole(*end, "lock:x", "--force"), 0)
        self.finish(self.start("true"), 0)
        for name in "lock:x", "lease:x":
            self.assert_exit(harness.thole(*end, name), 0)

    def test_bad_input_is_refused_and_runs_nothing(self) -> None:
        made = self.cluster(1)
        for words, code, said in [
                ("x", 2, "COMMAND is missing"), ("-- echo", 2, "NAME is missing"),
                ("x echo", 2, "`--`"), ("x" * 35 + " -- echo", 2, "34 bytes"),
                ("x --lease 1ms -- echo", 2, "--lease"), ("x --wait soon -- echo", 2, "--wait"),
                ("x -c missing.ini -- echo", 2, "missing.ini"),
                ("x --timeout 100ms -- echo", 4, "no answer")]:
            done = harness.thole("lock", *words.split(), cwd=made.folder)
            self.assert_exit(done, code, said)
            self.assertEqual(done.stdout, "")


class Leases(Locks):
    def test_renewals_continue_through_dead_leaders_and_a_blocked_stdout(self) -> None:
        self.serve(3)
        holder = self.start("echo >&2; seq 0 49999; cat", "--append", lease=LEASE_S)
        holder.stderr.readline()
        contender = self.start("echo 50000", "--append", lease=LEASE_S)
        for _ in range(3):
            leader = self.made[self.made.wait_healthy()["leader"]]
            before = self.epoch("lease:x")
            leader.kill()
            self.made.wait_other_leader(leader.number)
            self.made.wait(lambda: self.epoch("lease:x") >= before + 2, "the holder renews")
            leader.start()
        numbers = [str(number) for number in range(50001)]
        self.assertTrue((self.finish(holder, 0) + self.finish(contender, 0)).split() == numbers)
        self.assertTrue(self.records() == numbers)

    def test_a_stopped_holder_loses_its_command_and_cannot_append(self) -> None:
        self.serve()
        holder = self.start(f"echo early; read _; echo late; {SLEEPER}", "--append", lease=LEASE_S)
        holder.stdout.readline()
        holder.send_signal(signal.SIGSTOP)
        self.made.wait(lambda: ") T " in Path(f"/proc/{holder.pid}/stat").read_text(), "it stops")
        print(file=holder.stdin, flush=True)
        grandchild = int(holder.stderr.readline())
        successor = self.start("echo next; read _; echo last", "--append", lease=LEASE_S)
        successor.stdout.readline()
        self.made.wait(lambda: not is_running(grandchild), "the watchdog ends the command")
        holder.send_signal(signal.SIGCONT)
        self.finish(holder, 1, "lock `x` is lost", "the first 1 lines are in the log")
        self.finish(successor, 0)
        self.assertEqual(self.records(), ["early", "next", "last"])

    def test_a_lock_that_is_broken_during_a_slow_release_does_not_fail_the_command(self) -> None:
        self.serve()
        holder = self.start("echo $$; read _; exit 7", lease=LEASE_S)
        command = Path("/proc", holder.stdout.readline().strip())
        self.made[1].kill()
        print(file=holder.stdin, flush=True)
        self.made.wait(lambda: not command.exists(), "the command ends")
        self.made.wait(lambda: harness.thread_states(holder.pid) == {"S"}, "the release waits")
        holder.send_signal(signal.SIGSTOP)
        self.made[1].start()
        self.finish(self.start("true", lease=LEASE_S), 0)
        holder.send_signal(signal.SIGCONT)
        self.finish(holder, 7, "the command ran under the lock, but the release failed")

    def test_the_lock_of_a_killed_holder_is_broken_only_after_its_lease(self) -> None:
        self.serve()
        holder = self.start(SLEEPER, lease=LEASE_S)
        holder.stderr.readline()
        holder.kill()
        holder.wait()
        self.assertEqual(self.finish(self.start("echo ran", "--wait", "0s", lease=LEASE_S), 0),
                         "ran\n")
        silent = self.client()
        silent.lock("x", lease=SHORT_S)
        self.client().lock("x", lease=SHORT_S)
        self.assertEqual(silent.lease_left(), 0)

    def test_without_a_cluster_the_command_gets_sigterm_and_then_sigkill(self) -> None:
        self.serve()
        holder = self.start("trap 'echo term' TERM; echo >&2; while :; do sleep 1 & wait; done",
                            "--timeout", "3s", lease=LEASE_S)
        holder.stderr.readline()
        self.made[1].kill()
        self.assertEqual(self.finish(holder, 1, "not renewed in time"), "term\n")

    def test_a_busy_program_keeps_the_lock_by_polling_until_the_session_is_opened(self) -> None:
        self.serve()
        log = self.client()
        log.lock("x", lease=LEASE_S)
        for _ in range(30):
            time.sleep(LEASE_S / 20)
            log.poll(0)
        self.assertEqual(log.append(b"held"), 0)
        self.client(session="lock:x").connect()
        self.assertTrue(log.poll(harness.PATIENCE_S))
        with self.assertRaisesRegex(thole.Error, "another client has broken it"):
            log.unlock()

    def test_a_full_log_ends_the_holder_and_refuses_contenders(self) -> None:
        self.serve()
        holder = self.start("yes $(printf %050000d 0)", "--append", lease=LEASE_S)
        self.finish(holder, 1, "the log is full")
        self.assertEqual(self.finish(self.start("echo", lease=SHORT_S), 1, "the log is full"), "")


def load_tests(loader: unittest.TestLoader, *_: object) -> unittest.TestSuite:
    cases = [Library, Command, Leases] if harness.LONG else [Library, Command]
    return unittest.TestSuite(loader.loadTestsFromTestCase(case) for case in cases)


if __name__ == "__main__":
    harness.main()
