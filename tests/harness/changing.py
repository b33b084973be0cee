"""What the tests of membership changes share: a cluster whose nodes come and go, each with a
configuration file of its own, and a load that outlives the changes."""
import json
import os
import threading
import types

import harness
from harness import cluster, history, key_files, load, network, thole
from harness.records import Stream

STEADY, HASTY = (dict(line.split(" = ") for line in text.splitlines())
                 for text in (cluster.STEADY, cluster.HASTY))
SETTINGS = {"storage": {"size": "8MiB", "segment": "512KiB"}, "raft": STEADY}
WAIT = f"{harness.PATIENCE_S}s"
WRITER_PAUSE_S = 0.03
HOSTS_MAX = 12  # With --net, each address that a case uses takes one host.


class Node(cluster.Node):
    """A node with a configuration file of its own."""

    def __init__(self, made, number, address):
        self.path = os.path.join(made.folder, f"n{number}.ini")
        own = types.SimpleNamespace(folder=made.folder, path=self.path, wait=made.wait)
        super().__init__(own, number, address, made.places.get(address, harness.HERE))

    @property
    def argument(self):
        """The node as `thole member` takes it."""
        return f"{self.number}={self.address}"


class Cluster(cluster.Cluster):
    """`nodes` are the nodes that the operator's file, `path`, lists. The first ones are 1 to
    `count`, not formatted yet. `storage` and `raft` are keys of these sections, and `flags` are for
    every start of a node. With a network, each new address is that of its next host."""

    node_keys = ""  # Further lines of each [node N].

    def __init__(self, count=3, storage=None, raft=None, flags=(), groups=harness.GROUPS, net=None,
                 keys=key_files.ALL):
        super().__init__(count=0, groups=groups, net=net, keys=keys)
        self.net = net
        self.settings = {"storage": {**SETTINGS["storage"], **(storage or {})},
                         "raft": {**SETTINGS["raft"], **(raft or {})}}
        self.places = {}  # By address.
        self.created = []
        self.flags = list(flags)
        self.nodes = [self.create(number) for number in range(1, count + 1)]
        self.write_all()

    def __getitem__(self, number):
        return next(node for node in reversed(self.created) if node.number == number)

    def close(self):
        self.nodes = self.created
        super().close()

    def new_address(self) -> str:
        """An address that no socket has now, and that this cluster has not used."""
        groups = len(self.groups)
        while True:
            if self.net is None:
                address, place = f"127.0.0.1:{harness.free_ports(1, groups)[0]}", harness.HERE
            else:
                address, place = cluster.prepare_host(self.net, f"n{len(self.places) + 1}", groups)
            if address not in self.places:
                self.places[address] = place
                return address

    def create(self, number, address=None):
        """A node that no file lists yet."""
        address = address or self.new_address()
        self.created.append(Node(self, number, address))
        self.created[-1].flags = self.flags
        return self.created[-1]

    def write(self, name, nodes, **changed):
        """Write a file that lists these nodes, and return its path. `changed` are sections with
        other keys than the cluster's. A program that starts meanwhile reads a whole file."""
        path = os.path.join(self.folder, name)
        with open(path + ".new", "w", encoding="ascii") as out:
            out.write(self.cluster_section())
            for node in nodes:
                out.write(f"[node {node.number}]\naddress = {node.address}\ndata = {node.data}\n")
                out.write(self.node_keys)
            for section, keys in self.settings.items():
                out.write(f"[{section}]\n")
                for key, value in {**keys, **changed.get(section, {})}.items():
                    out.write(f"{key} = {value}\n")
        os.replace(path + ".new", path)
        self.write_group_files(path)
        return path

    def write_all(self):
        """Give the operator and every node the same file."""
        for path in [self.path, *(node.path for node in self.nodes)]:
            self.write(path, self.nodes)

    def enlist(self, node):
        self.nodes[:] = [other for other in self.nodes if other.number != node.number] + [node]
        self.write(self.path, self.nodes)

    def forget(self, node):
        """Kill a node if it runs, and take it out of the operator's file."""
        self.nodes[:] = [other for other in self.nodes if other is not node]
        self.write(self.path, self.nodes)
        if node.process is not None:
            node.kill()

    def prepare(self, node, contacts=None, **changed):
        """Format a new node, with a file that lists it and `contacts` (the operator's nodes)."""
        others = [other for other in contacts or self.nodes
                  if other.number != node.number and other.address != node.address]
        self.write(node.path, [*others, node], **changed)
        node.format("--force")
        return node

    def launch(self, number, contacts=None, address=None, **changed):
        """A new node that runs, and is no member yet."""
        node = self.prepare(self.create(number, address), contacts, **changed)
        node.start()
        return node

    def command(self, *arguments, path=None):
        return thole(*map(str, arguments), "-c", path or self.path, place=self.place)

    def member(self, *arguments, path=None):
        return self.command("member", *arguments, path=path)

    def members(self, path=None, group=None):
        """The object of `thole member list --json`, from a leader with no change in progress."""
        path = (group or self.watched).path_for(path or self.path)

        def look():
            done = self.member("list", "--json", path=path)
            found = json.loads(done.stdout) if done.returncode == 0 else {"leader": None}
            return found if found["leader"] is not None and not found["changing"] else None
        return self.wait(look, "a leader lists committed members")

    def roles(self):
        """The role of each member; "mixed" where the groups differ."""
        first, *others = found = [
            {member["id"]: member["role"] for member in self.members(group=group)["members"]}
            for group in self.groups]
        return {number: role if all(one.get(number) == first.get(number) for one in others)
                else "mixed" for roles in found for number, role in roles.items()}

    def member_addresses(self, path=None):
        members = self.members(path, self.group(0))["members"]
        return {member["id"]: member["address"] for member in members}

    def leader(self):
        return self[self.members()["leader"]]

    def followers(self):
        leader = self.leader()
        return [node for node in self.nodes if node is not leader]

    def lead(self, node):
        def leads(group):
            return self.command("leader", "transfer", node.number, path=group.path).returncode == 0
        self.wait(lambda: all(map(leads, self.groups)), f"node {node.number} leads")

    def wait_said(self, node, words):
        self.wait(lambda: words in node.said(), f"node {node.number} says `{words}`")


