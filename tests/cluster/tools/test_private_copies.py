"""Backups, cuts, pieces and captures have records, so other users cannot read them."""
import os
import pathlib
import stat

import harness
from harness import archive, thole
from harness.records import renamed


def mode_of(path):
    return stat.S_IMODE(os.stat(path).st_mode)


class PrivateCopies(archive.Case):
    def setUp(self):
        super().setUp()
        self.addCleanup(os.umask, os.umask(0))

    def succeed(self, *arguments):
        self.assert_exit(thole(*arguments, cwd=self.folder), 0)

    def left_open(self, name, mode=0o644):
        """An empty file as version 0.9.0 leaves it."""
        path = pathlib.Path(self.path(name))
        path.touch(mode)
        return path

    def test_every_copy_is_private_and_a_replaced_one_gets_no_wider_rights(self):
        made = self.one_node()
        made.append(["a record"])
        with open(self.left_open("log.bak.part"), "rb") as reader:
            self.succeed("backup", "-c", made.path, "-o", "log.bak")
            self.assertEqual((mode_of(self.path("log.bak")), reader.read()), (0o600, b""))
        for old, new in (0o644, 0o600), (0o640, 0o640), (0o400, 0o400):
            os.chmod(self.path("log.bak"), old)
            self.succeed("backup", "-c", made.path, "-o", "log.bak")
            self.assertEqual(mode_of(self.path("log.bak")), new)
        self.write(made)
        self.assertEqual([mode_of(piece) for piece in archive.pieces(self.archive)], [0o640])
        self.succeed("archive", "read", self.archive, "-o", "cut.bak")
        made.stop()
        self.succeed("log", "backup", made[1].data, "-o", "stopped.bak")
        self.succeed("recover", "-c", renamed(self.cluster(1, groups=1)).path, made[1].data)
        for name in "cut.bak", "stopped.bak", "recovered.bak":
            self.assertEqual(mode_of(self.path(name)), 0o600, name)

    @harness.part("commands")
    def test_captures_and_the_files_of_several_groups_are_private(self):
        made = self.cluster(1, groups=2)
        made.format()
        self.left_open("capture.0")
        made[1].start("--pcap", self.path("capture"))
        made.wait_healthy()
        self.left_open("log.bak.1", 0o640)
        self.succeed("backup", "-c", made.path, "-o", "log.bak")
        modes = {"capture.0": 0o600, "capture.1": 0o600, "log.bak.0": 0o600, "log.bak.1": 0o640}
        self.assertEqual({name: mode_of(self.path(name)) for name in modes}, modes)


if __name__ == "__main__":
    harness.main()
