"""The comparisons, and what each one needs besides `thole`."""
import os
import pathlib
import shutil
from collections.abc import Callable, Sequence
from typing import NamedTuple

from . import (archive, built, bypass, bypass_durable, catch_up, commands, crowd, curve, early,
               engine, failover, families, floor, instrument, interface_languages, interfaces, keys,
               languages, library, model, overhead, peers, ports, python, repeats, rust, sites,
               start, storm, switch, testpmd, waiting)
from .peers_programs import Unavailable, find_server, output_of
from .setup import Setup
from .table import Table

# Of the tools whose package has another name.
PACKAGES = {"ip": "iproute2", "tc": "iproute2", "go": "golang-go", "javac": "default-jdk-headless"}


class Comparison(NamedTuple):
    about: str
    measure: Callable[[Setup], Table]
    targets: Sequence[str] = ()
    tools: Sequence[str] = ()
    servers: Sequence[str] = ()
    has_switch: bool = False


COMPARISONS = {
    "peers": Comparison("thole beside libraft, etcd and Redis", peers.measure,
                        ["thole-libraft"], servers=["etcd", "redis"]),
    "peers-clients": Comparison("the same with 16, 64 and 1,000 separate clients",
                                peers.measure_clients, ["thole-libraft"],
                                servers=["etcd", "redis"]),
    "waiting": Comparison("clients that wait, on disks that flush", waiting.measure,
                          [built.LOAD, built.MANY_CLIENTS, built.FLUSHING_FILE]),
    "peers-light": Comparison("their CPU time and latency under a light load",
                              peers.measure_light_load, ["thole-libraft"],
                              servers=["etcd", "redis"]),
    "peers-early": Comparison("early acknowledgements beside Redis and NATS without flushes",
                              peers.measure_early, servers=["redis", "nats"]),
    "curve": Comparison("latency over the rate: durable, early and the floor", curve.measure),
    "instrument": Comparison("thole through a driver, and an empty driver", instrument.measure,
                             [built.DRIVER]),
    "bypass": Comparison("one client on udp, AF_XDP, vhost and virtio", bypass.measure_one_client,
                         [built.LOAD, built.MANY_CLIENTS, built.DPDK_LIBRARY], ["ip"],
                         has_switch=True),
    "many-clients": Comparison("64 and 1,000 clients with one record each, on those ports",
                               bypass.measure_many_clients,
                               [built.LOAD, built.MANY_CLIENTS, built.DPDK_LIBRARY], ["ip"],
                               has_switch=True),
    "bypass-durable": Comparison("three durable nodes on udp, AF_XDP and virtio, and libraft",
                                 bypass_durable.measure,
                                 [built.LOAD, built.MANY_CLIENTS, built.DPDK_LIBRARY,
                                  "thole-libraft"], ["ip"], has_switch=True),
    "bypass-all": Comparison("one client on every path of bench/bypass", commands.measure_bypass,
                             [built.LOAD, built.DPDK_LIBRARY, built.XDP_SOCKETS], ["ip"],
                             has_switch=True),
    "failover": Comparison("the outage after each kind of fault", failover.measure),
    "library": Comparison("writers and readers of libthole, beside fio and TCP", library.measure,
                          [built.LOAD, built.RELAY], ["fio", "ip", "tc"]),
    "library-xdp": Comparison("a writer and a reader of three nodes on AF_XDP",
                              library.measure_on_xdp, [built.LOAD], ["ip"]),
    "python": Comparison("appends from Python's tasks and threads", python.measure, [built.LOAD]),
    "rust": Comparison("pipelined appends from Rust and from C", rust.measure, [built.LOAD],
                       ["cargo"]),
    "languages": Comparison("appends from Go and Java, beside Python and C", languages.measure,
                            [built.LOAD, built.JNI_LIBRARY], ["go", "javac"]),
    "interfaces": Comparison("each command on records of 16 B to 1 MiB, beside its limit",
                             interfaces.measure, [built.LOAD], ["time"]),
    "interface-languages": Comparison("reads, appends and tails of each package, beside C",
                                      interface_languages.measure,
                                      [built.LOAD, built.JNI_LIBRARY], ["cargo", "go", "javac"]),
    "readers": Comparison("a reader at the end of the log, and a late one", engine.measure_readers),
    "writers": Comparison("the same load from 1, 8 and 64 writers", engine.measure_writers),
    "crowd": Comparison("1 to 2,000 writers, up to twice the capacity", crowd.measure),
    "keys": Comparison("clusters with keys beside one without", keys.measure,
                       [built.LOAD, built.MANY_CLIENTS]),
    "engine": Comparison("three replicas in one process", engine.measure_one_process),
    "instructions": Comparison("the counts of bench/cost", commands.count_instructions,
                               [built.COMMIT_COST], ["valgrind"]),
    "groups": Comparison("two groups in one process beside two processes", engine.measure_groups),
    "slow-disk": Comparison("commits while one disk of three is slow", engine.measure_slow_disk),
    "early": Comparison("early acknowledgements beside durable ones", early.measure),
    "catch-up": Comparison("an empty learner, and a client beside it", catch_up.measure,
                           [built.LOAD]),
    "start": Comparison("the bytes that a node reads after a crash", start.measure, [built.LOAD]),
    "archive": Comparison("the archiver beside a backup, beside a writer, and with many pieces",
                          archive.measure, [built.LOAD], ["strace", "time"]),
    "repeats": Comparison("a checked repeat beside an append and a read", repeats.measure),
    "idle": Comparison("the CPU time of idle nodes", overhead.measure_idle),
    "scrape": Comparison("a load with and without scrapes of the metrics", overhead.measure_scrape),
    "storm": Comparison("a client in a storm of invalid datagrams", storm.measure, [built.STORM],
                        ["ip"]),
    "ports": Comparison("echoes and commits over each kind of port", ports.measure),
    "ipv6": Comparison("IPv6 beside IPv4 on udp over veth", families.measure, [built.LOAD], ["ip"]),
    "client-port": Comparison("a client on AF_XDP beside one on a socket", ports.measure_client,
                              tools=["ip"]),
    "testpmd": Comparison("a node's echo beside that of dpdk-testpmd", testpmd.measure,
                          tools=["ip"]),
    "sites": Comparison("a rack, a lab and cloud zones in the simulator", sites.measure,
                        [built.SIMULATOR]),
    "model": Comparison("latencies in the simulator, in virtual time", model.measure,
                        [built.SIMULATOR]),
    "model-all": Comparison("every event of the simulator's model", model.measure_all,
                            [built.SIMULATOR]),
    "iterations": Comparison("the longest iterations of a replica", model.measure_iterations,
                             [built.ITERATIONS]),
    "worlds": Comparison("shares of the ideal rate on the simulator's drawn paths",
                         model.measure_worlds, [built.SIMULATOR]),
    "floor": Comparison("thole beside its floor", floor.measure_thole),
    "floor-peers": Comparison("other systems beside their floors", floor.measure_peers,
                              ["thole-libraft"], servers=["etcd", "redis", "nats"]),
    "fio": Comparison("the floor's writes beside fio's", floor.measure_disk, [built.FLOOR_PROBE],
                      ["fio"]),
}
# The pages below docs/ with their tables, in this order.
TABLES = {
    "performance.md": ["peers", "peers-clients", "waiting", "peers-light", "curve", "early",
                       "peers-early", "bypass-durable", "failover", "keys", "interfaces"],
    "internals/models.md": ["sites", "model", "worlds", "instructions"],
}


def prepare(comparison: Comparison, setup: Setup, builds: bool) -> None:
    """Find or build the programs. Downloads happen here, because they need the host's network."""
    for tool in comparison.tools:
        if shutil.which(tool) is None:
            raise Unavailable(f"{tool} is missing: run `apt install {PACKAGES.get(tool, tool)}`")
    for target in "thole", *comparison.targets:
        if builds and is_known(setup.build, target):
            output_of("ninja", "-C", setup.build, target)
        if not os.path.isfile(setup.build / target):
            command = f"ninja -C {setup.build} {target}"
            if target.startswith("tests/"):
                command = f"meson configure {setup.build} -Dtests=true && {command}"
            elif target.startswith("thole-"):
                command = f"bench/peers --prepare {target.removeprefix('thole-')}"
            elif target == built.JNI_LIBRARY:
                command = f"meson configure {setup.build} -Djava=enabled && {command}"
            raise Unavailable(f"{setup.build / target} is missing: run `{command}`")
    setup.servers = {name: find_server(name) for name in comparison.servers}
    if comparison.has_switch and setup.is_root:
        switch.prepare()


def is_known(build: pathlib.Path, target: str) -> bool:
    return f"\n{target}: " in output_of("ninja", "-C", build, "-t", "targets", "all")
