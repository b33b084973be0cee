"""A cluster of real `thole start` processes, over loopback or in the namespaces of
tests/harness/network.py, in a scratch folder beside the build.

Starts, stops, kills and pauses only processes that it started itself; they die with it.
"""
import base64
import functools
import json
import os
import re
import shutil
import signal
import subprocess

import harness
from harness import GROUPS, HERE, NET, PATIENCE_S, free_ports, key_files, thole, thread_states
from harness.network import Network
from harness.ports import GROUP_STEP

CLUSTER_ID = "9f3c0a4e5b6d7788"
PORT = 7001  # Of every node that has a namespace of its own.

# The [raft] keys of a cluster. With STEADY a busy host does not change the leader. HASTY has the
# program's defaults: for cases that tolerate an election at any time, or that need many.
STEADY = "election = 1s-2s\nheartbeat = 100ms\ndisk_stall = 5s\n"
HASTY = "election = 150ms-300ms\nheartbeat = 15ms\n"


class Node:
    """One node: its process while it runs, and what it said."""

    def __init__(self, cluster, number, address, place):
        self.cluster = cluster
        self.data = os.path.join(cluster.folder, f"n{number}")
        self.number = number
        self.address = address
        self.place = place
        self.process = None
        self.program = None  # Instead of THOLE.
        self.flags = []  # Of every start.
        self.said_path = os.path.join(cluster.folder, f"n{number}.err")

    def said(self):
        with open(self.said_path, encoding="utf-8", errors="replace") as file:
            return file.read()

    def format(self, *more, place=HERE):
        done = thole("format", "-c", self.cluster.path, "--node", str(self.number), *more,
                     place=place, program=self.program)
        if done.returncode != 0:
            raise AssertionError(f"format of node {self.number}: {done.stderr}")

    def io_flags(self):
        """Where io_uring is denied, a node with a disk works without it."""
        if not harness.IO_FLAGS:
            return []
        with open(self.cluster.path, "rb") as file:
            return [] if b"durability = memory" in file.read() else harness.IO_FLAGS

    def start(self, *more, env=None, waits=True):
        """Start it, and return when it serves; without `waits`, at once: it has a log to mend."""
        assert self.process is None
        if NET and self.place is not HERE:
            self.place.run("ip", "address", "flush", "dev", "eth0")
            more = ["--net", NET, *more]
        with open(self.said_path, "w", encoding="utf-8") as said:
            self.process = self.place.popen(  # It dies with the thread that calls this.
                "setpriv", "--pdeathsig", "KILL", "--",
                self.program or harness.THOLE, "start", "-c", self.cluster.path,
                "--node", str(self.number), *self.io_flags(), *self.flags, *more,
                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=said,
                env=env, restore_signals=False)
        if waits:
            self.wait_serving()

    def wait_serving(self):
        """Until it serves."""
        serving = f"serving node {self.number} pid {self.process.pid} address {self.address}"
        self.cluster.wait(lambda: serving in self.said() or self.process.poll() is not None,
                          f"node {self.number} serves")
        if self.process.poll() is not None:
            raise AssertionError(f"node {self.number} ended with {self.process.returncode}: "
                                 f"{self.said()[-2000:]}")

    def wait_end(self):
        """Its exit code, once it has ended by itself or by a signal."""
        code = self.process.wait(timeout=PATIENCE_S)
        self.process = None
        return code

    def stop(self):
        """SIGTERM; returns the exit code."""
        self.process.send_signal(signal.SIGTERM)
        return self.wait_end()

    def kill(self):
        self.process.kill()
        return self.wait_end()

    def pause(self):
        """Returns when every thread stands: the one that takes the signal may get to run late."""
        self.process.send_signal(signal.SIGSTOP)
        self.cluster.wait(lambda: thread_states(self.process.pid) <= {"T"}, "it stands")

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def wait_asleep(self):
        """Until all its threads wait in the kernel. One that polls is runnable on any host."""
        self.cluster.wait(lambda: thread_states(self.process.pid) == {"S"}, "it sleeps")


def record_of(line):
    found = json.loads(line)
    assert found["term"] >= 1
    if "data" in found:
        return found["offset"], found["data"].encode()
    return found["offset"], base64.b64decode(found["data_base64"], validate=True)


