"""A system for `--target exec:` that behaves, or misbehaves, as its arguments say.

Usage: mock.py BEHAVIOUR [SERVERS FLUSHING]

With SERVERS the program forks followers, and only the first FLUSHING of all servers flush.
"""
import ctypes
import mmap
import os
import signal
import sys
import threading
import time

BEHAVIOUR = sys.argv[1]
SERVERS, FLUSHING = (int(word) for word in sys.argv[2:] or (1, 1))
TROUBLE_AT = 5  # The sequence at which a behaviour shows.
PR_SET_PDEATHSIG = 1
PR_SET_DUMPABLE = 4
LIBC = ctypes.CDLL(None)
# With PYTHONUNBUFFERED, sys.stdout drops the rest of a write that a stop of the process interrupts.
OUTPUT = open(1, "wb", closefd=False)


def say(text):
    if BEHAVIOUR == "untidy":
        word, _, rest = text.partition(" ")
        text = f"\r\n# a comment\r\n  {word.upper()} \t{rest} \r"
    OUTPUT.write(text.encode("utf-8", "surrogateescape") + b"\n")
    OUTPUT.flush()


def complain(text):
    print(text, file=sys.stderr, flush=True)


def open_log(folder, number):
    flags = os.O_RDWR | os.O_CREAT | (os.O_DSYNC if BEHAVIOUR == "o_dsync" else 0)
    if BEHAVIOUR == "memory_file":
        return os.memfd_create("log")
    return os.open(os.path.join(folder, f"log{number}"), flags, 0o644)


def store(log, folder, payload):
    if BEHAVIOUR == "rwf_dsync":
        os.pwritev(log, [payload], 0, os.RWF_DSYNC)
        return
    os.write(log, payload)
    if BEHAVIOUR == "msync":
        with mmap.mmap(log, len(payload)) as mapped:
            mapped.flush()
    elif BEHAVIOUR == "new_thread":
        thread = threading.Thread(target=os.fsync, args=(log,))
        thread.start()
        thread.join()
    elif BEHAVIOUR == "folder_flush":
        descriptor = os.open(folder, os.O_RDONLY)
        os.fsync(descriptor)
        os.close(descriptor)
    elif BEHAVIOUR in ("good", "memory_file", "untraceable", "untidy"):
        os.fdatasync(log)


def start_follower(folder, number):
    """Returns its pid, and the pipes to it and from it."""
    requests, answers = os.pipe(), os.pipe()
    pid = os.fork()
    if pid != 0:
        os.close(answers[1])
        return pid, requests[1], answers[0]
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    os.close(0)
    os.close(1)
    log = open_log(folder, number)
    while request := os.read(requests[0], 1):
        if request == b"!":
            complain("the follower's disk is on fire")
            os._exit(9)
        if number < FLUSHING:
            store(log, folder, b"record")
        os.write(answers[1], b".")
    return os._exit(0)


def greet(followers):
    pids = [os.getpid()] + [pid for pid, _, _ in followers]
    pids = {"foreign_server": [os.getppid()], "server_twice": pids * 2}.get(BEHAVIOUR, pids)
    if BEHAVIOUR == "mute":
        complain("still loading")
        time.sleep(100)
    if BEHAVIOUR == "untidy":
        OUTPUT.write(b"\xef\xbb\xbf")
    if BEHAVIOUR == "banner":
        say("Welcome to mock")
    for pid in pids:
        say(f"server {pid}")
    say("settings \x1b[31m\udcff" if BEHAVIOUR == "untidy" else "settings as a mock")
    say("ready mock 1.2 beta")


def make_trouble(sequence):
    if BEHAVIOUR == "dies":
        complain("out of cheese")
        os._exit(7)
    if BEHAVIOUR == "silent":
        complain("waiting for a lock")
        time.sleep(100)
    line = {"garbage": "okay \x1b[2J5", "twice": f"ok {sequence - 1}", "unsent": "ok 99999999",
            "long": "x" * 5000, "nul": "ok 5\0", "error": "error the disk is full"}.get(BEHAVIOUR)
    if line:
        say(line)


def answer(sequence, postponed):
    if BEHAVIOUR == "refuses" and sequence % 4 == 0:
        say(f"refused {sequence}")
    elif BEHAVIOUR == "reversed" and sequence < 4:
        postponed.insert(0, sequence)
        for earlier in postponed if sequence == 3 else []:
            say(f"ok {earlier}")
    else:
        say(f"ok {sequence}")
    if BEHAVIOUR == "chatty":
        say(("#" + "." * 999 + "\n") * 200)


def main():
    folder = sys.stdin.readline().rstrip("\n").split(" ", 6)[6]
    followers = [start_follower(folder, number) for number in range(1, SERVERS)]
    log = open_log(folder, 0)
    if BEHAVIOUR == "untraceable":
        LIBC.prctl(PR_SET_DUMPABLE, 0)
    greet(followers)
    held = 0
    postponed = []
    for line in sys.stdin:
        word, *arguments = line.rstrip("\n").split(" ")
        if word == "count":
            counts = {"loses": held - 3, "doubles": held + 2, "uncounted": "unknown"}
            say(f"count {counts.get(BEHAVIOUR, held)}")
            continue
        sequence = int(arguments[0])
        if sequence == TROUBLE_AT:
            make_trouble(sequence)
        if BEHAVIOUR == "dies_traced" and "TracerPid:\t0" not in open("/proc/self/status").read():
            complain("out of cheese")
            os._exit(7)
        if BEHAVIOUR == "follower_hangs" and sequence == 1:
            hanging = followers.pop()[0]
            os.kill(hanging, signal.SIGSTOP)
            os.waitpid(hanging, os.WUNTRACED)
        if BEHAVIOUR == "follower_dies" and sequence == 1:  # The run has acknowledged a record.
            dying, requests, _ = followers.pop()
            os.write(requests, b"!")
            os.waitid(os.P_PID, dying, os.WEXITED | os.WNOWAIT)
        for _, requests, answers in followers:
            os.write(requests, b".")
            os.read(answers, 1)
        store(log, folder, bytes.fromhex(arguments[1]))
        if BEHAVIOUR == "flushes_in_pairs" and sequence % 2 == 1:
            os.fdatasync(log)
            os.fdatasync(log)
        held += 1
        answer(sequence, postponed)
        if BEHAVIOUR == "flushes_late":
            time.sleep(0.002)
            os.fdatasync(log)


main()
