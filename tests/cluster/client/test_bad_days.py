"""Each long-running example of the manual meets each bad day, with durable and with early
acknowledgements.

Afterwards it works again, or it has ended with a message that names the remedy. It never spins, and
never applies a record twice.
"""
import contextlib
import os
import re
import signal
import time
from pathlib import Path

import harness
import long_programs as programs
from harness.cluster import CLUSTER_ID, HASTY
from harness.disks.sick import SlowDisk
from harness.early import HOLD_S
from harness.languages import Language
from harness.library import thole
from harness.processes import stat_fields

# What a program says when it ends.
WORKS = None
START = "thole (start|status|check)"
ROOM = "thole (trim|check)"
ARCHIVE = "thole read --archive"
STATE = "state file of a current copy"
BACKUP = "thole restore"
LOST = r"from offset \d+ .* last confirmed record"  # After a power cut, if it appends early.

DAYS = ["outage", "killed_holder", "full_log", "trim_past_the_reader", "restored_cluster",
        "power_cut"]
TABLE = {
    programs.service:           [WORKS, WORKS, WORKS, BACKUP, WORKS, WORKS],
    programs.map_in_c:          [START, WORKS, ROOM, STATE, WORKS, START],
    programs.map_in_python:     [START, WORKS, ROOM, STATE, WORKS, START],
    programs.standby_in_python: [WORKS, WORKS, ROOM, WORKS, WORKS, WORKS],
    programs.worker_in_python:  [WORKS, WORKS, ROOM, WORKS, WORKS, WORKS],
    programs.worker_in_rust:    [WORKS, WORKS, ROOM, WORKS, WORKS, WORKS],
    programs.append_command:    [START, WORKS, ROOM, WORKS, WORKS, START],
    programs.tail_in_python:    [WORKS, WORKS, WORKS, ARCHIVE, WORKS, WORKS],
    programs.tail_in_rust:      [WORKS, WORKS, WORKS, ARCHIVE, WORKS, WORKS],
    programs.tail_in_go:        [WORKS, WORKS, WORKS, ARCHIVE, WORKS, WORKS],
    programs.tail_in_java:      [WORKS, WORKS, WORKS, ARCHIVE, WORKS, WORKS],
    programs.threads_in_cpp:    [START, WORKS, ROOM, WORKS, WORKS, START],
    programs.threads_in_go:     [WORKS, WORKS, ROOM, WORKS, WORKS, WORKS],
    programs.threads_in_java:   [WORKS, WORKS, ROOM, WORKS, WORKS, WORKS],
}
FILLER = b"x" * 50000


