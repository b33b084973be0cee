"""Tests of nodes on Ethernet ports of their own, in namespaces on a bridge."""
import harness
from harness import network
from harness.cluster import Case

LINES = [f"line {number}" for number in range(200)]


class EthernetCase(Case):
    def setUp(self):
        super().setUp()
        network.need()

    def rigged(self, names=("n1", "n2", "n3", "home"), kernel=(), **more):
        """A formatted cluster. The kernel of a node's host gives the address up to the node, but
        for those in `kernel`."""
        self.net = network.Network(list(names))
        self.addCleanup(self.net.close)
        made = self.cluster(len(names) - 1, net=self.net, **{"size": "8MiB", **more})
        for name in names:
            if name != "home" and name not in kernel:
                self.ip(name, "address", "flush", "dev", "eth0")
        if more.get("durability") != "memory":
            made.format()
        return made

    def ip(self, name, *words):
        done = self.net[name].run("ip", *words, text=True, capture_output=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def link(self, name):
        """All that there is to say of its interface, counters left out."""
        return self.ip(name, "-details", "link", "show", "dev", "eth0")

    # Only the files of tests/lint_exempt.txt use the next two. Others call the cluster's methods.
    def append(self, made, lines):
        return made.append(lines, "--timeout", "30s")

    def read(self, made):
        return [line.decode() for line in made.read("--linearizable")]

    def ping(self, made, node):
        for _ in range(2):  # After a first reply, ping would wait only two round trips for another.
            done = made.place.run("ping", "-q", "-c", "1", "-W", "60", node.address.split(":")[0],
                                  text=True, capture_output=True)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def start_refused(self, made, spec, *words, code=3, prefix=()):
        node = made[1]
        done = node.place.run(*prefix, harness.THOLE, "start", "-c", made.path, "--node", "1",
                              "--net", spec, text=True, capture_output=True)
        self.assert_exit(done, code, *words)
