"""`thole sessions`, the warnings of `thole check` about session names, and commands that meet old
versions and low feature levels. The nodes are mocks, which this file defines.

They speak docs/reference/wire.md. What real nodes answer is tested in
tests/cluster/client/test_sessions.py.
"""
import json
import socket
import struct
import threading
import time

import harness
from harness import crc32c, thole
from harness.commands import CommandCase

CLUSTER = 0x9f3c0a4e5b6d7788
HEADER = struct.Struct("<IHBBBBHIIIQQQQQQ16x")
OPEN_REPLY, SESSIONS, SESSIONS_REPLY, END = 39, 46, 47, 48
STATUS, STATUS_REPLY, STATS, STATS_REPLY = 36, 37, 42, 43
MEMBERS, MEMBERS_REPLY, POSITION, POSITION_REPLY = 51, 52, 55, 56
TRIM, TRIM_REPLY = 49, 50
TRIM_OLD_LEVEL, POSITION_OLD_LEVEL = 4, 6
BOOTSTRAPPED, COMMITTED = 1, 2  # Flags of a MEMBERS_REPLY.
OK, BUSY, FULL, NOT_LEADER, FENCED = 0, 1, 2, 3, 7
FACT, COUNTER = 0, 1  # Kinds of items.
LEADS = 2  # A role.
LEVEL = 6
STORE_BASE = 100  # Node N has the store id STORE_BASE + N.
PAGE = 19  # Sessions in one reply.
SO_TIMESTAMP = 29
TIMEVAL = struct.Struct("@ll")
LATE_S = 0.08  # `thole check` waits 100 ms for the names, and does without them after that.


def packed_item(name, value):
    kind = COUNTER if name == b"port.rx_frames" else FACT
    number, text = (0, value) if isinstance(value, bytes) else (value, b"")
    return (struct.pack("<QBBB5x", number, kind, len(name), len(text)) + name + text
            + bytes(-len(name + text) % 8))


class Session:
    def __init__(self, number, name, following=1, epoch=1, end=0):
        self.number, self.name = number, name
        self.following, self.epoch, self.end = following, epoch, end

    def packed(self):
        return struct.pack("<QQQIB3x40s", self.number, self.following, self.end, self.epoch,
                           len(self.name), self.name)


class Cluster:
    """What the nodes share: who leads, the sessions, and what they answer."""

    def __init__(self, sessions=(), names_max=10000):
        self.sessions = list(sessions)
        self.names_max = names_max
        self.level = LEVEL  # Below 3 the leader refuses trims and positions, like one of 0.9.0.
        self.leader = 1
        self.ports = {}  # By node.
        self.changes_after = None  # After this many pages, the next node leads.
        self.ends = []  # For each END how it is answered: a status, or None. Then OK.
        self.asked = []  # What each END to the leader named.
        self.knows_committed = True  # Otherwise the leader lists no sessions.
        self.facts = {b"port.mtu": 1500}
        self.lost_from = 256  # A STATS from this item on gets no reply.
        self.was_late = False  # With an answer, because the host did not run this program.

    def status(self, node):
        leads = node == self.leader
        return struct.pack("<BBBBB3x11Q", LEADS if leads else 0, self.leader, 7 if leads else 3,
                           0, 0, 4, 9, 9, 0, 9, 6, 0, 0, 0, 0, 0)

    def members(self):
        voters = sum(1 << node for node in self.ports)
        return struct.pack("<5QIBBBx", 1, 7, voters, 0, 0, self.level, len(self.ports),
                           self.leader, BOOTSTRAPPED | COMMITTED) + b"".join(
            struct.pack("<QIHBB16x", STORE_BASE + node, socket.INADDR_LOOPBACK, port, node, 1)
            for node, port in self.ports.items())

    def stats(self, first):
        if first >= self.lost_from:
            return None
        items = {b"level": self.level, b"level.known": LEVEL, **self.facts}
        page = list(items.items())[first:first + 3]
        return struct.pack("<HHHxx", len(items), first, len(page)) + b"".join(
            packed_item(name, value) for name, value in page)

    def page(self, node, after):
        if node != self.leader:
            return struct.pack("<IIIBBH", 0, 0, 0, self.leader, 0, 0)
        if not self.knows_committed:
            return None
        listed = [session for session in self.sessions if session.number > after][:PAGE]
        if self.changes_after is not None:
            self.changes_after -= 1
            if self.changes_after == 0:
                self.leader = self.leader % 2 + 1
        return struct.pack("<IIIBBH", len(self.sessions), self.names_max, self.level, node, 1,
                           len(listed)) + b"".join(session.packed() for session in listed)

    def end(self, node, number):
        """The answer to END, or None: it is lost."""
        if node != self.leader:
            return struct.pack("<QQIBBxx", 0, 0, 0, NOT_LEADER, self.leader)
        self.asked.append(number)
        status = self.ends.pop(0) if self.ends else OK
        found = [session for session in self.sessions if session.number == number]
        if status is None or status == OK:
            self.sessions = [session for session in self.sessions if session.number != number]
        if status is None:
            return None
        if status == OK and found:
            return struct.pack("<QQIBBxx", number, found[0].following, found[0].epoch, OK, 1)
        return struct.pack("<QQIBBxx", 0, 0, 0, FENCED if status == OK else status, 1)


