"""One table of cases for flushes, locks, health and moved nodes, in all five languages.

Each language has a driver in languages/: driver.c, driver.py, driver.rs, driver.go, Driver.java.

    DRIVER KIND CONFIG

It opens one client with default settings, and prints `ready`. KIND is `sync` or `async` in Python,
and `client` or `shared` in Rust. The others ignore it. At the end of its stdin the driver exits at
once with 0, without a flush. Each line of stdin is a call:

    CALLER MS VERB [WORD]

CALLER is a name. Its first line starts a thread, goroutine or task, which runs that caller's lines
in order while other callers run theirs. It has its own clone of Rust's `Shared`. Only Rust's
`client` runs all lines on one thread. MS is the call's deadline in milliseconds, or 0 for none; a
call that takes no deadline ignores it. Between two lines a driver does not call its package,
except that C's is an event loop.

    send DATA          queue a record, and keep its future unseen. MS is the record's own deadline.
                       Rust's `client` then polls once without waiting
    wait               look at the outcome of each future that the caller keeps, and forget them.
                       The result is the first failure
    append DATA        append a record, and wait for its outcome
    flush, reopen      the package's plain call, without options
    close              in Python, the normal end of a `with` block
    abort              an interrupted close: in Go with a cancelled context, in Java with a pending
                       interrupt, in Python a KeyboardInterrupt in a `with` block. In Rust a panic
                       drops the `client`, and `shared` polls close() once and drops that future
    lock NAME          contend with a lease of 60 s, and keep the lock in this caller. Value: TOKEN
    unlock             release the caller's lock, but keep its object if the language allows that
    lock_append DATA   like `append`, but with the call of that object
    next               the next record of the caller's tail, which follows from 0. Value: DATA
    health             values: LEADER SILENT_MS QUEUED_BYTES RETRANSMISSIONS LOG_END, each -1 if
                       there is none, but the leader 0

The driver answers each call with one line when it has ended, and flushes its stdout:

    CALLER ok [VALUE...]
    CALLER cut_off TEXT       the deadline has passed, and the error's type or code, not its text,
                              says that the client has no working leader
    CALLER timeout TEXT       the deadline has passed, and the error does not say that
    CALLER interrupted        only for `abort` in Python and Rust: the driver's own exception or
                              panic has come out unchanged, or the dropped close had no result
    CALLER failed TEXT        any other error of the package

The table sends a caller its next line only after that answer. `--row WORD` chooses rows by name.
"""
import collections
import contextlib
import dataclasses
import os
import queue
import shlex
import subprocess
import sys
import threading
from pathlib import Path

import harness
from harness.cases import take_option
from harness.cluster import HASTY, Cluster
from harness.hosts import HostsFile, name_nodes
from harness.languages import ENGINE, JAR, Language
from harness.library import thole

DRIVERS = Path(__file__).parent / "languages"
CHOSEN = take_option("--row") or ""
ANSWER_S = 25  # Below the client's own time limit, so that no call passes by waiting for that.
SHORT_MS = 50
LONG_MS = 1500  # More than the silence after which a client is cut off.
LATE = ("timeout", "cut_off")
NOT_OK = (*LATE, "failed")

Answer = collections.namedtuple("Answer", "word text")
Health = collections.namedtuple("Health", "leader silent_ms queued_bytes retransmissions log_end")


@dataclasses.dataclass(frozen=True)
class Column:
    """A driver, and what its kind of client offers."""
    name: str
    command: str
    is_shared: bool = True  # It has several callers, and each wait can have a deadline.
    expires_sends: bool = False  # A record that no caller waits for can have a deadline.
    unwinds: bool = False  # `abort` has an exception of its own.


