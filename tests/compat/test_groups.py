"""Released programs use any group through the file that `thole config --group G` prints."""
import os

import harness
import released
from harness import cluster, thole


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
            self.assert_exit(thole("append", "-c", made.path, program=old), 2, "groups")
            self.assert_exit(thole("append", "-c", path, input=release.version, program=old), 0)
            self.assertEqual(thole("read", "-c", path, program=old).stdout.split(), versions)
        self.assertEqual([thole("read", "-c", made.path, "--group", group).stdout.split()
                          for group in "01"], [[], versions])


if __name__ == "__main__":
    harness.main()