class BadDays(Language):
    ack, node_count = "durable", 1

    def outage(self):
        for node in self.made.nodes:
            node.pause()
        self.endure(3.5)
        for node in self.made.nodes:
            node.resume()

    def power_cut(self):
        """It takes the writes in progress, and outlasts the timeout."""
        with self.program_stopped():
            self.records()  # The read waits for the writes of earlier records.
            reply_count = self.count_early_replies()
            for disk in self.disks:
                disk.set(HOLD_S)
        self.program.give_work()
        if self.ack == "early" and self.program.appends:
            self.remedy = LOST if self.program.gives_up else self.remedy
            self.wait(lambda: self.count_early_replies() > reply_count, "it gets an early reply")
        for node in self.made.nodes:
            node.kill()
        self.endure(2.5)
        for disk in self.disks:
            disk.set(0)
        self.made.start()
        self.made.wait_healthy()

    def killed_holder(self):
        """A successor takes over its lock, its session or its offset."""
        self.program.kill()
        self.program.start()

    def full_log(self):
        """A dead reader prevents all trims, until the operator removes its position."""
        self.run_command("position", "dead", "0")
        middle = self.made.append([FILLER] * 60)[-1]
        self.assert_works()
        self.made.append([FILLER] * 400, code=1)
        self.endure(2)
        self.run_command("position", "dead", "--forget")
        if not self.program.trims:
            self.trim(middle)

    def trim_past_the_reader(self):
        with self.program_stopped():
            self.trim(self.made.append([FILLER] * 80)[-1])

    def restored_cluster(self):
        """It has a new id, so a running program sees an outage until the operator restarts it."""
        if self.program.trims:
            self.made.append([FILLER] * 20)
            self.wait(lambda: self.made.read("--count", 1, offsets=True)[0][0] > 0, "it trims")
        for node in self.made.nodes:
            node.kill()
        text = Path(self.made.path).read_text()
        Path(self.made.path).write_text(text.replace(CLUSTER_ID, "77").replace("= n", "= new"))
        self.run_command("recover", "n1")
        self.made.start()
        self.made.wait_healthy()
        self.assert_calm(1.5)
        self.killed_holder()

    @contextlib.contextmanager
    def program_stopped(self):
        self.program.process.send_signal(signal.SIGSTOP)
        self.wait(lambda: harness.thread_states(self.program.process.pid) == {"T"}, "it stops")
        yield
        self.program.process.send_signal(signal.SIGCONT)

    def count_early_replies(self):
        metrics = harness.thole("metrics", "-c", self.made.path).stdout
        return sum(map(int, re.findall(r"early_replies_total.*} (\d+)", metrics)))

    def run_command(self, *words):
        self.assert_exit(harness.thole(*words, cwd=self.made.folder), 0)

    def trim(self, before):
        self.records()
        self.run_command("trim", "--before", str(before), "--force")

    def records(self):
        """Those of the program, also if the operator has trimmed them since."""
        with thole.Client(self.made.path) as log:
            for record in log.read(linearizable=True):
                self.seen.setdefault(record.offset, record)
        return [record for record in self.seen.values() if record.data != FILLER]

    def wait(self, condition, what):
        harness.wait_for(condition, what, self.program.errors.read_text)

    def cpu_s(self):
        ticks = stat_fields(f"/proc/{self.program.process.pid}")[11:13]
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")

    def endure(self, timeouts):
        """The trouble lasts for so many timeouts, or until the program has ended."""
        self.program.give_work()
        if self.remedy is WORKS:
            self.assert_calm(timeouts)
        else:
            self.wait(self.program.has_ended, "the program ends")

    def assert_calm(self, timeouts):
        before_s = self.cpu_s()
        time.sleep(timeouts * programs.TIMEOUT_S)
        self.assertLess(self.cpu_s() - before_s, timeouts * programs.TIMEOUT_S / 5, "it spins")

    def assert_works(self):
        is_done = self.program.give_work()
        self.wait(lambda: self.program.has_ended() or is_done(), "the program works")
        self.assertFalse(self.program.has_ended(), self.program.errors.read_text())

    def live_through(self, day):
        self.program.start()
        self.assert_works()
        day()
        if self.remedy is WORKS:
            self.assert_works()
        else:
            self.endure(0)
            self.assertGreater(self.program.process.returncode, 0)
            self.assertRegex(self.program.errors.read_text(), self.remedy)
        self.program.kill()
        self.program.check(self.records())

    def start_cluster(self):
        self.made = self.cluster(self.node_count, size="16MiB", segment="256KiB",
                                 raft=HASTY + "disk_stall = 5s\n")
        self.made.format()
        self.disks = [SlowDisk(node) for node in self.made.nodes]
        for node, disk in zip(self.made.nodes, self.disks):
            node.flags = [*node.flags, *disk.flag]
        self.made.start()
        self.made.wait_healthy()

    def check_row(self, build):
        kind, command = build(self)
        for day, self.remedy in zip(DAYS, TABLE[build], strict=True):
            self.start_cluster()
            os.symlink(self.made.path, self.path("cluster.ini"))
            self.program, self.seen = kind(self, command), {}
            with self.subTest(day):
                self.live_through(getattr(self, day))
            self.program.kill()
            self.made.close()
            os.remove(self.path("cluster.ini"))

    def test_service_meets_each_bad_day(self):
        self.check_row(programs.service)

    def test_map_in_c_meets_each_bad_day(self):
        self.check_row(programs.map_in_c)

    def test_map_in_python_meets_each_bad_day(self):
        self.check_row(programs.map_in_python)

    def test_standby_in_python_meets_each_bad_day(self):
        self.check_row(programs.standby_in_python)

    def test_worker_in_python_meets_each_bad_day(self):
        self.check_row(programs.worker_in_python)

    def test_worker_in_rust_meets_each_bad_day(self):
        self.check_row(programs.worker_in_rust)

    def test_append_command_meets_each_bad_day(self):
        self.check_row(programs.append_command)

    def test_tail_in_python_meets_each_bad_day(self):
        self.check_row(programs.tail_in_python)

    def test_tail_in_rust_meets_each_bad_day(self):
        self.check_row(programs.tail_in_rust)

    def test_tail_in_go_meets_each_bad_day(self):
        self.check_row(programs.tail_in_go)

    def test_tail_in_java_meets_each_bad_day(self):
        self.check_row(programs.tail_in_java)

    def test_threads_in_cpp_meets_each_bad_day(self):
        self.check_row(programs.threads_in_cpp)

    def test_threads_in_go_meets_each_bad_day(self):
        self.check_row(programs.threads_in_go)

    def test_threads_in_java_meets_each_bad_day(self):
        self.check_row(programs.threads_in_java)


class EarlyBadDays(BadDays):
    ack, node_count = "early", 2  # An only voter gives no early answers.
    test_append_command_meets_each_bad_day = None  # It always waits for the disks.


if __name__ == "__main__":
    harness.main()
