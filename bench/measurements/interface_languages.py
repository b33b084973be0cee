"""Reads, appends and tails of each package, beside those of C on one node in memory."""
import collections
import functools
import pathlib
import resource
import time
from typing import Any

from .cluster import ENDLESS, Cluster
from .interfaces import MIB, RECORD_OVERHEAD, SIZES
from .languages import build_loads
from .processes import PATIENCE_S, call_json
from .rust import build_examples
from .setup import Setup, alternate
from .table import Figure, Table, ratios

LOG_MIB, READ_MIB, WINDOW_MIB = 256, 64, 8
WINDOW_MAX = 4096
LENGTH_S, ROUNDS = 0.4, 3
LANGUAGES = ["Python", "Rust", "Go", "Java"]
LOADS = {"read": "a read", "pipeline": "pipelined appends",
         "tail": "an append until a tail has it, against a lone append in C, wall time"}


def run_python(config: pathlib.Path, seconds: float, size: int, load: str, count: int) -> Any:
    import thole
    record, records = bytes(size), 0
    with thole.Client(str(config), touch_memory=True) as log:
        tail = log.tail(0)
        window = collections.deque(log.submit(record) for _ in range(count * (load == "pipeline")))
        if load == "tail":
            tail.bounds()
        begin_ns, begin_cpu_ns = time.monotonic_ns(), time.process_time_ns()
        while time.monotonic_ns() - begin_ns < seconds * 1e9:
            if load == "read":
                collections.deque(log.read(last=count), maxlen=0)
            elif load == "tail":
                log.append(record)
                next(tail)
            for _ in range(len(window)):
                window.popleft().result()
                window.append(log.submit(record))
            records += count
        return {"records": records, "ns": time.monotonic_ns() - begin_ns,
                "client_cpu_ns": time.process_time_ns() - begin_cpu_ns}


def run_natively(size: int, *command: object) -> Any:
    """The programs in C and Rust print their bytes, and start in a few milliseconds."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    found = call_json(*command)
    cpu_s = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - sum(before[:2])
    return {"records": found.get("bytes", 0) / size, "client_cpu_ns": cpu_s * 1e9, **found}


def measure(setup: Setup) -> Table:
    setup.select_python_package()
    commands, examples, seconds = build_loads(setup), build_examples(setup), setup.seconds(LENGTH_S)
    cluster = Cluster(setup.build, count=1, durability="memory", log_mib=LOG_MIB)
    milliseconds, read_bytes = int(seconds * 1000), READ_MIB * MIB // (8 if setup.is_quick else 1)

    def cost_ns(load: str, size: int, count: int, language: str) -> float:
        if language == "C":
            words = {"read": [PATIENCE_S, "read", count, count],
                     "pipeline": [seconds, "write", 1, size, ENDLESS],
                     "tail": [seconds, "wait", pids[0], size, 1]}[load]
            found = run_natively(size, *cluster.load_command(*words, touches_memory=False))
        elif language == "Python":
            found = run_python(cluster.config, seconds, size, load, count)
        elif language == "Rust":
            found = run_natively(size, examples / load, cluster.config, milliseconds,
                                 count if load == "read" else size)
        else:
            found = call_json(*commands[language], cluster.config, milliseconds, size, load, count)
        return float(found["ns" if load == "tail" else "client_cpu_ns"] / found["records"])

    table = Table(["against C", "records", *LANGUAGES])
    with cluster.serving("--idle block") as pids:
        for load, title in LOADS.items():
            sizes = [one for one in SIZES.items() if load != "tail" or one[1] < MIB]
            for name, size in sizes[:1 if setup.is_quick else None]:
                count = {"read": read_bytes // (size + RECORD_OVERHEAD),
                         "pipeline": min(WINDOW_MAX, WINDOW_MIB * MIB // size), "tail": 1}[load]
                if load == "read":
                    cluster.load(PATIENCE_S, "write", 1, size, count)
                found = alternate(setup.rounds(ROUNDS), ["C", *LANGUAGES],
                                  functools.partial(cost_ns, load, size, count))
                table.add(title, name,
                          *(Figure(ratios(found["C"], found[one])) for one in LANGUAGES))
    return table
