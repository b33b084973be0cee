"""engine/examples/sequencer.go numbers each order once, while its holders die and pause."""
import contextlib
import http.client
import itertools
import re
import shutil
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import harness
from harness.cluster import HASTY
from harness.languages import ENGINE, Language
from harness.library import thole

SENDERS = 8
WINDOW_TESTS = """
package main

import (
    "context"
    "os"
    "runtime"
    "testing"
    "time"

    "thole.example/thole"
)

func TestAnEvictionKeepsALaterNumberOfTheSameId(t *testing.T) {
    s := &sequencer{numbers: map[string]uint64{}}
    start := time.Now()
    s.apply([]byte("a oars"), start)
    s.apply([]byte("a oars"), start.Add(2*window))
    if s.numbers["a"] != 1 {
        t.Fatal(s.numbers)
    }
    s.apply([]byte("b oars"), start.Add(4*window))
    if len(s.numbers) != 1 {
        t.Fatal(s.numbers)
    }
}

func TestATenureAppendsNoOrderOfAnEarlierOne(t *testing.T) {
    client, err := thole.Open(thole.Settings{Config: os.Getenv("CONFIG")})
    if err != nil {
        t.Fatal(err)
    }
    s := &sequencer{client: client, orders: make(chan order, batchMax)}
    s.numbers = map[string]uint64{}
    old := order{"old", "old oars", make(chan uint64, 1)}
    s.orders <- old
    go func() { panic(s.run(context.Background())) }()
    for !s.isHolder.Load() {
        runtime.Gosched()
    }
    fresh := order{"new", "new oars", make(chan uint64, 1)}
    s.orders <- fresh
    if <-fresh.number; len(old.number) > 0 {
        t.Fatal(<-old.number)
    }
}
"""


def post(address, name, text="oars"):
    """Returns the status and the answer, or None after a second without one."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=1)) as connection:
        try:
            connection.request("POST", f"/{name}", text)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException):
            return None, ""


class Sequencer(Language):
    def setUp(self):
        super().setUp()
        text = Path(shutil.copy(ENGINE / "examples/sequencer.go", self.folder)).read_text()
        self.env.update(GOFLAGS=self.env["GOFLAGS"] + " -race", GORACE="halt_on_error=1")
        self.shell(re.search(r"(?m)^//\t(go .*)", text)[1])
        self.made = self.keyed(raft=HASTY, size="64MiB")
        self.copies = {}  # Processes by address.
        self.answers = []  # (id, number, address)
        self.is_over = threading.Event()

    def start_copy(self):
        process = self.background(self.made.path, "127.0.0.1:0", program="./sequencer",
                                  env=self.env)
        self.copies = {**self.copies, process.stdout.readline().strip(): process}

    def order(self, name):
        """Repeat an order at all copies until one numbers it."""
        while not self.is_over.is_set():
            for address in self.copies:
                status, answer = post(address, name)
                if status == 200:
                    self.answers.append((name, int(answer), address))
                    return
            self.is_over.wait(0.02)

    def send(self, sender):
        """Two senders share each id."""
        for count in itertools.takewhile(lambda _: not self.is_over.is_set(), itertools.count()):
            self.order(f"{sender // 2}-{count}")

    def holder(self, other_than=None):
        """The address of the copy that has just numbered some orders."""
        before = len(self.answers)
        self.made.wait(lambda: len(self.answers) > before + 2 * SENDERS
                       and self.answers[-1][2] != other_than, "a holder numbers orders")
        return self.answers[-1][2]

    def disturb(self):
        for _ in range(2):
            killed = self.holder()
            self.copies[killed].kill()
            self.start_copy()
            paused = self.holder(other_than=killed)
            self.copies[paused].send_signal(signal.SIGSTOP)
            self.holder(other_than=paused)
            self.copies[paused].send_signal(signal.SIGCONT)
        holder = self.holder()
        for node in self.made.nodes:  # The outcome of the holder's last batch is unknown.
            node.pause()
        self.made.wait(lambda: "standby" in post(holder, "0-0")[1], "the tenure ends")
        for node in self.made.nodes:
            node.resume()
        self.holder()

    def assert_no_order_returns_after_the_window(self):
        """A test of its own would compile Go's library again."""
        Path(self.path("window_test.go")).write_text(WINDOW_TESTS)
        self.env["CONFIG"] = str(self.made.path)
        self.shell("go test -vet=off -timeout 1m sequencer.go window_test.go")

    def test_each_order_gets_one_number_across_takeovers(self):
        for _ in range(2):
            self.start_copy()
        with ThreadPoolExecutor(SENDERS) as pool:
            senders = pool.map(self.send, range(SENDERS))
            try:
                self.disturb()
            finally:
                self.is_over.set()
            list(senders)
        for process in [one for one in self.copies.values() if one.poll() != -signal.SIGKILL]:
            process.terminate()
            self.assert_exit(self.finished(process), 0)

        self.copies = {}
        self.start_copy()  # It has only the log.
        address, = self.copies
        name, number, _ = self.answers[0]
        self.made.wait(lambda: post(address, name) == (200, f"{number}\n"), "a repeat is known")
        for name, text in ("", "oars"), ("a%20b", "oars"), ("long", "x" * 2000):
            self.assertEqual(post(address, name, text)[0], 400)
        with thole.Client(self.made.path) as log:
            stored = [record.data.decode().split()[0] for record in log.read()]
        self.assertEqual(len(stored), len(set(stored)))
        self.assertEqual([one for one in self.answers if stored[one[1]] != one[0]], [])
        self.copies[address].kill()
        self.assert_no_order_returns_after_the_window()


if __name__ == "__main__":
    harness.main()
