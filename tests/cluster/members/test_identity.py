"""Which log is served: a new log is not taken for an empty one, nor another log for the one that a
client knew; a restart, a new leader, a new disk and a trimmed log are no other log."""
import errno
import json
import os
import shutil
import signal
import time

import harness
from harness import cluster, thole
from harness.library import thole as library
from harness.records import NEW_ID, Records, Stream, renamed, run


def lines(first, end):
    return b"\n".join(b"%d" % number for number in range(first, end))


class Logs(Records):
    def format_anew(self, made, *numbers):
        """Stop all, give these nodes (or all) a new log, and start all again."""
        for node in made.nodes:
            if node.process is not None:
                node.stop()
        for node in made.nodes:
            if not numbers or node.number in numbers:
                shutil.rmtree(node.data)
                node.format()
        made.start()

    def follow(self, made, *more):
        """`tail -f`, once it has printed the last record."""
        stream = Stream(self, "tail", "-c", made.path, "-f", *more)
        made.wait(lambda: stream.lines, "tail prints")
        return stream


class LostMajority(Logs):
    """Two of three logs are new, and the third one has records."""

    def setUp(self):
        self.made, _ = self.healthy()
        self.made.append(lines(0, 100))
        self.path = os.path.join(self.made.folder, "log.bak")
        self.backup("--output", self.path)
        self.made.append(lines(100, 200))
        for node in self.made.nodes:  # At once: what was committed last is known to nobody.
            node.kill()
        for node in self.made.nodes[1:]:
            shutil.rmtree(node.data)
            node.format()

    def backup(self, *more, code=0):
        done = thole("backup", "-c", self.made.path, *more)
        self.assert_exit(done, code)
        return done

    def test_no_command_serves_an_empty_log(self):
        for node in self.made.nodes[1:]:  # Those two would have a leader of their own.
            node.start()
        self.made.wait_status(lambda found: "leader" in [node["role"] for node in found["nodes"]],
                              "one of them has won an election")
        with open(self.path, "rb") as file:
            before = file.read()
        reads = [["read"], ["read", "--stale"], ["read", "--stale", "--node", "2"],
                 ["tail", "-n", "5"]]
        backup = ["backup", "--output", self.path]

        def ask(arguments):
            return run(*arguments, "-c", self.made.path)
        for done in [*harness.together(ask, [*reads, backup]), ask([*backup, "--node", "3"])]:
            self.assert_ran(done, 4)
            self.assertEqual(done.stdout, b"")
        with open(self.path, "rb") as file:
            self.assertEqual(file.read(), before)
        self.assertFalse(os.path.exists(f"{self.path}.part"))

    def test_check_names_the_new_logs_and_how_to_save_the_old_one(self):
        self.made.start()

        def check():
            done = thole("check", "-c", self.made.path)
            return done if "nodes 2, 3 are new" in done.stdout else None
        found = self.made.wait(check, "check names the new logs")
        self.assertEqual(found.returncode, 1)
        self.assertRegex(found.stdout, "the logs of nodes 2, 3 are new.* node 1 served before"
                                       ".* mounts.* `thole recover`")

    def test_a_backup_of_the_survivor_reports_what_it_leaves_out_and_how_to_get_it(self):
        self.made.start()
        done = self.backup("--stale", "--node", "1", "--output", self.path, "--json")
        told = json.loads(done.stdout)
        log = json.loads(thole("status", "-c", self.made.path, "--json").stdout)["nodes"][0]
        left_out = log["durable_index"] - log["commit_index"]
        self.assertEqual(told["entries_left_out"], left_out)
        self.assertEqual("not known to be committed" in done.stderr, left_out > 0)
        self.assertEqual("thole log backup" in done.stderr, left_out > 0)
        command = ["log", "backup", self.made[1].data, "--output", self.path, "--json"]
        self.assert_exit(thole(*command), 3, "thole read")  # The node has it open.
        self.made[1].stop()
        done = thole(*command)
        self.assert_exit(done, 0)
        told_all = json.loads(done.stdout)
        self.assertEqual(told_all["records"], 200)
        self.assertEqual(told_all["records_uncommitted"], 200 - told["end_offset"])
        new = renamed(self.cluster())
        self.assert_exit(thole("restore", "-c", new.path, self.path), 0)
        new.start()
        new.wait_healthy()
        self.assertEqual(new.read(offsets=True), list(enumerate(lines(0, 200).split())))


