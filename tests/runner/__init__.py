"""What tests/run.sh does.

parts.py says what each part runs in which build. catalog.py reads the tests from Meson, plan.py
makes jobs of the chosen ones, scheduler.py decides from load.py when each starts, job.py runs it,
and report.py prints the results.
"""
import os

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
CPUS = len(os.sched_getaffinity(0))


class Failure(Exception):
    """The run cannot begin. tests/run.sh prints the message and exits with `code`."""

    def __init__(self, code, message):
        super().__init__(message)
        self.code = code
