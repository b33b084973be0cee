"""The long-running examples of the manual, as processes for test_bad_days.py.

Each comes from the manual's text or from its file. Only its timeouts, its pace and its kind of
acknowledgement are changed.
"""
import contextlib
import json
import os
import re
import shlex
import socket
import subprocess
import sys
from pathlib import Path

import harness
from harness.languages import ENGINE
from harness.library import PYTHON_PATH

TIMEOUT_S = 3
TIMEOUT_NS = TIMEOUT_S * 10**9
PYTHON = f"""
import asyncio, functools, runpy, sys, thole
for kind in thole.Client, thole.AsyncClient:
    kind.__init__ = functools.partialmethod(kind.__init__, timeout={TIMEOUT_S}, ack=ACK)
thole.Client.connect = functools.partialmethod(thole.Client.connect, timeout={TIMEOUT_S})
thole.Client.lock = functools.partialmethod(thole.Client.lock, lease={TIMEOUT_S})
"""
RUST = """
#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let settings = thole::Settings::file("cluster.ini").session("worker").ack(thole::Ack::%s);
    let log = thole::Client::open(settings.timeout(std::time::Duration::from_secs(%d)))?.share();
    %s
}
"""
GO_TAIL = """
package main
import ("context"; "fmt"; "log"; "os"; "strconv"; "thole.example/thole")
func main() {
    client, err := thole.Open(thole.Settings{Config: "cluster.ini"})
    if from, _ := strconv.ParseUint(os.Args[1], 10, 64); err == nil {
        err = follow(context.Background(), client, from,
            func(record thole.Record) { fmt.Println(record.Offset) })
    }
    log.Fatal(err)
}
"""
JAVA_TAIL = """
import java.time.Duration;
import java.util.function.Consumer;
import thole.*;
class Tail {
    %s
    public static void main(String[] words) throws TholeException {
        follow(Client.open(Settings.file(java.nio.file.Path.of("cluster.ini"))),
               Long.parseLong(words[0]), record -> System.out.println(record.offset()));
    }
}
"""


def block(page, word):
    """The example of a page that has this word."""
    text = Path(harness.REPOSITORY, "docs/coding", page).read_text()
    found, = [code for code in re.findall(r"(?s)```\w+\n(.*?)```", text) if word in code]
    return found


def python(case, code):
    code = f'ACK = "{case.ack}"{PYTHON}{code}'
    return shlex.join(["env", f"PYTHONPATH={PYTHON_PATH}", sys.executable, "-uc", code])


def python_file(case, name):
    return python(case, f"runpy.run_path('{ENGINE}/examples/{name}', run_name='__main__')")


def rust(case, function, main):
    case.write_tokio_package(block("rust.md", f"fn {function}(") +
                             RUST % (case.ack.title(), TIMEOUT_S, main))
    case.shell("cargo build --offline")
    return "target/debug/service"


def ack_of(case):
    return f"THOLE_ACK_{case.ack.upper()}"


def compiled(case, name, insertions):
    """Build a file as its first comment says. Each insertion goes before its key."""
    text = (ENGINE / "examples" / name).read_text()
    for place, insertion in insertions.items():
        case.assertEqual(text.count(place), 1, place)
        text = text.replace(place, insertion + place)
    Path(case.path(name)).write_text(text)
    build, command = re.findall(r"(?m)^(?://| \*)(?:\t| {5})(.*?)(?: C[A-Z].*)?$", text)
    case.shell(build)
    return command


class Program:
    """It works by itself, and prints a line for each step. Its output outlasts a restart."""

    trims = False
    appends = True  # Without a lock, so it can get early acknowledgements.
    gives_up = True  # Its client has a time limit, after which it loses early records.

    def __init__(self, case, command):
        self.case, self.command, self.job_count = case, command, 0
        self.out, self.errors = Path(case.made.folder, "out"), Path(case.made.folder, "errors")

    def start(self):
        with self.out.open("a") as out, self.errors.open("a") as errors:
            self.process = self.case.background(
                "-c", f"exec {self.command} {self.arguments()}", program="sh", env=self.case.env,
                stdin=subprocess.PIPE, stdout=out, stderr=errors)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def has_ended(self):
        return self.process.poll() is not None

    def lines(self):
        return self.out.read_text().split("\n")[:-1]

    def arguments(self):
        return ""

    def new_job(self):
        self.job_count += 1
        return f"job{self.job_count}"

    def send(self, text):
        with contextlib.suppress(BrokenPipeError):
            os.write(self.process.stdin.fileno(), text.encode())

    def give_work(self):
        """It does not wait. Returns a function that says whether the work is done."""
        count = len(self.lines())
        return lambda: len(self.lines()) > count + 2


class Standby(Program):
    appends = False

    def check(self, records):
        """Fencing tokens only grow, or begin anew in a restored cluster."""
        tokens = [int(line) for line in self.lines() if line != "1"]
        self.case.assertEqual(tokens, sorted(tokens))


class Threads(Program):
    def arguments(self):
        return "cluster.ini 2 1000000"

    def check(self, records):
        stored = [f"{one.offset} {one.data.decode()}" for one in records]
        end = min(map(int, re.findall(r"from offset (\d+)", self.errors.read_text())), default=None)
        kept = [line for line in self.lines() if end is None or int(line.split()[0]) < end]
        self.case.assertLessEqual(set(kept), set(stored))
        self.case.assertEqual(len({(one.session, one.data) for one in records}), len(records))
        if self.process.returncode > 0:
            failed = dict(re.findall(r"record (\S+) is (\w+)", self.errors.read_text()))
            self.case.assertEqual(len(failed), 2)
            for line in set(stored) - set(self.lines()):
                self.case.assertEqual(failed[line.split()[1]], "unknown")


