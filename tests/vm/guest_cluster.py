"""A cluster whose first nodes run in guests, and the others on hosts of the same segment."""
import json
import os
import subprocess

from guest import Guest
from segment import BOUND, Segment

PORT = 7001
CARD = "0000:00:02.0"  # Of the node. The guest's kernel has eth1.
LOG_SIZE = "64MiB"
HEALTHY_WITHIN = "120s"
HUGE_PAGES = 64  # DPDK's virtio driver needs memory that is physically contiguous.

# How a guest gives the node's card to the port, and the port. docs/VMS.md has the same commands.
BIND = f"""
    echo {HUGE_PAGES} >/proc/sys/vm/nr_hugepages
    modprobe DRIVER
    echo {CARD} >/sys/bus/pci/devices/{CARD}/driver/unbind
    echo DRIVER >/sys/bus/pci/devices/{CARD}/driver_override
    echo {CARD} >/sys/bus/pci/drivers_probe"""
PREPARE = {
    "virtio": BIND.replace("DRIVER", "uio_pci_generic"),
    "vfio": "modprobe vfio_iommu_type1" + BIND.replace("DRIVER", "vfio-pci"),
    "af_xdp": "ip link set eth0 up",
    "af_packet": "ip link set eth0 up",
}
SPECS = {"virtio": f"pci:{CARD}", "vfio": f"pci:{CARD}", "af_xdp": "af_xdp:eth0",
         "af_packet": "af_packet:eth0"}


class GuestCluster:
    def __init__(self, thole, folder, image, options):
        self.thole = thole
        self.folder = folder
        self.net = options.net
        guests = [f"vm{number}" for number in range(1, options.guests + 1)]
        count = options.guests + options.hosts
        hosts = [f"host{number}" for number in range(options.guests + 1, count + 1)]
        self.names = guests + hosts
        self.processes = {}
        self.segment = Segment(thole, folder, guests, hosts)
        self.guests = [Guest(name, folder, self.segment.enter, image, options) for name in guests]
        self.config = folder / "cluster.ini"
        self.config.write_text(self.text(lambda name: folder / name))

    def check(self, command):
        """Run a command that must succeed. Returns its output."""
        done = subprocess.run(command, text=True, capture_output=True, cwd=self.folder)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(map(str, command))}: {done.stdout}{done.stderr}")
        return done.stdout

    def text(self, data):
        """The configuration. `data` is a function: where the log of a node is."""
        nodes = "".join(f"[node {number}]\naddress = {self.segment.addresses[name]}:{PORT}\n"
                        f"data = {data(name)}\n" for number, name in enumerate(self.names, start=1))
        return (f"[cluster]\nid = 9f3c0a4e5b6d7788\n{nodes}[storage]\nsize = {LOG_SIZE}\n"
                "durability = dsync\n[raft]\nelection = 1s-2s\nheartbeat = 50ms\n")

    def client(self, *command):
        """The command line that runs `thole` as a client on the host `home`."""
        return self.segment.enter("home", self.thole, *command)

    def format(self):
        for number in range(1, len(self.names) + 1):
            self.check([self.thole, "format", "-c", self.config, "--node", str(number)])

    def boot(self, guests):
        """Start guests and prepare their cards."""
        for guest in guests:
            guest.start()
        for guest in guests:
            guest.wait()
            guest.write("/etc/cluster.ini", self.text(lambda name: "/dev/vda"))
            for line in PREPARE[self.net].strip().splitlines():
                guest.run(line.strip())
            guest.run(f"ip address add 10.77.0.{100 + guest.number}/24 dev eth1")
            guest.run("ip link set eth1 up")

    def start_nodes(self, guests):
        """Start the nodes of these guests, and those on hosts that do not run yet."""
        # A loop that polls without a pause would take a CPU from the other guests.
        idle = "auto" if os.cpu_count() > len(self.names) else "sleep"
        for guest in guests:
            guest.run(f"thole start --node {guest.number} --idle {idle} --net {SPECS[self.net]} "
                      ">/tmp/node.txt 2>&1 &")
        for number, name in enumerate(self.names, start=1):
            if name.startswith("host") and name not in self.processes:
                command = [self.thole, "start", "-c", self.config, "--node", str(number),
                           "--idle", idle]
                with open(self.folder / f"{name}.txt", "wb") as output:
                    self.processes[name] = subprocess.Popen(
                        self.segment.enter(name, *BOUND, *command), stdin=subprocess.DEVNULL,
                        stdout=output, stderr=output)
        try:
            self.check(self.client("check", "-c", self.config, "--wait", HEALTHY_WITHIN))
        except RuntimeError as error:
            said = "\n".join(f"{name}: {line}" for name, line in self.node_lines())
            raise RuntimeError(f"{error}{said}") from None

    def node_lines(self):
        """Yield what the nodes have printed: the name of a guest or host, and a line."""
        texts = {guest.name: guest.run("cat /tmp/node.txt") for guest in self.guests}
        texts.update({name: (self.folder / f"{name}.txt").read_text() for name in self.processes})
        for name, text in texts.items():
            for line in text.splitlines():
                yield name, line

    def leading_guest(self):
        """The guest whose node leads; the last guest if none does."""
        done = subprocess.run(self.client("status", "-c", self.config, "--json"),
                              stdout=subprocess.PIPE)
        leader = json.loads(done.stdout)["leader"]
        return next((guest for guest in self.guests if guest.number == leader), self.guests[-1])

    def close(self):
        for guest in self.guests:
            guest.kill()
        for process in self.processes.values():
            process.kill()
            process.wait()
        self.segment.close()
