"""A guest's disk whose power can be cut: what was not flushed is lost.

QEMU's filter `blklogwrites` records every write and flush in the format of the kernel's
dm-log-writes. After a power cut the disk is made anew: its content from before the guest started,
and the writes up to the last flush.

A node of the format `raw` lies above the filter. QEMU turns a write without a cache into a write
and a flush, and a node skips that flush unless another of its writes has ended since the last one.
Only the nodes below it then get the flush, so the filter must not be the topmost."""
import os
import shutil
import struct

SECTOR_BYTES = 512  # Of the record. Its first sector is a superblock.
FLUSH, FUA, DISCARD = 1, 2, 4
ENTRY = struct.Struct("<QQQQ")  # Sector, number of sectors, flags, bytes of a mark.


class Disk:
    """`slot` is the place of the disk on the guest's PCI bus. `device` is QEMU's model, with
    its options."""

    def __init__(self, path, slot, device="virtio-blk-pci", ignores_flushes=False):
        self.path = path
        self.slot = slot
        self.device = device
        self.before = path.with_name(path.name + ".before")
        self.requests = path.with_name(path.name + ".requests")
        self.ignores_flushes = ignores_flushes

    def start(self):
        """Keep the present content. Returns QEMU's arguments for the disk."""
        shutil.copyfile(self.path, self.before)
        self.requests.write_bytes(b"")
        name = f"disk{self.slot}"
        ignores = "on" if self.ignores_flushes else "off"
        return ["-blockdev", f"driver=file,node-name={name}-content,filename={self.path}",
                "-blockdev", f"driver=file,node-name={name}-log,filename={self.requests}",
                "-blockdev", f"driver=blklogwrites,node-name={name}-filter,file={name}-content,"
                             f"log={name}-log,log-sector-size={SECTOR_BYTES},"
                             f"cache.no-flush={ignores}",
                "-blockdev", f"driver=raw,node-name={name},file={name}-filter",
                "-device", f"{self.device},drive={name},bus=pcie.0,addr=0{self.slot}.0"]

    def read_requests(self):
        """Yield what was recorded: the flags, the place on the disk in bytes, and the data. QEMU
        records requests in parallel, so an unfinished one may leave zeros before a finished flush.
        Each such sector is a request without flags and data."""
        with open(self.requests, "rb") as log:
            size = os.fstat(log.fileno()).st_size
            at = SECTOR_BYTES
            while at + SECTOR_BYTES <= size:
                log.seek(at)
                sector, sectors, flags, _ = ENTRY.unpack(log.read(ENTRY.size))
                at += SECTOR_BYTES
                data_bytes = 0 if flags & DISCARD else sectors * SECTOR_BYTES
                if at + data_bytes > size:
                    return  # QEMU ended while it recorded this request.
                log.seek(at)
                yield flags, sector * SECTOR_BYTES, log.read(data_bytes)
                at += data_bytes

    def cut_power(self):
        """Discard every write after the last flush. Returns how many were kept and discarded."""
        kept = 0
        pending = []
        with open(self.before, "r+b") as content:
            for flags, place, data in self.read_requests():
                if data:
                    pending.append((place, data))
                if flags & (FLUSH | FUA):
                    for place, data in pending:
                        content.seek(place)
                        content.write(data)
                    kept += len(pending)
                    pending.clear()
        os.replace(self.before, self.path)
        return kept, len(pending)
