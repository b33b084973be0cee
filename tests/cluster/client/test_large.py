"""Large records and batches in the commands, in Python, and in the tools for stopped nodes."""
import asyncio
import errno
import json
import os
import pathlib
import random

import harness
from harness.library import thole
from harness.options import SEED
from harness.records import Records, renamed, run

MIB = 2**20
RECORD_BYTES_MAX = 1572840
RANDOM = random.Random(SEED)


def text(size):
    return RANDOM.randbytes(size).hex()[:size].encode()


BATCHES = [[b"first"], [RANDOM.randbytes(RECORD_BYTES_MAX)], [b""] * 16384,
           [text(size) for size in (3, 60001, 0, 500000, 7)], [b"last"]]
RECORDS = sum(BATCHES, [])


def batches_of(made):
    with thole.Client(made.path) as log:
        return [[one.data for one in batch] for batch in log.read(linearizable=True).batches()]


class Large(Records):
    def filled(self):
        made, _ = self.healthy(count=1, size="16MiB", segment="256KiB")
        with thole.Client(made.path) as log:
            for batch in BATCHES:
                log.append_batch(batch)
        return made

    def command(self, *words, **more):
        done = harness.thole(*words, **more)
        self.assert_exit(done, 0)
        return done.stdout

    def test_a_read_may_begin_and_end_within_a_batch(self):
        made = self.filled()

        async def read(first):
            async with thole.AsyncClient(made.path) as log:
                return [record.data async for record in log.read(first, count=2)]

        for first in 0, 1, 9000, *range(len(RECORDS) - 7, len(RECORDS)):
            self.assertTrue(asyncio.run(read(first)) == RECORDS[first:first + 2], first)

    def test_json_lines_copy_them_to_another_cluster(self):
        copy, _ = self.healthy(count=1)
        copy.append(self.filled().read("--json"), "--from-json")
        self.assertTrue(batches_of(copy) == BATCHES)

    def test_a_command_under_a_lock_appends_a_large_line(self):
        made, _ = self.healthy(count=1)
        lines = [text(MIB), b"after"]
        pathlib.Path(self.path("lines")).write_bytes(b"\n".join(lines))
        self.command("lock", "-c", made.path, "--append", "job", "--", "cat", self.path("lines"))
        self.assertTrue(made.read(offsets=True) == list(enumerate(lines)))

    @harness.part("ci")
    def test_backups_and_a_recovery_keep_them(self):
        made = self.filled()
        self.command("backup", "-c", made.path, "--output", self.path("online"))
        made.stop()
        self.command("log", "backup", made[1].data, "--output", self.path("offline"))
        for command, source in [("restore", self.path("online")), ("recover", made[1].data),
                                ("restore", self.path("offline"))]:
            new = renamed(self.cluster(1))
            self.command(command, "-c", new.path, source, cwd=new.folder)
            new.start()
            self.assertTrue(batches_of(new) == BATCHES, source)
            new.stop()

    def test_a_stopped_log_is_shown_resized_and_then_trimmed(self):
        made = self.filled()
        made.stop()
        self.command("log", "verify", made[1].data)
        self.assertIn("none needed", self.command("log", "ls", made[1].data))
        lines = self.command("log", "dump", made[1].data, "--json").splitlines()
        dumped = [record for line in lines for record in json.loads(line).get("records") or []
                  if record["offset"] is not None]
        self.assertEqual([record["offset"] for record in dumped], list(range(len(RECORDS))))
        self.assertTrue([record["data"].encode() for record in dumped[2:]] == RECORDS[2:])
        file = pathlib.Path(made.path)
        file.write_text(file.read_text("ascii").replace("16MiB", "32MiB"), "ascii")
        self.command("log", "resize", "-c", made.path, "--node", "1")
        made.start()
        self.assertTrue(batches_of(made) == BATCHES)
        self.command("trim", "-c", made.path, "--before", "10000")
        self.assertTrue(batches_of(made) == BATCHES[2:])

    def test_each_refusal_names_its_remedy_and_appends_nothing(self):
        made, _ = self.healthy(count=1, size="4MiB", segment="256KiB",
                               storage="retention = 512KiB\n")
        for size, remedy in (RECORD_BYTES_MAX, "`size`"), (RECORD_BYTES_MAX + 1, "Divide"):
            self.assert_ran(run("append", "-c", made.path, stdin=text(size)), 1, "line 1", remedy)
            with thole.Client(made.path) as log, self.assertRaisesRegex(thole.Error, remedy):
                log.append(text(size))
            self.assert_ran(run("lock", "-c", made.path, "--append", str(size), "--", "printf",
                                f"%{size}s"), 1, remedy)
            self.assertEqual(made.read("--linearizable", offsets=True), [])
        with thole.Client(made.path, memory_bytes=3 * MIB) as log:
            with self.assertRaisesRegex(thole.Error, "memory_bytes") as caught:
                log.append(text(RECORD_BYTES_MAX))
            self.assertEqual((caught.exception.errno, log.append(b"small")), (errno.EMSGSIZE, 0))

    def test_the_benchmark_verifies_them_in_its_own_cluster_and_in_a_running_one(self):
        made, _ = self.healthy(size="32MiB", storage="retention = 16MiB\n")
        for where in ["--log-size", "64MiB"], ["-c", os.path.abspath(made.path)]:
            done = harness.thole("bench", "run", "--size", "1MiB", "--rate", "10", "--readers", "1",
                                 "--duration", "1s", "--warmup", "0s", "--json", *where,
                                 cwd=self.folder)
            verify = self.object_of(done)["verify"]
            self.assertGreater(verify["acked"], 0)
            for fault in "lost", "damaged", "duplicated", "out_of_order", "unread":
                self.assertEqual(verify[fault], 0, fault)


if __name__ == "__main__":
    harness.main()
