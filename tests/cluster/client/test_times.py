"""The times of records through the commands and the library, with real nodes."""
import asyncio
import datetime
import json
import os
import pathlib
import pickle
import subprocess
import time

import harness
from harness.archive import backup_bytes
from harness.cluster import HASTY
from harness.library import thole
from harness.records import Records, Stream, renamed, run

HOUR_NS = 3600 * 10**9
CLOCK_AHEAD = b"""
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time)
{
    int result = (int)syscall(SYS_clock_gettime, clock, time);
    time->tv_sec += clock == CLOCK_REALTIME ? 3600 : 0;
    return result;
}
"""


def offsets(records):
    return [record.offset for record in records]


class Timed(Records):
    def printed(self, made, *words):
        done = run(*words, "-c", made.path, "--json", "--linearizable")
        self.assert_ran(done, 0)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def times(self, made):
        return [record.get("time_ns") for record in self.printed(made, "read")]

    def warns(self, made, words):
        done = run("check", "-c", made.path)
        return done.returncode == 0 and words in done.stdout + done.stderr


class Periods(Timed):
    def setUp(self):
        super().setUp()
        self.made, _ = self.healthy(count=1, raft=HASTY)
        self.log = self.enterContext(thole.Client(self.made.path))
        self.began_ns = time.time_ns()
        for number in range(20):
            self.log.append(b"x" * 300 * number)  # Most of them arrive in parts.

    def test_read_and_tail_print_the_records_of_a_period(self):
        at = [record["time"] for record in self.printed(self.made, "read")]
        for words, expected in [
                (["read", "--since", at[3], "--until", at[7]], range(3, 7)),
                (["read", "--since", at[3], "--count", "2"], [3, 4]),
                (["read", "--since", at[3], "--from", "18"], [18, 19]),
                (["read", "--since", at[3], "--count", "0"], []),
                (["read", "--since", "1 hour ago"], range(20)),
                (["read", "--until", "yesterday"], []),
                (["read", "--since", "+1h"], []),
                (["tail", "--since", at[3]], range(3, 20)),
                (["tail", "--since", at[18], "-n", "5"], [18, 19]),
                (["tail", "--until", at[15]], range(5, 15)),
                (["tail", "-f", "-n", "2", "--until", at[15]], [13, 14]),
                (["tail", "-f", "-n", "1", "--until", "now"], [19])]:
            self.assertEqual([record["offset"] for record in self.printed(self.made, *words)],
                             list(expected), words)
        self.assert_ran(run("read", "-c", self.made.path, "--since", "1h", "--until", "2h"), 2,
                        "--since", "--until")
        self.assert_ran(run("read", "-c", self.made.path, "--since", "+1h"), 0, "future")
        self.assert_ran(run("read", "-c", self.made.path, "--since", "2026-12-28", "--until",
                            "2026-12-28"), 0, "the same time")
        stream = Stream(self, "tail", "-c", self.made.path, "-f", "--since", at[19])
        stream.wait_lines(1)
        self.log.append(b"new")
        stream.wait_lines(2)
        self.assertEqual(stream.lines[1], b"new")

    def test_python_has_times_and_finds_offsets(self):
        log = self.log
        records = list(log.read())
        at = [record.time_ns for record in records]
        self.assertEqual(at, self.times(self.made))
        self.assertEqual([self.began_ns, *at], sorted({self.began_ns, *at}))
        self.assertLess(at[-1], time.time_ns())
        self.assertEqual(len(records[0]), 5)
        self.assertEqual(pickle.loads(pickle.dumps(records[4])).time_ns, at[4])
        local = records[4].time.astimezone().replace(tzinfo=None)
        for when, offset in [(at[4], 4), (at[4] + 1, 5), (records[4].time, 4), (local, 4), (0, 0),
                             (datetime.timedelta(hours=1), 0), (datetime.date.max, 20)]:
            self.assertEqual(log.offset_at(when), offset, when)
        self.assertRaises(TypeError, log.offset_at, time.time())
        self.assertRaises(ValueError, log.read, since=int(time.time()))
        self.assertEqual(offsets(log.read(since=at[3], until=at[6])), [3, 4, 5])
        self.assertEqual(offsets(log.tail(2, until=at[6])), [4, 5])
        self.assertEqual(offsets(log.tail(since=at[1], until=at[15])), list(range(1, 15)))
        self.assertEqual(offsets(log.tail(until=at[15])), list(range(5, 15)))
        self.assertRaises(ValueError, log.read, since=at[6], until=at[3])
        for seconds in (600, -5):
            self.assertRaises(ValueError, log.read, since=seconds)

    def test_a_read_that_follows_meets_its_period_later(self):
        async def collect(records):
            return [record.offset async for record in records]

        async def main():
            async with thole.AsyncClient(self.made.path) as log:
                soon = time.time_ns() + 300_000_000
                reads = asyncio.gather(collect(log.read(follow=True, until=soon)),
                                       collect(log.read(count=2, follow=True, since=soon)))
                while not reads.done():
                    await log.append(b"more")
                    await asyncio.wait([reads], timeout=0.02)
                first = await log.offset_at(soon)
                self.assertEqual(reads.result(), [list(range(first)), [first, first + 1]])

        asyncio.run(main())


