"""Floor servers on DPDK ports, on other hosts than the client's."""
import json

import harness
from harness import thole
from harness.ethernet import EthernetCase

SERVERS = ["f1", "f2", "f3"]


class Ports(EthernetCase):
    def measure(self, kind):
        self.net = harness.network.Network(["n1", "n2", "n3", "home", *SERVERS])
        self.addCleanup(self.net.close)
        made = self.cluster(net=self.net, durability="memory")
        made.start()
        made.wait_healthy()
        servers = ",".join(f"{self.net.address(name)}:7150" for name in SERVERS)
        for number, name in enumerate(SERVERS, 1):
            self.ip(name, "address", "flush", "dev", "eth0")
            process = self.background(
                *self.net[name].prefix[1:], harness.THOLE, "floor", "serve", "-c", made.path,
                "--node", str(number), "--servers", servers, "--net", f"{kind}:eth0",
                "--idle", "block", program=self.net[name].prefix[0])
            self.assertTrue(any("serving" in line for line in process.stderr))
        for duration in harness.longer_and_longer(300):
            done = thole("bench", "run", "-c", made.path, "--floor-servers", servers, "--closed",
                         "--size", "4000", *duration, "--warmup", "0s", "--json",
                         place=made.place)
            self.assertIn(done.returncode, [0, 1], done.stderr)
            found = json.loads(done.stdout)
            self.assertIsNone(found["floors_why"])
            if found["floors_ns"]["commit_count"] and found["floors_ns"]["peer_echo_p50"]:
                break

    def test_the_floor_is_measured_over_af_packet(self):
        self.measure("af_packet")

    def test_the_floor_is_measured_over_af_xdp(self):
        self.measure("af_xdp")


if __name__ == "__main__":
    harness.main()
