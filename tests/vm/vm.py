#!/usr/bin/env python3
"""A cluster of three nodes in QEMU guests, on emulated NICs and disks.

It measures the cluster and its floor, appends small and large records, cuts the power of the
leader's guest, starts it again and reads every acknowledged record back. Exit codes: 0 all were
there; 1 some were not; 3 a guest or a node did not start, or stopped.

With --up it opens a shell on this machine as a client of the cluster instead. The guests end with
the shell."""
import argparse
import os
import pathlib
import re
import select
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import harness
import image
import load
import machine
from guest_cluster import GuestCluster
from one_card import OneCardCluster

REPOSITORY = pathlib.Path(harness.REPOSITORY)
EMULATED = "tcg,thread=multi"
STOP_SECONDS = 120
CRASH_SECONDS = 3.5  # Less than the shortest election timeout of --crash.


def say(text):
    print(text, flush=True)


def choose_accel(made):
    """KVM if a guest boots with it, else emulation."""
    if not os.access("/dev/kvm", os.R_OK | os.W_OK):
        return EMULATED
    kernel, filesystem = made
    command = ["qemu-system-x86_64", "-accel", "kvm", "-cpu", "max", "-m", "512", "-M", "q35",
               "-nodefaults", "-no-user-config", "-display", "none", "-kernel", kernel,
               "-initrd", filesystem, "-serial", "null", "-serial", "stdio"]
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                               stderr=subprocess.DEVNULL)
    ready = select.select([process.stdout], [], [], 20)[0]
    boots = bool(ready) and process.stdout.readline() == b"ready\n"
    process.kill()
    process.wait()
    return "kvm" if boots else EMULATED


def start(cluster):
    begun = time.monotonic()
    cluster.format()
    cluster.boot(cluster.guests)
    say(f"{len(cluster.guests)} guests booted in {time.monotonic() - begun:.0f} s")


def show_nodes(cluster):
    """What each node prints about its driver and its disk."""
    for name, line in cluster.node_lines():
        if re.match(r"(group \d+: )?(port|disk) ", line):
            say(f"{name}: {line}")


def stop_card(cluster):
    """Forbid the first guest's NIC to access memory, and show how its node ends."""
    start(cluster)
    cluster.start_nodes(cluster.guests)
    command_register = f"/sys/bus/pci/devices/{cluster.machine.card_address}/config bs=1 seek=4"
    cluster.guests[0].run(f"printf '\\003' | dd of={command_register} conv=notrunc")
    end = time.monotonic() + STOP_SECONDS
    while not cluster.has_ended() and time.monotonic() < end:
        time.sleep(1)
    say(cluster.said())
    return 3 if cluster.has_ended() else 1


def crash(cluster: GuestCluster) -> int:
    """Kill the leader's process. Returns 0 if a record commits within the election timeout."""
    start(cluster)
    cluster.start_nodes(cluster.guests)
    show_nodes(cluster)
    leader = cluster.guests[0]
    cluster.lead_from(leader)
    connections = (len(cluster.names) - 1) * cluster.machine.groups
    leader.run(f"until [ $(netstat -tn | grep -c ESTABLISHED) = {connections} ]; do sleep 1; done")
    begun = time.monotonic()
    leader.run("kill -9 $(pidof thole)")
    for group in range(cluster.machine.groups):
        subprocess.run(cluster.group_client(group, "append"), input=b"record\n",
                       stdout=subprocess.DEVNULL, check=True)
    waited_s = time.monotonic() - begun
    say(f"a record committed {waited_s:.2f} s after the crash, with election = {cluster.election}")
    return 0 if waited_s < CRASH_SECONDS else 1


def run(cluster, options):
    begun = time.monotonic()
    start(cluster)
    floor = [] if options.no_measure else list(load.measure_floor(cluster))
    cluster.start_nodes(cluster.guests)
    show_nodes(cluster)
    leader = cluster.guests[0]
    cluster.lead_from(leader)
    for line in [] if options.no_measure else [*floor, load.measure_commits(cluster)]:
        say(line)
    victims = cluster.guests if options.cut == "all" else [leader]

    def cut_power():
        say(load.check_rings(cluster, leader))
        for line in [*load.show_queues(cluster, leader), *cluster.check_kernels()]:
            say(line)
        for guest in victims:
            kept, lost = guest.cut_power()
            say(f"power of {guest.name} cut: its disk kept {kept} writes and lost {lost}")

    acknowledged = load.append_to_all(cluster, cut_power)
    count = sum(map(len, acknowledged))
    say(f"{count} records acknowledged")
    cluster.boot(victims)
    cluster.start_nodes(victims)
    lost = sum(load.count_lost(cluster, group, records)
               for group, records in enumerate(acknowledged))
    say(f"{count - lost} of them read back from every node after the restart")
    for line in cluster.check_kernels():
        say(line)
    say(f"in {time.monotonic() - begun:.0f} s")
    return 0 if all(acknowledged) and lost == 0 else 1


