"""Power cuts below a real filesystem, while a log is formatted quickly, written and resized.

These steps rely on the filesystem's metadata: unwritten extents, and a rename. So ext4 or xfs lies
on a loop device above a recorded disk (tests/crash/recorder.c). The power fails before the end of
each flush and after each command. The kernel then mounts what is left, and the log must be whole
and have what the finished commands have promised.

usage: test_filesystems.py THOLE RECORDER [--seed N] [TEST...]
"""
import json
import os
import random
import re
import struct
import subprocess
import sys
from collections.abc import Container, Iterator
from pathlib import Path
from typing import NamedTuple

import harness
from harness import cluster, thole
from harness.disks import blocks

PAGE = 4096
MIB = 1 << 20
ZEROS = bytes(PAGE)
EVENT = struct.Struct("=BxB5xQQI4x")  # tests/crash/journal.h
WRITE, WRITTEN, FLUSH, FLUSHED = 1, 2, 3, 4
SIZES_MIB = [4, 5, 6]
OWNER = "65534:65533"

Pages = dict[int, bytes]  # By their offset.


class Promise(NamedTuple):
    size_mib: int = 0  # 0: there may be no log.
    records: int = 0


def power_cuts(certain: Pages, journal: Path, clocks: Container[int],
               rng: random.Random) -> Iterator[tuple[int, Pages]]:
    """The clock at each power cut, and what it leaves on the disk."""
    pending: dict[int, Pages] = {}
    answered: list[int] = []
    covered: dict[int, list[int]] = {}  # The writes that each flush makes durable.
    with open(journal, "rb") as file:
        for clock, event in enumerate(iter(lambda: file.read(EVENT.size), b""), 1):
            kind, dsync, operation, offset, count = EVENT.unpack(event)
            assert not dsync, "a loop device flushes instead"
            if kind == WRITE:
                pending[operation] = {offset + at: file.read(PAGE) for at in range(0, count, PAGE)}
            elif kind == WRITTEN:
                answered.append(operation)
            elif kind == FLUSH:
                covered[operation] = [write for write in answered if write in pending]
            elif kind == FLUSHED and pending:
                yield clock - 1, certain | {at: page for write in pending.values()
                                            for at, page in write.items() if rng.random() < 0.5}
                for write in covered[operation]:
                    certain |= pending.pop(write, {})
            if clock in clocks:
                yield clock, certain


