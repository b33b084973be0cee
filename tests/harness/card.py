"""A NIC with several queues, made of a tap. Unlike a veth, it takes the code of real
drivers. It steers UDP by its port, and gives all other packets, also ARP, to queue 0."""
import concurrent.futures
import ctypes
import fcntl
import os
import select
import struct
import threading

TUNSETIFF = 0x400454CA
IFF_TAP, IFF_MULTI_QUEUE, IFF_NO_PI = 0x2, 0x100, 0x1000
CLONE_NEWNET = 0x40000000


def open_queue(namespace, name):
    """Add a queue to a tap in a network namespace. Only a new thread enters that."""
    def enter_and_open():
        with open(namespace, "rb") as file:
            assert ctypes.CDLL(None).setns(file.fileno(), CLONE_NEWNET) == 0
        return os.open("/dev/net/tun", os.O_RDWR)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        fd = pool.submit(enter_and_open).result()
    flags = IFF_TAP | IFF_MULTI_QUEUE | IFF_NO_PI
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", name.encode(), flags))
    return fd


class Card:
    """The interface `card` of a host, on the switch of its network. `rules` has the queue of each
    UDP port. With a `vlan` the host's side has tags."""

    def __init__(self, net, host, queue_count, rules, vlan=0):
        self.rules = rules
        self.tag = struct.pack(">HH", 0x8100, vlan) if vlan else b""
        self.last_datagram = None
        self.queues = [open_queue(net.namespaces[host], "card") for _ in range(queue_count)]
        self.cable = open_queue(net.lab["switch"]["namespace"], f"to-{host}")
        bridge = net.do(net.switch, "ip -brief link show type bridge".split(), "").split()[0]
        net.do(net.switch, f"ip link set to-{host} master {bridge} up".split(), "")
        net.do(net[host], ["ip", "-batch", "-"], "link set eth0 down\nlink set card up\n")
        self.end = os.eventfd(0)
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def close(self):
        os.eventfd_write(self.end, 1)
        self.thread.join()
        for fd in self.end, self.cable, *self.queues:
            os.close(fd)

    def receive(self, packet):
        is_udp = packet[12:14] == b"\x08\x00" and packet[23] == 17
        queue = self.rules.get(int.from_bytes(packet[36:38], "big"), 0) if is_udp else 0
        self.last_datagram = packet if is_udp else self.last_datagram
        os.write(self.queues[queue], packet[:12] + self.tag + packet[12:])

    def run(self):
        while (fd := select.select([self.end, self.cable, *self.queues], [], [])[0][0]) != self.end:
            packet = os.read(fd, 65536)
            if fd == self.cable:
                self.receive(packet)
            elif packet[12:].startswith(self.tag):
                os.write(self.cable, packet[:12] + packet[12 + len(self.tag):])
