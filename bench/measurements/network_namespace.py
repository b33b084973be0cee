"""Move this process into a network namespace of its own, whose loopback has the MTU of Ethernet."""
import ctypes
import fcntl
import os
import pathlib
import socket
import struct

MTU = 1500
CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
SIOCSIFFLAGS, SIOCSIFMTU, IFF_UP = 0x8914, 0x8922, 1


def unshare(flags: int) -> None:
    if ctypes.CDLL(None, use_errno=True).unshare(flags) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def create(as_root: bool) -> None:
    user, group = os.geteuid(), os.getegid()
    try:
        unshare(CLONE_NEWNET)
    except PermissionError:
        unshare(CLONE_NEWUSER | CLONE_NEWNET)
        for name, text in [("setgroups", "deny"), ("uid_map", f"{0 if as_root else user} {user} 1"),
                           ("gid_map", f"{0 if as_root else group} {group} 1")]:
            pathlib.Path("/proc/self", name).write_text(text, encoding="ascii")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
        fcntl.ioctl(control, SIOCSIFMTU, struct.pack("16si20x", b"lo", MTU))
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", IFF_UP))


def enter(as_root: bool = False) -> str | None:
    """Return why there is no namespace, or None. A child tries first, because a process cannot
    leave a namespace that it failed to set up. With `as_root`, programs that an unprivileged
    caller starts may configure the namespace."""
    child = os.fork()
    if child == 0:
        code = 255
        try:
            create(as_root)
            code = 0
        except OSError as error:
            code = error.errno or code
        finally:
            os._exit(code)
    code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    if code != 0:
        return os.strerror(code) if code > 0 else f"signal {-code}"
    create(as_root)
    return None
