"""A cluster whose first nodes run in guests, and the others on hosts of the same segment."""
import json
import os
import subprocess

from guest import Guest
from segment import BOUND, Segment

PORT = 7001
LOG_SIZE = "128MiB"
HEALTHY_TRIES = 24
ENDED = "node ended with code"


class GuestCluster:
    def __init__(self, thole, folder, image, options):
        self.thole = thole
        self.folder = folder
        self.machine = options.machine
        self.election = "4s-5s" if options.crash else "1s-2s"
        guests = [f"vm{number}" for number in range(1, options.guests + 1)]
        count = options.guests + options.hosts
        hosts = [f"host{number}" for number in range(options.guests + 1, count + 1)]
        self.names = guests + hosts
        self.processes = {}
        self.segment = Segment(thole, folder, guests, hosts, self.machine)
        self.guests = [Guest(name, folder, self.segment.enter, image, options) for name in guests]
        self.config = folder / "cluster.ini"
        self.config.write_text(self.text(lambda name: folder / name))
        self.keys = folder / "cluster.keys"

    def check(self, command):
        """Run a command that must succeed. Returns its output."""
        done = subprocess.run(command, text=True, capture_output=True, cwd=self.folder)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(map(str, command))}: {done.stdout}{done.stderr}")
        return done.stdout

    def text(self, data):
        """The configuration. `data` is a function: where the log of a node is."""
        nodes = "".join(f"[node {number}]\naddress = {self.segment.addresses[name]}:{PORT}\n"
                        f"data = {data(name)}\n{self.lifeline(number)}"
                        for number, name in enumerate(self.names, start=1))
        groups = f"groups = {self.machine.groups}\n" if self.machine.groups > 1 else ""
        return (f"[cluster]\nid = 9f3c0a4e5b6d7788\n{groups}{nodes}[storage]\nsize = {LOG_SIZE}\n"
                f"durability = dsync\n[raft]\nelection = {self.election}\nheartbeat = 50ms\n")

    def kernel_address(self, number: int) -> str:
        return f"10.77.0.{100 + number}"

    def lifeline(self, number: int) -> str:
        """The line for the section of a node. Those on hosts use their kernels' sockets."""
        return f"lifeline = {self.kernel_address(number)}\n" if number <= len(self.guests) else ""

    def client(self, *command):
        """The command line that runs `thole` as a client on the host `home`."""
        return self.segment.enter("home", self.thole, *command)

    def group_client(self, group, *command):
        """The same for a command that works on one group of the cluster."""
        choice = ["--group", str(group)] if self.machine.groups > 1 else []
        return self.client(*command, "-c", self.config, *choice)

    def format(self):
        self.check([self.thole, "key", "new", "nodes", "node", "--output", self.keys])
        for number in range(1, len(self.names) + 1):
            self.check([self.thole, "format", "-c", self.config, "--node", str(number)])

    def boot(self, guests):
        """Start guests and prepare their NICs."""
        for guest in guests:
            guest.start()
        for guest in guests:
            guest.wait()
            guest.write("/etc/cluster.ini", self.text(lambda name: self.machine.log_device))
            guest.write("/etc/cluster.keys", self.keys.read_text())
            guest.run("chmod 600 /etc/cluster.keys")
            for command in self.machine.disk_commands() + self.machine.card_commands():
                guest.run(command)
            self.prepare_kernel(guest)

    def prepare_kernel(self, guest):
        guest.run(f"ip address add {self.kernel_address(guest.number)}/24 dev kernel")
        guest.run(f"ip link set kernel mtu {min(self.machine.mtu, 1500)} up")

    def check_kernels(self):
        """Lines about what the guests' kernels do beside their nodes."""
        return []

    def start_nodes(self, guests):
        """Start the nodes of these guests, and those on hosts that do not run yet."""
        # A loop that polls without a pause would take a CPU from the other guests.
        pause = "block" if self.machine.net.startswith("af_") else "sleep"
        idle = "auto" if os.cpu_count() > len(self.names) else pause
        for guest in guests:
            guest.run(f"(thole start --node {guest.number} --idle {idle} --net {self.machine.spec}"
                      f"; echo {ENDED} $?) >/tmp/node.txt 2>&1 &")
        for number, name in enumerate(self.names, start=1):
            if name.startswith("host") and name not in self.processes:
                command = [self.thole, "start", "-c", self.config, "--node", str(number),
                           "--idle", idle]
                with open(self.folder / f"{name}.txt", "wb") as output:
                    self.processes[name] = subprocess.Popen(
                        self.segment.enter(name, *BOUND, *command), stdin=subprocess.DEVNULL,
                        stdout=output, stderr=output)
        if self.machine.has_rss:  # Requests to a node that does not poll yet would fill its rings.
            for guest in guests:
                guest.run(f"until grep -qE '^(serving|{ENDED})' /tmp/node.txt; do sleep 1; done")
        self.wait_healthy()

    def wait_healthy(self):
        for _ in range(HEALTHY_TRIES):
            done = subprocess.run(self.client("check", "-c", self.config, "--wait", "5s"),
                                  text=True, capture_output=True)
            if done.returncode == 0:
                return
            if self.has_ended():
                break
        raise RuntimeError(f"{done.stdout}{done.stderr}{self.said()}")

    def has_ended(self):
        """Whether the node of a guest has."""
        return any(line.startswith(ENDED) for _, line in self.node_lines())

    def said(self):
        return "\n".join(f"{name}: {line}" for name, line in self.node_lines())

    def node_lines(self):
        """Yield what the nodes have printed: the name of a guest or host, and a line."""
        texts = {guest.name: guest.run("cat /tmp/node.txt") for guest in self.guests}
        texts.update({name: (self.folder / f"{name}.txt").read_text() for name in self.processes})
        for name, text in texts.items():
            for line in text.splitlines():
                yield name, line

    def lead_from(self, guest):
        for group in range(self.machine.groups):
            self.check(self.group_client(group, "leader", "transfer", str(guest.number)))
        self.wait_healthy()

    def port_counters(self, guest, group):
        command = self.group_client(group, "net", "stat", "--node", str(guest.number), "--json")
        counters = json.loads(self.check(command))["nodes"][0]["counters"]
        return {name.removeprefix("port."): value for name, value in counters.items()}

    def close(self):
        for guest in self.guests:
            guest.kill()
        for process in self.processes.values():
            process.kill()
            process.wait()
        self.segment.close()
