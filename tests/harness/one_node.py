"""For tests of the Python binding: a node in memory, and a coroutine as a test."""
import asyncio

import harness
from . import key_files
from .cluster import HASTY, Light
from .library import thole


class OneNode(Light):
    key_lines = key_files.ALL

    def setUp(self):
        self.made = self.cluster(1, durability="memory", size="32MiB", raft=HASTY,
                                 keys=self.key_lines)
        self.made.start()
        self.made.wait_healthy()

    def client(self, **options):
        return self.enterContext(thole.Client(self.made.path, **options))


def on_a_loop(test):
    """Run a coroutine as a test. An exception that only the loop would log fails it."""
    async def watched(self):
        logged = []
        asyncio.get_running_loop().set_exception_handler(lambda _, what: logged.append(what))
        await asyncio.wait_for(test(self), harness.PATIENCE_S)
        self.assertEqual(logged, [])
    return lambda self: asyncio.run(watched(self))
