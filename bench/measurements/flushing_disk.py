"""A block device with a volatile cache and a slow flush. It needs root.

It is a loop device on a file of bench/speed/flushing_file.c. So the kernel queues and merges its
flushes as it does for any disk, which `thole start --slow-disk` cannot show.
"""
import contextlib
import errno
import fcntl
import os
import pathlib
import struct
import subprocess
import tempfile
from collections.abc import Iterator
from typing import BinaryIO

from .built import FLUSHING_FILE
from .peers_programs import Unavailable
from .processes import Failed, await_line, running

LOOP_CONTROL = "/dev/loop-control"
LOOP_CTL_GET_FREE, LOOP_CONFIGURE, LO_FLAGS_AUTOCLEAR = 0x4C82, 0x4C0A, 4
LOOP_CONFIG_BYTES, LOOP_FLAGS_AT = 304, 60  # Of struct loop_config.
BLOCK_BYTES = 4096
ATTEMPTS_MAX = 20  # Another program may take a free device first.


def why_unavailable() -> str | None:
    for path in "/dev/fuse", LOOP_CONTROL:
        if not os.access(path, os.R_OK | os.W_OK):
            return f"disks with a slow flush need root and {path}"
    return None


def attach(file: BinaryIO) -> BinaryIO:
    """The kernel removes the device when its last user closes it."""
    config = bytearray(LOOP_CONFIG_BYTES)
    struct.pack_into("=II", config, 0, file.fileno(), BLOCK_BYTES)
    struct.pack_into("=I", config, LOOP_FLAGS_AT, LO_FLAGS_AUTOCLEAR)
    for _ in range(ATTEMPTS_MAX):
        with open(LOOP_CONTROL, "rb", buffering=0) as control, contextlib.ExitStack() as stack:
            path = f"/dev/loop{fcntl.ioctl(control, LOOP_CTL_GET_FREE)}"
            try:
                device = stack.enter_context(open(path, "r+b", buffering=0))
                fcntl.ioctl(device, LOOP_CONFIGURE, config)
                stack.pop_all()
                return device
            except OSError as error:
                if error.errno not in (errno.EBUSY, errno.ENXIO):
                    raise
    raise Failed(f"other programs have taken {ATTEMPTS_MAX} free loop devices first")


@contextlib.contextmanager
def flushing_disk(build: pathlib.Path, size_mib: int, flush_ms: float) -> Iterator[str]:
    """Yield the path of a new device, which is all zeros."""
    with tempfile.NamedTemporaryFile(dir=os.getcwd()) as point, \
            running(build / FLUSHING_FILE, point.name, size_mib << 20, round(flush_ms * 1e6),
                    stderr=subprocess.STDOUT) as server:
        try:
            await_line(server, "ready")
        except Failed as error:
            raise Unavailable(f"no disk with a slow flush: {error}") from error
        with open(f"/proc/{server.pid}/root{point.name}", "r+b", buffering=0) as file, \
                attach(file) as device:
            yield device.name