class Outages(Timed):
    @harness.part("faults")
    def test_tail_waits_for_a_record_of_its_period_that_is_committed_late(self):
        made, _ = self.healthy(count=2, raft="election = 2s-3s\n")
        leader = made.wait_healthy()["leader"]
        with thole.Client(made.path) as log:
            def durable_index():
                return log.status(0.2).nodes[leader - 1].durable_index

            log.append(b"early")
            made[3 - leader].pause()
            late = log.submit(b"late")
            log.poll(0.1)
            commit_index = log.status().nodes[leader - 1].commit_index
            made.wait(lambda: durable_index() > commit_index, "the leader has the record")
            stream = Stream(self, "tail", "-c", made.path, "-f", "--node", str(leader),
                            "--stale", "--until", "now")
            self.assertRaises(subprocess.TimeoutExpired, stream.process.wait, 3)
            made[3 - leader].resume()
            late.result()
        self.assertEqual(stream.end()[0], 0)
        self.assertEqual(stream.lines, [b"early", b"late"])


class Backups(Timed):
    def restore(self, path, new_id):
        made = renamed(self.cluster(1, raft=HASTY), new=new_id)
        self.assert_ran(run("restore", "-c", made.path, path), 0)
        made.start()
        made.wait_healthy()
        return made

    def copy(self, made, new_id):
        """A cluster that is restored from its backup."""
        online, offline = (pathlib.Path(made.folder, name) for name in ["online", "offline"])
        self.assert_ran(run("backup", "-c", made.path, "--without-state", "-o", str(online)), 0)
        made[1].stop()
        self.assert_ran(run("log", "backup", made[1].data, "--without-state", "-o", offline), 0)
        self.assertEqual(online.read_bytes(), offline.read_bytes())
        return self.restore(online, new_id)

    def test_records_without_a_time_count_as_the_oldest_also_after_a_backup(self):
        untimed = pathlib.Path(self.path("untimed.bak"))
        untimed.write_bytes(backup_bytes(0, [(0, b"old"), (0, b"old")], version=1))
        made = self.restore(untimed, "b1")
        self.assertEqual(made.read("--since", "@0", offsets=True), [])
        self.assert_ran(run("read", "-c", made.path, "--since", "1h"), 0, "offset 2 have no time")
        for _ in range(2):
            made.append(b"new\n")
        times = self.times(made)
        self.assertEqual([one is None for one in times], [True, True, False, False])
        made = self.copy(made, "b2")
        self.assertEqual(self.times(made), times)
        self.assertEqual(made.read("--since", "1h", offsets=True), [(2, b"new"), (3, b"new")])
        self.assertEqual(made.read("--until", "1h", offsets=True), [(0, b"old"), (1, b"old")])
        self.assert_ran(run("read", "-c", made.path, "--until", "1h"), 0, "offset 2 have no time")
        self.assertNotIn(b"no time", run("read", "-c", made.path, "--since", "2100-01-01").stderr)
        with thole.Client(made.path) as log, self.assertWarns(thole.Unnoticed):
            self.assertEqual(log.offset_at("1h"), 2)

    @harness.part("commands")
    def test_a_cluster_that_begins_without_a_node_has_times(self):
        made = self.cluster(raft=HASTY)
        made.format()
        made[1].start()
        made[2].start()
        made.append(b"early\n")
        made[3].start()
        made.wait_healthy()
        self.assertEqual(made.read("--since", "1h", "--node", "3", offsets=True), [(0, b"early")])

    def test_a_restore_warns_about_records_that_are_older_than_the_age(self):
        made, _ = self.healthy(count=1, raft=HASTY)
        made.append(b"record\n")
        backup = os.path.join(made.folder, "backup")
        self.assert_ran(run("backup", "-c", made.path, "--output", backup), 0)
        time.sleep(1)
        for age, warns in [("1s", True), ("1d", False)]:
            new = renamed(self.cluster(1, storage=f"retention_age = {age}\n"), new="b1")
            done = run("restore", "-c", new.path, backup)
            self.assertEqual((done.returncode, b"retention_age" in done.stderr), (0, warns))


class Clocks(Timed):
    def test_an_age_trims_an_idle_log(self):
        made, _ = self.healthy(count=1, raft=HASTY, storage="retention_age = 1 second\n")
        made.append((b"x" * 50000 + b"\n") * 30)
        with thole.Client(made.path) as log:
            made.wait(lambda: log.offset_at(0, accept_trimmed=True) > 0, "a segment expires")

    def test_append_and_check_name_the_age_of_a_full_log(self):
        made, _ = self.healthy(count=1, raft=HASTY, size="8MiB", storage="retention_age = 1d\n")
        done = harness.thole("append", "-c", made.path, input=("x" * 50000 + "\n") * 200)
        self.assert_exit(done, 1, "full", "wait until records reach `retention_age`")
        self.assertIn(b"refused until records reach `retention_age`",
                      run("check", "-c", made.path).stdout)

    def test_check_warns_about_a_wrong_clock_and_about_times_that_stand_still(self):
        made = self.cluster(raft=HASTY)
        made.format()
        shim = os.path.join(made.folder, "ahead.so")
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", shim, "-xc", "-"], input=CLOCK_AHEAD,
                       check=True)
        options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        ahead = dict(os.environ, LD_PRELOAD=shim, ASAN_OPTIONS=options)
        for wrong, warning in [([1], b"time on node 1"), ([1, 2], b"time on node 3"),
                               ([], b"stand still")]:
            for node in made.nodes:
                node.start(env=ahead if node.number in wrong else None)
            made.wait(lambda words=warning: self.warns(made, words), f"check says {warning}")
            made.append(b"record\n")
            is_ahead = self.times(made)[-1] > time.time_ns() + HOUR_NS // 2
            self.assertEqual(is_ahead, wrong != [1])
            for node in made.nodes:
                node.kill()


if __name__ == "__main__":
    harness.main()
