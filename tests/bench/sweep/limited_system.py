"""A target that answers 20 ms late, and refuses every other record from a given number on.

With uniform arrivals that number decides which rates pass, however fast the machine is.
"""
import queue
import sys
import threading
import time

DELAY_S = 0.02  # Far above the sender's own delay, so that runs are valid.


def answer(due):
    while True:
        at, line = due.get()
        time.sleep(max(0, at - time.monotonic()))
        print(line, flush=True)


def main():
    due = queue.SimpleQueue()
    threading.Thread(target=answer, args=[due], daemon=True).start()
    for line in sys.stdin:
        word, *rest = line.split()
        if word == "append":
            beyond = int(rest[0]) - int(sys.argv[1])
            text = f"{'ok' if beyond < 0 or beyond % 2 else 'refused'} {rest[0]}"
        else:
            text = "ready limited" if word == "start" else "count unknown"
        due.put((time.monotonic() + DELAY_S, text))


if __name__ == "__main__":
    main()
