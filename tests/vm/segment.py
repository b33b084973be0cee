"""The private Ethernet segment of the guests: `thole lab` without nodes.

Each guest has a host of the lab, whose port is a bridge of two taps: one NIC for the node, and one
for the guest's kernel. So `thole lab cut vm1` and the other faults apply to guests, too."""
import json
import subprocess

# Ends a program with this one, in whatever way this one ends.
BOUND = ["setpriv", "--pdeathsig", "KILL", "--"]

BRIDGE = """set -e
ip address flush dev eth0
ip link add br0 type bridge
ip link set eth0 master br0
ip link set br0 up
ip tuntap add node mode tap $1
ip tuntap add kernel mode tap
for tap in node kernel; do
    ip link set $tap mtu $0 master br0 up
done
"""


class Segment:
    def __init__(self, thole, folder, guests, hosts, machine):
        """`guests` and `hosts` are names. Clients run on the host `home`."""
        self.thole = str(thole)
        self.folder = folder / "lab"
        mtu = machine.mtu
        names = [*guests, *hosts, "home"]
        self.process = subprocess.Popen(
            [*BOUND, self.thole, "lab", "up", "--no-nodes", "--hold", "--hosts", ",".join(names),
             "--dir", self.folder],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        try:
            if not self.process.stdout.readline():  # It prints a line when all is there.
                raise RuntimeError(f"no network: {self.process.stderr.read().strip()}")
            self.addresses = {name: f"10.77.0.{at}" for at, name in enumerate(names, start=1)}
            switch = json.loads((self.folder / "lab.json").read_text())["switch"]["namespace"]
            for name in names:
                self.run(name, "nsenter", f"--net={switch}", "ip", "link", "set", "dev", name,
                         "mtu", str(mtu))
                self.run(name, "ip", "link", "set", "eth0", "mtu", str(mtu))
            for guest in guests:
                self.run(guest, "sh", "-c", BRIDGE, str(mtu),
                         "multi_queue" if machine.tap_queues > 1 else "")
        except BaseException:
            self.close()
            raise

    def run(self, name, *command):
        done = subprocess.run(self.enter(name, *command), capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(f"no network for {name}: {done.stderr.strip()}")

    def enter(self, name, *command):
        """The command line that runs `command` on a host."""
        return [self.thole, "lab", "shell", "--dir", self.folder, name, "--", *command]

    def close(self):
        self.process.terminate()
        self.process.communicate()
