"""A reader names the record before its first one, and so notices another history of the log."""
import errno
import json
import pathlib
import warnings

import harness
from harness.archive import backup_bytes
from harness.cluster import HASTY
from harness.library import thole
from harness.one_node import on_a_loop
from harness.records import Records, renamed, run

FILLER = b"x" * 60000


class History(Records):
    def client(self, made, **more):
        return self.enterContext(thole.Client(made.path, **more))

    def fingerprints(self, log):
        return [thole.fingerprint(record) for record in log.read(linearizable=True)]

    def resume(self, log, offset, previous, **more):
        """The bytes of the records from there on, or the errno."""
        try:
            return [record.data for record in log.read(offset, previous=previous, **more)]
        except thole.Error as error:
            return error.errno

    def back_up(self, made):
        path = self.path("log.bak")
        self.assert_ran(run("backup", "-c", made.path, "--linearizable", "--output", path), 0)
        return path

    def restore(self, made, path):
        self.assert_ran(run("restore", "-c", made.path, path), 0)
        made.start()
        made.wait_healthy()
        return made

    def one_node(self, **more):
        return self.healthy(count=1, raft=HASTY, **more)[0]


class Library(History):
    @harness.part("ci")
    def test_a_restored_log_has_the_old_records_only_as_far_as_its_backup(self):
        old = self.one_node()
        old.append([b"kept"])
        path = self.back_up(old)
        old.append([b"same bytes"])
        kept, lost = self.fingerprints(self.client(old))
        new = self.restore(renamed(self.cluster(1, raft=HASTY)), path)
        log = self.client(new)
        self.assertEqual(self.resume(log, 1, kept), [])
        for follows in False, True:
            self.assertEqual(self.resume(log, 2, lost, follow=follows), errno.ESTALE)
        new.append([b"same bytes", b"new"])
        for more in {}, {"follow": True}, {"node": 1}, {"since": "1h"}, {"last": 2}:
            self.assertEqual(self.resume(log, 2, lost, **more), errno.ESTALE, more)
        self.assertRaisesRegex(thole.Error, "another history", log.read(2, previous=lost).bounds)
        self.assertEqual(self.resume(log, 1, kept), [b"same bytes", b"new"])
        self.assertEqual(self.resume(log, 2, 0), [b"new"])

    def test_records_of_one_entry_differ_although_they_share_their_time(self):
        log = self.client(self.one_node())
        batch = [b"", b"a", b"b", FILLER * 3, b"c"]
        log.append_batch(batch)
        self.assertEqual(len({record.time_ns for record in log.read()}), 1)
        for named, previous in enumerate(self.fingerprints(log), 1):
            for offset in range(1, len(batch) + 1):
                self.assertEqual(self.resume(log, offset, previous),
                                 batch[offset:] if offset == named else errno.ESTALE)

    def test_records_without_a_time_differ_by_their_bytes(self):
        path = pathlib.Path(self.path("untimed.bak"))
        path.write_bytes(backup_bytes(0, [(0, b"a"), (0, b"b"), (0, b"c")], version=1))
        made = self.restore(renamed(self.cluster(1, raft=HASTY)), path)
        log = self.client(made)
        self.assertEqual({record.time_ns for record in log.read()}, {None})
        first = self.fingerprints(log)[0]
        self.assertEqual(self.resume(log, 1, first), [b"b", b"c"])
        self.assertEqual(self.resume(log, 2, first), errno.ESTALE)

    def test_a_read_continues_unchecked_only_if_the_trim_ends_at_its_offset(self):
        log = self.client(self.one_node(segment="256KiB"))
        for _ in range(12):
            log.append(FILLER)
        saved = [0, *self.fingerprints(log)]
        start = log.trim(10)
        with self.assertWarns(thole.Unnoticed):
            self.assertEqual(self.resume(log, start, saved[start], count=1), [FILLER])
        for more in {}, {"since": "1h"}, {"follow": True}:
            self.assertEqual(self.resume(log, start - 1, saved[start - 1], **more), errno.ERANGE)
        with warnings.catch_warnings(action="error"):
            self.assertEqual(self.resume(log, start + 1, saved[start + 1], count=1), [FILLER])

    @on_a_loop
    async def test_a_tail_of_asyncio_checks_the_record_and_then_waits_for_the_next(self):
        async with thole.AsyncClient(self.one_node().path) as log:
            await log.append(b"first")
            previous = thole.fingerprint(await anext(log.read()))
            tail = log.read(1, follow=True, previous=previous)
            await tail.bounds()
            await log.append(b"second")
            self.assertEqual((await anext(tail)).data, b"second")
            with self.assertRaises(thole.Error) as caught:
                await anext(log.read(2, follow=True, previous=previous))
            self.assertEqual(caught.exception.errno, errno.ESTALE)

    def test_a_fingerprint_needs_an_offset_with_a_record_before_it(self):
        log = self.client(self.cluster(1))
        for offset in 0, thole.START, thole.END:
            self.assertEqual(self.resume(log, offset, 7), errno.EINVAL)
        self.assertRaises(TypeError, log.read, 1, previous="7")
        self.assertRaises(ValueError, log.read, 1, previous=2**64)
        self.assertRaises(TypeError, thole.fingerprint, b"bytes")

    def test_the_formula_never_changes(self):
        """Programs store fingerprints. The CRC-32C of these digits is 0xe3069283."""
        self.assertEqual(thole.fingerprint(thole.Record(5, 1, 0, 0, b"123456789")),
                         0xe306928300000009)
        self.assertEqual(thole.fingerprint(thole.Record(5, 1, 0, 0, b"")), 2**64 - 1)

    def test_seven_nodes_with_keys_groups_and_an_age_agree_on_each_group(self):
        made = self.cluster(7, groups=2, size="16MiB", storage="retention_age = 1h\n")
        made.format()
        made.start()
        made.wait_healthy()
        logs = [self.client(made, group=group) for group in range(2)]
        for log in logs:
            log.append_batch([b"first", b"second"])
        own, other = (self.fingerprints(log)[0] for log in reversed(logs))
        for node in range(8):
            more = {"node": node, "linearizable": True}
            self.assertEqual(self.resume(logs[1], 1, own, **more), [b"second"])
            self.assertEqual(self.resume(logs[1], 1, other, **more), errno.ESTALE)