class Replaced(Logs):
    """What `thole backup` does with a file that is there."""

    def test_a_backup_that_reaches_further_stays_unless_told_otherwise(self):
        made, _ = self.healthy(count=1)
        made.append(lines(0, 20))
        path = os.path.join(made.folder, "log.bak")
        command = ["backup", "-c", made.path, "--output", path]
        self.assert_exit(thole(*command), 0)
        self.assert_exit(thole(*command), 0)
        with open(path, "rb") as file:
            before = file.read()
        self.format_anew(made)
        made.wait_healthy()
        made.append(lines(0, 19))
        self.assert_exit(thole(*command), 3, "before offset 20", "ends at 19", "--replace")
        with open(path, "rb") as file:
            self.assertEqual(file.read(), before)
        self.assert_exit(thole(*command, "--replace"), 0)
        made.append(lines(19, 25))
        self.assert_exit(thole(*command), 0)

    def test_a_backup_of_another_cluster_stays_unless_told_otherwise(self):
        made, _ = self.healthy(count=1)
        path = os.path.join(made.folder, "log.bak")
        self.assert_exit(thole("backup", "-c", made.path, "--output", path), 0)
        other = renamed(self.cluster(1))
        other.format()
        other.start()
        other.wait_healthy()
        other.append(lines(0, 5))
        command = ["backup", "-c", other.path, "--output", path]
        self.assert_exit(thole(*command), 3, cluster.CLUSTER_ID, "--replace")
        self.assert_exit(thole(*command, "--replace"), 0)

    def test_other_files_stay_and_a_link_leads_to_its_target(self):
        made, _ = self.healthy(count=1)
        path, link = (os.path.join(made.folder, name) for name in ("log.bak", "link.bak"))
        command = ["backup", "-c", made.path, "--output"]
        self.assert_exit(thole(*command, made.path), 3, "configuration", "--replace")
        self.assert_exit(thole(*command, made.keys_path, "--replace"), 2, "is a key file")
        self.assert_exit(thole(*command, path), 0)
        empty_bytes = os.path.getsize(path)
        os.symlink(path, link)
        made.append(lines(0, 5))
        self.assert_exit(thole(*command, link), 0)
        self.assertTrue(os.path.islink(link))
        self.assertGreater(os.path.getsize(path), empty_bytes)
        with open(path, "r+b") as file:
            file.seek(8)  # Behind the magic.
            file.write(b"\xff")
        self.assert_exit(thole(*command, path), 3, "cannot read", "--replace")
        self.assert_exit(thole(*command, path, "--replace"), 0)


