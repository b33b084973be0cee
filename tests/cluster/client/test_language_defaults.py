"""Every language reads all acknowledged records and checks its repeats, without any setting.

Each language has a program in languages/. It exits with 1 after an error of its package.

    read CONFIG NODE WORD...    prints offsets; the words set the range
    write CONFIG SESSION PACE REPEATS FIRST RECORD...

With the pace `single` it waits for each outcome and closes, and with `pipelined` it flushes.
`dropped` is like `single` without the close, and `exiting` leaves its block with the exit code 0.
"""
import errno
import os
import shlex
import subprocess
import sys
from pathlib import Path

import harness
from harness.cluster import HASTY
from harness.languages import ENGINE, JAR, Language
from harness.library import thole
from harness.one_node import OneNode, on_a_loop

PROGRAMS = Path(__file__).parent / "languages"
OLD = [f"old{number}" for number in range(1, 37)]  # Each session has these trimmed records.
NEW = [f"new{number}" for number in range(1, 37)]
NEXT = len(OLD) + 1

# What a session has after the trim; `repeats`, the first number and the records of the program;
# the number from which its error says to continue, if it fails; and what it appends.
REPEATS = [
    (["a"], "default", NEXT, ["a", "b"], None, ["b"]),
    (["a", "b"], "default", NEXT, ["a", "X", "c"], NEXT + 2, []),
    (["a"], "check", NEXT, ["X"], NEXT + 1, []),
    (["a"], "check_recovered", NEXT, ["X"], NEXT + 1, []),
    (["a"], "accept", NEXT, ["X", "b"], None, ["b"]),
    (["a"], "default", 1, [*OLD, "a", "b"], None, ["b"]),
    (["a"], "default", 1, NEW, NEXT + 1, []),
    ([], "default", 1, NEW, NEXT, []),
    ([], "default", 1, [*NEW, "a"], NEXT, []),
    ([], "accept", 1, [*NEW, "a"], None, ["a"]),
]


class Defaults(Language):
    def run_program(self, program, *words):
        return subprocess.run([*shlex.split(program), *map(str, words)], cwd=self.folder, text=True,
                              env=self.env, capture_output=True, timeout=harness.PATIENCE_S)

    def trim(self, made):
        """Trim all present records. Returns the offsets that remain."""
        offsets = made.append([b"x" * 60000] * 20)
        self.assert_exit(harness.thole("trim", "-c", made.path, "--before", str(offsets[-1])), 0)
        left = [offset for offset, _ in made.read(offsets=True)]
        self.assertGreater(left[0], offsets[0])
        return left

    def check_reads(self, program, stale, accept_trimmed):
        def read(node, *words):
            done = self.run_program(program, "read", made.path, node, *words)
            return done.returncode, list(map(int, done.stdout.split())), done.stderr

        def names_stale(words):
            code, offsets, said = read(*words, "hasty")
            self.assertEqual((code, offsets), (1, []), words)
            return stale in said
        made, status = self.healthy(raft=HASTY)
        self.assertEqual(read(0, "since")[:2], (0, []))
        left = self.trim(made)
        for words in [], ["linearizable"], ["since", "accept_trimmed"]:
            self.assertEqual(read(0, *words)[:2], (0, left), words)
        for words, offsets in (["since"], left), (["since", "follow"], []):
            code, found, said = read(0, *words)
            self.assertEqual((code, found), (1, offsets), words)
            self.assertIn(accept_trimmed, said)
        self.assertEqual(read(0, "stale", "linearizable")[:2], (1, []))

        last = status["leader"] % 3 + 1
        made.wait(lambda: read(last, "stale")[1] == left, "the node has the trim")
        for node in made.nodes:
            if node.number != last:
                node.kill()
        for words in [last], [last, "not_linearizable"], [0, "follow"]:
            made.wait(lambda: names_stale(words), "the error names the setting")
        for node in 0, last:
            self.assertEqual(read(node, "stale")[:2], (0, left))

    def check_repeats(self, programs, accept, paces=("single", "pipelined")):
        made = self.cluster(1, durability="memory", size="32MiB", raft=HASTY)
        made.start()
        made.wait_healthy()
        cases = [(program, pace, *row) for program in programs for pace in paces for row in REPEATS]
        logs = [self.enterContext(thole.Client(made.path, session=f"s{number}"))
                for number in range(len(cases))]
        for word in OLD:  # In turns, so that each session forgets its oldest offsets.
            for log in logs:
                log.append(word.encode())
        end = self.trim(made)[-1] + 1
        for number, case in enumerate(cases):
            program, pace, kept, repeats, first, records, next_number, appended = case
            end += len([logs[number].append(word.encode()) for word in kept])
            done = self.run_program(program, "write", made.path, f"s{number}", pace, repeats, first,
                                    *records)
            found = [record.data.decode() for record in logs[number].read(end)]
            end += len(found)
            self.assertEqual((done.returncode, found), (int(bool(next_number)), appended),
                             (case, done.stderr))
            if next_number:
                self.assertRegex(done.stderr, rf"\b{next_number}\b", case)
                self.assertIn(accept, done.stderr, case)

    def check_python(self, kind):
        self.env["PYTHONPATH"] = str(ENGINE / "python")
        program = shlex.join([sys.executable, str(PROGRAMS / "defaults.py"), kind])
        self.check_reads(program, "stale=True", "accept_trimmed=True")
        self.check_repeats([program], 'repeats="accept"',
                           ("single", "pipelined", "dropped", "exiting"))

    def test_python_has_safe_defaults(self):
        self.check_python("sync")

    @harness.part("tools")
    def test_asyncio_has_safe_defaults(self):
        self.check_python("async")

    def test_rust_has_safe_defaults(self):
        Path(self.path("Cargo.toml")).write_text(
            '[package]\nname = "defaults"\nversion = "0.1.0"\nedition = "2021"\n'
            f'[[bin]]\nname = "defaults"\npath = "{PROGRAMS}/defaults.rs"\n'
            f'[dependencies]\nthole = {{ path = "{ENGINE}/rust" }}\n')
        self.shell("cargo build --offline")
        programs = [f"target/debug/defaults {kind}" for kind in ("client", "shared")]
        self.check_reads(programs[0], "Range::stale()", "Range::accept_trimmed()")
        self.check_repeats(programs, "Repeats::Accept", ("single", "pipelined", "dropped"))

    def test_go_has_safe_defaults(self):
        self.shell(f"CGO_CFLAGS=-O0 go build -o '{self.folder}/defaults' "
                   f"'{PROGRAMS}/defaults.go'", cwd=ENGINE / "go")
        self.check_reads("./defaults", "Range.Stale", "Range.AcceptTrimmed")
        self.check_repeats(["./defaults"], "RepeatsAccept")

    def test_java_has_safe_defaults(self):
        self.shell(f"javac -J-XX:TieredStopAtLevel=1 -cp '{JAR}' -d . '{PROGRAMS}/Defaults.java'")
        program = ("java -XX:TieredStopAtLevel=1 --enable-native-access=ALL-UNNAMED "
                   f"-cp '{JAR}:.' Defaults")
        self.check_reads(program, "Range.stale()", "Range.acceptTrimmed()")
        self.check_repeats([program], "Repeats.ACCEPT")


