"""Every kind of run meets every fault that it can have, and all outputs give one verdict: terminal,
exit code, result.json, the page, `compare` and a sweep."""
import glob
import itertools
import json
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import harness
from harness import command_line, network, thole, wait_for
from harness.cluster import Case
from harness.commands import LATE

LOAD = ["--closed", "--warmup", "0", "--no-floor", "--idle", "block"]
MOCK = Path(__file__).parent.parent / "targets" / "mock.py"
Fault = Callable[[], object]


class Kind(Case):
    """The faults that every kind of run can have."""
    process: subprocess.Popen[str]
    numbers = itertools.count()

    def flags(self, full: bool) -> list[str]:
        """Prepare a system. With `full` its log is small, and is never trimmed."""
        raise NotImplementedError

    def await_load(self) -> None:
        raise NotImplementedError

    def measure(self, words: list[str], fault: Fault | None, full: bool, reason: str | None) -> Any:
        """Returns the process, its folder and its result. On a slow host a load may end before its
        fault, so the run is repeated with a longer one."""
        for duration in harness.longer_and_longer(3000 if fault else 300):
            out = f"out{next(self.numbers)}"
            self.process = self.background("bench", words[0], *LOAD, *self.flags(full), *duration,
                                           *words[1:], "--out", out)
            if fault:
                self.await_load()
                fault()
            done = self.finished(self.process)
            files = list(Path(self.folder, out).glob("**/result.json"))
            self.assertEqual(len(files), 1, done.stderr)
            result = json.loads(files[0].read_bytes())
            reasons = result["invalid_reasons"]
            if re.search(reason or "^$", "; ".join(reasons)) or not all(map(LATE.search, reasons)):
                return done, out, result

    def check(self, reason: str | None, *flags: str, fault: Fault | None = None, code: int = 1,
              full: bool = False, sweeps: bool = True) -> None:
        valid = reason is None
        for command in [["run"], ["sweep", "--sizes", "256", "--json"]][:1 + sweeps]:
            done, out, result = self.measure([*command, *flags], fault, full, reason)
            reasons = "; ".join(result["invalid_reasons"])
            self.assertRegex(reasons, reason or "^$")
            self.assert_exit(done, 0 if valid else code)
            self.assertGreater(result["counts"]["acked"], 0)
            if command == ["run"]:
                word = "OVERLOADED" if result["overloaded"] else "INVALID"
                self.assertEqual(done.stdout.splitlines()[-1],
                                 "RESULT: VALID" if valid else f"RESULT: {word}: {reasons}")
            else:
                self.assertIs(self.object_of(done)["points"][0]["valid"], valid)
            self.assert_exit(thole("report", out, cwd=self.folder), 0)
            page = Path(self.folder, "report.html").read_text("utf-8")
            data = json.loads(re.findall(r'<script id="data".*?>(.*?)</script>', page)[0])
            self.assertIs(data["groups"][0]["runs"][0]["content"]["valid"], valid)
            gate = thole("compare", out, out, "--fail-if", "throughput<-5%", cwd=self.folder)
            self.assert_exit(gate, 0 if valid else 1)

    def test_no_fault(self) -> None:
        self.check(None)

    def test_an_interrupt(self) -> None:
        self.check("interrupted", "--duration", "1h", sweeps=False,
                   fault=lambda: self.process.send_signal(signal.SIGINT))

    def test_a_full_log(self) -> None:
        self.check("the log was full", "--clients", "1000", full=True)


class OneProcess(Kind):
    def flags(self, full: bool) -> list[str]:
        return ["--log-size", "16MiB", "--retention", "0"] if full else ["--log-size", "64MiB"]

    def await_load(self) -> None:
        harness.wait_for_load(self.process)


class Nodes(Kind):
    """The faults of nodes in other processes."""
    pattern: str  # Of their configuration file.

    def await_load(self) -> None:
        self.file = wait_for(lambda: glob.glob(self.pattern), "the configuration")[0]

        def status() -> Any:
            found = json.loads(thole("status", "-c", self.file, "--json").stdout or "{}")
            ends = [node["log_end_offset"] or 0 for node in found.get("nodes", [])]
            return max(ends, default=0) > 1 and found["leader"]
        self.leader = wait_for(status, "the load")
        self.follower = self.leader % 3 + 1

    def kill(self, *nodes: int, how: int = signal.SIGKILL) -> None:
        for pid in filter(str.isdigit, os.listdir("/proc")):
            words = command_line(pid)
            if words[1:4] == ["start", "-c", self.file] and int(words[5]) in nodes:
                os.kill(int(pid), how)

    def test_a_follower_dies(self) -> None:
        self.check("did not take part", fault=lambda: self.kill(self.follower))

    def test_a_follower_hangs(self) -> None:
        self.check("did not take part", fault=lambda: self.kill(self.follower, how=signal.SIGSTOP))

    def test_the_leader_dies(self) -> None:
        self.check("did not take part", fault=lambda: self.kill(self.leader))

    def test_the_leader_changes(self) -> None:
        self.check("the leader changed",
                   fault=lambda: thole("leader", "transfer", str(self.follower), "-c", self.file))

    def test_the_quorum_is_lost(self) -> None:
        self.check("no node takes appends", "--duration", "1h", code=4,
                   fault=lambda: self.kill(1, 2))


class Processes(Nodes):
    def flags(self, full: bool) -> list[str]:
        self.pattern = os.path.join(os.path.realpath(self.folder), "thole-*", "cluster.ini")
        log = ["16MiB", "--retention", "0"] if full else ["64MiB"]
        return ["--processes", "--log-size", *log]


