"""`thole floor serve`, and the floor that `bench run --floor-servers` measures through it."""
import configparser
import json
import os
import select
import signal
import socket
import struct

import harness
from harness import thole
from harness.cluster import Light

SHORT = ["--closed", "--duration", "300ms", "--warmup", "0s", "--idle", "block", "--json"]
REQUEST, REPLY, FORWARD, ECHO, HELLO, TIME_WRITE, TIME_ECHO = 1, 2, 3, 5, 7, 9, 10
REQUEST_BYTES, OTHER_BYTES = 128, 184  # The heads: bench/floor/floor_frame.c
NUMBER = slice(8, 16)  # An answer has the number of its question.
REPEAT_S = 1


def free_addresses(count):
    return [("127.0.0.1", port) for port in harness.free_ports(count)]


def listed(addresses):
    return ",".join(f"{host}:{port}" for host, port in addresses)


def next_answer(own, address, datagrams, unanswered):
    """The answer to the last datagram. All are sent until it comes, because a server drops a
    request whose write takes more than 100 ms. Each copy in `unanswered` may get one answer."""
    number = datagrams[-1][NUMBER]

    def ask():
        for datagram in datagrams:
            own.sendto(datagram, address)
        unanswered.append(number)
        while select.select([own], [], [], REPEAT_S)[0]:
            answer = own.recv(65536)
            assert answer[NUMBER] in unanswered, f"an answer without a question: {answer!r}"
            unanswered.remove(answer[NUMBER])
            if answer[NUMBER] == number:
                return answer
        return None
    return harness.wait_for(ask, "an answer of the server")


class Servers(Light):
    def serve(self, made, number, servers, *more):
        process = self.background("floor", "serve", "-c", made.path, "--node", str(number),
                                  "--servers", servers, "--idle", "block", *more)
        self.assertIn("serving", process.stderr.readline())
        return process

    def bench(self, made, servers, *more):
        done = thole("bench", "run", "-c", made.path, "--floor-servers", servers, *SHORT, *more)
        self.assertIn(done.returncode, [0, 1], done.stderr)
        return json.loads(done.stdout)

    def test_a_run_has_a_floor_only_while_every_server_answers(self):
        made, status = self.healthy(size="64MiB")
        servers = listed(free_addresses(3))
        processes = {number: self.serve(made, number, servers) for number in [1, 2, 3]}
        for duration in harness.longer_and_longer(300):
            found = self.bench(made, servers, *duration)
            self.assertIsNone(found["floors_why"])
            if all(found["floors_ns"][part]
                   for part in ["commit_count", "disk_p50", "client_echo_p50", "peer_echo_p50"]):
                break
        self.assertEqual([os.listdir(node.data) for node in made.nodes], [["log"]] * 3)

        follower = status["leader"] % 3 + 1
        processes[follower].send_signal(signal.SIGTERM)
        self.assertEqual(processes[follower].wait(harness.PATIENCE_S), 0)
        found = self.bench(made, servers)
        self.assertIsNone(found["floors_ns"])
        self.assertIn(f"node {follower} at {servers.split(',')[follower - 1]}", found["floors_why"])
        self.assertGreater(found["counts"]["acked"], 0)

    def test_servers_in_another_order_give_no_floor(self):
        made, _ = self.healthy(size="64MiB")
        addresses = free_addresses(3)
        for number in [1, 2, 3]:
            self.serve(made, number, listed(addresses))
        found = self.bench(made, listed(addresses[1:] + addresses[:1]))
        self.assertIsNone(found["floors_ns"])
        self.assertIn("--node", found["floors_why"])

    def test_a_server_answers_only_its_cluster_and_with_no_more_bytes_than_it_got(self):
        made = self.cluster(1)
        config = configparser.ConfigParser()
        config.read(made.path)
        own_id = int(config["cluster"]["id"], 16)
        [address] = free_addresses(1)
        process = self.serve(made, 1, listed([address]), "--dir", made.folder)

        def frame(kind, number, length, cluster=own_id, pages=1, payload=0):
            records = int(kind == REQUEST)  # A request that ends no record gets no reply.
            head = struct.pack("<4sBBHQIIQ", b"THFL", kind, 1, pages, number, records, payload,
                               cluster)
            return head.ljust(length, b"\0")
        refused = [frame(ECHO, 1, OTHER_BYTES, cluster=own_id ^ 1), frame(ECHO, 1, OTHER_BYTES - 1),
                   frame(REQUEST, 1, REQUEST_BYTES + 8, payload=60000),
                   frame(TIME_WRITE, 1, OTHER_BYTES, pages=65535),
                   frame(FORWARD, 1, OTHER_BYTES), frame(200, 1, OTHER_BYTES), b"THFL"]
        questions = [frame(REQUEST, 2, REQUEST_BYTES + 1, payload=1)] + [
            frame(kind, kind, OTHER_BYTES) for kind in [ECHO, HELLO, TIME_WRITE, TIME_ECHO]]
        unanswered = []
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as own:
            for question in questions:
                answer = next_answer(own, address, [*refused, question], unanswered)
                self.assertLessEqual(len(answer), len(question))
        files = [path for fd in os.listdir(f"/proc/{process.pid}/fd")
                 if made.folder in os.readlink(path := f"/proc/{process.pid}/fd/{fd}")]
        self.assertEqual([(os.stat(path).st_size, os.stat(path).st_nlink) for path in files],
                         [(16 << 20, 0)])

    def test_a_server_binds_the_address_on_which_its_node_listens(self):
        made = self.cluster(1)
        config = configparser.ConfigParser()
        config.read(made.path)
        config["node 1"]["listen"] = "127.0.0.2"
        with open(made.path, "w", encoding="ascii") as file:
            config.write(file)
        [(_, port)] = free_addresses(1)
        self.serve(made, 1, str(port), "--dir", made.folder)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as own:
            self.assertRaisesRegex(OSError, "in use", own.bind, ("127.0.0.2", port))

    def test_a_wrong_list_of_servers_exits_2(self):
        made = self.cluster()
        serve = ["floor", "serve", "-c", made.path, "--node", "1", "--dir", made.folder]
        for servers in ["", "0", "seven", "7150", "127.0.0.1:1", "127.0.0.1:1,127.0.0.1"]:
            self.assert_exit(thole(*serve, "--servers", servers), 2, "--servers")
        self.assert_exit(thole("bench", "run", "--floor-servers", "7150"), 2, "-c")

    def test_a_server_refuses_the_port_of_a_group(self):
        made = self.cluster(1, groups=2)
        address = made.group(1).address(made[1].address)
        self.assert_exit(thole("floor", "serve", "-c", made.path, "--node", "1", "--dir",
                               made.folder, "--servers", address), 2, address)


if __name__ == "__main__":
    harness.main()
