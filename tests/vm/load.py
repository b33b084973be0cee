"""What a run does with the cluster: measure it, append records, cut the power, read them back."""
import concurrent.futures
import json
import subprocess
import threading
import time

from guest_cluster import PORT

RECORDS = 4500
INTERRUPTED_AT = 3000
RING_PACKETS = 2048  # PORT_DESCRIPTORS
RING_PASSES = 3
RECORD_BYTES_MAX = 60000
AHEAD = 100  # Of the acknowledged records, so that none times out in a slow guest.
BATCH = 20  # Records between two pauses, so that the power is cut while records are in flight.


def percentiles(latency_ns):
    """In microseconds, as text."""
    return ", ".join(f"{name} {latency_ns[name] / 1000:.0f} us" for name in ["p50", "p99"]
                     if latency_ns[name] is not None) or "too few samples"


def run_json(guest, command):
    """Run a command of thole that prints one JSON object."""
    return json.loads(guest.run(f"{command} --json 2>/dev/null"))


def measure_floor(cluster):
    """Yield lines: a durable write, and an echo between two guests over the ports of the nodes."""
    client = cluster.guests[0]
    device = cluster.machine.floor_device
    client.run(f"mke2fs {device} && mount -t ext4 {device} /floor")
    found = run_json(client, "thole floor disk --dir /floor --idle yield --duration 1s")
    yield f"durable write of 4 KiB in {client.name}: {percentiles(found['disk'][0]['latency_ns'])}"
    if len(cluster.guests) < 2:
        return
    server = cluster.guests[1]
    port = f"--net {cluster.machine.spec} --idle yield --duration"
    addresses = [f"{cluster.segment.addresses[guest.name]}:{PORT}" for guest in [client, server]]
    server.run(f"thole floor net --serve {port} 60s --address {addresses[1]} "
               ">/tmp/floor.txt 2>&1 &")
    found = run_json(client, f"thole floor net --to {addresses[1]} --address {addresses[0]} "
                             f"{port} 1s --size 64 --depth 1")
    server.run("killall thole; while pidof thole; do sleep 0.1; done")
    row = found["net"]["rows"][0]
    yield f"echo from {client.name} to {server.name}: {percentiles(row['latency_ns'])}"


def measure_commits(cluster):
    """Returns a line: commits that a client in the first guest waits for, one after the other."""
    client = cluster.guests[0]
    found = run_json(client, "thole bench run -c /etc/cluster.ini --closed --clients 1 --warmup 1s "
                             "--duration 3s --idle block --no-floor --force")
    return f"durable commit for a client in {client.name}: " \
           f"{percentiles(found['latency_ns']['response'])}"


def record(number, mtu):
    """Every third one fills more than six packets."""
    word = f"record {number}."
    return word * (min(RECORD_BYTES_MAX, 7 * mtu) // len(word) if number % 3 == 0 else 1)


def check_rings(cluster, guest):
    """Returns a line about the packets of a guest's port, which must have passed its rings several
    times."""
    counters = cluster.port_counters(guest, 0)
    line = f"{guest.name} has received {counters['rx_frames']} frames and sent " \
           f"{counters['tx_frames']}"
    has_peers = len(cluster.names) > 1
    if min(counters["rx_frames"], counters["tx_frames" if has_peers else "rx_frames"]) < \
            RING_PASSES * RING_PACKETS:
        raise RuntimeError(f"{line}: too few for {RING_PASSES} passes of its rings")
    return line


def show_queues(cluster, guest):
    """Yield a line for each queue of a guest's port, if it has several."""
    for group in range(cluster.machine.groups if cluster.machine.groups > 1 else 0):
        counters = cluster.port_counters(guest, group)
        yield f"queue {group} of {guest.name} has received {counters['rx_frames']} frames, " \
              f"{counters['rx_handed_over']} of them from other queues"


def append_to_all(cluster, interrupt):
    """Append records to all groups at once, and call `interrupt` when two thirds of the first
    group's are acknowledged. Returns for each group the records by their offset."""
    with concurrent.futures.ThreadPoolExecutor() as threads:
        others = [threads.submit(append_to, cluster, group, None)
                  for group in range(1, cluster.machine.groups)]
        return [append_to(cluster, 0, interrupt), *[other.result() for other in others]]


def append_to(cluster, group, interrupt):
    mtu = cluster.machine.mtu
    process = subprocess.Popen(cluster.group_client(group, "append", "--timeout", "10s"), text=True,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                               stderr=subprocess.PIPE)
    acknowledged = {}

    def write():
        try:
            for number in range(RECORDS):
                process.stdin.write(record(number, mtu) + "\n")
                if number % BATCH == 0:
                    process.stdin.flush()
                    time.sleep(0.01)
                    while number - len(acknowledged) > AHEAD and process.poll() is None:
                        time.sleep(0.01)
            process.stdin.close()
        except BrokenPipeError:
            pass  # The client has given up, because too many nodes are down.

    writer = threading.Thread(target=write)
    writer.start()
    interrupted = False
    for line in process.stdout:
        acknowledged[int(line)] = record(len(acknowledged), mtu)
        if interrupt and len(acknowledged) == INTERRUPTED_AT:
            interrupt()
            interrupted = True
    said = process.stderr.read()
    process.wait()
    writer.join()
    if interrupt and not interrupted:
        raise RuntimeError(f"only {len(acknowledged)} records were acknowledged: {said}"
                           f"{cluster.said()}")
    return acknowledged


def count_lost(cluster, group, acknowledged):
    """How many acknowledged records some node lacks, or does not have as they were sent."""
    lost = set()
    for node in range(1, len(cluster.names) + 1):
        command = cluster.group_client(group, "read", "--linearizable", "--json",
                                       "--node", str(node))
        records = map(json.loads, cluster.check(command).splitlines())
        # The records of `bench run` are no text, so they have no "data".
        found = {record["offset"]: record.get("data") for record in records}
        lost.update(offset for offset, line in acknowledged.items() if found.get(offset) != line)
    return len(lost)
