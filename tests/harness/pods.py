"""Nodes like the pods of a StatefulSet: one command line for all, and names for addresses.

Each pod has its own host name, and gets a new address of loopback at every start. All share an
/etc/hosts of the test's own, and ask no name server.
"""
import os
import shutil

import harness
from harness import Place, cluster

START = ["start", "--node", "auto", "--format", "--join", "--io", "auto", "--idle", "block"]


class Case(cluster.Light):
    """Node N runs in the pod `pod-N`. The file lists the first three, until list_nodes()."""

    # Of every start, beside START. With a file that exists, only survivors prevent a new log.
    flags = ("--new-log-if", "/dev/null")

    def pods(self, count=3, groups=2, **more):
        self.made = made = self.cluster(count, groups=groups, **more)
        self.start_count = 0
        self.publish()
        with open(os.path.join(made.folder, "nsswitch.conf"), "w", encoding="ascii") as out:
            out.write("hosts: files\n")
        made.place = self.place("client")
        harness.need_programs("unshare", "hostname")
        tried = made.place.run("true", capture_output=True, text=True)
        if tried.returncode != 0:
            self.skipTest("cannot make the namespaces of a pod here: " + tried.stderr.strip())
        with open(made.path, encoding="ascii") as file:
            self.text = file.read()
        for node in made.nodes:
            node.place = self.place(f"pod-{node.number}")
            port = node.address.split(":")[1]
            self.text = self.text.replace(node.address, f"pod-{node.number}.test:{port}")
        self.list_nodes(min(count, 3))
        return made

    def place(self, name, hosts="hosts"):
        script = ('mount --bind "$1/$3" /etc/hosts && hostname "$2" && '
                  'mount --bind "$1/nsswitch.conf" /etc/nsswitch.conf && shift 3 && exec "$@"')
        return Place([*harness.OWN_MOUNTS, "--uts", "sh", "-c", script, "sh", self.made.folder,
                      name, hosts])

    def list_nodes(self, count, *replacements):
        """Let the file list the first `count` nodes."""
        begin = self.text.find(f"[node {count + 1}]")
        text = self.text if begin < 0 else self.text[:begin] + self.text[self.text.index("[net]"):]
        for old, new in replacements:
            text = text.replace(old, new)
        with open(self.made.path, "w", encoding="ascii") as out:
            out.write(text)
        self.made.write_group_files(self.made.path)

    def publish(self, hosts="hosts"):
        """The file keeps its length, so that no lookup finds it empty."""
        path = os.path.join(self.made.folder, hosts)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT), "w", encoding="ascii") as out:
            out.write("".join(f"{node.address.split(':')[0]:15} pod-{node.number}.test\n"
                              for node in self.made.nodes if self.start_count > 0))

    def start(self, *numbers, hosts="hosts", joins=True):
        """Start these pods on new addresses, and wait until they serve. With another file of
        `hosts`, the other pods go on finding the old addresses."""
        for number in numbers:
            self.start_count += 1
            node = self.made[number]
            node.place = self.place(f"pod-{number}", hosts)
            node.address = f"127.0.1.{self.start_count}:{node.address.split(':')[1]}"
        self.publish(hosts)
        for number in numbers:
            self.launch(number, joins)
        for number in numbers:
            self.made[number].wait_serving()

    def launch(self, number, joins=True):
        node = self.made[number]
        words = [word for word in [*START, *self.flags] if joins or word != "--join"]
        with open(node.said_path, "w", encoding="utf-8") as said:
            node.process = node.place.popen("setpriv", "--pdeathsig", "KILL", "--", harness.THOLE,
                                            *words, "-c", self.made.path, stderr=said)

    def lose_volumes(self, *numbers):
        for number in numbers:
            self.made[number].kill()
            shutil.rmtree(self.made[number].data)

    def run_in(self, number, *words):
        return harness.thole(*words, "-c", self.made.path, place=self.made[number].place)

    def probe(self, number):
        return self.run_in(number, "check", "--node", "auto")

    def wait_ready(self, *numbers):
        for number in numbers:
            self.made.wait(lambda number=number: self.probe(number).returncode == 0,
                           f"pod {number} is ready")

    def wait_said(self, number, text, count=1):
        self.made.wait(lambda: self.made[number].said().count(text) >= count,
                       f"node {number} says: {text}")
