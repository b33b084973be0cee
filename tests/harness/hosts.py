"""An /etc/hosts of a test's own, in a mount namespace whose processes ask no name server."""
import unittest
from pathlib import Path

from .places import OWN_MOUNTS, Place


class HostsFile(Place):
    """The place at which the file `path` is /etc/hosts. The name of node N is dbN.test."""

    def __init__(self, path):
        self.path, sources = Path(path), Path(f"{path}.nsswitch")
        self.path.touch()
        self.tell({})
        sources.write_text("hosts: files\n", "ascii")
        script = ('mount --bind "$1" /etc/hosts && mount --bind "$2" /etc/nsswitch.conf && '
                  'shift 2 && exec "$@"')
        super().__init__([*OWN_MOUNTS, "sh", "-c", script, "sh", str(path), str(sources)])
        try:
            tried = self.run("true", capture_output=True, text=True)
        except FileNotFoundError:
            raise unittest.SkipTest("unshare is not installed") from None
        if tried.returncode != 0:
            raise unittest.SkipTest("cannot mount an /etc/hosts here: " + tried.stderr.strip())

    def tell(self, addresses):
        """What the hosts of these numbers are from now on; others are not known. The file is never
        truncated, because a lookup may read it meanwhile."""
        lines = [f"{address} db{number}.test\n" for number, address in addresses.items()]
        with open(self.path, "r+", encoding="ascii") as out:
            out.write("".join(["127.0.0.1 localhost\n", *lines]).ljust(1023) + "\n")


def name_nodes(made, place):
    """Let the configuration of a cluster name its nodes by host. They and its commands run at
    `place`, and node N expects the address 127.0.0.N."""
    text = Path(made.path).read_text("ascii")
    made.place = place
    for node in made.nodes:
        node.place = place
        port = node.address.split(":")[1]
        text = text.replace(node.address, f"db{node.number}.test:{port}")
        node.address = f"127.0.0.{node.number}:{port}"
    Path(made.path).write_text(text, "ascii")
    made.write_group_files(made.path)
