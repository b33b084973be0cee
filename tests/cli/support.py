"""What the tests of the program share: running it, a scratch folder, and a CRC of its pages.

A test that cannot run here skips with its reason, which unittest prints beside its name; a file of
which every test was skipped exits 77, its last line saying why.

A load ends after a time, and a slow host does little in it. So a test that needs work to be done
takes its durations from longer_and_longer(), and accepts a run that is invalid for being late.
"""
import contextlib
import glob
import json
import os
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import time
import unittest

REPOSITORY = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(REPOSITORY, "tests", "support"))
import cases
from cases import alone, part, unsanitized
from loads import has_records, longer_and_longer, none_was_answered
from ports import free_ports

THOLE = os.environ.get("THOLE", os.path.join(REPOSITORY, "build", "thole"))
SMALL = ["--duration", "100ms", "--warmup", "0s", "--log-size", "16MiB", "--seed", "7"]
QUICK = [*SMALL, "--no-floor"]  # The floor spins for more than half a second.
PATIENCE_S = 120  # Of every wait: what has not come by then never will.
# The reasons for an invalid run that a slow host explains.
LATE = re.compile("of the scheduled sends|the sender's own delay|of a closed loop were not answered"
                  "|no record was acknowledged|the backlog grows")
PAGE = 4096


def thole(*arguments, cwd=None, env=None, before=()):
    """Run the program; returns the finished process with text output."""
    return subprocess.run([*before, THOLE, *arguments], cwd=cwd, env=env, text=True, timeout=600,
                          stdin=subprocess.DEVNULL, capture_output=True, check=False)


def wait_for(condition, what):
    """Poll, ever more rarely, until the condition returns something true; returns that."""
    end = time.monotonic() + PATIENCE_S
    nap_s = 0.01
    while not (found := condition()):
        if time.monotonic() > end:
            raise AssertionError(f"waited in vain for {what}")
        time.sleep(nap_s)
        nap_s = min(1.2 * nap_s, 0.2)
    return found


def thread_names(pid):
    names = []
    for path in glob.glob(f"/proc/{pid}/task/*/comm"):
        with contextlib.suppress(OSError), open(path, encoding="ascii") as file:  # It may end.
            names.append(file.read().strip())
    return names


def wait_for_load(process):
    """Wait until the replicas in the process of a durable run have written some records."""
    def written_bytes():
        assert process.poll() is None, process.communicate()
        with open(f"/proc/{process.pid}/io", encoding="ascii") as file:
            return int(re.search(r"^write_bytes: (\d+)", file.read(), re.M)[1])
    # The watcher starts when the logs are formatted. An election writes only a few pages.
    wait_for(lambda: written_bytes() and "thole-watcher" in thread_names(process.pid), "the logs")
    formatted_bytes = written_bytes()
    wait_for(lambda: written_bytes() > formatted_bytes + 100 * PAGE, "records")


def crc32c_of_byte(crc):
    for _ in range(8):
        crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc


CRC32C_TABLE = [crc32c_of_byte(byte) for byte in range(256)]


def is_optimized_at_link_time(program):
    """gcc calls the language of such code GIMPLE. meson.build has it record that."""
    switches = subprocess.run(["readelf", "--string-dump=.GCC.command.line", program], text=True,
                              capture_output=True, check=True)
    return "GNU GIMPLE" in switches.stdout


def crc32c(data):
    """CRC-32C without a library."""
    crc = 0xffffffff
    for byte in data:
        crc = crc >> 8 ^ CRC32C_TABLE[(crc ^ byte) & 0xff]
    return crc ^ 0xffffffff


class Case(unittest.TestCase):
    """A test with a scratch folder beside the build, on a real filesystem."""

    expected_reasons = LATE  # For an invalid run.

    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="thole-cli-", dir=os.getcwd())
        self.addCleanup(shutil.rmtree, self.folder, True)
        self.ports = []

    def path(self, *names):
        return os.path.join(self.folder, *names)

    def assert_exit(self, process, code):
        self.assertEqual(process.returncode, code,
                         f"stdout: {process.stdout[-2000:]}\nstderr: {process.stderr[-2000:]}")

    def assert_says(self, process, *words):
        for word in words:
            self.assertIn(word, process.stderr)
        self.assertNotIn("EAL:", process.stderr)

    def object_of(self, process):
        """The one JSON object that stdout must be."""
        return json.loads(process.stdout)

    def assert_at_worst_late(self, process, result):
        """A slow host may make a run invalid. It may not make it lose anything."""
        self.assert_exit(process, 0 if result["valid"] else 1)
        self.assertIs(result["valid"], not result["invalid_reasons"])
        for reason in result["invalid_reasons"]:
            self.assertRegex(reason, self.expected_reasons)

    def run_json(self, *arguments, **more):
        """The result of one run of a load."""
        process = thole(*arguments, "--json", cwd=self.folder, **more)
        self.assertIn(process.returncode, [0, 1], process.stderr)
        result = self.object_of(process)
        self.assert_at_worst_late(process, result)
        return result

    def run_until(self, enough, *arguments, first_ms=100, keeps=None, **more):
        """The result of the first run that has done `enough`, and whose logs stay in `keeps`."""
        for duration in longer_and_longer(first_ms):
            result = self.run_json(*arguments, *duration, *(["--dir", keeps] if keeps else []),
                                   **more)
            if enough(result):
                return result
            if keeps:
                shutil.rmtree(keeps)

    def demo_logs(self, entries, **more):
        """The folder of three logs with at least so many entries, of one record each."""
        kept = self.path("kept")
        self.run_until(lambda result: result["counts"]["acked"] >= entries, "demo", *QUICK,
                       "--rate", "max", "--outstanding", "1", keeps=kept, **more)
        return kept

    def background(self, *arguments, **more):
        """Start the program in the scratch folder. It does not outlive the test."""
        process = subprocess.Popen([THOLE, *arguments], cwd=self.folder, text=True,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE, **more)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def configuration(self, nodes=1, size="8MiB", segment="1MiB"):
        """A configuration file, with the ports of `self.ports`; returns its path."""
        self.ports += free_ports(nodes - len(self.ports))
        path = self.path("cluster.ini")
        with open(path, "w", encoding="ascii") as out:
            out.write("[cluster]\nid = 9f3c0a4e5b6d7788\n")
            for node, port in enumerate(self.ports[:nodes], 1):
                out.write(f"[node {node}]\naddress = 127.0.0.1:{port}\ndata = n{node}\n")
            out.write(f"[storage]\nsegment = {segment}\nsize = {size}\n")
        return path

    def formatted(self, size="8MiB"):
        """A fresh log of node 1; returns its folder."""
        process = thole("format", "-c", self.configuration(size=size), "--node", "1")
        self.assert_exit(process, 0)
        return self.path("n1")

    def rewrite_superblocks(self, log, change):
        """Let `change` edit every superblock page, and mend its CRC."""
        with open(log, "r+b") as file:
            for slot in range(4):
                file.seek(slot * 65536)
                page = bytearray(file.read(PAGE))
                change(page)
                page[-4:] = struct.pack("<I", crc32c(page[:-4]))
                file.seek(slot * 65536)
                file.write(page)
            os.fsync(file.fileno())


def main():
    """Run the tests of the calling file on the program named first; 77 when all were skipped."""
    global THOLE
    if len(sys.argv) > 1 and not sys.argv[1].startswith("-"):
        THOLE = os.path.abspath(sys.argv.pop(1))
    cases.main()
