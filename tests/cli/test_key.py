"""`thole key new`, `key add`, and what commands say about key files. No cluster runs."""
import json
import os
import pathlib
import resource

import harness
from harness import keys, thole
from harness.commands import QUICK, CommandCase
from harness.places import together

SECRET = keys.LINES["node"].split()[2]


class KeyNew(CommandCase):
    def test_each_key_is_another_line(self):
        lines = {thole("key", "new", "app", *words, cwd=self.folder).stdout
                 for words in [["writer"], ["WRITER", "--output", "-"]]}
        self.assertEqual(len(lines), 2)
        for line in lines:
            self.assertRegex(line, r"\Aapp writer [0-9a-f]{64}\n\Z")
        for words in [["a b", "node"], ["a" * 41, "node"], ["app", "none"], ["app"]]:
            self.assert_exit(thole("key", "new", *words), 2)

    def test_output_appends_to_a_private_file_and_shows_no_secret(self):
        path = pathlib.Path(self.path("keys"))
        done = thole("key", "new", "a", "node", "--output", path, umask=0)
        self.assert_exit(done, 0)
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        self.assertNotIn(path.read_text().split()[2][:8], done.stdout + done.stderr)
        path.write_text(path.read_text() + "encrypt")
        self.assert_exit(thole("key", "new", "b", "reader", "--output", path), 0)
        self.assertRegex(path.read_text(), r"\Aa node \w{64}\nencrypt\nb reader \w{64}\n\Z")

    def test_output_leaves_a_public_or_foreign_file_alone(self):
        for lines, mode, word in [(keys.ALL, 0o644, "chmod"), (["[cluster]"], 0o600, "keys:1:")]:
            path = pathlib.Path(keys.write(self.path("keys"), lines, mode))
            self.assert_exit(thole("key", "new", "a", "node", "--output", path), 2, word)
            self.assertEqual(path.read_text().splitlines(), lines)


class KeyAdd(CommandCase):
    def setUp(self):
        super().setUp()
        self.config = pathlib.Path(self.configuration())
        self.nodes = pathlib.Path(keys.write(self.path("cluster.keys"), keys.ALL, 0o640))

    def add(self, *words, **more):
        return thole("key", "add", *words, cwd=self.folder, **more)

    def files(self):
        return {path.name: path.read_bytes() for path in pathlib.Path(self.folder).iterdir()}

    def test_both_files_get_the_key_and_the_nodes_file_stays_the_same_file(self):
        target = self.nodes.rename(self.path("target"))
        self.nodes.symlink_to("target")
        old = "\ufeff" + "\r\n".join([*keys.ALL, "# no end of line"])
        target.write_bytes(old.encode())
        before = target.stat()
        done = self.add("app", "Writer", umask=0)
        self.assert_exit(done, 0, f"THOLE_KEYS={self.path('app.keys')}")
        own = pathlib.Path(self.path("app.keys"))
        self.assertRegex(own.read_text(), r"\Aapp writer [0-9a-f]{64}\n\Z")
        self.assertEqual(own.stat().st_mode & 0o777, 0o600)
        self.assertEqual(target.read_bytes().decode(), f"{old}\n{own.read_text()}")
        self.assertEqual(self.nodes.stat()[:6], before[:6])  # Mode, inode, links and owner.
        self.assertNotIn(own.read_text()[-17:-1], done.stdout + done.stderr)

        self.assertNotIn("Copy", done.stderr)
        self.config.write_text(self.config.read_text().replace("127.0.0.1", "192.0.2.1"))
        done = self.add("other", "reader", "-o", "-")
        self.assert_exit(done, 0, "Copy cluster.keys")
        self.assertEqual(done.stdout.split(), target.read_text().split()[-3:])

    def test_a_refusal_or_a_failure_changes_no_file(self):
        own = keys.write(self.path("own.keys"), [keys.LINES["writer"]])
        full = keys.write(self.path("full"), [keys.line(f"k{n}", "node") for n in range(256)])
        limit = self.nodes.stat().st_size + 9
        before = self.files()
        for words, more, code, said in [
                (["reader"], {}, 2, "already"), (["own"], {}, 2, "own.keys exists"),
                (["a", "-o", "cluster.keys"], {}, 2, "exists"),
                (["a", "-o", "no/a"], {}, 3, "no/a"),
                (["a"], {"env": keys.environment(own)}, 2, "unset THOLE_KEYS"),
                (["a"], {"env": keys.environment("none")}, 2, "no key file"),
                (["a"], {"env": keys.environment("missing")}, 2, "thole key new"),
                (["a"], {"env": keys.environment(keys.LINES["node"])}, 2, "looks like a key"),
                (["a"], {"env": keys.environment(full)}, 2, "no room"),
                (["a"], {"preexec_fn": lambda: resource.setrlimit(resource.RLIMIT_FSIZE,
                                                                  (limit, limit))}, 3, "large")]:
            done = self.add(*words, "reader", **more)
            self.assert_exit(done, code, said)
            self.assertNotIn(SECRET[:8], done.stderr)
            self.assertEqual(self.files(), before, said)

    def test_calls_at_once_add_each_name_once(self):
        together(lambda n: self.add(f"k{n % 3}", "reader", "-o", f"{n}.own"), range(9))
        own = [text.decode() for name, text in self.files().items() if name.endswith(".own")]
        self.assertEqual(sorted(line.split()[0] for line in own), ["k0", "k1", "k2"])
        self.assertCountEqual(self.nodes.read_text().splitlines(),
                              [*keys.ALL, *map(str.strip, own)])