class Case(cluster.Case):
    def cluster(self, *arguments, **more):
        if harness.NET:
            network.need()
            more["net"] = network.Network(["home", *(f"n{k + 1}" for k in range(HOSTS_MAX))])
            self.addCleanup(more["net"].close)
        made = Cluster(*arguments, **more)
        self.addCleanup(made.close)
        return made

    def serving(self, *arguments, **more):
        """A healthy cluster."""
        made = self.cluster(*arguments, **more)
        made.format()
        made.start()
        made.wait_healthy()
        return made

    def join(self, made, node):
        """Add a running node, and make it a voter."""
        self.assert_exit(made.member("add", node.argument), 0, f"node {node.number} as a learner")
        made.enlist(node)
        self.assert_exit(made.member("promote", node.number, "--wait", WAIT), 0)

    def assert_voters(self, made):
        """The operator's nodes are the members, and all vote."""
        self.assertEqual(made.roles(), {node.number: "voter" for node in made.nodes})


class Light(Case):
    """A test without load: its nodes wait in the kernel instead of polling after each request."""

    def cluster(self, *arguments, **more):
        return super().cluster(*arguments, flags=["--idle", "block"], **more)


class Traffic:
    """The load during changes. A session writer and a reader run from the beginning to the end, and
    their file lists only the first nodes. A client of load.py adds short-lived programs, which use
    the operator's file, and linearizable reads. Each group has such a client; the writer and the
    reader use the watched group."""

    def __init__(self, case, made, rng, filler_bytes=0):
        self.filler = b"x" * filler_bytes  # Ends each record of the writer.
        self.case = case
        self.made = made
        path = made.watched.path_for(made.write("first.ini", made.nodes))
        self.sent = history.History()
        self.reader = Stream(case, "tail", "-c", path, "--follow", "--from", "0", place=made.place)
        self.writer = Stream(case, "append", "-c", path, "--session", "steady", "--first", "1",
                             place=made.place)
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.write)
        self.thread.start()
        self.load = load.Load(made, rng, {"c1": made.place}, groups=made.groups)
        case.addCleanup(self.stop)

    def write(self):
        while not self.stopped.wait(WRITER_PAUSE_S):
            number = len(self.sent.appends) + 1
            payload = b"steady %d" % number + self.filler
            append = history.Append("steady", number, payload, load.now())
            self.sent.appends.append(append)
            if not self.writer.put(append.payload):
                return

    def stop(self):
        self.stopped.set()
        self.thread.join()
        self.load.stop()

    def wait_progress(self):
        """Until the reader has a record that the writer sends after this call."""
        count = len(self.sent.appends) + 1

        def look():
            for stream in (self.writer, self.reader):
                if stream.process.poll() is not None:
                    raise AssertionError(f"{stream.process.args}: {stream.end()}")
            return (len(self.writer.lines) >= count
                    and len(self.reader.lines) > int(self.writer.lines[count - 1]))
        self.made.wait(look, "the writer and the reader go on")
        self.load.wait_progress(1)

    def finish(self):
        """End the load. Every member and the reader have each record once, at its offset."""
        case = self.case
        self.wait_progress()
        self.stop()
        self.load.check_alive()
        case.assertEqual(self.writer.end(), (0, ""))
        case.assertEqual(len(self.writer.lines), len(self.sent.appends))
        for append, offset in zip(self.sent.appends, self.writer.lines):
            append.acknowledge(int(offset), load.now())
        records = [self.check_group(group) for group in self.made.groups][-1]
        self.made.wait(lambda: len(self.reader.lines) >= len(records), "the reader has all records")
        case.assertTrue(self.reader.lines == records, "the reader has printed other records")
        self.made.stop()
        for node in self.made.nodes:
            for group in self.made.groups:
                case.assert_exit(thole("log", "verify", group.data(node.data)), 0)
        print(f"    {self.load.summary()}; {len(records)} records", flush=True)

    def check_group(self, group):
        """Every member has the records that were acknowledged. Returns them."""
        case = self.case
        whole = self.load.history(group)
        if group is self.made.watched:
            whole.merge(self.sent)
        case.assertEqual({append.fate for append in whole.appends}, {history.OK})
        records = group.read("--linearizable")
        case.assertEqual(history.check(whole, 0, records)[:20], [])
        for node in self.made.nodes:
            case.assertTrue(group.read("--linearizable", "--node", node.number) == records,
                            f"node {node.number} has other records")
        return records
