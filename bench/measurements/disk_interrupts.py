"""Which CPUs take the interrupts of a disk, as the kernel reports it."""
import collections
import os
import pathlib
from collections.abc import Iterator

ROOT = pathlib.Path("/")


def lines_of(device: pathlib.Path) -> Iterator[str]:
    """The interrupt numbers of a block device's controller. LVM and RAID have those of their
    disks, and a partition has those of its disk."""
    device = device.resolve()
    disk = device.parent if (device / "partition").exists() else device
    for below in disk.glob("slaves/*"):
        yield from lines_of(below)
    for parent in disk.parents:
        lines = [line.name for line in parent.glob("msi_irqs/*")]
        if not lines and (parent / "irq").is_file():
            lines = (parent / "irq").read_text("ascii").split()
        if lines:
            yield from lines
            return


def cpus_in(text: str) -> list[int]:
    """Of a list such as `0-2,5`."""
    ranges = [part.split("-") for part in text.strip().split(",") if part]
    return [cpu for ends in ranges for cpu in range(int(ends[0]), int(ends[-1]) + 1)]


def counts_by_cpu(folder: pathlib.Path, root: pathlib.Path = ROOT) -> collections.Counter[int]:
    """The interrupts of the folder's disk so far, by the CPU that takes their line now. A folder
    without a block device has none."""
    number = folder.stat().st_dev
    counts: collections.Counter[int] = collections.Counter()
    for line in set(lines_of(root / f"sys/dev/block/{os.major(number)}:{os.minor(number)}")):
        affinity = root / f"proc/irq/{line}/effective_affinity_list"
        if affinity.exists():  # Otherwise no driver has requested the line.
            so_far = (root / f"sys/kernel/irq/{line}/per_cpu_count").read_text("ascii")
            for cpu in cpus_in(affinity.read_text("ascii")):
                counts[cpu] += sum(map(int, so_far.split(",")))
    return counts
