"""Commands as process 1, on read-only mounts, and with little memory."""
import os
import signal
import subprocess
from pathlib import Path

import harness
from harness import cluster, keys, thole
from harness.platforms.containers import first_process

AS_FIRST = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
LONG = "--duration 1h"


def receives_sigterm(pid: int) -> bool:
    """Whether a program of thole handles that signal."""
    status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text(
        encoding="ascii").splitlines())
    return "thole" in status["Name"] and bool(int(status["SigCgt"], 16) >> signal.SIGTERM - 1 & 1)


class FirstProcess(cluster.Light):
    def start(self, *words: str, config: str = "") -> subprocess.Popen[str]:
        harness.need_root("a namespace of processes")
        process: subprocess.Popen[str] = self.background(
            *AS_FIRST[1:], harness.THOLE, *words, program=AS_FIRST[0], stdin=subprocess.PIPE,
            env={**os.environ, "THOLE_CONFIG": config})
        harness.wait_for(lambda: receives_sigterm(first_process(process)), "it handles signals")
        return process

    def end(self, process: subprocess.Popen[str]) -> int:
        self.assertIsNone(process.poll())
        os.kill(first_process(process), signal.SIGTERM)
        return process.wait(harness.PATIENCE_S)

    def test_commands_that_wait_end_on_a_signal(self) -> None:
        made, _ = self.healthy(count=1)
        for command in ["tail -f", "append", "status --watch", "net stat --watch",
                        f"metrics --listen 127.0.0.1:{harness.free_ports(1)[0]}"]:
            with self.subTest(command):
                self.assertEqual(self.end(self.start(*command.split(), config=made.path)), 143)
        made.stop()
        self.assertEqual(self.end(self.start("check", "--wait", "1h", config=made.path)), 143)
        node = self.start("start", "--node", "1", "--idle", "block", config=made.path)
        made.wait_healthy()
        self.assertEqual(self.end(node), 0)
        node = self.start("start", "--node", "1", "--idle", "block", config=made.path)
        made.wait_healthy()
        os.kill(first_process(node), signal.SIGABRT)
        self.assertEqual(node.wait(harness.PATIENCE_S), 128 + signal.SIGABRT)

    def test_a_lock_reaps_orphans_and_passes_the_signal_on(self) -> None:
        made, _ = self.healthy(count=1)
        lock = self.start("lock", "job", "--lease", "60s", "--", "sh", "-c", """
            trap 'exit 7' TERM
            orphan=$(sleep 0.1 & echo $!)
            while [ -e /proc/$orphan ]; do sleep 0.1; done
            : >reaped
            while :; do sleep 0.1; done""", config=made.path)
        harness.wait_for(Path(self.path("reaped")).exists, "the orphan is gone")
        self.assertEqual(self.end(self.start("lock", "job", "--", "true", config=made.path)), 143)
        self.assertEqual(self.end(lock), 7)

    def test_the_second_program_ends_while_it_starts_and_while_it_runs(self) -> None:
        load = "--rate 100 --no-floor --log-size 16MiB"
        for command in [f"bench run {load} {LONG}", f"bench sweep --repeat 2 {load} {LONG}",
                        "bench failover --repeat 100", "floor disk --duration 60s",
                        "lab up --hold --no-nodes --hosts a,b"]:
            with self.subTest(command):
                self.end(self.start(*command.split()))
                process = self.start(*command.split())
                with self.assertRaises(subprocess.TimeoutExpired):
                    process.wait(1)
                self.end(process)


class ReadOnlyMount(cluster.Light):
    def test_the_advice_needs_no_write_to_the_mount(self) -> None:
        made = self.cluster(1)
        path = keys.configure(made, keys.ALL)  # A client refuses only a named file at once.
        mounted = [*harness.OWN_MOUNTS, "sh", "-ec", 'mount -o bind,ro "$0" "$0"; exec "$@"',
                   made.folder]

        def assert_advice(command: str, code: int, advice: str, *user: str) -> None:
            done = thole(*command.split(), place=harness.Place([*mounted, *user]),
                         env={**os.environ, "THOLE_CONFIG": made.path})
            self.assert_exit(done, code)
            self.assertIn(advice, done.stdout + done.stderr)
            self.assertNotIn("chmod 600", done.stdout + done.stderr)
        assert_advice("format --node 1", 3, "writable volume")
        made.format()
        assert_advice("start --node 1", 3, "writable volume")
        assert_advice("format --node 1 --force", 3, "writable volume")
        assert_advice(f"key new a reader --output {path}", 3, "Leave out --output")
        os.chmod(path, 0o644)
        for command, code in [("start --node 1", 2), ("read", 2), ("doctor --node 1", 1)]:
            assert_advice(command, code, "defaultMode")
        os.chmod(path, 0)
        assert_advice("read", 2, "fsGroup", "setpriv", "--bounding-set=-all")
        os.remove(path)
        assert_advice("read", 2, "mount it there")


class MemoryLimit(cluster.Light):
    def limited(self, mib: int) -> harness.Place:
        """A place whose files show such a limit. The kernel does not enforce it."""
        mounts = [line.split() for line in Path("/proc/mounts").read_text("utf-8").splitlines()]
        points = [point for _, point, kind, *_ in mounts if kind == "cgroup2"]
        if not points:
            self.skipTest("no control groups of version 2")
        return harness.Place([*harness.OWN_MOUNTS, "sh", "-ec", f"""
            mount -t tmpfs tmpfs "$0"
            echo {mib << 20} >"$0/memory.max"
            echo 0 >"$0/memory.swap.max"
            exec "$@" """, points[0]])

    def test_a_limit_just_below_what_a_node_takes_is_refused(self) -> None:
        made = self.cluster(1, groups=2)
        made.format()
        made.start()
        status = Path(f"/proc/{made[1].process.pid}/status").read_text("ascii")
        mib = int(status.split("RssAnon:")[1].split()[0]) >> 10
        made.stop()
        node = ["-c", made.path, "--node", "1"]
        for limit, code, is_named in (mib - 16, 1, True), (mib + 8, 0, True), (2 * mib, 0, False):
            done = thole("doctor", *node, place=self.limited(limit))
            self.assert_exit(done, code)
            self.assertEqual("memory limit" in done.stdout, is_named)
        self.assert_exit(thole("start", *node, place=self.limited(mib - 16)), 3, "memory limit")

    def test_a_backup_to_stdout_holds_back_only_what_the_limit_has_room_for(self) -> None:
        made, _ = self.healthy(count=1, groups=1, size="64MiB")
        made.append([b"x" * 100000] * 400)

        def resident_mib(limit_mib: int) -> int:
            """At the first output, when the buffer is full."""
            with self.limited(limit_mib).popen(harness.THOLE, "backup", "-c", made.path,
                                               stdout=subprocess.PIPE) as backup:
                backup.stdout.peek()
                status = Path(f"/proc/{backup.pid}/status").read_text("ascii")
                self.assertGreater(len(backup.stdout.read()), 40000000)
            self.assertEqual(backup.returncode, 0)
            return int(status.split("RssAnon:")[1].split()[0]) >> 10
        self.assertLess(resident_mib(50) + 30, resident_mib(256))

    def test_the_demo_names_a_limit_that_is_too_low(self) -> None:
        for mib in 64, 256:
            done = thole("demo", "--log-size", "16MiB", place=self.limited(mib), cwd=self.folder)
            self.assert_exit(done, 3, "memory limit")


if __name__ == "__main__":
    harness.main()
