"""`thole append` through sessions: each line once, whatever is repeated, killed or fenced; and how
many names a cluster remembers."""
import concurrent.futures
import errno
import json
import os
import re

import harness
from harness import cluster, thole
from harness.library import thole as library
from harness.records import Records, Stream, run

UNNAMED_MIN = 256


class Sessions(Records):
    def test_the_same_numbers_again_print_the_same_offsets_and_append_nothing(self):
        made, _ = self.healthy()
        self.append(made, b"before\n")
        lines = [b"%d" % i for i in range(300)]
        stdin = b"\n".join([*lines, b""])
        numbered = ["--session", "orders", "--first", "1"]
        first = self.append(made, stdin, *numbered)
        self.assertEqual(first, b"".join(b"%d\n" % (i + 1) for i in range(300)))
        self.append(made, b"between\n")
        self.assertEqual(self.append(made, stdin, *numbered), first)
        self.assertEqual(self.append(made, b"299\n300\n", "--session", "orders", "--first", "300"),
                         b"300\n302\n")
        self.assertEqual(self.append(made, b"301\n", "--session", "orders"), b"303\n")
        expected = [b"before", *lines, b"between", b"300", b"301"]
        self.assertEqual(self.read(made), list(enumerate(expected)))

    @harness.part("commands")
    def test_offsets_that_the_session_no_longer_keeps_are_read_from_the_log(self):
        made, _ = self.healthy(count=1)
        lines = []
        for i in range(40):  # In runs of their own, so that a session forgets the oldest.
            lines += [b"%d.%d" % (i, j) for j in range(2)]
            self.append(made, b"\n".join(lines[-2:]), "--session", "s")
            self.append(made, b"between\n")
        offsets = [3 * (i // 2) + i % 2 for i in range(80)]
        numbered = ["--session", "s", "--first", "1"]
        again = self.append(made, b"\n".join([*lines, b""]), *numbered, "--json")
        self.assertEqual(again, b"".join(b'{"offset":%d}\n' % offset for offset in offsets))
        self.assertEqual(len(self.read(made)), 120)

    @harness.part("commands")
    def test_more_forgotten_offsets_than_are_under_way_at_once_are_read_from_the_log(self):
        made, _ = self.healthy(count=1)
        lines, offsets = b"", b""
        for i in range(30):
            more = b"".join(b"%d.%d\n" % (i, j) for j in range(1000))
            lines += more
            offsets += self.append(made, more, "--session", "s")
            self.append(made, b"between\n")
        again = self.append(made, lines + b"new\n", "--session", "s", "--first", "1")
        self.assertEqual(again, offsets + b"30030\n")

    def test_a_forgotten_number_that_was_refused_is_named_at_once(self):
        made, _ = self.healthy(count=1)
        self.append(made, b"0\n", "--session", "s")
        for _ in range(14):  # Runs of their own: the oldest are forgotten.
            done = run("append", "-c", made.path, "--session", "s", "--expect", "99", stdin=b"x\n")
            self.assertEqual(done.returncode, 1, done.stderr)
        done = run("append", "-c", made.path, "--session", "s", "--first", "2", stdin=b"x\n")
        self.assert_ran(done, 1, "line 1", "number 2", "refused", "--first 16")
        self.assertEqual(done.stdout, b"")
        self.assertEqual(len(self.read(made)), 1)

    @harness.part("commands")
    def test_a_forgotten_offset_that_was_trimmed_is_named(self):
        made, _ = self.healthy(count=1, storage="retention = 2MiB\n")
        for i in range(20):
            self.append(made, b"%d\n" % i, "--session", "s")
            self.append(made, b"between\n")
        self.append(made, b"\n".join([b"x" * 50000] * 200))
        numbered = ["append", "-c", made.path, "--session", "s", "--first"]
        done = run(*numbered, "2", stdin=b"1\n2\n")
        self.assert_ran(done, 1, "line 1", "number 2", "trimmed", "--first 21")
        self.assertEqual(done.stdout, b"")
        self.assert_ran(run(*numbered, "20", stdin=b"19\n20\n"), 1, "--first 21")
        self.assert_ran(run(*numbered, "21", stdin=b"20\n"), 0)

    def test_numbers_left_out_are_refused_with_the_one_expected(self):
        made, _ = self.healthy(count=1)
        self.append(made, b"a\nb\n", "--session", "s")
        done = run("append", "-c", made.path, "--session", "s", "--first", "4", stdin=b"d\n")
        self.assert_ran(done, 1, "expects 3 next", "line 1 and those after it are not in the log")
        done = run("append", "-c", made.path, "--session", "s", "--first", "10", stdin=b"j\n")
        self.assert_ran(done, 1, "numbers 3 to 9", "--first 3")
        self.assertEqual(self.read(made), [(0, b"a"), (1, b"b")])

    def test_a_second_writer_fences_the_first(self):
        made, _ = self.healthy(count=1)
        first = Stream(self, "append", "-c", made.path, "--session", "s")
        first.put(b"a")
        made.wait(lambda: len(first.lines) == 1, "the first writer's line is acknowledged")
        second = Stream(self, "append", "-c", made.path, "--session", "s")
        second.put(b"b")
        made.wait(lambda: len(second.lines) == 1, "the second writer's line is acknowledged")
        first.put(b"c")
        code, said = first.end()
        self.assertEqual(code, 1)
        for word in ("line 2", "another writer", "session s", "line 1 is in the log",
                     "--session s --first 1"):
            self.assertIn(word, said)
        second.put(b"d")
        self.assertEqual(second.end(), (0, ""))
        self.assertEqual(self.read(made), [(0, b"a"), (1, b"b"), (2, b"d")])


class Conditions(Records):
    def test_an_expected_offset_that_is_right_appends_and_a_wrong_one_does_not(self):
        made, _ = self.healthy(count=1)
        self.assertEqual(self.append(made, b"a\nb\n", "--expect", "0"), b"0\n1\n")
        for session in [], ["--session", "s"]:
            done = run("append", "-c", made.path, "--expect", "1", *session, stdin=b"c\nd\n")
            self.assert_ran(done, 1, "line 1 was refused", "expected offset 1", "ended at 2",
                            "line 1 and those after it are not in the log")
            self.assertEqual(done.stdout, b"")
        lines = [b"%d" % i for i in range(20000)]
        out = self.append(made, b"\n".join(lines), "--expect", "2", "--session", "s")
        self.assertEqual(out, b"".join(b"%d\n" % (i + 2) for i in range(20000)))
        self.assertEqual(self.read(made), list(enumerate([b"a", b"b", *lines])))

    def test_no_line_is_appended_behind_a_refused_one(self):
        # Enough lines for many requests, one of which would find its own offset at the tail.
        made, _ = self.healthy(count=1)
        self.append(made, b"\n".join([b"x"] * 1024))
        done = run("append", "-c", made.path, "--expect", "0", stdin=b"\n".join([b"y"] * 5000))
        self.assert_ran(done, 1, "line 1 was refused", "ended at 1024")
        self.assertEqual(len(self.read(made)), 1024)


class Kills(Records):
    @harness.part("faults")
    def test_a_leader_killed_twice_under_a_long_append_costs_no_line(self):
        made, found = self.healthy(size="32MiB", raft=cluster.HASTY)
        rng = harness.rng(self)
        lines = [b"%d " % i + b"x" * rng.randrange(200) for i in range(60000)]
        stream = Stream(self, "append", "-c", made.path, "--session", "long", "--first", "1")
        writer = stream.feed(lines)
        for part in 1, 2:
            stream.wait_lines(part * 15000)
            victim = found["leader"]
            made[victim].kill()
            found = made.wait_other_leader(victim)
            made[victim].start()
        writer.join()
        self.assertEqual(stream.end(), (0, ""))
        self.assertEqual([int(line) for line in stream.lines], list(range(len(lines))))
        self.assertEqual(self.read(made), list(enumerate(lines)))
        again = self.append(made, b"\n".join([*lines, b""]), "--session", "long", "--first", "1")
        self.assertEqual([int(line) for line in again.splitlines()], list(range(len(lines))))
        self.read_everywhere(made, lines)

    def test_an_append_killed_and_repeated_appends_each_line_once(self):
        made, _ = self.healthy()
        rng = harness.rng(self)
        lines = [b"%d" % i for i in range(10000)]
        numbered = ["append", "-c", made.path, "--session", "s", "--first", "1"]
        for _ in range(3):
            stream = Stream(self, *numbered)
            writer = stream.feed(lines)
            stream.wait_lines(rng.randrange(1, 4000))
            stream.process.kill()
            writer.join()
        done = run(*numbered, stdin=b"\n".join([*lines, b""]))
        self.assert_ran(done, 0)
        self.assertEqual(self.read(made), list(enumerate(lines)))

    def test_no_quorum_says_which_lines_are_in_doubt_and_the_repetition_settles_it(self):
        made, found = self.healthy()
        self.append(made, b"a\n", "--session", "s")
        stream = Stream(self, "append", "-c", made.path, "--session", "s", "--timeout", "5s")
        stream.put(b"b")
        made.wait(lambda: len(stream.lines) == 1, "the line is acknowledged")
        others = [node for node in made.nodes if node.number != found["leader"]]
        for node in others:
            node.kill()
        stream.put(b"c")
        code, said = stream.end()
        self.assertEqual(code, 4, said)
        for word in ("not answered within 5", "line 1 is in the log", "line 2 may be",
                     "--session s --first 2"):
            self.assertIn(word, said)
        for node in others:
            node.start()
        made.wait_healthy()
        self.assertEqual(self.append(made, b"b\nc\n", "--session", "s", "--first", "2"),
                         b"1\n2\n")
        self.assertEqual(self.read(made), [(0, b"a"), (1, b"b"), (2, b"c")])


class Names(Records):
    LINES = b"first\nsecond\nthird\n"
    NUMBERED = ["--session", "orders", "--first", "1"]

    def open_names(self, made, numbers):
        """Open sessions, each by a client of its own."""
        def open_name(number):
            with library.Client(made.path, session=f"name {number}", memory_bytes=2 << 20,
                                records_max=16) as client:  # Little memory is taken sooner.
                client.connect()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(open_name, numbers))

    def fill_names(self, made):
        """Open sessions until no further name is remembered; returns how many names there are."""
        told = self.sessions(made)
        self.open_names(made, range(1000, 1000 + told["names_max"] - told["names"]))
        return told["names_max"]

    def sessions(self, made, *more):
        """The object of `thole sessions --json`."""
        done = thole("sessions", "-c", made.path, "--json", *more)
        self.assert_exit(done, 0)
        return json.loads(done.stdout)

    def check(self, made):
        done = thole("check", "-c", made.path)
        self.assert_exit(done, 0)
        return done.stdout

    def wait_check(self, made, pattern):
        """A check leaves out the names if the leader is slow to count them."""
        made.wait(lambda: re.search(pattern, self.check(made)), f"check says `{pattern}`")

    def test_repeated_lines_keep_their_offsets_after_300_other_names(self):
        made, _ = self.healthy(count=1, size="16MiB")
        offsets = self.append(made, self.LINES, *self.NUMBERED)
        self.open_names(made, range(300))
        self.assertEqual(self.append(made, self.LINES, *self.NUMBERED), offsets)
        self.assertEqual(len(self.read(made)), 3)
        told = self.sessions(made)
        self.assertEqual((told["names"], told["names_max"]), (301, 10000))
        self.assertEqual({session["name"] for session in told["sessions"]},
                         {"orders", *(f"name {number}" for number in range(300))})
        orders = told["sessions"][0]
        self.assertEqual((orders["next"], orders["epoch"], orders["newest_offset"]), (4, 2, 2))
        self.assertNotIn("names", self.check(made))

    def test_lines_of_an_ended_session_are_appended_again(self):
        made, _ = self.healthy()
        self.append(made, self.LINES, *self.NUMBERED)
        self.append(made, b"other\n", "--session", "other")
        stream = Stream(self, "append", "-c", made.path, "--session", "orders")
        stream.put(b"fourth")
        made.wait(lambda: len(stream.lines) == 1, "the line is acknowledged")
        done = thole("sessions", "-c", made.path, "--end", "orders")
        self.assert_exit(done, 0)
        self.assertIn("ended session orders, whose next line had the number 5",
                      done.stdout)
        self.assert_exit(thole("sessions", "-c", made.path, "--end", "orders"), 1,
                         "there is no session orders")
        stream.put(b"fifth")
        code, said = stream.end()
        self.assertEqual(code, 1, said)
        self.assertIn("session orders does not exist any more", said)
        self.assertEqual(self.append(made, self.LINES, *self.NUMBERED), b"5\n6\n7\n")
        made.stop()
        made.start()
        made.wait_healthy()
        self.assertEqual(self.append(made, self.LINES, *self.NUMBERED), b"5\n6\n7\n")
        self.assertEqual([session["name"] for session in self.sessions(made)["sessions"]],
                         ["other", "orders"])

    @harness.part("commands")
    def test_a_further_name_is_refused_until_a_session_is_ended(self):
        made = self.cluster(size="3328KiB", segment="256KiB", storage="retention = 256KiB\n")
        made.format()
        made.start()
        made.wait_healthy()
        self.append(made, self.LINES, *self.NUMBERED)
        limit = self.fill_names(made)
        self.assertLess(limit, 2000, "a small log remembers fewer names")
        self.wait_check(made, rf"remembers {limit} of \d+ session names")
        done = run("append", "-c", made.path, "--session", "new", stdin=b"line\n")
        self.assert_ran(done, 1, "session new cannot be opened", "the most that it can",
                        "line 1 and those after it are not in the log", "thole sessions")
        with library.Client(made.path, session="new") as client:
            with self.assertRaises(library.TooManyNames) as caught:
                client.append(b"line")
            self.assertEqual(caught.exception.reason, "full")
            self.assertGreater(caught.exception.detail, 0)
        with library.Client(made.path, session="new") as client:
            with self.assertRaises(library.Error) as caught:
                client.connect()
            self.assertEqual(caught.exception.errno, errno.ESHUTDOWN)
            self.assertIn("thole sessions", str(caught.exception))
        self.append(made, b"without a name\n")
        self.append(made, b"fourth\n", "--session", "orders")
        self.assertIs(self.sessions(made, "--end", "name 1007")["ended"], True)
        command = ["append", "-c", made.path, "--session", "new"]
        made.wait(lambda: run(*command, stdin=b"line\n").returncode == 0, "the name is remembered")
        self.assertEqual(self.sessions(made)["names"], limit)


class Unnamed(Records):
    def connect(self, made):
        client = library.Client(made.path, memory_bytes=2 << 20, records_max=16)
        self.addCleanup(client.close)
        client.connect()
        return client

    def connect_many(self, made, count):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            return list(pool.map(self.connect, [made] * count))

    def use(self, clients):
        """Append a record through each client."""
        appends = [client.submit(b"x") for client in clients]
        while not all(append.done() for append in appends):
            for client in clients:
                client.poll(0)
        self.assertEqual({append.outcome for append in appends}, {"committed"})

    @harness.part("commands")
    def test_no_session_expires_for_more_clients_than_a_small_log_has_room_for(self):
        made, _ = self.healthy(count=1, size="32MiB")
        clients = self.connect_many(made, UNNAMED_MIN + 50)
        self.assertEqual([client.append(b"x") for client in clients], list(range(len(clients))))
        made.stop()
        self.assertEqual(json.loads(thole("log", "ls", made[1].data, "--json").stdout)["sessions"],
                         len(clients))

    @harness.part("commands")
    def test_a_client_that_closes_makes_room_at_once(self):
        made, _ = self.healthy(count=1, size="8MiB")
        clients = self.connect_many(made, UNNAMED_MIN - 1)
        for _ in range(2):  # The timeout is shorter than a session needs to become idle.
            self.use(clients)
            self.append(made, b"line\n", "--timeout", "5s")
        last = self.connect(made)
        self.use([last, *clients])
        child = os.fork()
        if child == 0:  # Its copy of the client has no session to give up.
            last.close()
            os._exit(0)
        os.waitpid(child, 0)
        done = run("append", "-c", made.path, "--timeout", "500ms", stdin=b"line\n")
        self.assert_ran(done, 4, "no session", "name the session")
        last.close()
        self.append(made, b"line\n", "--timeout", "5s")


if __name__ == "__main__":
    harness.main()
