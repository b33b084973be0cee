"""Released programs use any group through the file that `thole config --group G` prints. From
0.3.0 on they have groups themselves."""
import json
import os
import pathlib
import re

import harness
import released
from harness import cluster, crowded, thole
from harness.records import renamed


class Groups(cluster.Light):
    def test_released_clients_use_group_1_through_a_printed_file(self):
        made = self.cluster(groups=2, storage="write_cache = protected\n")
        made.format()
        made.start()
        made.wait_healthy()
        path = os.path.join(made.folder, "printed.ini")
        with open(path, "w", encoding="utf-8") as out:
            out.write(thole("config", "-c", made.path, "--group", "1").stdout)
        versions = []
        for release in released.RELEASES:
            old = release.build().thole
            versions.append(release.version.encode())
            if release.level >= 4:
                self.assertEqual(made.read("--group", 1, program=old), versions[:-1])
            else:
                self.assert_exit(thole("append", "-c", made.path, program=old), 2, "groups")
            made.append([release.version], path=path, program=old)
            self.assertEqual(made.read(path=path, program=old), versions)
        self.assertEqual([made.read("--group", group) for group in "01"], [[], versions])

    def test_sets_of_a_cluster_of_0_3_0_give_an_empty_group_its_level(self):
        old = released.V0_3_0.build().thole
        made = self.cluster(1, groups=2)
        made[1].program = old
        made.format()
        made.start()
        made.wait_healthy()
        made.append([b"kept"], "--group", "1")
        backup = os.path.join(made.folder, "backup")
        for program in old, harness.THOLE:
            self.assert_exit(thole("backup", "-c", made.path, "-o", backup, program=program), 0)
            new = renamed(self.cluster(1, groups=2))
            self.assert_exit(thole("restore", "-c", new.path, backup), 0)
            logs = [json.loads(thole("log", "ls", os.path.join(new[1].data, folder), "--json",
                                     program=old).stdout) for folder in ("", "group1")]
            self.assertEqual([(log["records"], log["configuration"]["level"]) for log in logs],
                             [(0, 4), (1, 4)])

    def test_a_restore_id_of_0_9_0_continues_with_host_names(self):
        old = released.V0_9_0.build().thole
        for groups in 1, 2:
            made, _ = self.healthy(count=1, groups=groups)
            backup = os.path.join(made.folder, "backup")
            self.assert_exit(thole("backup", "-c", made.path, "-o", backup, program=old), 0)
            new = renamed(self.cluster(groups=groups))
            config = pathlib.Path(new.path)
            config.write_text(config.read_text("ascii").replace("127.0.0.1", "localhost"), "ascii")
            new.write_group_files(new.path)
            more = []
            for node, program in enumerate([old, harness.THOLE, old], 1):
                done = thole("restore", "-c", new.path, backup, "--node", str(node), "--json",
                             *more, program=program)
                self.assert_exit(done, 0)
                more = ["--restore-id", re.search(r'"restore_id": *"(.*?)"', done.stdout)[1]]
            new.start()
            new.wait_healthy()


@released.each_with_keys
class Crowded(crowded.Case):
    def test_commands_of_today_find_all_facts_of_its_nodes(self):
        self.check_and_replace(nodes=self.release.build().thole)

    def test_its_commands_find_their_facts_in_the_first_reply_of_today(self):
        self.check_and_replace(command=self.release.build().thole)


if __name__ == "__main__":
    harness.main()
