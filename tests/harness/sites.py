"""Two sites with a long link between them: 10.0.0.0/24 and 10.1.0.0/24.

Each site is a network namespace that has all its addresses. Not every kernel has netem, so a relay
in each one delays the packets of a TUN device. This file is also the program of that relay.
"""
import fcntl
import os
import queue
import socket
import struct
import subprocess
import sys
import threading
import time
import unittest

from harness import Place, network

TUNSETIFF = 0x400454ca
TUN_WITHOUT_HEADER = 0x1001  # IFF_TUN | IFF_NO_PI
PACKET_BYTES_MAX = 65536
NETWORKS = ("10.0.0.", "10.1.0.")


def relay(site: int, link: socket.socket, delay_s: float) -> None:
    """Carry packets between this namespace and the other one, until stdin ends."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"far", TUN_WITHOUT_HEADER))
    steps = ["link set lo up", "link set far up",
             *(f"address add {NETWORKS[site]}{host}/32 dev far" for host in range(1, 7)),
             f"route add {NETWORKS[1 - site]}0/24 dev far"]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(steps), text=True, check=True)
    arrived: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

    def send() -> None:
        while True:
            link.send(os.read(device, PACKET_BYTES_MAX))

    def receive() -> None:
        while packet := link.recv(PACKET_BYTES_MAX):
            arrived.put((time.monotonic() + delay_s, packet))

    def deliver() -> None:
        while True:
            due, packet = arrived.get()
            time.sleep(max(0.0, due - time.monotonic()))
            os.write(device, packet)

    for work in (send, receive, deliver):
        threading.Thread(target=work, daemon=True).start()
    print(flush=True)
    sys.stdin.read()


class Sites:
    def __init__(self, case: unittest.TestCase, round_trip_s: float) -> None:
        network.need()
        if not os.path.exists("/dev/net/tun"):
            raise unittest.SkipTest("a long link needs /dev/net/tun")
        self.places: list[Place] = []
        for site, link in enumerate(socket.socketpair(type=socket.SOCK_SEQPACKET)):
            with link:
                process = subprocess.Popen(
                    ["unshare", "--net", sys.executable, "-m", __name__, str(site),
                     str(link.fileno()), str(round_trip_s / 2)],
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=[link.fileno()])
            case.addCleanup(process.communicate)
            assert process.stdout is not None and process.stdout.readline()
            self.places.append(network.place_in(f"/proc/{process.pid}/ns/net"))

    def place_of(self, host: str) -> Place:
        return self.places[NETWORKS.index(host.rstrip("0123456789"))]


if __name__ == "__main__":
    relay(int(sys.argv[1]), socket.socket(fileno=int(sys.argv[2])), float(sys.argv[3]))