class Commands(Logs):
    def test_tail_ends_when_the_cluster_was_formatted_anew(self):
        made, _ = self.healthy()
        made.append(lines(0, 10))
        streams = [self.follow(made), self.follow(made, "--node", "2")]
        self.format_anew(made)
        made.wait_healthy()
        made.append(lines(0, 20))
        for stream in streams:
            code, said = stream.end()
            self.assertEqual(code, 1, said)
            self.assertIn("this is another log", said)
            self.assertEqual(stream.lines, lines(0, 10).split())

    def test_tail_ends_when_its_file_names_another_cluster(self):
        made, _ = self.healthy()
        made.append(lines(0, 10))
        stream = self.follow(made)
        renamed(made)
        self.format_anew(made)
        made.wait_healthy()
        made.append(lines(0, 20))
        code, said = stream.end()
        self.assertEqual(code, 1, said)
        self.assertIn("this is another log", said)
        self.assertEqual(stream.lines, lines(0, 10).split())
        self.assertNotIn(NEW_ID, said)

    def test_append_ends_when_its_session_was_opened_in_the_log_before(self):
        made, _ = self.healthy()
        stream = Stream(self, "append", "-c", made.path, "--session", "orders")
        stream.put(b"old")
        made.wait(lambda: stream.lines, "the line is acknowledged")
        self.format_anew(made)
        made.wait_healthy()
        made.append(b"new\n", "--session", "orders")
        stream.put(b"late")
        code, said = stream.end()
        self.assertEqual(code, 1, said)
        self.assertIn("this is another log", said)
        self.assertEqual(made.read(offsets=True), [(0, b"new")])

    def test_append_that_notices_the_other_log_without_a_line_refuses_the_next_one(self):
        made, _ = self.healthy()
        streams = [Stream(self, "append", "-c", made.path, "--session", name) for name in "ab"]
        for stream in streams:
            stream.put(b"old")
            made.wait(lambda s=stream: s.lines, "the line is acknowledged")
            # Pause it, so that it does not back off while the nodes are down.
            stream.process.send_signal(signal.SIGSTOP)
        self.format_anew(made)
        made.wait_healthy()
        for stream in streams:
            stream.process.send_signal(signal.SIGCONT)
        time.sleep(2)  # An idle command asks for the members once a second.
        streams[0].put(b"late")
        code, said = streams[0].end()
        self.assertEqual(code, 1, said)
        self.assertIn("line 2 was refused: this is another log", said)
        self.assertIn("line 1 is in the old log, line 2 and those after it are not", said)
        self.assertEqual(streams[1].end(), (0, ""))
        self.assertEqual(made.read(offsets=True), [])

    def test_lock_fails_when_its_release_finds_another_log(self):
        made, _ = self.healthy()
        stream = Stream(self, "lock", "-c", made.path, "--lease", "600s", "job", "--",
                        "sh", "-c", "echo mine; cat")
        made.wait(lambda: stream.lines, "the command runs")
        self.format_anew(made)
        made.wait_healthy()
        code, said = stream.end()
        self.assertEqual(code, 1, said)
        self.assertIn("lock `job` is lost", said)

    def test_an_offset_beyond_the_end_names_the_end(self):
        made, _ = self.healthy(count=1)
        made.append(lines(0, 10))
        made.read("--from", 10)
        for command in ["read"], ["read", "--node", "1"], ["tail"], ["read", "--linearizable"]:
            done = run(*command, "-c", made.path, "--from", "11")
            self.assert_ran(done, 1, "the log ends at offset 10")
            self.assertEqual(done.stdout, b"")
        stream = Stream(self, "tail", "-c", made.path, "-f", "--from", "12")
        self.assertIn(b"the log ends at offset 10", stream.process.stderr.readline())
        made.append(lines(10, 14))
        made.wait(lambda: len(stream.lines) == 2, "tail waits for its record")
        self.assertEqual(stream.lines, [b"12", b"13"])


class SameLog(Logs):
    @harness.part("faults")
    def test_restarts_a_new_disk_and_a_trimmed_log_are_no_other_log(self):
        made = self.cluster(storage="retention = 2MiB\n")
        made.format()
        made.start()
        made.wait_healthy()
        made.append(lines(0, 10))
        stream = self.follow(made, "--from", "0")
        client = library.Client(made.path, session="orders")
        self.addCleanup(client.close)
        client.append(b"10")
        end = 11
        records = client.read(0)
        self.assertEqual([next(records).data for _ in range(3)], [b"0", b"1", b"2"])
        records.close()
        for number in 1, 2, 3, None:  # The last one gets a new disk.
            node = made[number or made.status()["leader"]]
            node.stop()
            if number is None:
                shutil.rmtree(node.data)
                node.format()
            node.start()
            made.wait_status(lambda found: found["available"], "a leader takes appends")
            made.append(b"x" * 50000)
            self.assertEqual(client.append(b"%d" % end), end + 1)
            end += 2
        trimmed = False
        while not trimmed and end < 500:
            made.append(b"\n".join([b"x" * 50000] * 10))
            end += 10
            made.wait(lambda: len(stream.lines) == end, "tail has it all, before it is trimmed")
            trimmed = any(node["log_start_offset"] > 20 for node in made.status()["nodes"])
        self.assertTrue(trimmed)
        self.assertEqual(client.append(b"last"), end)
        self.assertEqual([record.offset for record in client.read(end)], [end])
        made.wait(lambda: len(stream.lines) == end + 1, "tail has it all")
        self.assertIsNone(stream.process.poll())


