"""What nodes spend besides commits: while they are idle, and on scrapes of their metrics."""
import concurrent.futures
import pathlib
import subprocess
import time
import urllib.request
from typing import Any

from .cluster import Cluster
from .processes import PATIENCE_S, await_line, running
from .setup import P99, RATE, Setup, alternate
from .table import Figure, Goal, Table, numbers, ratios


def cpu_ns(pids: list[int]) -> int:
    return sum(int(file.read_text("ascii").split()[0])
               for pid in pids for file in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat"))


def measure_idle(setup: Setup) -> Table:
    percents = []
    with Cluster(setup.build, log_mib=64, raft="").serving() as pids:
        time.sleep(setup.seconds(1))  # A node polls for a while after each request.
        for _ in range(setup.rounds()):
            before_ns, begin_ns = cpu_ns(pids), time.monotonic_ns()
            time.sleep(setup.seconds(1))
            percents.append(100 * (cpu_ns(pids) - before_ns) / (time.monotonic_ns() - begin_ns))
    return Table(["three idle nodes with the default timeouts", "figure"],
                 [["their share of one CPU", Figure(percents, "%", Goal(high=10))]])


def measure_scrape(setup: Setup) -> Table:
    def turn(is_scraped: bool) -> Any:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            run = pool.submit(setup.bench, 2, flags, "--no-floor", "-c", cluster.config)
            while is_scraped and not concurrent.futures.wait([run], setup.seconds(1)).done:
                with without_proxy.open(url, timeout=PATIENCE_S) as page:
                    page.read()
            return run.result()
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    table = Table(["measures", "without scrapes", "with a scrape each second", "ratio"])
    cluster = Cluster(setup.build, log_mib=64 if setup.is_quick else 512)
    with cluster.serving(), running(setup.thole, "metrics", "-c", cluster.config, "--listen",
                                    "127.0.0.1:0", stderr=subprocess.STDOUT) as server:
        url = await_line(server, "serving ").split()[1]
        for title, flags, path, goal in [
                ("thousand records/s with 256 outstanding", "--rate max --outstanding 256", RATE,
                 Goal(low=0.9)),
                ("p99 at 20,000 records/s, us", "--rate 20k", P99, None)]:
            alone, scraped = (numbers(runs, path, 1e3)
                              for runs in alternate(setup.rounds(7), [False, True], turn).values())
            table.add(title, Figure(alone), Figure(scraped),
                      Figure(ratios(scraped, alone), goal=goal))
    return table
