"""Clusters with keys: roles, refusals, changes of the key file, and where secrets must not be."""
import asyncio
import contextlib
import errno
import json
import pathlib

import harness
from harness import keys, thole, together
from harness.ethernet import LINES as RECORDS, EthernetCase
from harness.keys import ALL, LINES, PLAIN
from harness.library import thole as binding
from harness.records import Stream

UNKNOWN = keys.line("unknown", "admin")


def term_of(status):
    return status["nodes"][status["leader"] - 1]["term"]


class Roles(keys.Case):
    def assert_denied(self, made, cases):
        """Each case has the client's keys, its command, and the cause."""
        for done, (_, command, cause) in zip(together(
                lambda case: self.client(made, case[0], *case[1].split(), input="x\n"), cases),
                cases):
            with self.subTest(command=command, cause=cause):
                self.assert_exit(done, 6, cause)
                self.assertEqual(done.stderr.count(cause), 1, done.stderr)
                self.assert_no_secret(done.stderr.encode(), [*ALL, UNKNOWN])

    def test_a_key_allows_its_role_and_every_refusal_names_its_cause(self):
        made = self.keyed()
        self.assert_exit(self.client(made, [LINES["writer"]], "append", input="a\n"), 0)
        self.assert_denied(made, [([], "append", "missing key"), ([UNKNOWN], "status", "unknown"),
                                  ([LINES["reader"]], "append", "role too low"),
                                  ([LINES["writer"]], "trim --before 1", "role too low")])
        self.assertEqual(self.client(made, [LINES["reader"]], "read").stdout, "a\n")

    @harness.part("commands")
    def test_every_command_exits_with_6(self):
        made = self.keyed()
        made.append([b"a"], "--session", "s")
        other = made.status()["leader"] % 3 + 1
        reads = ["status", "status --watch", "check", "check --wait 1h", "read", "tail -f",
                 "net stat", "metrics", "leader show", "member list", "sessions",
                 "position", f"backup --output {self.path('backup')}"]
        writes = ["append", "lock l -- true", "bench run --no-floor --force"]
        changes = ["trim --before 1", f"leader transfer {other}", f"member remove {other}",
                   "sessions --end s", "position r --forget", "member add 4=127.0.0.1:1",
                   f"member move {other}=127.0.0.1:1"]
        for lines, commands, cause in [([], reads + writes + changes, "missing key"),
                                       ([UNKNOWN], reads + writes + changes, "unknown key"),
                                       ([LINES["reader"]], writes + changes, "role too low"),
                                       ([LINES["writer"]], changes, "role too low")]:
            self.assert_denied(made, [(lines, command, cause) for command in commands])
        self.assert_exit(self.client(made, [LINES["reader"]], "check", "--wait", "30s"), 0)
        self.reload(made, self.keys, ALL + ["accept plain reader"])
        self.assert_denied(made, [([], command, "missing key") for command in writes + changes])
        self.assertEqual(self.client(made, [], "read").stdout, "a\n")
        self.assert_exit(self.client(made, [LINES["admin"]], "sessions", "--end", "s"), 0)

    @harness.part("commands")
    def test_the_library_gets_its_key_by_a_call(self):
        made = self.keyed()
        with binding.Client(made.plain_path) as log:
            for call in [log.connect, lambda: list(log.read()), lambda: log.position("r")]:
                with self.assertRaisesRegex(binding.Error, "missing key") as caught:
                    call()
                self.assertEqual(caught.exception.errno, errno.EACCES)
            log.set_key(LINES["writer"])
            log.reopen()
            self.assertEqual(log.append(b"a"), 0)
        with binding.Client(made.path, key=LINES["reader"], memory_bytes=3 << 20) as log:
            with self.assertRaises(binding.Refused) as refused:
                log.append(b"b")
            self.assertEqual(refused.exception.reason, "denied")
            self.assertEqual([record.data for record in log.read()], [b"a"])
        with self.assertRaisesRegex(binding.Error, "63 digits"):
            binding.Client(made.path, key=LINES["reader"][:-1])

    @harness.part("commands")
    def test_a_program_finds_its_rotated_key_from_another_working_directory(self):
        made = self.keyed()
        with contextlib.chdir(made.folder):
            log = binding.Client("cluster.ini")
        with log:
            self.assertEqual(log.append(b"a"), 0)
            self.reload(made, self.keys, [keys.line("new", "node")])
            made.wait_healthy()
            self.assertEqual(log.append(b"b"), 1)

    @harness.part("commands")
    def test_a_new_key_reaches_every_connection_of_an_asyncio_client(self):
        made = self.keyed()

        async def use():
            async with binding.AsyncClient(made.plain_path, key=UNKNOWN) as log:
                with self.assertRaisesRegex(binding.Error, "unknown key"):
                    await log.position("r")
                await log.set_key(LINES["writer"])
                self.assertEqual(await log.append(b"a"), 0)
                self.assertIsNone(await log.position("r"))
                self.assertEqual([record.data async for record in log.read()], [b"a"])
        asyncio.run(use())


