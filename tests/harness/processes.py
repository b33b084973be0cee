"""What /proc says about processes, each of which may end at any time."""
import contextlib
import glob
import os

ENDED = (FileNotFoundError, ProcessLookupError)


def stat_fields(folder):
    """The fields of `stat` in a folder of /proc that follow the name. The state is the first."""
    with open(f"{folder}/stat", encoding="ascii", errors="replace") as file:
        return file.read().rsplit(")", 1)[1].split()


def name_of(folder):
    with open(f"{folder}/comm", encoding="utf-8", errors="replace") as file:
        return file.read().strip()


def is_running(pid):
    """False also for a zombie."""
    try:
        return stat_fields(f"/proc/{pid}")[0] not in "ZX"
    except ENDED:
        return False


def command_line(pid):
    """The words of a process; none if it has ended."""
    try:
        with open(f"/proc/{pid}/cmdline", "rb") as file:
            return [os.fsdecode(word) for word in file.read().split(b"\0")]
    except OSError:
        return []


def of_each_thread(pid, function):
    found = []
    for folder in glob.glob(f"/proc/{pid}/task/*"):
        with contextlib.suppress(*ENDED):
            found.append(function(folder))
    return found


def thread_names(pid):
    return of_each_thread(pid, name_of)


def thread_states(pid):
    """The letters that `ps` shows for the threads of a process."""
    return {fields[0] for fields in of_each_thread(pid, stat_fields)}


def processes_in(folder):
    """The processes that work in this folder or below it: {pid: name}."""
    found = {}
    for entry in glob.glob("/proc/[0-9]*"):
        with contextlib.suppress(OSError):  # It has ended, or belongs to another user.
            if os.readlink(f"{entry}/cwd").startswith(os.path.realpath(folder)):
                found[int(os.path.basename(entry))] = name_of(entry)
    return found
