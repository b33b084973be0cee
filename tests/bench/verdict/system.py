"""A system for `--target exec:` with unlimited capacity.

Usage: system.py [delay=SECONDS] [worker=lasting|passing]

With a worker, a child process spends 10 ms of CPU time on each record.
"""
import os
import queue
import sys
import threading
import time

SETTINGS = {"delay": "0", "worker": "", **dict(word.split("=") for word in sys.argv[1:])}


def work() -> None:
    end = time.process_time() + 0.01
    while time.process_time() < end:
        pass


def answer(waiting: "queue.SimpleQueue[tuple[str, float]]") -> None:
    while True:
        sequence, due = waiting.get()
        time.sleep(max(0, due - time.monotonic()))
        os.write(1, f"ok {sequence}\n".encode())


def serve() -> None:
    waiting: queue.SimpleQueue[tuple[str, float]] = queue.SimpleQueue()
    threading.Thread(target=answer, args=(waiting,), daemon=True).start()
    for word, *rest in map(str.split, sys.stdin):
        if word != "append":
            print("ready system" if word == "start" else "count unknown", flush=True)
            continue
        if SETTINGS["worker"] == "lasting":
            work()
        elif SETTINGS["worker"] == "passing":
            if os.fork() == 0:
                work()
                os._exit(0)
            os.wait()
        waiting.put((rest[0], time.monotonic() + float(SETTINGS["delay"])))


if SETTINGS["worker"] == "lasting" and os.fork() != 0:
    os.wait()
else:
    serve()
