"""The latencies of the simulator's model, and the real iterations that its assumptions rest on."""
import re

from .built import ITERATIONS, SIMULATOR
from .processes import call, call_json
from .setup import Setup
from .table import Figure, Goal, Table, numbers, ratios

# For the events whose names leave out a condition.
TITLES = {
    "follower_pauses_once": "a follower pauses for 50 ms",
    "follower_pauses_under_bulk": "a follower pauses for 50 ms at 480 MB/s",
    "follower_is_slow": "a follower's disk takes 100 ms",
    "follower_hangs_in_a_tight_log":
        "a follower hangs, the retention is near the log's size, and records have 60 KB",
    "loss_with_all_nodes": "0.1 % loss, one record at a time",
    "loss_beside_a_dead_node": "0.1 % loss, one record at a time, with a dead follower",
    "one_reader_replays": "one reader of old records, at 10 Gbit/s",
    "three_readers_replay": "three readers of old records, at 10 Gbit/s",
    "reader_leaves_slow_sources": "a reader of old records, and two nodes send at 10 Mbit/s",
    "many_readers_follow": "100 readers follow 5,000 records a second",
    "writer_was_idle": "a writer was idle for 110 ms",
    "batches_stream": "16 writers stream batches to disks that take 10 ms",
    "small_entries_are_unlimited": "`small_entries` is `0`",
    "small_entries_are_limited": "`small_entries` is `10k`",
    "checkpoint_of_many_sessions": "a checkpoint of 16,000 sessions",
    "zones_have_a_light_load": "20,000 records/s, with a round trip of 1 ms between the nodes",
    "zones_limit_small_entries": "the same, and `small_entries` is `2k`",
    "zones_have_a_bulk_load": "16 bulk writers, with a round trip of 1.5 ms",
    "bulk_writers_stream": "16 bulk writers beside small ones; the disks take 10 us or 2 ms",
    "bulk_writers_fill_narrow_disks": "16 bulk writers, on disks of 1 ms and 250 MB/s",
    "crowd_of_64": "64 writers, on the hardware of the next rows",
    "crowd_of_1000_writers": "1,000 writers",
    "crowd_of_10000_writers": "10,000 writers",
    "crowd_waits_for_disks": "1,000 writers offer 51 MB/s to disks of 25 MB/s",
    "crowd_outlasts_a_pause":
        "2,000 writers offer 8,000 records/s, a frame costs 12 us, and the followers pause for 1 s",
    "crowd_outlasts_a_restart":
        "3,000 writers with keys; nodes with an eighth of a core are down for 5 s",
}


def measure(setup: Setup) -> Table:
    """The simulator fails if a figure is beyond its bound, which may depend on the seed."""
    output = call(setup.build / SIMULATOR, "--seeds", f"1:{setup.rounds()}", "--latency",
                  "nothing_happens" if setup.is_quick else "all")
    seen: dict[tuple[str, str, str, str], list[tuple[int, int]]] = {}
    for event, lines in re.findall(r"(?m)^(\w+), seed \d+\n((?:    .*\n)*)", output):
        for what, value, unit, kind, bound in re.findall(
                r"(?m)^    (.*?) +(\d+) (us|) +at (most|least) (\d+)$", lines):
            seen.setdefault((event, what, unit, kind), []).append((int(value), int(bound)))
    table = Table(["event", "figure", "seen", "bound"])
    previous = None
    for (event, what, unit, kind), pairs in seen.items():
        value, bound = max(pairs) if kind == "most" else min(pairs)
        title = "" if event == previous else TITLES.get(event, event.replace("_", " "))
        table.add(title, what, Figure([value], unit), f"at {kind} {bound:,} {unit}".strip())
        previous = event
    return table


def measure_iterations(setup: Setup) -> Table:
    runs = [call_json(setup.build / ITERATIONS, "time", setup.rounds())
            for _ in range(setup.rounds(3))]
    table = Table(["a replica with 18,192 sessions", "CPU time of its longest iteration",
                   "ratio to 60,000 bytes"])
    bases_us = numbers(runs, "records of 60,000 bytes.longest_ns", 1e3)
    for phase in runs[0]:
        longest_us = numbers([run[phase] for run in runs], "longest_ns", 1e3)
        table.add(phase, Figure(longest_us, "us"),
                  Figure(ratios(longest_us, bases_us), goal=Goal(high=2)))
    return table
