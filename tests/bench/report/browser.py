"""Headless Chromium, driven over its DevTools pipe, for a page in a file.

It records what a user would not notice at once: errors of scripts, and requests.
"""
import fcntl
import json
import os
import pathlib
import select
import shutil
import signal
import subprocess
import tempfile

ANSWER_TIMEOUT_S = 60
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--hide-scrollbars",
         "--host-resolver-rules=MAP * ~NOTFOUND", "--remote-debugging-pipe"]
PIPE_DESCRIPTORS = (3, 4)  # Chromium reads commands from the first and answers on the second.


class Browser:
    def __init__(self):
        program = shutil.which("chromium")
        if program is None:
            raise RuntimeError("no chromium on PATH: apt-get install chromium")
        self.profile = tempfile.mkdtemp(prefix="thole-browser-")
        commands, self.commands = os.pipe()
        self.answers, answers = os.pipe()

        def place_pipes():
            copies = [fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 10) for end in (commands, answers)]
            for copy, descriptor in zip(copies, PIPE_DESCRIPTORS):
                os.dup2(copy, descriptor)

        # As root Chromium does not start with its sandbox. It ends when its pipe closes.
        self.process = subprocess.Popen(
            [program, *FLAGS, *(["--no-sandbox"] if os.geteuid() == 0 else []),
             f"--user-data-dir={self.profile}", "about:blank"],
            preexec_fn=place_pipes, close_fds=False, start_new_session=True,
            env={**os.environ, "HOME": self.profile, "TMPDIR": self.profile},
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(commands)
        os.close(answers)
        self.received = b""
        self.events = []
        self.last_id = 0
        self.session = {}
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **target)
        for domain in ["Page", "Runtime", "Network", "Log"]:
            self.call(f"{domain}.enable")

    def close(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        os.close(self.commands)
        os.close(self.answers)
        shutil.rmtree(self.profile, ignore_errors=True)

    def receive(self):
        while b"\0" not in self.received:
            ready, _, _ = select.select([self.answers], [], [], ANSWER_TIMEOUT_S)
            more = os.read(self.answers, 1 << 20) if ready else b""
            if not more:
                raise RuntimeError("Chromium has ended, or does not answer")
            self.received += more
        text, self.received = self.received.split(b"\0", 1)
        message = json.loads(text)
        if "method" in message:
            self.events.append(message)
        return message

    def call(self, method, **parameters):
        self.last_id += 1
        command = {"id": self.last_id, "method": method, "params": parameters, **self.session}
        os.write(self.commands, json.dumps(command).encode() + b"\0")
        message = self.receive()
        while message.get("id") != self.last_id:
            message = self.receive()
        if "error" in message:
            raise RuntimeError(f"{method}: {message['error']}")
        return message["result"]

    def seen(self, method):
        return [event["params"] for event in self.events if event["method"] == method]

    def open(self, path, width=1280):
        """Load the page, and return its address."""
        address = pathlib.Path(path).resolve().as_uri()
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=900,
                  deviceScaleFactor=1, mobile=False)
        self.events = []
        self.call("Page.navigate", url=address)
        while self.evaluate("document.readyState + location.href") != "complete" + address:
            self.receive()
        return address

    def evaluate(self, expression):
        answer = self.call("Runtime.evaluate", expression=expression, returnByValue=True,
                           awaitPromise=True)
        if "exceptionDetails" in answer:
            raise RuntimeError(f"{expression}: {answer['exceptionDetails']}")
        return answer["result"].get("value")

    def choose_load(self, number):
        """Click the link of a load, counted from 1, and wait for its charts."""
        self.evaluate("new Promise((done, refuse) => {"
                      f"const link = document.querySelectorAll('nav a')[{number - 1}];"
                      "if (!link) return refuse('the page has no such load');"
                      "if (link.hash === location.hash) return done();"
                      "addEventListener('hashchange', () => done()); link.click(); })")

    def errors(self):
        """Exceptions, console messages, and what the security policy refused."""
        return (self.seen("Runtime.exceptionThrown") + self.seen("Runtime.consoleAPICalled") +
                self.seen("Log.entryAdded"))

    def requests(self):
        addresses = [event["request"]["url"] for event in self.seen("Network.requestWillBeSent")]
        return [address for address in addresses if not address.startswith("data:")]
