"""Running `thole` and other programs: here, in a namespace, or as another user."""
import concurrent.futures
import os
import subprocess

import harness
from .waiting import PATIENCE_S

# Words before a command. NOBODY, which only root can use, drops every right.
NOBODY = ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups", "--bounding-set",
          "-all", "--inh-caps", "-all", "--"]
PLAIN_USER = NOBODY if os.geteuid() == 0 else []
OWN_MOUNTS = ["unshare", "--mount"] if os.geteuid() == 0 else ["unshare", "-Ur", "--mount"]


class Place:
    """Where a program runs: what stands before its command."""

    def __init__(self, prefix=()):
        self.prefix = list(prefix)

    def run(self, *command, timeout=PATIENCE_S, **more):
        """Run it to its end."""
        return subprocess.run([*self.prefix, *command], timeout=timeout, check=False, **more)

    def popen(self, *command, **more):
        """Start it; its process id is the program's own, whatever stands before the command."""
        return subprocess.Popen([*self.prefix, *command], **more)


HERE = Place()


def thole(*arguments, place=HERE, program=None, **more):
    """Run a command to its end; returns the finished process with text output. `more` is for
    subprocess.run(). The time limit outlasts a command that itself waits for PATIENCE_S."""
    stdin = {} if "input" in more else {"stdin": subprocess.DEVNULL}
    return place.run(program or harness.THOLE, *arguments, capture_output=True,
                     **{"text": True, "timeout": 2 * PATIENCE_S, **stdin, **more})


def together(function, items):
    """`function` of each item, all at once: for commands that each wait out a time limit."""
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(function, items))
