"""One guest: a QEMU process, and the commands that it runs in the guest."""
import contextlib
import select
import socket
import subprocess
import time

from disk import Disk
from segment import BOUND

BOOT_SECONDS = 300  # An emulated guest is slow, and other programs may use the CPUs.
FLOOR_DISK_BYTES = 96 << 20  # What `thole floor disk` needs, and a filesystem.
KERNEL_OPTIONS = ("console=ttyS0 quiet panic=-1 mitigations=off tsc=reliable no_timer_check "
                  "intel_iommu=on")


class Guest:
    """`enter` is a function: the command line that runs a command on the guest's host."""

    def __init__(self, name, folder, enter, image, options):
        self.name = name
        self.number = int(name[2:])
        self.folder = folder / f"{name}-guest"
        self.folder.mkdir()
        self.enter = enter
        self.kernel, self.filesystem = image
        self.accel = options.accel
        self.machine = options.machine
        logs = {4: folder / name / "log"}
        logs.update({5 + group: folder / name / f"group{group}" / "log"
                     for group in range(1, self.machine.groups)})
        self.disks = [Disk(path, slot, self.machine.disk_device(), options.ignore_flushes)
                      for slot, path in logs.items()]
        self.floor_disk = Disk(self.folder / "floor", 5)
        with open(self.floor_disk.path, "wb") as file:
            file.truncate(FLOOR_DISK_BYTES)
        self.process = None
        self.control = None
        self.received = b""
        self.end = 0  # Until when it must have booted.
        self.count = 0

    def cards(self):
        arguments = []
        devices = {"node": self.machine.card_device(),
                   "kernel": "virtio-net-pci,bus=pcie.0,addr=03.0"}
        if self.machine.has_one_card:
            del devices["kernel"]
        for card, (tap, device) in enumerate(devices.items()):
            mac = f"52:54:00:77:0{card}:{self.number:02x}"  # `init` names the interfaces by it.
            queues = f",queues={self.machine.tap_queues if tap == 'node' else 1}"
            arguments += ["-netdev", f"tap,id={tap},ifname={tap},script=no,downscript=no{queues}",
                          "-device", f"{device},netdev={tap},mac={mac},romfile="]
        return arguments

    def start(self):
        """Start the guest. wait() returns when it has booted."""
        for name in ["control", "console"]:
            (self.folder / name).unlink(missing_ok=True)
        command = [
            *self.machine.emulator(), "-accel", self.accel, *self.machine.board(), "-nodefaults",
            "-no-user-config", "-no-reboot", "-display", "none", "-kernel", self.kernel,
            "-initrd", self.filesystem, "-append", KERNEL_OPTIONS,
            *self.serial_port("console", f",logfile={self.folder}/console.txt,logappend=on"),
            *self.serial_port("control", ""),
            *[word for disk in [*self.disks, self.floor_disk] for word in disk.start()],
            *self.cards()]
        with open(self.folder / "qemu.txt", "ab") as output:
            self.process = subprocess.Popen(self.enter(self.name, *BOUND, *map(str, command)),
                                            stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        self.control = socket.socket(socket.AF_UNIX)  # Now, because QEMU drops unread output.
        self.received = b""
        self.end = time.monotonic() + BOOT_SECONDS
        while self.control.connect_ex(str(self.folder / "control")) != 0:
            self.check(self.end, "did not start")
            time.sleep(0.05)

    def serial_port(self, name, more):
        return ["-chardev", f"socket,id={name},path={self.folder}/{name},server=on,wait=off{more}",
                "-serial", f"chardev:{name}"]

    def wait(self):
        self.read_until(b"ready\n", self.end)

    def check(self, end, what):
        if self.process is not None and self.process.poll() is not None:
            said = (self.folder / "qemu.txt").read_text(errors="replace")
            raise RuntimeError(f"{self.name}: QEMU ended: {said.strip()}")
        if time.monotonic() > end:
            said = (self.folder / "console.txt").read_text(errors="replace")
            raise TimeoutError(f"{self.name} {what}. Its console ends with:\n{said[-2000:]}")

    def read_until(self, mark, end):
        """What the guest writes before `mark`."""
        while mark not in self.received:
            self.check(end, f"did not write {mark.decode().strip()!r}")
            if select.select([self.control], [], [], 0.2)[0]:
                with contextlib.suppress(ConnectionResetError):  # check() says why QEMU ended.
                    self.received += self.control.recv(65536)
        before, _, self.received = self.received.partition(mark)
        return before

    def run(self, command, seconds=120):
        """Run a command line in the guest. Returns its output; a failure is an error."""
        self.count += 1
        self.control.sendall(f"{self.count} {command}\n".encode())
        end = time.monotonic() + seconds
        text = self.read_until(f"end {self.count} ".encode(), end).decode(errors="replace")
        code = int(self.read_until(b"\n", end))
        if code != 0:
            raise RuntimeError(f"{self.name}: `{command[:200]}` ended with {code}: {text.strip()}")
        return text

    def write(self, path, text):
        """Write a small file in the guest."""
        lines = " ".join("'" + line + "'" for line in text.splitlines())
        self.run(f"printf '%s\\n' {lines} >{path}")

    def cut_power(self):
        """End the guest at once. Returns how many writes of its logs were kept and discarded."""
        self.kill()
        kept, lost = zip(*[disk.cut_power() for disk in self.disks])
        return sum(kept), sum(lost)

    def kill(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None
        if self.control is not None:
            self.control.close()
