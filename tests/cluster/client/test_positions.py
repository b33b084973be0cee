"""Positions of readers: `thole position`, the Python binding, and the warnings about trims."""
import asyncio
import errno
import json

import harness
from harness import keys
from harness.changing import Case
from harness.library import thole as binding
from harness.one_node import on_a_loop

LINE = b"x" * 50000
READERS_MAX = 64


class Positions(Case):
    def positions(self, made):
        done = made.command("position", "--json")
        self.assert_exit(done, 0)
        return {reader["name"]: reader["offset"] for reader in json.loads(done.stdout)["readers"]}

    def store(self, made, name, offset):
        """Returns the position that the cluster has afterwards."""
        done = made.command("position", name, offset)
        self.assert_exit(done, 0)
        return int(done.stdout)

    def start_offset(self, made):
        return json.loads(made.command("position", "--json").stdout)["log_start_offset"]

    def warnings(self, made):
        """What `thole status` prints about a healthy cluster."""
        done = made.command("status")
        self.assert_exit(done, 0)
        return done.stdout + done.stderr

    def assert_error(self, code, function, *arguments):
        with self.assertRaises(binding.Error) as caught:
            function(*arguments)
        self.assertEqual(caught.exception.errno, code, caught.exception)


class Storing(Positions):
    def test_the_command_stores_raises_lists_and_forgets_a_position(self):
        made = self.serving(1)
        made.append([b"record"] * 10)
        self.assertEqual(self.positions(made), {})
        self.assertEqual(self.store(made, "billing", 0), 0)
        self.assertEqual(self.store(made, "billing", 4), 4)
        self.assertEqual(self.store(made, "billing", 4), 4)
        self.assert_exit(made.command("position", "billing", 2), 1, "the position stays at 4")
        self.assertEqual(self.store(made, "n" * 40, 10), 10)
        self.assertEqual(made.command("position", "billing").stdout, "4\n")
        self.assertRegex(made.command("position").stdout, r"(?m)^ +4 +6  billing$")
        self.assert_exit(made.command("position", "billing", 11), 1, "the log ends at offset 10")
        self.assert_exit(made.command("position", "bill"), 1, "`bill` has stored no position")
        for arguments in (["", 1], ["n" * 41, 1], ["billing", "ten"], ["billing", 1, 2],
                          ["billing", 2**64 - 1], ["--forget"], ["billing", 1, "--forget"]):
            with self.subTest(arguments=arguments):
                self.assert_exit(made.command("position", *arguments), 2)
        for name, was_stored in [("bill", False), ("billing", True), ("billing", False)]:
            done = made.command("position", name, "--forget")
            self.assert_exit(done, 0)
            self.assertEqual(f"`{name}` had no position" not in done.stderr, was_stored)
        self.assertEqual(self.positions(made), {"n" * 40: 10})
        self.assertEqual(self.store(made, "billing", 2), 2)
        self.assertEqual(made.read("--linearizable"), [b"record"] * 10)  # Positions are no records.

    @harness.part("ci")
    def test_64_positions_survive_a_change_of_leader_a_trim_and_a_restart(self):
        made = self.serving(storage={"size": "16MiB"})
        made.append([LINE] * 100)
        wanted = {f"reader {i:02}".ljust(40, "r"): 36 + i for i in range(READERS_MAX)}
        first = min(wanted)
        with binding.Client(made.write("one.ini", made.followers()[:1])) as client:
            self.assertIsNone(client.position(first))
            self.assert_error(errno.ERANGE, client.set_position, first, 101)
            self.assert_error(errno.EINVAL, client.set_position, first, -1)
            self.assert_error(errno.EINVAL, client.set_position, "", 1)
            for name, offset in wanted.items():
                client.set_position(name, offset)
            self.assertIsNone(client.position("reader"))
            self.assert_error(errno.ENOSPC, client.set_position, "one more", 50)
            self.assert_exit(made.command("position", "one more", 50), 1, "64 readers", "--forget")

            leader = made.leader()
            leader.kill()
            wanted[first] = 37
            client.set_position(first, 37)
            self.assertEqual({name: client.position(name) for name in wanted}, wanted)
            leader.start()

        made.append([LINE] * 10)
        self.assert_exit(made.command("trim", "--before", 110), 1, "64 readers", "at offset 37")
        self.assert_exit(made.command("trim", "--before", 110, "--force"), 0)
        self.assertGreater(self.start_offset(made), 100)  # Only the snapshot has the positions.
        made.wait_status(lambda found: all((node["log_start_offset"] or 0) > 100
                                           for node in found["nodes"]), "all nodes have trimmed")
        for node in made.nodes:
            node.kill()
        made.start()
        for node in made.nodes:
            made.lead(node)
            self.assertEqual(self.positions(made), wanted)
        self.assert_exit(made.command("position", first, "--forget"), 0)
        self.assertEqual(self.store(made, "one more", 50), 50)


