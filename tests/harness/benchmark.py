"""A run of the benchmark ends after a time, but a test needs an amount of work from it."""
import re
import time

from .processes import thread_names
from .waiting import PATIENCE_S, wait_for

DURATION_MAX_MS = 30000


def longer_and_longer(first_ms=100):
    """The flag --duration, twice as long each time. The caller stops when a run has done enough."""
    duration_ms = first_ms
    while duration_ms <= DURATION_MAX_MS:
        yield ["--duration", f"{duration_ms}ms"]
        duration_ms *= 2
    raise AssertionError(f"no run of up to {duration_ms // 2} ms did the work that the test needs")


def later_and_later(lead_s):
    """Times for --start-at, twice as far ahead each time. The caller stops unless began_late()."""
    while lead_s <= PATIENCE_S:
        yield int(time.time()) + lead_s
        lead_s *= 2
    raise AssertionError(f"the generators were not ready within {lead_s // 2} s")


def began_late(messages):
    """Whether one of these generators has said that it was not ready in time."""
    return any(re.search(r"--start-at.* (too early|ago)", text) for text in messages)


def none_was_answered(process):
    """Whether a run on nodes gave up: they took over a second for each record."""
    return process.returncode == 4 and "records was answered" in process.stderr


def has_records(result):
    return result["counts"]["acked"] > 0


def has_records_and_floor(result):
    floors = result["floors_ns"]
    return has_records(result) and floors is not None and floors["commit_count"] > 0


def wait_for_load(process):
    """Wait until the replicas in the process of a durable run have written some records."""
    def written_bytes():
        assert process.poll() is None, process.communicate()
        with open(f"/proc/{process.pid}/io", encoding="ascii") as file:
            return int(re.search(r"^write_bytes: (\d+)", file.read(), re.M)[1])
    # The watcher starts when the logs are formatted. An election writes only a few pages.
    wait_for(lambda: written_bytes() and "thole-watcher" in thread_names(process.pid), "the logs")
    formatted_bytes = written_bytes()
    wait_for(lambda: written_bytes() > formatted_bytes + 100 * 4096, "records")
