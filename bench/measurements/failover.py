"""How long a client sees no commit after its leader fails."""
from .keys import with_keys
from .processes import call_json
from .setup import Setup
from .table import Figure, Goal, Table, numbers

# The flags of `thole bench failover`, the mode of the frames, and the goal in ms. That is three
# election timeouts. With keys it is the least time for two elections: a failed pre-vote does not
# raise the term, so only the outage shows it.
ROWS = [
    ("--fault kill", "plain", 900),
    ("--fault pause", "plain", 900),
    ("--fault cut", "plain", 900),
    ("--fault cut --nodes 5 --size 4KiB --rate 300", "plain", 900),
    ("--election 400ms-600ms --heartbeat 40ms", "encrypted", 760),
]


def measure(setup: Setup) -> Table:
    table = Table(["flags of `thole bench failover`", "frames", "time without commits"])
    for flags, mode, goal_ms in ROWS:
        found = call_json(*with_keys(mode), setup.thole, "bench", "failover", "--json",
                          "--log-size=64MiB", "--rate=1k", "--at=300ms", "--repeat", setup.rounds(),
                          *flags.split(), good=(0, 1))
        setup.failures += [f"`{flags}`: {reason}" for reason in found["invalid_reasons"]]
        table.add(f"`{flags}`", mode,
                  Figure(numbers(found["repetitions"], "outage_ns", 1e6), "ms", Goal(high=goal_ms)))
    return table
