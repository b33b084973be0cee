"""The programs that bench/peers needs: thole, its drivers, and other systems' servers.

A server that is not on PATH is unpacked from Debian's packages into a cache. Installing those
packages would start a service on the user's machine.
"""
import dataclasses
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence

REPOSITORY = pathlib.Path(__file__).resolve().parents[2]
BUILD = REPOSITORY / "build"
DRIVERS = {"libraft": "libraft 0.15"}  # The library that each one needs.
MESSAGE_LINES = 30

# Runs a program of the unpacked packages with their libraries. Redis chooses what to do by the name
# of its symbolic link, so the link is not resolved.
LAUNCHER = """#!/bin/sh
root=$(dirname "$0")/root
export LD_LIBRARY_PATH="$root/usr/lib/$(uname -m)-linux-gnu${{LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}}"
exec "$root/usr/{folder}/{program}" "$@"
"""


@dataclasses.dataclass(frozen=True)
class Server:
    program: str
    packages: tuple[str, ...]  # Without libraries: apt names those that are missing.
    folder: str = "bin"


SERVERS = {
    "etcd": Server("etcd", ("etcd-server",)),
    "redis": Server("redis-server", ("redis-server", "redis-tools")),
    "nats": Server("nats-server", ("nats-server",), "sbin"),
    "valkey": Server("valkey-server", ("valkey-server", "valkey-tools")),  # From Debian 13 on.
}


class Unavailable(Exception):
    """The machine lacks something. The text says what, and what fixes it."""


class NoLibrary(Unavailable):
    """A driver lacks its library. Debian 13, for example, has a later libraft than 0.15."""


def output_of(*command: str | pathlib.Path, cwd: pathlib.Path = REPOSITORY) -> str:
    """Run a tool, and return its stdout. Its messages appear only if it fails."""
    try:
        process = subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True,
                                 encoding="utf-8", errors="replace", check=False,
                                 env={**os.environ, "LC_ALL": "C.UTF-8"})
    except OSError as error:
        raise Unavailable(f"cannot run {command[0]}: {error.strerror}") from error
    if process.returncode != 0:
        lines = (process.stdout + process.stderr).splitlines()[-MESSAGE_LINES:]
        raise Unavailable("\n    ".join([f"`{' '.join(map(str, command))}` failed:", *lines]))
    return process.stdout


def call_packages_sh(command: str) -> None:
    """Call a function of tests/packages.sh. It may ask for sudo's password."""
    script = f"source tests/packages.sh && {command}"
    if subprocess.run(["bash", "-c", script], cwd=REPOSITORY, check=False).returncode != 0:
        raise Unavailable("apt did not provide the packages; the reason is above")


def find_driver_target(system: str) -> str | None:
    """The driver's name for ninja, if meson has found its library."""
    for target in json.loads(output_of("meson", "introspect", "--targets", BUILD)):
        if target["name"] == f"thole-{system}":
            return os.path.relpath(os.path.realpath(target["filename"][0]), BUILD.resolve())
    return None


def build_thole(drivers: Sequence[str] = ()) -> str:
    """Bring build/thole up to date, and return its path."""
    groups = " ".join(f'"${{packages_{name}[@]}}"' for name in ["build", *drivers])
    call_packages_sh(f"packages_install {groups}")
    print("building into build/", file=sys.stderr)
    if not (BUILD / "build.ninja").exists():
        output_of("meson", "setup", BUILD)
    output_of("ninja", "-C", BUILD, "thole")
    for system in drivers:
        if find_driver_target(system) is None:  # The build was configured without the library.
            output_of("meson", "setup", "--reconfigure", BUILD)
        target = find_driver_target(system)
        if target is None:
            raise NoLibrary(f"meson finds no {DRIVERS[system]}; see build/meson-logs/meson-log.txt")
        output_of("ninja", "-C", BUILD, target)
    return str(BUILD / "thole")


def download(server: Server, folder: pathlib.Path) -> None:
    """Download a server's packages, and the libraries for it that this machine lacks."""
    plan = output_of("apt-get", "--simulate", "--no-install-recommends", "install",
                     *server.packages)
    libraries = re.findall(r"^Inst (lib\S+)", plan, re.MULTILINE)
    output_of("apt-get", "-qq", "download", *server.packages, *libraries, cwd=folder)


def unpack(server: Server, home: pathlib.Path) -> None:
    """Create the folder `home` with a launcher and the unpacked packages, wholly or not at all."""
    print(f"unpacking {' and '.join(server.packages)} into {home}", file=sys.stderr)
    home.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=home.parent) as name:
        scratch = pathlib.Path(name)
        try:
            download(server, scratch)
        except Unavailable:  # Most often apt's lists are missing, or name withdrawn versions.
            call_packages_sh("packages_update")
            download(server, scratch)
        made = scratch / home.name
        made.mkdir()
        for package in scratch.glob("*.deb"):
            output_of("dpkg-deb", "--extract", package, made / "root")
        launcher = made / server.program
        launcher.write_text(LAUNCHER.format(**dataclasses.asdict(server)), encoding="ascii")
        launcher.chmod(0o755)
        output_of(launcher, "--version")
        try:
            made.rename(home)
        except OSError:
            if not (home / server.program).exists():  # Otherwise another run was faster.
                raise


def home_of(system: str) -> pathlib.Path:
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    return cache.absolute() / "thole-peers" / system


def find_server(system: str) -> str:
    """Return the path of a system's server: from PATH, else from the cache, which is filled."""
    server = SERVERS[system]
    installed = shutil.which(server.program)
    if installed is not None:
        return installed
    home = home_of(system)
    if not (home / server.program).exists():
        if shutil.which("apt-get") is None:
            raise Unavailable(f"{server.program} is not on PATH, and there is no apt-get to get "
                              f"it. Install it, or name its file: {system}:FILE")
        try:
            unpack(server, home)
        except Unavailable as error:
            raise Unavailable(f"{error}\nOr name the server's file: {system}:FILE") from error
        except OSError as error:
            raise Unavailable(f"cannot create {home}: {error.strerror}. Remove it, or set "
                              "XDG_CACHE_HOME to another folder") from error
    return str(home / server.program)
