"""Released programs use any group through the file that `thole config --group G` prints. Version
0.3.0 has groups itself."""
import os

import harness
import released
from harness import cluster, crowded, thole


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
            versions.append(release.version)
            if release.level >= 4:
                whole = thole("read", "-c", made.path, "--group", "1", program=old)
                self.assertEqual(whole.stdout.split(), versions[:-1])
            else:
                self.assert_exit(thole("append", "-c", made.path, program=old), 2, "groups")
            self.assert_exit(thole("append", "-c", path, input=release.version, program=old), 0)
            self.assertEqual(thole("read", "-c", path, program=old).stdout.split(), versions)
        self.assertEqual([thole("read", "-c", made.path, "--group", group).stdout.split()
                          for group in "01"], [[], versions])


class Crowded(crowded.Case):
    def test_commands_of_today_find_all_facts_of_nodes_of_0_3_0(self):
        self.check_and_replace(nodes=released.V0_3_0.build().thole)

    def test_commands_of_0_3_0_find_their_facts_in_the_first_reply_of_today(self):
        self.check_and_replace(command=released.V0_3_0.build().thole)


if __name__ == "__main__":
    harness.main()
