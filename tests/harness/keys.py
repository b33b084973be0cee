"""What the tests of keys share: key files, clients with other keys, and searches for secrets."""
import os
import re

from harness import cluster, thole
from harness.key_files import ALL, LINES, PLAIN, ROLES, UNENCRYPTED, environment, line, write

__all__ = ["ALL", "Case", "LINES", "PLAIN", "ROLES", "UNENCRYPTED", "dumped_memory", "environment",
           "line", "write"]


def configure(made, lines):
    """Name a file with these lines in the configuration. Returns the path of the key file."""
    for path in [made.path, *(group.path for group in made.groups if group.path != made.path)]:
        with open(path, encoding="ascii") as file:
            text = file.read()
        with open(path, "w", encoding="ascii") as out:
            out.write(text.replace("[cluster]\n", "[cluster]\nkeys = cluster.keys\n"))
    return write(os.path.join(made.folder, "cluster.keys"), lines)


def dumped_memory(pid):
    """The private, writable mappings of a process that its core dump would contain."""
    with open(f"/proc/{pid}/smaps", encoding="utf-8") as file:
        mappings = re.findall(r"(?ms)^(\w+)-(\w+) rw.*?^Rss: +(\d+).*?^VmFlags:(.*?)$", file.read())
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for begin, end, resident, flags in mappings:
            size = int(end, 16) - int(begin, 16)
            if int(resident) > 0 and size < 1 << 30 and not {"dd", "io", "pf"} & set(flags.split()):
                yield os.pread(memory.fileno(), size, int(begin, 16))


class Case(cluster.Light):
    def keyed(self, lines=ALL, *flags, **more):
        """A healthy cluster; `self.keys` is its key file."""
        made = self.cluster(**more)
        self.keys = configure(made, lines)
        made.format()
        for node in made.nodes:
            node.start(*(flag.format(node=node.data) for flag in flags))
        made.wait_healthy()
        return made

    def client(self, made, lines, *words, **more):
        """Run a command that has only these keys."""
        path = write(self.path(f"{hash((*lines, *words))}.keys"), lines) if lines else None
        end = words.index("--") if "--" in words else len(words)
        return thole(*words[:end], "-c", made.plain_path, *words[end:], env=environment(path),
                     place=made.place, **more)

    def reload(self, made, path, lines, nodes=None, said="keys of", **more):
        """Replace a key file, and wait until the nodes have read it."""
        before = {node: node.said().count(said) for node in nodes or made.nodes}
        write(path, lines, **more)
        made.wait(lambda: all(node.said().count(said) > count for node, count in before.items()),
                  "the nodes have read the key file")

    def assert_no_secret(self, data, lines=ALL):
        """The bytes have no half of a secret, neither as text nor in binary."""
        for secret in (text.split()[2] for text in lines):
            for half in [secret[:32], secret[32:]]:
                self.assertFalse(half.encode() in data or bytes.fromhex(half) in data, half)
