"""Which keys nodes and clients have by default, and how a client learns what it lacks."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess

import harness
from harness import cluster, keys, thole, together
from harness.keys import ALL, LINES
from harness.library import thole as binding

RECORD = "a record that only readers may see"


def edit(made: cluster.Cluster, old: str, new: str) -> None:
    path = pathlib.Path(made.path)
    path.write_text(path.read_text(encoding="ascii").replace(old, new, 1), encoding="ascii")


class Case(keys.Case):
    def unprepared(self, count: int, **more: object) -> cluster.Cluster:
        """Its configuration says nothing of keys, and there is no key file."""
        return self.cluster(count, keys=(), **more)

    def assert_both_ways(self, done: subprocess.CompletedProcess[str], code: int) -> None:
        for way in "thole key new nodes node", "keys = none", "THOLE_KEYS=none":
            self.assert_exit(done, code, way)

    def assert_no_start(self, made: cluster.Cluster, *flags: str) -> None:
        self.assert_both_ways(thole("start", "-c", made.path, "--node", "1", *flags), 2)
        self.assertFalse(os.path.exists(made.keys_path))

    def judge(self, made: cluster.Cluster) -> str:
        """The severity of doctor's first row about keys."""
        done = thole("doctor", "-c", made.path, "--group", "0", "--json")
        return str(next(row["severity"] for row in json.loads(done.stdout)["rows"]
                        if row["condition"] == "keys"))

    def assert_protected(self, made: cluster.Cluster) -> None:
        """The nodes serve a client that finds the key file, and refuse one without it."""
        self.assertEqual(os.stat(made.keys_path).st_mode & 0o777, 0o600)
        made.wait_healthy()
        self.assertIn("encrypted", made[1].said())
        self.assert_exit(thole("status", "-c", made.plain_path), 6, "missing key")

    def share(self, made: cluster.Cluster) -> str:
        """Let other users enter the cluster's folder. Returns a copy of the program there."""
        harness.need_root("a second user")
        os.chmod(made.folder, 0o755)
        return str(shutil.copy(harness.THOLE, made.folder))


class Stored(Case):
    def test_a_log_without_keys_opens_only_with_none_or_new_keys(self) -> None:
        made = self.unprepared(1)
        off = keys.environment("None")
        self.assert_exit(thole("format", "-c", made.path, "--node", "1", env=off), 0)
        made[1].start(env=off)
        self.assertIn("keys are off", made[1].said())
        made.append([b"a"], env=off)
        made[1].kill()
        log = pathlib.Path(made[1].data, "log")
        before = log.read_bytes()
        self.assert_no_start(made, "--format")
        self.assertTrue(log.read_bytes() == before)
        self.assert_exit(thole("key", "new", "nodes", "node", "--output", made.keys_path), 0)
        made.start()
        self.assertEqual(made.read(), [b"a"])


@harness.part("commands")
class New(Case):
    def test_seven_formats_at_once_create_one_file_for_all_groups(self) -> None:
        made = self.unprepared(7, groups=2)
        self.assertEqual(self.judge(made), "ok")
        said = [done.stderr for done in together(
            lambda node: thole("format", "-c", made.path, "--node", str(node.number)), made.nodes)]
        self.assertEqual([text.count("formatted") for text in said], [2] * 7)
        self.assertEqual("".join(said).count(made.keys_path), 1, said)
        made.start()
        self.assert_protected(made)

    def test_a_first_start_without_a_format_creates_it(self) -> None:
        for made, flags in [(self.unprepared(3, durability="memory"), []),
                            (self.unprepared(3), ["--format", "--join", "--new-log-if", "/"])]:
            for node in made.nodes:
                node.flags += flags
            made.start()
            self.assert_protected(made)

    def test_restore_and_recover_create_it(self) -> None:
        old = self.healthy(count=1, groups=2, keys=None)[0]
        old.group(1).append([b"a"])
        self.assert_exit(thole("backup", "-c", old.path, "--output", self.path("live.bak")), 0)
        old.stop()
        for words in ["restore", "live.bak"], ["recover", old[1].data]:
            made = self.unprepared(3, groups=2)
            edit(made, cluster.CLUSTER_ID, "2")
            self.assert_exit(thole(*words, "-c", made.path, cwd=self.folder), 0, made.keys_path)
            made.start()
            self.assert_exit(thole("check", "-c", made.path, "--wait", "1min"), 0)
            self.assertEqual(made.read("--group", "1"), [b"a"])
            self.assert_exit(thole("read", "-c", made.plain_path, "--group", "1"), 6)

    def test_no_command_creates_it_beyond_loopback(self) -> None:
        for old, new in [("data = n2", "data = n2\nlisten = 0.0.0.0"),
                         ("[node 2]\naddress = 127.0.0.1", "[node 2]\naddress = 192.0.2.1")]:
            made = self.unprepared(2)
            edit(made, old, new)
            self.assertEqual(self.judge(made), "error")
            self.assert_no_start(made, "--format")
            self.assertFalse(os.path.exists(made[1].data))
            self.assert_both_ways(thole("format", "-c", made.path, "--node", "1"), 0)
            self.assert_no_start(made)
            found = json.loads(thole("log", "ls", "--json", made[1].data).stdout)
            self.assertFalse(found["superblock"]["requires_keys"])  # So `none` is a way on.
            edit(made, "dsync", "memory")
            self.assert_no_start(made)

    def test_no_command_creates_it_for_a_further_node_or_a_pipe(self) -> None:
        made = self.unprepared(2)
        text = pathlib.Path(made.path).read_text(encoding="ascii").replace("dsync", "memory")
        self.assert_exit(thole("start", "-c", "/dev/stdin", "--node", "1", input=text), 2, "pipe")
        self.assert_exit(thole("format", "-c", made.plain_path, "--node", "2"), 0)
        self.assert_both_ways(thole("format", "-c", made.path, "--node", "1"), 0)
        self.assert_no_start(made)

    def test_no_start_creates_it_beside_nodes_that_run_in_memory(self) -> None:
        made = self.unprepared(3, durability="memory", groups=2)
        made[3].start(env=keys.environment("none"))
        self.assertEqual(self.judge(made), "error")
        self.assert_no_start(made)

    def test_a_format_creates_it_beside_a_cluster_with_the_same_id_and_port(self) -> None:
        other, made = self.healthy(count=1)[0], self.unprepared(1)
        edit(made, made[1].address, other[1].address.replace("127.0.0.1", "127.0.0.2"))
        self.assert_exit(thole("format", "-c", made.path, "--node", "1"), 0, made.keys_path)
        self.assertTrue(os.path.exists(made.keys_path))

    def test_a_format_goes_on_if_it_cannot_write_beside_the_configuration(self) -> None:
        made = self.unprepared(1)
        self.share(made)
        os.mkdir(made[1].data)
        os.chown(made[1].data, 65534, 65534)
        done = thole("format", "--node", "1", place=harness.Place(harness.NOBODY),
                     program="./thole", cwd=made.folder)
        self.assert_both_ways(done, 0)
        self.assertIn("Permission denied", done.stderr)
        self.assert_no_start(made)