class Running(Nodes):
    lacks_a_node = False

    def flags(self, full: bool) -> list[str]:
        self.made, _ = self.healthy(storage="" if full else "retention = 16MiB\n", groups=1)
        self.pattern = self.made.path
        if self.lacks_a_node:
            self.made[3].stop()
        return ["-c", self.made.path]

    def test_a_node_is_down_from_the_start(self) -> None:
        self.lacks_a_node = True
        self.check("node 3 did not take part")

    def test_a_floor_that_never_began_has_no_port(self) -> None:
        run = self.background("bench", "run", *self.flags(False), "--rate", "50", "--warmup",
                              "10min", "--idle", "block", "--json")
        self.await_load()
        self.kill(1, 2)
        nodes = self.object_of(self.finished(run))["nodes"]
        self.assertEqual([node["floor_port"] for node in nodes], [None] * 3)

    def test_a_follower_restarts(self) -> None:
        def restart() -> None:
            self.made[self.follower].kill()
            self.made[self.follower].start()
        self.check("stopped or restarted", fault=restart)

    def test_records_leave_the_log_unverified(self) -> None:
        def overwrite() -> None:
            self.process.send_signal(signal.SIGSTOP)
            thole("append", "-c", self.file, input=("x" * 50000 + "\n") * 800)
            self.process.send_signal(signal.SIGINT)
            self.process.send_signal(signal.SIGCONT)
        self.check("before they were verified", "--duration", "1h", fault=overwrite, sweeps=False)


@harness.part("network")
class Lab(Case):
    def test_a_follower_is_cut_off_and_catches_up_before_the_end(self) -> None:
        def lab(*words: str) -> subprocess.CompletedProcess[str]:
            return thole("lab", *words, cwd=self.folder)

        def inside(*words: str) -> list[str]:
            return ["shell", "--", "thole", *words, "-c", "cluster.ini"]

        def status() -> Any:
            return json.loads(lab(*inside("status", "--json")).stdout)

        def most_pre_votes() -> int:
            row = re.findall(r"raft.pre_votes_started(.*)", lab(*inside("net", "stat")).stdout)
            return max(map(int, re.findall(r"\d+", "".join(row))), default=0)

        network.need()
        self.addCleanup(thole, "lab", "down", cwd=self.folder)
        self.assert_exit(lab("up", "--net", "udp", "--size", "32MiB", "--idle", "block"), 0)
        run = self.background("lab", *inside("bench", "run", *LOAD[1:], "--rate", "20",
                                             "--duration", "1h", "--json"))
        wait_for(lambda: any(node["log_end_offset"] for node in status()["nodes"]), "the load")
        follower = str(status()["leader"] % 3 + 1)
        self.assert_exit(lab("cut", follower, ",".join(set("123") - {follower})), 0)
        wait_for(lambda: most_pre_votes() > 40, "rounds of pre-votes")
        self.assert_exit(lab("heal"), 0)
        run.send_signal(signal.SIGINT)
        self.assertRegex("; ".join(self.object_of(self.finished(run))["invalid_reasons"]),
                         f"node {follower} did not take part")


class Other(Kind):
    behaviour = ["no_flush"]

    def flags(self, full: bool) -> list[str]:
        return ["--durability", "memory", "--target",
                "exec:" + shlex.join([sys.executable, "-S", str(MOCK), *self.behaviour])]

    def await_load(self) -> None:
        wait_for(lambda: any(os.path.getsize(log) > 256 for log in glob.glob(self.path("*/log0"))),
                 "the load")

    def test_a_full_log(self) -> None:
        self.behaviour = ["error"]
        self.check("the disk is full")

    def test_a_follower_hangs(self) -> None:
        self.behaviour = ["follower_hangs", "3", "3"]
        self.check("did not take part", "--clients", "2")

    def test_a_system_that_misbehaves(self) -> None:
        for self.behaviour, reason, code in [
                (["loses"], "3 lost", 1), (["doubles"], "2 doubled", 1), (["twice"], "twice", 1),
                (["dies"], "out of cheese", 4), (["follower_dies", "3", "3"], "a follower", 4),
                (["silent"], "has not answered", 4)]:
            with self.subTest(self.behaviour):
                self.check(reason, code=code)

    def save(self, behaviour: str, out: str) -> None:
        self.behaviour = [behaviour]
        thole("bench", "run", *LOAD, *self.flags(False), "--clients", "8", "--duration", "100ms",
              "--out", out, cwd=self.folder)

    def test_good_runs_do_not_outweigh_lost_records(self) -> None:
        for behaviour, out in ("no_flush", "a"), ("no_flush", "b/1"), ("loses", "b/2"):
            self.save(behaviour, out)
        for sides, code in ("ab", 1), ("ba", 0):
            gate = thole("compare", *sides, "--fail-if", "refused>1%", "--json", cwd=self.folder)
            self.assert_exit(gate, code)
            self.assertEqual(self.object_of(gate)["runs_with_bad_records"], code)

    def test_only_a_complete_result_replaces_an_earlier_one(self) -> None:
        out = Path(self.folder, "out")
        self.save("no_flush", "out")
        earlier = {file: file.read_bytes() for file in out.iterdir()}
        for behaviour in "banner", "dies":
            self.save(behaviour, "out")
            self.assertEqual({file: file.read_bytes() for file in earlier}, earlier)
        self.assertTrue(json.loads((out / "incomplete/result.json").read_bytes())["ended_early"])
        self.save("no_flush", "out")
        self.assertEqual(set(out.iterdir()), set(earlier))
        self.assertNotEqual((out / "result.json").read_bytes(), earlier[out / "result.json"])


del Kind, Nodes  # Only their subclasses are tests.

if __name__ == "__main__":
    harness.main()
