"""A cluster that a test in Go or Java controls: `python3 -m harness.remote_cluster [KEY=VALUE...]`.

The keys are `count`, `groups` and `host`. It prints the path of the configuration when the
cluster is healthy. Each line of its input then names a method of `Remote`, and gets a line in
reply. The cluster ends with the input.
"""
import shutil
import sys
from pathlib import Path

from . import keys
from .cluster import CLUSTER_ID, HASTY, Cluster
from .disks.sick import SlowDisk

HOLD_S = 600


class Remote:
    def __init__(self, made):
        self.made = made
        self.disks = [SlowDisk(node) for node in made.nodes]
        for node, disk in zip(made.nodes, self.disks):
            node.flags = ["--idle", "block", *disk.flag]

    def id(self):
        return CLUSTER_ID

    def address(self):
        return self.made[1].address

    def key(self, role):
        return keys.LINES[role]

    def start(self):
        self.made.start()
        self.made.wait_healthy()

    def start_anew(self):
        """With empty logs."""
        for node in self.made.nodes:
            shutil.rmtree(node.data)
        self.made.format()
        self.start()

    def kill(self):
        """Held writes are lost, as in a power cut."""
        for node in self.made.nodes:
            node.kill()

    def kill_leader(self):
        self.made[self.made.wait(lambda: self.made.group(0).status()["leader"], "a leader")].kill()

    def pause(self):
        for node in self.made.nodes:
            node.pause()

    def resume(self):
        for node in self.made.nodes:
            node.resume()

    def hold_disks(self):
        for disk in self.disks:
            disk.set(HOLD_S)

    def free_disks(self):
        for disk in self.disks:
            disk.set(0)


def main():
    given = dict(word.split("=") for word in sys.argv[1:])
    made = Cluster(int(given.get("count", 1)), groups=int(given.get("groups", 1)), size="16MiB",
                   segment="2MiB", raft=HASTY + "disk_stall = 5s\n")
    try:
        host = given.get("host", "127.0.0.1")
        Path(made.path).write_text(Path(made.path).read_text().replace("127.0.0.1", host))
        for node in made.nodes:
            node.address = node.address.replace("127.0.0.1", host)
        remote = Remote(made)
        made.format()
        remote.start()
        print(made.path, flush=True)
        for name, *words in map(str.split, sys.stdin):
            print(getattr(remote, name)(*words) or "done", flush=True)
    finally:
        made.close()


if __name__ == "__main__":
    main()
