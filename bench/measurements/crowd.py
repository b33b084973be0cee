"""The rate that 1 to 2,000 writers achieve, at offers of up to twice the capacity.

The capacity is the rate of 64 writers with one record in flight each. There every record is a
request of its own, as in a crowd. Each round measures it anew, because a host may change its speed.
"""
import itertools

from .processes import Failed
from .setup import RATE, Setup
from .table import Figure, Table, ratios

NODES = "--processes --durability memory --log-size 256MiB --no-floor --idle block"
WRITERS, QUICK_WRITERS = [1, 8, 64, 500, 2000], [1, 500]
OFFERS = {"half of it": 0.5, "all of it": 1.0, "twice as much": 2.0}
OUTSTANDING = 16384  # Each of 2,000 writers can use all its eight requests.
LENGTH_S = 2


def achieved(setup: Setup, capacity: float, load: tuple[int, float]) -> float:
    writers, offer = load
    flags = (f"{NODES} --writers {writers} --rate {round(offer * capacity)} "
             f"--outstanding {OUTSTANDING} --warmup {round(setup.seconds(1) * 1000)}ms")
    return float(setup.bench(LENGTH_S, flags, may_overload=True)[RATE])


def measure(setup: Setup) -> Table:
    counts = QUICK_WRITERS if setup.is_quick else WRITERS
    rates: dict[tuple[int, float], list[float]] = {
        load: [] for load in itertools.product(counts, OFFERS.values())}
    capacities = []
    for _ in range(setup.rounds(3)):
        capacity = float(setup.bench(LENGTH_S, f"{NODES} --closed --writers 64")[RATE])
        if capacity < 2:
            raise Failed("64 writers commit nothing")
        capacities.append(capacity)
        for load, found in rates.items():
            found.append(achieved(setup, capacity, load))
    table = Table(["writers", "capacity, thousand records/s",
                   *(f"share achieved if offered {name}" for name in OFFERS)])
    for count in counts:
        table.add(f"{count:,}", Figure([rate / 1e3 for rate in capacities]),
                  *(Figure(ratios(rates[count, offer], capacities)) for offer in OFFERS.values()))
    return table
