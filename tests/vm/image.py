"""The guest's kernel and its first filesystem, made of Debian's packages and the program's files.

The kernel and busybox are unpacked from their packages, not installed. The filesystem also has the
program, the libraries and drivers that it needs, the client library, the user's files, and `init`
of this folder. It is kept in the cache, and made anew when one of these has changed."""
import gzip
import hashlib
import lzma
import os
import pathlib
import re
import shutil
import stat
import subprocess
import tempfile

from harness.platforms import debian_packages
from harness.platforms.debian_packages import CACHE, output

HERE = pathlib.Path(__file__).resolve().parent
DRIVERS = pathlib.Path("/usr/lib/x86_64-linux-gnu/dpdk")
# Ports of thole, the buses that find their devices, and the pool of their buffers.
DRIVER_NAMES = ["bus_pci", "bus_vdev", "mempool_ring", "mempool_stack", "net_virtio", "net_e1000",
                "net_vmxnet3", "net_af_xdp", "net_af_packet"]
LIBSODIUM = "/usr/lib/x86_64-linux-gnu/libsodium.so.23"  # A node with keys loads it.
# A kernel may have some of them built in, or lack those of NICs.
MODULES = ["virtio_pci", "virtio_blk", "virtio_net", "uio_pci_generic", "vfio_pci",
           "vfio_iommu_type1", "nvme", "ext4", "e1000e", "igb", "vmxnet3", "bonding", "macvlan",
           "8021q", "veth"]
CLIENT_LIBRARIES = ["libthole.so.0", "libthole-dpdk.so.0"]
IMAGES_KEPT = 2


def client_libraries(thole: pathlib.Path) -> list[pathlib.Path]:
    """Those in the program's build folder, or below the prefix where it is installed."""
    folders = [thole.parent / "engine/client", thole.parent.parent / "lib/x86_64-linux-gnu"]
    for folder in folders:
        if (folder / CLIENT_LIBRARIES[0]).is_file():
            return [folder / name for name in CLIENT_LIBRARIES if (folder / name).is_file()]
    return []


def needed_libraries(files):
    """The libraries that these files load, and theirs. ldd prints `NAME => PATH (ADDRESS)`."""
    paths = set()
    # It fails for a script or a static program, which need none.
    listed = subprocess.run(["ldd", *map(str, files)], text=True, capture_output=True)
    for line in listed.stdout.splitlines():
        words = line.split()
        paths.update(word for word in words if word.startswith("/") and not word.endswith(":"))
    return sorted(paths)


def copy_modules(kernel_root, root):
    """The modules that the guest loads, with those that they need, and the order to load them."""
    source = next(kernel_root.glob("**/lib/modules/*"))
    paths = {path.name.split(".")[0].replace("-", "_"): path for path in source.rglob("*.ko*")}
    target = root / "lib/modules" / source.name
    target.mkdir(parents=True)
    wanted = [name for name in MODULES if name in paths]
    for name in wanted:  # The list grows meanwhile.
        content = paths[name].read_bytes()
        content = lzma.decompress(content) if paths[name].suffix == ".xz" else content
        (target / f"{name}.ko").write_bytes(content)
        needs = re.search(rb"depends=([\w,-]*)\0", content)[1].decode().replace("-", "_")
        wanted += [other for other in needs.split(",") if other and other not in wanted]
    output(root / "bin/busybox", "depmod", "-b", root, source.name)


def copy_file(path, root):
    """Copy a file to the same place. A link stays a link, and its target is copied, too: two copies
    of one DPDK driver would register it twice."""
    path = pathlib.Path(path).parent.resolve() / pathlib.Path(path).name
    target = root / str(path).lstrip("/")
    if target.exists() or target.is_symlink():
        return
    target.parent.mkdir(parents=True, exist_ok=True)
    if path.is_symlink():
        target.symlink_to(os.readlink(path))
        copy_file(path.parent / os.readlink(path), root)
    else:
        shutil.copy(path, target)


