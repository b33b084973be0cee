"""Folders of runs with chosen figures, in the format of `thole bench run --out`.

A run's latency is a function of its percentile, so a test knows every value that a table or a chart
must show. test_compare.py and test_page.py also read real runs, which keeps this format honest.
"""
import json
import math
import os

PERCENTILES = {"p50": 0.5, "p90": 0.9, "p99": 0.99, "p99_9": 0.999, "p99_99": 0.9999}
RECORD_COUNT = 20000  # Enough for p99.9, and too few for p99.99.
INTERVAL_COUNT = 20
PAUSED_INTERVAL = 7
FLOOR_SHARE = 0.8
REAL_RUN = ["bench", "run", "--local", "3", "--closed", "--duration", "300ms", "--warmup", "0s",
            "--log-size", "32MiB"]


def latency_ns(p50_ns, share):
    """p99 is twice p50."""
    return round(p50_ns * 2 ** (math.log(2 * (1 - share)) / math.log(0.02)))


def percentiles(p50_ns):
    stated = {key: latency_ns(p50_ns, share) if (1 - share) * RECORD_COUNT >= 10 else None
              for key, share in PERCENTILES.items()}
    return {**stated, "max": 6 * p50_ns, "count": RECORD_COUNT}


def released_result(p50_ns=200000, per_s=5000.0, outstanding=1, rate=None):
    """A result with the keys of version 0.1.0 that the commands read."""
    stages = {"receive": 0.02, "submit": 0.01, "local_durable": 0.8, "follower_durable": 0.85,
              "quorum": 0.9, "reply": 0.01}
    floor = percentiles(round(FLOOR_SHARE * p50_ns))
    return {
        "schema": "thole-result-1", "tool": {"version": "0.1.0", "commit": "1234567"},
        "config": {"nodes": 3, "size_bytes": 256, "net": "ring", "client": "same process",
                   "load": "open" if rate else "closed", "rate_per_s": rate,
                   "arrivals": "poisson" if rate else None, "outstanding": outstanding},
        "durable": True, "valid": True, "invalid_reasons": [], "achieved_per_s": per_s,
        "latency_ns": {"response": percentiles(p50_ns)},
        "counts": {"scheduled": RECORD_COUNT, "refused": {"busy": 0, "full": 0}},
        "latency_trusted": True, "latency_why": None,
        "pauses": {"count": 1, "longest_ns": 16000000, "total_ns": 16000000, "share": 0.008},
        "stages_ns": {key: percentiles(round(share * p50_ns)) for key, share in stages.items()},
        "floors_ns": {"disk_p50": 70000, "commit_p50": floor["p50"], "commit_p99": floor["p99"]},
        "floors_why": None, "ratio_to_floor": {"p50": 1 / FLOOR_SHARE, "p99": 1 / FLOOR_SHARE},
        "env": {"cpu": "Example CPU", "cpus": 8, "kernel": "6.1.0", "filesystem": "ext4",
                "device": "nvme0n1"},
    }


def result(target="thole", changes=None, **figures):
    """Today's result. `changes` sets nested keys: {"env.cpu": "another"}."""
    made = released_result(**figures)
    made.update(name=None, command_line=["thole", "bench", "run", "--target", target],
                cost_per_record={"leader_cpu_ns": 1500, "follower_cpu_ns": 500,
                                 "servers_cpu_ns": 2500, "client_cpu_ns": 300, "disk_bytes": 12288,
                                 "wire_bytes": None, "flushes": 0.25})
    made["config"].update(target=target, target_version="1.0")
    if target != "thole":
        made.update(stages_ns=None, floors_ns=None, ratio_to_floor={"p50": None, "p99": None})
    for keys, value in (changes or {}).items():
        *outer, last = keys.split(".")
        place = made
        for key in outer:
            place = place[key]
        place[last] = value
    return made


INVALID = {"valid": False, "invalid_reasons": ["no record was acknowledged"],
           "latency_trusted": False}
REFUSING = {"counts.refused": {"busy": 300, "full": 100}}  # 2 % of the records.
SWEEP = {"schema": "thole-sweep-1", "command_line": ["thole", "bench", "sweep"], "complete": True,
         "points": [{"runs": [{"folder": "1"}]}]}


def origin(number, file=None):
    """Changes that give a run a date and a cluster of its own."""
    return {"date": f"2026-12-{10 + number}T20:04:01Z",
            "cluster": {"id": f"5eed5eed{number:04}", "file": file,
                        "addresses": ["127.0.0.1:7001", "127.0.0.1:7002"]}}


