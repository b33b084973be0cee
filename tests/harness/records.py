"""Records through the commands: what the tests of running clusters have in common."""
import subprocess
import threading
import time

import harness
from harness import cluster, thole
from harness.cluster import Light, record_of  # noqa: F401 (tests import record_of from here)

NEW_ID = "00000000000000b7"


def renamed(made, old=cluster.CLUSTER_ID, new=NEW_ID):
    """Give a cluster that is not formatted yet an id of its own."""
    with open(made.path, encoding="ascii") as file:
        text = file.read()
    with open(made.path, "w", encoding="ascii") as file:
        file.write(text.replace(old, new))
    return made


def run(*arguments, stdin=b"", place=harness.HERE):
    """Run a command on bytes; returns the finished process with bytes output."""
    return thole(*arguments, input=stdin, text=False, place=place)


class Stream:
    """A command that runs on: lines go in and come out while it does."""

    def __init__(self, case, *arguments, place=harness.HERE):
        self.process = place.popen(harness.THOLE, *arguments, stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.lines = []
        self.changed = threading.Condition()
        self.thread = threading.Thread(target=self.collect)
        self.thread.start()
        case.addCleanup(self.close)

    def collect(self):
        for line in self.process.stdout:
            with self.changed:
                self.lines.append(line.rstrip(b"\n"))
                self.changed.notify_all()

    def wait_lines(self, count):
        """Until it has printed this many lines, and no longer, so that a fault can hit its load."""
        with self.changed:
            if not self.changed.wait_for(lambda: len(self.lines) >= count, harness.PATIENCE_S):
                raise AssertionError(f"{self.process.args} has printed {len(self.lines)} of "
                                     f"{count} lines; exit code {self.process.poll()}")

    def feed(self, lines):
        """Put these lines in the background; the thread that does it."""
        thread = threading.Thread(target=lambda: all(map(self.put, lines)))
        thread.start()
        return thread

    def put(self, line):
        try:
            self.process.stdin.write(line + b"\n")
            self.process.stdin.flush()
            return True
        except BrokenPipeError:
            return False

    def end(self):
        """Close its stdin; its exit code and what it said."""
        try:
            self.process.stdin.close()
        except BrokenPipeError:
            pass
        code = self.process.wait(timeout=120)  # Wait first, because read() has no time limit.
        said = self.process.stderr.read().decode()
        self.thread.join()
        return code, said

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.thread.join()
        for pipe in (self.process.stdin, self.process.stdout, self.process.stderr):
            try:
                pipe.close()
            except BrokenPipeError:
                pass


class Records(Light):
    def assert_ran(self, done, code, *words):
        self.assertEqual(done.returncode, code, done.stderr)
        for word in words:
            self.assertIn(word, done.stderr.decode())

    # Only the files of tests/lint_exempt.txt use the next two. Others call the cluster's methods.
    def append(self, made, stdin, *more):
        done = run("append", "-c", made.path, *more, stdin=stdin)
        self.assert_ran(done, 0)
        return done.stdout

    def read(self, made, *more):
        return made.read(*more, offsets=True)

    def read_everywhere(self, made, expected):
        """Every node has these records, from offset 0, as soon as it knows them to be committed."""
        for node in made.nodes:
            made.wait(lambda n=node: len(made.read("--node", n.number, offsets=True))
                      == len(expected), f"node {node.number} knows of all records")
            self.assertEqual(made.read("--node", node.number, offsets=True),
                             list(enumerate(expected)))


class Writer:
    """Appends in the background under any leader. It starts a new command when one ends."""

    BURST = 10  # Lines. Each commit takes a page, so a small log lasts for minutes at this pace.
    PAUSE_S = 0.05

    def __init__(self, case, made):
        self.case = case
        self.made = made
        self.acked = 0
        self.sent = 0
        self.stopped = False
        self.thread = threading.Thread(target=self.write)
        self.thread.start()
        case.addCleanup(self.stop)

    def write(self):
        while not self.stopped:
            stream = Stream(self.case, "append", "-c", self.made.path)
            before = self.acked
            while not self.stopped and stream.put(b"line %d" % self.sent):
                self.sent += 1
                self.acked = before + len(stream.lines)
                if self.sent % self.BURST == 0:
                    time.sleep(self.PAUSE_S)
            stream.end()
            self.acked = before + len(stream.lines)

    def stop(self):
        self.stopped = True
        self.thread.join()
