"""Nodes that the configuration names by host, while names are late and machines move.

Every process has an /etc/hosts of the test's own, in a mount namespace, and asks no name server.
All hosts are addresses of loopback.
"""
import json
import os
import re
import subprocess
import sys

import harness
from harness import Place, cluster, library, network
from harness.hosts import HostsFile, name_nodes

# Appends each line of its input through a client with a file, one with addresses, one that threads
# share, and one on an event loop.
APPENDER = """
import asyncio, concurrent.futures, pathlib, sys, thole
key = pathlib.Path(sys.argv[1]).with_name("cluster.keys").read_text()
clients = [thole.Client(sys.argv[1]),
           thole.Client(addresses=sys.argv[2], cluster=int(sys.argv[3], 16), key=key),
           thole.Client(sys.argv[1])]
concurrent.futures.ThreadPoolExecutor().submit(clients[-1].flush).result()
loop, on_loop = asyncio.new_event_loop(), thole.AsyncClient(sys.argv[1])
for line in sys.stdin.buffer:
    print(*[client.append(line) for client in clients],
          loop.run_until_complete(on_loop.append(line)), flush=True)
"""


class Hosts(cluster.Light):
    def setUp(self):
        super().setUp()
        self.made = self.cluster()
        place = HostsFile(os.path.join(self.made.folder, "hosts"))
        name_nodes(self.made, place)
        self.tell = place.tell

    def format(self):
        for node in self.made.nodes:
            node.format(place=node.place)

    def tell_all(self):
        self.tell({number: f"127.0.0.{number}" for number in [1, 2, 3]})

    def move(self, node):
        node.kill()
        self.tell({number: "127.0.0.9" if number == node.number else f"127.0.0.{number}"
                   for number in [1, 2, 3]})
        node.address = "127.0.0.9:" + node.address.split(":")[1]
        node.start()

    def move_all(self):
        """Every node ends, and starts again on a machine with another address."""
        for node in self.made.nodes:
            node.kill()
            node.address = node.address.replace("127.0.0.", "127.0.0.1")
        self.tell({number: f"127.0.0.1{number}" for number in [1, 2, 3]})
        self.made.start()
        self.made.wait_healthy()

    def test_a_node_starts_without_the_names_of_others_and_finds_them_later(self):
        made = self.made
        self.tell_all()
        self.format()
        self.tell({1: "127.0.0.1"})
        made[1].start()
        made.wait(lambda: "the host db2.test of [node 2]" in made[1].said(), "it names the host")
        self.tell_all()
        made[2].start()
        made[3].start()
        made.wait_healthy()
        made.wait(lambda: "node 2 now has the address 127.0.0.2" in made[1].said(), "it says so")

    @harness.part("commands")
    def test_clients_with_a_file_or_addresses_work_without_one_name(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        made.wait_healthy()
        made[1].stop()
        self.tell({2: "127.0.0.2", 3: "127.0.0.3"})
        addresses = ",".join(f"db{node.number}.test:{node.address.split(':')[1]}"
                             for node in made.nodes)
        done = made.place.run(sys.executable, "-c", APPENDER, made.path, addresses,
                              cluster.CLUSTER_ID, input="a\n", capture_output=True, text=True,
                              env={**os.environ, "PYTHONPATH": library.PYTHON_PATH,
                                   "THOLE_KEYS": made.keys_path})
        self.assertEqual(done.stdout, "0 1 2 3\n", done.stderr)

    def test_a_node_that_moves_is_found_at_its_new_address(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        leader = made.wait_healthy()["leader"]
        moved = made[leader % 3 + 1]
        self.move(moved)
        made.wait(lambda: all(f"node {moved.number} now has the address "
                              f"{group.address(moved.address)}" in made[leader].said()
                              for group in made.groups),
                  "the leader's node finds it in every group")
        made.wait_healthy()

    def test_a_follower_finds_another_one_that_moves_while_a_leader_serves_both(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        leader = made.wait_healthy()["leader"]
        moved, other = (made[(leader + k) % 3 + 1] for k in [0, 1])
        self.move(moved)
        made.wait(lambda: f"node {moved.number} now has the address {moved.address}"
                  in other.said(),
                  "the other follower finds it")
        made.wait_healthy()

    def test_a_follower_looks_for_a_successor_that_has_moved_before_it_loses_its_leader(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        leader = made.wait_healthy()["leader"]
        moved, other = (made[(leader + k) % 3 + 1] for k in [0, 1])
        self.move(moved)
        made.wait(lambda: moved.said().count(" follows node ") >= len(made.groups), "it follows")
        before = self.pre_votes(other)
        done = harness.thole("leader", "transfer", str(moved.number), "-c", made.watched.path,
                             place=made.place)
        self.assertEqual(done.returncode, 0, done.stderr)
        made.wait_healthy()
        self.assertEqual(self.pre_votes(other), before, other.said())

    def pre_votes(self, node):
        done = harness.thole("net", "stat", "--json", "--node", str(node.number),
                             "-c", self.made.watched.path, place=self.made.place)
        return json.loads(done.stdout)["nodes"][0]["counters"]["raft.pre_votes_started"]

    def test_numbers_in_the_files_replace_names_in_the_log_that_are_gone(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        made.wait_healthy()
        made.stop()
        self.tell({})
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        with open(made.path, "w", encoding="ascii") as out:
            out.write(re.sub(r"db(\d)\.test", r"127.0.0.\1", text))
        made.start()

        def replicated():
            done = harness.thole("member", "list", "--json", "-c", made.path, place=made.place)
            members = json.loads(done.stdout)["members"] if done.returncode == 0 else []
            return [member["address"] for member in members]
        made.wait(lambda: replicated() == [node.address for node in made.nodes],
                  "the log has the numbers")

    def test_a_status_that_goes_on_finds_nodes_that_have_moved(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        made.wait_healthy()
        watcher = made.place.popen(harness.THOLE, "status", "--watch", "--json", "-c", made.path,
                                   stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.addCleanup(watcher.stdout.close)
        self.addCleanup(watcher.wait)
        self.addCleanup(watcher.kill)
        self.assertTrue(json.loads(watcher.stdout.readline())["healthy"])
        self.move_all()

        def sees_them():
            found = json.loads(watcher.stdout.readline())  # It may be from before the move.
            return found["healthy"] and ([node["address"] for node in found["nodes"]]
                                         == [node.address for node in made.nodes])
        made.wait(sees_them, "it sees them again")

    def test_a_status_that_goes_on_returns_to_the_address_of_its_file(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        away = made[made.wait_healthy()["leader"] % 3 + 1]
        away.kill()
        # Only this file has the next address of the node, so the command tries the old one, too.
        address = "127.0.0.9:" + away.address.split(":")[1]
        path = made.path + ".new"
        with open(made.path, encoding="ascii") as file, open(path, "w", encoding="ascii") as out:
            out.write(file.read().replace(f"db{away.number}.test", "127.0.0.9"))
        watcher = made.place.popen(harness.THOLE, "status", "--watch", "--json", "-c", path,
                                   stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.addCleanup(watcher.stdout.close)
        self.addCleanup(watcher.wait)
        self.addCleanup(watcher.kill)

        def shown():
            node = json.loads(watcher.stdout.readline())["nodes"][away.number - 1]
            return node["address"], node["reachable"]
        made.wait(lambda: shown() == (away.address, False), "it has learned the old address")
        made.path, away.address = path, address
        away.start()
        made.wait(lambda: shown() == (address, True), "it sees the node again")

    def test_a_client_that_follows_finds_nodes_that_have_moved(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        made.wait_healthy()
        reader = made.place.popen(harness.THOLE, "tail", "-f", "-c", made.path,
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.addCleanup(reader.stdout.close)
        self.addCleanup(reader.wait)
        self.addCleanup(reader.kill)
        made.append([b"before"])
        self.assertEqual(reader.stdout.readline(), b"before\n")
        self.move_all()
        made.append([b"after"])
        self.assertEqual(reader.stdout.readline(), b"after\n")

    @harness.part("faults")
    def test_the_library_finds_nodes_that_have_all_moved(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        made.wait_healthy()
        names = ",".join(f"db{node.number}.test:{node.address.split(':')[1]}"
                         for node in made.nodes)
        program = made.place.popen("env", f"PYTHONPATH={library.PYTHON_PATH}", sys.executable, "-c",
                                   APPENDER, made.path, names, cluster.CLUSTER_ID, bufsize=0,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        with program:
            program.stdin.write(b"before\n")
            self.assertEqual(program.stdout.readline(), b"0 1 2 3\n")
            self.move_all()
            program.stdin.write(b"after\n")
            self.assertEqual(program.stdout.readline(), b"4 5 6 7\n")

    def test_a_node_whose_own_name_is_not_known_says_which_and_ends(self):
        self.tell_all()
        self.format()
        self.tell({2: "127.0.0.2", 3: "127.0.0.3"})
        done = harness.thole("start", "-c", self.made.path, "--node", "1", "--name-wait", "300ms",
                             place=self.made.place)
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertIn("the host db1.test of [node 1], line 4 of the configuration, is not found",
                      done.stderr)

    def test_a_node_waits_while_its_own_name_is_missing_or_stale(self):
        self.tell_all()
        self.format()
        node = self.made[1]
        # The last one is also the stale address of a peer.
        for names in [{}, {1: "192.0.2.77"}, {1: "192.0.2.77", 2: "192.0.2.77"}]:
            self.tell(names)
            node.start(waits=False)
            self.made.wait(lambda: "waits up to" in node.said() or node.process.poll(), "it waits")
            self.tell_all()
            node.wait_serving()
            self.assertEqual(node.stop(), 0)

    def test_a_node_that_knows_no_peer_has_the_mtu_of_its_interface(self):
        network.need()
        net = network.Network(["a", "b"])
        self.addCleanup(net.close)
        net.do(net["a"], ["ip", "link", "set", "eth0", "mtu", "1450"], "")
        node = self.made[1]
        node.place = Place([*net["a"].prefix, *node.place.prefix])
        node.address = f"{net.address('a')}:{node.address.split(':')[1]}"
        self.tell({1: net.address("a")})
        node.format(place=node.place)
        node.start()
        done = harness.thole("net", "stat", "--json", "--node", "1", "-c", self.made.watched.path,
                             place=node.place)
        self.assertEqual(json.loads(done.stdout)["nodes"][0]["facts"]["port.mtu"], 1450)

    def test_a_service_whose_own_name_comes_late_is_started_again(self):
        self.format()
        service = {**os.environ, "NOTIFY_SOCKET": self.path("manager")}
        self.made[1].start(env=service, waits=False)
        self.assertEqual(self.made[1].wait_end(), 4, self.made[1].said())
        self.tell_all()
        self.made[1].start(env=service)

    def test_doctor_names_a_host_that_is_not_found_and_judges_the_rest(self):
        harness.need_io_uring()
        self.tell_all()
        self.format()
        doctor = ["doctor", "-c", self.made.path, "--node", "1", "--json"]
        known = self.rows(harness.thole(*doctor, place=self.made.place))
        self.assertEqual(known["node's host"]["severity"], "ok")
        self.tell({2: "127.0.0.2", 3: "127.0.0.3"})
        done = harness.thole(*doctor, place=self.made.place)
        self.assertEqual(done.returncode, 1, done.stderr)
        rows = self.rows(done)
        self.assertEqual(rows.keys(), known.keys())
        self.assertEqual(rows["node's host"]["severity"], "error")
        self.assertIn("the host db1.test of [node 1]", rows["node's host"]["current"])
        self.assertIn("not checked", rows["UDP port"]["current"])
        errors = [name for name, row in rows.items() if row["severity"] == "error"]
        self.assertEqual(errors, ["node's host"])

    def rows(self, done):
        return {row["condition"]: row for row in json.loads(done.stdout)["rows"]}

    def test_a_client_works_with_the_nodes_that_are_known(self):
        made = self.made
        self.tell_all()
        self.format()
        made.start()
        leader = made.wait_healthy()["leader"]
        self.tell({leader: f"127.0.0.{leader}"})
        self.assertEqual(made.append([b"one"]), [0])


if __name__ == "__main__":
    harness.main()
