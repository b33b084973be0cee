"""Pipelined appends of the Rust crate beside those of C, on one node in memory."""
import functools
import os
import pathlib

from .built import LIBRARY
from .cluster import ENDLESS, Cluster, mb_per_s
from .peers_programs import REPOSITORY
from .processes import call, call_json
from .setup import Setup, alternate
from .table import Figure, Goal, Table, ratios


def build_examples(setup: Setup) -> pathlib.Path:
    """Build them in the working directory, and return their folder."""
    library = setup.build / LIBRARY
    os.environ.update(THOLE_LIBRARY=str(library), LD_LIBRARY_PATH=str(library.parent))
    call("cargo", "build", "--frozen", "--release", "--examples", "--target-dir", ".",
         "--manifest-path", REPOSITORY / "engine/rust/Cargo.toml")
    return pathlib.Path("release/examples")


def measure(setup: Setup) -> Table:
    examples = build_examples(setup)
    cluster = Cluster(setup.build, count=1, durability="memory", log_mib=256)
    seconds = setup.seconds(0.5)

    def rate(size: int, language: str) -> float:
        if language == "C":
            return mb_per_s(cluster.load(seconds, "write", 1, size, ENDLESS))
        return mb_per_s(call_json(examples / "pipeline", cluster.config, int(seconds * 1000), size))
    table = Table(["bytes of a record", "C, MB/s", "Rust, MB/s", "Rust against C"])
    with cluster.serving():
        for size in 64, 1024:
            rates = alternate(setup.rounds(9), ["C", "Rust"], functools.partial(rate, size))
            table.add(f"{size:,}", Figure(rates["C"]), Figure(rates["Rust"]),
                      Figure(ratios(rates["Rust"], rates["C"]), goal=Goal(low=0.9)))
    return table
