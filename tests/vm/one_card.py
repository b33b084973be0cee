"""Guests with one NIC, which a node shares with a TCP connection of the kernel.

The node of the second guest has a macvlan above a bond of that NIC, and that of the third guest
has its kernel's address."""
import select
import subprocess

from guest_cluster import GuestCluster
from segment import BOUND

PATIENCE_S = 120
BOND = ["modprobe bonding mode=active-backup", "modprobe macvlan", "ip link set node down",
        "ip link set node name member", "echo +member >/sys/class/net/bond0/bonding/slaves",
        "ip link set bond0 up", "ip link add link bond0 name node type macvlan",
        "ip link set node up"]
CLIENT = 'exec 3<>/dev/tcp/$0/22; while read -r line; do echo "$line" >&3; head -n 1 <&3; done'


class OneCardCluster(GuestCluster):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.connections = {}

    def kernel_address(self, number: int) -> str:
        return "10.77.0.3" if number == 3 else super().kernel_address(number)

    def prepare_kernel(self, guest):
        address = self.kernel_address(guest.number)
        interface, commands = ("bond0", BOND) if guest.number == 2 else ("node", [])
        for command in [*commands, f"ip address add {address}/24 dev {interface}",
                        f"ip route add default via {self.segment.addresses['home']}",
                        "nc -l -p 22 -e cat >/dev/null 2>&1 &",
                        "until netstat -ltn | grep -q :22; do sleep 1; done"]:
            guest.run(command)
        self.disconnect(guest.name)  # The guest has lost its power.
        self.connections[guest.name] = subprocess.Popen(
            self.segment.enter("home", *BOUND, "bash", "-c", CLIENT, address),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.echo(guest.name)

    def echo(self, name):
        connection = self.connections[name]
        connection.stdin.write(b"echo\n")
        if (not select.select([connection.stdout], [], [], PATIENCE_S)[0] or
                connection.stdout.readline() != b"echo\n"):
            raise RuntimeError(f"the TCP connection of {name} is broken")

    def check_kernels(self):
        for guest in self.guests:
            self.echo(guest.name)
            yield f"{guest.name} keeps its TCP connection"
        for guest in self.guests[1:2]:
            yield guest.run("thole net ls").rstrip()

    def disconnect(self, name):
        if name in self.connections:
            with self.connections.pop(name) as connection:
                connection.kill()

    def close(self):
        for guest in self.guests:
            self.disconnect(guest.name)
        super().close()