class Log:
    """`thole append` and `thole read` for a cluster or one of its groups, run at its `place`.

    Both methods fail unless the command exits with `code`. `path` names another configuration file,
    and further keywords, such as `program` and `env`, go to thole().
    """

    def append(self, lines, *flags, **more):
        """Append a list of lines, as bytes or text, and return their offsets. Bytes instead of a
        list are the command's whole input."""
        assert not isinstance(lines, str), "put the line into a list"
        if not isinstance(lines, bytes):
            lines = b"".join((line.encode() if isinstance(line, str) else line) + b"\n"
                             for line in lines)
        return [int(line) for line in self._output("append", *flags, input=lines, **more)]

    def read(self, *flags, offsets=False, **more):
        """The printed lines, as bytes. With `offsets`, the records as (offset, bytes)."""
        if offsets:
            return [record_of(line) for line in self._output("read", "--json", *flags, **more)]
        return self._output("read", *flags, **more)

    def _output(self, command, *flags, path=None, code=0, **more):
        done = thole(command, "-c", path or self.path, *map(str, flags), place=self.place,
                     text=False, **more)
        if done.returncode != code:
            raise AssertionError(f"{command} ended with {done.returncode} instead of {code}: "
                                 f"{done.stderr.decode(errors='replace')}")
        *lines, rest = done.stdout.split(b"\n")
        assert not rest, f"{command} left a line unfinished: {rest[-200:]}"
        return lines


class Group(Log):
    """One Raft group of a cluster. Commands reach it through `path`, a file without `groups`. The
    harness derives that file itself, so a node that derives other ids, ports or folders fails."""

    def __init__(self, cluster, number):
        self.cluster = cluster
        self.number = number

    @property
    def path(self):
        return self.path_for(self.cluster.path)

    @property
    def place(self):
        return self.cluster.place

    def path_for(self, path):
        """This group's file for a file of the whole cluster."""
        return f"{path}.{self.number}" if len(self.cluster.groups) > 1 else path

    def address(self, address):
        host, port = address.rsplit(":", 1)
        return f"{host}:{int(port) + GROUP_STEP * self.number}"

    def data(self, data):
        return os.path.join(data, f"group{self.number}") if self.number > 0 else data

    def cluster_id(self, text):
        mixed = (int(text, 16) + self.number * 0x9e3779b97f4a7c15) % 2**64
        mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9 % 2**64
        mixed = (mixed ^ mixed >> 27) * 0x94d049bb133111eb % 2**64
        return f"{mixed ^ mixed >> 31:016x}" if self.number > 0 else text

    def write_file(self, path):
        derive = {"id": self.cluster_id, "address": self.address, "data": self.data}
        with open(path, encoding="ascii") as file:
            text = re.sub(r"(?m)^groups = .*\n", "", file.read())
        with open(self.path_for(path) + ".new", "w", encoding="ascii") as out:
            out.write(re.sub(r"(?m)^(id|address|data) = (.*)$",
                             lambda key: f"{key[1]} = {derive[key[1]](key[2])}", text))
        os.replace(out.name, self.path_for(path))

    def status(self):
        """The object of `thole status --json`, with its exit code and what it says besides."""
        done = thole("status", "-c", self.path, "--json", place=self.place)
        found = json.loads(done.stdout)
        found["exit"] = done.returncode
        found["notes"] = done.stderr
        return found


def prepare_host(net: Network, name: str, groups: int) -> tuple[str, harness.Place]:
    """Give a host the queues that a node needs. Returns the address and the place of that node."""
    if groups > 1 and NET and NET.startswith("af_xdp"):
        net.set_queues(name, groups)
    return f"{net.address(name)}:{PORT}", net[name]


