"""What the tests of faults share: a cluster under load, and the full check at the end."""
import os
import time

import harness
from harness import cluster, history, load, network

NODES = ["n1", "n2", "n3"]
CLIENTS = ["c1", "c2", "c3"]


class FaultCase(cluster.Case):
    """A cluster with three concurrent clients; after the faults, everything that was acknowledged
    is where it was said to be, on every node. With `--groups N` each group has such clients and is
    checked, and the faults aim at the leader of the watched group."""

    def setUp(self):
        self.begin = time.monotonic()

    def network(self):
        """A network in which each node and each client has a host of its own."""
        network.need()
        net = network.Network([*NODES, *CLIENTS, "home"])
        self.addCleanup(net.close)
        return net

    def loaded(self, net=None, **more):
        """A healthy cluster of three, its load at work; nodes with ports of their own need hosts
        of their own. Elections are quick, and may happen at any time: `leader` is the last one
        that was seen, and no verdict may rely on it."""
        self.rng = harness.rng(self)
        if net is None and harness.NET:
            net = self.network()
        self.besides = history.History()  # What the test itself did in the watched group.
        self.made = self.cluster(size=more.pop("size", "64MiB"), net=net, raft=cluster.HASTY,
                                 **more)
        if not harness.LONG and not harness.NET:  # Polling nodes would take a whole CPU.
            for node in self.made.nodes:
                node.flags = ["--idle", "block"]
        self.made.format()
        self.made.start()
        self.leader = self.made.wait_healthy()["leader"]
        places = {name: harness.HERE if net is None else net[name] for name in CLIENTS}
        self.load = load.Load(self.made, self.rng, places, groups=self.made.groups)
        self.addCleanup(self.load.stop)
        self.load.wait_progress()
        return self.made

    def say(self, words):
        print(f"    {time.monotonic() - self.begin:.1f} s: {words}", flush=True)

    def follower(self):
        return self.rng.choice([n for n in (1, 2, 3) if n != self.leader])

    def wait_leader(self, other_than=0):
        self.leader = self.made.wait_other_leader(other_than)["leader"]
        return self.leader

    def finish(self, without=None):
        """Healed: end the load, and hold what the clients were told against every node's log, and
        against the disks. `without`: a node that is none of theirs any more."""
        numbers = [number for number in (1, 2, 3) if number != without]
        self.load.check_alive()
        if without is None:
            self.made.wait_healthy()
        self.load.wait_progress()
        self.load.stop()
        self.load.check_alive()
        self.made.wait_status(lambda found: is_settled(found, numbers),
                              "all nodes know of the same committed records")
        count = sum(self.check_group(group, numbers) for group in self.made.groups)
        for client in self.load.clients:
            fates = {append.fate for append in client.history.appends}
            self.assertTrue(not client.named or fates == {history.OK}, f"{client.name}: {fates}")
        for node in self.made.nodes:
            self.assertEqual(node.stop(), 0, node.said())
            for group in self.made.groups:
                self.assert_exit(harness.thole("log", "verify", group.data(node.data)), 0)
        self.say(f"{self.load.summary()}; {count} records")

    def check_group(self, group, numbers):
        """These nodes have the same records, with all acknowledged ones. Returns their number."""
        whole = self.load.history(group)
        if group is self.made.watched:
            whole.merge(self.besides)
        start, payloads, printed = load.read_all(group, numbers[0])
        for number in numbers[1:]:
            self.assertEqual(load.read_all(group, number)[2], printed,
                             f"nodes {numbers[0]} and {number} differ in group {group.number}")
        self.check_history(whole, start, payloads)
        return len(payloads)

    def check_history(self, whole, start, payloads):
        found = history.check(whole, start, payloads)
        if not found:
            return
        path = os.path.abspath(f"cluster-history-{self.id()}-{harness.SEED}")
        whole.save(path, start, payloads)
        shown = "\n".join(f"{kind}: {words}" for kind, words in found[:20])
        self.fail(f"seed {harness.SEED}: {len(found)} violations, history in {path}\n{shown}")


def is_settled(found, numbers):
    """Whether these nodes hold the same committed records, under a leader."""
    nodes = [found["nodes"][number - 1] for number in numbers]
    ends = {(node["log_start_offset"], node["log_end_offset"]) for node in nodes}
    return found["available"] and None not in ends.pop() and not ends
