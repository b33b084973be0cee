"""How much of its log a node reads at a start. The tests that damage the log count these bytes."""
import re
import sys

from .peers_programs import REPOSITORY, Unavailable
from .processes import call
from .setup import Setup
from .table import Figure, Table

TESTS = REPOSITORY / "tests"
CASES = {"a_start_after_sigkill_reads": ["SIGKILL"],
         "a_start_after_a_torn_write_reads": ["a torn write behind the last entry",
                                              "a torn write of the last entry"]}


def measure(setup: Setup) -> Table:
    table = Table(["a start after", "reads, with 12 MB of records", "with 120 MB"])
    for case, titles in CASES.items():
        output = call("env", "-C", setup.build, f"PYTHONPATH={TESTS}", sys.executable,
                      TESTS / "cluster/storage/test_checkpoints.py", setup.thole, "-k", case)
        counts = re.findall(r"a start reads ([\d.]+) MB\D+([\d.]+) MB", output)
        if not counts:
            raise Unavailable("the kernel counts no reads of this filesystem")
        for title, pair in zip(titles, counts, strict=True):
            table.add(title, *(Figure([float(count)], "MB") for count in pair))
    return table