class Cluster(Log):
    """Nodes 1 to `count` of one configuration, nothing formatted or started yet.

    With a network, node K stands at its host nK, and commands run at `place`, first of all its host
    `home`, which is to be out of every cut. `data` names the data folders or devices of the nodes,
    where they are not those of this cluster's own folder. `raft` is the text of the [raft] keys,
    and `extra` follows it. `path` is the file with all `groups`.

    `keys` are the lines of `keys_path`, the file `cluster.keys` that nodes and clients find beside
    the configuration. With None the configuration says `keys = none`, which is only for tests whose
    subject needs plain frames. With no lines there is neither that setting nor a key file.
    """

    def __init__(self, count=3, durability="dsync", extra="", storage="",
                 size="32MiB", segment="1MiB", net=None, data=None, raft=STEADY, groups=GROUPS,
                 keys=key_files.ALL):
        self.groups = [Group(self, number) for number in range(groups)]
        self.folder = harness.scratch_folder()
        self.path = os.path.join(self.folder, "cluster.ini")
        self.id = CLUSTER_ID
        self.keys_path = os.path.join(self.folder, "cluster.keys")
        self.keys_setting = "keys = none\n" if keys is None else ""
        if keys:
            key_files.write(self.keys_path, keys)
        if net is None:
            self.place = HERE
            self.nodes = [Node(self, number, f"127.0.0.1:{port}", HERE)
                          for number, port in enumerate(free_ports(count, groups), 1)]
        else:
            self.place = net["home"]
            self.nodes = [Node(self, number, *prepare_host(net, f"n{number}", groups))
                          for number in range(1, count + 1)]
        for node in self.nodes:
            node.data = node.data if data is None else data[node.number - 1]
        with open(self.path, "w", encoding="ascii") as out:
            out.write(self.cluster_section())
            for node in self.nodes:
                out.write(f"[node {node.number}]\naddress = {node.address}\n"
                          f"data = {f'n{node.number}' if data is None else node.data}\n")
            out.write(f"[net]\nspec = udp\n[storage]\nsize = {size}\nsegment = {segment}\n"
                      f"durability = {durability}\n{storage}"
                      f"[raft]\n{raft}{extra}")
        self.write_group_files(self.path)

    def __getitem__(self, number):
        return self.nodes[number - 1]

    def cluster_section(self):
        groups = f"groups = {len(self.groups)}\n" if len(self.groups) > 1 else ""
        return f"[cluster]\nid = {self.id}\n{groups}{self.keys_setting}"

    @functools.cached_property
    def plain_path(self):
        """A copy of the configuration with `keys = none`."""
        with open(self.path, encoding="ascii") as file:
            text = re.sub(r"(?m)^keys = .*\n", "", file.read())
        with open(os.path.join(self.folder, "plain.ini"), "w", encoding="ascii") as out:
            out.write(text.replace("[cluster]\n", "[cluster]\nkeys = none\n"))
        return out.name

    def give_to_nobody(self):
        """Let the user of harness.NOBODY own the folder and the key file. Their group may still
        read them, which root needs in a user namespace."""
        for path, mode in (self.folder, 0o750), (self.keys_path, 0o640):
            os.chown(path, 65534, -1)
            os.chmod(path, mode)

    def close(self):
        for node in self.nodes:
            if node.process is not None:
                node.process.kill()  # A stopped process, too.
                node.process.wait()
                node.process = None
        shutil.rmtree(self.folder, ignore_errors=True)

    def format(self):
        for node in self.nodes:
            node.format()

    def start(self):
        for node in self.nodes:
            node.start(waits=False)
        for node in self.nodes:
            node.wait_serving()

    def stop(self, full=False):
        """Stop all of a healthy cluster, or of a full one; their logs are equal then. The leader
        last: it would hand over, and some logs would have the next one's no-op."""
        leader = (self.wait_full() if full else self.wait_healthy())["leader"]
        for node in sorted(self.nodes, key=lambda node: node.number == leader):
            code = node.stop()
            assert code == 0, f"node {node.number} ended with {code}: {node.said()[-2000:]}"

    def group(self, number):
        return self.groups[number]

    @property
    def watched(self):
        """The group whose status and leader the methods of the cluster return: the last one."""
        return self.groups[-1]

    def write_group_files(self, path):
        """With several groups, write PATH.G for each: an ordinary file of that group alone."""
        for group in self.groups if len(self.groups) > 1 else []:
            group.write_file(path)

    def status(self):
        return self.watched.status()

    def wait(self, holds, what):
        """Until `holds()` is true; its value. A failure describes the cluster."""
        return harness.wait_for(holds, what, self.describe)

    def wait_status(self, holds, what):
        """Until each group has had a status as wanted; that of the watched group."""
        def look(group):
            found = group.status()
            return found if holds(found) else None
        return [self.wait(lambda group=group: look(group), what) for group in self.groups][-1]

    def wait_healthy(self):
        return self.wait_status(lambda found: found["healthy"], "the cluster is healthy")

    def wait_full(self):
        """Until nothing is wrong but that the log is full."""
        return self.wait_status(lambda found: found["available"] and not found["healthy"] and
                                re.fullmatch("the log is full.*\n", found["notes"]),
                                "the log is full, and nothing else is wrong")

    def wait_other_leader(self, number):
        """Until the cluster is available under another leader than this one."""
        return self.wait_status(
            lambda found: found["available"] and found["leader"] not in (None, number),
            f"another than node {number} leads")

    def describe(self):
        words = [f"status {group.status()}" for group in self.groups]
        for node in self.nodes:
            if os.path.exists(node.said_path):
                words.append(f"node {node.number} said: {node.said()[-500:]}")
            if node.process is not None and node.process.poll() is not None:
                words.append(f"node {node.number} has ended with {node.process.returncode}")
        return "\n".join(words)


class Case(harness.Case):
    """A test with clusters of its own."""

    def cluster(self, *arguments, **more):
        made = Cluster(*arguments, **more)
        self.addCleanup(made.close)
        return made

    def healthy(self, **more):
        """Formatted nodes that serve, three without a `count`; and their status."""
        made = self.cluster(**more)
        made.format()
        made.start()
        return made, made.wait_healthy()


class Light(Case):
    """A test that puts no load on its clusters. Their logs are small, because a format writes all
    of a log, and their nodes wait in the kernel instead of polling after each request."""

    def cluster(self, *arguments, size="8MiB", **more):
        made = super().cluster(*arguments, size=size, **more)
        for node in made.nodes:
            node.flags = ["--idle", "block"]
        return made
