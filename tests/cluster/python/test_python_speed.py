"""A burst of tasks forms no convoy, and threads share commits."""
import asyncio
import concurrent.futures
import cProfile

import harness
from harness.cluster import Light
from harness.library import thole


class Speed(Light):
    def setUp(self):
        self.made, _ = self.healthy(count=1, size="64MiB", storage="retention = 16MiB\n")

    def calls_for_a_record(self, at_once, rounds):
        async def run():
            async with thole.AsyncClient(self.made.path, timeout=harness.PATIENCE_S) as log:
                for _ in range(rounds):
                    await asyncio.gather(*(log.append(bytes(64)) for _ in range(at_once)))
        with cProfile.Profile() as profile:
            asyncio.run(run())
        return sum(entry.callcount for entry in profile.getstats()) / (at_once * rounds)

    def test_a_burst_needs_few_more_function_calls_than_few_tasks(self):
        few, burst = self.calls_for_a_record(250, 8), self.calls_for_a_record(50000, 1)
        print(f"    calls for a record: {few:.0f} with 250 tasks, {burst:.0f} with 50,000")
        self.assertLess(burst, 1.5 * few)

    def test_threads_share_commits(self):
        """The node stands until every thread has begun its append."""
        with thole.Client(self.made.path) as log, concurrent.futures.ThreadPoolExecutor(64) as pool:
            log.append(b"opens the session")
            before, = log.status(harness.PATIENCE_S).nodes
            self.made[1].pause()
            appends = [pool.submit(log.append, b"x") for _ in range(64)]
            harness.wait_for(lambda: all(one.running() for one in appends), "the threads")
            self.made[1].resume()
            self.assertEqual(sorted(one.result() for one in appends), list(range(1, 65)))
            after, = log.status(harness.PATIENCE_S).nodes
        self.assertLess(after.commit_index - before.commit_index, 64 / 4)


if __name__ == "__main__":
    harness.main()
