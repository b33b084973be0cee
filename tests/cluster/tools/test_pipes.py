"""The recipes of docs/coding/pipes.md, with the real rsyslogd and PostgreSQL.

Installing either starts a service, so tests/packages.sh does not list them. Their cases skip
without them.
"""
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

import harness
from harness import cluster, manual

RECIPES = manual.recipes("coding/pipes.md")
# A psql that dies within a transaction and within a line. Drawn kills seldom strike there.
DYING_PSQL = """
psql() {
    [[ $* == *peek_changes* ]] || { command psql "$@"; return; }
    command psql "$@" | { head --bytes 1000; cat >/dev/null; }
    return 9
}
"""


def recipe(word: str) -> str:
    """The first block of the page that has this word."""
    return next(block for block in RECIPES if word in block)


def kill_group(script: subprocess.Popen[str]) -> None:
    """End all that a script has started, as the manager of a service does."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(script.pid, signal.SIGKILL)
    script.wait()


class Pipe(cluster.Light):
    def environment(self, **more: str) -> dict[str, str]:
        return {**os.environ, "THOLE_CONFIG": self.made.path,
                "PATH": f"{os.path.dirname(harness.THOLE)}:{os.environ['PATH']}", **more}


class Rsyslog(Pipe):
    def setUp(self) -> None:
        self.program = shutil.which("rsyslogd", path=os.environ["PATH"] + ":/usr/sbin")
        if self.program is None:
            self.skipTest("the Debian package rsyslog is missing")
        self.made, _ = self.healthy(count=1, size="32MiB")
        self.sent_count = 0

    def configure(self, action: str, script: str) -> None:
        def localized(text: str) -> str:
            text = text.replace("/etc/thole/cluster.ini", self.made.path)
            return re.sub("/usr/local/bin|/var/log|/var/spool/rsyslog", self.folder, text)
        Path(self.path("to-thole")).write_text(localized(script), "ascii")
        os.chmod(self.path("to-thole"), 0o755)
        # The last action shows which messages have passed the one of the recipe.
        Path(self.path("rsyslog.conf")).write_text(
            'module(load="imuxsock" SysSock.Use="off")\n'
            f'input(type="imuxsock" Socket="{self.path("socket")}")\n{localized(action)}'
            f'action(type="omfile" file="{self.path("passed")}")\n', "ascii")

    def start(self) -> subprocess.Popen[str]:
        Path(self.path("socket")).unlink(missing_ok=True)
        daemon = self.background("-n", "-iNONE", "-f", self.path("rsyslog.conf"),
                                 program=self.program, env=self.environment())
        harness.wait_for(lambda: os.path.exists(self.path("socket")), "rsyslogd listens")
        return daemon

    def await_text(self, name: str, text: str) -> None:
        file = Path(self.path(name))
        harness.wait_for(lambda: file.exists() and text in file.read_text("utf-8"), text)

    def send(self, count: int) -> None:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            for number in range(self.sent_count, self.sent_count + count):
                sender.sendto(b"<14>test: message %d\nof two lines" % number, self.path("socket"))
        self.sent_count += count
        self.await_text("passed", f"message {self.sent_count - 1}#")

    def await_all(self) -> list[int]:
        """Returns the numbers of the messages in the log."""
        def stored() -> list[int]:
            return list(map(int, re.findall(rb"message (\d+)#", b"\n".join(self.made.read()))))
        harness.wait_for(lambda: self.sent_count - 1 in stored(), "the last message is stored")
        return stored()

    def lost_in_a_full_log(self, *signals: int) -> set[int]:
        """Send messages while the log is full, and restart rsyslogd with each of these signals."""
        self.configure(recipe("omprog"), recipe("#!/bin/sh"))
        daemon = self.start()
        for size in 60000, 1:
            while harness.thole("append", "-c", self.made.path,
                                input=("x" * size + "\n") * 100).returncode == 0:
                pass
        self.send(1500)  # More than a queue holds by default.
        self.await_text("to-thole.log", "full")
        for number in signals:
            daemon.send_signal(number)
            daemon.wait()
            daemon = self.start()
            self.send(100)
        self.assert_exit(harness.thole("trim", "-c", self.made.path, "--before",
                                       str(len(self.made.read()))), 0)
        self.send(1)
        return set(range(self.sent_count)) - set(self.await_all())

    def test_a_full_log_and_a_kill_lose_no_message(self) -> None:
        self.assertEqual(self.lost_in_a_full_log(signal.SIGKILL), set())

    def test_each_stop_during_an_outage_loses_at_most_one_message(self) -> None:
        self.assertLessEqual(len(self.lost_in_a_full_log(signal.SIGTERM, signal.SIGTERM)), 2)

    def test_the_recipe_for_bulk_logs_works_while_nothing_fails(self) -> None:
        self.configure(recipe("LinkedList"), recipe("24h"))
        self.start()
        self.send(500)
        self.assertEqual(self.await_all(), list(range(500)))


class PostgreSQL(Pipe):
    """Rows go from the database `shop` to the log, and from there to the database `copy`."""

    ROUNDS = 18

    def setUp(self) -> None:
        found = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
        if not found:
            self.skipTest("the Debian package postgresql is missing")
        self.rng = harness.rng(self)
        self.programs = found[-1].parent
        self.home = self.enterContext(tempfile.TemporaryDirectory())  # The server must reach it.
        self.user = "nobody" if os.getuid() == 0 else None  # It refuses to run as root.
        shutil.chown(self.home, self.user or os.getuid())
        subprocess.run([self.programs / "initdb", "--no-sync", "-U", "test", "data"], check=True,
                       cwd=self.home, user=self.user, capture_output=True)
        self.made, _ = self.healthy(size="64MiB", raft=cluster.HASTY)
        self.start_server()
        self.addCleanup(self.crash_server)
        self.running: dict[str, subprocess.Popen[str]] = {}
        self.addCleanup(self.kill_scripts)

    def variables(self, database: str) -> dict[str, str]:
        return self.environment(PGHOST=self.home, PGUSER="test", PGDATABASE=database)

    def start_server(self) -> None:
        self.server = subprocess.Popen(
            [self.programs / "postgres", "-D", "data", "-k", self.home, "-h", "",
             "--wal_level=logical"], cwd=self.home, user=self.user, stderr=subprocess.DEVNULL)
        harness.wait_for(lambda: subprocess.run(
            [self.programs / "pg_isready", "-q"], env=self.variables("postgres"),
            check=False).returncode == 0, "PostgreSQL serves")

    def crash_server(self) -> None:
        self.server.send_signal(signal.SIGQUIT)  # It ends its processes without a checkpoint.
        self.server.wait()

    def shell(self, database: str, script: str, code: int = 0) -> str:
        done = subprocess.run(["bash", "-eo", "pipefail", "-c", script], text=True, check=False,
                              env=self.variables(database), capture_output=True)
        self.assert_exit(done, code)
        return done.stdout

    def query(self, database: str, statement: str) -> list[str]:
        return self.shell(database, f'psql -XAtc "{statement}"').splitlines()

    def restart_scripts(self) -> None:
        for database, word in ("shop", "peek_changes"), ("copy", "thole tail"):
            if database in self.running:
                if self.running[database].poll() is None:
                    continue
                kill_group(self.running[database])
            self.running[database] = subprocess.Popen(
                ["bash", "-c", recipe(word)], env=self.variables(database), text=True,
                stdout=subprocess.DEVNULL, start_new_session=True)

    def kill_scripts(self) -> None:
        for script in self.running.values():
            kill_group(script)

    def kill_one_process(self) -> None:
        script = self.rng.choice(list(self.running.values()))
        with contextlib.suppress(OSError):  # It has ended by itself.
            children = Path(f"/proc/{script.pid}/task/{script.pid}/children").read_text("ascii")
            for child in self.rng.sample(children.split(), min(1, len(children))):
                os.kill(int(child), signal.SIGKILL)

    def restart_server(self) -> None:
        self.crash_server()
        self.start_server()

    def restart_leader(self) -> None:
        leader = self.made[self.made.wait_healthy()["leader"]]
        leader.kill()
        leader.start()

    def await_copy(self, offset: int) -> None:
        def has_it() -> bool:
            self.restart_scripts()
            return int(self.query("copy", "SELECT count(*) FROM records")[0]) > offset
        harness.wait_for(has_it, f"the table has offset {offset}")

    def test_both_directions_are_exact_whatever_is_killed(self) -> None:
        for database in "shop", "copy":
            self.query("postgres", f"CREATE DATABASE {database}")
        self.query("shop", "CREATE TABLE orders (number serial PRIMARY KEY, note text)")
        self.shell("shop", recipe("pg_create_logical"))
        self.shell("copy", recipe("CREATE TABLE"))
        faults = [self.kill_scripts, self.kill_one_process, self.restart_leader,
                  self.kill_scripts, self.restart_server, self.kill_one_process]
        for number in range(self.ROUNDS):
            self.made.append([b"another writer's \\ \xff\0", b"", b"pg"])
            for count in self.rng.randrange(5, 200), 1:
                self.query("shop", "INSERT INTO orders (note) SELECT E'it''s\\nlong' || "
                           f"repeat('x', 300) FROM generate_series(0, {count})")
            if number == 0:
                self.shell("shop", DYING_PSQL + recipe("peek_changes"), code=1)
            self.restart_scripts()
            time.sleep(self.rng.uniform(0, 0.5))  # This only varies where the fault strikes.
            faults[number % len(faults)]()
        numbers = self.query("shop", "SELECT number FROM orders ORDER BY number")

        def all_changes() -> list[bytes]:
            self.restart_scripts()
            lines = [line for line in self.made.read() if line.startswith(b"pg ")]
            is_whole = b"COMMIT" in lines[-1] and f"]:{numbers[-1]} ".encode() in b"".join(lines)
            return lines if is_whole else []
        changes = [json.loads(line.split(b" ", 2)[2]) for line in
                   harness.wait_for(all_changes, "the log has the last row")]
        self.assertEqual(re.findall(r"number\[integer\]:(\d+)", "".join(changes)), numbers)
        self.assertEqual(sum(change.startswith("COMMIT") for change in changes),
                         1 + 2 * self.ROUNDS)
        records = self.made.read("--linearizable", offsets=True)
        self.await_copy(records[-1][0])
        self.assertEqual(self.query("copy", "SELECT * FROM records ORDER BY 1"),
                         [f"{offset}|\\x{data.hex()}" for offset, data in records])


if __name__ == "__main__":
    harness.main()
