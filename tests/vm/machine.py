"""What a guest consists of: its emulator, its kernel, the NIC and the disk of its node."""
import dataclasses

from harness.platforms import debian_packages
from harness.platforms.debian_packages import Selection

CARDS = {"virtio": "virtio-net-pci", "e1000e": "e1000e", "vmxnet3": "vmxnet3", "igb": "igb"}
PCI_DRIVERS = {"uio": "uio_pci_generic", "virtio": "uio_pci_generic", "vfio": "vfio-pci"}
NETS = [*PCI_DRIVERS, "af_xdp", "af_packet"]
DISKS = ["virtio", "nvme", "nvme-cached"]
USUAL_MTU = 1500
GROUPS_MAX = 3  # The bus has slots for this many disks.

# QEMU emulates igb since version 8. Its kernel driver has zero-copy AF_XDP since Linux 6.14, and
# the small kernel for clouds has no drivers of such NICs.
NEWER_QEMU = Selection(("trixie",), ("qemu-system-x86",))
NEWER_KERNEL = Selection(("trixie-backports", "trixie"), ("linux-image-amd64",), whole=False)

IOMMU = ["-M", "kernel-irqchip=split", "-device", "intel-iommu,intremap=on,aw-bits=48"]
# A second NUMA node, with a CPU, half of the memory and a PCI bus.
NUMA = ["-object", "memory-backend-ram,id=ram0,size={half}M",
        "-object", "memory-backend-ram,id=ram1,size={half}M",
        "-numa", "node,nodeid=0,cpus=0,memdev=ram0", "-numa", "node,nodeid=1,cpus=1,memdev=ram1",
        "-device", "pxb-pcie,id=far,bus_nr=128,numa_node=1,bus=pcie.0,addr=08.0",
        "-device", "pcie-root-port,id=socket,bus=far,chassis=1"]


@dataclasses.dataclass(frozen=True)
class Machine:
    card: str
    net: str
    disk: str
    mtu: int
    has_numa: bool
    groups: int  # Each has a queue pair of the NIC, and a disk.
    has_rss: bool
    has_one_card: bool  # Node and kernel share it.

    @property
    def card_address(self):
        return "0000:81:00.0" if self.has_numa else "0000:00:02.0"

    @property
    def tap_queues(self) -> int:
        """QEMU's other NICs serve all their queues from one queue of the host's tap."""
        return self.groups if self.card == "virtio" else 1

    @property
    def spec(self):
        """The node's port. A NIC with a smaller MTU than the usual one must make that known."""
        port = f"pci:{self.card_address}" if self.net in PCI_DRIVERS else f"{self.net}:node"
        return port + (f",mtu={self.mtu}" if self.mtu > USUAL_MTU else "")

    @property
    def log_device(self):
        return "/dev/vda" if self.disk == "virtio" else "/dev/nvme0n1"

    @property
    def floor_device(self):
        return "/dev/vdb" if self.disk == "virtio" else "/dev/vda"

    def kernel(self):
        if self.card != "virtio" and self.net not in PCI_DRIVERS:
            return NEWER_KERNEL
        return Selection((debian_packages.own_release(),), ("linux-image-cloud-amd64",),
                         whole=False)

    def emulator(self):
        """The command line of QEMU, without arguments of the guest."""
        own = ["qemu-system-x86_64"]
        if f'name "{CARDS[self.card]}"' in debian_packages.output(*own, "-device", "help"):
            return own
        root = debian_packages.unpack(NEWER_QEMU)
        libraries = root / "usr/lib/x86_64-linux-gnu"
        return [libraries / "ld-linux-x86-64.so.2", "--library-path", libraries,
                root / "usr/bin/qemu-system-x86_64", "-L", root / "usr/share/qemu",
                "-L", root / "usr/share/seabios"]

    def board(self):
        """QEMU's arguments for the CPUs, the memory and the buses."""
        memory_mib = 1024 if self.has_numa or self.mtu > USUAL_MTU or self.groups > 1 else 512
        numa = [word.format(half=memory_mib // 2) for word in NUMA] if self.has_numa else []
        return ["-M", "q35", "-cpu", "max", "-smp", "2,sockets=2" if self.has_numa else "1",
                "-m", memory_mib, *(IOMMU if self.net == "vfio" else []), *numa]

    def card_device(self):
        device = CARDS[self.card] + (",bus=socket" if self.has_numa else ",bus=pcie.0,addr=02.0")
        if self.card == "virtio" and self.net == "vfio":
            device += ",iommu_platform=on,disable-legacy=on"
        if self.card == "virtio" and self.mtu != USUAL_MTU:
            device += f",host_mtu={self.mtu}"
        # QEMU's software RSS can stop for good when a ring is full, so the rings are the largest.
        device += ",rss=on,rx_queue_size=1024" if self.has_rss else ""
        return device + (",mq=on" if self.tap_queues > 1 else "")

    def disk_device(self):
        if self.disk == "virtio":
            return "virtio-blk-pci,write-cache=on"
        cache = "on" if self.disk == "nvme-cached" else "off"
        return ("nvme,serial=log,logical_block_size=4096,physical_block_size=4096,"
                f"write-cache={cache}")

    def disk_commands(self):
        """The disks of further groups follow that of the floor, and get the names of their logs."""
        return [f"ln -s /dev/vd{chr(ord('b') + group)} {self.log_device}.{group}"
                for group in range(1, self.groups)]

    def card_commands(self):
        """How the guest gives the NIC to the port, as in docs/operating/virtual-machines.md."""
        if self.net not in PCI_DRIVERS:
            return [f"ip link set node mtu {self.mtu} up"]
        driver = PCI_DRIVERS[self.net]
        folder = f"/sys/bus/pci/devices/{self.card_address}"
        pages = (128 if self.mtu > USUAL_MTU else 64) * self.groups
        return [f"echo {pages} >/proc/sys/vm/nr_hugepages",
                *(["modprobe vfio_iommu_type1"] if self.net == "vfio" else []),
                f"modprobe {driver}",
                f"[ ! -e {folder}/driver ] || echo {self.card_address} >{folder}/driver/unbind",
                f"echo {driver} >{folder}/driver_override",
                f"echo {self.card_address} >/sys/bus/pci/drivers_probe"]