@harness.part("commands")
class Clients(Case):
    def test_a_client_without_the_file_sends_no_record_and_takes_the_file_up_later(self) -> None:
        made = self.keyed(ALL + ["encrypt off"], "--pcap", "{node}.pcapng", count=1)
        text = pathlib.Path(made.plain_path).read_text(encoding="ascii")
        pathlib.Path(self.path("c.ini")).write_text(text.replace("keys = none", ""), "ascii")
        for flags in [], ["--session", "s"]:
            done = thole("append", "-c", self.path("c.ini"), *flags, input=RECORD)
            self.assert_exit(done, 6, self.path("cluster.keys") + ": No such file")
        with contextlib.chdir(self.folder):
            log, refused = binding.Client("c.ini"), binding.Client("c.ini")
        with log, refused:
            with self.assertRaisesRegex(binding.Refused, "No such file"):
                refused.append(RECORD.encode())
            keys.write(self.path("cluster.keys"), [LINES["writer"]], 0o644)
            with self.assertRaisesRegex(binding.Error, "all users can read"):
                log.position("r")
            keys.write(self.path("cluster.keys"), [LINES["writer"]])
            self.assertEqual(log.append(RECORD.encode()), 0)  # Its own file encrypts.
            with self.assertRaisesRegex(binding.Error, "Open a new client"):
                refused.append(RECORD.encode())
        made.append([b"readable"])
        made.stop()
        capture = pathlib.Path(made[1].data + ".pcapng").read_bytes()
        self.assertTrue(b"readable" in capture)
        self.assertFalse(RECORD.encode() in capture)

    def test_a_client_with_a_key_learns_that_its_nodes_may_have_none(self) -> None:
        made = self.healthy(count=1, keys=None)[0]
        own = keys.environment(keys.write(self.path("own.keys"), ALL))
        commands = ["append --timeout 1s", "status", "check", "net stat", "metrics", "leader show",
                    "member list"]
        for command, done in zip(commands, together(
                lambda words: thole(*words.split(), "-c", made.path, env=own, input="a\n"),
                commands)):
            self.assertNotEqual(done.returncode, 0, command)
            self.assertIn("THOLE_KEYS=none", done.stdout + done.stderr, command)
        self.assertEqual(made.read(), [])

    @harness.unsanitized("a sanitizer cannot read /proc with a file capability")
    def test_another_user_learns_why_the_file_and_the_variable_do_not_help(self) -> None:
        made = self.healthy(count=1, keys=ALL)[0]
        program = self.share(made)
        own = keys.write(os.path.join(made.folder, "own.keys"), [LINES["reader"]])
        os.chown(own, 65534, 65534)
        user = harness.Place(["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"])

        def run(key_file: str | None, *words: str) -> subprocess.CompletedProcess[str]:
            return thole(*words, place=user, program="./thole", cwd=made.folder,
                         env=keys.environment(key_file))
        self.assert_exit(run(None, "read"), 6, "cluster.keys: Permission denied")
        self.assert_exit(run("cluster.keys", "read"), 2, "Permission denied")
        self.assert_exit(run("own.keys", "read"), 0)
        os.setxattr(program, "security.capability",  # cap_net_bind_service=ep
                    (0x02000001).to_bytes(4, "little") + (1 << 10).to_bytes(16, "little"))
        self.assert_exit(run("own.keys", "read"), 6, "THOLE_KEYS is ignored")
        os.remove(made.keys_path)
        self.assert_exit(run("none", "start", "--node", "1"), 2, "THOLE_KEYS is ignored")


if __name__ == "__main__":
    harness.main()
