"""`thole start`: what it refuses, how it ends, what it costs when idle."""
import os
import re
import resource
import signal
import socket
import subprocess
import time

import harness
from harness import cluster, thole
from harness.cluster import Case, Light
from harness.disks.sick import stopped_in

SUPERBLOCK_SLOT_COPIES = [0, 128 << 10]  # Both copies of slot 0 (docs/reference/disk-format.md).
HEARTBEAT_S = 0.1  # Of cluster.STEADY.
WAKE_UPS_MAX = 10  # Of all nodes for one heartbeat, which causes five at most.


class Refused(Light):
    def start(self, made, *more, number=1):
        return thole("start", "-c", made.path, "--node", str(number), *more)

    def test_a_folder_without_a_log_names_the_format_command(self):
        made = self.cluster()
        done = self.start(made, number=2)
        self.assert_exit(done, 3, f"thole format -c {made.path} --node 2")
        self.assertEqual(done.stdout, "")

    def test_a_disk_that_is_not_there_yet_gets_the_code_after_which_a_service_starts_again(self):
        made = self.cluster()
        done = thole("start", "-c", made.path, "--node", "1",
                     env={**os.environ, "NOTIFY_SOCKET": "@none"})
        self.assert_exit(done, 4, "may not be mounted yet")
        with open(made.path, encoding="utf-8") as file:
            text = file.read()
        for data, words in [("/dev/disk/by-id/late", "is not there"),
                            (f"{made.folder}/mount/thole/n1", "may not be mounted yet")]:
            with open(made.path, "w", encoding="utf-8") as file:
                file.write(re.sub(r"(?m)^data *=.*$", f"data = {data}", text, count=1))
            done = self.start(made)
            self.assert_exit(done, 4, words)
            self.assertEqual("thole format" in done.stderr, not data.startswith("/dev"))

    def test_a_file_of_zeros_names_the_format_command(self):
        made = self.cluster()
        os.mkdir(made[1].data)
        with open(os.path.join(made[1].data, "log"), "wb") as out:
            out.write(bytes(8 << 20))
        self.assert_exit(self.start(made), 3, f"thole format -c {made.path} --node 1")

    def test_an_interrupted_format_leaves_no_log_and_can_be_repeated(self):
        made = self.cluster(1)
        log = os.path.join(made[1].data, "log")
        process = stopped_in(self, made, f"{log}.formatting",
                             "format", "-c", made.path, "--node", "1")
        process.kill()
        process.wait()
        self.assertFalse(os.path.exists(log))
        self.assert_exit(self.start(made), 3, "`thole format` was interrupted", "run it again")
        made[1].format()
        self.assertEqual(os.listdir(made[1].data), ["log"])
        made.start()
        made.wait_healthy()

    def test_a_start_and_a_format_agree_on_a_file_that_is_no_log_yet(self):
        for size in [0, 8 << 20]:
            made = self.cluster(1)
            os.mkdir(made[1].data)
            with open(os.path.join(made[1].data, "log"), "wb") as out:
                out.truncate(size)
            self.assert_exit(self.start(made), 3, "thole format")
            made[1].format()
            made.start()
            made.wait_healthy()

    def test_a_second_start_on_the_same_data_is_refused(self):
        made = self.cluster(1)
        made.format()
        made.start()
        self.assert_exit(self.start(made), 3, f"locked by another process, {made[1].process.pid};")
        made.wait_healthy()

    def test_a_port_that_is_taken_is_refused(self):
        made = self.cluster(1)
        made.format()
        address = made.status()["nodes"][0]["address"].split(":")
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken:
            taken.bind((address[0], int(address[1])))
            self.assert_exit(self.start(made), 3, "another process has this port")

    def test_an_address_that_may_come_later_exits_4(self):
        made = self.cluster(1)
        made.format()
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        with open(made.path, "w", encoding="ascii") as file:
            file.write(text.replace("127.0.0.1:", "203.0.113.7:"))  # Of no machine.
        self.assert_exit(self.start(made), 4, "no interface of this machine has this address")

    def test_the_log_of_another_node_is_refused(self):
        made = self.cluster()
        made[1].format()
        os.rename(made[1].data, made[2].data)
        self.assert_exit(self.start(made, number=2), 3, "belongs to node 1, not to node 2")

    def test_a_damaged_log_exits_1_with_what_was_found(self):
        made = self.cluster(1)
        made.format()
        with open(os.path.join(made[1].data, "log"), "r+b") as file:
            for at in SUPERBLOCK_SLOT_COPIES:
                file.seek(at)
                file.write(os.urandom(4096))
        self.assert_exit(self.start(made), 1, "superblock is damaged", "must not start")

    def test_wrong_flags_exit_2(self):
        made = self.cluster()
        for flags in [["--idle", "never"], ["--cpu", "x"], ["--cpu", "0,1"], ["extra"],
                      ["--no-such-flag"], ["--", "-l", "0"]]:
            self.assert_exit(self.start(made, *flags), 2, "")
        self.assert_exit(self.start(made, number=4), 2, "no [node 4]")
        self.assert_exit(thole("start", "-c", made.path), 2, "--node")
        self.assert_exit(thole("start", "--node", "1"), 2, "-c FILE")
        self.assert_exit(thole("start", "-c", "nowhere.ini", "--node", "1"), 2, "nowhere.ini")

    def test_a_ring_exits_3_and_what_is_no_port_2(self):
        made = self.cluster()
        self.assert_exit(self.start(made, "--net", "ring"), 3, "ring", "udp")
        for spec in ["bogus", "af_xdp:", "af_packet:eth0,q=1", "udp:eth0"]:
            self.assert_exit(self.start(made, "--net", spec), 2, spec, "af_packet:IF")

    def test_a_port_that_is_not_there_exits_3(self):
        made = self.cluster(1)
        made.format()
        for spec in ["af_xdp:nowhere0", "af_packet:nowhere0"]:
            self.assert_exit(self.start(made, "--net", spec), 3, "nowhere0", "thole net ls")

    def test_status_and_check_of_a_wrong_file_exit_2(self):
        for command in ["status", "check"]:
            self.assert_exit(thole(command), 2, "-c FILE")
            self.assert_exit(thole(command, "-c", "nowhere.ini"), 2, "nowhere.ini")

    def test_status_of_nobody_is_not_available(self):
        made = self.cluster()
        found = made.status()
        self.assertEqual(found["exit"], 1)
        self.assertIsNone(found["leader"])
        self.assertFalse(found["available"])
        asked = ", ".join(node.address for node in made.nodes)
        self.assertIn(f"no node answers at {asked}: no node runs there", found["notes"])
        self.assertNotIn("no leader", found["notes"])
        done = thole("status", "-c", made.path)
        self.assertIn("not available, no node answers", done.stdout)

    def test_whoever_asks_where_no_node_answers_exits_4_and_says_who_was_asked(self):
        made = self.cluster()
        asked = ", ".join(node.address for node in made.nodes)
        commands = [["read"], ["backup", "--output", f"{made.folder}/log.bak"], ["net", "stat"],
                    ["read", "--stale", "--node", "2"]]
        *of_all, of_one = harness.together(lambda words: thole(*words, "-c", made.path), commands)
        for done in of_all:
            self.assert_exit(done, 4, f"no answer from {asked} for", "nothing runs there",
                             f"thole start -c {made.path} --node N")
        self.assert_exit(of_one, 4, f"no answer from {made[2].address} for")