@harness.part("faults")
class Changes(keys.Case):
    def check(self, made, *words):
        """Wait until the cluster is healthy with just these warnings."""
        def holds():
            done = thole("check", "-c", made.path)
            warnings = done.stdout.split("; ")[1:]
            return (done.returncode == 0 and len(warnings) == len(words) and
                    all(word in done.stdout for word in words))
        made.wait(holds, f"check warns of {words}")

    def test_keys_are_turned_on_and_rotated_under_load_with_nothing_lost(self):
        made = self.cluster(keys=())
        for node in made.nodes:
            self.assert_exit(thole("format", "-c", made.plain_path, "--node", str(node.number)), 0)
            node.start(env=keys.environment("none"))
        made.wait_healthy()
        stream = Stream(self, "append", "-c", made.path)
        path = keys.write(made.keys_path, ALL + PLAIN)
        sent = []

        def load():
            for _ in range(20):
                sent.append(b"line %d" % len(sent))
                stream.put(sent[-1])

        def step(lines, *warnings):
            load()
            self.reload(made, path, lines)
            load()
            stream.wait_lines(len(sent))
            self.check(made, *warnings)
        for node in made.nodes:
            load()
            node.stop()
            node.start()
            self.check(made, "plain frames", *(["none on"] if node.number < 3 else []))
        term = term_of(made.status())
        watch = Stream(self, "status", "--watch", "--json", "-c", made.path)
        step(ALL + ["accept plain node"], "plain frames")
        step(ALL)
        new = [keys.line("new", "node")]
        step(ALL + new)
        step(new + ALL)
        step(new)
        step(new + ["encrypt off"])
        self.assertEqual(stream.end(), (0, ""))
        watch.wait_lines(len(watch.lines) + 3)
        self.assertEqual(term_of(made.status()), term)
        self.assertEqual(made.read(), sent)
        self.assert_exit(self.client(made, [LINES["node"]], "status"), 6, "unknown key")

    def test_a_bad_file_changes_nothing_and_check_shows_files_that_differ(self):
        made = self.keyed()
        own = keys.write(self.path("own.keys"), ALL)
        made[3].stop()
        made[3].start(env=keys.environment(own))
        for lines, mode in [([UNKNOWN], 0o600), (ALL + ["encrypt off", "x"], 0o600),
                            (ALL + [UNKNOWN], 0o644)]:
            self.reload(made, own, lines, [made[3]], "keeps its keys", mode=mode)
            self.check(made, "refused by node 3")
        self.reload(made, own, ALL + [UNKNOWN], [made[3]])
        self.check(made, "keys of node 3 differ")
        self.reload(made, own, [keys.line("other", "node")], [made[3]])
        done = thole("check", "-c", made.path)
        self.assertEqual(done.returncode, 1)
        self.assertIn("keys or modes differ", done.stdout)
        made.wait(lambda: "does not know the key" in made[3].said(), "node 3 names the cause")
        self.reload(made, own, ALL, [made[3]])
        self.check(made)
        self.reload(made, own, ALL[::-1] + ["encrypt off"], [made[3]])
        self.check(made, "modes of node 3 differ")
        self.assert_no_secret(made[3].said().encode(), [*ALL, UNKNOWN])

    def test_failover_takes_no_further_election(self):
        made = self.keyed()
        terms = []
        while terms[-4:] != [1] * 4:  # Two followers may split the vote, also without keys.
            self.assertLess(len(terms), 20, terms)
            before = made.wait_healthy()
            made[before["leader"]].kill()
            after = made.wait_other_leader(before["leader"])
            terms.append(term_of(after) - term_of(before))
            made[before["leader"]].start()

    def test_each_group_refuses_plain_frames_and_gets_new_keys(self):
        made = self.keyed(groups=2)
        self.reload(made, self.keys, ALL + [UNKNOWN])
        for group in ["0", "1"]:
            self.assert_exit(self.client(made, [], "append", "--group", group, input="a\n"), 6)
            done = self.client(made, [UNKNOWN], "append", "--group", group, input="b\n")
            self.assertEqual((done.returncode, done.stdout), (0, "0\n"), done.stderr)
        self.assert_exit(self.client(made, [], "check"), 6, "missing key")
        self.assert_exit(thole("leader", "spread", "-c", made.path), 0)  # One node may lead both.
        self.check(made)


