"""`thole log resize`, and `thole format --quick`."""
import os
import re
import subprocess
from pathlib import Path

import harness
from harness import cluster, records, thole
from harness.disks import blocks, logfile

MIB = 1 << 20


def set_size(made: cluster.Cluster, size: str) -> None:
    path = Path(made.path)
    path.write_text(re.sub(r"(?m)^size = .*", f"size = {size}", path.read_text()))


def resize(node: cluster.Node, *more: str,
           place: harness.Place = harness.HERE) -> subprocess.CompletedProcess[str]:
    return thole("log", "resize", "-c", node.cluster.path, "--node", str(node.number), *more,
                 place=place)


def lines(first: int, count: int) -> bytes:
    return b"".join(b"%050000d\n" % number for number in range(first, first + count))


def kept_fields(log: Path) -> bytes:
    """The newest superblock without its sequence, the size of the ring and the CRC."""
    content = log.read_bytes()
    page = max((content[at:at + logfile.PAGE] for at in logfile.SUPERBLOCKS),
               key=lambda copy: int.from_bytes(copy[24:32], "little"))
    return page[:24] + page[32:40] + page[48:-4]


def has_unwritten_blocks(log: Path) -> bool:
    with open(log, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return os.lseek(file.fileno(), 0, os.SEEK_HOLE) < log.stat().st_size


class Resize(records.Records):
    def test_a_wrapped_log_keeps_its_records_its_superblock_and_its_place(self) -> None:
        made, _ = self.healthy(count=1, storage="retention = 2MiB\n")
        made.append(lines(0, 130), "--session", "orders")
        made.stop()
        link, log = Path(made[1].data, "log"), Path(made.folder, "elsewhere")
        link.symlink_to(link.rename(log))
        log.chmod(0o640)
        os.setxattr(log, "user.note", b"kept")
        if os.geteuid() == 0:
            os.chown(log, 65534, 65533)

        def facts() -> tuple[object, ...]:
            status = log.stat()
            return (status.st_mode, status.st_uid, status.st_gid, os.getxattr(log, "user.note"),
                    kept_fields(log), logfile.dump(made[1].data)[0])

        before = facts()
        set_size(made, "10MiB")
        self.assert_exit(resize(made[1]), 0)
        self.assertFalse(has_unwritten_blocks(log))
        self.assertEqual((log.stat().st_size, link.readlink()), (10 * MIB, log))
        self.assertEqual(facts(), before)
        made.start()
        made.append(lines(130, 20))  # The log then begins at a snapshot that was copied.
        made.stop()
        logfile.run_json("verify", made[1].data)
        made.start()
        made.wait_healthy()
        self.assertIn("orders", thole("sessions", "-c", made.path).stdout)
        self.assertEqual([(offset, int(data[-9:]))
                          for offset, data in made.read(offsets=True)][-35:],
                         [(number, number) for number in range(115, 150)])

    def test_all_groups_grow_and_a_repetition_removes_what_was_left(self) -> None:
        made = self.cluster(1, groups=2)
        made[1].format("--quick")
        logs = [Path(group.data(made[1].data), "log") for group in made.groups]
        self.assertTrue(all(map(has_unwritten_blocks, logs)))
        set_size(made, "16MiB")
        self.assert_exit(resize(made[1], "--quick", "--group", "1"), 0)
        self.assertEqual([log.stat().st_size for log in logs], [8 * MIB, 16 * MIB])
        for log in logs:
            log.with_suffix(".resizing").write_text("unfinished")
        self.assert_exit(resize(made[1], "--quick"), 0)
        for log in logs:
            self.assertTrue(has_unwritten_blocks(log))
            self.assertGreaterEqual(log.stat().st_blocks * 512, 16 * MIB)
            self.assertFalse(log.with_suffix(".resizing").exists())

    @harness.part("ci")
    def test_a_node_refuses_a_retention_that_its_log_has_not_grown_for(self) -> None:
        for groups in 1, 2:
            made = self.cluster(1, groups=groups, size="8MiB")
            made.format()
            set_size(made, "24MiB\nretention = 12MiB")
            for group in range(groups):
                self.assert_exit(thole("start", "-c", made.path, "--node", "1"), 2, "log resize")
                self.assert_exit(resize(made[1], "--quick", "--group", str(group)), 0)
            made[1].start()
            made[1].stop()

    def test_a_refusal_leaves_the_log_as_it_is(self) -> None:
        made, _ = self.healthy(count=1)
        made.append(b"one\n")
        log = Path(made[1].data, "log")
        inode = log.stat().st_ino

        def refused(size: str, code: int, word: str) -> None:
            set_size(made, size)
            done = resize(made[1])
            self.assert_exit(done, code)
            self.assertIn(word, done.stderr)
            self.assertEqual((os.listdir(made[1].data), log.stat().st_ino), (["log"], inode))

        refused("16MiB", 3, "locked")
        made.stop()
        refused("7MiB", 2, "shrink")
        Path(made.path).write_text(Path(made.path).read_text().replace("segment = 1MiB\n", ""))
        refused("65GiB", 2, "64GiB")
        logfile.LogFile(made[1].data).flip(logfile.PAYLOAD)
        refused("16MiB", 1, "damaged")
        os.link(log, Path(made.folder, "second"))
        refused("16MiB", 3, "hard link")

    def test_a_node_that_waits_for_the_lock_never_serves_a_replaced_file(self) -> None:
        made = self.cluster(1)
        made[1].format("--quick")
        log, copy = Path(made[1].data, "log"), Path(made.folder, "copy")
        copy.write_bytes(log.read_bytes())
        with open(log, "rb") as old:
            # A node waits longest for the lock of a process that has ended.
            subprocess.run(["flock", "0"], stdin=old, check=True)
            made[1].start(waits=False)
            opened = Path(f"/proc/{made[1].process.pid}/fd")
            made.wait(lambda: re.search("(?m)^lrw.*/log$", subprocess.getoutput(f"ls -l {opened}")),
                      "it has opened the log for writing")
            copy.rename(log)
        self.assertEqual(made[1].wait_end(), 4)


@harness.part("faults")
class ResizeLong(records.Records):
    def test_a_full_cluster_grows_node_by_node(self) -> None:
        made, _ = self.healthy()
        self.assert_ran(records.run("append", "-c", made.path, stdin=lines(0, 130)), 1, "full")
        count = len(made.read(offsets=True))
        set_size(made, "24MiB")
        for node in made.nodes:
            made.wait_full()
            self.assertEqual(node.stop(), 0)
            self.assert_exit(resize(node), 0)
            node.start()
        made.wait_healthy()
        made.append(lines(count, 2 * count))
        self.read_everywhere(made, lines(0, 3 * count).split())

    def test_logs_of_mixed_sizes_wrap_under_every_leader(self) -> None:
        made, _ = self.healthy(storage="retention = 2MiB\n")
        for turn, node in enumerate(made.nodes):
            node.kill()
            set_size(made, f"{10 + 2 * turn}MiB")
            self.assert_exit(resize(node), 0)
            node.start()
            made.wait_healthy()
            self.assert_exit(thole("leader", "transfer", "-c", made.path, str(node.number)), 0)
            made.append(lines(250 * turn, 250))
        made.stop()
        for node in made.nodes:
            logfile.run_json("verify", node.data)
            self.assert_exit(thole("log", "diff", made[1].data, node.data), 0)

    def test_no_group_grows_unless_all_have_the_space(self) -> None:
        made = self.cluster(1, groups=3)
        device = blocks.make(self, os.path.join(made.folder, "image"), 64 * MIB, 512)
        os.mkdir(made[1].data)
        place = blocks.mounts(self, f"mkfs.ext4 -q -m 0 -N 64 {device.path}",
                              f"mount {device.path} {made[1].data}")
        made[1].format("--quick", place=place)
        set_size(made, "20MiB")  # Two would fit.
        done = resize(made[1], place=place)
        self.assert_exit(done, 3)
        self.assertRegex(done.stderr, "^group 2: .*space.*copy.*member replace")
        set_size(made, "15MiB")  # Only if each old log makes room for the next copy.
        self.assert_exit(resize(made[1], "--quick", place=place), 0)

    def test_a_quick_format_zeroes_a_device_whose_log_cannot_grow(self) -> None:
        device = blocks.make(self, self.path("image"), 16 * MIB, 512)
        device.write(0, b"x" * 9 * MIB)
        made = self.cluster(1, data=[device.path])
        done = thole("format", "-c", made.path, "--node", "1", "--quick", "--force")
        self.assert_exit(done, 0)
        self.assertNotIn("unwritten", done.stderr)
        set_size(made, "16MiB")
        self.assert_exit(resize(made[1]), 3)
        self.assertTrue(device.read(MIB, 8 * MIB) == bytes(7 * MIB) + b"x" * MIB)
        logfile.run_json("verify", device.path)


if __name__ == "__main__":
    harness.main()
