"""What nodes print about outages and refusals, and that they work while nothing reads that."""
import os
import re
import time

import harness
from harness import cluster, keys, thole
from harness.disks.logfile import LogFile, dump


@harness.part("faults")
class Outage(cluster.Light):
    def expect(self, node, pattern):
        """Until this is the last line of both groups."""
        def is_last(group):
            return re.search(pattern, re.findall(f"(?m)^group {group}: .*", node.said())[-1])
        node.cluster.wait(lambda: is_last(0) and is_last(1), pattern)

    def test_the_last_line_of_each_group_describes_each_stage_of_an_outage(self):
        made = self.cluster(groups=2)
        made.format()
        made[1].start()
        self.expect(made[1], "no leader.*firewall")
        made[2].start()
        made[3].start()
        made.wait_healthy()
        for group in made.groups:
            self.assert_exit(thole("leader", "transfer", "1", "-c", group.path), 0)
        self.expect(made[1], "leads in term")
        self.expect(made[2], "follows node 1")
        made[3].pause()
        self.expect(made[1], "node 3.*silent")
        made[3].resume()
        self.expect(made[1], "node 3.*returned")
        made[2].pause()
        made[3].kill()
        self.expect(made[1], "no leader.*quorum")
        made[1].kill()
        made[2].resume()
        self.expect(made[2], "no leader: node 1")


@harness.part("faults")
class Causes(keys.Case):
    def expect(self, node, pattern):
        node.cluster.wait(lambda: re.search(pattern, node.said()), pattern)

    def test_a_node_names_its_version_a_full_log_its_end_and_refused_keys(self):
        made = self.keyed(count=1, groups=2, storage="retention_age = 1h\n")
        self.expect(made[1], re.search(r"\d+\.\d+\.\d+", thole("version").stdout)[0])
        offsets = made.group(1).append([b"x" * 50000] * 200, code=1)
        self.expect(made[1], "group 1: .*log is full")
        self.assert_exit(thole("trim", "-c", made.group(1).path, "--before", str(offsets[-1])), 0)
        self.expect(made[1], "group 1: .*has room")
        for lines, pattern in ([keys.line("other", "reader")], "file lacks"), ([], "without a key"):
            self.assertNotRegex(made[1].said(), pattern)
            self.assertNotEqual(self.client(made, lines, "read", "--group", "1").returncode, 0)
            self.expect(made[1], "group 1: .*refused.*" + pattern)

    def test_a_leader_says_why_it_stops_and_all_nodes_name_new_members(self):
        made, status = self.healthy()
        first, second = made[status["leader"]], made[status["leader"] % 3 + 1]
        self.assert_exit(thole("leader", "transfer", str(second.number), "-c", made.path), 0)
        self.expect(first, "stopped leading.*request")
        second.pause()
        made.wait_other_leader(second.number)
        second.resume()
        self.expect(second, "stopped leading.*paused")
        leader = made[made.wait_healthy()["leader"]]
        leader.stop()
        self.expect(leader, "stopped leading.*shut down")
        leader.start()
        leader = made[made.wait_healthy()["leader"]]
        self.assert_exit(thole("member", "remove", str(leader.number), "-c", made.path), 0)
        rest = [node for node in made.nodes if node is not leader]
        for node in rest:
            self.expect(node, f"members.*voters {rest[0].number}, {rest[1].number}\n")
            self.assertNotIn("full", node.said())


class Unread(cluster.Light):
    def start_unread(self, node):
        """Start it with a stderr that is a full pipe from the beginning."""
        pipe = os.path.join(node.cluster.folder, "unread")
        os.mkfifo(pipe)
        held = os.open(pipe, os.O_RDWR | os.O_NONBLOCK)
        self.addCleanup(os.close, held)
        for chunk in [bytes(4096), bytes(1)]:
            try:
                while True:
                    os.write(held, chunk)
            except BlockingIOError:
                pass
        node.said_path = pipe
        node.start(waits=False)
        node.said_path = os.devnull  # Reading the pipe would empty it.

    def test_a_node_whose_messages_nothing_reads_starts_serves_and_ends(self):
        made = self.cluster(1)
        made.format()
        self.start_unread(made[1])
        made.wait_healthy()
        made.append(b"one\n")
        self.assertEqual(made[1].stop(), 0)
        self.assert_exit(thole("log", "verify", made[1].data), 0)

    def test_a_node_whose_messages_nothing_reads_repairs_its_log(self):
        made, _ = self.healthy()
        made.append(b"one\n")
        made.append(b"two\n")
        made.stop()
        entries, _ = dump(made[1].data, "--headers")
        entry = next(entry for entry in entries if entry["kind"] == "client")
        LogFile(made[1].data).flip(entry["position"] + 200)
        self.start_unread(made[1])
        made.wait_status(lambda found: found["nodes"][0]["faulty"], "it waits for its entry")
        time.sleep(2.5)  # It reports that once a second.
        made[2].start()
        made[3].start()
        made.wait_healthy()
        self.assertEqual(made[1].stop(), 0)
        self.assert_exit(thole("log", "verify", made[1].data), 0)


if __name__ == "__main__":
    harness.main()