class KeyFile(CommandCase):
    def test_a_bad_key_file_stops_nodes_and_clients_and_shows_no_secret(self):
        config = self.configuration()
        self.assert_exit(thole("format", "-c", config, "--node", "1"), 0)
        for path, word in [(keys.write(self.path("public"), keys.ALL, 0o604), "chmod 600"),
                           (keys.write(self.path("bad"), ["", f"{SECRET} node a"]), "bad:2:"),
                           (keys.write(self.path("empty"), []), "no key"),
                           (self.path("missing"), "missing: No such file or directory. For an app"),
                           (self.folder, "folder"),
                           (keys.LINES["node"], "looks like a key")]:
            for words in [["start", "--node", "1"], ["status"], ["append"]]:
                done = thole(*words, "-c", config, env=keys.environment(path))
                self.assert_exit(done, 2, word)
                self.assertNotIn(SECRET[:8], done.stderr)
        writer = keys.environment(keys.write(self.path("writer"), [keys.LINES["writer"]]))
        self.assert_exit(thole("start", "--node", "1", "-c", config, env=writer), 2, "role node")

    def with_keys(self, value, address="127.0.0.1"):
        path = pathlib.Path(self.configuration())
        text = path.read_text().replace("127.0.0.1", address)
        path.write_text(text.replace("[node", f"keys = {value}\n[node") if value else text)
        return path

    def test_the_configuration_names_a_file_and_holds_no_key(self):
        done = thole("config", "--json", self.with_keys('"my keys"'))
        self.assertEqual(self.object_of(done)["cluster"]["keys"], self.path("my keys"))
        done = thole("config", self.with_keys(keys.LINES["node"]))
        self.assert_exit(done, 2, "cluster.ini:3:")
        self.assertNotIn(SECRET[:8], done.stderr)

    def test_doctor_judges_the_keys(self):
        keys.write(self.path("good"), keys.ALL)
        keys.write(self.path("public"), keys.ALL, 0o644)
        keys.write(self.path("open"), keys.ALL + ["accept plain writer"])
        for value, address, severity in [("none", "192.0.2.1", "note"),
                                         ("good", "192.0.2.1", "ok"),
                                         ("open", "192.0.2.1", "warning"),
                                         ("public", "127.0.0.1", "error")]:
            done = thole("doctor", "--json", "-c", self.with_keys(value, address))
            rows = {row["condition"]: row for row in json.loads(done.stdout)["rows"]}
            self.assertEqual(rows["keys"]["severity"], severity, rows["keys"])

    @harness.part("commands")
    def test_a_benchmark_uses_the_keys_of_the_variable_and_says_so(self):
        path = keys.write(self.path("keys"), keys.ALL + ["encrypt"])
        for words in [["demo"], ["bench", "run", "--net", "udp"],
                      ["bench", "run", "--processes"]]:
            result = self.run_until(lambda result: result["counts"]["acked"] > 0, *words, *QUICK,
                                    env=keys.environment(path))
            self.assertEqual(result["config"]["frames"], "encrypted")
            self.assertNotIn(SECRET[:8], json.dumps(result))
        self.assertEqual(os.listdir(self.folder), ["keys"])


if __name__ == "__main__":
    harness.main()