class Node(threading.Thread):
    def __init__(self, cluster, number):
        super().__init__()
        self.cluster, self.number = cluster, number
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMP, 1)
        self.socket.bind(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        cluster.ports[number] = self.port

    def answer(self, kind, fixed):
        """Kind and body of the answer; a body of None is no answer."""
        if kind == STATUS:
            return STATUS_REPLY, self.cluster.status(self.number)
        if kind == MEMBERS:
            return MEMBERS_REPLY, self.cluster.members()
        if kind == POSITION:  # There are no readers.
            outcome = POSITION_OLD_LEVEL if self.cluster.level < 3 else OK
            return POSITION_REPLY, struct.pack("<BB6x3Q", outcome, self.cluster.leader, 0, 0, 6)
        if kind == TRIM and self.cluster.level < 3:
            return TRIM_REPLY, struct.pack("<B7x2Q", TRIM_OLD_LEVEL, 0, 6)
        if kind == STATS:
            return STATS_REPLY, self.cluster.stats(struct.unpack_from("<H", fixed)[0])
        if kind == SESSIONS:
            return SESSIONS_REPLY, self.cluster.page(self.number, struct.unpack("<Q", fixed)[0])
        if kind == END:
            return OPEN_REPLY, self.cluster.end(self.number, struct.unpack("<Q", fixed)[0])
        return 0, None

    def run(self):
        while True:
            data, stamps, _, address = self.socket.recvmsg(8192, socket.CMSG_SPACE(TIMEVAL.size))
            if not data:  # By close().
                return
            asked = HEADER.unpack_from(data)
            kind, body = self.answer(asked[2], data[HEADER.size:])
            if body is None:
                continue
            fields = [asked[0], 1, kind, 0, self.number, 0, 0, HEADER.size + len(body), 0, 0,
                      CLUSTER, STORE_BASE + self.number, 5, asked[12], 0, asked[15]]
            fields[8] = crc32c(HEADER.pack(*fields) + body)
            self.socket.sendto(HEADER.pack(*fields) + body, address)
            seconds, microseconds = TIMEVAL.unpack(stamps[0][2])
            if time.time() - (seconds + microseconds / 1e6) > LATE_S:
                self.cluster.was_late = True

    def close(self):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as other:
            other.sendto(b"", ("127.0.0.1", self.port))
        self.join()
        self.socket.close()


class Commands(CommandCase):
    def run_with(self, cluster, *arguments, command="sessions"):
        """A command with a cluster of two nodes."""
        path = self.path("cluster.ini")
        nodes = [Node(cluster, number) for number in (1, 2)]
        with open(path, "w", encoding="ascii") as out:
            out.write(f"[cluster]\nid = {CLUSTER:x}\nkeys = none\n")  # The mocks have no keys.
            for node in nodes:
                out.write(f"[node {node.number}]\naddress = 127.0.0.1:{node.port}\n"
                          f"data = n{node.number}\n")
        for node in nodes:
            node.start()
        try:
            return thole(*command.split(), "-c", path, *arguments)
        finally:
            for node in nodes:
                node.close()


class Sessions(Commands):
    def many(self, count):
        return [Session(7 * number, b"name %d" % number, number + 1, 1, 100 + number)
                for number in range(1, count + 1)]

    def test_a_list_shows_numbers_and_names_and_how_many_there_can_be(self):
        cluster = Cluster([Session(4, b"orders", 301, 2, 512), Session(9, b"a\n\\b\xff", 1)])
        done = self.run_with(cluster)
        self.assert_exit(done, 0)
        self.assertEqual(done.stdout, "next line  epoch  newest offset  name\n"
                                      "      301      2            511  orders\n"
                                      "        1      1              -  a\\x0a\\\\b\\xff\n"
                                      "2 of 10000 names\n")
        self.assertEqual(self.run_with(Cluster()).stdout, "0 of 10000 names\n")

    def test_json_has_the_same(self):
        cluster = Cluster([Session(4, b"orders", 301, 2, 512), Session(9, b"a\xff", 1)])
        done = self.run_with(cluster, "--json")
        self.assert_exit(done, 0)
        sessions = [{"name": "orders", "next": 301, "epoch": 2, "newest_offset": 511,
                     "session": "0000000000000004"},
                    {"name_base64": "Yf8=", "next": 1, "epoch": 1, "newest_offset": None,
                     "session": "0000000000000009"}]
        self.assertEqual(self.object_of(done), {"names": 2, "names_max": 10000, "level": LEVEL,
                                                "sessions": sessions})

    def test_a_long_list_is_complete_though_the_leader_changes(self):
        for changes_after in None, 1, 3:
            cluster = Cluster(self.many(3 * PAGE))
            cluster.changes_after = changes_after
            done = self.run_with(cluster)
            self.assert_exit(done, 0)
            names = [line.split("  ")[-1] for line in done.stdout.splitlines()[1:-1]]
            self.assertEqual(names, [f"name {number}" for number in range(1, 3 * PAGE + 1)])

    def test_a_session_is_ended_by_its_name_and_the_others_stay(self):
        cluster = Cluster(self.many(PAGE + 5))
        done = self.run_with(cluster, "--end", "name 21")
        self.assert_exit(done, 0)
        self.assertIn("ended session name 21, whose next line had the number 22", done.stdout)
        self.assertEqual(cluster.asked, [7 * 21])
        self.assertEqual(len(cluster.sessions), PAGE + 4)

    def test_a_lost_answer_and_a_busy_leader_are_asked_again(self):
        def run_in_time():
            cluster = Cluster(self.many(3))
            cluster.ends = list(ends)
            done = self.run_with(cluster, "--end", "name 2", "--json")
            return None if cluster.was_late else (cluster, done)
        for ends in [None], [BUSY, BUSY], [NOT_LEADER, None]:
            cluster, done = harness.wait_for(run_in_time, "nodes that answer in time")
            self.assert_exit(done, 0)
            self.assertEqual(self.object_of(done), {
                "name": "name 2", "next": 3, "epoch": 1, "newest_offset": 101,
                "session": "000000000000000e", "ended": True})
            self.assertEqual(len(cluster.asked), len(ends) + 1)

    def test_a_name_that_is_not_there_is_named(self):
        done = self.run_with(Cluster(self.many(3)), "--end", "name")
        self.assert_exit(done, 1)
        self.assert_says(done, "there is no session name", "thole sessions -c")

    def test_a_full_log_is_named(self):
        cluster = Cluster(self.many(3))
        cluster.ends = [FULL]
        done = self.run_with(cluster, "--end", "name 2")
        self.assert_exit(done, 1)
        self.assert_says(done, "the log is full", "retention")

    @harness.part("faults")
    def test_a_new_leader_that_cannot_commit_is_named(self):
        cluster = Cluster(self.many(3))
        cluster.knows_committed = False
        done = self.run_with(cluster, "--end", "name 2")
        self.assert_exit(done, 4, "node 1 leads, but did not list the committed sessions")
        self.assertEqual(cluster.asked, [])

    def test_no_leader_is_said(self):
        cluster = Cluster()
        cluster.leader = 0
        done = self.run_with(cluster)
        self.assert_exit(done, 4)
        self.assert_says(done, "there is no leader")

    def test_a_name_of_a_wrong_length_exits_2(self):
        for name in "", "x" * 41:
            done = thole("sessions", "--end", name, "-c", self.configuration())
            self.assert_exit(done, 2)
            self.assert_says(done, "--end")


class Check(Commands):
    def check(self, cluster):
        """What the command says of nodes that answer in time."""
        def run_in_time():
            cluster.was_late = False
            done = self.run_with(cluster, command="check")
            return None if cluster.was_late else done
        done = harness.wait_for(run_in_time, "nodes that answer in time")
        self.assert_exit(done, 0)
        self.assertTrue(done.stdout.startswith("healthy: node 1 leads 2 nodes in term 4"),
                        done.stdout)
        return done.stdout

    def names(self, count, **more):
        return Cluster([Session(number, b"n") for number in range(1, count + 1)], **more)

    def test_names_that_will_be_refused_are_a_warning_from_80_percent_on(self):
        said = self.check(self.names(80, names_max=100))
        for word in "80 of 100 session names", "thole sessions --end NAME":
            self.assertIn(word, said)
        self.assertNotIn("names", self.check(self.names(79, names_max=100)))

    def test_facts_of_later_replies_count_and_missing_ones_are_no_defaults(self):
        cluster = Cluster()
        cluster.facts = {b"log.room_bytes": 1000, b"log.used_bytes": 1, b"log.retention_bytes": 0,
                         b"peers.unheard": 0, b"peers.elsewhere": 0, b"port.mtu": 1500,
                         b"port.link_up": 1, b"groups": 5}
        self.assertIn("5 groups", self.check(cluster))
        cluster.lost_from = 9
        done = self.run_with(cluster, command="check")
        self.assert_exit(done, 1)
        self.assertIn("nodes 1, 2 were not checked", done.stdout)


@harness.part("ci")
class Versions(Commands):
    def cluster(self, version, level=LEVEL, known=LEVEL):
        cluster = Cluster([Session(1, b"orders")])
        cluster.level = level
        # As on a real node, the version follows a counter, so it is no part of the facts.
        cluster.facts = {b"level.known": known, b"port.rx_frames": 1, b"program.version": version}
        return cluster

    def test_check_and_status_name_nodes_before_0_9_0(self):
        for version, level in (b"0.8.0", 6), (b"0.4.0", 5):
            cluster = self.cluster(version, level, known=level)
            done = self.run_with(cluster, command="check")
            self.assert_exit(done, 1)
            self.assertIn("0.9.0", done.stdout)
            found = json.loads(self.run_with(cluster, "--json", command="status").stdout)
            self.assertEqual([one["name"] for one in found["findings"]], ["version_too_old"])

    def test_a_low_level_is_healthy_only_under_a_leader_of_0_9_0(self):
        for version, names in (b"0.9.0", []), (b"0.10.0", ["leader_not_ready"]):
            done = self.run_with(self.cluster(version, level=1), "--json", command="status")
            self.assertEqual([one["name"] for one in json.loads(done.stdout)["findings"]], names)

    def test_a_change_that_the_level_of_a_leader_of_0_9_0_lacks_fails(self):
        cluster = self.cluster(b"0.9.0", level=1)
        for command in ("sessions --end orders", "position reader 1", "trim --before 1",
                        "member remove 2"):
            self.assert_exit(self.run_with(cluster, command=command), 1, "thole upgrade")
        self.assertEqual(cluster.asked, [])


if __name__ == "__main__":
    harness.main()
