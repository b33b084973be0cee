#!/usr/bin/env python3
"""Run a command while all its processes are stopped for 40 of every 50 ms. Needs root.

    tests/stall.py tests/run.sh

A test that fails only here depends on the speed of the host. The processes are frozen in a control
group of their own, because SIGCONT would also wake the nodes that a test has paused.
"""
import argparse
import os
import pathlib
import signal
import subprocess
import sys
import time

PERIOD_MS = 50


def own_group():
    """The folder of this process in the hierarchy of cgroup v2."""
    mounts = [line.split() for line in pathlib.Path("/proc/mounts").read_text().splitlines()]
    roots = [mount[1] for mount in mounts if mount[2] == "cgroup2"]
    if not roots:
        raise OSError("cgroup v2 is not mounted")
    groups = pathlib.Path("/proc/self/cgroup").read_text().splitlines()
    return pathlib.Path(roots[0] + next(line[3:] for line in groups if line.startswith("0::")))


def stall(group, command, stopped_ms):
    """Run the command in the group; its exit code."""
    process = subprocess.Popen(command, preexec_fn=lambda: (group / "cgroup.procs").write_text("0"))
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # The terminal sends it to the command as well.
    for number in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, lambda received, _: process.send_signal(received))
    while process.poll() is None:
        (group / "cgroup.freeze").write_text("1")
        time.sleep(stopped_ms / 1000)
        (group / "cgroup.freeze").write_text("0")
        time.sleep((PERIOD_MS - stopped_ms) / 1000)
    return process.returncode if process.returncode >= 0 else 128 - process.returncode


def remove(group):
    """End what the command has left behind, then remove the group."""
    (group / "cgroup.kill").write_text("1")
    while "populated 1" in (group / "cgroup.events").read_text():
        time.sleep(0.05)
    group.rmdir()


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--stopped", type=int, default=40, choices=range(PERIOD_MS), metavar="MS",
                        help=f"of every {PERIOD_MS} ms (default: 40)")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    arguments = parser.parse_args()
    if not arguments.command:
        parser.error("a command is missing")
    try:
        group = own_group() / f"thole-stall-{os.getpid()}"
        group.mkdir()
    except OSError as error:
        print(f"stall: cannot make a control group, which needs root: {error}", file=sys.stderr)
        return 3
    try:
        return stall(group, arguments.command, arguments.stopped)
    except OSError as error:
        print(f"stall: {error}", file=sys.stderr)
        return 3
    finally:
        remove(group)


if __name__ == "__main__":
    sys.exit(main())