class PatientThreads(Threads):
    gives_up = False


class Writer(Program):
    """It appends each line of its input."""

    def give_work(self):
        job = self.new_job()
        self.send(job + "\n")
        return lambda: job.encode() in [one.data for one in self.case.records()]

    def check(self, records):
        jobs = [int(one.data.removeprefix(b"job")) for one in records]
        self.case.assertEqual(jobs, list(range(1, len(jobs) + 1)))


class Tail(Program):
    """It prints each offset, from that in its argument on."""

    appends = False

    def arguments(self):
        return len(self.lines())

    def give_work(self):
        def is_done():
            if not offsets:
                offsets.extend(self.case.made.append([self.new_job()]))
            return len(self.lines()) > offsets[0]
        offsets = []
        return is_done

    def check(self, records):
        offsets = [int(re.search(r"\d+", line)[0]) for line in self.lines()]
        self.case.assertEqual(offsets, list(range(len(offsets))))


class Map(Program):
    def arguments(self):
        return f"cluster.ini '{self.case.made.folder}/state'"

    def give_work(self):
        self.new_job()
        self.send("incr count\nget count\n")
        return lambda: len(self.lines()) == 2 * self.job_count

    def check(self, records):
        counts = [int(line) for line in self.lines()[1::2]]
        self.case.assertEqual(counts, list(range(1, len(counts) + 1)))


class Service(Program):
    """Each write has an account of its own."""

    trims = True
    appends = False

    def __init__(self, case, command):
        super().__init__(case, command)
        self.links, self.replies, self.shown = {}, {}, {}

    def arguments(self):
        return "cluster.ini socket"

    def ask(self, command):
        """Returns the file of the replies."""
        with socket.socket(socket.AF_UNIX) as link:
            link.settimeout(harness.PATIENCE_S)
            link.connect(f"/proc/{self.process.pid}/cwd/socket")
            link.sendall(command.encode() + b"\n")
            return self.case.enterContext(link.makefile())

    def give_work(self):
        def deposit():
            job = self.new_job()
            self.links[job] = self.ask(f"add {job} 1")

        def is_done():
            with contextlib.suppress(ConnectionError, FileNotFoundError):
                deposit()
                for job in list(self.links):
                    self.replies[job] = self.links.pop(job).readline().strip()
                if self.replies[job] == "ok":
                    self.shown = json.loads(self.ask("show").readline())
                    return True
        with contextlib.suppress(ConnectionError, FileNotFoundError):
            deposit()
        return is_done

    def check(self, records):
        self.case.assertEqual(self.shown, {
            job: 1 for job, reply in self.replies.items()
            if reply == "ok" or reply in ("unknown", "") and job in self.shown})


def service(case):
    return Service, python_file(case, "example_service.py")


def map_in_python(case):
    return Map, python_file(case, "example_kv.py")


def map_in_c(case):
    return Map, compiled(case, "example_kv.c", {
        ".config_path": f".timeout_ns = {TIMEOUT_NS}, .ack = {ack_of(case)}, "})


def standby_in_python(case):
    return Standby, python(case, block("locks.md", "def stand_by") + """
log = thole.Client("cluster.ini")
while lock := stand_by(log, lambda: False):
    while log.lease_left():
        print(lock.token)
        log.poll(0.1)
""")


def worker_in_python(case):
    return Writer, python(case, "lines = map(bytes.strip, sys.stdin.buffer)\n" +
                          block("python.md", "def work"))


def worker_in_rust(case):
    return Writer, rust(case, "send_once", """
        for line in std::io::stdin().lines() { send_once(&log, line?.as_bytes()).await?; }
        Ok(())""")


def append_command(case):
    return Writer, f"'{harness.THOLE}' append --timeout {TIMEOUT_S}s"


def tail_in_python(case):
    return Tail, python(case, block("python.md", "def follow") + """
log = thole.AsyncClient("cluster.ini")
asyncio.run(follow(log, int(sys.argv[1]), lambda record: print(record.offset)))
""")


def tail_in_rust(case):
    return Tail, rust(case, "follow", """
        let from = std::env::args().nth(1).unwrap().parse().unwrap();
        follow(&log, from, |record| println!("{}", record.offset)).await""")


def threads_in_cpp(case):
    return Threads, compiled(case, "threads.cpp", {
        "settings.config_path": f"settings.timeout_ns = {TIMEOUT_NS};",
        "thole_error error;": f"settings.ack = {ack_of(case)};",
        "std::string record": "std::this_thread::sleep_for(std::chrono::milliseconds(200));"})


def threads_in_go(case):
    return PatientThreads, compiled(case, "threads.go", {
        "Config:": f"Ack: thole.Ack{case.ack.title()}, ", '"strconv"': '"time";',
        "record :=": "time.Sleep(200 * time.Millisecond);"})


def threads_in_java(case):
    return PatientThreads, compiled(case, "Threads.java", {
        ")) {\n            var results": f".ack(Settings.Ack.{case.ack.upper()})",
        "String record =": "java.util.concurrent.locks.LockSupport.parkNanos(200_000_000);"})


def tail_in_go(case):
    Path(case.path("tail.go")).write_text(GO_TAIL + block("go.md", "func follow"))
    case.shell('go mod init tail && go mod edit -replace thole.example/thole="$SOURCE/engine/go" '
               "&& go mod tidy && go build tail.go")
    return Tail, "./tail"


def tail_in_java(case):
    Path(case.path("Tail.java")).write_text(JAVA_TAIL % block("java.md", "void follow"))
    case.shell('javac -cp "$JAR" Tail.java')
    return Tail, 'java -cp "$JAR:." Tail'
