"""When each job starts.

Most tests of real processes wait most of the time. Several of them run for each CPU, and another
one starts only while few threads wait for a CPU. Builds and tests that only compute run at idle
priority, on the time that those leave. So all CPUs stay busy, and a slow host gets fewer clusters
at once.
"""
import signal
import time

TICK_S = 0.1
WAITING_PER_CPU_MAX = 5
LOAD_PER_CPU_MAX = 1.5  # No further job starts above this average of runnable threads.
SMOOTHING = 0.25  # The weight of one tick in that average.
START_LOAD = 0.4  # What a new job is assumed to add to that average.
GRACE_S = 10  # For a job to clean up after SIGINT.


def runnable_threads():
    """Of the whole machine, without the calling one."""
    with open("/proc/loadavg", encoding="ascii") as file:
        return int(file.read().split()[3].split("/")[0]) - 1


class Scheduler:
    def __init__(self, jobs, report, scratch, cpus):
        self.pending = list(jobs)
        self.running = []
        self.report = report
        self.scratch = scratch
        self.cpus = cpus
        self.load = 0.0  # Runnable threads at normal priority, on average.

    def run(self):
        before = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD])
        try:
            while self.pending or self.running:
                self.start_what_fits()
                if self.running and signal.sigtimedwait([signal.SIGCHLD], TICK_S) is None:
                    self.sample_load()
                self.collect()
        finally:
            self.interrupt()
            signal.pthread_sigmask(signal.SIG_SETMASK, before)

    def sample_load(self):
        computing = sum(self.cpus if job.every_cpu else 1 for job in self.running if job.computes)
        self.load += SMOOTHING * (max(0, runnable_threads() - computing) - self.load)

    def fits(self, job):
        if any(other.alone for other in self.running):
            return False
        if job.alone:  # These come last, so that they hold up no other job.
            return not self.running and all(other.alone for other in self.pending)
        alike = [other for other in self.running if other.computes == job.computes]
        if job.computes:
            return len(alike) < self.cpus and not (
                job.every_cpu and any(other.every_cpu for other in alike))
        return len(alike) < self.cpus or (len(alike) < self.cpus * WAITING_PER_CPU_MAX
                                          and self.load < self.cpus * LOAD_PER_CPU_MAX)

    def start_what_fits(self):
        refused = set()  # Jobs of one kind get the same answer, and there may be a thousand.
        for job in list(self.pending):
            if job.kind in refused:
                continue
            if any(need.code not in (None, 0) for need in job.needs):
                self.pending.remove(job)
                self.report.not_built(job)
            elif all(need.code == 0 for need in job.needs) and self.fits(job):
                self.pending.remove(job)
                job.start(self.scratch)
                self.running.append(job)
                self.load += 0 if job.computes else START_LOAD
            else:
                refused.add(job.kind)

    def collect(self):
        for job in list(self.running):
            overdue_s = time.monotonic() - job.begin - job.wall_limit_s
            if job.reap():
                self.running.remove(job)
                self.report.ended(job)
            elif overdue_s > GRACE_S:
                job.signal(signal.SIGKILL)
            elif overdue_s > 0 and not job.timed_out:
                job.timed_out = True
                job.signal(signal.SIGINT)  # Python then prints where the case hangs.

    def interrupt(self):
        """End the jobs that still run."""
        end = time.monotonic() + GRACE_S
        try:
            for job in self.running:
                job.signal(signal.SIGINT)
            while self.running and time.monotonic() < end:
                time.sleep(TICK_S)
                self.running = [job for job in self.running if not job.reap()]
        finally:
            for job in self.running:
                job.signal(signal.SIGKILL)
