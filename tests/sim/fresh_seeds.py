#!/usr/bin/env python3
"""Run fresh seeds of the simulator for a given time, on all CPUs.

Each failure is kept as a file with the command that replays it. A copy of the simulator is kept
beside it, because any change of the code gives a seed another history. A crash and a seed that
does not end are failures too. Ctrl-C ends the run early, with its report.

The exit code is 0 without a failure, 1 with one, 2 for a wrong argument, and 3 if no seed has run.
"""
import argparse
import dataclasses
import os
import pathlib
import re
import resource
import secrets
import selectors
import shlex
import shutil
import signal
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
SEED_BITS = 48  # The simulator multiplies a seed by 64.
WORKER_SEEDS = 1 << 32  # The ranges of the workers are this far apart.
UNITS_S = {"s": 1, "m": 60, "min": 60, "h": 3600}


@dataclasses.dataclass
class Worker:
    """A simulator that prints one line at the end of each seed."""
    process: subprocess.Popen[bytes]
    seed: int  # The one that runs.
    seed_began_s: float = 0.0  # In the CPU time of the process.
    output: bytes = b""  # Of that seed.

    def cpu_s(self) -> float:
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_bytes().rsplit(b")", 1)[1]
        user, system = fields.split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


class Run:
    def __init__(self, options: argparse.Namespace, folder: pathlib.Path) -> None:
        self.options = options
        self.folder = folder
        self.sim = shutil.copy(options.sim, folder / "sim")
        self.selector = selectors.DefaultSelector()
        self.seed_count = 0
        self.failure_count = 0
        self.earlier_cpu_s = ended_cpu_s()

    def workers(self) -> list[Worker]:
        return [key.data for key in self.selector.get_map().values()]

    def cpu_s(self) -> float:
        return ended_cpu_s() - self.earlier_cpu_s + sum(one.cpu_s() for one in self.workers())

    def start(self, seed: int) -> None:
        """Its own process group keeps a Ctrl-C from looking like a crash."""
        command = [self.sim, "--seeds", f"{seed}:{WORKER_SEEDS}", "--hash", *self.options.flags]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                   process_group=0)
        assert process.stdout is not None
        self.selector.register(process.stdout, selectors.EVENT_READ, Worker(process, seed))

    def stop(self, worker: Worker) -> None:
        assert worker.process.stdout is not None
        self.selector.unregister(worker.process.stdout)
        worker.process.kill()
        worker.process.communicate()

    def keep_failure(self, seed: int, cause: str, output: bytes) -> None:
        self.failure_count += 1
        replay = shlex.join([str(self.sim), "--seed", str(seed), *self.options.flags])
        path = self.folder / f"seed-{seed}.txt"
        path.write_bytes(f"{cause}\nreplay: {replay}\n\n".encode() + output)
        print(f"seed {seed}: {cause}\n  replay: {replay}", flush=True)

    def replace(self, worker: Worker, cause: str) -> None:
        self.stop(worker)
        self.seed_count += 1
        self.keep_failure(worker.seed, cause, worker.output)
        self.start(worker.seed + 1)

    def read(self, worker: Worker, descriptor: int) -> None:
        data = os.read(descriptor, 65536)
        if not data:
            code = worker.process.wait()
            how = signal.Signals(-code).name if code < 0 else f"the exit code {code}"
            self.replace(worker, f"the simulator ends with {how}")
            return
        worker.output += data
        while end := re.search(rb"^seed \d+ hash \w+( violation)?\n", worker.output, re.M):
            if end[1]:
                found = re.search(rb"^violation: [^:]*: (.*)", worker.output, re.M)
                cause = found[1].decode(errors="replace") if found else "a violation"
                self.keep_failure(worker.seed, cause, worker.output[:end.start()])
            self.seed_count += 1
            worker.seed += 1
            worker.seed_began_s = worker.cpu_s()
            worker.output = worker.output[end.end():]

    def continue_until_time_is_up(self) -> None:
        clock = self.cpu_s if self.options.cpu else time.monotonic
        end_s = clock() + self.options.time
        while clock() < end_s:
            for key, _ in self.selector.select(0.2):
                self.read(key.data, key.fd)
            for worker in self.workers():
                if worker.cpu_s() - worker.seed_began_s > self.options.seed_limit:
                    self.replace(worker, f"it has not ended within {self.options.seed_limit:g} s")


