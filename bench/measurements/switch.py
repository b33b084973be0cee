"""A private Open vSwitch with DPDK, for benchmarks and tests. It needs root and a namespace.

Its programs are unpacked from Debian's packages, because installing those would start a service."""
import contextlib
import os
import pathlib
import subprocess
from collections.abc import Iterator, Sequence

from .peers_programs import Server, home_of, unpack
from .processes import PATIENCE_S, call, running

SERVER = Server("ovs-vswitchd-dpdk",
                ("openvswitch-switch-dpdk", "openvswitch-switch", "openvswitch-common"),
                "lib/openvswitch-switch-dpdk")
# Without huge pages. With less memory the switch leaves ports out, and reports it only in its log.
SETTINGS = ["other_config:dpdk-init=true", "other_config:per-port-memory=true",
            "other_config:dpdk-extra=--no-pci --legacy-mem --no-huge --no-shconf --no-telemetry "
            "-m 1024"]


def prepare() -> pathlib.Path:
    """Return the folder /usr of the packages. The first call needs the machine's own network."""
    home = home_of("openvswitch")
    if not (home / SERVER.program).exists():
        unpack(SERVER, home)
    return home / "root/usr"


class Switch:
    """`folder` gets the database, the log and the sockets. `prefix` precedes each command."""

    def __init__(self, folder: pathlib.Path, prefix: Sequence[str] = ()) -> None:
        self.folder, self.usr = folder, prepare()
        programs = ":".join(str(self.usr / name) for name in ("bin", "sbin", SERVER.folder))
        self.prefix = [*prefix, "env", f"PATH={programs}:{os.environ['PATH']}",
                       f"LD_LIBRARY_PATH={self.usr}/lib/{os.uname().machine}-linux-gnu",
                       f"RUNTIME_DIRECTORY={folder}",
                       *(f"OVS_{name}DIR={folder}" for name in ("RUN", "DB", "LOG", "SYSCONF"))]

    def control(self, *words: object) -> str:
        return call(*self.prefix, "ovs-vsctl", "--retry", f"--timeout={PATIENCE_S}", *words)

    @contextlib.contextmanager
    def database(self) -> Iterator[None]:
        (self.folder / "conf.db").unlink(missing_ok=True)
        call(*self.prefix, "ovsdb-tool", "create", self.folder / "conf.db",
             self.usr / "share/openvswitch/vswitch.ovsschema")
        with running(*self.prefix, "ovsdb-server", "--remote=punix:db.sock"):
            self.control("--no-wait", "init")
            yield

    def configure(self, ports: dict[str, str], cpu: int, sleep_us: int = 0) -> None:
        """Describe the bridge br0. `ports` has the type for the name of each socket. Under a
        light load the switch sleeps up to `sleep_us` between its polls."""
        words = ["set", "Open_vSwitch", ".", *SETTINGS, f"other_config:pmd-cpu-mask={1 << cpu:x}",
                 f"other_config:pmd-maxsleep={sleep_us}",
                 *"-- add-br br0 -- set Bridge br0 datapath_type=netdev".split()]
        for name, kind in ports.items():
            words += ["--", "add-port", "br0", name, "--", "set", "Interface", name, f"type={kind}",
                      f"options:vhost-server-path={self.folder / name}"]
        self.control("--no-wait", *words)

    @contextlib.contextmanager
    def forwarding(self) -> Iterator[subprocess.Popen[bytes]]:
        """Run the switch itself. A change of the database returns once the switch has read it."""
        with running(*self.prefix, SERVER.program, "--log-file") as process:
            self.control("set", "Open_vSwitch", ".", f"external_ids:pid={process.pid}")
            yield process
