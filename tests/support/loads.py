"""A run of the benchmark ends after a time, but a test needs an amount of work from it."""

DURATION_MAX_MS = 30000


def longer_and_longer(first_ms=100):
    """The flag --duration, twice as long each time. The caller stops when a run has done enough."""
    duration_ms = first_ms
    while duration_ms <= DURATION_MAX_MS:
        yield ["--duration", f"{duration_ms}ms"]
        duration_ms *= 2
    raise AssertionError(f"no run of up to {duration_ms // 2} ms did the work that the test needs")


def none_was_answered(process):
    """Whether a run on nodes gave up without a result: they took over a second for each record."""
    return process.returncode == 4 and "records was answered" in process.stderr


def has_records(result):
    return result["counts"]["acked"] > 0
