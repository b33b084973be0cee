"""The examples of state machines, with killed nodes and killed applications."""
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
from pathlib import Path

import harness
from harness import BUILD, keys
from harness.cluster import Light
from harness.library import thole

PROGRAMS = {"c": [os.path.join(BUILD, "tests", "cluster", "example_kv")],
            "python": [sys.executable, f"{harness.REPOSITORY}/engine/examples/example_kv.py"]}
SERVICE = os.path.join(harness.REPOSITORY, "engine", "examples", "example_service.py")
ROUNDS = 12 if harness.LONG else 2


class KeyValue(Light):
    def serve(self, count: int, storage: str = "") -> None:
        self.made = self.cluster(count, storage=storage, size="64MiB" if harness.LONG else "8MiB")
        self.made.format()
        self.made.start()
        self.log = self.enterContext(thole.Client(self.made.path))

    def submit_all(self, records: list[bytes]) -> None:
        for append in [self.log.submit(record) for record in records]:
            append.result()

    def start(self, language: str, state: str, *session: str) -> "subprocess.Popen[str]":
        process = self.enterContext(subprocess.Popen(
            [*PROGRAMS[language], self.made.path, state, *session], cwd=self.made.folder, text=True,
            bufsize=1, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(process.kill)
        return process

    def ask(self, process: "subprocess.Popen[str]", command: str) -> str:
        process.stdin.write(command + "\n")
        return (process.stdout.readline() or self.fail(process.stderr.read())).strip()

    def finish(self, process: "subprocess.Popen[str]", commands: str, code: int = 0) -> str:
        out, error = process.communicate(commands, timeout=120)
        self.assertEqual(process.returncode, code, error)
        return error if code else out

    def test_each_copy_reads_the_latest_write_of_any_copy_while_leaders_die(self) -> None:
        self.serve(3)
        rng = harness.rng(self)
        copies = [self.start(language, language) for language in PROGRAMS]
        model = {}
        for _ in range(ROUNDS):
            leader = self.made[self.made.wait_healthy()["leader"]]
            kill_at = rng.randrange(20)
            for step in range(20):
                key, number = rng.choice("abc"), rng.randrange(1000)
                command, model[key] = rng.choice([
                    (f"set {key} {number}", number), (f"del {key}", ""),
                    (f"incr {key}", (model.get(key) or 0) + 1)])
                self.assertEqual(self.ask(rng.choice(copies), command), "ok")
                if step == kill_at:
                    leader.kill()
                for copy in copies:
                    self.assertEqual(self.ask(copy, f"get {key}"), str(model[key]))
            leader.start()

    @harness.part("faults")
    def test_increments_count_once_although_applications_and_nodes_are_killed(self) -> None:
        self.serve(3)
        rng = harness.rng(self)
        for round_number in range(1, ROUNDS + 1):
            self.submit_all([b"incr n"] * 1000)  # So that each run saves a state.
            commands = "incr n\nget n\n" * 40 * round_number
            leader = self.made[self.made.wait_healthy()["leader"]]
            for language in rng.sample(list(PROGRAMS), 2):
                process = self.start(language, language, language)
                process.stdin.write(commands)
                for _ in range(80 * (round_number - 1) + rng.randrange(2, 40)):
                    self.assertTrue(process.stdout.readline())
                if leader.process is not None:
                    leader.kill()
                process.kill()
                process.wait()
                saved = Path(self.made.folder, language).read_text().split()
                self.assertEqual(saved[:-2], ["set", "n", saved[2], "offset", saved[2]])
            leader.start()
        for language in PROGRAMS:
            answers = self.finish(self.start(language, language, language), commands)
            self.assertIn("skipped", answers)
        for language in PROGRAMS:
            self.assertEqual(int(self.finish(self.start(language, language), "get n")),
                             ROUNDS * (1000 + 2 * 40))

    def test_a_restart_continues_from_the_saved_offset_of_a_trimmed_log(self) -> None:
        self.serve(1, "retention = 2MiB\n")
        for count, language in enumerate(list(PROGRAMS) * 3, 1):
            self.submit_all([b"x" * 60000] * 12)
            self.assertEqual(self.finish(self.start(language, "state"), "incr n\nget n\n"),
                             f"ok\n{count}\n")
        for language in PROGRAMS:
            self.assertIn("is trimmed", self.finish(self.start(language, "empty"), "get n", 1))
            self.assertEqual(self.finish(self.start(language, "state"), "get n"), "6\n")

    def test_both_programs_treat_odd_records_and_bad_input_alike(self) -> None:
        self.serve(1)
        self.submit_all([b"set a 1", b"", b"set a", b"set a 2 3", b"set  a 4", b"set a 5\n",
                         b"get a", b"set a 6\0", b"set a \xff", b"incr a 7", b"del a ",
                         b"set a " + b"8" * 64, b"set " + b"k" * 64, b"set b -5", b"incr b",
                         b"set c " + b"9" * 19, b"incr c"])
        for language in PROGRAMS:
            state = Path(self.made.folder, language)
            self.finish(self.start(language, language), "")
            self.assertEqual(state.read_text(), "set a 1\nset b 1\nset c 1\noffset 17\n"
                             f"fingerprint {thole.fingerprint(next(self.log.read(16))):016x}\n")
            self.assertIn("`put a 1`", self.finish(self.start(language, language), "put a 1\n", 2))
            state.write_text(state.read_text()[:-2])
            self.assertIn("not a complete", self.finish(self.start(language, language), "", 1))
            state.write_text("set a 7\noffset 17\n")  # As 0.7.0 wrote it.
            self.assertEqual(self.finish(self.start(language, language), "get a"), "7\n")

    def test_a_copy_refuses_a_log_with_another_history(self) -> None:
        self.serve(1)
        for language in PROGRAMS:
            self.finish(self.start(language, language), "set owner ann\n")
        self.made[1].kill()
        shutil.rmtree(self.made[1].data)
        self.made.format()
        self.made.start()
        for records in [], ["set owner ann"] * 3:
            self.made.append(records)
            for language in PROGRAMS:
                self.assertRegex(self.finish(self.start(language, language), "get owner", 1),
                                 "(?s)another history.*state file")


class Copy:
    """A process of the service, and a connection to it."""

    def __init__(self, case, name):
        self.process = case.background(SERVICE, case.made.path, name, program=sys.executable,
                                       stderr=None)
        link = case.enterContext(socket.socket(socket.AF_UNIX))
        path = f"/proc/{self.process.pid}/cwd/{name}"  # The folder's own path may be too long.
        harness.wait_for(lambda: link.connect_ex(path) == 0, "the service listens")
        link.settimeout(2 * harness.PATIENCE_S)
        self.send = link.sendall
        self.replies = case.enterContext(link.makefile())

    def ask(self, command):
        self.send(command.encode() + b"\n")
        return self.replies.readline().strip()


@harness.part("faults")
class Service(keys.Case):
    def holder(self):
        return self.made.wait(
            lambda: [copy for copy in self.copies if copy.ask("add empty -1") == "overdrawn"],
            "a copy holds the lock")[0]

    def write_until_trimmed(self):
        """Each write has an account of its own. All earlier records leave the log."""
        end = self.log.read(linearizable=True).bounds().end

        def write():
            holder = self.holder()
            for _ in range(20):
                account = str(len(self.replies))
                self.replies[account] = holder.ask(f"add {account} 1")
            return self.log.read().bounds().start > end
        self.made.wait(write, "the service trims")

    def test_it_trims_behind_a_reader_and_counts_each_deposit_once_among_foreign_records(self):
        self.made = self.keyed(count=1, size="16MiB", segment="256KiB")
        self.log = self.enterContext(thole.Client(self.made.path))
        self.log.set_position("audit", 0)
        self.copies, paid = [Copy(self, "a")], 0
        for record in [b'{"add": {"bob": 5}}', b"", b"\xff", b"7", b"{}", b'{"snapshot": null}',
                       b'{"add": {"ann": "1"}}', *[b"[" * 60000] * 10]:
            position = self.log.append(record)
            paid += self.holder().ask("add ann 1") == "ok"
        self.log.set_position("audit", position)
        self.made.wait(lambda: 0 < self.log.read().bounds().start <= position, "the service trims")
        for copy in self.copies[0], Copy(self, "b"):
            self.assertEqual(json.loads(copy.ask("show")), {"ann": paid, "bob": 5})

    def test_it_ends_when_its_cluster_is_formatted_anew(self):
        self.made, _ = self.healthy(count=1)
        self.copies = [Copy(self, "a")]
        self.assertEqual(self.holder().ask("add ann 1"), "ok")
        self.assertEqual(self.copies[0].ask("show"), '{"ann": 1}')
        self.made[1].kill()
        shutil.rmtree(self.made[1].data)
        self.made.format()
        self.made.start()
        self.assertEqual(self.copies[0].process.wait(harness.PATIENCE_S), 1)
        self.assertEqual(self.made.read("--linearizable"), [])

    def test_it_ends_when_an_old_disk_has_begun_another_history(self):
        """The log keeps its id, and is longer than before when the service looks again."""
        self.made, _ = self.healthy(count=1)
        node, old = self.made[1], self.path("old")
        node.kill()
        shutil.copytree(node.data, old)
        node.start()
        self.copies = [Copy(self, "a")]
        self.assertEqual(self.holder().ask("add ann 1"), "ok")
        self.assertEqual(self.copies[0].ask("show"), '{"ann": 1}')
        service = self.copies[0].process
        service.send_signal(signal.SIGSTOP)
        count = len(self.made.read())
        node.kill()
        shutil.copytree(old, node.data, dirs_exist_ok=True)
        node.start()
        self.made.append(["other"] * (count + 5))
        service.send_signal(signal.SIGCONT)
        self.assertEqual(service.wait(harness.PATIENCE_S), 1)

    def test_the_copies_agree_after_kills_of_holder_and_leader_and_after_a_pause(self):
        self.made = self.keyed(size="16MiB", segment="256KiB")
        self.log = self.enterContext(thole.Client(self.made.path))
        self.copies, self.replies = [Copy(self, name) for name in "abc"], {}
        self.write_until_trimmed()

        killed, leader = self.holder(), self.made[self.made.wait_healthy()["leader"]]
        killed.send(b"add burst 1\n" * 1000)
        acknowledged = [killed.replies.readline() for _ in range(10)].count("ok\n")
        leader.kill()
        killed.process.kill()
        self.copies.remove(killed)
        self.write_until_trimmed()
        leader.start()

        paused = self.holder()
        paused.process.send_signal(signal.SIGSTOP)
        self.copies.remove(paused)
        self.write_until_trimmed()
        paused.send(b"add stale 1\n")
        paused.process.send_signal(signal.SIGCONT)
        self.assertEqual(paused.replies.readline(), "standby\n")

        (shown,) = {copy.ask("show") for copy in [*self.copies, paused, Copy(self, "new")]}
        balances = json.loads(shown)
        self.assertIn(balances.pop("burst", 0), range(acknowledged, 1001))
        self.assertIn("ok", self.replies.values())
        self.assertEqual(balances, {account: 1 for account, reply in self.replies.items()
                                    if reply == "ok" or reply == "unknown" and account in balances})


if __name__ == "__main__":
    harness.main()