class Driver:
    def __init__(self, row, place):
        self.row = row
        self.answers = collections.defaultdict(queue.SimpleQueue)
        self.process = place.popen(*shlex.split(row.column.command), row.made.path, text=True,
                                   cwd=row.case.folder, env=row.case.env, stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE)
        self.listener = threading.Thread(target=self.listen)
        row.ends.enter_context(self.process)
        row.ends.callback(self.process.kill)
        row.case.assertEqual(self.process.stdout.readline(), "ready\n")
        self.listener.start()

    def listen(self):
        for line in self.process.stdout:
            caller, word, text = [*line.rstrip("\n").split(" ", 2), "", ""][:3]
            self.answers[caller].put(Answer(word, text))

    def end(self):
        """Its stdout had nothing but the expected answers, so also no warning of -Xcheck:jni."""
        self.process.stdin.close()
        code = self.process.wait(harness.PATIENCE_S)
        self.listener.join()
        others = [(name, lines.get()) for name, lines in self.answers.items() if not lines.empty()]
        self.row.case.assertEqual((code, others), (0, []))

    def begin(self, caller, call, ms=0):
        self.answers.setdefault(caller, queue.SimpleQueue())
        self.row.calls.append(f"{caller} {ms} {call}")
        print(self.row.calls[-1], file=self.process.stdin, flush=True)

    def answer(self, caller, *wanted):
        """The next one of this caller. It has one of the `wanted` words, or else `ok`."""
        try:
            found = self.answers[caller].get(timeout=ANSWER_S)
        except queue.Empty:
            found = Answer("no answer", f"the driver's exit code is {self.process.poll()}")
        self.row.calls.append(f"    {caller} {found.word} {found.text}")
        self.row.case.assertIn(found.word, wanted or ["ok"])
        return found

    def call(self, caller, call, *wanted, ms=0):
        self.begin(caller, call, ms)
        return self.answer(caller, *wanted)

    def wait_health(self, holds, what):
        """A client without a thread works only within a call, so a tail waits in between."""
        def look():
            self.call("reader", "next", "ok", *LATE, ms=SHORT_MS)
            health = Health(*map(int, self.call("monitor", "health").text.split()))
            return holds(health) and health
        return harness.wait_for(look, what)


def needs_sharing(method):
    method.needs_sharing = True
    return method