def fill(root, kernel_root, thole, copies):
    for folder in ["dev", "proc", "sys", "run", "tmp", "etc", "bin", "usr/lib", "usr/bin"]:
        (root / folder).mkdir(parents=True)
    for link, target in [("lib", "usr/lib"), ("lib64", "usr/lib64"), ("sbin", "bin")]:
        (root / link).symlink_to(target)
    (root / "usr/lib64").mkdir()
    busybox = debian_packages.unpack(debian_packages.Selection(
        (debian_packages.own_release(),), ("busybox-static",), whole=False))
    shutil.copy(next(busybox.glob("**/bin/busybox")), root / "bin/busybox")
    programs = [thole, f"{thole}-bench", *copies]
    for program in programs:
        shutil.copy(program, root / "bin")
    shutil.copy(HERE / "init", root / "init")
    (root / "init").chmod(0o755)
    drivers = [path for name in DRIVER_NAMES for path in DRIVERS.glob(f"pmds-*/librte_{name}.so*")]
    clients = client_libraries(thole)
    for path in [*drivers, LIBSODIUM, *needed_libraries([*programs, *drivers, *clients])]:
        if os.path.basename(path) not in CLIENT_LIBRARIES:
            copy_file(path, root)
    for path in clients:
        shutil.copy(path, root / "usr/lib/x86_64-linux-gnu")
    if clients:
        (root / "usr/lib/x86_64-linux-gnu/libthole.so").symlink_to(CLIENT_LIBRARIES[0])
    copy_modules(kernel_root, root)


def make(thole, copies, selection, folder):
    """Returns the paths of the kernel and of the compressed filesystem. They lie in `folder`,
    because a later run may replace those in the cache."""
    kernel_root = debian_packages.unpack(selection)
    kernel = next(path for path in kernel_root.glob("**/vmlinuz*") if path.is_file())
    digest = hashlib.sha256(str(kernel_root).encode())
    for path in map(pathlib.Path, [thole, f"{thole}-bench", *client_libraries(thole), *copies,
                                   HERE / "init", HERE / "image.py"]):
        digest.update(os.fsencode(f"{path.name} {path.stat().st_mode}") + path.read_bytes())
    made = CACHE / f"guest-{digest.hexdigest()[:16]}.cpio.gz"
    if not made.exists():
        for old in sorted(CACHE.glob("guest-*.cpio.gz"), key=os.path.getmtime)[:1 - IMAGES_KEPT]:
            old.unlink(missing_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as scratch:
            root = pathlib.Path(scratch, "root")
            root.mkdir()
            fill(root, kernel_root, thole, copies)
            write_archive(root, scratch + "/archive")
            os.rename(scratch + "/archive", made)
    return shutil.copy(kernel, folder / "kernel"), shutil.copy(made, folder / "filesystem")


def write_archive(root, path):
    """busybox has no option to write an archive, so this needs cpio's simplest format: `newc`."""
    with gzip.open(path, "wb", compresslevel=1) as archive:
        for number, file in enumerate([root, *sorted(root.rglob("*"))], start=1):
            found = file.lstat()
            name = "." if file == root else str(file.relative_to(root))
            content = b""
            if stat.S_ISLNK(found.st_mode):
                content = os.readlink(file).encode()
            elif stat.S_ISREG(found.st_mode):
                content = file.read_bytes()
            write_member(archive, name, number, found.st_mode, content)
        write_member(archive, "TRAILER!!!", 0, 0, b"")


def write_member(archive, name, number, mode, content):
    name = os.fsencode(name) + b"\0"
    fields = [number, mode, 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(name), 0]
    head = b"070701" + b"".join(b"%08X" % field for field in fields) + name
    archive.write(head + b"\0" * (-len(head) % 4) + content + b"\0" * (-len(content) % 4))
