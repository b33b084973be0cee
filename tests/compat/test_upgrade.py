"""Clusters with nodes and clients of a release and of today's version, upgraded and taken back one
node at a time under load.

The programs of a release are built from the history, once in a build folder; without its commit, as
in a source archive or a shallow clone, the tests are skipped.
"""
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

import harness
import named_keys
import released
from harness import HERE, cluster, faults, history, keys, load
from harness.disks.logfile import LogFile, dump
from harness.metrics import Samples
from harness.records import Stream
from stored import payload

thole = harness.thole
LIBRARY_CLIENT = os.path.join(released.HERE, "library_client.py")
CLIENTS = ["c1", "c2", "c3", "c4", "c5"]
LINE_BYTES = 1000
# A log that does not become full, however long a slow host lets the clients write.
RING = {"size": "40MiB", "storage": "retention = 16MiB\n"}


class Versions(named_keys.Case, faults.FaultCase):
    """Nodes of `release` and of today. `self.old` and `self.new` are their programs."""

    def setUp(self):
        super().setUp()
        self.rng = harness.rng(self)
        self.old = self.release.build().thole
        self.new = harness.THOLE
        self.besides = history.History()
        self.new_environment = None  # Of today's nodes, after change().

    def make(self, programs, raft=cluster.HASTY, **more):
        """A cluster whose nodes run these programs; none is started."""
        self.made = self.cluster(raft=raft, **more)
        for node, program in zip(self.made.nodes, programs):
            node.program = program
        self.made.format()
        return self.made

    def serve(self, programs, **more):
        """The same, at work, with clients of both versions."""
        return self.start_under_load(self.make(programs, **more))

    def start_under_load(self, made):
        made.start()
        self.leader = made.wait_healthy()["leader"]
        self.clients = self.client_programs()
        self.load = load.Load(made, self.rng, dict.fromkeys(CLIENTS, HERE),
                              dict(zip(CLIENTS, self.clients)), made.groups)
        self.addCleanup(self.load.stop)
        self.load.wait_progress()
        return made

    def client_programs(self):
        """The commands of both versions, and programs with their libraries."""
        today = os.path.join(harness.REPOSITORY, released.BINDING)
        library = os.path.join(os.path.dirname(self.new), released.LIBRARY)
        return [self.old, self.new,
                self.write_client("old", self.release.binding, self.release.library),
                self.write_client("new", today, library),
                self.write_client("upgraded", self.release.binding, library)]

    def write_client(self, name, binding, library):
        path = os.path.join(self.made.folder, f"client-{name}")
        with open(path, "w", encoding="ascii") as out:
            out.write(f"#!/bin/sh\nexport PYTHONPATH={shlex.quote(binding)}\n"
                      f"export THOLE_LIBRARY={shlex.quote(library)}\n"
                      f"exec {shlex.quote(sys.executable)} {shlex.quote(LIBRARY_CLIENT)} \"$@\"\n")
        os.chmod(path, 0o755)
        return path

    def change_clients(self):
        """Every client dies, and goes on with another program."""
        self.rng.shuffle(self.clients)
        for client, program in zip(self.load.clients, self.clients):
            client.program = program
            client.kill()

    def change(self, number, program):
        """Stop a node and start it with a program. The other two serve all clients meanwhile."""
        node = self.made[number]
        self.assertEqual(node.stop(), 0, node.said())
        self.load.wait_progress()
        node.program = program
        node.start(env=self.new_environment if program == self.new else None)
        self.say(f"node {number} runs {'today' if program == self.new else self.release.version}")

    def agree(self, *warnings):
        """Both versions find the cluster healthy, and name the same leader. They give only these
        warnings and those of the key file."""
        programs = self.old, self.new

        def holds():
            leaders = {self.ask(program) for program in programs}
            return len(leaders) == 1 and None not in leaders and all(
                self.findings(program) == {*warnings, *self.key_warnings(program)}
                for program in programs)

        def describe():
            return "".join(f"{program} says {self.ask(program)} and finds {self.findings(program)}"
                           f"\n" for program in programs) + self.made.describe()
        harness.wait_for(holds, "both versions find the cluster healthy", describe)

    def ask(self, program):
        """Who leads a healthy cluster; None: it is not."""
        path = ["-c", self.made.path]
        if thole("check", *path, program=program).returncode != 0:
            return None
        if thole("status", *path, program=program).returncode != 0:
            return None
        return thole("leader", "show", *path, program=program).stdout

    def findings(self, program):
        """Their names, but for the one that the test causes by choosing leaders."""
        done = thole("status", "-c", self.made.path, "--json", program=program)
        return {one["name"] for group in released.objects(done.stdout)
                for one in group["findings"]} - {"leaders_uneven"}

    def key_warnings(self, program):
        """What the `check` of a program says of the key file."""
        if not os.path.exists(self.made.keys_path):
            return set()
        lines = pathlib.Path(self.made.keys_path).read_text("ascii").splitlines()
        running = {node.program for node in self.made.nodes}
        warnings = set()
        if "accept plain node" in lines and self.new in running:
            warnings.add("plain_accepted")
        # Old nodes lack a file that no setting names. Old commands compare the nodes' own wishes
        # for encryption.
        if len(running) > 1 and ("send plain" in lines or
                                 program == self.old and "encrypt" not in lines):
            warnings.add("keys_differ")
        return warnings

    def lead(self, number):
        """Let a node lead, by a command of either version."""
        program = self.rng.choice([self.old, self.new])
        path = self.made.watched.path
        self.made.wait(lambda: thole("leader", "transfer", str(number), "-c", path,
                                     program=program).returncode == 0, f"node {number} leads")

    def write(self, name, count, size=LINE_BYTES):
        """This many records through one client of either version."""
        appends = [history.Append(name, number, f"{name} {number} ".encode().ljust(size, b"x"),
                                  load.now()) for number in range(count)]
        self.besides.appends += appends
        done = subprocess.run(
            [self.rng.choice([self.old, self.new]), "append", "-c", self.made.path,
             "--timeout", "600s"],  # All lines wait from the start, so this limits their sum.
            input=b"".join(one.payload + b"\n" for one in appends), capture_output=True,
            check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        for append, offset in zip(appends, done.stdout.split(), strict=True):
            append.acknowledge(int(offset), load.now())

    def upgrade_and_take_back(self):
        """Change one node at a time. After each change both versions lead, if both run."""
        for program in (self.new, self.old):
            for number in self.rng.sample([1, 2, 3], 3):
                self.change(number, program)
                self.agree()
                self.change_clients()
                other = [node.number for node in self.made.nodes if node.program != program]
                for leader in (*other[:1], number):
                    self.lead(leader)
                    self.load.wait_progress()
                self.made.wait_status(lambda found: found["level"] == released.LEVEL_SERVED,
                                      "a leader of today has raised a lower level")

    def finish(self):
        super().finish()
        for node in self.made.nodes:
            self.assert_exit(thole("log", "verify", node.data, program=self.old), 0)


class FirstLevel(Versions):
    release = released.V0_9_0

    def test_a_cluster_at_level_1_is_upgraded_and_taken_back_with_keys_turned_off(self):
        """Only today's nodes get the variable, and no file changes."""
        self.new_environment = keys.environment("none")
        stored = self.release.unpack(self.addCleanup, level=1)
        made = self.made = self.cluster(raft=cluster.HASTY, groups=1, keys=(), **RING,
                                        segment=released.STORAGE["segment"])
        for node in made.nodes:
            node.program = self.old
            shutil.copytree(os.path.join(stored, f"n{node.number}"), node.data)
            self.assert_exit(thole("log", "resize", "-c", made.path, "--node", str(node.number),
                                   program=self.old), 0)
        for record in released.read_told(stored)["read"]:
            append = history.Append("stored", record["offset"], payload(record), load.now())
            append.acknowledge(record["offset"], load.now())
            self.besides.appends.append(append)
        self.start_under_load(made)
        self.assertEqual(made.wait_healthy()["level"], 1)
        self.upgrade_and_take_back()
        self.finish()


@released.each_program
class Upgrade(Versions):
    def change_all(self, program):
        for node in self.made.nodes:
            self.change(node.number, program)
            self.agree()

    def send_modes(self):
        done = thole("net", "stat", "-c", self.made.path, "--json")
        return {node.get("facts", {}).get("keys.send") for node in self.object_of(done)["nodes"]}

    def turn_keys_on(self, key):
        """Take nodes of today through the two last passes. Only the clients of the release's
        library restart, because they need the setting."""
        made = self.made
        term = made.wait_healthy()["nodes"][0]["term"]
        named_keys.name_keys(made)
        for client in self.load.clients:
            if client.program == self.old or client.program.endswith("client-old"):
                client.kill()
        for lines in [key, "accept plain node"], [key]:
            self.load.wait_progress(2 * load.LINES_UNDER_WAY_MAX)
            keys.write(made.keys_path, lines)
            made.wait(lambda: self.send_modes() == {"encrypted"}, "all nodes use their keys")
            self.agree()
        self.load.wait_progress(2 * load.LINES_UNDER_WAY_MAX)
        self.assertEqual({node["term"] for node in made.wait_healthy()["nodes"]}, {term})
        self.assert_exit(thole("read", "-c", made.plain_path), 6)

    def put(self, stream):
        """Append one record through a command that keeps running."""
        number = len(stream.lines)
        append = history.Append("stream", number, b"stream %d" % number, load.now())
        self.besides.appends.append(append)
        stream.put(append.payload)
        stream.wait_lines(number + 1)
        append.acknowledge(int(stream.lines[number]), load.now())

    def test_a_cluster_without_keys_is_upgraded_and_taken_back_and_then_gets_keys(self):
        made = self.serve([self.old] * 3, raft=cluster.STEADY, keys=(), **RING)
        for part in range(10):
            self.write(f"fill{part}", 2000)
        older_than_the_keys = Stream(self, "append", "-c", made.path, "--timeout", "600s")
        self.put(older_than_the_keys)
        key = thole("key", "new", "nodes", "node", program=self.old).stdout.strip()
        keys.write(made.keys_path, [key, *keys.PLAIN])
        self.upgrade_and_take_back()
        self.assertGreater(min(node["log_start_offset"] for node in made.status()["nodes"]), 0)
        self.change_all(self.new)
        self.turn_keys_on(key)
        self.put(older_than_the_keys)
        self.change(1, self.old)  # The setting is its way back.
        self.agree()
        self.finish()

    def test_a_node_catches_up_from_leaders_of_the_other_version(self):
        made = self.serve([self.old, self.new, self.new], size="64MiB")
        for away, others in ((1, self.new), (2, self.old)):
            for node in made.nodes:
                if node.number != away and node.program != others:
                    self.change(node.number, others)
            made.wait_healthy()
            made[away].kill()
            self.write(f"away{away}", 8000)  # More than a leader has in memory.
            made[away].start()
            self.agree()
        self.finish()

    def test_a_cluster_with_keys_groups_and_an_age_is_upgraded_and_taken_back(self):
        self.serve([self.old] * 3, raft=cluster.STEADY, groups=2, size=RING["size"],
                   storage=RING["storage"] + "retention_age = 7d\n")
        for program in self.new, self.old:
            self.change_all(program)
            self.change_clients()
        self.finish()

    def test_a_cluster_that_encrypts_is_upgraded_and_taken_back(self):
        self.serve([self.old] * 3, keys=keys.ALL + ["encrypt"], **RING)
        self.upgrade_and_take_back()
        self.finish()


@released.each_program
class Together(Versions):
    def test_nodes_of_both_versions_begin_a_cluster_whoever_leads(self):
        for first in (1, 2, 3):
            for programs in ([self.old, self.old, self.new], [self.old, self.new, self.new]):
                made = self.make(programs, size="8MiB", extra="disk_stall = 5s\n")
                self.start_slowly(made, first)
                self.assertEqual(made.wait_healthy()["leader"], first)
                self.assertEqual(made.status()["level"], self.release.level)
                self.agree()
                self.write(f"first{first}", 10)
                made.stop()

    def test_a_benchmark_measures_an_older_node(self):
        made = self.make([self.new, self.new, self.old], **RING)
        made.start()
        made.wait_healthy()
        done = thole("bench", "run", "-c", made.path, "--rate", "200", "--duration", "1s",
                     "--warmup", "0s", "--no-floor", "--json")
        self.assertIn(done.returncode, [0, 1], done.stderr)
        found = json.loads(done.stdout)
        self.assertEqual([node["version"] for node in found["nodes"]],
                         [found["tool"]["version"]] * 2 + [self.release.version])
        self.assertEqual([node["port"] for node in found["nodes"]], ["udp"] * 3)
        self.assertGreater(found["cost_per_record"]["servers_cpu_ns"], 0)
        self.assertGreater(found["cost_per_record"]["wire_bytes"], 0)
        done = thole("net", "stat", "-c", made.path, "--json", program=self.old)
        self.assert_exit(done, 0)
        nodes = json.loads(done.stdout)["nodes"]
        self.assertIn("loop.busy_ns", nodes[0]["counters"])
        self.assertEqual(nodes[2]["drops"]["frames.bad_field"], 0, "it gets no new request")

    def test_the_metrics_have_what_an_older_node_reports(self):
        made = self.make([self.new, self.new, self.old], **RING)
        made.start()
        made.wait_healthy()
        for _ in range(2):  # The second scrape shows what the first one has caused.
            done = thole("metrics", "-c", made.path)
            self.assert_exit(done, 0)
        found = Samples(done.stdout)
        self.assertEqual(found.by("node", "node_up"), dict.fromkeys("123", 1))
        self.assertEqual(set(found.by("node", "commit_duration_seconds_count")), set("123"))
        for reason in "bad_field", "unknown_kind":
            self.assertEqual(found.one("drops_total", node=3, reason=reason), 0, reason)

    def start_slowly(self, made, first):
        """Only node `first` stands for election at once, and it starts before the others."""
        shared = made.path
        slow = os.path.join(made.folder, "slow.ini")
        with open(shared, encoding="ascii") as file, open(slow, "w", encoding="ascii") as out:
            out.write(re.sub("election = .*", "election = 4s-5s", file.read()))
        for node in sorted(made.nodes, key=lambda node: node.number != first):
            made.path = shared if node.number == first else slow
            node.start()
        made.path = shared

    def test_damaged_logs_are_repaired_from_nodes_of_the_other_version(self):
        made = self.make([self.old, self.new, self.new], size="8MiB")
        made.start()
        made.wait_healthy()
        for part in range(10):
            self.write(f"part{part}", 3)
        made.stop()
        entries = [entry for entry in dump(made[1].data, "--headers")[0]
                   if entry["kind"] == "client"]
        for number, place in ((1, 2), (2, 5), (3, 5)):  # The second of them only node 1 still has.
            LogFile(made[number].data).flip(entries[place]["position"] + 200)
            self.assert_exit(thole("log", "verify", made[number].data), 1)
        for node in made.nodes:
            node.start(waits=False)
        self.agree("damage_found")
        self.assertEqual(load.read_all(made, 1)[1],
                         [append.payload for append in self.besides.appends])
        made.stop()
        for node in made.nodes:
            self.assert_exit(thole("log", "verify", node.data), 0)

    def test_commands_of_each_version_work_with_nodes_of_the_other(self):
        # With keys the backups would differ, because only the release notes the encryption.
        made = self.make([self.old, self.new, self.new], size="8MiB", keys=())
        for node in made.nodes:
            node.start(env=keys.environment("none" if node.program == self.new else None))
        made.wait_healthy()
        path = ["-c", made.path]
        self.write("line", 30)
        for leader in (1, 2):
            self.lead(leader)
            told = []
            for program, flag in ((self.old, "--linearizable"), (self.new, "--without-state")):
                copy = os.path.join(made.folder, "copy.bak")
                self.assert_exit(thole("backup", *path, flag, "-o", copy, program=program), 0)
                with open(copy, "rb") as file:
                    told.append([file.read()])
                os.remove(copy)
                for command in ("read --linearizable", "read --node 1", "read --node 2", "tail"):
                    done = thole(*command.split(), *path, program=program)
                    self.assert_exit(done, 0)
                    told[-1].append(done.stdout)
                done = thole("net", "stat", *path, program=program)
                self.assert_exit(done, 0)
            self.assertEqual(told[0], told[1])
            self.assert_exit(thole("backup", *path, "--output", f"{copy}{leader}"), 0)

    def test_commands_fail_with_the_exit_codes_that_they_had(self):
        made = self.make([self.old, self.new, self.new], size="8MiB")

        def expect(code, command):
            for program in (self.old, self.new):
                self.assert_exit(thole(*command.split(), cwd=made.folder, program=program), code)
        made.start()
        made.wait_healthy()
        for program in (self.old, self.new):
            made.append(["refused"], "--expect", "7", code=1, program=program)
        expect(2, "status -c cluster.ini --no-such-option")
        expect(2, "start -c cluster.ini --node 9")
        expect(3, "log ls n1")  # Its node runs.
        expect(3, "format -c cluster.ini --node 1")
        made[3].kill()
        made.wait_other_leader(3)
        expect(1, "check -c cluster.ini")
        for number in (1, 2):
            made[number].kill()
        expect(4, "leader show -c cluster.ini")


if __name__ == "__main__":
    harness.main()
