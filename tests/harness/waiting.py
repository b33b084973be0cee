"""Waiting for a condition. The time limit only ends a hang."""
import time

PATIENCE_S = 120  # Of every wait: what has not come by then never will.
PAUSE_MIN_S = 0.01


def wait_for(condition, what, describe=str, pause_max_s=0.25):
    """Poll until `condition()` returns something true, and return that. A failure names `what`,
    and adds the text of `describe()`. The pauses grow, because many conditions start a process."""
    end = time.monotonic() + PATIENCE_S
    pause_s = PAUSE_MIN_S
    while not (found := condition()):
        if time.monotonic() > end:
            raise AssertionError(f"waited {PATIENCE_S} s in vain: {what}\n{describe()}")
        time.sleep(min(pause_s, pause_max_s))
        pause_s = min(1.3 * pause_s, pause_max_s)
    return found
