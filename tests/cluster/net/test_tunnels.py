"""Nodes and clients whose interfaces have an MTU of 1500, while a router between them forwards
less."""
import json
import os
import subprocess

import harness
from harness import cluster, network, thole
from harness.ethernet import EthernetCase

HOSTS = ["n1", "n2", "n3", "home"]
LINES = [letter * 50000 for letter in "abcdefgh"]
FULL_PACKETS = 200  # LINES need more, and the probes of a test fewer.


def gateway(host):
    return f"10.99.{HOSTS.index(host)}.1"


@harness.part("network")
class Tunnels(EthernetCase):
    def routed(self, mtu, has_icmp, port="udp", **more):
        """A cluster whose hosts reach each other only through the router."""
        self.net = network.Network([*HOSTS, "router"])
        self.addCleanup(self.net.close)
        self.net.do(self.net["router"], ["sh", "-e"], "echo 1 >/proc/sys/net/ipv4/ip_forward")
        muted = "redirect" if has_icmp else "{ redirect, destination-unreachable }"
        self.net.do(self.net["router"], ["nft", "-f", "-"], f"""table ip tunnel {{
            chain out {{ type filter hook output priority 0; icmp type {muted} drop; }}
            chain full {{ type filter hook forward priority 0; }}
        }}\n""")
        for number, host in enumerate(self.net.lab["hosts"][:len(HOSTS)]):
            name, host["address"] = host["name"], f"10.99.{number}.2"
            self.ip("router", "address", "add", f"{gateway(name)}/24", "dev", "eth0")
            self.ip(name, "address", "flush", "dev", "eth0")
            self.ip(name, "address", "add", f"{host['address']}/24", "dev", "eth0")
            self.ip(name, "route", "add", "default", "via", gateway(name))
            self.ip(name, "link", "set", "eth0", "gso_max_segs", "1")
        self.carry(mtu)
        made = self.cluster(3, net=self.net, raft=cluster.STEADY, **{"size": "64MiB", **more})
        made.format()
        for node in made.nodes:
            node.start("--idle", "block", "--net", self.port(f"n{node.number}", port))
        made.wait_healthy()
        return made

    def port(self, host, kind):
        if kind == "udp":
            return kind
        self.ip(host, "address", "flush", "dev", "eth0")
        return f"{kind}:eth0,gateway={gateway(host)}/24"

    def carry(self, mtu):
        for host in HOSTS:
            self.ip("router", "route", "replace", self.net.address(host), "dev", "eth0",
                    "mtu", "lock", str(mtu))

    def command(self, made, *words):
        done = thole(*words, "-c", made.path, place=made.place)
        self.assert_exit(done, 0)
        return done.stdout

    def background(self, made, *words):
        process = made.place.popen("timeout", str(harness.PATIENCE_S), harness.THOLE, *words,
                                   "-c", made.path, text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.enterContext(process)
        self.addCleanup(process.terminate)
        return process

    def count_full_packets(self, mtu):
        """Returns a function: the fewest full packets from clients, to them or between nodes."""
        home, router = self.net.address("home"), self.net["router"]
        ways = [f"saddr {home}", f"daddr {home}", f"saddr != {home} ip daddr != {home}"]
        self.net.do(router, ["nft", "-f", "-"], "flush chain ip tunnel full\n" + "".join(
            f"add rule ip tunnel full ip {way} ip length > {mtu - 8} counter\n" for way in ways))

        def fewest():
            listed = json.loads(self.net.do(router, ["nft", "-j", "list chain ip tunnel full"], ""))
            return min(item["rule"]["expr"][-1]["counter"]["packets"]
                       for item in listed["nftables"] if "rule" in item)
        return fewest

    def follow_changes(self, made):
        """One writer and one reader see the path grow and shrink."""
        # With ICMP, the next clients start while the kernel knows it.
        made.append(LINES, "--timeout", "30s")
        writer = self.background(made, "append")
        reader = self.background(made, "tail", "--follow", "--from", str(len(LINES)))

        def exchange():
            for line in LINES:
                print(line, file=writer.stdin, flush=True)
                self.assertEqual(reader.stdout.readline(), line + "\n")
            return True
        for mtu in [1400, 1500, 1280]:
            self.carry(mtu)
            fewest = self.count_full_packets(mtu)
            made.wait(lambda: exchange() and fewest() > FULL_PACKETS, f"packets of {mtu} bytes")
        self.command(made, "check", "--wait", "30s")

    def test_frames_follow_the_path_with_icmp(self):
        self.follow_changes(self.routed(1400, has_icmp=True))

    def test_frames_follow_the_path_without_icmp(self):
        self.follow_changes(self.routed(1400, has_icmp=False))

    def test_frames_follow_the_path_on_dpdk_ports(self):
        made = self.routed(1400, has_icmp=False, port="af_packet")
        self.follow_changes(made)
        port = f"{self.port('home', 'af_packet')},address={self.net.address('home')}"
        env = {**os.environ, "THOLE_NET": port}
        first = made.append(LINES, env=env)[0]
        self.assertEqual(made.read("--from", first, env=env), list(map(str.encode, LINES)))

    def test_commands_and_a_snapshot_pass_the_smallest_tunnel(self):
        made = self.routed(1280, has_icmp=False, size="8MiB")
        behind = made[made.wait_healthy()["leader"] % 3 + 1]
        self.assertEqual(behind.stop(), 0)
        made.append([b"short"] * 100, "--expect", 0)
        for number in range(20):
            made.append([b"line"], "--session", f"writer{number}")
        self.assertEqual(self.command(made, "sessions").count("writer"), 20)
        last = made.append(LINES * 8, "--timeout", "30s")[-len(LINES)]
        self.command(made, "trim", "--before", str(last))
        behind.start("--idle", "block")
        self.command(made, "check", "--wait", "30s")
        lines = [line.decode() for line in made.read("--linearizable", "--node", behind.number)]
        self.assertEqual(lines[-len(LINES):], LINES)
        self.assertNotIn("short", lines)
        self.command(made, "backup", "--output", self.path("backup"))
        self.assertGreater(os.path.getsize(self.path("backup")), len("".join(lines)))


if __name__ == "__main__":
    harness.main()