class Filesystems(cluster.Light):
    recorder = ""

    def recorded_device(self) -> tuple[subprocess.Popen[str], str]:
        """The recorder of the file `image`, and a block device above it."""
        os.mkdir(self.path("disks"))
        place = blocks.mounts(self)
        recorder = self.enterContext(place.popen(
            "setpriv", "--pdeathsig", "TERM", "--", self.recorder, "--folder", self.path("disks"),
            "--journal", self.path("journal"), "--clock", self.path("clock"),
            "--seed", str(harness.SEED), "--delay-us", "100", self.path("image"),
            stdout=subprocess.PIPE, text=True))
        self.addCleanup(recorder.terminate)
        if recorder.stdout.readline() != "ready\n":
            self.assertEqual(recorder.wait(), 77)
            self.skipTest("no filesystem of FUSE can be mounted here")
        done = place.run("losetup", "--find", "--show", "--direct-io=on", f"--sector-size={PAGE}",
                         self.path("disks", "1"), capture_output=True, text=True)
        if done.returncode != 0:
            self.skipTest(f"no loop device: {done.stderr.strip()}")
        device = done.stdout.strip()
        self.addCleanup(os.close, os.open(device, os.O_RDONLY))
        subprocess.run(["losetup", "--detach", device], check=True)  # At the last close.
        return recorder, device

    def record(self) -> dict[int, Promise]:
        """Run the commands. Returns what they have promised, by the clock at their ends."""
        recorder, device = self.recorded_device()
        made = self.cluster(1, size=f"{SIZES_MIB[0]}MiB", segment="256KiB")
        node, config = made[1], Path(made.path)
        os.mkdir(node.data)
        node.place = blocks.mounts(self, f"mount {device} {node.data}")
        promises = {0: Promise()}
        records = 0

        def promise(size_mib: int) -> None:
            clock = struct.unpack_from("=Q", Path(self.path("clock")).read_bytes())[0]
            promises[clock] = Promise(size_mib, records)

        commands = ["format --quick", "log resize", "log resize --quick"]
        for size_mib, command in zip(SIZES_MIB, commands):
            config.write_text(re.sub("size = .*", f"size = {size_mib}MiB", config.read_text()))
            self.assert_exit(
                thole(*command.split(), "-c", made.path, "--node", "1", place=node.place), 0)
            promise(size_mib)
            node.place.run("chown", OWNER, f"{node.data}/log").check_returncode()
            node.start()
            for record_bytes in 100, 50000, 9000:
                made.append([b"x" * record_bytes])
                records += 1
                promise(size_mib)
            self.assertEqual(node.stop(), 0)
        node.place.run("umount", node.data).check_returncode()
        recorder.terminate()
        self.assertEqual(recorder.wait(), 0)
        return promises

    def examine(self, pages: Pages, options: str) -> Promise:
        """Mount a disk with these pages, and verify its log."""
        device = blocks.Device(self.path("cut"), os.path.getsize(self.path("image")), PAGE)
        try:
            for offset, page in pages.items():
                if page != ZEROS:
                    os.pwrite(device.fd, page, offset)
            os.fsync(device.fd)
            done = harness.Place(harness.OWN_MOUNTS).run(
                "sh", "-ec", f"""
                mount -o {options} {device.path} disks
                test -e disks/log || exit 0
                stat -c '%s %u:%g' disks/log
                "$0" log verify disks --json""", os.path.abspath(harness.THOLE),
                cwd=self.path(), capture_output=True, text=True)
        finally:
            device.close()
            os.remove(device.image)
        self.assert_exit(done, 0)
        if not done.stdout:
            return Promise()
        size, owner, verdict = done.stdout.split(maxsplit=2)
        self.assertTrue(owner == OWNER or int(size) == SIZES_MIB[0] * MIB, owner)
        return Promise(int(size) // MIB, json.loads(verdict)["next_offset"])

    def check(self, mkfs: str, size_mib: int, options: str) -> None:
        harness.need_root("loop devices")
        harness.need_programs(mkfs.split()[0], "losetup")
        with open(self.path("image"), "w+b") as image:
            image.truncate(size_mib * MIB)
            subprocess.run([*mkfs.split(), image.name], check=True)
            first = {at: page for at in range(0, size_mib * MIB, PAGE)
                     if (page := image.read(PAGE)) != ZEROS}
        promises = self.record()
        sizes = []
        for clock, pages in power_cuts(first, Path(self.path("journal")), promises,
                                       harness.rng(self)):
            promised = promises[max(at for at in promises if at <= clock)]
            found = self.examine(pages, options)
            self.assertGreaterEqual(found.size_mib, promised.size_mib, f"cut {clock}")
            self.assertGreaterEqual(found.records, promised.records, f"cut {clock}")
            sizes.append(found.size_mib)
        print(f"    {len(sizes)} power cuts")
        self.assertEqual(set(sizes), {0, *SIZES_MIB})

    def test_ext4_keeps_the_old_log_or_the_new_one(self) -> None:
        self.check("mkfs.ext4 -q -b 4096 -E lazy_itable_init=0", 32, "defaults")

    def test_xfs_keeps_the_old_log_or_the_new_one(self) -> None:
        self.check("mkfs.xfs -q -s size=4096", 300, "nouuid")


if __name__ == "__main__":
    Filesystems.recorder = os.path.abspath(sys.argv.pop(2))
    harness.main()
