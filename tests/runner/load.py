"""How many threads of some jobs want a CPU. Other programs on the machine do not count."""
import contextlib
import os


def stat_fields(folder: str) -> list[bytes]:
    """The state and the parent of a process or thread; nothing if it has ended."""
    try:
        with open(f"{folder}/stat", "rb", buffering=0) as file:
            return file.read(128).rpartition(b")")[2].split()[:2]
    except (FileNotFoundError, ProcessLookupError, PermissionError):
        return []


class Processes:
    def __init__(self) -> None:
        self.parents: dict[int, int] = {}  # Read once, because a machine may have thousands.

    def descendants(self, pids: list[int]) -> set[int]:
        """These processes, and all that they have started."""
        alive = {int(name) for name in os.listdir("/proc") if name.isdigit()}
        self.parents = {pid: parent for pid, parent in self.parents.items() if pid in alive}
        for pid in alive - self.parents.keys():
            if fields := stat_fields(f"/proc/{pid}"):
                self.parents[pid] = int(fields[1])
        found = set(pids)
        while more := {pid for pid, parent in self.parents.items() if parent in found} - found:
            found |= more
        return found

    def runnable_threads(self, pids: list[int]) -> int:
        count = 0
        for pid in self.descendants(pids):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):
                count += sum(stat_fields(f"/proc/{pid}/task/{thread}")[:1] == [b"R"]
                             for thread in os.listdir(f"/proc/{pid}/task"))
        return count
