"""A system for `--target exec:` that serves one record after the other.

Usage: queue_system.py [capacity=RECORDS_A_SECOND] [loses=ONE_RECORD_OF]
"""
import queue
import sys
import threading
import time

SETTINGS = {"capacity": 1e9, "loses": 1 << 64, **dict(word.split("=") for word in sys.argv[1:])}


def serve(waiting):
    free = 0.0
    while True:
        sequence, arrival = waiting.get()
        free = max(free, arrival) + 1 / float(SETTINGS["capacity"])
        time.sleep(max(0, free - time.monotonic()))
        print(f"ok {sequence}", flush=True)


def main():
    waiting = queue.SimpleQueue()
    threading.Thread(target=serve, args=(waiting,), daemon=True).start()
    for word, *rest in map(str.split, sys.stdin):
        if word != "append":
            print("ready queue 1" if word == "start" else "count unknown", flush=True)
        elif (int(rest[0]) + 1) % int(SETTINGS["loses"]) != 0:
            waiting.put((rest[0], time.monotonic()))


main()