class Warnings(Positions):
    def test_a_trim_passes_a_position_only_by_force(self):
        made = self.serving(1)
        made.append([LINE] * 60)
        self.store(made, "billing", 30)
        self.assert_exit(made.command("trim", "--before", 31), 1, "nothing was trimmed",
                         "reader `billing` at offset 30", "--force")
        self.assertEqual(self.start_offset(made), 0)
        done = made.command("trim", "--before", 30)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertTrue(0 < self.start_offset(made) <= 30)
        self.assertNotIn("billing", self.warnings(made))

        self.assert_exit(made.command("trim", "--before", 50, "--force"), 0, "warning", "`billing`")
        made.wait(lambda: "a trim has passed reader `billing` at offset 30" in self.warnings(made),
                  "status warns")
        self.assertIn("billing  (a trim has passed it)", made.command("position").stdout)
        start = self.start_offset(made)
        self.assert_exit(made.command("trim", "--before", 60), 1, "`billing` at offset 30")
        self.assert_exit(made.command("trim", "--before", start), 0)
        self.assertEqual(self.start_offset(made), start)
        self.store(made, "billing", 60)
        self.assertNotIn("billing", self.warnings(made))

    def test_status_warns_before_the_retention_passes_a_position(self):
        made = self.serving(1, storage={"retention": "2MiB"})
        made.append([LINE] * 10)
        self.store(made, "billing", 8)
        self.assertNotIn("billing", self.warnings(made))
        seen = []
        while "passed" not in seen:
            self.assertLess(made.append([LINE] * 2)[0], 200, seen)
            said = self.warnings(made)
            seen += [name for name, words in (("soon", "will soon pass reader `billing`"),
                                              ("passed", "has passed reader `billing`"))
                     if words in said]
        self.assertEqual(seen[0], "soon")
        self.assertGreater(self.start_offset(made), 8)


@harness.part("commands")
class Trims(keys.Case):
    assert_error = Positions.assert_error

    def test_a_program_passes_a_position_only_by_force(self):
        made = self.keyed(count=7, groups=2, size="32MiB", storage="retention_age = 1h\n")
        log = self.enterContext(binding.Client(made.path, group=1, key=keys.LINES["admin"]))
        for _ in range(80):
            log.append(LINE)
        for number in range(READERS_MAX - 1):  # The lowest one is on the last page.
            log.set_position(f"audit {number}", 80)
        log.set_position("billing", 30)
        self.assertRaisesRegex(binding.Error, "`billing` at offset 30", log.trim, 31)
        self.assert_error(errno.ERANGE, log.trim, 81)
        self.assert_error(errno.ERANGE, lambda: log.trim(81, force=True))
        self.assertEqual(log.trim(0), 0)
        self.assertTrue(0 < log.trim(30) <= 30)
        start = log.trim(60, force=True)
        self.assertTrue(30 < start <= 60)
        self.assert_error(errno.EBUSY, log.trim, 80)
        self.assertEqual((log.trim(start), log.read().bounds().start), (start, start))
        self.assertEqual(log.trim(80, up_to_readers=True), start)

    def test_a_trim_goes_as_far_as_the_readers_allow(self):
        made = self.keyed(count=1, size="16MiB", segment="256KiB")
        log = self.enterContext(binding.Client(made.path))
        made.append([LINE] * 100)
        command = ["trim", "-c", made.path, "--up-to-readers", "--json", "--before"]

        def by_command(before):
            return self.object_of(harness.thole(*command, str(before)))["log_start_offset"]

        def by_library(before):
            return log.trim(before, up_to_readers=True)
        log.set_position("audit", 95)
        for trim, position in (by_command, 40), (by_library, 80):
            log.set_position("billing", position)
            self.assertIn(position - 20 - trim(position - 20), range(10))
            self.assertIn(position - trim(100), range(10))
        self.assert_exit(harness.thole(*command, "90"), 0, "`billing`")
        self.assert_exit(harness.thole(*command, "101"), 1, "ends at offset 100")
        self.assert_exit(harness.thole(*command, "100", "--force"), 2, "only one")
        self.assert_error(errno.ERANGE, by_library, 101)
        self.assertRaises(ValueError, log.trim, 100, force=True, up_to_readers=True)

    @on_a_loop
    async def test_a_busy_writer_is_denied_the_trim_and_keeps_its_lock(self):
        made = self.keyed(count=1, storage="retention = 2MiB\n")
        async with binding.AsyncClient(made.path, key=keys.LINES["writer"]) as log, log.lock("job"):
            trim = asyncio.create_task(log.trim(0))
            while not trim.done():
                await log.append(b"meanwhile")
            self.assert_error(errno.EACCES, trim.result)
            self.assertIn("admin", str(trim.exception()))
            await log.append(b"afterwards")

    @on_a_loop
    async def test_a_busy_writer_without_a_key_is_denied_the_trim(self):
        made = self.keyed([*keys.ALL, "accept plain writer"], count=1, storage="retention = 2MiB\n")
        async with binding.AsyncClient(made.plain_path) as log, log.lock("job"):
            trim = asyncio.create_task(log.trim(0))
            while not trim.done():
                await log.append(b"meanwhile")
            self.assert_error(errno.EACCES, trim.result)
            await log.append(b"afterwards")

    @on_a_loop
    async def test_a_standby_without_a_key_contends_on_after_its_denied_trim(self):
        made = self.keyed([*keys.ALL, "accept plain writer"], count=1)
        async with binding.AsyncClient(made.plain_path) as log:
            async def contend():
                async with log.lock("job", lease=3600):
                    pass
            with binding.Client(made.path) as holder, holder.lock("job", lease=3600):
                standby = asyncio.create_task(contend())
                for _ in range(3):
                    with self.assertRaisesRegex(binding.Error, "missing key"):
                        await log.trim(0)
                self.assertTrue(standby.cancel(), standby)

    def test_an_idle_client_without_a_key_is_denied_with_any_lower_role(self):
        for plain in [], ["accept plain reader"], ["accept plain writer"]:
            with binding.Client(self.keyed([*keys.ALL, *plain], count=1).plain_path) as log:
                self.assert_error(errno.EACCES, lambda: log.trim(0, force=True))


if __name__ == "__main__":
    harness.main()