class Words(Case):
    def lines(self, made, *more):
        """What node 1 says until it serves, besides its version, key file and cipher."""
        made[1].start(*more)
        said = made[1].said().splitlines()
        version = thole("version").stdout.splitlines()[0]
        for start in version, f"keys of {made.keys_path}:", "port encrypts with":
            said.remove(*[line for line in said if line.startswith(start)])
        self.assertEqual(made[1].stop(), 0)
        self.assertTrue(said[-1].startswith("serving node 1 "))
        return said

    def test_a_start_says_a_few_lines_and_the_memory_table_when_asked(self):
        harness.need_io_uring()
        made = self.cluster(1, size="8MiB")
        made.format()
        self.assertLessEqual(len(self.lines(made)), 2)
        self.assertLessEqual(len(self.lines(made, "--io", "posix", "--slow-disk", "1us")), 5)
        said = self.lines(made, "--verbose")
        self.assertGreater(len(said), 10)
        self.assertTrue(any(line.startswith("used, with alignment") for line in said))

    def test_a_changed_size_or_segment_is_reported_and_has_no_effect(self):
        for old, new in [("size = 8MiB", "size = 16MiB"),
                         ("segment = 1MiB", "segment = 512KiB")]:
            made = self.cluster(1, size="8MiB")
            made.format()
            self.assertFalse(any("keeps its" in line for line in self.lines(made)))
            with open(made.path, encoding="ascii") as file:
                text = file.read()
            with open(made.path, "w", encoding="ascii") as file:
                file.write(text.replace(old, new))
            said = self.lines(made)
            self.assertLessEqual(len(said), 5)
            self.assertRegex("\n".join(said), r"the log of node 1 keeps its \d+ segments of 1 MiB: "
                                              r"`size` and `segment` .* count when a log is format")


def receive_ready(manager):
    """The first report to a service manager that is not about the progress of the start."""
    report = manager.recv(200)
    while report.startswith(b"EXTEND_TIMEOUT_USEC="):
        report = manager.recv(200)
    return report


