"""Appends of the packages for Go and Java, beside those of Python and C."""
import collections
import os
import pathlib
import re
import time
from typing import Any

from .built import JAR, LIBRARY
from .cluster import Cluster
from .peers_programs import REPOSITORY
from .processes import call, call_json
from .setup import Setup, alternate
from .table import Figure, Goal, Table, ratios

GO_MODULE = "thole.example/thole"
RECORD_BYTES = 100
WINDOW, CALLERS = 4096, 64
LENGTH_S = 1.0
# Waking a platform thread for each record can take longer than the commit. These loads avoid that.
JAVA_LOADS = {"stages": "against C, with chains of futures in place of threads",
              "virtual": "against C, with virtual threads"}
VIRTUAL_JDK_MIN = 21
CPU_GOALS = {"Go": Goal(high=0.5), "Java": Goal(high=0.3)}
RATE_GOALS = {"Go": Goal(low=0.8), "Java": Goal(low=0.7)}


def build_loads(setup: Setup) -> dict[str, list[object]]:
    """Build them in the working directory, and return their commands."""
    here, library, jar = pathlib.Path.cwd(), (setup.build / LIBRARY).parent, setup.build / JAR
    (here / "libthole.pc").write_text(
        "Name: libthole\nDescription: built\nVersion: 0\n"
        f"Libs: '-L{library}' -lthole\nCflags: '-I{REPOSITORY}/engine/client'\n", "utf-8")
    (here / "go.mod").write_text(f"module load\ngo 1.19\nrequire {GO_MODULE} v0.0.0\n"
                                 f'replace {GO_MODULE} => "{REPOSITORY}/engine/go"\n', "utf-8")
    # Go's cache does not notice another thole.h or libthole.pc.
    os.environ.update(LD_LIBRARY_PATH=str(library), GOCACHE=str(here / "cache"))
    call("env", f"PKG_CONFIG_PATH={here}", "go", "build", "-o", "go_load",
         REPOSITORY / "bench/speed/go_load.go")
    call("javac", "-cp", jar, "-d", ".", REPOSITORY / "bench/speed/JavaLoad.java")
    return {"Go": ["./go_load"],
            "Java": ["java", "--enable-native-access=ALL-UNNAMED",
                     f"-Djava.library.path={jar.parent}", "-cp", f"{jar}:.", "JavaLoad"]}


def jdk_version() -> int:
    return int(re.findall(r"\d+", call("java", "--version"))[0])


def pipeline_in_python(config: pathlib.Path, seconds: float) -> dict[str, int]:
    import thole
    record = bytes(RECORD_BYTES)
    with thole.Client(str(config), touch_memory=True) as log:
        window = collections.deque(log.submit(record) for _ in range(WINDOW))
        end_s, begin_cpu_ns, records = time.monotonic() + seconds, time.process_time_ns(), 0
        while time.monotonic() < end_s:
            for _ in range(WINDOW):
                window.popleft().result()
                window.append(log.submit(record))
            records += WINDOW
        return {"records": records, "client_cpu_ns": time.process_time_ns() - begin_cpu_ns}


def measure(setup: Setup) -> Table:
    setup.select_python_package()
    commands, seconds = build_loads(setup), setup.seconds(LENGTH_S)

    def run(language: str, *load: object) -> Any:
        return call_json(*commands[language], cluster.config, int(seconds * 1000), RECORD_BYTES,
                         *load)

    def cpu_us(language: str) -> float:
        found = (pipeline_in_python(cluster.config, seconds) if language == "Python" else
                 run(language, "pipeline", WINDOW))
        return float(found["client_cpu_ns"] / found["records"] / 1e3)

    def thousands_per_s(language: str) -> float:
        found = (cluster.load(seconds, "wait", ",".join(map(str, pids)), RECORD_BYTES, CALLERS)
                 if language == "C" else run(language, "callers", CALLERS)
                 if language in commands else run("Java", language, CALLERS))
        return float(found["records"] * 1e6 / found["ns"])

    cluster = Cluster(setup.build, count=1, durability="memory", log_mib=256)
    with cluster.serving("--idle block"):
        cpu = alternate(setup.rounds(7), ["Python", *commands], cpu_us)
    loads = [load for load in JAVA_LOADS if load != "virtual" or jdk_version() >= VIRTUAL_JDK_MIN]
    cluster = Cluster(setup.build, log_mib=256)
    with cluster.serving() as pids:
        rates = alternate(setup.rounds(7), ["C", *commands, *loads], thousands_per_s)
    others = {load: rates.pop(load) for load in loads}
    table = Table([f"records of {RECORD_BYTES} B", "Python or C", *commands])
    for title, other, found, goals in [
            ("us of the client's CPU for a pipelined record, one node in memory", "Python", cpu,
             CPU_GOALS),
            (f"thousand durable records/s with {CALLERS} in flight, three nodes", "C", rates,
             RATE_GOALS)]:
        table.add(title, *(Figure(values) for values in found.values()))
        table.add(f"against {other}", "", *(Figure(ratios(found[name], found[other]), goal=goal)
                                            for name, goal in goals.items()))
    for load, title in JAVA_LOADS.items():
        table.add(title, "", "", Figure(ratios(others[load], rates["C"])) if load in others else
                  f"needs JDK {VIRTUAL_JDK_MIN} on PATH")
    return table