class Rows:
    """Each method whose name begins with `row_` runs once for each column, on a new cluster."""

    def __init__(self, case, column, ends):
        self.case, self.column, self.ends = case, column, ends
        self.calls, self.drivers = [], []
        self.made = self.node = self.hosts = self.addresses = None

    def create(self, count, durability):
        self.made = Cluster(count, durability, size="4MiB", segment="256KiB", raft=HASTY, groups=1)
        self.ends.callback(self.made.close)
        self.node = self.made[count]
        for node in self.made.nodes:
            node.flags = ["--idle", "block"]

    def driver(self, place=harness.HERE):
        self.drivers.append(Driver(self, place))
        return self.drivers[-1]

    def start(self):
        """Start one node, and return a driver."""
        self.create(1, "memory")
        self.made.start()
        self.made.wait_healthy()
        return self.driver()

    def start_full(self):
        driver = self.start()
        self.made.append([b"-" * 8000] * 600, code=1)
        self.made.wait_full()
        return driver

    def make_room(self):
        end = len(self.made.read())
        self.case.assert_exit(harness.thole("trim", "-c", self.made.path, "--before", str(end)), 0)
        self.made.wait_healthy()

    def stored(self):
        return [line.decode() for line in self.made.read() if not line.startswith(b"-")]

    def assert_stored(self, *records):
        self.case.assertEqual(self.stored(), list(records))

    @contextlib.contextmanager
    def outage(self):
        for node in self.made.nodes:
            node.pause()
        yield
        for node in self.made.nodes:
            node.resume()

    def send_unanswered(self, driver, callers):
        """Each caller sends its name. No refusal arrives meanwhile, so every send succeeds."""
        with self.outage():
            for caller in callers:
                driver.call(caller, f"send {caller}")

    # ---- A flush or close succeeds only if its caller's records are stored. ----

    def row_a_flush_and_a_close_wait_for_all_records(self):
        driver, records = self.start(), [f"r{number}" for number in range(40)]
        for ending, count in ("flush", 20), ("close", 40):
            with self.outage():
                for record in records[count - 20:count]:
                    driver.call("a", f"send {record}")
                driver.begin("a", ending)
            driver.answer("a")
            self.assert_stored(*records[:count])

    @needs_sharing
    def row_a_full_log_fails_the_flush_of_each_caller(self):
        driver = self.start_full()
        self.send_unanswered(driver, "abcdefgh")
        for callers in "abcd", "e", "f", "gh":  # Together, and one after the other.
            for caller in callers:
                driver.begin(caller, "flush")
            for caller in callers:
                driver.answer(caller, "failed")
        self.assert_stored()

    @needs_sharing
    def row_another_callers_flush_and_reopen_hide_no_loss(self):
        driver = self.start_full()
        self.send_unanswered(driver, "ab")
        driver.call("b", "flush", "failed")
        self.make_room()
        driver.call("b", "reopen")
        driver.call("b", "append later")
        driver.call("b", "flush", "ok", "failed")
        driver.call("a", "flush", "failed")
        self.assert_stored("later")

    def row_a_callers_own_reopen_hides_no_loss(self):
        driver = self.start_full()
        self.send_unanswered(driver, "a")
        driver.call("a", "append refused", "failed")
        self.make_room()
        driver.call("a", "reopen")
        driver.call("a", "flush", "failed")

    def row_a_received_failure_fails_no_later_flush(self):
        driver = self.start_full()
        driver.call("a", "append a", "failed")
        driver.call("a", "flush")
        for receiver in "wait", "flush":
            driver.call("a", "reopen")
            self.send_unanswered(driver, "a")
            driver.call("a", receiver, "failed")
        self.make_room()
        for call in "reopen", "send retried", "flush", "close":
            driver.call("a", call)
        self.assert_stored("retried")

    @needs_sharing
    def row_expired_deadlines_fail_the_flush_of_each_caller(self):
        driver, expires = self.start(), self.column.expires_sends
        with self.outage():
            for caller in "ab":
                driver.call(caller, f"send {caller}", ms=SHORT_MS if expires else 0)
            driver.call("c", "append c", *NOT_OK, ms=SHORT_MS)
            if expires:
                driver.call("a", "flush", *NOT_OK)
        driver.call("c", "append later")
        driver.call("c", "flush", "ok", *NOT_OK)
        driver.call("b", "flush", *NOT_OK if expires else ["ok"])
        driver.call("c", "flush")
        self.case.assertEqual([record for record in self.stored() if record != "c"],
                              ["later"] if expires else ["a", "b", "later"])

    @needs_sharing
    def row_a_flush_that_ends_at_its_deadline_hides_no_loss(self):
        driver = self.start_full()
        with self.outage():
            driver.call("a", "send a")
            driver.call("a", "flush", *LATE, ms=SHORT_MS)
        driver.call("b", "append b", "failed")
        driver.call("a", "flush", "failed")

    def row_a_close_reports_a_loss(self):
        driver = self.start_full()
        self.send_unanswered(driver, "a")
        if self.column.is_shared:
            driver.call("b", "flush", "ok", "failed")
        driver.call("a", "close", "failed")

    def row_an_interrupted_close_neither_waits_nor_succeeds(self):
        driver = self.start()
        driver.call("a", "append first")
        with self.outage():
            driver.call("a", "send second")
            driver.call("a", "abort", *["interrupted"] if self.column.unwinds else NOT_OK)

    def row_an_interrupted_close_with_a_loss_keeps_its_exception(self):
        driver = self.start_full()
        self.send_unanswered(driver, "a")
        driver.call("a", "append refused", "failed")
        driver.call("a", "abort", *["interrupted", "failed"] if self.column.name == "shared" else
                    ["interrupted"] if self.column.unwinds else NOT_OK)

    # ---- An append belongs to one tenure. ----

    def check_old_tenure(self, end):
        driver = self.start()
        driver.call("old", "lock leader")
        driver.call("old", "lock_append first")
        end(driver)
        driver.call("old", "lock_append late", "failed")
        driver.call("new", "lock leader")
        driver.call("old", "lock_append later", "failed")
        driver.call("new", "lock_append second")
        driver.call("new", "append third")
        self.assert_stored("first", "second", "third")

    def row_a_released_lock_appends_nothing_under_the_next_one(self):
        self.check_old_tenure(lambda driver: driver.call("old", "unlock"))

    def row_a_lost_lock_appends_nothing_under_the_next_one(self):
        """The end of its sessions also lets the tokens begin again."""
        self.check_old_tenure(lambda _: self.case.assert_exit(harness.thole(
            "sessions", "-c", self.made.path, "--end=lock:leader", "--end=lease:leader",
            "--force"), 0))

    def holder(self):
        """Another process's client, which holds the lock."""
        log = thole.Client(self.made.path)
        log.lock("leader", lease=600)
        self.ends.callback(log.close)
        return log

    @needs_sharing
    def row_no_append_waits_through_a_contention(self):
        driver = self.start()
        token = int(driver.call("a", "lock leader").text)
        driver.call("a", "unlock")
        holder = self.holder()
        driver.begin("b", "lock leader")
        driver.call("reader", "next", *LATE, ms=4 * SHORT_MS)  # The contention is under way.
        driver.call("worker", "append waited", "failed")
        if driver.call("worker", "send queued", "ok", "failed").word == "ok":
            driver.call("worker", "wait", "failed")
        holder.append(b"between")
        holder.unlock()
        self.case.assertGreater(int(driver.answer("b").text), token + 1)
        driver.call("worker", "append after")
        self.assert_stored("between", "after")

    # ---- Health. ----

    def row_health_follows_an_outage(self):
        driver = self.start()
        driver.call("a", "append first")
        before = driver.wait_health(lambda now: now.log_end == 1, "it knows the end of the log")
        self.case.assertEqual((before.leader, before.queued_bytes), (1, 0))
        self.case.assertGreaterEqual(before.silent_ms, 0)
        with self.outage():
            driver.call("a", "send " + "x" * 500)
            if self.column.is_shared:
                driver.begin("a", "flush")
            during = driver.wait_health(
                lambda now: now.silent_ms > 300 and now.retransmissions > before.retransmissions,
                "it reports the silence and its retransmissions")
            self.case.assertGreaterEqual(during.queued_bytes, 500)
        if not self.column.is_shared:
            driver.begin("a", "flush")
        driver.answer("a")
        driver.wait_health(lambda now: now.silent_ms < during.silent_ms and
                           (now.leader, now.queued_bytes, now.log_end) == (1, 0, 2), "all is well")

    def row_a_tail_and_a_standby_tell_a_dead_cluster_from_a_quiet_one(self):
        """Each has its own client, so that neither profits from the answers to the other."""
        waits = {self.start(): "next", self.driver(): "lock leader"}
        holder = self.holder()

        def wait(*wanted):
            for driver, call in waits.items():
                driver.begin("a", call, LONG_MS)
            return {driver.answer("a", *wanted).word for driver in waits}
        wait("timeout")
        with self.outage():
            harness.wait_for(lambda: wait(*LATE) == {"cut_off"}, "both are cut off")
        holder.append(b"news")
        tail, standby = waits
        self.case.assertEqual(tail.call("a", "next").text, "news")
        tail.call("a", "next", "timeout", ms=SHORT_MS)
        holder.unlock()
        standby.call("a", "lock leader")

    # ---- A client finds a working leader. ----

    def start_named(self, count):
        """Returns a driver, and its own view of the names."""
        self.create(count, "dsync")
        self.hosts, cache = (HostsFile(os.path.join(self.made.folder, name))
                             for name in ("hosts", "cache"))
        self.addresses = {node.number: f"127.0.0.{node.number}" for node in self.made.nodes}
        name_nodes(self.made, self.hosts)
        for view in self.hosts, cache:
            view.tell(self.addresses)
        for node in self.made.nodes:
            node.format(place=self.hosts)
        self.made.start()
        self.made.wait_healthy()
        driver = self.driver(cache)
        driver.call("a", "append first")
        return driver, cache

    def move(self, address):
        """Restart the last node at another address."""
        self.node.kill()
        self.addresses = {**self.addresses, self.node.number: address}
        self.hosts.tell(self.addresses)
        self.node.address = f"{address}:{self.node.address.split(':')[1]}"
        self.node.start()
        self.made.wait_healthy()

    def row_a_moved_node_is_found_also_by_a_program_that_only_sends(self):
        driver, cache = self.start_named(1)
        self.move("127.0.0.11")
        cache.tell(self.addresses)
        driver.call("a", "append second")
        self.move("127.0.0.21")
        cache.tell(self.addresses)
        harness.wait_for(lambda: driver.call("a", "send more") and "more" in self.stored(),
                         "a record arrives without a flush")
        driver.call("a", "flush")

    def row_a_late_name_takes_no_client_from_its_leader(self):
        def lead():
            words = "leader", "transfer", "-c", self.made.path, "3"
            harness.wait_for(lambda: harness.thole(*words, place=self.hosts).returncode == 0,
                             "node 3 leads")
        driver, cache = self.start_named(3)
        self.move("127.0.0.23")
        lead()
        driver.call("a", "append followed")
        cache.tell({**self.addresses, 3: "127.0.0.13"})  # An address that the node had in between.
        with self.outage():  # Silence makes the client look the names up.
            harness.wait_for(lambda: driver.call("reader", "next", "ok", *LATE,
                                                 ms=LONG_MS).word == "cut_off", "it is cut off")
        lead()
        driver.call("a", "append last")
        self.assert_stored("first", "followed", "last")