class End(Light):
    def test_sigterm_and_sigint_end_with_0_and_leave_a_clean_log(self):
        for number in [signal.SIGTERM, signal.SIGINT]:
            made, _ = self.healthy()
            for node in made.nodes:
                node.process.send_signal(number)
            self.assertEqual([node.wait_end() for node in made.nodes], [0, 0, 0])
            for node in made.nodes:
                done = thole("log", "verify", node.data)
                self.assert_exit(done, 0)
            made.start()
            made.wait_healthy()

    def test_a_disk_that_fails_while_serving_ends_the_node_with_5(self):
        made, found = self.healthy()
        old = found["leader"]
        victim = made[old % 3 + 1]
        # From here on writes behind the first 8 KiB of a file fail (EFBIG); its next vote is one.
        resource.prlimit(victim.process.pid, resource.RLIMIT_FSIZE, (8192, 8192))
        made[old].kill()
        self.assertEqual(victim.wait_end(), 5, victim.said())
        self.assertIn("its disk failed: File too large", victim.said())
        victim.start()
        made.wait_status(lambda found: found["available"], "the two lead again")

    def test_a_service_manager_is_told_when_it_serves(self):
        made = self.cluster(1)
        made.format()
        name = f"thole-test-{os.getpid()}"
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind("\0" + name)
            manager.settimeout(harness.PATIENCE_S)
            made[1].start(env={**os.environ, "NOTIFY_SOCKET": "@" + name})
            self.assertEqual(receive_ready(manager), b"READY=1")

    def test_the_command_of_the_service_tells_its_manager_when_it_serves(self):
        harness.need_io_uring()
        made = self.cluster(1)
        made.format()
        service = os.path.join(harness.REPOSITORY, "engine/package/node.service.in")
        with open(service, encoding="utf-8") as file:
            command = re.search(r"^ExecStart=@bindir@/thole (.*)$", file.read(), re.M).group(1)
        command = command.replace("/etc/thole/cluster.ini", made.path).replace("%i", "1")
        name = os.path.join(made.folder, "notify")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(name)
            manager.settimeout(harness.PATIENCE_S)
            with subprocess.Popen([harness.THOLE, *command.split()], stderr=subprocess.DEVNULL,
                                  env={**os.environ, "NOTIFY_SOCKET": name}) as process:
                try:
                    self.assertEqual(receive_ready(manager), b"READY=1")
                    self.assertTrue(made.wait_healthy()["available"])
                finally:
                    process.terminate()
                self.assertEqual(process.wait(harness.PATIENCE_S), 0)

    def test_idle_modes_all_serve(self):
        made = self.cluster(raft=cluster.HASTY)  # They take much CPU time until one leads.
        made.format()
        for node, mode in zip(made.nodes, ["yield", "block", "sleep"]):
            node.start("--idle", mode, "--net", "udp")
        made.wait_healthy()
        made[1].stop()
        made[1].start("--idle", "spin", "--cpu", str(min(os.sched_getaffinity(0))))
        made.wait_healthy()


@harness.part("measure")
class Cost(Case):
    def trace(self, node):
        """Returns a function that counts the node's waits and yields so far."""
        harness.need_programs("strace")
        path = self.path(f"calls{node.number}")
        node.place = harness.Place(["strace", "-D", "-f", "--seccomp-bpf", "-o", path, "-e",
                                    "trace=ppoll,sched_yield"])

        def count(call):
            with open(path, encoding="ascii") as file:
                return file.read().count(f" {call}(")
        return count

    def test_idle_nodes_stop_polling_and_wake_up_only_for_heartbeats(self):
        made = self.cluster(durability="memory")
        counts = [self.trace(node) for node in made.nodes]
        made.start()
        made.wait_healthy()

        def wake_ups_without_a_yield():
            begin = time.monotonic()
            before = [(count("ppoll"), count("sched_yield")) for count in counts]
            made.wait(lambda: all(count("ppoll") >= waits + 20
                                  for count, (waits, _) in zip(counts, before)), "each node waits")
            waits, yields = (sum(count(call) for count in counts) - sum(earlier)
                             for call, earlier in zip(["ppoll", "sched_yield"], zip(*before)))
            return yields == 0 and waits / (1 + (time.monotonic() - begin) / HEARTBEAT_S)
        wake_ups = made.wait(wake_ups_without_a_yield, "the nodes stop yielding")
        print(f"    {wake_ups:.1f} wake-ups of three nodes for a heartbeat")
        self.assertLess(wake_ups, WAKE_UPS_MAX)  # A slow host only lowers the count.

    @harness.part("ci")
    def test_a_node_judges_polling_through_slow_commits_as_waste(self):
        made = self.cluster(count=1, size="8MiB")
        made.format()
        made[1].start("--slow-disk", "20ms")
        for _ in range(3):
            made.append(["a"])
        stats = thole("net", "stat", "-c", made.path).stdout
        self.assertRegex(stats, r"wasteful_waits +[1-9]")

    def test_a_pinned_node_spins_but_leaves_its_cpu_to_another_program(self):
        """A loop that spins yields now and then, and an idle one that blocks never does."""
        made = self.cluster(count=1, durability="memory")
        count = self.trace(made[1])
        cpu = str(min(os.sched_getaffinity(0)))
        made[1].start("--cpu", cpu)
        made.wait_healthy()
        with subprocess.Popen(["taskset", "-c", cpu, "yes"], stdout=subprocess.DEVNULL) as other:
            try:
                made[1].wait_asleep()
            finally:
                other.kill()
        yields = count("sched_yield")
        made.wait(lambda: count("sched_yield") > yields, "the node spins again")


if __name__ == "__main__":
    harness.main()