class Library(Logs):
    def client(self, made, **options):
        client = library.Client(made.path, **options)
        self.addCleanup(client.close)
        return client

    def assert_error(self, number, text, call):
        with self.assertRaises(library.Error) as caught:
            call()
        self.assertEqual(caught.exception.errno, number, caught.exception)
        self.assertIn(text, str(caught.exception))

    def test_an_offset_of_the_log_before_is_refused_and_the_start_is_read(self):
        made, _ = self.healthy()
        made.append(lines(0, 10))
        log = self.client(made)
        follower = self.client(made).read(0, follow=True)
        self.assertEqual([next(follower).offset for _ in range(10)], list(range(10)))
        self.assertEqual(len(list(log.read())), 10)
        self.format_anew(made)
        made.wait_healthy()
        made.append(lines(0, 20))
        for _ in range(2):
            self.assert_error(errno.ESTALE, "this is another log", lambda: list(log.read(10)))
        self.assert_error(errno.ESTALE, "this is another log", lambda: next(follower))
        self.assertEqual(len(list(log.read())), 20)
        self.assertEqual(len(list(log.read(10))), 10)

    def test_an_offset_beyond_the_end_names_the_end(self):
        made, _ = self.healthy()
        made.append(lines(0, 10))
        log = self.client(made)
        self.assertEqual(list(log.read(10)), [])
        self.assert_error(errno.ERANGE, "the log ends at offset 10", lambda: list(log.read(11)))

    def test_a_named_session_of_the_log_before_appends_nothing_to_the_new_one(self):
        made, _ = self.healthy()
        log = self.client(made, session="orders")
        for number in range(5):
            log.append(b"%d" % number)
        self.format_anew(made)
        made.wait_healthy()
        other = self.client(made, session="orders")  # It has the same number in the new log.
        other.append(b"other")
        with self.assertRaises(library.NotCommitted) as caught:
            log.append(b"5")
        self.assertEqual(caught.exception.reason, "expired")
        self.assert_error(errno.ESHUTDOWN, "this is another log", lambda: log.submit(b"6"))
        self.assertEqual([record.data for record in other.read()], [b"other"])
        log.reopen()
        self.assertEqual(log.append(b"5"), 1)

    def test_a_holder_of_the_old_log_does_not_free_a_lock_of_the_new_one(self):
        made, _ = self.healthy()
        old = self.client(made)
        token = old.lock("job", lease=600).token
        self.format_anew(made)
        made.wait_healthy()
        holder = self.client(made)
        self.assertEqual(holder.lock("job", lease=600).token, token)
        self.assert_error(errno.ENOLCK, "is lost", old.unlock)
        self.assertEqual(holder.append(b"still held"), 0)
        holder.unlock()
        self.assertEqual(old.lock("job").token, token + 2)

    def test_a_contender_keeps_a_lock_that_it_acquires_before_it_notices_the_new_log(self):
        made = self.cluster(1)  # So the contender's first request reaches the new leader.
        made.format()
        made.start()
        client = self.client(made)

        def contend(wait_ms):
            return client._connection.call(library._native.library.thole_lock, b"job",
                                           3600 * 10**9, wait_ms)

        def step_until_the_lease_has_a_session():
            contend(0)  # It reads one reply and sends one request.
            return "lease:job" in thole("sessions", "-c", made.path).stdout

        made.wait(step_until_the_lease_has_a_session, "the contender creates the lease")
        contend(0)  # It asks whether the lock is free, and reads the reply only after the format.
        self.format_anew(made)
        made.wait_healthy()
        self.assertEqual(contend(60000), 0)

    def test_a_contender_of_the_old_log_waits_a_whole_lease_in_the_new_one(self):
        lease = 4
        made, _ = self.healthy()
        self.client(made).lock("job", lease=lease)
        contender = Stream(self, "lock", "-c", made.path, "--lease", f"{lease}s", "job", "--",
                           "echo", "mine")
        time.sleep(1)  # It has seen the epochs, which the new log will have too.
        contender.process.send_signal(signal.SIGSTOP)
        self.format_anew(made)
        made.wait_healthy()
        began = time.monotonic()
        self.client(made).lock("job", lease=lease)
        contender.process.send_signal(signal.SIGCONT)
        made.wait(lambda: contender.lines, "the contender breaks the lock")
        self.assertGreater(time.monotonic() - began, lease)
        self.assertEqual(contender.end(), (0, ""))


if __name__ == "__main__":
    harness.main()
