"""An Ethernet switch that holds every frame for a time: `delay_switch.py INTERFACE...`.

Each line of its input sets that time in milliseconds, and is answered. It ends with its input.
"""
import collections
import select
import socket
import sys
import time

ALL_PROTOCOLS = 3
IPV4, UDP = b"\x08\x00", 17
UDP_CHECKSUM = slice(40, 42)


def open_port(interface):
    port = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    port.bind((interface, ALL_PROTOCOLS))
    return port


def main():
    ports = [open_port(interface) for interface in sys.argv[1:]]
    owners, held, delay_s = {}, collections.deque(), 0.0
    while True:
        wait_s = max(held[0][0] - time.monotonic(), 0) if held else None
        for source in select.select([sys.stdin, *ports], [], [], wait_s)[0]:
            if source is sys.stdin:
                line = sys.stdin.readline()
                if not line:
                    return
                delay_s = float(line) / 1000
                print(line, end="", flush=True)
                continue
            frame = bytearray(source.recv(4096))
            if frame[12:14] == IPV4 and frame[23] == UDP:
                frame[UDP_CHECKSUM] = bytes(2)  # None: a kernel leaves it to the NIC.
            owners[bytes(frame[6:12])] = source
            held.append((time.monotonic() + delay_s, source, frame))
        while held and held[0][0] <= time.monotonic():
            _, source, frame = held.popleft()
            owner = owners.get(bytes(frame[:6]))
            for port in [owner] if owner else [port for port in ports if port is not source]:
                try:
                    port.send(frame)
                except OSError:
                    pass  # The interface's queue is full, and a switch drops the frame.


if __name__ == "__main__":
    main()