class Python(OneNode):
    def trimmed(self):
        """Trim the first record of the session `s`, and keep its second. Returns the start."""
        log, other = self.client(session="s"), self.client()
        log.append(b"trimmed")
        start = log.trim([other.append(b"x" * 60000) for _ in range(20)][-1])
        log.append(b"kept")
        self.made.wait(lambda: log.read().bounds().start == start, "the node has trimmed")
        return start

    @on_a_loop
    async def test_the_offset_of_a_trimmed_time_is_an_error(self):
        start, log = self.trimmed(), self.client()
        async with thole.AsyncClient(self.made.path) as other:
            with self.assertRaises(thole.Error) as caught:
                await other.offset_at("1h")
            self.assertEqual(caught.exception.errno, errno.ERANGE)
            self.assertEqual(await other.offset_at("1h", accept_trimmed=True), start)
            tail = other.tail(since="1h", accept_trimmed=True, stale=True)
            self.assertEqual((await anext(tail)).offset, start)
        self.assertRaises(thole.Error, log.offset_at, "1h")
        self.assertRaises(thole.Error, next, log.tail(since="1h"))
        self.assertEqual(log.offset_at("1h", accept_trimmed=True), start)
        self.assertEqual(next(log.tail(since="1h", accept_trimmed=True, stale=True)).offset, start)

    def test_a_program_that_has_heard_of_unmatched_repeats_chooses_its_exit_code(self):
        self.trimmed()
        for ending in "log.close()", "log.flush()", "log.append(b'X')", "with log: log.trim(-1)":
            program = (f"import thole\nlog = thole.Client({str(self.made.path)!r}, session='s')\n"
                       f"log.set_first(1)\nlog.append(b'other')\ntry:\n    {ending}\n"
                       "except thole.Error:\n    print('caught')")
            done = subprocess.run([sys.executable, "-c", program], text=True, capture_output=True,
                                  env={**os.environ, "PYTHONPATH": str(ENGINE / "python")},
                                  timeout=harness.PATIENCE_S)
            self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "caught\n", ""))

    def test_the_timeout_of_a_read_names_stale_while_no_node_leads(self):
        def names_stale():
            with self.assertRaises(thole.Error) as caught:
                next(log.read(timeout=0.2))
            return "stale=True" in str(caught.exception)
        made = self.cluster(3, durability="memory", raft=HASTY)
        made.start()
        made.wait_healthy()
        for node in made.nodes[1:]:
            node.kill()
        log = self.enterContext(thole.Client(made.path))
        made.wait(names_stale, "the error names the setting")

    @on_a_loop
    async def test_a_writer_continues_with_new_numbers_after_a_difference(self):
        self.client(session="s").append_batch([b"a", b"b"])
        async with thole.AsyncClient(self.made.path, session="s") as log:
            await log.set_first(1)
            with self.assertRaises(thole.Refused) as caught:
                await log.append_batch([b"a", b"X"])
            self.assertEqual((caught.exception.reason, caught.exception.detail), ("differs", 1))
            await log.reopen()
            self.assertEqual(await log.append(b"X"), 2)
        self.assertRaises(ValueError, thole.Client, self.made.path, repeats=True)


if __name__ == "__main__":
    harness.main()
