"""The commands on a cluster with several groups: what runs for all, what needs one, bad input, and
growth from one group to several."""
import glob
import json
import os
import re
import shutil
import subprocess
import threading
from pathlib import Path

import harness
from harness import cluster, free_ports, library, thole
from harness.keys import LINES, environment


def objects(done):
    return [json.loads(line) for line in done.stdout.splitlines()]


def fingerprint(folder):
    """What changes if a log is created, replaced or written."""
    paths = glob.glob(os.path.join(folder, "**"), recursive=True)
    return {path: os.path.isfile(path) and (os.stat(path).st_ino, os.stat(path).st_mtime_ns)
            for path in paths}


class GroupCase(cluster.Light):
    def on(self, made, *words, code=0, says=(), path=None, **more):
        done = thole(*words, "-c", path or made.path, cwd=made.folder, **more)
        self.assert_exit(done, code, *says)
        return done

    def variant(self, made, name, **keys):
        """A copy of the cluster's file with other values; None removes a key."""
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        for key, value in keys.items():
            text = re.sub(rf"(?m)^{key} = (.*)\n", "" if value is None else f"{key} = {value}\n",
                          text)
        path = os.path.join(made.folder, name)
        with open(path, "w", encoding="ascii") as out:
            out.write(text)
        return path

    def start(self, made, path, number):
        """Start a node with another file than the cluster's."""
        own, made.path = made.path, path
        made[number].start()
        made.path = own

    def wait_check(self, made, *words, path=None):
        made.wait(lambda: thole("check", "-c", path or made.path, *words).returncode == 0,
                  "the check passes")

    def running(self, groups=2, count=3):
        made = self.cluster(count, groups=groups)
        made.format()
        made.start()
        self.wait_check(made)
        return made

    def texts(self, made, group, path=None):
        return [line.decode() for line in made.read("--linearizable", "--group", group, path=path)]


class BadInput(GroupCase):
    def test_format_creates_only_missing_logs(self):
        made = self.cluster(1, groups=3, size="4MiB", segment="256KiB")
        self.on(made, "format", "--node", "1", "--group", "1")
        before = fingerprint(made.folder)
        self.on(made, "format", "--node", "1")
        after = fingerprint(made.folder)
        self.assertLessEqual(before.items(), after.items())
        self.assertEqual(len([path for path in after if path.endswith("/log")]), 3)
        self.on(made, "format", "--node", "1", code=3)
        self.assertEqual(fingerprint(made.folder), after)
        done = thole("log", "verify", made[1].data, "--json")
        self.assert_exit(done, 0)
        self.assertEqual([found["group"] for found in objects(done)], [0, 1, 2])
        self.assertEqual(len({found["cluster"] for found in objects(done)}), 3)

    def test_format_checks_all_groups_before_it_writes(self):
        made = self.cluster(1, groups=3)
        os.makedirs(os.path.join(made[1].data, "group2", "photos"))
        before = fingerprint(made.folder)
        self.on(made, "format", "--node", "1", code=3, says=["group 2:", "photos"])
        self.assertEqual(fingerprint(made.folder), before)

    def test_swapped_and_further_logs_are_refused(self):
        made = self.cluster(1, groups=3, size="4MiB", segment="256KiB")
        made.format()

        def refused(path, code, *words):
            before = fingerprint(made.folder)
            for command in (["format"], ["format", "--force"], ["start"], ["doctor"]):
                self.on(made, *command, "--node", "1", path=path, says=words,
                        code=1 if command == ["doctor"] else code)
            self.assertEqual(fingerprint(made.folder), before)

        refused(self.variant(made, "two.ini", groups=2), 2, "groups = 3")
        refused(self.variant(made, "one.ini", groups=None), 2, "groups = 3")
        for old, new in (("group1", "spare"), ("group2", "group1"), ("spare", "group2")):
            os.rename(os.path.join(made[1].data, old), os.path.join(made[1].data, new))
        refused(made.path, 3, "group 1", "group 2")

    def test_two_swapped_backups_or_logs_are_refused(self):
        made = self.cluster(1, groups=2, size="4MiB", segment="256KiB")
        made.format()
        self.assert_exit(thole("log", "backup", "n1", "-o", "b", cwd=made.folder), 0)
        new = self.variant(made, "new.ini", id="1234", data="new")
        one = self.variant(made, "one.ini", id="1234", data="new", groups=None)
        for first, second in (("b.0", "b.1"), ("n1/log", "n1/group1/log")):
            for old, other in ((first, "spare"), (second, first), ("spare", second)):
                os.rename(os.path.join(made.folder, old), os.path.join(made.folder, other))
        before = fingerprint(made.folder)
        self.on(made, "restore", "b", path=new, code=2, says=["b.0", "b.1"])
        self.on(made, "recover", "n1", path=new, code=3, says=["n1/log", "n1/group1/log"])
        self.on(made, "restore", "b.0", path=new, code=2, says=["FILE.0", "--group"])
        self.on(made, "restore", "b", path=one, code=2, says=["b.0", "`groups`"])
        self.assertEqual(fingerprint(made.folder), before)

    def test_overlapping_ports_are_refused(self):
        made = self.cluster(2, groups=2)
        path = self.variant(made, "overlap.ini", address=r"127.0.0.1:7001")
        with open(path, "r+", encoding="ascii") as file:
            text = file.read().replace("7001", "7101", 1)
            file.seek(0)
            file.write(text)
        self.on(made, "format", "--node", "1", path=path, code=2, says=["7101"])
        self.assertFalse(os.path.exists(made[1].data))

    def test_a_command_for_one_group_needs_a_choice(self):
        made = self.cluster(groups=2)
        for command in ("append", "read", "tail", "trim --before 1", "sessions", "position",
                        "leader transfer", "net stat"):
            self.on(made, *command.split(), code=2, says=["--group"])
        self.assert_exit(thole("lock", "-c", made.path, "name", "--", "true"), 2, "--group")
        self.on(made, "backup", code=2, says=["--output"])
        self.on(made, "read", "--group", "2", code=2, says=["group 2"])
        self.on(made, "read", "--group", "1", "--group-by", "key", code=2, says=["--group-by"])

    def test_config_prints_the_file_of_one_group(self):
        made = self.cluster(groups=2)
        printed = self.on(made, "config", "--group", "1").stdout
        self.assertNotIn("groups =", printed.split("\n", 1)[1])
        ours, derived = (json.loads(thole("config", "-j", "-c", path, input=printed).stdout)
                         for path in ("/dev/stdin", made.group(1).path))
        self.assertEqual((ours["cluster"], ours["nodes"]), (derived["cluster"], derived["nodes"]))


