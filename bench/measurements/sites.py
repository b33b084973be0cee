"""What to expect in a rack, a lab and cloud zones, from the sites of the simulator."""
import re

from .model import figures_of, simulate
from .processes import Failed
from .setup import Setup
from .table import Figure, Table

SITES = {"rack": "a rack", "lab": "a lab", "small_volume": "zones, small volume",
         "large_volume": "zones, large volume"}
USUAL_SEED = "0:1"  # The other seeds vary the hardware.
HARDWARE = {"link, Mbit/s": r"links of (\d+)", "cap of a flow, Mbit/s": r"flow cap (\d+)",
            "round trip, us": r"round trips of (\d+)", "disk write, us": r"writes of (\d+)",
            "disk, MB/s": r"disks of (\d+)", "cap of the disk, IOPS": r"IOPS cap (\d+)"}
RESULTS = ["a lone record, durable", "a lone record, early", "busy, p50", "busy, p99",
           "highest rate, MB/s"]


def column_of(setup: Setup, site: str) -> list[str | Figure]:
    event = f"steady_{site}"
    output = simulate(setup, USUAL_SEED, event)
    cells: list[str | Figure] = []
    for what, pattern in HARDWARE.items():
        found = re.search(pattern, output)
        if found is None:
            raise Failed(f"{event} has not printed its `{what}`")
        cells.append(f"{int(found[1]):,}" if int(found[1]) else "none")
    figures = figures_of(output)
    return cells + [figures.get((event, what), Figure([])) for what in RESULTS]


def measure(setup: Setup) -> Table:
    titles = [*HARDWARE, *(f"**{what}**" for what in RESULTS)]
    return Table(["in the model", *SITES.values()],
                 list(zip(titles, *(column_of(setup, site) for site in SITES), strict=True)))
