"""`thole backup` of a cluster that serves, and `thole restore` of new ones: every record at its
offset; what is damaged, cut off, interrupted or of the same cluster is recognised; a node that is
restored anew is a stranger."""
import json
import os
import re
import shutil
import signal
import struct
import subprocess
from pathlib import Path

import harness
from harness import cluster, crc32c, thole
from harness.archive import backup_bytes
from harness.records import NEW_ID, Records, Writer, renamed, run
from harness.disks.sick import forbidden, stopped_in


class Backups(Records):
    def new_cluster(self, **more):
        return renamed(self.cluster(**more))

    def backup(self, made, *more):
        path = os.path.join(made.folder, "log.bak")
        done = thole("backup", "-c", made.path, "--output", path, "--json", *more)
        self.assert_exit(done, 0)
        told = json.loads(done.stdout)
        self.assertEqual(told["file_bytes"], os.path.getsize(path))
        self.assertEqual(told["records"], told["end_offset"] - told["first_offset"])
        return path, told

    def restore(self, made, path, *more):
        done = thole("restore", "-c", made.path, path, "--json", *more)
        self.assert_exit(done, 0)
        return json.loads(done.stdout)

    def check_restored(self, made, wanted):
        """The nodes are whole before they start, then every one of them has the wanted records,
        the next append comes behind them, and all of it stands when they start again."""
        for node in made.nodes:
            self.assert_exit(thole("log", "verify", node.data), 0)
        made.start()
        made.wait_healthy()
        self.assertEqual(self.read(made, "--linearizable"), wanted)
        for node in made.nodes:
            self.assertEqual(self.read(made, "--node", str(node.number), "--linearizable"), wanted)
        end = wanted[-1][0] + 1 if wanted else 0
        done = thole("append", "-c", made.path, input=b"behind\n", text=False)
        self.assertEqual(done.stdout, b"%d\n" % end, done.stderr)
        for node in made.nodes:
            self.assertEqual(node.stop(), 0)
        made.start()
        made.wait_healthy()
        self.assertEqual(self.read(made, "--linearizable"), wanted + [(end, b"behind")])

    def test_what_is_copied_from_a_follower_under_load_is_a_prefix_and_comes_back_as_it_was(self):
        made, found = self.healthy()
        writer = Writer(self, made)
        made.wait(lambda: writer.acked >= 100, "the load runs")
        acked = writer.acked
        follower = found["leader"] % 3 + 1
        path, told = self.backup(made, "--node", str(follower))
        self.assertEqual((told["node"], told["first_offset"]), (follower, 0))
        self.assertEqual(told["cluster"], cluster.CLUSTER_ID)
        self.assertGreaterEqual(told["end_offset"], acked)
        before = writer.acked
        made.wait(lambda: writer.acked >= before + 100, "the load goes on")
        writer.stop()
        wanted = self.read(made)[:told["end_offset"]]
        new = self.new_cluster()
        restored = self.restore(new, path)
        self.assertEqual((restored["cluster"], restored["source_cluster"], restored["records"]),
                         (NEW_ID, cluster.CLUSTER_ID, told["records"]))
        self.check_restored(new, wanted)
        self.assertEqual(self.read(made)[:len(wanted)], wanted)

    @harness.part("commands")
    def test_a_trimmed_log_keeps_its_offsets_and_the_new_one_can_be_trimmed(self):
        made, _ = self.healthy(count=1, storage="retention = 2MiB\n")
        self.append(made, 3000)
        made.wait_status(lambda found: found["nodes"][0]["log_start_offset"], "the log is trimmed")
        wanted = self.read(made, "--linearizable")
        path, told = self.backup(made)
        self.assertGreater(told["first_offset"], 0)
        wanted = [record for record in wanted if record[0] >= told["first_offset"]]
        new = self.new_cluster(size="16MiB", storage="retention = 4MiB\n")
        self.restore(new, path)
        for node in new.nodes:  # Of each boundary's state both copies stand.
            done = thole("log", "ls", node.data, "--json")
            self.assertEqual({one["state"] for one in json.loads(done.stdout)["segments"]},
                             {"none needed", "ok"})
        self.check_restored(new, wanted)
        self.append(new, 6000)
        new.wait_status(lambda found: all(node["log_start_offset"] > told["first_offset"]
                                          for node in found["nodes"]), "the new log is trimmed")
        for node in new.nodes:
            self.assertEqual(node.stop(), 0)
            self.assert_exit(thole("log", "verify", node.data), 0)
        new.start()
        new.wait_healthy()

    @harness.part("ci")
    def test_a_restore_of_several_groups_warns_once_for_each(self):
        made, _ = self.healthy(count=1, groups=2)
        made.group(1).append([b"x" * 1000] * 3000)
        self.assert_exit(thole("backup", "-c", made.path, "-o", self.path("set")), 0)
        new = self.new_cluster(count=1, groups=2, storage="retention = 2MiB\n")
        done = thole("restore", "-c", new.path, self.path("set"))
        self.assertEqual((done.returncode, done.stderr.count("`retention = 2MiB`")), (0, 1))

    @harness.part("commands")
    def test_records_beyond_the_retention_are_restored_with_a_warning(self):
        made, _ = self.healthy(count=1)
        path = self.fill(made)
        new = self.new_cluster(count=1, storage="retention = 2MiB\n")
        self.assert_exit(thole("restore", "-c", new.path, path), 0, "`retention = 2MiB`")
        new.start()
        self.append(new, 6000)
        self.assertEqual(new[1].stop(), 0)
        self.assert_exit(thole("log", "verify", new[1].data), 0)

    @harness.part("commands")
    def test_a_full_log_is_restored_with_its_own_size(self):
        made, _ = self.healthy(count=1)
        path = self.fill(made)
        new = self.new_cluster()
        self.assert_exit(thole("restore", "-c", new.path, path), 0)
        new.start()
        self.assertTrue(self.read(new, "--linearizable") == self.read(made))

    @harness.part("commands")
    def test_the_size_that_a_restore_asks_for_is_enough(self):
        made, _ = self.healthy(count=1, size="16MiB")
        path = self.fill(made)
        for segment in "segment = 1MiB\n", "segment = 512KiB\n", "":
            new = self.new_cluster(count=1)
            text = Path(new.path).read_text().replace("segment = 1MiB\n", segment)
            Path(new.path).write_text(text)
            done = thole("restore", "-c", new.path, path)
            self.assert_exit(done, 3)
            more, size = re.search(r"by (\d+) bytes, to (\d+)MiB", done.stderr).groups()
            self.assertEqual(int(size) << 20, (8 << 20) + int(more))
            Path(new.path).write_text(text.replace("size = 8MiB", f"size = {size}MiB"))
            self.restore(new, path)
            new.start()
            self.append(new, 1)

    def fill(self, made):
        """Append until the log is full; the path of its backup."""
        done = run("append", "-c", made.path, stdin=(b"x" * 60000 + b"\n") * 300)
        self.assert_ran(done, 1, "full")
        return self.backup(made)[0]

    def append(self, made, count):
        lines = b"".join(b"%d " % number + b"x" * 1500 + b"\n" for number in range(count))
        done = thole("append", "-c", made.path, input=lines, text=False)
        self.assert_exit(done, 0)

    def small_backup(self, **more):
        made, _ = self.healthy(count=1, **more)
        lines = [b"", b"one", b"\xff\x00 no text", b"y" * 60000, b"last"]
        done = thole("append", "-c", made.path, input=b"\n".join(lines) + b"\n", text=False)
        self.assert_exit(done, 0)
        path, _ = self.backup(made)
        return made, path, list(enumerate(lines))

    def refused(self, new, path, data, position):
        """Refused at this position or a little before it, and nothing is written."""
        with open(path, "wb") as file:
            file.write(data)
        done = thole("restore", "-c", new.path, path)
        self.assert_exit(done, 1, "damaged at byte ")
        at = int(done.stderr.split("damaged at byte ")[1].split(":")[0])
        self.assertLessEqual(at, position)
        self.assertFalse(any(os.path.exists(node.data) for node in new.nodes))
        return at

    @harness.part("commands")
    def test_a_damaged_byte_or_a_missing_end_is_refused_with_its_position(self):
        made, path, wanted = self.small_backup()
        with open(path, "rb") as file:
            whole = file.read()
        new = self.new_cluster()
        bad = path + ".bad"
        payload = 64 + 24 * 4 + sum(len(record) for _, record in wanted[:3])
        heads = list(range(64 + 24 + 24)) + list(range(len(whole) - 60, len(whole)))
        sample = harness.rng(self).sample(range(payload, payload + 60000), 40)
        for position in heads + sample:
            data = bytearray(whole)
            data[position] ^= 1 << position % 8
            self.refused(new, bad, bytes(data), position)
        ends = [0, 1, 63, 64, 65, 88, 89, payload, payload + 1, len(whole) - 49, len(whole) - 48,
                len(whole) - 1, *sample]
        for end in ends:
            self.assertEqual(self.refused(new, bad, whole[:end], end), end)
        self.refused(new, bad, whole + b"x", len(whole))
        self.restore(new, path)
        self.check_restored(new, wanted)
        other = renamed(self.cluster(), new="00000000000000b8")
        newer = bytearray(whole)
        newer[8] = 7
        newer[60:64] = struct.pack("<I", crc32c(bytes(newer[:60])))
        with open(bad, "wb") as file:
            file.write(newer)
        self.assert_exit(thole("restore", "-c", other.path, bad), 3, "format 7", "format 6")
        self.assert_exit(thole("restore", "-c", made.path, path), 2, cluster.CLUSTER_ID)

    def interrupt(self, new, path, number, *more):
        """Restore, and kill it while it makes the log of node `number`; the id that it printed."""
        part = os.path.join(new[number].data, "log.restoring")
        log = os.path.join(new[number].data, "log")
        process = stopped_in(self, new, part, "restore", "-c", new.path, path, *more)
        process.kill()
        said = process.communicate()[1]
        self.assertFalse(os.path.exists(log))
        self.assertTrue(os.path.exists(part))
        return re.search("restore id ([0-9a-f-]+):", said).group(1)

    @harness.part("ci")
    def test_an_interrupted_restore_leaves_no_log_and_goes_on_with_its_id(self):
        _, path, wanted = self.small_backup()
        new = self.new_cluster()
        again = self.interrupt(new, path, 1)
        for arguments in (["start", "-c", new.path, "--node", "1"], ["log", "verify", new[1].data]):
            self.assert_exit(thole(*arguments), 3, "thole restore", "--restore-id")
        self.assert_exit(thole("format", "-c", new.path, "--node", "1"), 3, "log.restoring")
        self.assertEqual(self.interrupt(new, path, 2, "--restore-id", again), again)
        # Without the id it is another restore, and says so before it writes anything.
        self.assert_exit(thole("restore", "-c", new.path, path), 3, "--restore-id")
        os.mkdir(new[3].data)
        with open(os.path.join(new[3].data, "log.restoring"), "wb"):
            pass  # It was killed before the file had a length.
        told = self.restore(new, path, "--restore-id", again)
        self.assertEqual([node["already"] for node in told["nodes"]], [True, False, False])
        inodes = [os.stat(os.path.join(node.data, "log")).st_ino for node in new.nodes]
        told = self.restore(new, path, "--restore-id", again)
        self.assertEqual([node["already"] for node in told["nodes"]], [True] * 3)
        self.assertEqual(inodes, [os.stat(os.path.join(node.data, "log")).st_ino
                                  for node in new.nodes])
        self.check_restored(new, wanted)

    def test_an_unfinished_log_is_refused_under_its_name_too(self):
        """Whoever renames it, and what stands on a block device."""
        _, path, _ = self.small_backup()
        new = self.new_cluster()
        self.restore(new, path, "--node", "1")
        with open(os.path.join(new[1].data, "log"), "r+b") as log:
            page = bytearray(4096)
            struct.pack_into("<IH", page, 0, 0x46554854, 2)
            struct.pack_into("<I", page, 4092, crc32c(bytes(page[:4092])))
            log.seek(3 * 65536)
            log.write(page)
        for arguments in (["start", "-c", new.path, "--node", "1"], ["log", "verify", new[1].data],
                          ["log", "ls", new[1].data]):
            self.assert_exit(thole(*arguments), 3, "unfinished", "thole restore")

    def stores(self, node):
        """The store ids of all nodes, by one of them."""
        done = thole("log", "ls", node.data, "--json")
        self.assert_exit(done, 0)
        return json.loads(done.stdout)["configuration"]["stores"]

    @harness.part("commands")
    def test_nodes_restored_one_by_one_with_one_id_are_one_cluster(self):
        _, path, wanted = self.small_backup()
        new = self.new_cluster()
        more = []
        for node in new.nodes:
            copy = f"{path}.{node.number}"
            shutil.copy(path, copy)
            told = self.restore(new, copy, "--node", str(node.number), *more)
            self.assertEqual([one["node"] for one in told["nodes"]], [node.number])
            more = ["--restore-id", told["restore_id"]]
        self.assertEqual(self.stores(new[1]), self.stores(new[3]))
        self.check_restored(new, wanted)

    @harness.part("commands")
    def test_a_node_restored_anew_is_a_stranger(self):
        """The same backup in the same cluster; but the others never take it for its old self."""
        _, path, wanted = self.small_backup()
        new = self.new_cluster()
        self.restore(new, path)
        stores = self.stores(new[3])
        self.check_restored(new, wanted)
        self.assertEqual(new[3].stop(), 0)
        shutil.rmtree(new[3].data)
        self.restore(new, path, "--node", "3")
        self.assertTrue(set(stores.values()).isdisjoint(self.stores(new[3]).values()))
        new[3].start()
        done = thole("append", "-c", new.path, input=b"more\n", text=False)
        self.assertEqual(done.stdout, b"%d\n" % (len(wanted) + 1), done.stderr)
        new.wait_status(lambda found: "node 3 has another store id" in found["notes"],
                        "the others say whose store id is wrong")

    @harness.part("ci")
    def test_a_machine_with_another_configuration_or_backup_is_told_so(self):
        made, path, _ = self.small_backup()
        new = self.new_cluster()
        told = self.restore(new, path, "--node", "1")
        with_id = ["--restore-id", told["restore_id"]]
        with open(new.path, encoding="ascii") as file:
            text = file.read()
        for old, changed in ((new[3].address, "127.0.0.1:7003"), ("[node 3]", "[node 4]"),
                             (NEW_ID, "00000000000000b8")):
            other = os.path.join(new.folder, "other.ini")
            with open(other, "w", encoding="ascii") as file:
                file.write(text.replace(old, changed))
            self.assert_exit(thole("restore", "-c", other, path, "--node", "2", *with_id), 2,
                             "other.ini", "--restore-id")
        self.append(made, 1)
        later, _ = self.backup(made)
        self.assert_exit(thole("restore", "-c", new.path, later, "--node", "2", *with_id), 2,
                         "not the backup", "--restore-id")
        self.assertFalse(os.path.exists(new[2].data))
        self.assert_exit(thole("restore", "-c", new.path, path, "--restore-id", "12"), 2, "`12`")

    @harness.part("ci")
    def test_a_restored_log_begins_at_level_6_whatever_its_backup_had(self):
        made, _ = self.healthy(count=1)
        empty = Path(self.backup(made, "--without-state")[0]).read_bytes()
        self.assertEqual(empty[8], 4)  # A format that 0.9.0 reads.
        path = Path(self.path("old.bak"))
        for data, wanted in ((empty, []), (backup_bytes(0, [], version=1), []),
                             (backup_bytes(0, [(0, b"one")], version=1), [(0, b"one")]),
                             (backup_bytes(0, [(5, b"two")], version=2), [(0, b"two")])):
            path.write_bytes(data)
            new = self.new_cluster(count=1)
            self.restore(new, str(path))
            listed = json.loads(thole("log", "ls", new[1].data, "--json").stdout)
            self.assertEqual(listed["configuration"]["level"], 6)
            self.check_restored(new, wanted)

    def test_the_restore_id_of_a_version_that_keeps_a_low_level_is_refused(self):
        data = backup_bytes(0, [], version=1)
        path = Path(self.path("old.bak"))
        path.write_bytes(data)
        new = self.new_cluster()
        number = self.restore(new, str(path), "--node", "1")["restore_id"].split("-")[0]
        # The checksum of the configuration differs too, but the version is the cause.
        of_0_9_0 = f"{number}-00000000-{crc32c(data[:60] + data[-48:-4]):08x}"
        self.assert_exit(thole("restore", "-c", new.path, str(path), "--node", "2", "--restore-id",
                               of_0_9_0), 2, "old.bak", "version")
        self.assertFalse(os.path.exists(new[2].data))

    def test_what_is_in_the_way_is_left_alone(self):
        made, path, _ = self.small_backup(size="16MiB")
        new = self.new_cluster()
        new[3].format()
        self.assert_exit(thole("restore", "-c", new.path, path), 3, "not of this restore")
        shutil.rmtree(new[3].data)
        os.mkdir(new[3].data)
        shutil.copy(os.path.join(made[1].data, "log"), new[3].data)
        self.assert_exit(thole("restore", "-c", new.path, path), 3, "another log")
        os.remove(os.path.join(new[3].data, "log"))
        with open(os.path.join(new[3].data, "letters"), "w", encoding="ascii"):
            pass
        self.assert_exit(thole("restore", "-c", new.path, path), 3, "letters")
        self.assertFalse(os.path.exists(new[1].data))  # Every place is looked at first.
        tight = renamed(self.cluster(size="8MiB"), new="00000000000000b9")
        self.append(made, 6000)
        path, _ = self.backup(made)
        self.assert_exit(thole("restore", "-c", tight.path, path), 3, "size")

    @harness.part("commands")
    def test_a_restore_needs_no_io_uring(self):
        _, path, wanted = self.small_backup()
        new = self.new_cluster()
        self.assert_exit(thole("restore", "-c", new.path, path, place=forbidden()), 0)
        self.check_restored(new, wanted)

    @harness.part("ci")
    def test_what_comes_in_the_way_meanwhile_is_left_alone(self):
        _, path, _ = self.small_backup()
        new = self.new_cluster()
        log = os.path.join(new[1].data, "log")
        process = stopped_in(self, new, f"{log}.restoring", "restore", "-c", new.path, path)
        with open(log, "xb") as file:
            file.write(b"mine")
        process.send_signal(signal.SIGCONT)
        said = process.communicate(timeout=harness.PATIENCE_S)[1]
        self.assertEqual(process.returncode, 3, said)
        self.assertIn(f"to {log}: File exists", said)
        with open(log, "rb") as file:
            self.assertEqual(file.read(), b"mine")
        self.assertFalse(os.path.exists(f"{log}.restoring"))

    @harness.part("commands")
    def test_only_one_backup_at_a_time_writes_to_a_file(self):
        made, path, wanted = self.small_backup()
        command = ["backup", "-c", made.path, "--output", path]
        with open(f"{path}.part", "wb") as left:  # Of a backup that was killed.
            left.write(b"x" * 100000)
        stop_at_sync = ["-e", "trace=fsync", "-e", "inject=fsync:signal=STOP:when=1"]
        harness.need_programs("strace")
        first = self.enterContext(subprocess.Popen(
            ["strace", "-D", "-o", os.devnull, *stop_at_sync, harness.THOLE, *command]))
        self.addCleanup(first.kill)
        size = os.path.getsize(path)
        made.wait(lambda: os.path.getsize(f"{path}.part") == size, "the first has written all")
        self.append(made, 1)
        self.assert_exit(thole(*command), 3, "another backup")

        def has_ended():
            first.send_signal(signal.SIGCONT)
            return first.poll() is not None
        made.wait(has_ended, "the first ends")
        self.assertEqual(first.returncode, 0)
        self.assertEqual(self.restore(self.new_cluster(count=1), path)["records"], len(wanted))
        self.assertEqual(self.backup(made)[1]["records"], len(wanted) + 1)

    @harness.part("commands")
    def test_a_backup_replaces_neither_a_log_nor_a_special_file(self):
        made, _ = self.healthy(count=1)
        pipe = os.path.join(made.folder, "pipe")
        os.mkfifo(pipe)
        for path, code in (os.path.join(made[1].data, "log"), 2), (pipe, 3):
            inode = os.stat(path).st_ino
            self.assert_exit(thole("backup", "-c", made.path, "-o", path, "--replace"), code, path)
            self.assertEqual(os.stat(path).st_ino, inode)
            self.assertFalse(os.path.exists(f"{path}.part"))

    @harness.part("commands")
    def test_a_node_that_lacks_records_is_awaited_unless_it_was_removed(self):
        made, found = self.healthy(raft=cluster.STEADY + "catchup = 1MiB\n", size="32MiB")
        node = made[found["leader"] % 3 + 1]
        path = os.path.join(made.folder, "log.bak")
        command = ["backup", "-c", made.path, "--node", str(node.number), "-o", path, "--json"]
        node.kill()
        self.append(made, 15000)
        node.start()
        self.assertEqual(self.backup(made, "--node", str(node.number))[1]["records"], 15000)
        os.remove(path)
        self.assert_exit(thole("member", "remove", str(node.number), "-c", made.path), 0)
        self.append(made, 1)
        self.assert_exit(thole(*command), 1, f"node {node.number} was removed")
        self.assertFalse(os.path.exists(path))

    @harness.part("commands")
    def test_a_backup_that_a_trim_overtakes_begins_at_the_new_start(self):
        harness.need_programs("strace")
        made, _ = self.healthy(count=1, size="32MiB")
        streamed, named = (os.path.join(made.folder, name) for name in ("streamed", "named"))
        # It stops when its thread gets the first block, or when it asks if stdout is a terminal.
        for end, call, output, path in [(9000, "write", named, named),
                                        (18000, "ioctl", "-", streamed)]:
            self.append(made, 9000)
            trace = Path(made.folder, call)
            with open(streamed, "wb") as stdout:
                copy = self.enterContext(subprocess.Popen(
                    ["strace", "-D", "-o", trace, "-e", f"inject={call}:signal=STOP:when=1",
                     *(["-P", streamed] if output == "-" else []),
                     harness.THOLE, "backup", "-c", made.path, "-o", output],
                    stdout=stdout, stderr=subprocess.PIPE, text=True))
            self.addCleanup(copy.kill)
            made.wait(lambda: trace.exists() and "stopped by" in trace.read_text(), "it stops")
            self.assert_exit(thole("trim", "-c", made.path, "--before", str(end - 10)), 0)
            copy.send_signal(signal.SIGCONT)
            said = copy.communicate()[1]
            self.assertEqual(copy.returncode, 0, said)
            start = made.status()["nodes"][0]["log_start_offset"]
            self.assertIn(f"offsets {start} ", said)
            restored = self.restore(self.new_cluster(count=1), path)
            self.assertEqual((restored["first_offset"], restored["end_offset"]), (start, end))

    @harness.part("ci")
    def test_a_backup_streams_to_stdout_and_an_empty_log_is_one_too(self):
        made, _ = self.healthy(count=1)
        done = thole("backup", "-c", made.path, text=False)
        self.assert_exit(done, 0)
        path = os.path.join(made.folder, "streamed.bak")
        with open(path, "wb") as file:
            file.write(done.stdout)
        named, told = self.backup(made)
        self.assertEqual(told["records"], 0)
        with open(named, "rb") as file:
            self.assertEqual(len(file.read()), len(done.stdout))
        new = self.new_cluster()
        self.restore(new, path)
        self.check_restored(new, [])
        self.assert_exit(thole("backup", "-c", made.path, "--json"), 2, "--output")
        self.assert_exit(thole("backup", "-c", made.path, "--output",
                               os.path.join(made.folder, "none", "x")), 3, "none/x.part")


if __name__ == "__main__":
    harness.main()