@harness.part("commands")
class Running(GroupCase):
    def test_commands_cover_all_groups(self):
        made = self.running(groups=3)
        for command in ("status", "leader show", "member list", "upgrade --yes", "leader spread"):
            found = objects(self.on(made, *command.split(), "--json"))
            self.assertEqual([one["group"] for one in found], [0, 1, 2], command)
        self.assertEqual([one["leader"] for one in found], [1, 2, 3])
        self.wait_check(made)
        with open(made.path, encoding="ascii") as file:  # A pipe can be read only once.
            lines = self.on(made, "check", path="/dev/stdin", input=file.read(),
                            env=environment(made.keys_path)).stdout
        self.assertEqual(re.findall(r"(?m)^group (\d): healthy", lines), ["0", "1", "2"])
        doctor = thole("doctor", "-c", made.path, "--json")
        self.assertEqual([one["data"] for one in objects(doctor)],
                         [group.data(made[1].data) for group in made.groups])
        watch = self.background("status", "-c", made.path, "--json", "--watch")
        self.assertEqual([json.loads(watch.stdout.readline())["group"] for _ in range(4)],
                         [0, 1, 2, 0])
        keys = [f"key{number}" for number in range(9)]
        for key in keys:
            made.append([key], "--group-by", key)
            self.assertIn(key.encode(), made.read("--group-by", key))
        found = [self.texts(made, group) for group in range(3)]
        self.assertCountEqual(sum(found, []), keys)
        self.assertNotIn(keys, found)
        self.assert_exit(thole("lock", "-c", made.path, "--group", "2", "name", "--", "true"), 0)
        made[3].stop()
        made.wait_other_leader(3)
        spread = objects(self.on(made, "leader", "spread", "--json", code=1, says=["group 2:"]))
        self.assertEqual([one["leader"] for one in spread[:2]], [1, 2])

    def test_the_library_and_the_commands_choose_the_same_group(self):
        made = self.running(groups=3, count=1)
        keys = [f"clé {number}" for number in range(9)]
        for key in keys:
            with library.thole.Client(made.path, group=library.thole.group_of_key(key, 3)) as log:
                log.append(key.encode())
            self.assertIn(key.encode(), made.read("--group-by", key))
        by_address = library.thole.Client(addresses=made[1].address, group=2,
                                          cluster=int(cluster.CLUSTER_ID, 16), key=LINES["reader"])
        with by_address as log:
            self.assertEqual([record.data.decode() for record in log.read()],
                             [key for key in keys if library.thole.group_of_key(key, 3) == 2])
        with self.assertRaisesRegex(library.thole.Error, "no group 3"):
            library.thole.Client(made.path, group=3)

    def test_the_worst_exit_code_counts(self):
        made = self.cluster(1, groups=3)
        made.format()
        made[1].start("--group", "0,2")
        for group in "02":
            self.wait_check(made, "--group", group)
        found = objects(self.on(made, "leader", "show", "--json", code=4))
        self.assertEqual([one["leader"] for one in found], [1, None, 1])

    def test_a_file_with_fewer_groups_does_not_pass_for_the_whole(self):
        made = self.running(groups=3, count=1)
        two = self.variant(made, "two.ini", groups=2)
        one = self.variant(made, "one.ini", groups=None)
        for command in (["backup", "--output", "b"], ["upgrade", "--yes"]):
            self.on(made, *command, path=two, code=2, says=["groups = 3"])
            self.assertEqual(glob.glob(os.path.join(made.folder, "b.*")), [])
        self.on(made, "upgrade", "--yes", path=one, says=["3 groups"])
        self.on(made, "backup", "--output", "b", path=one, code=2, says=["groups = 3", "--group 0"])
        self.assertEqual(glob.glob(os.path.join(made.folder, "b*")), [])
        self.on(made, "backup", "--output", "b", "--group", "0", path=one)
        self.on(made, "backup", "--output", "c", "--group", "1", path=two)

    def spare_node(self, made):
        """Start node 4 with a file of its own. Returns ID=ADDRESS."""
        address = f"127.0.0.1:{free_ports(1, len(made.groups))[0]}"
        path = self.variant(made, "four.ini")
        with open(path, "a", encoding="ascii") as out:
            out.write(f"[node 4]\naddress = {address}\ndata = n4\n")
        made.nodes.append(cluster.Node(made, 4, address, harness.HERE))
        made[4].flags = made[1].flags
        self.on(made, "format", "--node", "4", path=path)
        self.start(made, path, 4)
        return f"4={address}"

    def roles(self, made):
        return [{member["id"]: member["role"] for member in group["members"]}
                for group in objects(self.on(made, "member", "list", "--json"))]

    def test_a_killed_replacement_completes_when_repeated(self):
        made = self.running(groups=4)
        for group in range(4):
            made.append([f"r{group}"], "--group", group)
        command = ["member", "replace", "3", self.spare_node(made)]
        process = self.background(*command, "-c", made.path)
        next(line for line in process.stderr if line.startswith("group 1: added"))
        process.kill()
        process.wait()
        self.assertIn("members differ", self.on(made, "status", code=1).stdout)
        table = self.on(made, *command).stdout
        self.assertEqual(self.roles(made), [dict.fromkeys([1, 2, 4], "voter")] * 4)
        rows = re.findall(r"(?m)^group \d: +(\d) +voter +\S+ +(.*)", table)
        self.assertEqual([row[0] for row in rows], list("124") * 4)
        self.assertLessEqual({row[1].split(",")[0] for row in rows}, {"leads", "follows"})
        self.wait_check(made)
        self.assertEqual([self.texts(made, group) for group in range(4)],
                         [[f"r{group}"] for group in range(4)])

    def test_a_change_skips_the_groups_that_have_it(self):
        made = self.running()
        before = self.roles(made)
        self.on(made, "member", "add", f"4={made.group(1).address(made[1].address)}", code=1,
                says=["overlap"])
        self.on(made, "member", "add", "4=127.0.0.1:65500", code=2, says=["port"])
        self.on(made, "member", "add", "4", code=2, says=["host and port", "4="])
        self.on(made, "member", "remove", "3", path=self.variant(made, "one.ini", groups=None),
                code=2, says=["groups = 2"])
        self.assertEqual(self.roles(made), before)
        for command in (["add", self.spare_node(made)], ["promote", "4", "--wait", "30s"],
                        ["remove", "4"]):
            self.on(made, "member", *command, "--group", "1")
            self.assertIn("members differ", self.on(made, "status", code=1).stdout)
            self.on(made, "member", *command)
            self.assertEqual(*self.roles(made))
            self.on(made, "member", *command, code=1)
        self.assertEqual(self.roles(made), before)

    def test_all_groups_are_backed_up_restored_and_recovered(self):
        made = self.running(groups=3, count=2)
        for group in range(3):
            made.append([f"r{group}"], "--group", group)
        self.on(made, "backup", "--output", "b")
        made.stop()
        new = self.variant(made, "new.ini", id="1234", data=r"new-\1")
        fewer = self.variant(made, "fewer.ini", id="1234", data=r"new-\1", groups=2)
        saved = self.variant(made, "saved.ini", id="5678", data=r"saved-\1")

        def swap():
            for old, other in (("b.1", "b"), ("b.2", "b.1"), ("b", "b.2")):
                os.rename(os.path.join(made.folder, old), os.path.join(made.folder, other))

        before = fingerprint(made.folder)
        self.on(made, "restore", "b", path=fewer, code=2, says=["b.2"])
        self.on(made, "recover", "n1", path=fewer, code=2, says=["groups = 3"])
        swap()
        self.on(made, "restore", "b", path=new, code=2, says=["b.1"])
        swap()
        self.assertEqual(fingerprint(made.folder), before)
        for path, first, backup in ((new, ["restore", "b"], "b"),
                                    (saved, ["recover", "n1"], "recovered.bak")):
            found = objects(self.on(made, *first, "--node", "1", "--json", path=path))
            (restore_id,) = {one["restore_id"] for one in found}
            second = ["restore", backup, "--node", "2", "--restore-id"]
            self.on(made, *second, restore_id[:-8] + "0" * 8, path=path, code=2)
            self.on(made, *second, restore_id, path=path)
            for number in (1, 2):
                self.start(made, path, number)
            self.wait_check(made, path=path)
            self.assertEqual([self.texts(made, group, path) for group in range(3)],
                             [["r0"], ["r1"], ["r2"]])
            for node in made.nodes:
                node.stop()
        self.assert_exit(thole("log", "backup", "n1", "-o", "offline", cwd=made.folder), 0)
        self.assertEqual(len(glob.glob(os.path.join(made.folder, "offline.?"))), 3)

    def test_a_cluster_grows_under_load_and_loses_nothing(self):
        made = self.cluster(groups=3, size="64MiB")
        old = self.variant(made, "old.ini", groups=None)
        for number in (1, 2, 3):
            self.on(made, "format", "--node", str(number), path=old)
            self.start(made, old, number)
        writer = self.background("append", "-c", old, stdin=subprocess.PIPE)
        lines, offsets, ends = [], [], threading.Event()

        def write():
            while not ends.wait(0.01):
                batch = [f"r{len(lines) + number}" for number in range(10)]
                lines.extend(batch)
                print(*batch, sep="\n", file=writer.stdin, flush=True)
                offsets.extend(writer.stdout.readline() for _ in batch)

        def wait_progress():
            count = len(offsets)
            made.wait(lambda: len(offsets) > count + 20, "the writer gets on")

        thread = threading.Thread(target=write, daemon=True)
        thread.start()
        self.addCleanup(ends.set)
        wait_progress()
        made.format()
        for node in made.nodes:
            self.assertEqual(node.stop(), 0)
            node.start()
            self.wait_check(made, "--group", "0")
            if node.number == 1:
                for path in (made.path, old):
                    self.assertIn("files disagree",
                                  self.on(made, "status", path=path, code=1).stdout)
            wait_progress()
        self.on(made, "check", "--wait", "30s")
        levels = [one["level"] for one in objects(self.on(made, "upgrade", "--yes", "--json"))]
        self.assertEqual(levels, levels[:1] * 3)
        self.on(made, "leader", "spread")
        wait_progress()
        ends.set()
        thread.join()
        self.assert_exit(self.finished(writer), 0)
        self.assertEqual(list(map(int, offsets)), list(range(len(lines))))
        self.assertEqual(self.texts(made, 0), lines)
        made.append(["new"], "--group", "2")
        self.assertEqual([self.texts(made, group) for group in (1, 2)], [[], ["new"]])
        self.assertIn("3 groups", self.on(made, "check", "--wait", "30s", path=old).stdout)


