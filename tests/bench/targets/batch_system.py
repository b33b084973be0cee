"""A system for `--target exec:` that takes batches into a file, and answers ranges.

Usage: batch_system.py BEHAVIOUR
"""
import os
import sys
import time

BEHAVIOUR = sys.argv[1]


def answers(first, count):
    half = count // 2
    return {"halves": f"REFUSED {first + half}\t{count - half} \r\nok {first} {half}",
            "beyond": f"ok {first} {2 ** 32 - 1}", "none": f"ok {first} 0",
            "overlap": f"ok {first + 1}\nok {first} {count}",
            "full": f"{'refused' if first else 'ok'} {first} {count}",
            }.get(BEHAVIOUR, f"ok {first} {count}")


def main():
    requests = sys.stdin.buffer
    _, _, _, size, _, _, folder = requests.readline().rstrip(b"\n").split(b" ", 6)
    print("batches\nready batcher", flush=True)
    with open(os.path.join(folder, b"log"), "wb") as log:
        for line in requests:
            if line == b"count\n":
                print("count unknown", flush=True)
                continue
            first, count = map(int, line.removeprefix(b"batch ").split())
            log.write(requests.read(count * int(size)))
            if BEHAVIOUR == "slow":
                time.sleep(0.005)
            os.write(1, f"{answers(first, count)}\n".encode())


main()
