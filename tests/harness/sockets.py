"""The TCP sockets of processes, as /proc shows them."""
import pathlib
import socket

ESTABLISHED, LISTENING = "01", "0A"


def port_of(address):
    return int(address.rsplit(":", 1)[1])


def count_sockets(address, state, pid="self"):
    """The TCP sockets at this address that a process holds, in the network of `pid`."""
    rows = map(str.split, pathlib.Path(f"/proc/{pid}/net/tcp").read_text("ascii").splitlines())
    local = f"{socket.inet_aton(address.split(':')[0])[::-1].hex().upper()}:{port_of(address):04X}"
    return sum(row[1] == local and row[3] == state and row[9] != "0" for row in rows)