class Table(Language):
    def check(self, *columns):
        for column in columns:
            for name, method in vars(Rows).items():
                if name.startswith("row_") and CHOSEN in name and (
                        column.is_shared or not hasattr(method, "needs_sharing")):
                    with self.subTest(name, kind=column.name), contextlib.ExitStack() as ends:
                        self.check_row(method, Rows(self, column, ends))

    def check_row(self, method, rows):
        try:
            method(rows)
            for driver in rows.drivers:
                driver.end()
        except AssertionError as error:
            error.add_note("\n".join(call[:300] for call in rows.calls[-40:]))
            raise

    def check_python(self, kind):
        self.env["PYTHONPATH"] = str(ENGINE / "python")
        command = shlex.join([sys.executable, str(DRIVERS / "driver.py"), kind])
        self.check(Column(kind, command, unwinds=True))

    def test_libthole_keeps_every_rule(self):
        command = shlex.join([os.path.join(harness.BUILD, "tests", "cluster", "driver"), "c"])
        self.check(Column("c", command, expires_sends=True))

    def test_python_keeps_every_rule(self):
        self.check_python("sync")

    def test_asyncio_keeps_every_rule(self):
        self.check_python("async")

    def test_rust_keeps_every_rule(self):
        Path(self.path("Cargo.toml")).write_text(
            '[package]\nname = "driver"\nversion = "0.1.0"\nedition = "2021"\n'
            f'[[bin]]\nname = "driver"\npath = "{DRIVERS}/driver.rs"\n'
            f'[dependencies]\nthole = {{ path = "{ENGINE}/rust" }}\n[profile.dev]\ndebug = false\n')
        self.shell("cargo build --offline")
        self.check(Column("client", "target/debug/driver client", is_shared=False, unwinds=True),
                   Column("shared", "target/debug/driver shared", unwinds=True))

    def test_go_keeps_every_rule(self):
        self.shell(f"CGO_CFLAGS=-O0 go build -o '{self.folder}/driver' '{DRIVERS}/driver.go'",
                   cwd=ENGINE / "go")
        self.check(Column("go", "./driver go", expires_sends=True))

    def test_java_keeps_every_rule(self):
        self.shell(f"javac -J-XX:TieredStopAtLevel=1 -cp '{JAR}' -d . '{DRIVERS}/Driver.java'")
        self.check(Column("java", "java -Xcheck:jni -XX:TieredStopAtLevel=1 -XX:+UseSerialGC "
                          f"--enable-native-access=ALL-UNNAMED -cp '{JAR}:.' Driver java",
                          expires_sends=True))


if __name__ == "__main__":
    harness.main()
