#!/usr/bin/env python3
"""Measure clients that each wait for their own append, with this build and perhaps another one.

The builds take turns in each round. `bench/figures waiting` runs the default settings, and also
judges the goals. Disks with a slow flush need root.
"""
import argparse
import contextlib
import pathlib
import signal
import sys
import tempfile

from measurements import network
from measurements.catalog import COMPARISONS, prepare
from measurements.key_file import ignore_users_cluster
from measurements.peers_programs import BUILD, Unavailable
from measurements.processes import PATIENCE_S, Failed
from measurements.setup import Setup
from measurements.waiting import Plan, compare_builds

CLIENTS_MAX = 1000
FLUSH_MAX_MS = 100


def flushes(text: str) -> list[float | None]:
    found = [None if word.strip() == "shared" else float(word) for word in text.split(",")]
    if not all(flush_ms is None or 0 < flush_ms <= FLUSH_MAX_MS for flush_ms in found):
        raise argparse.ArgumentTypeError(f"a flush takes more than 0 and up to {FLUSH_MAX_MS} ms")
    return found


def client_counts(text: str) -> list[int]:
    counts = sorted(set(map(int, text.split(","))))
    if not 1 <= counts[0] <= counts[-1] <= CLIENTS_MAX:
        raise argparse.ArgumentTypeError(f"give numbers from 1 to {CLIENTS_MAX}")
    return counts


def resolved(text: str) -> pathlib.Path:
    return pathlib.Path(text).resolve()


def parse_arguments() -> argparse.Namespace:
    usual = Plan()
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--disks", type=flushes, default=usual.flushes_ms, metavar="LIST",
        help="a number gives each log a disk whose flush takes so many ms; `shared` puts all logs "
        "on the disk of --dir (2,shared)")
    add("--clients", type=client_counts, default=usual.clients, metavar="LIST",
        help=f"numbers of clients for each group ({','.join(map(str, usual.clients))})")
    add("--nodes", type=int, default=usual.nodes, metavar="N", help="voters (%(default)s)")
    add("--groups", type=int, default=usual.groups, metavar="N",
        help="Raft groups; the table has the sum of their rates, and the latencies of the slowest "
        "(%(default)s)")
    add("--keys", action="store_true", help="encrypt all frames, which is the default")
    add("--rounds", type=int, default=usual.rounds, metavar="N",
        help="turns of each build (%(default)s)")
    add("--seconds", type=float, default=usual.length_s, metavar="N",
        help="length of each load (%(default)s)")
    add("--build", type=resolved, default=BUILD, metavar="DIR", help="the build to measure (build)")
    add("--against", type=resolved, metavar="DIR", help="a folder with another build's `thole`")
    add("--dir", type=resolved, default=".", help="a folder on the disk to measure (.)")
    options = parser.parse_args()
    if min(options.rounds, options.nodes, options.groups) < 1:
        parser.error("give --rounds, --nodes and --groups of 1 or more")
    if not 0.01 <= options.seconds <= PATIENCE_S:
        parser.error(f"give --seconds from 0.01 to {PATIENCE_S}")
    if options.against and not (options.against / "thole").is_file():
        parser.error(f"--against {options.against} has no program `thole`")
    return options


def main() -> int:
    for number in signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, signal.default_int_handler)
    options = parse_arguments()
    ignore_users_cluster()
    setup = Setup(options.build, other_build=options.against)
    plan = Plan(options.disks, options.clients, options.nodes, options.groups, options.rounds,
                options.seconds)
    try:
        prepare(COMPARISONS["waiting"], setup, builds=False)
        network.enter()
        with tempfile.TemporaryDirectory(prefix="thole-waiting-", dir=options.dir) as folder, \
                contextlib.chdir(folder):
            print(compare_builds(setup, plan).as_text())
        if setup.left_out:
            raise Unavailable(setup.left_out[0])
    except (Failed, Unavailable, OSError) as error:
        print(f"waiting_clients: {error}", file=sys.stderr)
        return 1 if isinstance(error, Failed) else 3
    except KeyboardInterrupt:
        print("waiting_clients: interrupted", file=sys.stderr)
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
