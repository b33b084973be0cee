"""The guest's kernel and its first filesystem, made of Debian's packages and the program's files.

The kernel and busybox are unpacked from their packages, not installed. The filesystem also has the
program, the libraries and drivers that it needs, and `init` of this folder. Both are kept in a
folder and made anew when a package, the program or this folder has changed."""
import gzip
import hashlib
import os
import pathlib
import shutil
import stat
import subprocess
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
PACKAGES = ["linux-image-cloud-amd64", "busybox-static"]
DRIVERS = pathlib.Path("/usr/lib/x86_64-linux-gnu/dpdk/pmds-23.0")
# Ports of thole, the buses that find their devices, and the pool of their buffers.
DRIVER_NAMES = ["bus_pci", "bus_vdev", "mempool_ring", "net_virtio", "net_af_xdp", "net_af_packet"]
XDP_PROGRAMS = pathlib.Path("/usr/lib/x86_64-linux-gnu/bpf")
MODULES = ["virtio_pci", "virtio_blk", "virtio_net", "uio_pci_generic", "vfio_pci",
           "vfio_iommu_type1"]


def output(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


def packages():
    """The names of the packages to unpack. The kernel's package only depends on the real one."""
    depends = output("apt-cache", "depends", PACKAGES[0]).split()
    return [next(name for name in depends if name.startswith("linux-image-6")), *PACKAGES[1:]]


def unpack(names, cache):
    """Download the packages, unless they are there, and unpack them. Returns the folder."""
    uris = output("apt-get", "download", "--print-uris", *names).splitlines()
    key = hashlib.sha256("".join(sorted(uris)).encode()).hexdigest()[:16]
    folder = cache / f"packages-{key}"
    if not folder.exists():
        with tempfile.TemporaryDirectory(dir=cache) as made:
            subprocess.run(["apt-get", "-qq", "download", *names], check=True, cwd=made,
                           stderr=subprocess.DEVNULL)
            root = pathlib.Path(made, "root")
            for package in pathlib.Path(made).glob("*.deb"):
                subprocess.run(["dpkg-deb", "-x", package, root], check=True)
            try:
                root.rename(folder)
            except OSError:  # Another run was faster.
                if not folder.exists():
                    raise
    return folder


def needed_libraries(files):
    """The libraries that these files load, and theirs. ldd prints `NAME => PATH (ADDRESS)`."""
    paths = set()
    for line in output("ldd", *map(str, files)).splitlines():
        words = line.split()
        paths.update(word for word in words if word.startswith("/") and not word.endswith(":"))
    return sorted(paths)


def copy_modules(packages_root, root):
    """The modules that the guest loads, with those that they need, and the order to load them."""
    source = next((packages_root / "lib/modules").iterdir())
    busybox = packages_root / "bin/busybox"
    if not (source / "modules.dep").exists():
        subprocess.run([busybox, "depmod", "-b", packages_root, source.name], check=True)
    needs = {}
    for line in (source / "modules.dep").read_text().splitlines():
        path, _, others = line.partition(":")
        needs[pathlib.Path(path).stem.replace("-", "_")] = [path, *others.split()]
    wanted = {path for name in MODULES for path in needs[name]}
    target = root / "lib/modules" / source.name
    for path in wanted:
        (target / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source / path, target / path)
    subprocess.run([busybox, "depmod", "-b", root, source.name], check=True)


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


def fill(root, packages_root, thole):
    for folder in ["dev", "proc", "sys", "run", "tmp", "etc", "bin", "usr/lib", "usr/bin"]:
        (root / folder).mkdir(parents=True)
    for link, target in [("lib", "usr/lib"), ("lib64", "usr/lib64"), ("sbin", "bin")]:
        (root / link).symlink_to(target)
    (root / "usr/lib64").mkdir()
    shutil.copy(packages_root / "bin/busybox", root / "bin/busybox")
    shutil.copy(thole, root / "bin/thole")
    shutil.copy(HERE / "init", root / "init")
    (root / "init").chmod(0o755)
    drivers = [path for name in DRIVER_NAMES for path in DRIVERS.glob(f"librte_{name}.so*")]
    for path in [*drivers, *XDP_PROGRAMS.glob("*.o"), *needed_libraries([thole, *drivers])]:
        copy_file(path, root)
    copy_modules(packages_root, root)


def make(thole, cache, folder):
    """Returns the paths of the kernel and of the compressed filesystem. They lie in `folder`,
    because a later run may replace those in the cache."""
    cache.mkdir(parents=True, exist_ok=True)
    packages_root = unpack(packages(), cache)
    kernel = next((packages_root / "boot").glob("vmlinuz-*"))
    digest = hashlib.sha256(str(packages_root).encode())
    for path in [thole, HERE / "init", HERE / "image.py"]:
        digest.update(pathlib.Path(path).read_bytes())
    made = cache / f"guest-{digest.hexdigest()[:16]}.cpio.gz"
    if not made.exists():
        for old in cache.glob("guest-*.cpio.gz"):
            old.unlink(missing_ok=True)
        with tempfile.TemporaryDirectory(dir=cache) as scratch:
            root = pathlib.Path(scratch, "root")
            root.mkdir()
            fill(root, packages_root, thole)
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
    fields = [number, mode, 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(name) + 1, 0]
    head = b"070701" + b"".join(b"%08X" % field for field in fields) + name.encode() + b"\0"
    archive.write(head + b"\0" * (-len(head) % 4) + content + b"\0" * (-len(content) % 4))