@harness.part("faults")
class Secrets(keys.Case):
    def test_a_capture_has_no_secret_and_a_record_only_with_encrypt_off(self):
        record = "a record that only readers may see"
        for modes in [[], ["encrypt off"]]:
            made = self.keyed(ALL + modes, "--pcap", "{node}.pcapng")
            self.assert_exit(self.client(made, [LINES["writer"]], "append", input=record), 0)
            self.assertEqual(self.client(made, [LINES["reader"]], "read").stdout, record + "\n")
            made.stop()
            for node in made.nodes:
                capture = pathlib.Path(node.data + ".pcapng").read_bytes()
                self.assertEqual(record.encode() in capture, bool(modes))
                self.assert_no_secret(capture + node.said().encode())

    @harness.unsanitized("a sanitizer maps terabytes")
    def test_the_memory_that_a_core_dump_gets_has_no_secret(self):
        made = self.keyed()
        self.reload(made, self.keys, ALL + [UNKNOWN])
        stream = Stream(self, "append", "-c", made.path)
        stream.put(b"a record")
        stream.wait_lines(1)
        for process in [made[1].process, stream.process]:
            memory = b"".join(keys.dumped_memory(process.pid))
            self.assertTrue(b"cluster.keys" in memory)
            self.assert_no_secret(memory, [*ALL, UNKNOWN])


@harness.part("network")
class Ports(EthernetCase):
    def test_nodes_on_a_dpdk_port_seal_their_frames(self):
        made = self.rigged()
        for node in made.nodes:
            node.start("--net", "af_packet:eth0")
        made.wait_healthy()
        self.assertIn("encrypted", made[1].said())
        made.append(RECORDS, "--timeout", "30s")
        self.assertEqual(made.read("--linearizable"), list(map(str.encode, RECORDS)))
        self.assert_exit(thole("read", "-c", made.plain_path, place=made.place), 6, "missing key")
        done = thole("net", "stat", "-c", made.path, "--json", place=made.place)
        for node in json.loads(done.stdout)["nodes"]:
            self.assertGreater(node["counters"]["seal.rx_sealed"], 0)
            self.assertGreater(node["counters"]["port.rx_frames"], 0)


if __name__ == "__main__":
    harness.main()
