"""The archiver under kills and power cuts."""
import ctypes
import fcntl
import os
import pathlib
import re
import struct
import subprocess
import unittest

import harness
from harness import archive, keys, thole, wait_for
from harness.archive import extent, lines, pieces
from harness.disks import blocks

SHUTDOWN, WITHOUT_FLUSH = 0x8004587d, 2  # EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
CLONE_NEWNS = 0x20000


def enter_own_mounts():
    """A mount namespace that another test creates would copy a mount of this one. That keeps the
    file system alive, so the next mount would get it back as it is, shut down."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        raise unittest.SkipTest("no mount namespace")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


class Kills(archive.Case, keys.Case):
    def pass_through(self, node_count):
        rng = harness.rng(self)
        made = self.keyed(count=node_count, groups=2, size="16MiB",
                          storage="retention = 8MiB\nretention_age = 1h\n")
        reader = keys.environment(keys.write(self.path("reader.keys"), [keys.LINES["reader"]]))
        os.mkdir(self.path("copies"))
        flags = ["--piece-size", "300KiB", "--then", "cp -t copies"]
        self.write(made, *flags, env=reader)
        appended = [[], []]
        for turn in range(17):  # Each passes 3 MB through each log.
            process = self.archiver(made, *flags, env=reader)
            for group, records in zip(made.groups, appended):
                more = lines(3000, f"{group.number} {turn}")
                offsets = group.append(more[:2990]) + group.append(more[2990:], "--atomic")
                self.assertEqual(offsets, list(range(len(records), len(records) + 3000)))
                records += more
                if rng.random() < 0.5:
                    process.kill()
                    process = self.archiver(made, *flags, env=reader)
            if turn % 3 == 1:
                leader = made[rng.choice(made.groups).status()["leader"]]
                leader.kill()
                leader.start()
                made.wait_healthy()
            for group, records in zip(made.groups, appended):
                wait_for(lambda g=group, r=records: self.position(g) >= len(r) - 3000,
                         "the archiver is at most one turn behind", self.said)
            self.assertIsNone(process.poll(), self.said())
            process.kill()
            process.wait()
            for group in made.groups:
                ends = [extent(piece)[1] for piece in pieces(self.path("copies"))
                        if (".1." in piece.name) == (group.number == 1)
                        and piece.stat().st_size >= 64]
                self.assertLessEqual(self.position(group), max(ends, default=0))
        self.write(made, *flags, env=reader)
        for group, records in zip(made.groups, appended):
            self.assertGreater(self.log_start(group), 2 * len(records) // 3)
            self.assertEqual(self.position(group), len(records))
            self.assertEqual(group.read("--from", 0, "--count", 1, code=1), [])
            for source in (self.archive, "copies"):
                self.assertEqual(self.read("--group", group.number, sources=[source]), records)
            self.assertEqual(made.read("--group", group.number, "--archive", self.archive), records)
        self.assert_exit(thole("backup", "--verify", self.archive), 0)

    def test_three_times_the_log_passes_while_archiver_and_leader_are_killed(self):
        self.pass_through(3)

    def test_the_same_holds_for_seven_nodes(self):
        self.pass_through(7)


class PowerCuts(archive.Case):
    def test_nothing_leaves_the_archiver_while_a_piece_or_its_name_is_not_durable(self):
        """A power cut may lose whatever no fsync() has covered."""
        harness.need_programs("strace")
        made = self.one_node()
        folder = os.path.realpath(self.path("new", "archive"))
        traced = harness.Place(["strace", "-y", "-s", "0", "-o", self.path("trace")])
        for turn in range(2):
            made.append(lines(10))
            # An earlier archiver may have been killed before it made the last name durable.
            volatile = {str(piece.parent) for piece in pieces(folder)[-1:]}
            self.write(made, "--piece-size", "4KiB", *["--then", "true"][:2 * turn], place=traced,
                       folder=folder, env={**os.environ, "ASAN_OPTIONS": "detect_leaks=0"})
            unsynced, renames = set(), 0
            for line in pathlib.Path(self.path("trace")).read_text().splitlines():
                call = line.partition("(")[0]
                paths = re.findall(r'[<"](/[^>"]*)[>"]', line)
                if call == "write" and paths and paths[0].startswith(folder):
                    unsynced.add(paths[0])
                elif call == "fsync":
                    unsynced.discard(paths[0])
                    volatile.discard(paths[0])
                elif call.startswith(("mkdir", "rename")) and line.endswith("= 0"):
                    self.assertFalse(call.startswith("rename") and unsynced, line)
                    renames += call.startswith("rename")
                    volatile.add(os.path.dirname(paths[-1]))
                elif call.startswith(("send", "clone")):
                    self.assertFalse(volatile, line)
            self.assertGreaterEqual(renames, 3)

    def test_a_file_system_that_loses_power_has_every_record_before_the_position(self):
        harness.need_root("mounting a file system")
        harness.need_programs("mkfs.ext4", "mount")
        enter_own_mounts()
        rng = harness.rng(self)
        disk = self.path("disk")
        os.mkdir(disk)
        try:
            device = blocks.Device(self.path("image"), 128 << 20, 512)
        except OSError as error:
            raise unittest.SkipTest(f"no loop device: {error}") from error
        self.addCleanup(device.close)
        subprocess.run(["mkfs.ext4", "-q", device.path], check=True)
        subprocess.run(["mount", device.path, disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=False)
        made = self.one_node(size="64MiB")
        folder = os.path.join(disk, "archive")
        appended = []
        for turn in range(20):
            appended += lines(1000, turn)
            made.append(appended[-1000:])
            awaited = len(appended) - rng.choice([0, rng.randrange(1000)])
            process = self.archiver(made, "--piece-size", "20KiB", folder=folder)
            wait_for(lambda offset=awaited: self.position(made)
                     and extent(pieces(folder)[-1])[1] >= offset,
                     "the archiver is at work", self.said)
            descriptor = os.open(disk, os.O_RDONLY)
            fcntl.ioctl(descriptor, SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
            os.close(descriptor)
            process.kill()
            process.wait()
            subprocess.run(["umount", disk], check=True)
            subprocess.run(["mount", device.path, disk], check=True)
            kept = self.read(sources=[folder])
            self.assertEqual(kept, appended[:len(kept)])
            self.assertGreaterEqual(len(kept), self.position(made))
        self.write(made, folder=folder)
        self.assertEqual(self.read(sources=[folder]), appended)


if __name__ == "__main__":
    harness.main()