def ended_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def duration(text: str) -> float:
    found = re.fullmatch(r"(\d+\.?\d*) *([a-z]+)", text.strip().lower())
    if not found or found[2] not in UNITS_S or float(found[1]) == 0:
        raise argparse.ArgumentTypeError(f"`{text}` is no time such as 90s, 10min or 2h")
    return float(found[1]) * UNITS_S[found[2]]


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
        usage="%(prog)s TIME [OPTION]... [-- FLAG OF THE SIMULATOR...]")
    parser.add_argument("time", type=duration, metavar="TIME", help="such as 90s, 10min or 2h")
    parser.add_argument("--cpu", action="store_true", help="TIME is the CPU time of all workers")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), metavar="N",
                        help="workers; by default one for each CPU")
    parser.add_argument("--first", type=int, default=secrets.randbits(SEED_BITS), metavar="SEED",
                        help="the first seed; by default a random one")
    parser.add_argument("--seed-limit", type=duration, default=300.0, metavar="TIME",
                        help="the CPU time after which a seed has failed; by default 5min")
    parser.add_argument("--sim", type=pathlib.Path, metavar="PATH",
                        help="by default build-dev/tests/sim, which is built first")
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / "build-dev" / "failures",
                        metavar="DIR", help="for the failures; by default build-dev/failures")
    words = sys.argv[1:]
    end = words.index("--") if "--" in words else len(words)
    options = parser.parse_args(words[:end])
    options.flags = words[end + 1:]
    if options.jobs < 1 or not 0 <= options.first < 1 << SEED_BITS:
        parser.error(f"--jobs must be at least 1, and --first from 0 to below 2^{SEED_BITS}")
    if "--help" in options.flags:
        parser.error("no seed runs with the simulator's --help")
    if options.sim is None:
        options.sim = ROOT / "build-dev" / "tests" / "sim"
        if subprocess.call([ROOT / "tests" / "run.sh", "--build", "-k", "sim_repeats"]) != 0:
            sys.exit(3)
    try:
        trial = subprocess.run([options.sim.absolute(), "--seeds", "0:1", "--hash", *options.flags,
                                "--help"], capture_output=True, text=True, check=False)
    except OSError as error:
        parser.error(f"{options.sim}: {error.strerror}")
    if trial.returncode != 0:
        parser.error(trial.stderr.strip())
    return options


def main() -> int:
    options = parse()
    folder = options.output.resolve() / f"from-{options.first}"
    try:
        folder.mkdir(parents=True)
    except OSError as error:
        print(f"cannot create {folder}: {error.strerror}", file=sys.stderr)
        return 2
    run = Run(options, folder)
    print(f"seeds from {options.first}; workers: {options.jobs}", flush=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        for number in range(options.jobs):
            run.start(options.first + number * WORKER_SEEDS)
        run.continue_until_time_is_up()
    except KeyboardInterrupt:
        print("interrupted")
    finally:
        for worker in run.workers():
            run.stop(worker)
    hours = max(run.cpu_s(), 0.001) / 3600
    print(f"{run.seed_count} seeds in {hours:.3f} CPU-hours: {run.failure_count} failed, which is "
          f"{run.failure_count / hours:.1f} for each CPU-hour")
    if run.failure_count > 0:
        print(f"the failures are in {folder}")
        return 1
    shutil.rmtree(folder)
    return 0 if run.seed_count > 0 else 3


if __name__ == "__main__":
    sys.exit(main())
