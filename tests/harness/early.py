"""For tests of early acknowledgements: nodes whose writes the test holds within their processes.
Killing such a node loses those writes, like a power cut."""
import contextlib

from .cluster import Light
from .disks.sick import SlowDisk
from .library import thole

HOLD_S = 60


class Holding(Light):
    def start(self, made):
        made.format()
        self.made, self.disks = made, [SlowDisk(node) for node in made.nodes]
        for node, disk in zip(made.nodes, self.disks):
            node.flags = [*node.flags, *disk.flag]
        made.start()
        return made.wait_healthy()

    def early_client(self, **more):
        """It has appended one durable record."""
        log = thole.Client(self.made.path, ack="early", **more)
        self.addCleanup(log._connection.close)  # Without a flush.
        log.append(b"first")
        log.flush()
        return log

    @contextlib.contextmanager
    def held(self):
        for disk in self.disks:
            disk.set(HOLD_S)
        yield
        for disk in self.disks:
            disk.set(0)
