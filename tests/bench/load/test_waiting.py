"""The comparison `waiting`, and its disks with a slow flush. No figure of a machine is judged."""
import concurrent.futures
import contextlib
import importlib
import mmap
import os
from pathlib import Path
from typing import Any
from unittest import mock

import harness

harness.import_file("bench", "measurements")
disks = importlib.import_module("measurements.flushing_disk")
waiting = importlib.import_module("measurements.waiting")
FIGURES, SCRIPT = (os.path.join(harness.REPOSITORY, "bench", name)
                   for name in ("figures", "waiting_clients.py"))
SHORT = ["--rounds", "1", "--seconds", "0.02"]
FLUSHES_FIELD = 15  # Of /sys/block/NAME/stat.
WRITERS, WRITES = 8, 10


class Case(harness.Case):
    def need_disks(self) -> None:
        harness.need_root("loop devices")
        if why_not := disks.why_unavailable():
            self.skipTest(why_not)

    def output_of(self, program: str, *words: object, codes: tuple[int, ...] = (0,)) -> str:
        done = self.finished(self.background("--build", harness.BUILD, *words, program=program))
        self.assertIn(done.returncode, codes, done.stdout + done.stderr)
        self.assertEqual((harness.processes_in(self.folder), os.listdir(self.folder)), ({}, []))
        return str(done.stdout + done.stderr)


class Disk(Case):
    def test_it_keeps_its_data_and_the_kernel_merges_its_flushes(self) -> None:
        def write(number: int) -> None:
            with mmap.mmap(-1, disks.BLOCK_BYTES) as block:  # Direct I/O needs its alignment.
                block[:] = bytes([number + 1]) * disks.BLOCK_BYTES
                for _ in range(WRITES):
                    os.pwrite(device, block, number * disks.BLOCK_BYTES)
        self.need_disks()
        with contextlib.chdir(self.folder), disks.flushing_disk(Path(harness.BUILD), 1, 20) as path:
            facts = Path("/sys/block", os.path.basename(path))
            self.assertEqual((facts / "queue/write_cache").read_text("ascii"), "write back\n")
            device = os.open(path, os.O_RDWR | os.O_DIRECT | os.O_DSYNC)
            before = int((facts / "stat").read_text("ascii").split()[FLUSHES_FIELD])
            with open(device, "rb"), concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
                list(pool.map(write, range(WRITERS)))
            flushes = int((facts / "stat").read_text("ascii").split()[FLUSHES_FIELD]) - before
            self.assertIn(flushes, range(WRITES, WRITERS * WRITES))
            self.assertEqual(Path(path).read_bytes()[::disks.BLOCK_BYTES][:WRITERS + 1],
                             bytes([*range(1, WRITERS + 1), 0]))


class Goals(Case):
    def table(self, version: str | None, is_root: bool = True) -> tuple[str, Any]:
        """With more clients, this build has 1.3 times its own lone p50, and 1.5 times the rate."""
        def rounds(gain: float) -> list[dict[int, Any]]:
            return [{count: waiting.Result(speed * gain, (1 if count == 1 else 1.3) / speed, 9)
                     for count in waiting.Plan.clients} for speed in range(1, 7)]
        setup = waiting.Setup(Path(), is_root=is_root, other_build=Path() if version else None)
        with mock.patch.multiple(
                waiting, why_unavailable=lambda: None, version_of=lambda _: version,
                run_rounds=lambda *_: [rounds(1.5), rounds(1)][:2 if version else 1]):
            return waiting.compare_builds(setup, waiting.Plan()).as_text(), setup

    def test_ratios_are_taken_within_rounds_and_have_their_goals(self) -> None:
        text, _ = self.table("thole 0.8.0")
        self.assertRegex(text, r"2 ms +16 .* 1.30 \[1.30..1.30\]; MISSED goal: at most 1.2")
        self.assertRegex(text, r"2 ms +64 .* 1.50 \[1.50..1.50\]; MISSED goal: at least 1.6")
        self.assertRegex(text, r"all logs +16 .* 1.50 \[1.50..1.50\]; goal: at least 1.4")

    def test_the_goals_of_the_rate_hold_only_against_their_version(self) -> None:
        for version in "thole 0.9.0", None:
            text, _ = self.table(version)
            self.assertNotIn("at least", text)
            self.assertEqual("its rate" in text, version is not None)

    def test_an_ordinary_user_gets_only_the_shared_disk(self) -> None:
        text, setup = self.table(None, is_root=False)
        self.assertEqual(("2 ms" in text, "all logs" in text), (False, True))
        self.assertIn("root", setup.left_out[0])


class Commands(Case):
    def test_the_comparison_has_every_load_on_both_kinds_of_disk(self) -> None:
        self.need_disks()
        text = self.output_of(FIGURES, "waiting", "--quick", codes=(0, 1))
        self.assertRegex(text, r"(?s)2 ms +64 .*all logs +64 .*touch_memory")
        self.assertNotRegex(text, "FAILED|MISSING")

    def test_the_other_build_runs_its_own_nodes_with_keys_and_groups(self) -> None:
        self.need_disks()
        other = Path(harness.scratch_folder(self.addCleanup), "thole")
        other.write_text(f'#!/bin/sh\necho "$1 $(grep -cs "^keys.*keys$" "$3")" >>"$0.calls"\n'
                         f'exec "{harness.THOLE}" "$@"\n', "ascii")
        other.chmod(0o755)
        text = self.output_of(SCRIPT, *SHORT, "--against", other.parent, "--disks", "0.2",
                              "--clients", "2", "--nodes", "2", "--groups", "2", "--keys")
        self.assertRegex(text, r"0.2 ms +2( +[\d.,]+){7}\n")
        calls = other.with_suffix(".calls").read_text("ascii").splitlines()
        self.assertEqual([call for call in calls if call.startswith("start")], ["start 1"] * 2)

    def test_wrong_arguments_are_refused_before_any_run(self) -> None:
        for words in [("--disks", "0"), ("--disks", "slow"), ("--clients", "0"), ("--groups", "0"),
                      ("--against", "missing")]:
            self.assertIn(words[0], self.output_of(SCRIPT, *words, codes=(2,)).splitlines()[-1])
        for words in ("waiting", "--against", "missing"), ("keys", "--against", harness.BUILD):
            self.assertIn("--against", self.output_of(FIGURES, *words, codes=(2,)).splitlines()[-1])


if __name__ == "__main__":
    harness.main()
