"""The latencies of the simulator's model, and the real iterations that its assumptions rest on."""
import re
import statistics

from .built import ITERATIONS, SIMULATOR
from .processes import Failed, call, call_json
from .setup import Setup
from .table import Figure, Goal, Table, numbers, ratios

WORLD_EVENT = "drawn_world"
WORLDS = 100
VARIED = (WORLD_EVENT, "site_", "steady_")  # Each seed gives these events other hardware.

# For the events whose names leave out a condition.
TITLES = {
    "follower_pauses_under_bulk": "a follower pauses for 50 ms at 480 MB/s",
    "follower_is_slow": "a follower's disk takes 100 ms",
    "follower_hangs_in_a_tight_log":
        "a follower hangs, the retention is near the log's size, and records have 60 KB",
    "loss_with_all_nodes": "0.1 % loss, one record at a time",
    "loss_beside_a_dead_node": "0.1 % loss, one record at a time, with a dead follower",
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
    "flush_serves_waiting_clients": "clients wait for their answers, and a flush takes 2 ms",
    "flush_is_short": "the same with 0.2 ms",
    "flush_is_long": "the same with 30 ms, five nodes and keys",
    "crowd_of_64": "64 writers, on the hardware of the next rows",
    "crowd_of_1000_writers": "1,000 writers",
    "crowd_of_10000_writers": "10,000 writers",
    "crowd_waits_for_disks": "1,000 writers offer 51 MB/s to disks of 25 MB/s",
    "crowd_outlasts_a_pause":
        "2,000 writers offer 8,000 records/s, a frame costs 12 us, and the followers pause for 1 s",
    "crowd_outlasts_a_restart":
        "3,000 writers with keys; nodes with an eighth of a core are down for 5 s",
    "path_loses_bulk": "4 bulk writers between zones, with 1 % loss",
    "path_has_a_short_ring": "the same without loss, at 10 Gbit/s with rings of 256 frames",
    "path_troubles_a_light_load": "20,000 records/s between zones",
    "path_of_a_catch_up_has_a_busy_disk": "a follower pauses while writers fill disks of 125 MB/s",
    "path_has_disks_that_slow_down": "disks have slowed from 500 to 60 MB/s under bulk writers",
    "path_has_disks_that_stall_again_and_again": "150 records/s; disks stall for 300 of 600 ms",
    "path_has_large_writers_that_poll_seldom": "40 writers of 256 KiB poll every 150 ms",
    "path_of_a_large_record_is_long": "a writer has a round trip of 60, 120 or 240 ms",
    "path_of_a_reader_is_slow": "a reader has a link of 2 Mbit/s",
    "cloud_catch_up_on_a_small_volume": "zones, 40 of a volume's 125 MB/s; a follower was away 4 s",
    "cloud_catch_up_on_a_large_volume": "the same at 250 of 1,000 MB/s, after 0.3 s",
    "cloud_catch_up_beside_a_reader": "at 40 of 125 MB/s, after 0.4 s, with a reader at the leader",
    "cloud_catch_up_beside_bulk": "with 8 bulk writers on volumes of 1,000 MB/s, after 50 ms",
    "cloud_late_reader": "a reader of old records, beside 260 of a volume's 1,000 MB/s",
    "cloud_reordering_between_nodes": "8 bulk writers; frames between zones are up to 50 us late",
    "cloud_reordering_everywhere": "the same with up to 10 us on all paths",
    "cloud_reordering_for_a_reader": "a reader's frames are up to 50 us late",
    "cloud_heavy_loss_ends": "large frames between zones were lost for 5 s",
}

# What the manual shows of each event.
SHOWN = {
    "nothing_happens": ["the writer's p50", "the writer's p99.9"],
    "follower_pauses_under_bulk": ["the longest commit at 480 MB/s"],
    "follower_is_slow": ["the writer's p99.9"],
    "loss_with_all_nodes": ["the writer's p99.9"],
    "three_readers_replay": ["the writer's p99.9"],
    "small_entries_are_unlimited": ["bytes of log for a record"],
    "small_entries_are_limited": ["bytes of log for a record", "the writer's p50"],
    "large_records_commit": ["p50 of 1 MiB"],
    "crowd_of_10000_writers": ["records/s of 300,000",
                               "% of the writers without a commit meanwhile"],
}

Figures = dict[tuple[str, str], Figure]  # By event, and by the simulator's name of the figure.


def simulate(setup: Setup, seeds: str, word: str) -> str:
    return call(setup.build / SIMULATOR, "--seeds", seeds, "--latency", word)


def figures_of(output: str) -> Figures:
    """The worst of each figure. Its goal is its bound, beyond which the simulator fails."""
    seen: dict[tuple[str, str, str, str], list[tuple[int, int]]] = {}
    for event, lines in re.findall(r"(?m)^(\w+), seed \d+\n((?:    .*\n)*)", output):
        for what, value, unit, kind, bound in re.findall(
                r"(?m)^    (.*?) +(\d+) (us|) +at (most|least) (\d+)$", lines):
            seen.setdefault((event, what, unit, kind), []).append((int(value), int(bound)))
    figures = {}
    for (event, what, unit, kind), pairs in seen.items():
        value, bound = max(pairs) if kind == "most" else min(pairs)
        goal = Goal(high=bound) if kind == "most" else Goal(low=bound)
        figures[event, what] = Figure([value], unit, goal)
    return figures


def table_of(figures: Figures) -> Table:
    table = Table(["event", "measures", "in the model"])
    previous = None
    for (event, what), figure in figures.items():
        title = "" if event == previous else TITLES.get(event, event.replace("_", " "))
        table.add(title, what, figure)
        previous = event
    return table


def measure(setup: Setup) -> Table:
    figures: Figures = {}
    for event in ["nothing_happens"] if setup.is_quick else SHOWN:
        found = figures_of(simulate(setup, f"1:{setup.rounds()}", event))
        figures |= {(event, what): found.get((event, what), Figure([])) for what in SHOWN[event]}
    return table_of(figures)


def measure_all(setup: Setup) -> Table:
    word = "nothing_happens" if setup.is_quick else "all"
    found = figures_of(simulate(setup, f"1:{setup.rounds()}", word))
    return table_of({key: figure for key, figure in found.items() if not key[0].startswith(VARIED)})


def measure_worlds(setup: Setup) -> Table:
    """A world that does not hold ends its run with 1, and its shares count like the others."""
    outputs = [call(setup.build / SIMULATOR, "--seeds", f"{seed}:1", "--latency", WORLD_EVENT,
                    good=(0, 1)) for seed in range(1, setup.rounds(WORLDS) + 1)]
    table = Table(["at full load", "median share of the ideal", "worst share"])
    for clients in ("writers", "readers"):
        percents = re.findall(rf"the {clients}' % of the ideal +(\d+)", "".join(outputs))
        if len(percents) != len(outputs):
            raise Failed(f"a world has ended before it measured its {clients}")
        shares = [min(int(percent) / 100, 1.0) for percent in percents]
        table.add(clients, Figure([statistics.median(shares)], goal=Goal(low=0.85)),
                  Figure([min(shares)]))
    missed = [str(seed) for seed, output in enumerate(outputs, 1) if "MISSED" in output]
    table.details.append(f"The seeds are 1 to {len(outputs)}. "
                         f"Worlds that miss a bound: {', '.join(missed) or 'none'}.")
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
