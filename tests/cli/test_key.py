"""`thole key new`, and what commands say about key files. No cluster runs."""
import json
import os
import pathlib

import harness
from harness import keys, thole
from harness.commands import QUICK, CommandCase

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


class KeyFile(CommandCase):
    def test_a_bad_key_file_stops_nodes_and_clients_and_shows_no_secret(self):
        config = self.configuration()
        self.assert_exit(thole("format", "-c", config, "--node", "1"), 0)
        for path, word in [(keys.write(self.path("public"), keys.ALL, 0o604), "chmod 600"),
                           (keys.write(self.path("bad"), ["", f"{SECRET} node a"]), "bad:2:"),
                           (keys.write(self.path("empty"), []), "no key"),
                           (self.path("missing"), "missing"), (self.folder, "folder"),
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

    def test_doctor_warns_without_keys_beyond_loopback(self):
        keys.write(self.path("good"), keys.ALL)
        keys.write(self.path("public"), keys.ALL, 0o644)
        keys.write(self.path("open"), keys.ALL + ["accept plain writer"])
        for value, address, severity in [(None, "127.0.0.1", "ok"), (None, "192.0.2.1", "warning"),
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