class BackupSets(GroupCase):
    def summaries(self, made: cluster.Cluster, data: str) -> list[tuple[int, int]]:
        """The records and the feature level of each group's log."""
        first = json.loads(thole("log", "ls", data, "--json", cwd=made.folder).stdout)
        return [(one["records"], one["configuration"]["level"])
                for one in [first, *first.get("other_groups", [])]]

    @harness.part("commands")
    def test_only_a_flag_restores_a_partial_set(self) -> None:
        made = self.running(groups=3, count=1)
        folder = Path(made.folder)
        for name in ("old", "b"):
            made.append([name], "--group", 0)
            made.append([name], "--group", 1)
            self.on(made, "backup", "-o", name)
        made.stop()
        level = self.summaries(made, "n1")[0][1]

        def restores(name: str, code: int, records: list[int]) -> None:
            new = self.variant(made, "new.ini", id="1234", data="new", groups=len(records))
            self.on(made, "restore", name, path=new, code=code)
            if code != 0:
                self.assertFalse((folder / "new").exists())
                self.on(made, "restore", name, "--accept-partial", path=new, says=["warning"])
            self.assertEqual(self.summaries(made, "new"), [(count, level) for count in records])
            shutil.rmtree(folder / "new")

        restores("b", 0, [2, 2, 0])
        restores("b.0", 2, [2])
        (folder / "b.2").unlink()
        restores("b", 2, [2, 2])
        (folder / "b.0").unlink()
        restores("b", 3, [0, 2, 0])
        (folder / "b.1").rename(folder / "old.1")
        restores("old", 2, [1, 2, 0])

    @harness.part("commands")
    def test_a_failed_run_keeps_the_older_set(self) -> None:
        made = self.running(count=1)
        folder = Path(made.folder)
        self.on(made, "backup", "-o", "b")
        before = (folder / "b.0").read_bytes()
        made.append(["later"], "--group", 0)
        for name in ("b", "c"):
            (folder / f"{name}.1.part").mkdir()
            self.on(made, "backup", "-o", name, code=3)
        self.assertEqual((folder / "b.0").read_bytes(), before)
        self.assertEqual(sorted(path.name for path in folder.glob("?.0*")), ["b.0", "c.0"])

    @harness.part("commands")
    def test_a_folder_that_has_lost_its_last_group_does_not_pass_for_whole(self) -> None:
        made = self.running(groups=3, count=1)
        folder = Path(made.folder)
        made.append(["kept"], "--group", 1)
        self.on(made, "backup", "-o", "b")
        made.stop()
        before = (folder / "b.0").read_bytes()
        (folder / "n1/group2/log").unlink()
        for words in (["ls"], ["verify"], ["backup", "-o", "b"]):
            self.assert_exit(thole("log", *words, "n1", cwd=folder), 3, "group 2: ")
        (folder / "n1/group2").rmdir()
        self.assert_exit(thole("log", "backup", "n1", "-o", "b", cwd=folder), 3, "of 3 groups")
        self.assertEqual((folder / "b.0").read_bytes(), before)
        new = self.variant(made, "new.ini", id="1234", data="new")
        self.on(made, "recover", "n1", path=new, code=3, says=["restore --accept-partial"])
        self.on(made, "restore", "recovered.bak", "--accept-partial", path=new)
        level = self.summaries(made, "n1")[0][1]
        self.assertEqual(self.summaries(made, "new"), [(0, level), (1, level), (0, level)])

    @harness.part("commands")
    def test_a_chosen_group_does_not_get_the_records_of_another(self) -> None:
        made = self.running(count=1)
        self.on(made, "backup", "-o", "second", path=made.group(1).path)
        made.stop()
        Path(made.folder, "n1/group1/log").unlink()
        new = self.variant(made, "new.ini", id="1234", data="new")
        self.on(made, "recover", "n1", "--group", "1", path=new, code=3, says=["no survivor"])
        self.on(made, "restore", "second", "--group", "0", path=new, code=2, says=["of group 1"])
        self.on(made, "restore", "second", "--group", "1", path=new)
        self.on(made, "restore", "second", "--group", "0", "--accept-partial", path=new)

    @harness.part("commands")
    def test_each_group_is_recovered_from_its_best_survivor(self) -> None:
        made = self.running()
        for group, away in enumerate((2, 1)):
            made[away].stop()
            made.append(["record"], "--group", group)
            made[3 - away].stop()
            shutil.copytree(made[3 - away].data, Path(made.folder, f"left{group}"))
            made[1].start()
            made[2].start()
            self.wait_check(made)
        made.stop()
        Path(made.folder, "left1/log").unlink()
        new = self.variant(made, "new.ini", id="1234", data=r"new-\1")
        self.on(made, "recover", "left0", "typo", path=new, code=3)
        self.on(made, "recover", "left0", "left1/group1", path=new, code=2)
        self.on(made, "recover", "left1", path=new, code=3)
        found = objects(self.on(made, "recover", "left0", "left1", "--json", path=new))
        self.assertEqual([(one["source_node"], one["records"]) for one in found], [(1, 1), (2, 1)])
        self.on(made, "recover", "left1", "left0", "--restore-id", found[0]["restore_id"], path=new)


if __name__ == "__main__":
    harness.main()