EARLY = {"durable": False, "config.ack": "early", "config.durability": "dsync",
         "early": {"share": 0.875, "until_durable_ns": percentiles(700000)}}


def sweep(highest_by_nodes, limited_by="overload"):
    """A search with one curve for each number of nodes."""
    points = [{"nodes": nodes, "size_bytes": 256, "rate_per_s": rate,
               "runs": [{"result": result(rate=rate, changes={"config.nodes": nodes})}]}
              for rate in [1000, 2000] for nodes in highest_by_nodes]
    answers = [{"text": "", "highest_rate_per_s": highest, "failed_rate_per_s": 99000,
                "limited_by": limited_by} for highest in highest_by_nodes.values()]
    return {**SWEEP, "points": points, "answers": answers}


def failover(outages_ns, **config):
    """With the keys of version 0.7.0. The tail reader waits a millisecond longer."""
    def times(more_ns):
        ordered = sorted(outages_ns)
        return {"best": ordered[0] + more_ns, "median": ordered[len(ordered) // 2] + more_ns,
                "worst": ordered[-1] + more_ns}
    return {
        "schema": "thole-failover-1", "tool": {"version": "0.7.0", "commit": "1234567"},
        "config": {"fault": "kill", "nodes": 3, "rate_per_s": 10000, "size_bytes": 256,
                   "election_min_ns": 150000000, "election_max_ns": 300000000, **config},
        "valid": True, "invalid_reasons": [], "verify": {"acked": 100, "lost": 0},
        "outage_ns": times(0), "tail_outage_ns": times(1000000), "bound_met": True,
        "repetitions": [{"outage_ns": ns, "failover_ns": ns, "tail_outage_ns": ns + 1000000}
                        for ns in outages_ns]}


def distribution(p50_ns):
    lines = ["       Value     Percentile TotalCount 1/(1-Percentile)", ""]
    for share in sorted({*PERCENTILES.values(), *(1 - 2 ** (-step / 3) for step in range(40))}):
        lines.append(f"{latency_ns(p50_ns, share) / 1000:12.3f} {share:2.12f} "
                     f"{round(share * RECORD_COUNT):10} {1 / (1 - share):14.2f}")
    lines += [f"{6 * p50_ns / 1000:12.3f} {1:2.12f} {RECORD_COUNT:10}", "#[Mean    = 1.000]"]
    return "\n".join(lines) + "\n"


def intervals(p50_ns):
    lines = []
    for number in range(INTERVAL_COUNT):
        pause_ns = 16000000 if number == PAUSED_INTERVAL else 0
        lines.append(json.dumps({
            "start_s": number / 10, "length_s": 0.1, "acked": 1000, "p50": p50_ns + 100 * number,
            "p90": p50_ns, "p99": 2 * p50_ns + pause_ns, "max": 3 * p50_ns + pause_ns,
            "pauses": int(pause_ns > 0), "pause_ns": pause_ns}))
    return "\n".join(lines) + "\n"


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as file:
        file.write(text if isinstance(text, bytes) else text.encode())


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def save(folder, made):
    """Write the folder of a run; a released result has only the files of its version."""
    p50_ns = made["latency_ns"]["response"]["p50"]
    files = {"result.json": json.dumps(made, indent=2), "response.hgrm": distribution(p50_ns)}
    if "command_line" in made:
        files["intervals.ndjson"] = intervals(p50_ns)
        files["machine.json"] = json.dumps({"governor": "performance"})
        if made["floors_ns"]:
            files["floor.hgrm"] = distribution(round(FLOOR_SHARE * p50_ns))
    for name, text in files.items():
        write(os.path.join(folder, name), text)
    return folder


def save_repetitions(folder, p50s_ns, **arguments):
    for number, p50_ns in enumerate(p50s_ns):
        save(os.path.join(folder, str(number)), result(p50_ns=p50_ns, **arguments))
    return folder


SYSTEMS = {"thole": 200000, "etcd": 1500000, "libraft": 300000, "redis": 500000}
LOADS = {1: 1, 64: 2, 256: 4}  # Records outstanding, and the factor of the latency.


def save_peers(folder):
    """Four systems under three loads in three rounds. The second round is the median."""
    for target, p50_ns in SYSTEMS.items():
        for outstanding, factor in LOADS.items():
            median_ns = p50_ns * factor
            save_repetitions(os.path.join(folder, f"{target}-{outstanding}"),
                             [median_ns * 11 // 10, median_ns, median_ns * 95 // 100],
                             target=target, outstanding=outstanding,
                             per_s=outstanding * 1e9 / median_ns)
    return folder
