"""A log without room: refused by the smallest one among the voters, and early enough that leaders
come and go, and that a retention makes room again."""
import json
import re
import tempfile

import harness
from harness import thole
from harness.records import Records, Stream

LINE = b"x" * 59990


class Full(Records):
    def append_until_refused(self, made, count):
        """How many of so many lines were appended before one was refused as full."""
        done = thole("append", "-c", made.path, input=b"\n".join([LINE] * count), text=False)
        if done.returncode != 0:
            self.assertEqual(done.returncode, 1, done.stderr)
            self.assertIn(b"full", done.stderr)
        return len(done.stdout.splitlines())

    def change(self, made, old, new):
        """Change the configuration; it counts for what is formatted or started from now on."""
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        self.assertIn(old, text)
        with open(made.path, "w", encoding="ascii") as file:
            file.write(text.replace(old, new))

    def check_equal(self, made, full=False):
        """All nodes hold the same, whole."""
        made.stop(full)
        for node in made.nodes:
            self.assert_exit(thole("log", "verify", node.data), 0)
        for other in made.nodes[1:]:
            self.assert_exit(thole("log", "diff", made[1].data, other.data), 0)

    def test_a_trim_by_command_makes_room_while_a_node_is_down(self):
        made = self.cluster(size="8MiB")
        made.format()
        made.start()
        away = made[made.wait_healthy()["leader"] % 3 + 1]
        away.kill()
        count = self.append_until_refused(made, 200)
        trim = ["trim", "-c", made.path]
        self.assert_exit(thole(*trim), 2, "--before OFFSET is required")
        self.assert_exit(thole(*trim, "--before", str(count + 1)), 1, f"ends at offset {count}")
        done = thole(*trim, "--before", str(count - 5), "--json")
        self.assert_exit(done, 0)
        start = json.loads(done.stdout)["log_start_offset"]
        self.assertIn(start, range(count // 2, count - 4))
        self.assertEqual(self.append_until_refused(made, 10), 10)
        away.start()
        made.wait_healthy()
        done = thole("read", "-c", made.path, "--linearizable", "--node", str(away.number))
        self.assertEqual(len(done.stdout.splitlines()), count + 10 - start)
        self.check_equal(made)

    @harness.part("faults")
    def test_a_trim_makes_room_when_elections_have_used_up_the_reserve(self):
        made = self.cluster(size="4MiB", segment="256KiB")
        made.format()
        made.start()
        made.wait_healthy()
        self.assert_exit(thole("append", "-c", made.path, "--session", "shop", input="a\n"), 0)
        count = 1 + self.append_until_refused(made, 200)
        self.assert_exit(thole("position", "-c", made.path, "billing", str(count - 5)), 0)
        transfers = 0
        while thole("leader", "transfer", "-c", made.path).returncode == 0:
            transfers += 1
            self.assertLess(transfers, 200)
        trim = ["trim", "-c", made.path, "--before"]
        self.assert_exit(thole(*trim, str(count)), 1, "`billing`")
        for node in made.nodes:
            node.kill()
        made.start()  # The next leader cannot commit. Its log says which sessions are committed.
        sessions = ["sessions", "-c", made.path]
        self.assertIn("shop", thole(*sessions).stdout)
        self.assert_exit(thole(*sessions, "--end", "shop"), 1, "full")
        self.assertEqual(self.append_until_refused(made, 1), 0)
        done = thole("read", "-c", made.path)
        self.assertEqual((done.returncode, len(done.stdout.splitlines())), (0, count))
        with tempfile.TemporaryDirectory() as folder:
            self.assert_exit(thole("backup", "-c", made.path, "--output", f"{folder}/all.bak"), 0)
            self.assert_exit(thole("archive", "write", "-c", made.path, f"{folder}/archive"), 0)
        self.assertEqual(int(thole("position", "-c", made.path, "archive").stdout), count)
        self.assert_exit(thole(*trim, str(count - 5)), 0)
        self.assert_exit(thole(*sessions, "--end", "shop"), 0)
        self.assertEqual(self.append_until_refused(made, 5), 5)
        self.check_equal(made)

    @harness.part("ci")
    def test_a_writer_learns_which_archiver_has_filled_the_log(self):
        made = self.cluster(size="4MiB", segment="256KiB", storage="retention = 512KiB\n")
        made.format()
        made.start()
        made.wait_healthy()
        position = ["position", "-c", made.path]
        self.assert_exit(thole(*position, "site b", "0"), 0)
        self.assert_exit(thole(*position, "hold:site b", str(2**63 - 1)), 0)
        append = ["append", "-c", made.path]
        lines = "\n".join([LINE.decode()] * 100)
        self.assert_exit(thole(*append, "--timeout", "2s", input=lines), 4, "--forget 'site b'")
        self.assert_exit(thole(*append, input="a\n", timeout=60), 1, "--forget 'site b'")
        self.assert_exit(thole("lock", "-c", made.path, "job", "--", "true"), 1, "`site b`")
        self.assert_exit(thole(*position, "--forget", "site b"), 0)
        self.assertEqual(self.append_until_refused(made, 100), 100)

    @harness.part("faults")
    def test_leaders_come_and_go_over_a_full_log_until_a_retention_makes_room(self):
        made = self.cluster(size="8MiB")
        made.format()
        made.start()
        made.wait_healthy()
        appended = self.append_until_refused(made, 200)
        self.assertGreater(appended, 30)
        self.assertLess(appended, 200)
        found = made.wait_full()
        self.assertEqual(found["exit"], 1)
        self.assertEqual([node["full"] for node in found["nodes"]],
                         [node["id"] == found["leader"] for node in found["nodes"]])
        done = thole("check", "-c", made.path)
        self.assert_exit(done, 1)
        self.assertIn("the log is full: appends are refused. `thole log resize`", done.stdout)
        for _ in range(5):
            leader = made.wait_full()["leader"]
            self.assert_exit(thole("leader", "transfer", "-c", made.path), 0)
            made.wait_other_leader(leader)
        for _ in range(3):
            leader = made.wait_full()["leader"]
            made[leader].kill()
            made.wait_other_leader(leader)
            made[leader].start()
        made.wait_full()
        self.assertEqual(self.append_until_refused(made, 3), 0)
        self.assertEqual(self.read(made, "--linearizable"), list(enumerate([LINE] * appended)))
        made.stop(full=True)
        self.change(made, "durability =", "retention = 2MiB\ndurability =")
        made.start()
        made.wait_status(lambda found: all(node["log_start_offset"] > 0 for node in found["nodes"]),
                         "the log is trimmed")
        self.assertEqual(self.append_until_refused(made, 200), 200)
        self.check_equal(made)

    def test_format_says_how_many_commits_fit_and_status_warns_before_they_are_there(self):
        made = self.cluster(1, size="4MiB", segment="256KiB")
        done = thole("format", "-c", made.path, "--node", "1")
        self.assert_exit(done, 0)
        room = int(re.search(r"room for (\d+) entries of 4 KiB", done.stderr).group(1))
        made.start()
        made.wait_healthy()

        def append_alone(count):
            """Each is a commit of its own. How many were accepted."""
            client = Stream(self, "append", "-c", made.path)
            for number in range(count):
                if not client.put(b"x"):
                    break
                made.wait(lambda number=number: len(client.lines) > number
                          or client.process.poll() is not None, "it is committed or refused")
            client.end()
            return len(client.lines)
        self.assertEqual(append_alone(room // 2), room // 2)
        self.assertEqual(made.status()["notes"], "")
        self.assertEqual(append_alone(room * 2 // 5), room * 2 // 5)
        found = made.status()
        self.assertTrue(found["healthy"])
        self.assertRegex(found["notes"], r"^the log of node 1 is (8|9)\d % full: set `retention`")
        done = thole("check", "-c", made.path)
        self.assert_exit(done, 0)
        self.assertIn("healthy", done.stdout)
        self.assertIn("% full", done.stdout)
        left = append_alone(room)
        # Beside the records stand the first configuration and a registration for each client.
        self.assertEqual(room // 2 + room * 2 // 5 + left, room + 1 - 4)
        made.wait_full()

    @harness.part("faults")
    def test_full_is_what_the_smallest_log_among_the_voters_is(self):
        made = self.cluster(size="16MiB")
        made[1].format()
        made[2].format()
        self.change(made, "size = 16MiB", "size = 8MiB")
        made[3].format()
        made.start()
        made.wait_healthy()
        appended = self.append_until_refused(made, 300)
        self.assertLess(appended * len(LINE), 8 << 20)
        found = made.wait_full()
        leader = found["leader"]
        self.assertIn("(node 3 has the least room)", found["notes"])
        self.assert_exit(thole("leader", "transfer", "-c", made.path), 0)
        made.wait_other_leader(leader)
        self.assertLess(self.append_until_refused(made, 10), 4)
        self.check_equal(made, full=True)
        self.change(made, "size = 8MiB", "size = 16MiB\nretention = 8MiB")
        self.assert_exit(thole("start", "-c", made.path, "--node", "3"), 2, "log resize")
        self.change(made, "retention = 8MiB", "retention = 3MiB")
        made.start()
        made.wait_status(lambda found: all(node["log_start_offset"] > 0 for node in found["nodes"]),
                         "the log is trimmed")
        self.assertEqual(self.append_until_refused(made, 300), 300)
        self.check_equal(made)


if __name__ == "__main__":
    harness.main()
