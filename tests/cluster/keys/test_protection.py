"""A log remembers that its node required keys."""
import json
import pathlib
import re
import shutil

import harness
from harness import cluster, keys, thole
from harness.keys import ALL, PLAIN


class Case(keys.Case):
    def assert_refused(self, config: str, *flags: str) -> list[str]:
        """Node 1 does not start with `none`. Returns the command that it names."""
        done = thole("start", "-c", config, "--node", "1", *flags, env=keys.environment("none"))
        self.assert_exit(done, 2, "THOLE_KEYS")
        self.assertNotIn("serving", done.stderr)
        return str(re.findall(r"`thole (key forget .*)`", done.stderr)[0]).split()

    def requirement(self, made: cluster.Cluster, group: int = 0) -> list[str]:
        """From a copy of the log, because the node may run."""
        shutil.copy(f"{made.group(group).data(made[1].data)}/log", self.path("copy"))
        found = json.loads(thole("log", "ls", "--json", self.path("copy")).stdout)["superblock"]
        return [name for name in ["keys", "encryption"] if found[f"requires_{name}"]]


class Start(Case):
    def test_a_node_needs_its_keys_until_its_log_forgets_them(self) -> None:
        made = self.cluster(1, keys=ALL)
        self.assert_exit(thole("format", "-c", made.plain_path, "--node", "1"), 0)
        self.assertEqual(self.requirement(made), [])
        made.start()
        self.assert_exit(thole("key", "forget", "-c", made.path, "--node", "1"), 3)
        made[1].kill()
        log = pathlib.Path(made[1].data, "log")
        before = log.read_bytes()
        forget = self.assert_refused(made.path, "--discard-damaged")
        self.assertTrue(log.read_bytes() == before)
        self.assert_exit(thole(*forget), 0)
        made.path = made.plain_path
        made.start()


@harness.part("commands")
class Changes(Case):
    def test_every_group_remembers_the_last_step_of_turning_keys_on(self) -> None:
        made = self.keyed(ALL + PLAIN, count=1, groups=2)
        for lines, wanted in [(ALL + ["accept plain node"], []),
                              (ALL + ["accept plain reader", "encrypt"], ["keys"])]:
            self.reload(made, self.keys, lines)
            made.wait(lambda: self.requirement(made, 0) == self.requirement(made, 1) == wanted,
                      f"both logs require {wanted}")
        made[1].kill()
        for flags in [[], ["--group", "0"], ["--group", "1"]]:
            forget = self.assert_refused(made.path, *flags)
        self.assert_exit(thole(*forget, "--group", "0"), 0)
        self.assert_refused(made.path)
        self.assert_exit(thole(*forget), 0)
        self.assertEqual(self.requirement(made, 1), [])

    def test_a_node_takes_a_new_file_for_a_lost_one(self) -> None:
        made = self.keyed(count=1)
        made.append([b"a"])
        made[1].stop()
        report = json.loads(thole("doctor", "-c", made.plain_path, "--json").stdout)
        self.assertEqual([(row["severity"], row["fix"]) for row in report["rows"]
                          if row["condition"] == "keys"], [("error", "")])
        keys.write(self.keys, [keys.line("new", "node"), "encrypt off"])
        made.start()
        made.wait_healthy()
        self.assertEqual(made.read(), [b"a"])

    def test_keys_are_turned_off_one_node_at_a_time(self) -> None:
        made = self.keyed()
        self.reload(made, self.keys, ALL + ["accept plain node"])
        self.reload(made, self.keys, ALL + PLAIN)
        made.path = made.plain_path
        for node in made.nodes:
            node.stop()
            self.assert_exit(thole("key", "forget", "-c", made.path, "--node", str(node.number)), 0)
            node.start()
            made.wait_healthy()
            made.append([b"a"])
        self.assertEqual(made.read(), [b"a"] * 3)

    def test_formatted_restored_and_recovered_logs_need_keys_at_their_first_start(self) -> None:
        made = self.keyed(count=1)
        made.append([b"a"])
        self.assert_exit(thole("backup", "-c", made.path, "--output", self.path("live.bak")), 0)
        made.stop()
        text = pathlib.Path(made.plain_path).read_text(encoding="ascii")
        new = pathlib.Path(self.path("new.ini"))
        new.write_text(text.replace(cluster.CLUSTER_ID, "2"), encoding="ascii")
        for words, key_file in [(["recover", made[1].data], None),
                                (["restore", "recovered.bak"], None),
                                (["restore", "live.bak"], None),
                                (["restore", "live.bak"], self.keys),
                                (["format", "--node", "1"], self.keys)]:
            done = thole(*words, "-c", str(new), cwd=self.folder, env=keys.environment(key_file))
            self.assert_exit(done, 0)
            self.assertEqual("logs require keys" in done.stderr, key_file is None)
            self.assert_refused(str(new))
            shutil.rmtree(self.path("n1"))


if __name__ == "__main__":
    harness.main()
