"""Run a command to which the kernel refuses io_uring, as a container's seccomp profile does:
forbid.py ERROR COMMAND..., where ERROR is ENOSYS or EPERM; or for which reads that begin at an
offset of a file fail: forbid.py EIO@OFFSET COMMAND..., or never end: forbid.py HANG@OFFSET
COMMAND...; or whose submits to an io_uring never return: forbid.py HANG@submit COMMAND...; or
which gets SIGSTOP at its first fsync() once a file exists: forbid.py STOP@PATH COMMAND...; or
whose thread T never returns from io_uring once FOLDER/T exists: forbid.py HOLD@FOLDER COMMAND....
Its process id is the command's."""
import ctypes
import errno
import fcntl
import os
import platform
import signal
import struct
import sys

PR_SET_PDEATHSIG, PR_SET_NO_NEW_PRIVS = 1, 38
SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER = 1, 8
SECCOMP_RET_ALLOW, SECCOMP_RET_ERRNO, SECCOMP_RET_USER_NOTIF = 0x7fff0000, 0x00050000, 0x7fc00000
SECCOMP = 317 if platform.machine() == "x86_64" else 277
IO_URING_SETUP, IO_URING_ENTER = 425, 426  # On every architecture.
PREADV2 = 327 if platform.machine() == "x86_64" else 286
FSYNC = 74 if platform.machine() == "x86_64" else 82
NOTIF_RECV, NOTIF_SEND, NOTIF_BYTES, NOTIF_FLAG_CONTINUE = 0xc0502100, 0xc0182101, 80, 1
OFFSET_AT = 40  # Of its fourth argument, of which the low half is enough here.
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06  # The call's number stands at offset 0.


LIBC = ctypes.CDLL(None, use_errno=True)
ZERO = ctypes.c_ulong(0)


class Instruction(ctypes.Structure):
    _fields_ = [("code", ctypes.c_uint16), ("yes", ctypes.c_uint8), ("no", ctypes.c_uint8),
                ("value", ctypes.c_uint32)]


class Program(ctypes.Structure):
    _fields_ = [("count", ctypes.c_uint16), ("filter", ctypes.POINTER(Instruction))]


def answer(parent, listener, path, holds):
    """Let every call go on that is not held. The signal interrupts the one that it comes for."""
    stopped = False
    while os.getppid() == parent:
        try:
            call = bytearray(NOTIF_BYTES)
            fcntl.ioctl(listener, NOTIF_RECV, call)
            if holds and os.path.exists(f"{path}/{struct.unpack_from('<I', call, 8)[0]}"):
                continue
            if not holds and not stopped and os.path.exists(path):
                stopped = True
                os.kill(parent, signal.SIGSTOP)
            fcntl.ioctl(listener, NOTIF_SEND,
                        struct.pack("<8sqiI", bytes(call[:8]), 0, 0, NOTIF_FLAG_CONTINUE))
        except (FileNotFoundError, InterruptedError):
            pass  # The call was interrupted, and will be repeated.


def hold(parent, listener, path, holds):
    """Keep the descriptor that answers the filter for as long as the command lives. Without a path
    never answer."""
    child = os.fork()
    if child == 0:
        LIBC.prctl(PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL), ZERO, ZERO, ZERO)
        if path is not None:
            answer(parent, listener, path, holds)
        while os.getppid() == parent:
            signal.pause()
        os._exit(0)


def forbid(verdict, offset=None, path=None):
    checks = [Instruction(LOAD, 0, 0, 0), Instruction(JUMP_IF_EQUAL, 0, 1, IO_URING_SETUP)]
    if offset == "submit":
        checks[1].value = IO_URING_ENTER
    elif path is not None:
        checks[1].value = FSYNC
    elif offset is not None:
        checks = [Instruction(LOAD, 0, 0, 0), Instruction(JUMP_IF_EQUAL, 0, 3, PREADV2),
                  Instruction(LOAD, 0, 0, OFFSET_AT), Instruction(JUMP_IF_EQUAL, 0, 1, offset)]
    checks += [Instruction(RETURN, 0, 0, verdict), Instruction(RETURN, 0, 0, SECCOMP_RET_ALLOW)]
    program = Program(len(checks), (Instruction * len(checks))(*checks))
    hangs = verdict == SECCOMP_RET_USER_NOTIF
    flags = ctypes.c_ulong(SECCOMP_FILTER_FLAG_NEW_LISTENER if hangs else 0)
    listener = -1
    if LIBC.prctl(PR_SET_NO_NEW_PRIVS, ctypes.c_ulong(1), ZERO, ZERO, ZERO) == 0:
        listener = LIBC.syscall(ctypes.c_long(SECCOMP), ctypes.c_ulong(SECCOMP_SET_MODE_FILTER),
                                flags, ctypes.byref(program))
    if listener < 0:
        sys.exit(f"cannot set a filter: {os.strerror(ctypes.get_errno())}")
    if hangs:
        hold(os.getpid(), listener, path, offset == "submit")


if __name__ == "__main__":
    name, _, at = sys.argv[1].partition("@")
    if name == "STOP":
        forbid(SECCOMP_RET_USER_NOTIF, path=at)
    elif name == "HOLD":
        forbid(SECCOMP_RET_USER_NOTIF, "submit", at)
    else:
        forbid(SECCOMP_RET_USER_NOTIF if name == "HANG"
               else SECCOMP_RET_ERRNO | getattr(errno, name),
               int(at) if at.isdigit() else at or None)
    os.execvp(sys.argv[2], sys.argv[2:])