class Commands(History):
    def printed(self, made):
        """The fingerprint that belongs to each value of --from."""
        lines = made.read("--fingerprints", "--linearizable")
        return [None, *(json.loads(line)["fingerprint"] for line in lines)]

    def read_after(self, made, offset, previous, *more, command="read"):
        return run(command, "-c", made.path, "--from", str(offset), "--previous", previous, *more)

    @harness.part("default")
    def test_read_and_tail_refuse_another_history(self):
        old = self.one_node()
        old.append([b"kept"])
        path = self.back_up(old)
        old.append([b"lost"])
        _, kept, lost = self.printed(old)
        self.assertEqual([int(kept, 16), int(lost, 16)], self.fingerprints(self.client(old)))
        self.assertNotIn(b"fingerprint", old.read("--json")[0])
        new = self.restore(renamed(self.cluster(1, raft=HASTY)), path)
        for records in [], [b"other", b"new"]:
            new.append(records)
            for done in (self.read_after(new, 2, lost), self.read_after(new, 2, lost, "--count=0"),
                         self.read_after(new, 2, lost, "-f", "-n1", command="tail")):
                self.assert_ran(done, 1, "another history")
                self.assertEqual(done.stdout, b"")
        for text in kept, kept.upper(), f"0x{kept}", f'"{kept}"\r\n':
            done = self.read_after(new, 1, text)
            self.assertEqual((done.returncode, done.stdout, done.stderr), (0, b"other\nnew\n", b""))
        for text in "", "null", kept[1:], kept + "0", f"{kept} x":
            self.assert_ran(self.read_after(new, 1, text), 2, "--previous")
        self.assert_ran(self.read_after(new, 0, kept), 2, "--from")
        self.assert_ran(run("tail", "-c", new.path, "--previous", kept), 2, "--from")

    @harness.part("ci")
    def test_only_an_archive_can_compare_a_trimmed_record(self):
        made = self.one_node(segment="256KiB")
        log = self.client(made)
        for number in range(12):
            log.append(b"%d %s" % (number, FILLER))
        saved, archive = self.printed(made), self.path("archive")
        self.assert_ran(run("archive", "write", "-c", made.path, archive), 0)
        start = log.trim(10)
        self.assert_ran(self.read_after(made, start, saved[start]), 0, "--previous", "trimmed")
        self.assert_ran(self.read_after(made, 1, saved[1]), 1, "trimmed")
        for offset in 1, start - 1, start, start + 1:
            done = self.read_after(made, offset, saved[offset], "--archive", archive,
                                   "--fingerprints")
            self.assertEqual((done.returncode, done.stderr), (0, b""))
            self.assertEqual([json.loads(line)["fingerprint"] for line in done.stdout.splitlines()],
                             saved[offset + 1:])
            done = self.read_after(made, offset, saved[offset + 1], "--archive", archive)
            self.assert_ran(done, 1, "another history")
            self.assertEqual(done.stdout, b"")
        other = renamed(self.cluster(1, raft=HASTY, segment="256KiB"))
        other.format()
        other.start()
        other.append([FILLER] * 12)
        start = self.client(other).trim(10)
        for offset in 1, start:
            self.assert_ran(self.read_after(other, offset, saved[offset], "--archive", archive), 1,
                            "another history")


if __name__ == "__main__":
    harness.main()
