"""How long a writer and a tailing reader wait when their leader fails."""
from .keys import with_keys
from .processes import call_json
from .setup import Setup
from .table import Figure, Goal, Table, numbers

# What happens, the flags of `thole bench failover`, the mode of the frames, the repetitions, and
# the goals in ms for the medians of the writer and the tail. To the other nodes, a leader that is
# cut off looks like a dead machine.
ROWS = [
    ("its process dies", "--fault kill", "plain", 31, (20, 30)),
    ("the same, of five nodes with keys", "--fault kill --nodes 5", "encrypted", 15, (20, 30)),
    ("a planned restart", "--fault restart", "plain", 15, (20, 30)),
    ("its machine dies", "--fault cut", "plain", 21, (300, 300)),
    ("its process hangs", "--fault pause", "plain", 11, (300, 300)),
]


def measure(setup: Setup) -> Table:
    table = Table(["the leader", "flags", "faults", "writer, median", "writer, worst",
                   "tail, median", "tail, worst"])
    for title, flags, mode, count, goals_ms in ROWS:
        found = call_json(*with_keys(mode), setup.thole, "bench", "failover", "--json",
                          "--log-size=64MiB", "--rate=1k", "--at=300ms",
                          "--repeat", setup.rounds(count), *flags.split(), good=(0, 1))
        setup.failures += [f"`{flags}`: {reason}" for reason in found["invalid_reasons"]]
        if not found["repetitions"]:
            continue
        figures = []
        for key, goal_ms in zip(("outage_ns", "tail_outage_ns"), goals_ms):
            waits_ms = numbers(found["repetitions"], key, 1e6)
            figures += [Figure(waits_ms, "ms", Goal(high=goal_ms), "confidence"),
                        Figure([max(waits_ms)], "ms")]
        table.add(title, f"`{flags}`", str(len(found["repetitions"])), *figures)
    return table