def up(cluster):
    start(cluster)
    cluster.start_nodes(cluster.guests)
    show_nodes(cluster)
    tools = cluster.folder / "tools"
    tools.mkdir()
    console = tools / "console"
    command = [sys.executable, str(image.HERE / "console.py"), str(cluster.folder)]
    console.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    console.chmod(0o755)
    say("This shell is a client of the cluster, and the guests end with it. Try:\n"
        "  thole status          or any other command or program of a client\n"
        "  console vm1           a shell in that guest; Ctrl-] leaves it\n"
        "  thole lab cut vm1     a partition, until `thole lab heal`")
    environment = {**os.environ, "THOLE_CONFIG": str(cluster.config)}
    paths = {"PATH": tools, "PYTHONPATH": REPOSITORY / "engine/python"}
    for library in image.client_libraries(cluster.thole):
        paths["LD_LIBRARY_PATH"] = library.parent
    for name, path in paths.items():
        environment[name] = ":".join(filter(None, [str(path), os.environ.get(name)]))
    return subprocess.run(cluster.segment.enter("home")[:-1], env=environment).returncode


def parse():
    parser = argparse.ArgumentParser(prog="tests/vm", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--up", action="store_true", help="open a shell as a client")
    parser.add_argument("--copy", type=pathlib.Path, action="append", default=[], metavar="FILE",
                        help="put this program or file into /bin of each guest; may be repeated")
    parser.add_argument("--guests", type=int, default=3, metavar="N", help="nodes in guests (3)")
    parser.add_argument("--hosts", type=int, default=0, metavar="N",
                        help="more nodes, as processes of this machine (0)")
    parser.add_argument("--card", choices=list(machine.CARDS), default="virtio",
                        help="the NIC of the guests' nodes (virtio)")
    parser.add_argument("--net", choices=machine.NETS, default="uio",
                        help="their port: DPDK's driver with uio_pci_generic (uio, the default, or "
                             "virtio) or behind an IOMMU (vfio), or a socket")
    parser.add_argument("--mtu", type=int, default=machine.USUAL_MTU, metavar="N",
                        help="of the network (1500)")
    parser.add_argument("--disk", choices=machine.DISKS, default="virtio",
                        help="the disk of their logs (virtio). Nodes refuse nvme-cached")
    parser.add_argument("--groups", type=int, default=1, metavar="N",
                        choices=range(1, machine.GROUPS_MAX + 1),
                        help="Raft groups, each with a queue pair and a disk of its own (1)")
    parser.add_argument("--rss", action="store_true", help="a virtio NIC that offers RSS")
    parser.add_argument("--one-card", action="store_true",
                        help="nodes on af_xdp share the only NIC with their kernels")
    parser.add_argument("--numa", action="store_true",
                        help="guests with two NUMA nodes, and the NIC on the second")
    parser.add_argument("--no-measure", action="store_true", help="leave the measurements out")
    parser.add_argument("--stop-card", action="store_true",
                        help="only make a NIC stop sending, and show how its node ends")
    parser.add_argument("--crash", action="store_true",
                        help="only kill the leader's process, and show that no timeout follows")
    parser.add_argument("--accel", choices=["tcg", "kvm"],
                        help="emulate the CPU, or use KVM (KVM if a guest boots with it)")
    parser.add_argument("--cut", choices=["one", "all"], default="one",
                        help="cut the power of the leader's guest or of all at once (one)")
    parser.add_argument("--ignore-flushes", action="store_true",
                        help="disks that ignore flushes: with `--cut all` records are lost")
    parser.add_argument("--thole", type=pathlib.Path, default=REPOSITORY / "build/thole",
                        help="the program (build/thole, which run.sh builds)")
    options = parser.parse_args()
    if options.one_card:
        options.net, options.no_measure = "af_xdp", True
    if options.guests < 1 or options.hosts < 0 or options.guests + options.hosts > 7:
        parser.error("1 to 7 nodes, and at least one guest")
    options.copy = [path.absolute() for path in options.copy]
    for path in [options.thole, *options.copy]:
        if not path.is_file():
            parser.error(f"{path} does not exist, or is not a file")
    if not 1280 <= options.mtu <= 9000:
        parser.error("--mtu: 1280 to 9000")
    if options.groups > 1 and (options.card not in ("virtio", "vmxnet3") or
                               options.disk != "virtio" or options.net == "af_xdp"):
        parser.error("--groups needs the NIC virtio or vmxnet3, the disk virtio, and another port "
                     "than af_xdp")
    if options.crash and options.guests + options.hosts < 3:
        parser.error("--crash needs three nodes")
    if options.rss and options.card != "virtio":
        parser.error("--rss needs the NIC virtio")
    options.machine = machine.Machine(options.card, options.net, options.disk, options.mtu,
                                      options.numa, options.groups, options.rss, options.one_card)
    return options


def main():
    options = parse()
    for number in [signal.SIGTERM, signal.SIGHUP]:
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    thole = options.thole.resolve()
    folder = pathlib.Path(tempfile.mkdtemp(prefix="thole-vm-"))
    cluster = None
    try:
        if options.up and not image.client_libraries(thole):
            say(f"The guests lack libthole, because it is not built or installed beside {thole}.")
        made = image.make(thole, options.copy, options.machine.kernel(), folder)
        options.accel = {"tcg": EMULATED, "kvm": "kvm", None: None}[options.accel] or \
            choose_accel(made)
        kind = OneCardCluster if options.one_card else GuestCluster
        cluster = kind(thole, folder, made, options)
        if options.up:
            return up(cluster)
        if options.crash:
            return crash(cluster)
        return stop_card(cluster) if options.stop_card else run(cluster, options)
    except (OSError, RuntimeError, subprocess.SubprocessError) as error:
        print(f"tests/vm: {error}", file=sys.stderr)
        return 3
    except KeyboardInterrupt:
        return 130
    finally:
        if cluster is not None:
            cluster.close()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main())
