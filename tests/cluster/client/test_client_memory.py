"""A client takes memory when it needs it. The tests count the resident pages of this process."""
import asyncio
import errno
import re
from pathlib import Path

import harness
from harness import cluster
from harness.library import thole

MIB = 1 << 20
RECORD = bytes(256)
LAP = 17000  # More records than the rings of a default client have slots.
READERS = 9


def resident_bytes() -> int:
    """/proc/self/status is not exact, because each CPU reports its pages in batches."""
    summary = Path("/proc/self/smaps_rollup").read_text("ascii")
    return 1024 * int(re.findall(r"Anonymous: +(\d+)", summary)[0])


def bytes_without_huge_pages() -> int:
    mappings = re.findall(r"(?ms)^Size: +(\d+).*?^VmFlags:(.*?)$",
                          Path("/proc/self/smaps").read_text("utf-8"))
    return sum(1024 * int(kib) for kib, flags in mappings if "nh" in flags.split())


class Memory(cluster.Light):
    def serve(self) -> str:
        """Start a node, and let a first client load all that the clients of a process share."""
        made = self.cluster(1, "memory", size="32MiB", storage="retention = 8MiB\n")
        made.start()
        with thole.Client(made.path) as client:
            client.append(RECORD)
            next(client.read())
        return str(made.path)

    def test_lone_records_take_at_most_2_mib(self) -> None:
        path, before = self.serve(), resident_bytes()
        with thole.Client(path) as client:
            for _ in range(LAP):
                client.append(RECORD)
            self.assertLessEqual(resident_bytes() - before, 2 * MIB)

    def test_no_setting_of_the_kernel_gives_it_huge_pages(self) -> None:
        if not Path("/sys/kernel/mm/transparent_hugepage").exists():
            self.skipTest("this kernel has no transparent huge pages")
        path, before = self.serve(), bytes_without_huge_pages()
        with thole.Client(path):
            self.assertGreater(bytes_without_huge_pages() - before, 15 * MIB)

    def bytes_of_a_further_reader(self, touch_memory: bool) -> float:
        with thole.Client(self.serve(), touch_memory=touch_memory) as client:
            before = resident_bytes()
            readers = [client.read(follow=True) for _ in range(READERS)]
            for reader in readers:
                self.assertEqual(next(reader).data, RECORD)
            return (resident_bytes() - before) / (READERS - 1)

    def test_further_readers_follow_the_setting_of_their_client(self) -> None:
        self.assertLess(self.bytes_of_a_further_reader(False), MIB / 2)
        self.assertGreater(self.bytes_of_a_further_reader(True), MIB)

    def test_a_setting_touches_all_memory_at_the_open(self) -> None:
        async def open_for_tasks() -> int:
            async with thole.AsyncClient(path, touch_memory=True) as client:
                await client.append(RECORD)
                return resident_bytes()
        path, before = self.serve(), resident_bytes()
        with thole.Client(path, touch_memory=True):
            self.assertGreater(resident_bytes() - before, 15 * MIB)
        self.assertGreater(asyncio.run(open_for_tasks()) - before, 15 * MIB)

    def test_another_value_of_the_setting_is_refused(self) -> None:
        native = thole._native
        settings = native.Settings(addresses=b"127.0.0.1:9", cluster=1, touch_memory=2)
        settings.size, error = len(bytes(settings)), native.Error()
        self.assertFalse(native.library.thole_client_open(settings, error))
        self.assertEqual(error.code, errno.EINVAL)


if __name__ == "__main__":
    harness.main()
